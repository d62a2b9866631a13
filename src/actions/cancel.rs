//! `backfill --cancel`, for one CronJob: removes the annotations of open backfills. Their active Jobs go on.

use serde_json::{Value, json};

use super::target::Target;
use crate::mask::Mask;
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
    let times = target.snapshot.times_left(target.as_of, request);
    let withdrawn = format!("backfill run.{} withdrawn", request.id);
    let (Some(&first), Some(&last)) = (times.first(), times.last()) else {
        return target.announce(&format!("{withdrawn}; it had no run left to start"));
    };
    target.announce(&format!("{withdrawn}; not started: {}", target.describe_times(&times, "run")));
    let [from, to] = [first, last].map(|at| text::timestamp(at, target.snapshot.zone(target.as_of)));
    let mut flags = vec![format!("--from {from} --to {to}")];
    flags.extend((request.kind == RequestKind::Failed).then(|| "--failed".to_owned()));
    flags.extend(request.force.then(|| "--force".to_owned()));
    flags.extend(request.env.iter().map(|(name, value)| env_flag(name, value)));
    target.report.info(format!("To run them: {}", target.command("backfill", &flags.join(" "))));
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
