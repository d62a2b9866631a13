//! Applies the objects from the reflector's lists and watches to the store, and reports the changes to the sink.

use std::sync::Arc;

use serde_json::value::RawValue;

use super::store::Put;
use super::wire::read_metadata;
use super::{Cached, Change, Reflector, Sink};
use crate::cluster::metrics::Interruption;
use crate::model::ObjectKey;

impl<T: Cached, S: Sink<T>> Reflector<T, S> {
    /// Decodes and stores an added or modified object. Returns its `resourceVersion`, if its metadata can be read.
    pub(super) fn apply_object(&mut self, raw: &RawValue) -> Option<String> {
        match (self.decode)(raw.get()) {
            Ok(object) => Some(self.apply_decoded(object)),
            Err(error) => self.on_undecodable(raw, &error),
        }
    }

    /// Stores `object`, or removes it if the store does not keep it. Returns its `resourceVersion`.
    pub(super) fn apply_decoded(&mut self, object: T) -> String {
        let version = object.resource_version().to_owned();
        if object.is_kept() {
            self.put(Arc::new(object));
        } else if self.variant.reports_unkept {
            let mut old = self.store.remove(object.key());
            if let Some(last) = old.take_if(|old| old.uid() != object.uid()) {
                self.notify_sink(Change::Deleted { last });
            }
            let (was_stored, initial) = (old.is_some(), !self.store.has_synced());
            let change = Change::Applied { old, new: Arc::new(object), initial };
            // An object that is not stored is reported by every list, so it is no evidence that a watch missed a
            // change.
            if was_stored { self.notify_sink(change) } else { self.sink.on_change(change) }
        } else if let Some(last) = self.store.remove(object.key()) {
            self.notify_sink(Change::Deleted { last });
        }
        version
    }

    /// Removes a deleted object. Returns the `resourceVersion` of the deletion, if its metadata can be read.
    pub(super) fn apply_deletion(&mut self, raw: &RawValue) -> Option<String> {
        let Some(gone) = read_metadata(raw) else {
            return self.on_undecodable(raw, "the metadata of a deleted object cannot be read");
        };
        let was_unreadable = self.store.remove_unreadable(&gone.key);
        // Prefer the state in the event, which is newer than the stored one if the deletion included an update. Decode
        // it before the removal, because the decoder may read the stored object.
        let newer = self.store.get(&gone.key).and_then(|_| (self.decode)(raw.get()).ok());
        if let Some(last) = self.store.remove(&gone.key) {
            let last = match newer {
                Some(newer) if newer.uid() == last.uid() => Arc::new(newer),
                _ => last,
            };
            self.notify_sink(Change::Deleted { last });
        }
        if was_unreadable {
            self.notify_sink(Change::UnreadableGone { key: gone.key });
        }
        Some(gone.version)
    }

    /// Completes a full list: removes the objects that it did not contain, and lets watches resume from `version`.
    pub(super) fn end_list(&mut self, version: String) {
        for last in self.store.end_list(&version) {
            self.notify_sink(Change::Deleted { last });
        }
        self.advance(version);
        self.must_confirm_version = false;
        self.idle_watches = 0;
        self.page_size = self.options.page_size;
        if !self.store.has_synced() {
            self.store.set_synced(true);
            self.sink.on_change(Change::Synced);
            tracing::info!(resource = %self.options.resource, objects = self.store.len(), "cache synced");
        } else {
            self.sink.on_change(Change::Relisted);
        }
    }

    /// Records that the store has all changes up to `version`, so that a watch can resume from there.
    pub(super) fn advance(&mut self, version: String) {
        self.store.set_version(&version);
        self.version = Some(version);
        self.count_unreadable();
    }

    /// Empties the store, because the API server has stopped serving the resource.
    pub(super) fn remove_all(&mut self) {
        // This comes first, because the sink may read the store as soon as it is called.
        self.store.set_synced(false);
        for last in self.store.clear() {
            self.notify_sink(Change::Deleted { last });
        }
        self.count_unreadable();
        self.version = None;
    }

    fn count_unreadable(&self) {
        let unreadable = self.store.unreadable().try_into().unwrap_or(i64::MAX);
        self.metrics.iter().for_each(|metrics| _ = metrics.unreadable.set(unreadable));
    }

    fn put(&mut self, new: Arc<T>) {
        let old = match self.store.put(&new) {
            Put::Same => return,
            Put::New => None,
            Put::Update(old) => Some(old),
            Put::OtherUid(last) => {
                self.notify_sink(Change::Deleted { last });
                None
            }
        };
        let initial = !self.store.has_synced();
        self.notify_sink(Change::Applied { old, new, initial });
    }

    /// Called for each change. If idle watches preceded the list that found it, they missed the change, and are counted
    /// as interruptions. Otherwise an idle watch is not counted.
    fn count_stalled_watches(&mut self) {
        for _watch in 0..std::mem::take(&mut self.idle_watches) {
            tracing::warn!(resource = %self.options.resource, "a relist found changes that the watch missed");
            self.metrics.iter().for_each(|metrics| metrics.on_interruption(Interruption::silent));
        }
    }

    /// Handles an object that cannot be decoded. Any stored version is removed, or is replaced by the part that
    /// `decode_part` can read. Returns the `resourceVersion`, if the metadata can be read.
    fn on_undecodable(&mut self, raw: &RawValue, error: &str) -> Option<String> {
        self.metrics.iter().for_each(|metrics| _ = metrics.undecodable.inc());
        let Some(object) = read_metadata(raw) else {
            tracing::error!(resource = %self.options.resource, error, "ignoring an object with invalid metadata");
            // Record it under the empty key, which no object has. Only the next list can clear that entry.
            self.store.on_unreadable(&ObjectKey::new("", ""));
            return None;
        };
        tracing::error!(
            resource = %self.options.resource,
            object = %object.key,
            error,
            "ignoring an object that cannot be decoded"
        );
        if let Some(part) = self.variant.decode_part.as_ref().and_then(|decode| decode(raw.get()).ok()) {
            self.put(Arc::new(part));
            self.store.mark_unreadable(&object.key);
        } else if let Some(last) = self.store.on_unreadable(&object.key) {
            self.notify_sink(Change::Deleted { last });
        }
        self.notify_sink(Change::Unreadable { key: object.key, uid: object.uid, error: error.to_owned() });
        Some(object.version)
    }

    fn notify_sink(&mut self, change: Change<T>) {
        // Every list reports an unreadable object again, so it is no evidence that a watch missed a change.
        if !matches!(change, Change::Unreadable { .. }) {
            self.count_stalled_watches();
        }
        let objects = self.store.len().try_into().unwrap_or(i64::MAX);
        self.metrics.iter().for_each(|metrics| _ = metrics.objects.set(objects));
        self.sink.on_change(change);
    }
}
