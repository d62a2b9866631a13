//! Gives fields back to their field managers, after `resume` or `release` has changed them.
//!
//! That takes a second write, and the first one may have let another controller start a run. That controller creates
//! the Job and then updates the CronJob's status. If our write comes in between, its update conflicts, and it never
//! records the Job: the next run overlaps it, or the run is repeated. So the write waits until the run is recorded.
//! Whether one is due depends on that controller's time zone, which is not always known, so `lost_jobs.rs` checks
//! afterwards.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use chrono::TimeDelta;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::lost_jobs::{Written, record_lost_jobs};
use crate::client::{Client, CommandReporter, CronJobRecord, FieldPath, RunBy};
use crate::clock::Clock;
use crate::model::{Job, WallTime};
use crate::reconcile::{Settings, has_unrecorded_run};
use crate::schedule::Zone;

pub(super) const CONCURRENCY: usize = 32;
const POLL: Duration = Duration::from_millis(250);
/// The command stops waiting once the other controller has recorded none of the awaited runs for this long.
const PATIENCE: Duration = Duration::from_secs(10);
/// A run that is due this soon may start while our write is under way.
const SOON: TimeDelta = TimeDelta::seconds(3);

/// A CronJob that a command has changed, with the Jobs that it had.
pub(crate) struct ChangedCronJob {
    pub(crate) cronjob: CronJobRecord,
    pub(crate) jobs: Vec<Arc<Job>>,
    /// The fields to give back.
    pub(crate) fields: Vec<FieldPath>,
}

impl ChangedCronJob {
    fn needs_restoration(&self, client: &Client) -> bool {
        self.cronjob.managers_patch(client, &self.fields).is_some()
    }
}

/// Whether the other controller has a run to start or to record, if it reads the schedule in one of `zones`.
fn has_run_in(zones: Vec<Zone>, cronjob: &CronJobRecord, jobs: &[Arc<Job>], now: WallTime) -> bool {
    let is_due_in = |local_zone| {
        has_unrecorded_run(Settings { flavor: cronjob.flavor, local_zone }, cronjob, jobs, now, now + SOON)
    };
    zones.into_iter().any(is_due_in)
}

/// The last step of `resume` and `release`.
pub(crate) struct ManagerRestoration<'a> {
    pub(crate) client: &'a Client,
    pub(crate) report: &'a dyn CommandReporter,
    /// The name of the command, for the advice to repeat it.
    pub(crate) command: &'static str,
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

impl Timing {
    fn now(&self) -> WallTime {
        self.clock.wall() + self.skew
    }
}

impl ManagerRestoration<'_> {
    /// Restores the managers of each CronJob, and reports those for which it has not.
    pub(crate) async fn run(&self, mut changed: Vec<ChangedCronJob>) -> anyhow::Result<()> {
        changed.retain(|it| it.needs_restoration(self.client));
        if changed.is_empty() {
            return Ok(());
        }
        let clock = Clock::system();
        let local_time = clock.wall();
        let skew = self.client.server_time(local_time).await? - local_time;
        let timing = &Timing { deadline: Mutex::new(clock.mono() + PATIENCE), clock, skew };
        let restorations = stream::iter(changed).map(|changed| self.restore_and_report(changed, timing));
        let restorations = restorations.buffer_unordered(CONCURRENCY);
        let restorations = self.client.progress.count_stream("Restoring field managers", restorations);
        let written = restorations.filter_map(std::future::ready).collect().await;
        record_lost_jobs(self.client, self.report, written).await;
        Ok(())
    }

    /// Returns the CronJob if it has been written while another controller runs it.
    async fn restore_and_report(&self, mut changed: ChangedCronJob, timing: &Timing) -> Option<Written> {
        let result = self.restore(&mut changed, timing).await;
        let (ChangedCronJob { cronjob, jobs, .. }, command) = (changed, self.command);
        match result.context("cannot give its fields back to their managers; repeat the command") {
            Ok(true) if cronjob.controller != RunBy::Ours => {
                let may_be_starting =
                    !cronjob.names_time_zone() && has_run_in(cronjob.offsets_that_fit(), &cronjob, &jobs, timing.now());
                return Some(Written { cronjob, may_be_starting });
            }
            Ok(true) => {}
            Ok(false) => self.report.warning(format!(
                "{cronjob}: a run may be due that its controller has not recorded, and a write now could make it lose \
                 the Job. So the field managers are not restored yet. Another {command} restores them"
            )),
            Err(error) => self.report.error(format!("{cronjob}: {error:#}")),
        }
        None
    }

    /// Returns false if a run was still unrecorded at the deadline.
    async fn restore(&self, changed: &mut ChangedCronJob, timing: &Timing) -> anyhow::Result<bool> {
        let Timing { clock, deadline, .. } = timing;
        let ChangedCronJob { cronjob, jobs, fields } = changed;
        let must_wait = |live: &CronJobRecord| {
            live.controller != RunBy::Ours
                && has_run_in(live.possible_zones(self.default_zone), live, jobs, timing.now())
        };
        // The patch is conditional on the version of the CronJob that is checked here.
        let make_patch =
            |live: &CronJobRecord| Ok(live.managers_patch(self.client, fields).filter(|_| !must_wait(live)));
        let mut has_waited = false;
        loop {
            let is_patched = cronjob.update(self.client, "", make_patch).await?;
            if is_patched || cronjob.managers_patch(self.client, fields).is_none() {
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
