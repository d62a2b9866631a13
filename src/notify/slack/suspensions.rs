//! The reminders of suspensions. Those of a freeze become due one after another, as its CronJobs were suspended, so they
//! are gathered into one entry.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::code_span;
use super::outbreak::{MemberId, id_of};
use super::report::{Selected, command_line, most_that_fit, names, scope_of};
use crate::model::{Notification, NotificationKind, Pause};

/// The reminders wait until none has arrived for this long,
const GATHER_FOR: Duration = Duration::from_secs(2 * 60);
/// or for this long in all.
const GATHER_AT_MOST: Duration = Duration::from_secs(15 * 60);
/// How many different origins an entry shows.
const MOST_ORIGINS: usize = 2;
const MAX_ORIGIN_BYTES: usize = 260;
const MAX_COMMAND_BYTES: usize = 250;

pub(super) fn is_reminder(notification: &Notification) -> bool {
    notification.kind == NotificationKind::Suspended
}

/// The reminders that wait for further ones.
#[derive(Default)]
pub(super) struct Gathering {
    /// When the first and the last one arrived.
    arrivals: Option<(Instant, Instant)>,
    held: usize,
    /// The CronJobs that have an unsent reminder, and have not been resumed or deleted since.
    suspended: BTreeSet<MemberId>,
}

impl Gathering {
    pub(super) fn add(&mut self, reminder: &Notification, now: Instant) {
        self.suspended.insert(id_of(reminder));
        self.arrivals = Some((self.arrivals.map_or(now, |(first, _)| first), now));
        self.held += 1;
    }

    pub(super) fn held(&self) -> usize {
        self.held
    }

    /// When the wait ends, if any reminder waits.
    pub(super) fn ends_at(&self) -> Option<Instant> {
        self.arrivals.map(|(first, last)| (last + GATHER_FOR).min(first + GATHER_AT_MOST))
    }

    pub(super) fn release_if_due(&mut self, now: Instant) {
        if self.ends_at().is_some_and(|end| end <= now) {
            (self.arrivals, self.held) = (None, 0);
        }
    }

    /// Takes in that the reminder of `cronjob` is sent, or no longer true.
    pub(super) fn forget(&mut self, cronjob: &MemberId) {
        self.suspended.remove(cronjob);
    }

    pub(super) fn is_outdated(&self, reminder: &Notification) -> bool {
        !self.suspended.contains(&id_of(reminder))
    }
}

/// The entry about the reminders of several CronJobs.
pub(super) fn entry(reminders: &[Arc<Notification>]) -> String {
    let mut by_origin: BTreeMap<_, Vec<&Notification>> = BTreeMap::new();
    for reminder in reminders {
        let Pause { by, reason, .. } = reminder.pause.clone().unwrap_or_default();
        by_origin.entry((by, reason)).or_default().push(reminder);
    }
    let mut groups = Vec::from_iter(by_origin.into_values());
    groups.sort_by_key(|group| Reverse(group.len()));
    let others = groups.split_off(groups.len().min(MOST_ORIGINS)).concat();

    let mut lines = vec![format!("*{} CronJobs are still suspended*", reminders.len())];
    for group in &groups {
        lines.push(format!("{}: {}", names_of(group), origin_of(group)));
    }
    if !others.is_empty() {
        lines.push(format!("By other clients, or for other reasons: {}", names_of(&others)));
    }
    let successes = reminders.iter().filter_map(|reminder| Some((reminder.last_success?, reminder)));
    if let Some((at, reminder)) = successes.min_by_key(|(at, _)| *at) {
        let name = code_span(&reminder.cronjob.to_string(), 120);
        lines.push(format!("Oldest last success: {}, of {name}.", reminder.local_time(at)));
    }
    lines.push(resume_step(reminders));
    lines.join("\n")
}

fn names_of(reminders: &[&Notification]) -> String {
    let mut cronjobs = Vec::from_iter(reminders.iter().map(|reminder| reminder.cronjob.clone()));
    cronjobs.sort();
    names(&cronjobs)
}

/// The origin of the oldest suspension in `group`.
fn origin_of(group: &[&Notification]) -> String {
    let pauses = group.iter().filter_map(|reminder| Some((reminder.pause.as_ref()?, reminder)));
    let Some((pause, reminder)) = pauses.min_by_key(|(pause, _)| pause.since) else { return String::new() };
    code_span(&pause.describe(|at| reminder.local_time(at)), MAX_ORIGIN_BYTES)
}

/// The command that names the CronJobs. If they are too many, one that selects them is advised only for a freeze.
fn resume_step(reminders: &[Arc<Notification>]) -> String {
    let mut cronjobs = Vec::from_iter(reminders.iter().map(|reminder| Selected::of(reminder)));
    cronjobs.sort();
    let line = |count| command_line(&cronjobs[..count], |names, flags| format!("kubectl cron resume {names} {flags}"));
    let fitting = most_that_fit(cronjobs.len(), MAX_COMMAND_BYTES, line);
    let command = code_span(&line(fitting), MAX_COMMAND_BYTES);
    if fitting == cronjobs.len() {
        return format!("Next: {command}");
    }
    let scope =
        scope_of(&Vec::from_iter(reminders.iter().map(|reminder| reminder.cronjob.clone()))).unwrap_or_default();
    if reminders.iter().all(|reminder| reminder.pause.as_ref().is_some_and(|pause| pause.is_by_selector)) {
        let command = code_span(&format!("kubectl cron resume --all {scope}"), MAX_COMMAND_BYTES);
        return format!("Next, to end every suspension of `pause --all` or `-l` there: {command}");
    }
    let list = code_span(&format!("kubectl cron list {scope} -o wide"), MAX_COMMAND_BYTES);
    format!("Next, for {fitting} of them: {command}\n{list} shows the others.")
}
