//! The other CronJobs of a namespace, as `after` and `pool` refer to them.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use super::{Controller, Subject};
use crate::model::{Diagnosis, Flavor, ObjectKey, Reason, WallTime};
use crate::plan::{BrokenChain, Pool, cycle_through, upstream_apis};

/// Where a [`Subject`] finds other CronJobs. Those that it returns have no neighbours themselves.
pub(crate) trait Neighbours: Debug + Send + Sync {
    fn find(&self, flavor: Flavor, key: &ObjectKey) -> Option<Subject>;

    /// Whether a CronJob that cannot be found does not exist.
    fn is_complete(&self) -> bool;

    fn pool(&self, key: &ObjectKey) -> Option<&PoolState>;
}

#[derive(Debug)]
pub(crate) struct PoolState {
    pub(crate) limit: u32,
    /// The API of each member.
    pub(crate) members: Vec<Flavor>,
    pub(crate) holders: Vec<Holder>,
    /// The CronJobs that wait, in order.
    pub(crate) queue: Vec<(WallTime, Arc<str>, Flavor)>,
}

/// A Job that holds a slot.
#[derive(Debug)]
pub(crate) struct Holder {
    pub(crate) job: Arc<str>,
    pub(crate) cronjob: Arc<str>,
    pub(crate) flavor: Flavor,
    /// What keeps it from making progress.
    pub(crate) stuck: Option<Arc<Diagnosis>>,
}

/// CronJobs that were read together.
#[derive(Debug)]
pub(crate) struct Snapshot {
    subjects: BTreeMap<(ObjectKey, Flavor), Subject>,
    pools: BTreeMap<ObjectKey, PoolState>,
    is_complete: bool,
}

impl Snapshot {
    /// `is_complete`: it has all CronJobs of their namespaces.
    pub(crate) fn new(subjects: impl IntoIterator<Item = Subject>, is_complete: bool) -> Arc<Self> {
        let subjects: BTreeMap<_, _> =
            subjects.into_iter().map(|it| ((it.cronjob.key.clone(), it.cronjob.flavor), it)).collect();
        let mut members = BTreeMap::<_, Vec<_>>::new();
        for subject in subjects.values() {
            subject.pool_key().into_iter().for_each(|pool| members.entry(pool).or_default().push(subject));
        }
        let pools = members.into_iter().filter_map(|(key, members)| Some((key, PoolState::of(&members)?)));
        let mut pools: BTreeMap<_, _> = pools.collect();
        for subject in subjects.values() {
            for (pool, holder) in subject.holders() {
                pools.get_mut(&pool).into_iter().zip([holder]).for_each(|(pool, holder)| pool.holders.push(holder));
            }
        }
        Arc::new(Self { subjects, pools, is_complete })
    }

    /// The CronJobs that run after `upstream`.
    pub(crate) fn dependents<'a>(&'a self, upstream: &'a Subject) -> impl Iterator<Item = &'a Subject> {
        let key = &upstream.cronjob.key;
        let names_it = |it: &&Subject| it.cronjob.key.namespace == key.namespace && it.after().contains(&key.name);
        let means_it =
            |it: &&Subject| it.upstream(self, &key.name).is_some_and(|found| found.cronjob.uid == upstream.cronjob.uid);
        self.subjects.values().filter(names_it).filter(means_it)
    }
}

impl Neighbours for Snapshot {
    fn find(&self, flavor: Flavor, key: &ObjectKey) -> Option<Subject> {
        self.subjects.get(&(key.clone(), flavor)).cloned()
    }

    fn is_complete(&self) -> bool {
        self.is_complete
    }

    fn pool(&self, key: &ObjectKey) -> Option<&PoolState> {
        self.pools.get(key)
    }
}

impl PoolState {
    fn of(members: &[&Subject]) -> Option<Self> {
        let (limit, _) = Pool::strictest(members.iter().map(|it| &**it.cronjob))?;
        let mut queue: Vec<_> = members.iter().filter_map(|it| it.place()).collect();
        queue.sort();
        Some(Self { limit, members: members.iter().map(|it| it.cronjob.flavor).collect(), holders: Vec::new(), queue })
    }
}

impl Subject {
    pub(crate) fn among(self, snapshot: &Arc<Snapshot>) -> Self {
        Self { neighbours: self.is_coordinated().then(|| snapshot.clone() as _), ..self }
    }

    /// Whether it has `pool` or `after`, and its controller may apply them.
    pub(crate) fn is_coordinated(&self) -> bool {
        self.cronjob.controller != Controller::Other && self.cronjob.is_coordinated()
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

    /// Its entry in [`PoolState::queue`]. While it waits for an upstream it keeps its place, but is not in the queue.
    pub(super) fn place(&self) -> Option<(WallTime, Arc<str>, Flavor)> {
        let (cronjob, history) = (&self.cronjob, self.cronjob.history.get());
        let is_ready = history.blocked.as_ref().is_none_or(|it| it.cause.upstream().is_none());
        Some((history.queued.filter(|_| is_ready)?, cronjob.key.name.clone(), cronjob.flavor))
    }

    /// Its Jobs that hold a slot, with their pools.
    fn holders(&self) -> impl Iterator<Item = (ObjectKey, Holder)> {
        self.jobs.iter().flatten().filter(|job| job.may_have_pods()).filter_map(|job| {
            let pool = job.pool.as_ref().map(|name| self.sibling(name)).or_else(|| self.pool_key())?;
            let stuck = self.cronjob.history.get().stuck(&job.key.name);
            let (job, cronjob) = (job.key.name.clone(), self.cronjob.key.name.clone());
            Some((
                pool,
                Holder { job, cronjob, flavor: self.cronjob.flavor, stuck: stuck.and_then(|it| it.cause.clone()) },
            ))
        })
    }

    /// The CronJob that it means by `name`.
    pub(crate) fn upstream(&self, neighbours: &dyn Neighbours, name: &Arc<str>) -> Option<Self> {
        upstream_apis(self.cronjob.flavor).into_iter().find_map(|flavor| neighbours.find(flavor, &self.sibling(name)))
    }

    pub(crate) fn broken_chain(&self) -> Option<BrokenChain> {
        let neighbours = self.neighbours.as_deref().filter(|_| !self.after().is_empty())?;
        // Only the controller knows what it observes, unless an upstream has a history.
        let is_held =
            self.cronjob.history.get().blocked.as_ref().is_some_and(|it| it.cause.reason == Reason::InvalidAnnotation);
        let unusable = self.after().iter().find_map(|name| match self.upstream(neighbours, name) {
            None => neighbours.is_complete().then(|| BrokenChain::Missing(name.clone())),
            Some(it) => (is_held && it.cronjob.controller != Controller::Ours && !it.is_observed())
                .then(|| BrokenChain::Unobserved(name.clone())),
        });
        let id = |it: &Self| (it.cronjob.key.name.clone(), it.cronjob.flavor);
        let upstreams = |(name, flavor): &(Arc<str>, Flavor)| {
            let Some(of) = neighbours.find(*flavor, &self.sibling(name)) else { return Vec::new() };
            of.after().iter().filter_map(|name| Some(id(&of.upstream(neighbours, name)?))).collect()
        };
        let cycle = || Some(cycle_through(&id(self), upstreams)?.into_iter().map(|(name, _)| name).collect());
        unusable.or_else(|| cycle().map(BrokenChain::Cycle))
    }
}
