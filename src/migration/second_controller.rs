//! A check of `doctor`: whether the built-in controller runs CronJobs that this installation runs too.

use std::collections::BTreeMap;

use super::jobs::JobEntry;
use super::{Client, CommandReporter, CronJobRecord};
use crate::client::{Leader, Suspect};
use crate::model::Uid;

/// One fault affects all CronJobs, so there is one warning, with the newest evidence.
pub(super) fn check_second_controller(
    client: &Client,
    leader: &Leader,
    cronjobs: &[CronJobRecord],
    jobs: &[JobEntry],
    report: &dyn CommandReporter,
) {
    let mut by_owner: BTreeMap<&Uid, Vec<&JobEntry>> = BTreeMap::new();
    for entry in jobs {
        if let Some(owner) = &entry.job.controller {
            by_owner.entry(&owner.uid).or_default().push(entry);
        }
    }
    let mut confirmed = Vec::new();
    for cronjob in cronjobs {
        let Some(own_jobs) = by_owner.get(&cronjob.uid) else { continue };
        let Some(suspect) = Suspect::of(cronjob, own_jobs.iter().map(|entry| &*entry.job), leader) else { continue };
        if own_jobs.iter().any(|entry| entry.job.uid == suspect.job.uid && entry.is_created_by_built_in) {
            confirmed.push(suspect);
        }
    }
    let Some(newest) = confirmed.iter().max_by_key(|suspect| suspect.created) else { return };
    let others = match confirmed.len() {
        1 => String::new(),
        count => format!(". {count} CronJobs have such a Job"),
    };
    report.warning(format!("{}: {}{others}", newest.cronjob(), newest.warning(client)));
}
