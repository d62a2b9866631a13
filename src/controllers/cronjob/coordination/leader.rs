//! The leader's background work for pools and `after` chains. It lists the Jobs that hold pool slots when a term
//! begins, enqueues the CronJobs whose wait may be over, and reads the slot holders that never appear in the cache.

use std::time::Duration;

use futures::future::join;
use tokio::time::{sleep, sleep_until, timeout};

use super::pools::Unseen;
use super::{Api, Id, Shared, State, Table, held_pool};
use crate::clock::Clock;
use crate::model::{ApiFailure, Job, ObjectKey};
use crate::plan::QueuePosition;

/// How long a Job that is not in the cache keeps its slot before it is read. The API server abandons a request after a
/// minute, so by then a create with an unknown result has either succeeded or failed.
const READ_UNSEEN_AFTER: Duration = Duration::from_secs(60);
const FIRST_RETRY: Duration = Duration::from_millis(100);
const LONGEST_RETRY: Duration = Duration::from_secs(5);

/// Describes a slot holder that the cache does not show. `job` is `None` after a create with an unknown result.
pub(super) fn unseen(job: Option<&Job>, clock: &Clock) -> Unseen {
    let check_at = clock.mono() + clock.lasting(READ_UNSEEN_AFTER);
    Unseen { identity: job.map(|job| (job.uid.clone(), job.resource_version.clone())), check_at, retry_until: check_at }
}

/// Runs the background work of one API's controller for one leadership term.
pub(in crate::controllers::cronjob) async fn lead(shared: &Shared, enqueue: impl Fn(ObjectKey)) {
    let (table, flavor) = (&shared.table, shared.settings.flavor);
    let Some(api) = table.api(flavor) else { return };
    table.lock().to_enqueue[flavor as usize] = Some(Vec::new());
    table.needed.cancelled().await;
    let enqueue_loop = async {
        loop {
            let to_enqueue = table.lock().to_enqueue[flavor as usize].replace(Vec::new());
            to_enqueue.into_iter().flatten().for_each(&enqueue);
            api.has_keys_to_enqueue.notified().await;
        }
    };
    let holders = async {
        open(shared).await;
        check_unseen(shared, api).await;
    };
    join(enqueue_loop, holders).await;
}

/// Lists the slot holders from the API server, because the cache may lack the previous leader's last Jobs. Then
/// restores the queues of the pools from the run histories. Slots are granted once that is done for both APIs.
async fn open(shared: &Shared) {
    let (table, flavor, mut pause) = (&shared.table, shared.settings.flavor, FIRST_RETRY);
    while let Err(error) = list_holders(shared).await {
        tracing::warn!(%error, "cannot list the Jobs of pools; their runs wait");
        sleep(pause).await;
        pause = LONGEST_RETRY.min(pause * 2);
    }
    let mut queued: Vec<_> = shared
        .cronjobs
        .list()
        .iter()
        .filter_map(|cronjob| Some((cronjob.history.get().scheduling.queued?, cronjob.key.clone())))
        .collect();
    queued.sort();
    table.change(|state| {
        for (since, key) in queued {
            state.pools.join_queue(&Id { key, flavor }, QueuePosition::Since(since));
        }
        state.is_listed[flavor as usize] = true;
        if table.apis.iter().zip(state.is_listed).all(|(api, is_listed)| is_listed || api.get().is_none()) {
            state.pools.open();
            // An upstream that no cache shows is now known to be missing.
            state.enqueue(state.chains.all_dependents());
        }
    });
}

async fn list_holders(shared: &Shared) -> Result<(), ApiFailure> {
    let Shared { table, cronjobs, jobs, calls, clock, .. } = shared;
    let listed = match calls.list_pool_jobs(shared.namespace.as_deref()).await {
        // The cluster lacks this API, or the controller may not use it.
        Err(failure) if matches!(failure.code, 403 | 404) && !jobs.store.has_synced() => return Ok(()),
        result => result?,
    };
    table.change(|state| {
        for job in &listed {
            let id = Id::new(shared.settings.flavor, &job.key);
            if let Some(pool) = held_pool(state, &id, job) {
                table.hold_unseen(state, &id, Some(pool), unseen(Some(job), clock));
            }
        }
    });
    for cache in [cronjobs.status(), jobs.store.status()] {
        while timeout(LONGEST_RETRY, cache.settled()).await.is_err() {
            tracing::warn!(resource = %cache.resource, "the cache has not synced; the runs of pools wait");
        }
    }
    Ok(())
}

/// Reads each slot holder that the cache has not shown in time, and frees its slot if it is gone or has ended. No watch
/// event may ever come for these Jobs, and their CronJob may be gone.
async fn check_unseen(shared: &Shared, api: &Api) {
    let (table, clock) = (&shared.table, &shared.clock);
    loop {
        let first = {
            let state = table.lock();
            let first = state.pools.unseen(shared.settings.flavor).min_by_key(|(_, unseen)| unseen.check_at);
            first.map(|(id, unseen)| (id.clone(), unseen.clone()))
        };
        let Some((id, before)) = first else {
            api.has_unseen.notified().await;
            continue;
        };
        if clock.mono() < before.check_at {
            sleep_until(before.check_at).await;
            continue;
        }
        let job = match shared.calls.read_job(&id.key).await {
            Err(failure) if !failure.is_not_found() && !failure.is_unreadable() => {
                // The other holders are checked in the meantime.
                let later = Unseen { check_at: clock.mono() + LONGEST_RETRY, ..before.clone() };
                table.lock().pools.update(&id, None, |evidence| {
                    evidence
                        .unseen
                        .iter_mut()
                        .filter(|current| **current == before)
                        .for_each(|current| current.clone_from(&later));
                });
                continue;
            }
            result => result.ok(),
        };
        table.change(|state| {
            let holder = job.filter(|job| held_pool(state, &id, job).is_some());
            state.pools.update(&id, None, |evidence| {
                // A create that was repeated in the meantime has its own check.
                if evidence.unseen.as_ref() == Some(&before) {
                    evidence.unseen = holder.map(|job| unseen(Some(&job), clock));
                }
            });
            table.refresh_holder(state, &id);
        });
    }
}

impl Table {
    /// Gives a slot to a Job until the cache or a GET shows its state.
    pub(super) fn hold_unseen(&self, state: &mut State, job: &Id, pool: Option<ObjectKey>, mut unseen: Unseen) {
        state.pools.update(job, pool, |evidence| {
            unseen.retry_until = evidence.unseen.as_ref().map_or(unseen.retry_until, |first| first.retry_until);
            evidence.unseen = Some(unseen);
        });
        self.refresh_holder(state, job);
        self.api(job.flavor).inspect(|api| api.has_unseen.notify_one());
    }
}
