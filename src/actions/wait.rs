//! Waits for the runs of a request and reports their outcomes.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::{bail, ensure};

use super::target::{POLL, Target};
use crate::api::wire;
use crate::model::{Diagnosis, Flavor, JobObject, JobResult, JobState};
use crate::plan::RunId;
use crate::query::follow::is_transient;
use crate::query::{Evidence, Outcome, Run, text};

/// Fails unless all runs succeed. `job` names the Job of a manual run, and `seen` is its last known cause.
pub(crate) async fn wait(target: &mut Target<'_>, job: Option<&str>, seen: Option<Diagnosis>) -> anyhow::Result<()> {
    if target.is_dry_run() {
        return Ok(());
    }
    let (id, mut reported, mut unsuccessful) = (target.request_id(), BTreeSet::new(), 0);
    loop {
        match target.refresh().await {
            Err(error) if is_transient(&error) => {
                target.warn(&format!("still waiting: {error}"));
                tokio::time::sleep(5 * POLL).await;
                continue;
            }
            result => drop(result?),
        }
        let cronjob = target.cronjob();
        let progress = cronjob.history.get().progress(&id);
        // Of a backfill, only the Jobs that have failed show more than the history does.
        let history = cronjob.history.get();
        let failed =
            history.finished().filter(|run| run.request.as_deref() == Some(&id) && run.result == JobResult::Failed);
        let failed = failed.map(|run| RunId::of_finished(run, history).job_name(&cronjob));
        // An aborted Volcano Job has no outcome.
        let open = RunId::open_in(history).filter(|_| job.is_none() && cronjob.flavor == Flavor::Volcano);
        let open =
            open.filter(|(run, _)| run.request().is_some_and(|it| **it == id)).map(|(run, _)| run.job_name(&cronjob));
        let unreported = failed.filter(|name| !reported.contains(&Some(Arc::from(&**name))));
        let names: BTreeSet<_> = unreported.chain(open).chain(job.map(str::to_owned)).collect();
        target.subject.jobs = match read_jobs(target, &names).await {
            // The run history has the outcome too.
            Err(_) if progress.is_some() => None,
            jobs => Some(jobs?).filter(|jobs| !jobs.is_empty()),
        };
        let jobs = || target.subject.jobs.iter().flatten();
        let aborted = jobs().find(|job| job.state() == Some(JobState::Aborted)).map(|job| job.key.name.clone());
        let has_failed = aborted.is_some() || jobs().any(|job| job.finish.is_some() && !job.succeeded);
        let evidence =
            if has_failed { Evidence::read(target.client, &target.subject).await } else { Evidence::default() };
        let mut runs = target.subject.runs(target.as_of, &evidence);
        runs.retain(|run| run.request.as_deref() == Some(&id));
        for run in runs.iter().rev().filter(|run| run.outcome != Outcome::Running && reported.insert(run.job.clone())) {
            unsuccessful += usize::from(run.outcome != Outcome::Succeeded);
            report(target, run, seen.as_ref());
        }
        if let Some(name) = aborted {
            let cause = runs.iter().find(|run| run.job.as_ref() == Some(&name)).and_then(|run| run.cause.as_ref());
            let cause = cause.filter(|it| it.is_specific()).or(seen.as_ref());
            let why = cause.map(|it| format!(". {}", Diagnosis { job_reason: None, ..it.clone() })).unwrap_or_default();
            bail!("Job {name} is aborted, and stays so until it is resumed or deleted{why}");
        }
        if !cronjob.open_requests().any(|it| *it.id == id) && runs.iter().all(|run| run.outcome != Outcome::Running) {
            if job.is_none() {
                target.remove_request().await?;
                ensure!(
                    progress.is_some_and(|it| it.done && it.through.is_some()),
                    "the backfill was stopped or rejected"
                );
            }
            return match unsuccessful {
                0 if reported.is_empty() => bail!("the Job was deleted before its result was seen"),
                0 => Ok(()),
                1 => bail!("1 run did not succeed"),
                count => bail!("{count} runs did not succeed"),
            };
        }
        tokio::time::sleep(POLL).await;
    }
}

async fn read_jobs(target: &Target<'_>, names: &BTreeSet<String>) -> anyhow::Result<Vec<Arc<JobObject>>> {
    let (cronjob, mut jobs) = (&target.subject.cronjob, Vec::new());
    for name in names {
        jobs.extend(JobObject::read(target.client, cronjob, name).await?.map(Arc::new));
    }
    Ok(jobs)
}

fn report(target: &Target<'_>, run: &Run, seen: Option<&Diagnosis>) {
    let (group, name) = (wire(target.subject.cronjob.flavor).group, run.job.as_deref().unwrap_or_default());
    let at = text::time(run.scheduled_time, target.subject.zone(target.as_of));
    let after = run.duration_seconds.map(|it| format!(" after {}", text::duration(it.into()))).unwrap_or_default();
    let why = run.message.as_ref().map(|message| format!(": {message}")).unwrap_or_default();
    let seen = seen.filter(|_| run.outcome.is_failure() && run.cause_kind().is_none());
    let seen = seen.map(|cause| format!(". Last seen: {cause}")).unwrap_or_default();
    target.report.info(format!("job.{group}/{name} ({at}) {}{after}{why}{seen}", run.outcome));
}
