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
    let namespace_list = Vec::from_iter(namespaces.iter().copied()).join(",");
    let mut arguments = repair.arguments(&namespace_list);
    if namespaces.len() > 1 || arguments.len() > MAX_NAMING_BYTES {
        let is_short = namespace_list.len() <= MAX_NAMESPACES_BYTES;
        let scope = if is_short { format!("--all -n {namespace_list}") } else { "--all-namespaces".to_owned() };
        arguments = format!("backfill --failed {scope} --from {}", victims[0].0.local_time(repair.oldest));
    }
    Some(step(&arguments))
}

/// The line for a message whose `entries` have many CronJobs with outstanding times, but show no shared cause. Earlier
/// messages may have had more, so its command selects all.
pub(super) fn general_backfill_step(entries: &[Entry]) -> Option<String> {
    let singles = entries.iter().filter(|entry| entry.report.is_none()).flat_map(|entry| &entry.notifications);
    let victims = singles.filter(|notification| notification.repair.is_some() && !notification.is_deletion);
    (victims.count() >= LARGE_FROM).then(|| step("backfill --failed --all-namespaces"))
}

fn step(arguments: &str) -> String {
    let command = code_span(&format!("kubectl cron {arguments}"), 2 * MAX_NAMING_BYTES);
    format!("Once the cause is fixed, run the outstanding times: {command}")
}
