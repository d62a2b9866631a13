//! The one command that makes up for the lost runs of many CronJobs.

use std::collections::BTreeSet;

use super::outbreak::{Condition, LARGE_FROM, Member};
use super::report::{MAX_COMMANDS_BYTES, Selected, command_line, keys, most_that_fit, scope_of};
use super::{Entry, code_span};
use crate::model::ObjectKey;

const COMMAND: &str = "kubectl cron trigger --failed";
/// The limit for a list of namespaces.
const MAX_NAMESPACES_BYTES: usize = 100;

/// What the command covers, and when it is advised.
#[derive(Clone, Copy)]
pub(super) struct Outage<'a> {
    pub(super) members: &'a [Member],
    /// Whether they have one cause, which a manual run can overcome. Otherwise only outstanding times are covered.
    pub(super) has_one_failure: bool,
    /// Whether recoveries have begun. Before that, the command is advised only if times are outstanding.
    pub(super) is_ending: bool,
}

impl Outage<'_> {
    /// One command line that names the CronJobs, or as many as fit. `--like` is only for the rest, because it needs the
    /// logs of Pods that may be gone.
    pub(super) fn step(self, max_bytes: usize) -> Option<String> {
        // A user has suspended those that are acknowledged.
        let has_times = |member: &Member| member.repair.is_some() && member.condition != Condition::Acknowledged;
        let is_rerun = self.has_one_failure && self.is_ending;
        if !is_rerun && !self.members.iter().any(has_times) {
            return None;
        }
        let is_covered = |it: &&Member| has_times(it) || self.has_one_failure && it.condition == Condition::Broken;
        let covered = Vec::from_iter(self.members.iter().filter(is_covered));
        let oldest = |member: &Member| member.repair.iter().fold(member.since, |since, it| since.min(it.oldest));
        let first = covered.iter().min_by_key(|member| oldest(member))?;
        let since = first.problem.local_time(oldest(first));

        let cronjobs = Vec::from_iter(BTreeSet::from_iter(covered.iter().flat_map(|member| named_for(member))));
        let lead = if is_rerun { "Run" } else { "Once the cause is fixed, run" };
        let line = |count| command_line(&cronjobs[..count], |names, flags| format!("{COMMAND} {flags} {names}"));
        let step = |count: usize| {
            let (line, rest) = (code_span(&line(count), MAX_COMMANDS_BYTES), keys(&cronjobs[count..]));
            let Some(scope) = scope_of(&rest) else { return format!("{lead} them again: {line}") };
            let model = rest.iter().find(|key| covered.iter().any(|member| member.problem.cronjob == **key));
            let like = model.filter(|_| self.has_one_failure).map(|key| format!(" --like {key}")).unwrap_or_default();
            let for_rest = code_span(&format!("{COMMAND} {scope}{like} --since {since}"), MAX_COMMANDS_BYTES);
            format!("{lead} {count} of them again: {line}\nFor the rest: {for_rest}")
        };
        let mut count = most_that_fit(cronjobs.len(), MAX_COMMANDS_BYTES, line);
        while count > 1 && step(count).len() > max_bytes {
            count -= 1;
        }
        Some(step(count))
    }
}

/// `member` itself, and the upstreams whose outstanding times it needs. The command finds their dependents.
fn named_for(member: &Member) -> impl Iterator<Item = Selected> {
    let namespace = &member.problem.cronjob.namespace;
    let roots = member.repair.iter().flat_map(|repair| repair.cronjobs());
    let roots =
        roots.map(|(name, api_flag)| Selected { api_flag, key: ObjectKey::new(namespace.clone(), name.clone()) });
    roots.chain([Selected::of(&member.problem)])
}

/// The line for a message whose `entries` have many CronJobs with outstanding times, but show no shared cause. Earlier
/// messages may have had more, so its command selects all in their namespaces. It lists what it has found, and asks first.
pub(super) fn general_step(entries: &[Entry]) -> Option<String> {
    let singles = entries.iter().filter(|entry| entry.report.is_none()).flat_map(|entry| &entry.notifications);
    let victims = Vec::from_iter(singles.filter(|it| it.repair.is_some() && !it.is_deletion));
    if victims.len() < LARGE_FROM {
        return None;
    }
    let namespaces = BTreeSet::from_iter(victims.iter().map(|notification| &*notification.cronjob.namespace));
    let list = Vec::from_iter(namespaces).join(",");
    let scope = if list.len() > MAX_NAMESPACES_BYTES { "--all-namespaces".to_owned() } else { format!("-n {list}") };
    let command = code_span(&format!("{COMMAND} {scope}"), MAX_COMMANDS_BYTES);
    Some(format!("Once the cause is fixed, run them again: {command}"))
}
