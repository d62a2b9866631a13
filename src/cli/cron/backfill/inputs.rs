//! The question before the backfill of a dependent whose inputs may be missing.

use super::wait::Times;
use crate::cli::cron::outstanding::Question;
use crate::cli::cron::session::Session;
use crate::client::CommandReporter;
use crate::query::CronJobSnapshot;

/// Names the inputs that the backfills of `times` would run without, and asks if there are any.
pub(super) fn ask_about_inputs(
    session: &Session,
    snapshots: &[CronJobSnapshot],
    times: &Times,
    question: Question,
) -> anyhow::Result<()> {
    if !name_missing_inputs(session, snapshots, times) {
        return Ok(());
    }
    question.ask(session, "Backfill without those inputs?", "nothing was requested")
}

/// Names the inputs that the backfills of `times` would run without, and returns whether there are any. Inputs that are
/// among `times` themselves are awaited.
pub(in crate::cli::cron) fn name_missing_inputs(
    session: &Session,
    snapshots: &[CronJobSnapshot],
    times: &Times,
) -> bool {
    let times_of = |snapshot: &CronJobSnapshot| times.get(&snapshot.cronjob.uid).map_or(&[][..], Vec::as_slice);
    let mut lacks_inputs = false;
    for dependent in snapshots {
        for upstream in dependent.upstreams() {
            let mut inputs = dependent.inputs_without_success(session.as_of, &upstream, times_of(dependent));
            inputs.retain(|at| times_of(&upstream).binary_search(at).is_err());
            if inputs.is_empty() {
                continue;
            }
            lacks_inputs = true;
            let (name, upstream) = (upstream.cronjob.key.name.clone(), session.target(upstream));
            session.report.warning(format!(
                "{}: {name} has no recorded success for {}. The backfill does not wait for those inputs; see `{}`",
                dependent.cronjob,
                upstream.describe_times(&inputs, "time"),
                upstream.command("history", &upstream.range_flags(inputs[0], inputs[inputs.len() - 1])),
            ));
        }
    }
    lacks_inputs
}
