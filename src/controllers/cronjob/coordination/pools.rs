//! The slots of all pools, as a state machine without I/O. A pool limits how many Jobs of its member CronJobs run at
//! once. Each change takes time logarithmic in the number of waiters.
//!
//! A slot is free, granted to a CronJob that is about to be reconciled, or held by a Job. Nothing here is persisted:
//! the holders are rebuilt from the Jobs, and the queue from the run histories.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rustc_hash::FxHashMap;
use tokio::time::Instant;

use super::Id;
use crate::model::{Flavor, ObjectKey, Uid};
use crate::plan::{Pool, QueuePosition};
use crate::reconcile::PoolFull;

/// The sort key of a waiter: its position, and an arrival number that breaks ties.
type WaiterKey = (QueuePosition, u64);

#[derive(Default)]
pub(super) struct Pools {
    pools: BTreeMap<ObjectKey, Slots>,
    members: FxHashMap<Id, Member>,
    holders: BTreeMap<Id, Holder>,
    /// Whether all holders are known. Until then no slot is granted.
    is_open: bool,
    /// The counter from which tickets get their arrival number.
    arrivals: u64,
    /// The CronJobs that were granted a slot and have not been enqueued yet.
    pub(super) granted: Vec<Id>,
}

/// The state of one pool.
#[derive(Default)]
struct Slots {
    /// The limit that each member declares. The smallest one applies.
    limits: BTreeSet<(u32, Id)>,
    holders: BTreeSet<Id>,
    granted: BTreeSet<Id>,
    queue: BTreeSet<(WaiterKey, Id)>,
}

/// A CronJob that declares a pool.
struct Member {
    pool: ObjectKey,
    limit: u32,
    /// Set while the CronJob waits for a slot or has been granted one.
    ticket: Option<WaiterKey>,
}

/// The reasons to assume that a Job may have Pods. It holds a slot while any of them applies.
#[derive(Clone, Default)]
pub(super) struct HolderEvidence {
    pub(super) is_cached: bool,
    pub(super) is_being_created: bool,
    pub(super) unseen: Option<Unseen>,
}

/// A Job that exists or may exist, and that the cache has not shown.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Unseen {
    /// Its uid and `resourceVersion`, or `None` after a create with an unknown result.
    pub(super) identity: Option<(Uid, Box<str>)>,
    /// When to read it from the API server.
    pub(super) check_at: Instant,
    /// Until this time, the create can be retried in the same slot, ahead of the queue. The limit keeps a create that
    /// never gets a response from holding the slot forever.
    pub(super) retry_until: Instant,
}

struct Holder {
    pool: ObjectKey,
    evidence: HolderEvidence,
}

impl Slots {
    fn limit(&self) -> usize {
        self.limits.first().map_or(0, |(limit, _)| *limit as usize)
    }
}

impl Pools {
    pub(super) fn is_unused(&self) -> bool {
        self.pools.is_empty()
    }

    pub(super) fn waiters(&self, pool: &ObjectKey) -> Vec<Id> {
        self.pools.get(pool).into_iter().flat_map(|slots| &slots.queue).map(|(_, id)| id.clone()).collect()
    }

    /// The limit of a pool, and the Jobs that hold its slots.
    pub(super) fn holders(&self, pool: &ObjectKey) -> Option<(usize, Vec<Id>)> {
        self.pools.get(pool).map(|slots| (slots.limit(), slots.holders.iter().cloned().collect()))
    }

    /// Changes one pool, and grants the slots that are free afterwards.
    fn change(&mut self, pool: &ObjectKey, change: impl FnOnce(&mut Slots)) {
        let slots = self.pools.entry(pool.clone()).or_default();
        change(slots);
        while self.is_open
            && slots.holders.len() + slots.granted.len() < slots.limit()
            && let Some((_, next)) = slots.queue.pop_first()
        {
            slots.granted.insert(next.clone());
            self.granted.push(next);
        }
        if slots.limits.is_empty() && slots.holders.is_empty() {
            self.pools.remove(pool);
        }
    }

    /// Starts granting slots. Call it once all holders are known.
    pub(super) fn open(&mut self) {
        self.is_open = true;
        self.pools.keys().cloned().collect::<Vec<_>>().iter().for_each(|pool| self.change(pool, |_| {}));
    }

    /// Stops granting slots, and forgets what only the leader knew: the queues, the grants and the uncached holders.
    pub(super) fn close(&mut self) {
        self.is_open = false;
        self.members.keys().cloned().collect::<Vec<_>>().iter().for_each(|member| self.leave_queue(member));
        self.granted.clear();
        for job in self.holders.keys().cloned().collect::<Vec<_>>() {
            self.update(&job, None, |evidence| {
                *evidence = HolderEvidence { is_cached: evidence.is_cached, ..HolderEvidence::default() }
            });
        }
    }

    /// Records the pool that a CronJob declares. Returns whether it has entered or left a pool.
    pub(super) fn set_member(&mut self, id: &Id, declared: Option<&Pool>) -> bool {
        let new = declared.map(|pool| (id.sibling(&pool.name), pool.limit));
        let old = self.members.get(id).map(|member| (member.pool.clone(), member.limit));
        if old == new {
            return false;
        }
        let has_moved = old.as_ref().map(|old| &old.0) != new.as_ref().map(|new| &new.0);
        if has_moved {
            self.leave_queue(id);
        }
        let ticket = self.members.remove(id).and_then(|member| member.ticket);
        // The new limit is added before the old one is removed, so that no larger one applies in between.
        if let Some((pool, limit)) = new {
            self.change(&pool, |slots| _ = slots.limits.insert((limit, id.clone())));
            self.members.insert(id.clone(), Member { pool, limit, ticket });
        }
        if let Some((pool, limit)) = old {
            self.change(&pool, |slots| _ = slots.limits.remove(&(limit, id.clone())));
        }
        has_moved
    }

