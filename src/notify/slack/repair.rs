//! The one command that runs the outstanding times of all CronJobs of an outbreak.

use std::collections::BTreeSet;

use super::code_span;
use super::outbreak::{Condition, Member};
use crate::model::Repair;

/// The limit for a command that names the CronJobs.
const MAX_NAMING_BYTES: usize = 300;
/// The limit for a list of namespaces.
const MAX_NAMESPACES_BYTES: usize = 150;

/// The line with that command, unless no member needs it. If the names do not fit, the command selects by namespace and
/// time. It then lists what it has found, which can include other CronJobs, and asks first.
pub(super) fn backfill_step(members: &[Member]) -> Option<String> {
    let victims = Vec::from_iter(members.iter().filter(|it| it.repair.is_some() && it.condition != Condition::Deleted));
    let repair = victims.iter().filter_map(|member| member.repair.clone()).reduce(Repair::joined)?;
    let namespaces = BTreeSet::from_iter(victims.iter().map(|member| &*member.problem.cronjob.namespace));
    let namespace_list = Vec::from_iter(namespaces.iter().copied()).join(",");
    let mut arguments = repair.arguments(&namespace_list);
    if namespaces.len() > 1 || arguments.len() > MAX_NAMING_BYTES {
        let is_short = namespace_list.len() <= MAX_NAMESPACES_BYTES;
        let scope = if is_short { format!("--all -n {namespace_list}") } else { "--all-namespaces".to_owned() };
        arguments = format!("backfill --failed {scope} --from {}", victims[0].problem.local_time(repair.oldest));
    }
    let command = code_span(&format!("kubectl cron {arguments}"), 2 * MAX_NAMING_BYTES);
    Some(format!("Once the cause is fixed, run their outstanding times: {command}"))
}
