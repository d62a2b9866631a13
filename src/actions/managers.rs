//! Gives fields back to their field managers, after `resume` or `release` has changed them.
//!
//! That takes a second write, and the first one may have let another controller start a run. That controller creates
//! the Job and then updates the CronJob's status. If our write comes in between, its update conflicts, and it never
//! records the Job: the next run overlaps it, or the run is repeated. So the write waits until the run is recorded.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use chrono::TimeDelta;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::client::{Client, CommandReporter, CronJobRecord, FieldPath, RunBy};
use crate::clock::Clock;
use crate::model::Job;
use crate::reconcile::{Settings, has_unrecorded_run};
use crate::schedule::Zone;

const CONCURRENCY: usize = 32;
const POLL: Duration = Duration::from_millis(250);
/// The command stops waiting once the other controller has recorded none of the awaited runs for this long.
const PATIENCE: Duration = Duration::from_secs(10);
/// A run that is due this soon may start while our write is under way.
const SOON: TimeDelta = TimeDelta::seconds(3);

/// A CronJob that a command has changed, with the Jobs that it had.
pub(crate) struct ChangedCronJob {
    pub(crate) cronjob: CronJobRecord,
    pub(crate) jobs: Vec<Arc<Job>>,
}

/// The last step of `resume` and `release`.
pub(crate) struct ManagerRestoration<'a> {
    pub(crate) client: &'a Client,
    pub(crate) report: &'a dyn CommandReporter,
    /// The name of the command, for the advice to repeat it.
    pub(crate) command: &'static str,
    pub(crate) fields: &'a [FieldPath],
    /// The assumed zone of the CronJobs that have no `spec.timeZone`.
    pub(crate) default_zone: Zone,
}

struct Timing {
    clock: Clock,
    /// How far the API server's clock is ahead of ours.
    skew: TimeDelta,
    /// When the waiting ends, for all CronJobs.
    deadline: Mutex<Instant>,
}

impl ManagerRestoration<'_> {
    /// Restores the managers of each CronJob, and reports those for which it has not.
    pub(crate) async fn run(&self, mut changed: Vec<ChangedCronJob>) -> anyhow::Result<()> {
        changed.retain(|it| it.cronjob.managers_patch(self.client, self.fields).is_some());
        if changed.is_empty() {
            return Ok(());
        }
        let clock = Clock::system();
        let local_time = clock.wall();
        let skew = self.client.server_time(local_time).await? - local_time;
        let timing = &Timing { deadline: Mutex::new(clock.mono() + PATIENCE), clock, skew };
        let restorations = stream::iter(changed).map(|mut changed| async move {
            let result = self.restore(&mut changed, timing).await;
            let (cronjob, command) = (&changed.cronjob, self.command);
            match result.context("cannot give its fields back to their managers; repeat the command") {
                Ok(true) => {}
                Ok(false) => self.report.warning(format!(
                    "{cronjob}: a run may be due that its controller has not recorded, and a write now could make it \
                     lose the Job. So the field managers are not restored yet. Another {command} restores them"
                )),
                Err(error) => self.report.error(format!("{cronjob}: {error:#}")),
            }
        });
        let restorations = restorations.buffer_unordered(CONCURRENCY);
        self.client.progress.count_stream("Restoring field managers", restorations).collect::<()>().await;
        Ok(())
    }

    /// Returns false if a run was still unrecorded at the deadline.
    async fn restore(&self, changed: &mut ChangedCronJob, timing: &Timing) -> anyhow::Result<bool> {
        let Timing { clock, skew, deadline } = timing;
        let ChangedCronJob { cronjob, jobs } = changed;
        let must_wait = |live: &CronJobRecord| {
            let now = clock.wall() + *skew;
            let is_due_in = |local_zone| {
                has_unrecorded_run(Settings { flavor: live.flavor, local_zone }, live, jobs, now, now + SOON)
            };
            live.controller != RunBy::Ours && live.possible_zones(self.default_zone).into_iter().any(is_due_in)
        };
        // The patch is conditional on the version of the CronJob that is checked here.
        let make_patch =
            |live: &CronJobRecord| Ok(live.managers_patch(self.client, self.fields).filter(|_| !must_wait(live)));
        let mut has_waited = false;
        loop {
            let is_patched = cronjob.update(self.client, "", make_patch).await?;
            if is_patched || cronjob.managers_patch(self.client, self.fields).is_none() {
                if has_waited {
                    *deadline.lock() = clock.mono() + PATIENCE;
                }
                return Ok(true);
            }
            if has_waited {
                if clock.mono() >= *deadline.lock() {
                    return Ok(false);
                }
                tokio::time::sleep(POLL).await;
            }
            cronjob.refresh(self.client).await?;
            has_waited = true;
        }
    }
}
