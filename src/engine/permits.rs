//! Permits that limit the concurrent reconciles of one shard, in two stages.
//!
//! A reconcile starts with one of a few *foreground* permits, because it may have something urgent to do, such as
//! creating a Job. Once only less urgent writes are left, or its create can wait, it exchanges that for one of many
//! *background* permits (`StepContext::give_way`), so that another reconcile can start.
//!
//! # Invariants
//!
//! - Any tenant (usually a namespace) gets a foreground permit while fewer than `shared` are in use. An additional
//!   eighth, at least one, is reserved: a tenant gets one of those only if it holds fewer permits than are left.
//!   Reconciles that hang in one namespace therefore neither block those of another nor force them to run one at a
//!   time.
//! - The only foreground reconcile of a tenant can *step aside* while it waits. It then counts for its tenant, but is
//!   not in use. So the last reserved permit stays free for a tenant that holds none, even beside hundreds that wait.
//! - Background permits are limited too. If none is free, a reconcile continues with its foreground permit until it
//!   gets one. Fewer reconciles start in that case, but none fails.
//! - Dropping a permit frees it, in whichever stage the reconcile ends.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Weak};

use parking_lot::{Mutex, MutexGuard};
use rustc_hash::FxBuildHasher;
use tokio::sync::Notify;

/// With fewer permits than this in all shards together, a reconcile keeps its permit while it waits for something urgent.
/// So low a number is the user's limit on the runs that are being started, queued or in flight.
const EXACT_BELOW: usize = 96;

/// The permits of one shard. Only the shard's worker acquires them. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct Permits {
    foreground: Arc<Foreground>,
    background: Arc<Background>,
}

/// The pool of foreground permits.
#[derive(Debug)]
struct Foreground {
    /// The number of permits that any tenant can get.
    shared: usize,
    /// The number of additional permits for tenants that hold few.
    reserved: usize,
    /// Whether a reconcile counts even while it waits.
    is_exact: bool,
    in_use: Mutex<InUse>,
    /// Notifies the worker when a tenant that was not admitted may be admitted now.
    freed: Notify,
}

#[derive(Debug, Default)]
struct InUse {
    /// Without those that have stepped aside.
    total: usize,
    /// A tenant without a foreground permit has no entry.
    by_tenant: HashMap<u64, usize, FxBuildHasher>,
}

/// The pool of background permits.
#[derive(Debug)]
struct Background(Mutex<BackgroundState>);

#[derive(Debug)]
struct BackgroundState {
    free: usize,
    /// The reconciles that wait for a background permit, oldest first. Some may have ended since.
    waiters: VecDeque<Weak<Mutex<Stage>>>,
}

/// The permit of one reconcile.
#[derive(Debug)]
pub(super) struct Permit {
    stage: Arc<Mutex<Stage>>,
    background: Arc<Background>,
}

#[derive(Debug)]
enum Stage {
    /// `is_waiting` is set while the reconcile waits for a background permit.
    Foreground {
        permit: ForegroundPermit,
        is_waiting: bool,
    },
    Background {
        _permit: BackgroundPermit,
    },
}

/// One background permit. When dropped, it passes to the oldest waiter or else returns to the pool.
#[derive(Debug)]
struct BackgroundPermit(Arc<Background>);

/// One foreground permit. When dropped, it returns to the pool.
#[derive(Debug)]
struct ForegroundPermit {
    foreground: Arc<Foreground>,
    tenant: u64,
    has_stepped_aside: bool,
}

impl Permits {
    /// Creates one shard's part of `foreground` shared permits (at least one) plus their reserve, and of `background`
    /// permits.
    pub(super) fn for_one_of(shards: usize, foreground: usize, background: usize) -> Self {
        let shared = foreground.div_ceil(shards).max(1);
        let foreground = Foreground {
            shared,
            reserved: (shared / 8).max(1),
            is_exact: foreground < EXACT_BELOW,
            in_use: Mutex::default(),
            freed: Notify::new(),
        };
        Self {
            foreground: Arc::new(foreground),
            background: Arc::new(Background(Mutex::new(BackgroundState {
                free: background.div_ceil(shards),
                waiters: VecDeque::new(),
            }))),
        }
    }

