//! Gives the health assessment of one CronJob access to related objects: the upstreams that it waits for (`after`), and
//! the Jobs that hold the slots of its pool.

use std::fmt;
use std::sync::Arc;

use super::{Id, Shared, Table};
use crate::controllers::CronJobScope;
use crate::model::{Adoption, Flavor, ObjectKey, Reason};
use crate::plan::CronJobObject;
use crate::query::{CronJobRecord, CronJobSnapshot, Holder, Neighbours, PoolState, RunBy};
use crate::reconcile::finalizer::owner_of;

/// Implements the lookups of `query` on the caches of both APIs.
struct CachedNeighbours {
    table: Arc<Table>,
    /// Whether this controller runs all CronJobs, and not only the adopted ones.
    runs_all: bool,
    /// The pool of the assessed CronJob, if the CronJob waits for a slot.
    pool: Option<(ObjectKey, PoolState)>,
}

impl Shared {
    /// `None` for a CronJob that has no upstreams and no outstanding times, and waits for no slot.
    pub(in crate::controllers::cronjob) fn neighbours(&self, cronjob: &CronJobObject) -> Option<Arc<dyn Neighbours>> {
        let waits = cronjob
            .history
            .get()
            .scheduling
            .blocked
            .as_ref()
            .is_some_and(|blocked| blocked.cause.reason == Reason::Pool);
        let key = cronjob
            .pool()
            .filter(|_| waits)
            .map(|pool| ObjectKey::new(cronjob.key.namespace.clone(), pool.name.clone()));
        let pool = key.and_then(|key| Some((key.clone(), self.table.pool_state(&key)?)));
        let has_outstanding = cronjob.history.get().log.outstanding.as_ref().is_some_and(|set| !set.is_empty());
        let is_needed = pool.is_some() || !cronjob.policy().after.is_empty() || has_outstanding;
        is_needed.then(|| {
            Arc::new(CachedNeighbours {
                table: self.table.clone(),
                runs_all: self.options.scope == CronJobScope::All,
                pool,
            }) as _
        })
    }
}

impl Table {
    /// The limit and the holders of a pool. The members and the queue are left out, because copying them for each
    /// waiter would take quadratic time.
    fn pool_state(&self, key: &ObjectKey) -> Option<PoolState> {
        let (limit, jobs) = self.lock().pools.holders(key)?;
        let holder = |job: Id| {
            let api = self.api(job.flavor);
            let owner = api.and_then(|api| api.cronjobs.get(&owner_of(&*api.jobs.get(&job.key)?)?));
            let stuck = owner.as_ref().and_then(|owner| owner.history.get().stuck(&job.key.name)?.cause.clone());
            Holder {
                cronjob: owner.map(|owner| owner.key.name.clone()).unwrap_or_default(),
                job_name: job.key.name,
                flavor: job.flavor,
                stuck,
            }
        };
        Some(PoolState {
            limit: limit as u32,
            members: Vec::new(),
            holders: jobs.into_iter().map(holder).collect(),
            queue: Vec::new(),
        })
    }
}

impl Neighbours for CachedNeighbours {
    fn find(&self, flavor: Flavor, key: &ObjectKey) -> Option<CronJobSnapshot> {
        let api = self.table.api(flavor)?;
        let cronjob = CronJobObject::clone(&*api.cronjobs.get(key)?);
        let is_ours = self.runs_all || cronjob.adoption == Adoption::Marked;
        let (jobs, controller) = (api.jobs.children(&cronjob.uid), if is_ours { RunBy::Ours } else { RunBy::Other });
        let cronjob = Arc::new(CronJobRecord::of(flavor, cronjob, controller));
        Some(CronJobSnapshot { cronjob, jobs: Some(jobs), calendar: None, leader: None, neighbours: None })
    }

    fn naming(&self, upstream: &ObjectKey) -> Vec<CronJobSnapshot> {
        let dependents = Vec::from_iter(self.table.lock().chains.dependents(upstream));
        dependents.iter().filter_map(|id| self.find(id.flavor, &id.key)).collect()
    }

    fn is_complete(&self) -> bool {
        self.table.knows_all_cronjobs()
    }

    fn pool(&self, key: &ObjectKey) -> Option<&PoolState> {
        self.pool.as_ref().filter(|(own, _)| own == key).map(|(_, pool)| pool)
    }
}

impl fmt::Debug for CachedNeighbours {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the caches of both APIs")
    }
}
