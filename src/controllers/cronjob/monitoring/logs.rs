//! Reads the logs of failed containers (`--read-logs`).
//!
//! The requests bypass the client's lanes and `--kube-api-qps`. A kubelet that hangs or responds with 503 must take no
//! request slot and no token from a run, so they have limits of their own.

use std::sync::{Arc, Weak};
use std::time::Duration;

use chrono::TimeDelta;
use tokio::time::{sleep, timeout};

use crate::clock::Clock;
use crate::controllers::cronjob::shared::Shared;
use crate::diagnosis::FailedContainer;
use crate::model::{History, JobObject, KeepOutput, ObjectKey, Role, UnreadLog, WallTime};
use crate::monitor::{LogRead, Sources};
use crate::plan::CronJobObject;
use crate::query::read_log_end;
use crate::util::bucket::Bucket;

/// Half of the time that a notification waits for a log, so that a read queued behind hanging ones can still finish.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The token bucket allows this many reads at once, and then one for each [`PERIOD`].
const BURST: u32 = 50;
const PERIOD: Duration = Duration::from_millis(50);
/// An older failure of a finished Job matters only if that Job is the newest.
const RECENT: TimeDelta = TimeDelta::minutes(1);

/// Limits the rate of the reads of all controllers and namespaces together.
#[derive(Clone)]
pub(in crate::controllers) struct LogRate(Arc<Bucket>);

impl LogRate {
    pub(in crate::controllers) fn new(clock: &Clock) -> Self {
        Self(Arc::new(Bucket::new(clock, BURST, PERIOD)))
    }

    async fn wait(&self) {
        while let Err(delay) = self.0.take() {
            sleep(delay).await;
        }
    }
}

impl Shared {
    fn needs_logs(&self, cronjob: &CronJobObject) -> bool {
        if !self.options.read_logs || cronjob.policy().keep_output == KeepOutput::No {
            return false;
        }
        let has_use = self.output_limits(cronjob).last > 0 || !self.route(cronjob).0.is_empty();
        has_use && self.role(cronjob) != Role::Ignores
    }

    /// See [`Sources::failed_containers`].
    pub(super) fn containers_to_read(&self, cronjob: &CronJobObject, now: WallTime) -> Vec<FailedContainer> {
        if !self.needs_logs(cronjob) {
            return Vec::new();
        }
        let mut jobs = self.jobs_of(cronjob);
        jobs.sort_by_key(|job| job.creation_time);
        let newest_finished = jobs.iter().rfind(|job| job.finish.is_some()).map(|job| job.uid.clone());
        let may_have_failure = |job: &&Arc<JobObject>| !job.succeeded && self.monitoring.pods.may_hold_up(&job.uid);
        let mut containers = Vec::new();
        for job in jobs.iter().rev().filter(may_have_failure).take(History::KEPT) {
            let Some(container) = self.findings(job).failed_container(job) else { continue };
            let is_newest = Some(&job.uid) == newest_finished.as_ref();
            if job.finish.is_none() || is_newest || now - container.failed_at < RECENT {
                containers.push(container);
            }
        }
        containers.reverse();
        containers
    }

    /// Performs those of `reads` that the monitor still waits for, newest first and one at a time. Then enqueues the
    /// CronJob.
    pub(super) async fn read_logs(&self, cronjob: &ObjectKey, reads: &[Weak<LogRead>]) {
        for read in reads.iter().rev().filter_map(Weak::upgrade) {
            if let Some(left) = read.time_left(self.clock.wall()) {
                let output = timeout(left.to_std().unwrap_or_default(), self.read_log(&read.container)).await;
                read.store(output.unwrap_or(Err(UnreadLog::Late)));
            }
        }
        if !reads.is_empty() {
            self.monitoring.enqueue(cronjob);
        }
    }

    async fn read_log(&self, container: &FailedContainer) -> Result<Box<str>, UnreadLog> {
        self.monitoring.log_rate.wait().await;
        let output = read_log_end(self.calls.unqueued(), container, READ_TIMEOUT).await;
        if let Err(unread) = &output {
            tracing::debug!(pod = %container.pod, container = &*container.name, "no log: {}", unread.why());
        }
        output
    }
}
