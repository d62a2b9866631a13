//! Looks up the other CronJobs of a namespace, for the two annotations that refer to them. With `after`, a CronJob
//! waits for its *upstreams* to succeed. With `pool`, several CronJobs share a limited number of *slots* for active
//! Jobs.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use crate::model::{Diagnosis, Flavor, ObjectKey, Reason, WallTime};
use crate::plan::{BrokenChain, Pool, cycle_through, upstream_apis};
use crate::query::{CronJobSnapshot, RunBy};

/// Where a [`CronJobSnapshot`] finds other CronJobs. The snapshots that it returns have no `neighbours` themselves.
pub(crate) trait Neighbours: Debug + Send + Sync {
    fn find(&self, flavor: Flavor, key: &ObjectKey) -> Option<CronJobSnapshot>;

    /// The CronJobs whose annotation `after` has the name of `upstream`, which may mean a CronJob of either API.
    fn naming(&self, upstream: &ObjectKey) -> Vec<CronJobSnapshot>;

    /// Whether all CronJobs are known, so that one that cannot be found does not exist.
    fn is_complete(&self) -> bool;

    fn pool(&self, key: &ObjectKey) -> Option<&PoolState>;
}

/// The slots of one pool, and the CronJobs that wait for one.
#[derive(Debug)]
pub(crate) struct PoolState {
    pub(crate) limit: u32,
    /// The API of each CronJob in the pool.
    pub(crate) members: Vec<Flavor>,
    pub(crate) holders: Vec<Holder>,
    /// The CronJobs that wait, in order, each with the time when it began to wait.
    pub(crate) queue: Vec<(WallTime, Arc<str>, Flavor)>,
}

/// A Job that holds a slot.
#[derive(Debug)]
pub(crate) struct Holder {
    pub(crate) job_name: Arc<str>,
    pub(crate) cronjob: Arc<str>,
    pub(crate) flavor: Flavor,
    /// What keeps it from making progress.
    pub(crate) stuck: Option<Arc<Diagnosis>>,
}

/// CronJobs that were read together, and the state of their pools.
#[derive(Debug)]
pub(crate) struct NamespaceSnapshot {
    snapshots: BTreeMap<(ObjectKey, Flavor), CronJobSnapshot>,
    /// For each name in an annotation `after`, the CronJobs that have it there.
    dependents: BTreeMap<ObjectKey, Vec<(ObjectKey, Flavor)>>,
    pools: BTreeMap<ObjectKey, PoolState>,
    is_complete: bool,
}

impl NamespaceSnapshot {
    /// `is_complete` says that `snapshots` has all CronJobs of their namespaces.
    pub(crate) fn new(snapshots: impl IntoIterator<Item = CronJobSnapshot>, is_complete: bool) -> Arc<Self> {
        let mut by_key: BTreeMap<(ObjectKey, Flavor), CronJobSnapshot> = BTreeMap::new();
        for snapshot in snapshots {
            by_key.insert((snapshot.cronjob.key.clone(), snapshot.cronjob.flavor), snapshot);
        }
        let mut dependents: BTreeMap<ObjectKey, Vec<_>> = BTreeMap::new();
        for (id, snapshot) in &by_key {
            for name in snapshot.after() {
                dependents.entry(snapshot.sibling(name)).or_default().push(id.clone());
            }
        }
        let pools = pools_of(&by_key);
        Arc::new(Self { snapshots: by_key, dependents, pools, is_complete })
    }
}

fn pools_of(snapshots: &BTreeMap<(ObjectKey, Flavor), CronJobSnapshot>) -> BTreeMap<ObjectKey, PoolState> {
    let mut members: BTreeMap<ObjectKey, Vec<&CronJobSnapshot>> = BTreeMap::new();
    for snapshot in snapshots.values() {
        if let Some(key) = snapshot.pool_key() {
            members.entry(key).or_default().push(snapshot);
        }
    }
    let mut pools: BTreeMap<ObjectKey, PoolState> = BTreeMap::new();
    for (key, members) in members {
        if let Some(pool) = PoolState::of(&members) {
            pools.insert(key, pool);
        }
    }
    for (key, holder) in snapshots.values().flat_map(|snapshot| snapshot.holders()) {
        if let Some(pool) = pools.get_mut(&key) {
            pool.holders.push(holder);
        }
    }
    pools
}

impl Neighbours for NamespaceSnapshot {
    fn find(&self, flavor: Flavor, key: &ObjectKey) -> Option<CronJobSnapshot> {
        self.snapshots.get(&(key.clone(), flavor)).cloned()
    }

    fn naming(&self, upstream: &ObjectKey) -> Vec<CronJobSnapshot> {
        self.dependents.get(upstream).into_iter().flatten().filter_map(|id| self.snapshots.get(id)).cloned().collect()
    }

    fn is_complete(&self) -> bool {
        self.is_complete
    }

    fn pool(&self, key: &ObjectKey) -> Option<&PoolState> {
        self.pools.get(key)
    }
}

impl PoolState {
    fn of(members: &[&CronJobSnapshot]) -> Option<Self> {
        let (limit, _) = Pool::strictest(members.iter().map(|member| &**member.cronjob))?;
        let mut queue: Vec<_> = members.iter().filter_map(|member| member.queue_entry()).collect();
        queue.sort();
        let members = members.iter().map(|member| member.cronjob.flavor).collect();
        Some(Self { limit, members, holders: Vec::new(), queue })
    }

    /// Whether any CronJob or Job in the pool belongs to this API.
    pub(in crate::query) fn uses(&self, flavor: Flavor) -> bool {
        self.members.contains(&flavor) || self.holders.iter().any(|holder| holder.flavor == flavor)
    }
}

