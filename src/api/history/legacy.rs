//! Converts a history that an earlier release has written into today's form.
//!
//! Release 0.3.0 stored an open problem as `alarm`, and neither the time of a notification nor any receivers. It sent
//! each notification to all that subscribed to its kind. The decoder does not know those, so it marks the history as
//! `unaddressed`, and the reconcile fills them in before it writes anything. Releases up to 0.4.0 did not store
//! `trimmedEnd`.
//!
//! Two values cannot be converted here. `Plan::outstanding` derives a missing set from the CronJob's policy, and
//! `query/runs/recorded.rs` needs the Job to correct the time of a manual run.

use crate::api::incident::WireAnnouncement;
use crate::model::{Announcement, Days, Health, History, IncidentCondition, TrimmedEnds};

/// Completes the decoded `history`. `alarm` is the record's field of that name. `has_delivery` says, for each unsent
/// notification, whether the record has an element of `deliveries`.
pub(super) fn migrate(history: &mut History, alarm: Option<WireAnnouncement<'_>>, has_delivery: &[bool]) {
    if history.incident().problem.is_none()
        && let Some(problem) = alarm.and_then(problem_of)
    {
        history.reports.incident.get_or_insert_default().problem = Some(problem);
        history.reports.unaddressed.problem = true;
    }
    for (announcement, has_delivery) in history.reports.unsent.iter_mut().zip(has_delivery) {
        if !has_delivery {
            announcement.to = Some(Vec::new());
            history.reports.unaddressed.unsent = true;
        }
    }
    // The releases that store outstanding times also store the ends, and can count a miss that has had no entry.
    let has_counted_entries = history.log.days != Days::NONE && history.log.outstanding.is_none();
    let was_trimmed = history.log.trimmed_through.is_some() || has_counted_entries;
    if was_trimmed && history.log.trimmed_ends == TrimmedEnds::NONE {
        history.log.trimmed_ends = estimate_trimmed_ends(history);
    }
}

fn problem_of(alarm: WireAnnouncement<'_>) -> Option<IncidentCondition> {
    let Announcement { kind, run, time, .. } = alarm.into_model(None, Default::default())?;
    let health = [Health::Blocked, Health::Failing, Health::Missed].into_iter().find(|health| health.kind() == kind)?;
    Some(IncidentCondition::new(health, run, time))
}

/// The entries that were dropped had ended before the oldest remaining one.
fn estimate_trimmed_ends(history: &History) -> TrimmedEnds {
    // A skip can be recorded long after its time, as at the end of a suspension.
    let oldest = match history.finished().next() {
        Some(run) => Some(run.end().unwrap_or(run.at)),
        None => history.skipped().map(|runs| runs.last).max(),
    };
    TrimmedEnds { scheduled: oldest.max(history.log.trimmed_through), requested: oldest }
}
