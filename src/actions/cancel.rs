//! `backfill --cancel`, for one CronJob: marks the annotations of backfills as cancelled. Their active Jobs go on.

use serde_json::json;

use super::ping::SHORT_RESPONSE_TIMEOUT;
use super::target::Target;
use crate::mask::Mask;
use crate::model::WallTime;
use crate::plan::{CANCELLED, PREFIX, RequestKind, RunRequest};
use crate::query::{CronJobRecord, RunBy, text};

/// Cancels `requests`, and returns once the run history has each run that they have started.
pub(crate) async fn withdraw(target: &mut Target<'_>, requests: &[RunRequest]) -> anyhow::Result<()> {
    let make_patch = |live: &CronJobRecord| {
        let (object, mut annotations) = (live.json(), json!({}));
        for key in requests.iter().map(|request| format!("{PREFIX}run.{}", request.id)) {
            if let Some(value) = object["metadata"]["annotations"][&key].as_str()
                && !value.starts_with(CANCELLED)
            {
                annotations[key] = format!("{CANCELLED}{value}").into();
            }
        }
        json!({"metadata": {"annotations": annotations}})
    };
    target.refresh().await?;
    target.update(make_patch).await?;
    // The controller may be starting a run at this moment. It stores that start before it closes the request, and before
    // it confirms a ping. A ping that is sent at once would conflict with the write that closes the request.
    let are_closed = |live: &CronJobRecord| {
        requests.iter().all(|request| live.history.get().progress(&request.id).is_some_and(|progress| progress.done))
    };
    let is_awaited = !target.is_dry_run() && target.cronjob().controller == RunBy::Ours;
    if is_awaited && target.poll(SHORT_RESPONSE_TIMEOUT, are_closed).await? {
        return Ok(());
    }
    if !target.ping().await? {
        target.warn("cronjob-controller does not respond, so check with history whether one more run has started");
    }
    Ok(())
}

/// Prints the times that the withdrawn `request` has not started, and the command that runs them.
pub(crate) fn announce_withdrawal(target: &Target<'_>, request: &RunRequest) {
    let (withdrawn, times) =
        (format!("backfill run.{} withdrawn", request.id), target.snapshot.times_left(target.as_of, request));
    match backfill_command(target, request, &times) {
        Some(command) => {
            target.announce(&format!("{withdrawn}; not started: {}", target.describe_times(&times, "run")));
            target.report.info(format!("To run them: {command}"));
        }
        None => target.announce(&format!("{withdrawn}; it had no run left to start")),
    }
}

/// The command for `times` with the flags of `request`. `None` if there are no `times`.
fn backfill_command(target: &Target<'_>, request: &RunRequest, times: &[WallTime]) -> Option<String> {
    let [from, to] = [times.first()?, times.last()?].map(|at| text::timestamp(*at, target.snapshot.zone(target.as_of)));
    let mut flags = vec![format!("--from {from} --to {to}")];
    flags.extend((request.kind == RequestKind::Failed).then(|| "--failed".to_owned()));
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