    /// Whether all foreground permits, including the reserved ones, are in use.
    pub(super) fn are_full(&self) -> bool {
        self.foreground.lock().total >= self.foreground.shared + self.foreground.reserved
    }

    /// Whether a reconcile of `tenant` may start.
    pub(super) fn admits(&self, tenant: u64) -> bool {
        let in_use = self.foreground.lock();
        let own = in_use.by_tenant.get(&tenant).copied().unwrap_or_default();
        in_use.total < self.foreground.shared || in_use.total + own < self.foreground.shared + self.foreground.reserved
    }

    /// Takes a foreground permit without checking the limit. Call [`Permits::admits`] first.
    pub(super) fn acquire(&self, tenant: u64) -> Permit {
        let mut in_use = self.foreground.lock();
        in_use.total += 1;
        *in_use.by_tenant.entry(tenant).or_default() += 1;
        let permit = ForegroundPermit { foreground: self.foreground.clone(), tenant, has_stepped_aside: false };
        let stage = Arc::new(Mutex::new(Stage::Foreground { permit, is_waiting: false }));
        Permit { stage, background: self.background.clone() }
    }

    /// Waits until a permit has been freed that may change the result of [`Permits::admits`].
    pub(super) async fn freed(&self) {
        self.foreground.freed.notified().await;
    }
}

impl Permit {
    /// Frees the foreground permit for other tenants, if it is the only one of its tenant.
    pub(super) fn step_aside(&self) {
        let Stage::Foreground { permit, .. } = &mut *self.stage.lock() else { return };
        let mut in_use = permit.foreground.lock();
        let is_only_one = in_use.by_tenant.get(&permit.tenant) == Some(&1);
        if is_only_one && !permit.has_stepped_aside && !permit.foreground.is_exact {
            permit.has_stepped_aside = true;
            permit.foreground.wake_worker(&in_use);
            in_use.total -= 1;
        }
    }

    /// Like [`Self::move_to_background`], but does nothing with fewer than [`EXACT_BELOW`] permits.
    pub(super) fn move_to_background_unless_exact(&self) {
        let is_exact = matches!(&*self.stage.lock(), Stage::Foreground { permit, .. } if permit.foreground.is_exact);
        if !is_exact {
            self.move_to_background();
        }
    }

    /// Exchanges the foreground permit for a background permit, now or as soon as one is free. It does not wait.
    pub(super) fn move_to_background(&self) {
        let mut stage = self.stage.lock();
        let Stage::Foreground { is_waiting: is_waiting @ false, .. } = &mut *stage else { return };
        let mut state = self.background.0.lock();
        if state.free > 0 {
            state.free -= 1;
            *stage = Stage::Background { _permit: BackgroundPermit(self.background.clone()) };
        } else {
            state.waiters.push_back(Arc::downgrade(&self.stage));
            *is_waiting = true;
        }
    }
}

impl Drop for BackgroundPermit {
    fn drop(&mut self) {
        let mut state = self.0.0.lock();
        let next = std::iter::from_fn(|| state.waiters.pop_front()).find_map(|waiter| waiter.upgrade());
        state.free += usize::from(next.is_none());
        drop(state);
        if let Some(next) = next {
            *next.lock() = Stage::Background { _permit: BackgroundPermit(self.0.clone()) };
        }
    }
}

impl Foreground {
    fn lock(&self) -> MutexGuard<'_, InUse> {
        self.in_use.lock()
    }

    /// Call this before `in_use` is lowered. Below the shared limit, no tenant waits.
    fn wake_worker(&self, in_use: &InUse) {
        if in_use.total >= self.shared {
            self.freed.notify_one();
        }
    }
}

