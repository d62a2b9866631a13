//! `backfill --cancel`, for one CronJob: removes the annotations of open backfills. Their active Jobs go on.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::target::Target;
use crate::mask::Mask;
use crate::model::WallTime;
use crate::plan::{PREFIX, RequestKind, RunRequest};
use crate::query::text;

/// Removes `requests`, and returns once the run history has each run that they have started.
pub(crate) async fn withdraw(target: &mut Target<'_>, requests: &[RunRequest]) -> anyhow::Result<()> {
    let removals = requests.iter().map(|request| (format!("{PREFIX}run.{}", request.id), Value::Null));
    target.patch(json!({"metadata": {"annotations": Value::from_iter(removals)}})).await?;
    // The controller may be starting a run at this moment. It stores that start before it confirms a ping.
    if !target.ping().await? {
        target.warn("cronjob-controller does not respond, so check with history whether one more run has started");
    }
    Ok(())
}

/// Prints the times that the withdrawn `request` has not started, and the command that runs them.
pub(crate) fn announce_withdrawal(target: &Target<'_>, request: &RunRequest) {
    let (withdrawn, times) =
        (format!("backfill run.{} withdrawn", request.id), target.snapshot.times_left(target.as_of, request));
    match backfill_command(target, request, request.kind, &times) {
        Some(command) => {
            target.announce(&format!("{withdrawn}; not started: {}", target.describe_times(&times, "run")));
            target.report.info(format!("To run them: {command}"));
        }
        None => target.announce(&format!("{withdrawn}; it had no run left to start")),
    }
    if !request.env.is_empty()
        && let Some(command) =
            backfill_command(target, request, RequestKind::Failed, &unsuccessful_times(target, request))
    {
        target.warn(&format!("its variables are no longer stored. To repeat its failed runs with them: {command}"));
    }
}

/// The times that `request` has started, and that are outstanding or may become so.
fn unsuccessful_times(target: &Target<'_>, request: &RunRequest) -> Vec<WallTime> {
    let cronjob = target.cronjob();
    let Some(progress) = cronjob.history.get().progress(&request.id) else { return Vec::new() };
    let Some((first, last)) = progress.variables_from.zip(progress.through) else { return Vec::new() };
    let outstanding = target.snapshot.outstanding(target.as_of);
    Vec::from_iter(BTreeSet::from_iter(outstanding.times_within(first..=last).chain(progress.owed_times())))
}

/// The command for a request of this `kind` with the flags of `request`. `None` if there are no `times`.
fn backfill_command(
    target: &Target<'_>,
    request: &RunRequest,
    kind: RequestKind,
    times: &[WallTime],
) -> Option<String> {
    let [from, to] = [times.first()?, times.last()?].map(|at| text::timestamp(*at, target.snapshot.zone(target.as_of)));
    let mut flags = vec![format!("--from {from} --to {to}")];
    flags.extend((kind == RequestKind::Failed).then(|| "--failed".to_owned()));
    flags.extend(request.force.then(|| "--force".to_owned()));
    flags.extend(request.env.iter().map(|(name, value)| env_flag(name, value)));
    Some(target.command("backfill", &flags.join(" ")))
}

/// The flag that sets a variable. A secret is not printed: the shell takes it from its own variable, or fails.
fn env_flag(name: &str, value: &str) -> String {
    let variable = format!("{name}={value}");
    let is_printable = Mask::default().apply(&variable, &[]) == variable && !variable.contains(char::is_control);
    match shlex::try_quote(value) {
        Ok(quoted) if is_printable => format!("--env {name}={quoted}"),
        _ => format!("--env {name}=\"${{{}:?}}\"", name.replace(['-', '.'], "_")),
    }
}
