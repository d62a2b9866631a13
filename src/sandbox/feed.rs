//! A watch for the simulated Job controllers and kubelet. It reads a resource's change log directly from the store,
//! without HTTP requests and without copying objects.

use std::sync::Arc;

use super::resources::Resource;
use super::shared::Shared;
use super::store::{Change, Object, Store};
use crate::latest::Follower;

/// The maximum number of changes returned at once, so that the caller can yield to other tasks.
const BATCH: usize = 256;

/// A cursor in the change log of one resource.
#[derive(Debug)]
pub(super) struct Feed {
    resource: &'static Resource,
    /// Every change up to this revision has been seen.
    position: u64,
    write_signal: Follower<()>,
}

/// What a [`Feed`] has read.
#[derive(Debug)]
pub(super) enum FeedUpdate {
    /// Changes, oldest first. The flag is false if the object was deleted.
    Changes(Vec<(bool, Arc<Object>)>),
    /// The log no longer reaches back to the feed's position. Holds all current objects, sorted by key.
    Relist(Vec<Arc<Object>>),
}

impl Feed {
    /// Creates a feed that starts at revision 0, so that it also reports the existing objects.
    pub(super) fn new(shared: &Shared, resource: &'static Resource) -> Self {
        Self { resource, position: 0, write_signal: shared.subscribe(resource) }
    }

    /// Returns at most one batch of the changes since the last call, or `None` if there are none.
    pub(super) fn take(&mut self, store: &Store) -> Option<FeedUpdate> {
        self.write_signal.mark_seen();
        let collection = store.collection(self.resource)?;
        let Ok(entries) = collection.log().since(self.position) else {
            self.position = store.revision();
            return Some(FeedUpdate::Relist(collection.range("", None).cloned().collect()));
        };
        let changes: Vec<_> = entries
            .take(BATCH)
            .map(|entry| {
                self.position = entry.revision;
                (entry.change != Change::Deleted, entry.object.clone())
            })
            .collect();
        (!changes.is_empty()).then_some(FeedUpdate::Changes(changes))
    }

    /// Waits until there may be more changes.
    pub(super) async fn changed(&mut self) {
        self.write_signal.changed().await;
    }
}
