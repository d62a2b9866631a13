//! Further reads that add to the [`Evidence`] when a single CronJob is explained: the logs of failed containers, and
//! which Jobs still have an outdated template.

use kube::api::ListParams;
use serde_json::Value;

use crate::api::{names_value, wire};
use crate::client::Client;
use crate::diagnosis::LogEnd;
use crate::model::{JobState, UnreadLog, WallTime};
use crate::query::runs::evidence::OutdatedJobs;
use crate::query::runs::recorded;
use crate::query::{CronJobSnapshot, Evidence, Run, RunOutcome, read_log_end};

impl Evidence {
    /// Adds the logs of the failed containers of `runs`, as far as their Pods exist.
    pub(crate) async fn read_logs(
        &mut self,
        client: &Client,
        snapshot: &CronJobSnapshot,
        runs: &[&Run],
        now: WallTime,
    ) {
        for run in runs {
            let Some(job) = snapshot.job_of(run) else { continue };
            let Some(container) = self.findings(job, now).failed_container(job) else { continue };
            if self.logs.iter().any(|log| log.container.is_same(&container)) {
                continue;
            }
            let body = read_log_end(&client.streams, &container, client.timeout).await;
            match body.and_then(|body| container.output_of(&body, &client.mask)) {
                Ok(text) => self.logs.push(LogEnd { container, output: Ok(text) }),
                Err(UnreadLog::Gone | UnreadLog::Empty) => {}
                Err(why) => {
                    self.failures.push(format!("The log of Pod {} was not read: {}.", container.pod.name, why.why()));
                }
            }
        }
        self.failures.dedup();
    }

    /// Finds the [`OutdatedJobs`]. That needs the Jobs' full specs, because a webhook may have added the missing name
    /// to the Pods, in which case it never came from the template.
    pub(crate) async fn find_outdated_jobs(&mut self, client: &Client, snapshot: &CronJobSnapshot, now: WallTime) {
        let Some(object) = self.dropped_object(snapshot, now) else { return };
        let mut jobs = Vec::new();
        let visit = |text: &str| {
            let listed: Value = serde_json::from_str(text).unwrap_or_default();
            let Some(job) = listed["metadata"]["name"].as_str().and_then(|name| snapshot.job(name)) else { return };
            let is_waiting = job.finish.is_none() && job.state() != Some(JobState::Running);
            if is_waiting && names_value(&listed["spec"].to_string(), &object) {
                jobs.push(job.key.name.clone());
            }
        };
        let path = wire(snapshot.cronjob.flavor).jobs_path(Some(&snapshot.cronjob.key.namespace));
        if client.list_text(&path, &ListParams::default(), visit).await.is_ok() {
            self.outdated_jobs = Some(OutdatedJobs { object, jobs });
        }
    }

    /// The image or missing object that keeps an active Job from starting, if the CronJob's template does not name it.
    fn dropped_object(&self, snapshot: &CronJobSnapshot, now: WallTime) -> Option<Box<str>> {
        let template = snapshot.cronjob.spec.template.spec_json.as_deref()?;
        for run in recorded::runs(snapshot, now, self) {
            if run.outcome == RunOutcome::Running
                && let Some(cause) = run.cause.filter(|cause| cause.kind.prevents_start())
                && let Some(object) = cause.object
                && !names_value(template, &object)
            {
                return Some(object);
            }
        }
        None
    }
}
