//! The dependency graph of the `after` annotation, and the cycles found in it.
//!
//! A CronJob that waits for another is its *dependent*, and the one that it waits for is its *upstream*.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::Id;
use crate::model::ObjectKey;

/// The cached result of the cycle search for each CronJob in one namespace; `None` if it is in no cycle. The results
/// are dropped when a dependency in the namespace changes.
type Cycles = BTreeMap<Id, Option<Vec<Id>>>;

#[derive(Default)]
pub(super) struct Chains {
    /// For each dependent, the names in its `after` annotation.
    upstreams: FxHashMap<Id, Box<[Arc<str>]>>,
    /// The reverse index, by the key of the upstream. An upstream may be of either API, and need not exist.
    dependents: BTreeMap<ObjectKey, BTreeSet<Id>>,
    /// By namespace.
    cycles: FxHashMap<Arc<str>, Cycles>,
}

impl Chains {
    pub(super) fn upstreams(&self, dependent: &Id) -> &[Arc<str>] {
        self.upstreams.get(dependent).map_or(&[], |names| names)
    }

    pub(super) fn dependents(&self, upstream: &ObjectKey) -> impl Iterator<Item = Id> {
        self.dependents.get(upstream).into_iter().flatten().cloned()
    }

    /// The direct and indirect dependents of `upstream`.
    pub(super) fn descendants(&self, upstream: &ObjectKey) -> BTreeSet<Id> {
        let (mut found, mut open) = (BTreeSet::new(), vec![upstream.clone()]);
        while let Some(key) = open.pop() {
            open.extend(self.dependents(&key).filter(|id| found.insert(id.clone())).map(|id| id.key));
        }
        found
    }

    pub(super) fn all_dependents(&self) -> BTreeSet<Id> {
        self.upstreams.keys().cloned().collect()
    }

    /// Replaces the upstreams of `dependent`, and returns whether they have changed.
    pub(super) fn set_upstreams(&mut self, dependent: &Id, names: &[Arc<str>]) -> bool {
        if self.upstreams(dependent) == names {
            return false;
        }
        for upstream in self.upstreams.remove(dependent).iter().flatten().map(|name| dependent.sibling(name)) {
            if self.dependents.get_mut(&upstream).is_some_and(|all| all.remove(dependent) && all.is_empty()) {
                self.dependents.remove(&upstream);
            }
        }
        for name in names {
            self.dependents.entry(dependent.sibling(name)).or_default().insert(dependent.clone());
        }
        self.upstreams.extend((!names.is_empty()).then(|| (dependent.clone(), names.into())));
        true
    }

    /// Drops the cached cycle searches of a namespace, and returns the CronJobs that were in a cycle.
    pub(super) fn forget_cycles(&mut self, namespace: &str) -> impl Iterator<Item = Id> + use<> {
        self.cycles.remove(namespace).into_iter().flatten().filter_map(|(id, cycle)| cycle.map(|_| id))
    }

    /// The outer `None` means that no search is cached, and the inner one that the CronJob is in no cycle.
    pub(super) fn known_cycle(&self, id: &Id) -> Option<&Option<Vec<Id>>> {
        self.cycles.get(&id.key.namespace)?.get(id)
    }

    pub(super) fn remember_cycle(&mut self, id: &Id, cycle: Option<Vec<Id>>) {
        self.cycles.entry(id.key.namespace.clone()).or_default().insert(id.clone(), cycle);
    }
}
