//! Garbage collection by owner reference. A real cluster runs it in the background; here each call of `Store::gc_step`
//! runs one pass.
//!
//! Invariants
//! - Work is found through an index by uid, never by scanning all objects.
//! - An object is collected only if each of its owners is absent or in foreground deletion. Objects without owners
//!   stay.
//! - Collected objects are deleted as a request would delete them, so a running Pod gets its grace period.

use std::collections::BTreeSet;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::deletion::{FOREGROUND, ORPHAN, Propagation};
use super::object::{Object, metadata_mut};
use super::{Store, meta};
use crate::model::WallTime;
use crate::sandbox::resources::{RESOURCES, Resource};

/// Identifies a stored object: its resource's index in [`RESOURCES`], and its key.
type Location = (usize, Arc<str>);

/// The owner graph and the garbage collector's work lists. The hash maps are never iterated, so their order cannot
/// affect a run.
#[derive(Debug, Default)]
pub struct OwnerIndex {
    /// Uids of all objects.
    live: FxHashSet<Arc<str>>,
    /// Maps the uid of an owner, whether it exists or not, to the objects that refer to it.
    dependents: FxHashMap<Arc<str>, BTreeSet<Location>>,
    /// Objects to check, because an owner was absent when they were written or has been removed since.
    dependents_to_check: BTreeSet<Location>,
    /// Objects that are being deleted, and may have an `orphan` or `foregroundDeletion` finalizer to process.
    pending_deletions: BTreeSet<Location>,
    /// The uids of objects in foreground deletion. They do not keep their dependents alive.
    in_foreground_deletion: FxHashSet<Arc<str>>,
    /// Foreground deletions that wait for dependents, by uid. They return to `pending_deletions` when a dependent
    /// changes.
    blocked: FxHashMap<Arc<str>, Location>,
}

impl OwnerIndex {
    pub(super) fn on_put(&mut self, row: usize, object: &Object, previous: Option<&Object>) {
        let location = (row, object.key.clone());
        let previous = match previous {
            // `Store::overwrite` has replaced a different object of the same name.
            Some(other) if other.uid != object.uid => {
                self.on_remove(row, other);
                None
            }
            same => same,
        };
        match previous {
            None => {
                self.live.insert(object.uid.clone());
            }
            Some(previous) if previous.owners != object.owners => self.forget_owners(&location, previous),
            Some(_) => {}
        }
        for owner in &object.owners {
            self.dependents.entry(owner.clone()).or_default().insert(location.clone());
            if !self.live.contains(owner) {
                self.dependents_to_check.insert(location.clone());
            }
        }
        self.unblock_owners(object);
        if let Some(previous) = previous {
            self.unblock_owners(previous);
        }
        if object.deleting {
            self.pending_deletions.insert(location);
            if object.finalizers && meta::finalizers(&object.value()).contains(&FOREGROUND) {
                self.in_foreground_deletion.insert(object.uid.clone());
            } else {
                self.in_foreground_deletion.remove(&object.uid);
            }
        }
    }

    pub(super) fn on_remove(&mut self, row: usize, object: &Object) {
        let location = (row, object.key.clone());
        self.live.remove(&object.uid);
        self.in_foreground_deletion.remove(&object.uid);
        self.forget_owners(&location, object);
        self.dependents_to_check.remove(&location);
        self.pending_deletions.remove(&location);
        self.blocked.remove(&object.uid);
        self.unblock_owners(object);
        if let Some(dependents) = self.dependents.get(&object.uid) {
            self.dependents_to_check.extend(dependents.iter().cloned());
        }
    }

    fn unblock_owners(&mut self, dependent: &Object) {
        if self.blocked.is_empty() {
            return;
        }
        for owner in &dependent.owners {
            self.pending_deletions.extend(self.blocked.remove(owner));
        }
    }

    fn forget_owners(&mut self, location: &Location, object: &Object) {
        for owner in &object.owners {
            let Some(dependents) = self.dependents.get_mut(owner) else { continue };
            dependents.remove(location);
            if dependents.is_empty() {
                self.dependents.remove(owner);
            }
        }
    }

    /// Whether an owner keeps its dependents alive: it exists and is not in foreground deletion.
    fn keeps(&self, uid: &str) -> bool {
        self.live.contains(uid) && !self.in_foreground_deletion.contains(uid)
    }

    fn dependents_of(&self, uid: &str) -> Vec<Location> {
        self.dependents.get(uid).into_iter().flatten().cloned().collect()
    }
}

/// Whether the sandbox serves the kinds of all these owners. For any other kind it cannot know whether the owner
/// exists, so the dependent is kept.
fn are_served(references: &Value) -> bool {
    let is_served = |reference: &Value| {
        let is_kind =
            |served: &Resource| reference["kind"] == served.kind && reference["apiVersion"] == served.api_version();
        RESOURCES.iter().any(is_kind)
    };
    references.as_array().is_none_or(|references| references.iter().all(is_served))
}