    pub(super) fn pool_of(&self, member: &Id) -> Option<&ObjectKey> {
        self.members.get(member).map(|member| &member.pool)
    }

    /// The limit of the pool of `member`, and the name of the CronJob that declares it.
    pub(super) fn strictest(&self, member: &Id) -> Option<(u32, Arc<str>)> {
        let (limit, strictest) = self.pools.get(self.pool_of(member)?)?.limits.first()?;
        Some((*limit, strictest.key.name.clone()))
    }

    pub(super) fn is_granted(&self, member: &Id) -> bool {
        self.pool_of(member).and_then(|pool| self.pools.get(pool)).is_some_and(|slots| slots.granted.contains(member))
    }

    /// Puts a member into the queue of its pool. If it already has an earlier position, it keeps that.
    pub(super) fn join_queue(&mut self, id: &Id, position: QueuePosition) {
        let Some(member) = self.members.get_mut(id) else { return };
        self.arrivals += 1;
        let old = member.ticket;
        let ticket = *member.ticket.insert(old.into_iter().fold((position, self.arrivals), Ord::min));
        let pool = member.pool.clone();
        self.change(&pool, |slots| {
            old.inspect(|old| _ = slots.queue.remove(&(*old, id.clone())));
            // A grant is void if the limit was lowered or a Job appeared since.
            if slots.holders.len() >= slots.limit() {
                slots.granted.remove(id);
            }
            if !slots.granted.contains(id) {
                slots.queue.insert((ticket, id.clone()));
            }
        });
        // The CronJob's own reconcile is the caller, so a grant need not enqueue it.
        self.granted.pop_if(|granted| granted == id);
    }

    pub(super) fn leave_queue(&mut self, id: &Id) {
        let Some((ticket, pool)) =
            self.members.get_mut(id).and_then(|member| Some((member.ticket.take()?, member.pool.clone())))
        else {
            return;
        };
        self.change(&pool, |slots| {
            slots.queue.remove(&(ticket, id.clone()));
            slots.granted.remove(id);
        });
    }

    /// Whether `member` may create `job` in `pool` now. If the pool is full, the member joins the queue.
    pub(super) fn request_slot(
        &mut self,
        member: &Id,
        pool: &ObjectKey,
        job: &Id,
        position: QueuePosition,
        now: Instant,
    ) -> Result<(), PoolFull> {
        // If the pools differ, the reconcile has read another version of the CronJob than the watch handler. The
        // pending watch event will enqueue the CronJob again.
        let Some(slots) = self.pools.get(pool).filter(|_| self.pool_of(member) == Some(pool)) else {
            return Err(PoolFull { holder: None });
        };
        let own = self.holders.get(job).filter(|holder| holder.pool == *pool);
        let may_retry =
            |unseen: &Unseen| now < unseen.retry_until || slots.queue.iter().all(|(_, waiter)| waiter == member);
        if own.is_some_and(|holder| holder.evidence.unseen.as_ref().is_none_or(may_retry)) {
            return Ok(());
        }
        self.join_queue(member, position);
        if self.is_granted(member) {
            return Ok(());
        }
        Err(PoolFull { holder: self.pools.get(pool).and_then(|slots| Some(slots.holders.first()?.key.name.clone())) })
    }

    /// Changes the evidence about a Job, and takes or frees its slot accordingly. `pool` may be `None` if the Job
    /// already holds a slot.
    pub(super) fn update(&mut self, job: &Id, pool: Option<ObjectKey>, change: impl FnOnce(&mut HolderEvidence)) {
        let (old, mut evidence) = self
            .holders
            .remove(job)
            .map_or((None, HolderEvidence::default()), |holder| (Some(holder.pool), holder.evidence));
        change(&mut evidence);
        let holds = evidence.is_cached || evidence.is_being_created || evidence.unseen.is_some();
        let new = pool.or(old.clone()).filter(|_| holds);
        if let Some(pool) = new.as_ref().filter(|_| old != new) {
            self.change(pool, |slots| _ = slots.holders.insert(job.clone()));
        }
        if let Some(pool) = old.as_ref().filter(|_| old != new) {
            self.change(pool, |slots| _ = slots.holders.remove(job));
        }
        self.holders.extend(new.map(|pool| (job.clone(), Holder { pool, evidence })));
    }

    pub(super) fn holder_pool(&self, job: &Id) -> Option<ObjectKey> {
        self.holders.get(job).map(|holder| holder.pool.clone())
    }

    pub(super) fn unseen(&self, flavor: Flavor) -> impl Iterator<Item = (&Id, &Unseen)> {
        let holders = self.holders.iter().filter(move |(job, _)| job.flavor == flavor);
        holders.filter_map(|(job, holder)| Some((job, holder.evidence.unseen.as_ref()?)))
    }

    /// For each pool: its limit, the number of holders and the number of waiters.
    pub(super) fn usage(&self) -> impl Iterator<Item = (&ObjectKey, [usize; 3])> {
        let pools = self.pools.iter().filter(|_| self.is_open);
        pools.map(|(pool, slots)| (pool, [slots.limit(), slots.holders.len(), slots.queue.len() + slots.granted.len()]))
    }
}

#[cfg(test)]
mod tests;
