//! The one command that runs the outstanding times of many CronJobs.

use std::collections::BTreeSet;

use super::code_span;
use crate::model::{Notification, Repair};

/// The limit for a command that names the CronJobs.
pub(super) const MAX_NAMING_BYTES: usize = 300;
/// The limit for a list of namespaces.
const MAX_NAMESPACES_BYTES: usize = 100;

/// The line with that command for `victims`, each of which is a notification about a CronJob and its repair.
///
/// If their names take more than `max_naming_bytes`, the command selects by namespace and time. It then lists what it has
/// found, which can include other CronJobs, and asks first.
pub(super) fn backfill_step(victims: &[(&Notification, &Repair)], max_naming_bytes: usize) -> Option<String> {
    let repair = victims.iter().map(|(_, repair)| Repair::clone(repair)).reduce(Repair::joined)?;
    let namespaces = BTreeSet::from_iter(victims.iter().map(|(notification, _)| &*notification.cronjob.namespace));
    let namespace_list = Vec::from_iter(namespaces.iter().copied()).join(",");
    let mut arguments = repair.arguments(&namespace_list);
    if namespaces.len() > 1 || arguments.len() > max_naming_bytes {
        let is_short = namespace_list.len() <= MAX_NAMESPACES_BYTES;
        let scope = if is_short { format!("--all -n {namespace_list}") } else { "--all-namespaces".to_owned() };
        arguments = format!("backfill --failed {scope} --from {}", victims[0].0.local_time(repair.oldest));
    }
    let command = code_span(&format!("kubectl cron {arguments}"), 2 * MAX_NAMING_BYTES);
    Some(format!("Once the cause is fixed, run the outstanding times: {command}"))
}