impl Store {
    /// Runs one garbage collection pass, over at most `limit` dependents and `limit` pending deletions.
    ///
    /// A dependent whose owners are all absent is deleted; if only some are absent, the references to those are
    /// removed. Orphan and foreground deletions make progress. Returns how many objects were written or removed. Work
    /// that this pass causes is left to the next one.
    pub fn gc_step(&mut self, now: WallTime, limit: usize) -> usize {
        let dependents_to_check: Vec<Location> = self.owners.dependents_to_check.iter().take(limit).cloned().collect();
        let pending_deletions: Vec<Location> = self.owners.pending_deletions.iter().take(limit).cloned().collect();
        let mut writes = 0;
        for location in dependents_to_check {
            self.owners.dependents_to_check.remove(&location);
            writes += self.collect(&location, now);
        }
        for location in pending_deletions {
            self.owners.pending_deletions.remove(&location);
            writes += self.advance_deletion(&location, now);
        }
        writes
    }

    fn at(&self, location: &Location) -> Option<(&'static Resource, Arc<Object>)> {
        let object = self.collections.get(location.0)?.get(&location.1)?.clone();
        Some((RESOURCES.get(location.0)?, object))
    }

    /// Processes a dependent that may have lost an owner. Returns the number of objects changed.
    fn collect(&mut self, location: &Location, now: WallTime) -> usize {
        let Some((resource, object)) = self.at(location) else { return 0 };
        let kept = object.owners.iter().filter(|owner| self.owners.keeps(owner)).count();
        if kept == object.owners.len() || object.deleting || !are_served(&object.value()["metadata"]["ownerReferences"])
        {
            return 0;
        }
        if kept > 0 {
            self.drop_references(resource, &object, |store, uid| !store.owners.keeps(uid));
            return 1;
        }
        // If an owner is in foreground deletion, this object's own dependents must be deleted first as well.
        let awaited = object.owners.iter().any(|owner| self.owners.in_foreground_deletion.contains(owner));
        let dependents = if awaited { self.owners.dependents_of(&object.uid) } else { Vec::new() };
        let propagation = if dependents.is_empty() {
            Propagation::from_finalizers(&object, Propagation::Background)
        } else {
            Propagation::Foreground
        };
        let is_in_foreground_deletion = |location| {
            self.at(location).is_some_and(|(_, object)| self.owners.in_foreground_deletion.contains(&object.uid))
        };
        let in_cycle = dependents.iter().any(is_in_foreground_deletion);
        let object = if in_cycle { self.unblock(resource, object) } else { object };
        self.delete_object(resource, &object, propagation, None, now);
        1
    }

    /// Clears `blockOwnerDeletion` in all of an object's owner references, because in an ownership cycle each object
    /// would wait for the next forever. Returns the new version.
    fn unblock(&mut self, resource: &Resource, object: Arc<Object>) -> Arc<Object> {
        let mut value = object.value();
        let owners = metadata_mut(&mut value).get_mut("ownerReferences").and_then(Value::as_array_mut);
        for owner in owners.into_iter().flatten().filter(|owner| owner["blockOwnerDeletion"] == true) {
            owner["blockOwnerDeletion"] = false.into();
        }
        self.put(resource, object.key.clone(), &value).unwrap_or(object)
    }

    /// Processes the `orphan` or `foregroundDeletion` finalizer of an object that is being deleted. Returns the number
    /// of objects changed.
    fn advance_deletion(&mut self, location: &Location, now: WallTime) -> usize {
        let Some((resource, object)) = self.at(location) else { return 0 };
        let value = object.value();
        let finalizers = meta::finalizers(&value);
        let dependents = self.owners.dependents_of(&object.uid);
        if finalizers.contains(&ORPHAN) {
            for dependent in &dependents {
                let Some((resource, dependent)) = self.at(dependent) else { continue };
                self.drop_references(resource, &dependent, |_, uid| *uid == *object.uid);
            }
            self.drop_finalizer(resource, &object, value, ORPHAN);
            return 1 + dependents.len();
        }
        if !finalizers.contains(&FOREGROUND) {
            return 0;
        }
        let writes: usize = dependents.iter().map(|dependent| self.collect(dependent, now)).sum();
        let blocks = |location| self.at(location).is_some_and(|(_, dependent)| blocks(&dependent, &object.uid));
        if dependents.iter().any(blocks) {
            self.owners.blocked.insert(object.uid.clone(), location.clone());
            return writes;
        }
        self.drop_finalizer(resource, &object, value, FOREGROUND);
        writes + 1
    }

    fn drop_finalizer(&mut self, resource: &'static Resource, object: &Object, mut value: Value, finalizer: &str) {
        let kept = meta::finalizers(&value).into_iter().filter(|kept| *kept != finalizer).map(str::to_owned).collect();
        meta::set_finalizers(&mut value, kept);
        self.put_or_remove(resource, object.key.clone(), &value);
    }

    fn drop_references(&mut self, resource: &Resource, object: &Object, drop: impl Fn(&Self, &str) -> bool) {
        let mut value = object.value();
        if let Some(Value::Array(owners)) = metadata_mut(&mut value).get_mut("ownerReferences") {
            owners.retain(|owner| !drop(self, owner["uid"].as_str().unwrap_or_default()));
            if owners.is_empty() {
                metadata_mut(&mut value).remove("ownerReferences");
            }
        }
        self.put(resource, object.key.clone(), &value);
    }
}

/// Whether `dependent` blocks the foreground deletion of the owner with this uid.
fn blocks(dependent: &Object, owner: &str) -> bool {
    let value = dependent.value();
    let owners = value["metadata"]["ownerReferences"].as_array().map(Vec::as_slice).unwrap_or_default();
    owners.iter().any(|reference| reference["uid"] == owner && reference["blockOwnerDeletion"] == true)
}