impl Drop for ForegroundPermit {
    fn drop(&mut self) {
        let mut in_use = self.foreground.lock();
        self.foreground.wake_worker(&in_use);
        in_use.total -= usize::from(!self.has_stepped_aside);
        if let Some(own) = in_use.by_tenant.get_mut(&self.tenant) {
            *own -= 1;
            if *own == 0 {
                in_use.by_tenant.remove(&self.tenant);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TENANT: u64 = 1;

    /// Acquires a permit as the worker does.
    fn acquire(permits: &Permits, tenant: u64) -> Option<Permit> {
        assert!(!(permits.are_full() && permits.admits(tenant)));
        permits.admits(tenant).then(|| permits.acquire(tenant))
    }

    #[test]
    fn moving_to_the_background_frees_the_foreground_permit_once_a_background_permit_is_free() {
        let permits = Permits::for_one_of(1, 1, 1);
        let first = acquire(&permits, TENANT).expect("no permit is in use");
        assert!(acquire(&permits, TENANT).is_none());
        first.move_to_background();
        first.move_to_background();
        let second = acquire(&permits, TENANT).expect("the first is in the background");
        second.move_to_background();
        assert!(acquire(&permits, TENANT).is_none(), "the background is full");
        drop(first);
        let third = acquire(&permits, TENANT).expect("the second got the background permit of the first");
        third.move_to_background();
        drop((third, second));
        assert_eq!(permits.background.0.lock().free, 1, "the only waiter has ended");
    }

    #[test]
    fn dropping_a_permit_frees_it_in_either_stage() {
        let permits = Permits::for_one_of(1, 1, 1);
        drop(acquire(&permits, TENANT));
        let moved = acquire(&permits, TENANT).expect("the first has ended");
        moved.move_to_background();
        drop(moved);
        acquire(&permits, TENANT).expect("the permit is free").move_to_background();
        let in_use = permits.foreground.lock();
        assert_eq!((in_use.total, in_use.by_tenant.len(), permits.background.0.lock().free), (0, 0, 1));
    }

    #[test]
    fn beside_a_busy_tenant_each_other_tenant_gets_half_of_the_remaining_reserve() {
        let permits = Permits::for_one_of(1, 64, 1);
        let acquire_all = |tenant| -> Vec<Permit> { std::iter::from_fn(|| acquire(&permits, tenant)).collect() };
        let (busy_tenant, second, third) = (acquire_all(TENANT), acquire_all(2), acquire_all(3));
        assert_eq!([busy_tenant.len(), second.len(), third.len()], [64, 4, 2]);
    }

    #[test]
    fn hundreds_of_waiting_tenants_leave_a_permit_for_one_more() {
        let permits = Permits::for_one_of(4, 256, 1);
        let wait = |tenant| acquire(&permits, tenant).inspect(Permit::step_aside);
        let waiting = Vec::from_iter((0..10).flat_map(|_| 0..400).filter_map(wait));
        assert_eq!(waiting.len(), 400 + 71, "one of each tenant, and all permits but the last");
        assert!(acquire(&permits, 400).is_some());
        drop(waiting);
        let in_use = permits.foreground.lock();
        assert_eq!((in_use.total, in_use.by_tenant.len()), (0, 0));
    }

    #[test]
    fn a_low_limit_also_counts_the_reconciles_that_wait() {
        let permits = Permits::for_one_of(1, 64, 1);
        let waiting =
            Vec::from_iter((0..400).filter_map(|tenant| acquire(&permits, tenant).inspect(Permit::step_aside)));
        assert_eq!(waiting.len(), 64 + 8);
    }

    #[test]
    fn an_urgent_reconcile_moves_to_the_background_only_if_the_limit_is_not_low() {
        for (limit, expected) in [(EXACT_BELOW - 1, EXACT_BELOW - 1), (EXACT_BELOW, 400)] {
            let permits = Permits::for_one_of(1, limit, 1000);
            let wait = |_| acquire(&permits, TENANT).inspect(Permit::move_to_background_unless_exact);
            assert_eq!(Vec::from_iter((0..400).filter_map(wait)).len(), expected);
        }
    }

    #[test]
    fn an_additional_eighth_is_reserved_for_tenants_without_a_foreground_permit() {
        let permits = Permits::for_one_of(1, 16, 1);
        let busy_tenant: Vec<_> = std::iter::from_fn(|| acquire(&permits, TENANT)).collect();
        assert_eq!(busy_tenant.len(), 16);
        let second = acquire(&permits, 2).expect("the tenant has no permit");
        assert!(acquire(&permits, 2).is_none(), "the tenant has a permit");
        let _third = acquire(&permits, 3).expect("the tenant has no permit");
        assert!(permits.are_full() && acquire(&permits, 4).is_none());
        second.move_to_background();
        assert!(acquire(&permits, TENANT).is_none());
        assert!(acquire(&permits, 2).is_some(), "the tenant has no foreground permit");
    }
}
