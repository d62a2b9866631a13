//! Requests to the controller: the annotations `run.ID`.

use anyhow::{anyhow, bail, ensure};
use serde_json::Value;

use super::target::{Target, annotation};
use crate::api::rfc3339;
use crate::model::{Environment, Policy, WallTime};
use crate::plan::{Budget, MOST_REQUESTS, Moment, PREFIX, RunRequest};
use crate::query::text;

/// Marks the requests that a later command may remove once they are done.
const ID_PREFIX: &str = "cli-";

/// What `trigger` and `backfill` have in common.
pub(crate) struct Requested {
    pub(crate) force: bool,
    pub(crate) env: Environment,
}

impl Requested {
    /// The value of the annotation, checked by the controller's parser.
    pub(super) fn value(&self, when: &str) -> anyhow::Result<String> {
        let env = if self.env.is_empty() { String::new() } else { format!(" {}", serde_json::to_string(&self.env)?) };
        let value = format!("{when}{}{env}", if self.force { " force" } else { "" });
        RunRequest::parse(ID_PREFIX, &value).map_err(|error| anyhow!("invalid request: {error}"))?;
        Ok(value)
    }
}

impl Target<'_> {
    pub(super) fn request_id(&self) -> String {
        format!("{ID_PREFIX}{}", self.token)
    }

    pub(super) async fn submit(&mut self, value: &str) -> anyhow::Result<()> {
        if let Some(error) = self.subject.plan(self.as_of).errors().next() {
            bail!("no run starts until this is fixed: {error}");
        }
        let cronjob = self.cronjob();
        let is_done = |request: &RunRequest| cronjob.history.get().progress(&request.id).is_some_and(|it| it.done);
        let (done, kept): (Vec<_>, Vec<_>) =
            cronjob.policy().requests.iter().partition(|it| it.id.starts_with(ID_PREFIX) && is_done(it));
        ensure!(kept.len() < MOST_REQUESTS, "it has {MOST_REQUESTS} annotations {PREFIX}run.ID; remove one first");
        let mut patch = annotation(&format!("run.{}", self.request_id()), Some(value));
        for request in done {
            patch["metadata"]["annotations"][format!("{PREFIX}run.{}", request.id)] = Value::Null;
        }
        self.patch(patch).await
    }

    pub(super) async fn remove_request(&mut self) -> anyhow::Result<()> {
        self.patch(annotation(&format!("run.{}", self.request_id()), None)).await
    }
}

/// Requests a run for each scheduled time from `from` to `to`, or to now if that is earlier.
pub(crate) async fn backfill(
    target: &mut Target<'_>,
    (from, to): (WallTime, WallTime),
    requested: &Requested,
) -> anyhow::Result<()> {
    target.require_controller("trigger starts a single run with any controller").await?;
    let agenda = target.subject.plan(target.as_of).agenda().map_err(|invalid| anyhow!(invalid.in_field()))?;
    let (time, to) = (|at| text::time(at, agenda.zone()), to.min(target.as_of.now));
    let times = agenda.backfill_times((Moment::Exact(from), Moment::Exact(to)), None, &mut Budget::full());
    let times = times.map_err(|why| anyhow!("cannot backfill from {} to {}: {why}", time(from), time(to)))?;
    let (first, last) = (times[0], times[times.len() - 1]);
    let replacing =
        target.subject.starts(target.as_of).next().filter(|_| target.cronjob().spec.policy == Policy::Replace);
    if let Some(at) = replacing {
        target.warn(&format!(
            "concurrencyPolicy Replace: the scheduled run at {} deletes any Job of the backfill that is still active, and \
             that time is not run again. Pause the CronJob to prevent that",
            time(at)
        ));
    }
    target.submit(&requested.value(&format!("{}..{}", rfc3339(first, 0), rfc3339(last, 0)))?).await?;
    let runs = match times.len() {
        1 => format!("1 run, {}", time(first)),
        count => format!("{count} runs, {} to {}", time(first), time(last)),
    };
    target.announce(&format!("backfill requested: {runs}"));
    if target.is_dry_run() {
        times.into_iter().for_each(|at| target.report.info(format!("  {}", time(at))));
        return Ok(());
    }
    target.report.info(format!("To stop it: {}", target.stop_command(&target.request_id())));
    if let Some(job) = super::trigger::blocker(target, true).filter(|_| !requested.force) {
        target.warn(&format!("the backfill waits while Job {job} is active"));
    }
    Ok(())
}
