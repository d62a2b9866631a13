//! The command `dismiss`.

use std::ops::RangeInclusive;

use anyhow::ensure;

use super::backfill::{ONLY_ADOPTED, range_text};
use super::ping::RESPONSE_TIMEOUT;
use super::target::Target;
use crate::model::{Outstanding, WallTime};
use crate::query::{CronJobRecord, text};

/// Gives up the outstanding times in `range` from the first to the last of those that were `listed`, and waits until
/// the controller has stored that.
pub(crate) async fn dismiss(
    target: &mut Target<'_>,
    range: RangeInclusive<WallTime>,
    listed: &Outstanding,
) -> anyhow::Result<()> {
    target.require_controller(ONLY_ADOPTED).await?;
    let set = target.valid_plan()?.outstanding();
    let times = Vec::from_iter(set.times_within(range.clone()).filter(|at| listed.contains(*at)));
    let unlisted = set.remainder().filter(|rest| rest.is_within(&range));
    if unlisted.is_none() {
        target.warn_of_unlisted(&set, &range, "They stay, because only a range that includes them all dismisses them");
    }
    let bounds = || times.iter().copied().chain(unlisted.into_iter().flat_map(|rest| [rest.first, rest.last]));
    let (Some(first), Some(last)) = (bounds().min(), bounds().max()) else {
        target.announce(if set.is_empty() {
            "has no outstanding time"
        } else {
            "has no time to dismiss in that range"
        });
        return Ok(());
    };
    target.submit_if(&format!("dismiss {}", range_text(first, last)), |_| true).await?;
    if !target.is_dry_run() {
        await_dismissal(target, &times).await?;
    }
    let named = target.describe_times(&times, "outstanding time");
    let zone = target.snapshot.zone(target.as_of);
    target.announce(&match unlisted.map(|rest| rest.describe(|at| text::timestamp(at, zone))) {
        None => format!("dismissed: {named}"),
        Some(rest) if times.is_empty() => format!("dismissed: {rest}"),
        Some(rest) => format!("dismissed: {named}, and {rest}"),
    });
    if target.is_dry_run() {
        target.list_times(&times);
    }
    Ok(())
}

async fn await_dismissal(target: &mut Target<'_>, times: &[WallTime]) -> anyhow::Result<()> {
    let id = target.request_id();
    let is_done = |live: &CronJobRecord| live.history.get().progress(&id).is_some_and(|progress| progress.done);
    let polled = target.poll(RESPONSE_TIMEOUT, is_done).await;
    target.remove_request().await?;
    polled?;
    ensure!(
        is_done(&target.cronjob()),
        "the controller has not confirmed the dismissal, and the request is withdrawn. It may still take effect; check \
         with history"
    );
    let set = target.snapshot.plan(target.as_of).outstanding();
    let rest = text::outstanding(&set, target.snapshot.zone(target.as_of));
    ensure!(times.iter().all(|at| !set.contains(*at)), "not all were dismissed, or one has failed again. {rest}");
    Ok(())
}
