//! Taking objects into the store and telling the sink.

use std::sync::Arc;

use serde_json::value::RawValue;

use super::store::Put;
use super::wire::identity;
use super::{Cached, Change, Reflector, Sink};
use crate::cluster::metrics::Interruption;
use crate::model::ObjectKey;

impl<T: Cached, S: Sink<T>> Reflector<T, S> {
    /// Takes in an object that exists; returns its version, if it has one that can be read.
    pub(super) fn take_in(&mut self, raw: &RawValue) -> Option<String> {
        match (self.decode)(raw.get()) {
            Ok(object) => Some(self.take_decoded(object)),
            Err(error) => self.leave_out(raw, &error),
        }
    }

    /// Returns the version of `object`.
    pub(super) fn take_decoded(&mut self, object: T) -> String {
        let version = object.resource_version().to_owned();
        if object.is_kept() {
            self.put(Arc::new(object));
        } else if self.variant.reports_unkept {
            let mut old = self.store.remove(object.key());
            if let Some(last) = old.take_if(|old| old.uid() != object.uid()) {
                self.tell(Change::Deleted { last });
            }
            let (was_stored, initial) = (old.is_some(), !self.store.has_synced());
            let change = Change::Applied { old, new: Arc::new(object), initial };
            // Each list shows it again, which is no sign that the watch has missed it.
            if was_stored { self.tell(change) } else { self.sink.on_change(change) }
        } else if let Some(last) = self.store.remove(object.key()) {
            self.tell(Change::Deleted { last });
        }
        version
    }

    /// Takes out an object that is gone; returns the version of its deletion, if it can be read.
    pub(super) fn take_out(&mut self, raw: &RawValue) -> Option<String> {
        let Some(gone) = identity(raw) else {
            return self.leave_out(raw, "the metadata of a deleted object cannot be read");
        };
        let was_unreadable = self.store.remove_unreadable(&gone.key);
        // The last state is the one in the event: it is newer than ours if an update was folded into the deletion. Its
        // decoder may read the stored one.
        let newer = self.store.get(&gone.key).and_then(|_| (self.decode)(raw.get()).ok());
        if let Some(last) = self.store.remove(&gone.key) {
            let last = match newer {
                Some(newer) if newer.uid() == last.uid() => Arc::new(newer),
                _ => last,
            };
            self.tell(Change::Deleted { last });
        }
        if was_unreadable {
            self.tell(Change::UnreadableGone { key: gone.key });
        }
        Some(gone.version)
    }

    /// Ends a full list: what it did not show is gone, and watches go on from `version`.
    pub(super) fn end_list(&mut self, version: String) {
        for last in self.store.end_list(&version) {
            self.tell(Change::Deleted { last });
        }
        self.advance(version);
        self.was_cut_off = false;
        self.silent = 0;
        self.page_size = self.options.page_size;
        if !self.store.has_synced() {
            self.store.set_synced(true);
            self.sink.on_change(Change::Synced);
            tracing::info!(resource = %self.options.resource, objects = self.store.len(), "cache synced");
        } else {
            self.sink.on_change(Change::Relisted);
        }
    }

    /// Everything up to `version` is in the store: watches may resume there.
    pub(super) fn advance(&mut self, version: String) {
        self.store.set_version(&version);
        self.version = Some(version);
        self.count_unreadable();
    }

    /// The kind is not there: neither are its objects.
    pub(super) fn take_out_all(&mut self) {
        // First, since whoever is told looks at the store at once.
        self.store.set_synced(false);
        for last in self.store.clear() {
            self.tell(Change::Deleted { last });
        }
        self.count_unreadable();
        self.version = None;
    }

    fn count_unreadable(&self) {
        let unreadable = self.store.unreadable().try_into().unwrap_or(i64::MAX);
        self.metrics.iter().for_each(|it| _ = it.unreadable.set(unreadable));
    }

    fn put(&mut self, new: Arc<T>) {
        let old = match self.store.put(&new) {
            Put::Same => return,
            Put::New => None,
            Put::Update(old) => Some(old),
            Put::OtherUid(last) => {
                self.tell(Change::Deleted { last });
                None
            }
        };
        let initial = !self.store.has_synced();
        self.tell(Change::Applied { old, new, initial });
    }

    /// Watches that were silent before a list that shows something new have held it back. Without that, silence is nothing to count.
    fn count_held_back(&mut self) {
        for _watch in 0..std::mem::take(&mut self.silent) {
            tracing::warn!(resource = %self.options.resource, "a relist found changes that the watch missed");
            self.metrics.iter().for_each(|it| it.on_interruption(Interruption::silent));
        }
    }

    /// An object that cannot be read is not in the cache, whatever was there before, unless a part of it can be read.
    fn leave_out(&mut self, raw: &RawValue, error: &str) -> Option<String> {
        self.metrics.iter().for_each(|it| _ = it.undecodable.inc());
        let Some(object) = identity(raw) else {
            tracing::error!(resource = %self.options.resource, error, "ignoring an object with invalid metadata");
            // No object has this name: only a list tells whether it is still there.
            self.store.on_unreadable(&ObjectKey::new("", ""));
            return None;
        };
        tracing::error!(resource = %self.options.resource, object = %object.key, error, "ignoring an object that cannot be decoded");
        if let Some(part) = self.variant.decode_part.as_ref().and_then(|decode| decode(raw.get()).ok()) {
            self.put(Arc::new(part));
            self.store.mark_unreadable(&object.key);
        } else if let Some(last) = self.store.on_unreadable(&object.key) {
            self.tell(Change::Deleted { last });
        }
        self.tell(Change::Unreadable { key: object.key, uid: object.uid, error: error.to_owned() });
        Some(object.version)
    }

    fn tell(&mut self, change: Change<T>) {
        // What cannot be read is told by every list, new or not.
        if !matches!(change, Change::Unreadable { .. }) {
            self.count_held_back();
        }
        let objects = self.store.len().try_into().unwrap_or(i64::MAX);
        self.metrics.iter().for_each(|it| _ = it.objects.set(objects));
        self.sink.on_change(change);
    }
}
