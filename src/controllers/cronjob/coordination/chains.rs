//! Which CronJobs run after which, indexed from the upstream's side, and the cycles that were found.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::Id;
use crate::model::ObjectKey;

/// The cycle through each CronJob that was searched since the last change of its namespace's links.
type Cycles = BTreeMap<Id, Option<Vec<Id>>>;

#[derive(Default)]
pub(super) struct Chains {
    upstreams: FxHashMap<Id, Box<[Arc<str>]>>,
    /// By the key of the upstream, which may be of either API or not exist.
    dependents: BTreeMap<ObjectKey, BTreeSet<Id>>,
    cycles: FxHashMap<Arc<str>, Cycles>,
}

impl Chains {
    pub(super) fn upstreams(&self, dependent: &Id) -> &[Arc<str>] {
        self.upstreams.get(dependent).map_or(&[], |names| names)
    }

    pub(super) fn dependents(&self, upstream: &ObjectKey) -> impl Iterator<Item = Id> {
        self.dependents.get(upstream).into_iter().flatten().cloned()
    }

    /// The dependents of `upstream`, and theirs.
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

    /// Returns whether they differ from those before.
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

    /// Forgets the searches in a namespace, and returns the CronJobs that were in a cycle.
    pub(super) fn forget_cycles(&mut self, namespace: &str) -> impl Iterator<Item = Id> + use<> {
        self.cycles.remove(namespace).into_iter().flatten().filter_map(|(id, cycle)| cycle.map(|_| id))
    }

    pub(super) fn known_cycle(&self, id: &Id) -> Option<&Option<Vec<Id>>> {
        self.cycles.get(&id.key.namespace)?.get(id)
    }

    pub(super) fn remember_cycle(&mut self, id: &Id, cycle: Option<Vec<Id>>) {
        self.cycles.entry(id.key.namespace.clone()).or_default().insert(id.clone(), cycle);
    }
}
