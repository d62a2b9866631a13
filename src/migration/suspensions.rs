//! A check of `doctor`: lists the suspensions that may have been forgotten.

use std::sync::Arc;

use chrono::TimeDelta;

use super::{Client, CommandReporter, CronJobRecord};
use crate::query::{AsOf, CronJobSnapshot, text};

const LISTED_AFTER: TimeDelta = TimeDelta::weeks(1);

/// A template for manual runs is suspended for good, so these lines are no warnings.
pub(super) fn list_old_suspensions(
    client: &Client,
    cronjobs: &[CronJobRecord],
    as_of: AsOf,
    report: &dyn CommandReporter,
) {
    for cronjob in cronjobs.iter().filter(|cronjob| cronjob.spec.suspend) {
        let snapshot = CronJobSnapshot {
            cronjob: Arc::new(cronjob.clone()),
            jobs: None,
            calendar: None,
            leader: None,
            neighbours: None,
        };
        let Some(pause) = snapshot.current_pause(as_of) else { continue };
        if pause.origin.since.is_some_and(|since| as_of.now - since > LISTED_AFTER) {
            let origin = pause.origin.describe(|at| text::time(at, snapshot.zone(as_of)));
            let resume = client.invocation.own(&format!("resume {}", cronjob.arguments()));
            report.info(format!("suspended for over a week (`{resume}` ends that): {cronjob}, {origin}"));
        }
    }
}
