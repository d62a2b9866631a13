//! The one command that runs the outstanding times of many CronJobs.

use std::collections::BTreeSet;

use super::outbreak::LARGE_FROM;
use super::{Entry, code_span};
use crate::model::{Notification, Repair};

/// The limit for a command that names the CronJobs.
const MAX_NAMING_BYTES: usize = 300;
/// The limit for a list of namespaces.
const MAX_NAMESPACES_BYTES: usize = 100;

/// The line with that command for `victims`, each of which is a notification about a CronJob and its repair.
///
/// If their names do not fit, the command selects by namespace and time. It then lists what it has
/// found, which can include other CronJobs, and asks first.
pub(super) fn backfill_step(victims: &[(&Notification, &Repair)]) -> Option<String> {
    let repair = victims.iter().map(|(_, repair)| Repair::clone(repair)).reduce(Repair::joined)?;
    let namespaces = BTreeSet::from_iter(victims.iter().map(|(notification, _)| &*notification.cronjob.namespace));
    let arguments = repair.arguments(namespaces.first()?);
    if namespaces.len() == 1 && arguments.len() <= MAX_NAMING_BYTES {
        return Some(step(&arguments));
    }
    Some(step(&format!("{} --from {}", in_namespaces(&namespaces), victims[0].0.local_time(repair.oldest))))
}

/// The line for a message whose `entries` have many CronJobs with outstanding times, but show no shared cause. Earlier
/// messages may have had more, so its command selects all times in their namespaces.
pub(super) fn general_backfill_step(entries: &[Entry]) -> Option<String> {
    let singles = entries.iter().filter(|entry| entry.report.is_none()).flat_map(|entry| &entry.notifications);
    let victims = Vec::from_iter(singles.filter(|it| it.repair.is_some() && !it.is_deletion));
    let namespaces = victims.iter().map(|notification| &*notification.cronjob.namespace).collect();
    (victims.len() >= LARGE_FROM).then(|| step(&in_namespaces(&namespaces)))
}

/// The arguments that select the outstanding times in `namespaces`, or in all if those are too many to list.
fn in_namespaces(namespaces: &BTreeSet<&str>) -> String {
    let list = Vec::from_iter(namespaces.iter().copied()).join(",");
    if list.len() > MAX_NAMESPACES_BYTES {
        return "backfill --failed --all-namespaces".to_owned();
    }
    format!("backfill --failed --all -n {list}")
}

fn step(arguments: &str) -> String {
    let command = code_span(&format!("kubectl cron {arguments}"), 2 * MAX_NAMING_BYTES);
    format!("Once the cause is fixed, run the outstanding times: {command}")
}
