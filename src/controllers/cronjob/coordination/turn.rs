//! The table as one reconcile sees it. Dropping the [`Turn`] returns what a failed, cancelled or panicked one held.

use std::fmt;
use std::sync::Arc;

use super::leader::unseen;
use super::{Id, Shared};
use crate::model::{Cause, ObjectKey, Role, WallTime};
use crate::plan::{BrokenChain, CronJobObject, Place, Plan, Pool, Supply, cycle_through, upstream_apis};
use crate::reconcile::{Coordinator, Creation, Full};

pub(in crate::controllers::cronjob) struct Turn {
    shared: Arc<Shared>,
    id: Id,
    is_waiting: bool,
    /// The reconcile had the chance to use a slot.
    had_grant: bool,
    /// The Job whose create is in flight.
    creating: Option<Id>,
}

impl Turn {
    /// `None` for a CronJob without `pool` and `after`.
    pub(in crate::controllers::cronjob) fn begin(
        shared: &Arc<Shared>,
        cronjob: &CronJobObject,
    ) -> Option<Box<dyn Coordinator>> {
        if !cronjob.is_coordinated() || shared.role(cronjob) != Role::Runs {
            return None;
        }
        let id = Id::new(shared.settings.flavor, &cronjob.key);
        let had_grant = shared.table.lock().pools.is_granted(&id);
        Some(Box::new(Self { shared: shared.clone(), id, is_waiting: false, had_grant, creating: None }))
    }

    fn upstream(&self, dependent: &Id, name: &Arc<str>) -> Option<(Id, Arc<CronJobObject>)> {
        let key = dependent.sibling(name);
        upstream_apis(dependent.flavor)
            .into_iter()
            .find_map(|flavor| Some((Id::new(flavor, &key), self.shared.table.api(flavor)?.cronjobs.get(&key)?)))
    }

    /// The result is kept until a link in the namespace changes, so that a run does not cost the length of its chain.
    fn cycle(&self) -> Option<Vec<Id>> {
        self.shared.table.change(|state| {
            if let Some(known) = state.chains.known_cycle(&self.id) {
                return known.clone();
            }
            let cycle = cycle_through(&self.id, |id| {
                state.chains.upstreams(id).iter().filter_map(|name| Some(self.upstream(id, name)?.0)).collect()
            });
            state.chains.remember_cycle(&self.id, cycle.clone());
            let others = cycle.iter().flatten().filter(|id| state.chains.known_cycle(id).is_none());
            state.wake(others.cloned().collect::<Vec<_>>());
            cycle
        })
    }

    fn supply(&self, name: &Arc<str>, at: WallTime) -> Option<Supply> {
        let (Shared { table, settings, clock, .. }, (id, mut upstream)) =
            (&*self.shared, self.upstream(&self.id, name)?);
        if self.shared.role(&upstream) != Role::Runs && upstream.policy.is_some() {
            Arc::make_mut(&mut upstream).policy = None;
        }
        let jobs = table.api(id.flavor)?.jobs.children(&upstream.uid);
        Some(Plan::of(upstream, None, settings.local_zone, clock.wall()).supply(at, jobs.iter().map(|job| &**job)))
    }

    /// Asks for a slot unless there is no `place`. If `takes`, a granted slot passes to `job` in the same step.
    fn ask(&mut self, pool: &Pool, job: &ObjectKey, place: Option<Place>, takes: bool) -> Result<(), Full> {
        let (pool, job, now) = (self.id.sibling(&pool.name), Id::new(self.id.flavor, job), self.shared.clock.mono());
        let result = self.shared.table.change(|state| {
            place.map_or(Ok(()), |place| state.pools.ask(&self.id, &pool, &job, place, now))?;
            if takes {
                state.pools.update(&job, Some(pool), |evidence| evidence.is_being_created = true);
                place.inspect(|_| state.pools.leave_queue(&self.id));
            }
            Ok(())
        });
        let has_taken = takes && result.is_ok();
        if place.is_some() {
            (self.is_waiting, self.had_grant) = (!has_taken, result.is_ok() && !has_taken);
        }
        self.creating = has_taken.then_some(job);
        result
    }
}

impl Coordinator for Turn {
    fn broken_chain(&self, cronjob: &CronJobObject) -> Option<BrokenChain> {
        let (shared, names) = (&self.shared, &cronjob.policy().after);
        let unusable = names.iter().find_map(|name| match self.upstream(&self.id, name) {
            None => shared.table.knows_all_cronjobs().then(|| BrokenChain::Missing(name.clone())),
            Some((_, it)) if shared.role(&it) != Role::Ignores => None,
            Some(_) => Some(BrokenChain::Unobserved(name.clone())),
        });
        unusable.or_else(|| {
            let cycle = (!names.is_empty()).then(|| self.cycle())??;
            Some(BrokenChain::Cycle(cycle.into_iter().map(|id| id.key.name).collect()))
        })
    }

    fn upstream_obstacle(&self, cronjob: &CronJobObject, at: WallTime) -> Option<Cause> {
        Supply::obstacle(&cronjob.policy().after, |name| self.supply(name, at).unwrap_or(Supply::Awaited))
    }

    fn strictest(&self) -> Option<(u32, Arc<str>)> {
        self.shared.table.lock().pools.strictest(&self.id)
    }

    fn wait(&mut self, pool: &Pool, job: &ObjectKey, place: Place) -> Result<(), Full> {
        self.ask(pool, job, Some(place), false)
    }

    fn reserve(&mut self, pool: &Pool, job: &ObjectKey, place: Option<Place>) -> Result<(), Full> {
        self.ask(pool, job, place, true)
    }

    fn on_created(&mut self, creation: Creation<'_>) {
        let Some(asked) = self.creating.take() else { return };
        let Shared { table, clock, .. } = &*self.shared;
        // A webhook may have renamed the Job.
        let outcome = match creation {
            Creation::Created(job) => Some((Id::new(asked.flavor, &job.key), unseen(Some(job), clock))),
            Creation::Unknown => Some((asked.clone(), unseen(None, clock))),
            Creation::Rejected => None,
        };
        table.change(|state| {
            if let Some((job, unseen)) = outcome {
                let pool = state.pools.holder_pool(&asked);
                table.hold_unseen(state, &job, pool, unseen);
            }
            state.pools.update(&asked, None, |evidence| evidence.is_being_created = false);
        });
    }

    fn is_waiting(&self) -> bool {
        self.is_waiting
    }

    fn on_decided(&mut self, has_failed: bool) {
        // A failure costs a waiter no place, but a slot that it could not use must not stay idle.
        let leaves = self.had_grant || !has_failed && !self.is_waiting;
        self.had_grant = false;
        if leaves {
            self.shared.table.change(|state| state.pools.leave_queue(&self.id));
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.on_created(Creation::Unknown);
        self.on_decided(true);
    }
}

impl fmt::Debug for Turn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the turn of {}", self.id.key)
    }
}