impl CronJobSnapshot {
    /// Lets it find its upstreams, its dependents and its pool in `namespace`.
    pub(crate) fn among(self, namespace: &Arc<NamespaceSnapshot>) -> Self {
        Self { neighbours: Some(namespace.clone()), ..self }
    }

    /// Its upstreams, as far as they are known. They have the same neighbours.
    pub(crate) fn upstreams(&self) -> Vec<Self> {
        let Some(neighbours) = self.neighbours.as_deref() else { return Vec::new() };
        let upstreams = self.after().iter().filter_map(|name| self.upstream(neighbours, name));
        upstreams.map(|upstream| Self { neighbours: self.neighbours.clone(), ..upstream }).collect()
    }

    /// The CronJobs that run after it, as far as they are known. They have the same neighbours.
    pub(crate) fn dependents(&self) -> Vec<Self> {
        let Some(neighbours) = self.neighbours.as_deref() else { return Vec::new() };
        let is_meant = |found: Self| found.cronjob.uid == self.cronjob.uid;
        let mut dependents = neighbours.naming(&self.cronjob.key);
        dependents.retain(|dependent| dependent.upstream(neighbours, &self.cronjob.key.name).is_some_and(is_meant));
        dependents.into_iter().map(|dependent| Self { neighbours: self.neighbours.clone(), ..dependent }).collect()
    }

    /// Whether it has `pool` or `after`, and its controller may apply them.
    pub(crate) fn is_coordinated(&self) -> bool {
        self.cronjob.controller != RunBy::Other && self.cronjob.is_coordinated()
    }

    /// The names of its upstreams.
    pub(crate) fn after(&self) -> &[Arc<str>] {
        if self.is_coordinated() { &self.cronjob.policy().after } else { &[] }
    }

    fn sibling(&self, name: &Arc<str>) -> ObjectKey {
        ObjectKey::new(self.cronjob.key.namespace.clone(), name.clone())
    }

    pub(crate) fn pool_key(&self) -> Option<ObjectKey> {
        self.cronjob.pool().filter(|_| self.is_coordinated()).map(|pool| self.sibling(&pool.name))
    }

    /// Its entry in [`PoolState::queue`]. While it waits for an upstream it is not in the queue, but keeps its
    /// position.
    pub(in crate::query) fn queue_entry(&self) -> Option<(WallTime, Arc<str>, Flavor)> {
        let history = self.cronjob.history.get();
        let waits_for_upstream =
            history.scheduling.blocked.as_ref().is_some_and(|blocked| blocked.cause.upstream().is_some());
        if waits_for_upstream {
            return None;
        }
        Some((history.scheduling.queued?, self.cronjob.key.name.clone(), self.cronjob.flavor))
    }

    /// Its Jobs that hold a slot, each with its pool.
    fn holders(&self) -> impl Iterator<Item = (ObjectKey, Holder)> {
        self.jobs.iter().flatten().filter(|job| job.may_have_pods()).filter_map(|job| {
            let pool = match &job.pool {
                Some(name) => self.sibling(name),
                None => self.pool_key()?,
            };
            let stuck = self.cronjob.history.get().stuck(&job.key.name);
            let holder = Holder {
                job_name: job.key.name.clone(),
                cronjob: self.cronjob.key.name.clone(),
                flavor: self.cronjob.flavor,
                stuck: stuck.and_then(|stuck| stuck.cause.clone()),
            };
            Some((pool, holder))
        })
    }

    /// The CronJob that `name` refers to in this CronJob's annotation `after`.
    pub(crate) fn upstream(&self, neighbours: &dyn Neighbours, name: &Arc<str>) -> Option<Self> {
        upstream_apis(self.cronjob.flavor).into_iter().find_map(|flavor| neighbours.find(flavor, &self.sibling(name)))
    }

    /// What is wrong with its annotation `after`: an upstream that is missing or not observed, or a cycle.
    pub(crate) fn broken_chain(&self) -> Option<BrokenChain> {
        let neighbours = self.neighbours.as_deref()?;
        if self.after().is_empty() {
            return None;
        }
        self.unusable_upstream(neighbours).or_else(|| self.upstream_cycle(neighbours))
    }

    fn unusable_upstream(&self, neighbours: &dyn Neighbours) -> Option<BrokenChain> {
        // An upstream without a history may still be observed, which only the controller knows. So it counts as
        // unobserved only if the controller holds this CronJob's runs for an invalid annotation.
        let blocked = self.cronjob.history.get().scheduling.blocked.as_ref();
        let is_held = blocked.is_some_and(|blocked| blocked.cause.reason == Reason::InvalidAnnotation);
        for name in self.after() {
            match self.upstream(neighbours, name) {
                None if neighbours.is_complete() => return Some(BrokenChain::Missing(name.clone())),
                Some(upstream) if is_held && upstream.cronjob.controller != RunBy::Ours && !upstream.is_observed() => {
                    return Some(BrokenChain::Unobserved(name.clone()));
                }
                _ => {}
            }
        }
        None
    }

    fn upstream_cycle(&self, neighbours: &dyn Neighbours) -> Option<BrokenChain> {
        let id = |snapshot: &Self| (snapshot.cronjob.key.name.clone(), snapshot.cronjob.flavor);
        let upstreams = |(name, flavor): &(Arc<str>, Flavor)| {
            let Some(dependent) = neighbours.find(*flavor, &self.sibling(name)) else { return Vec::new() };
            dependent.after().iter().filter_map(|name| Some(id(&dependent.upstream(neighbours, name)?))).collect()
        };
        let cycle = cycle_through(&id(self), upstreams)?;
        Some(BrokenChain::Cycle(cycle.into_iter().map(|(name, _)| name).collect()))
    }
}
