//! Writes the entry about the CronJobs that share a cause.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::outbreaks::{Ending, MemberId, Report};
use super::{code_block, code_span};
use crate::model::{Flavor, NotificationKind, ObjectKey};
use crate::notify::text;

/// The limit for a list of CronJobs.
const MAX_NAMES_BYTES: usize = 180;
const MAX_NAMESPACES_BYTES: usize = 120;
const MAX_LINE_BYTES: usize = 250;
/// The limit for commands that name each CronJob.
const MAX_COMMANDS_BYTES: usize = 300;
/// The same for the repair of lapses, which no selector can replace.
const MAX_REPAIR_BYTES: usize = 600;

pub(super) fn entry(report: &Report) -> String {
    let cause = report.cause.word.as_ref().map(|word| format!(": {}", code_span(word, 60))).unwrap_or_default();
    let since = text::timestamp(report.since);
    let remark = match (report.lines_differ, &report.cause.lapse) {
        (false, _) => "",
        (true, Some(_)) => "\nThat is the message of one of them.",
        (true, None) => "\nThe others differ only in numbers or names.",
    };
    let line = code_block(&report.line, MAX_LINE_BYTES).map(|block| block + remark);
    let mut lines = Vec::new();
    if !report.news.is_empty() {
        lines.push(format!("*{}*{cause} (since {since})", subject(report.affected.len(), report.cause.kind)));
        lines.extend(line.clone());
        lines.push(format!("Latest: {}", names(&report.news)));
        lines.push(format!("Namespaces: {}", namespaces(&report.affected)));
    }
    if let Some(ending) = &report.ending {
        lines.push(outcome(ending));
        if report.news.is_empty() {
            lines.push(format!("They had {} since {since}{cause}", participle(report.cause.kind)));
            lines.extend(line);
        }
        lines.extend((!ending.news.is_empty()).then(|| format!("Latest recoveries: {}", names(&ending.news))));
        lines.extend((!ending.broken.is_empty()).then(|| format!("Still broken: {}", names(&ending.broken))));
    }
    lines.extend(next_step(report));
    lines.join("\n")
}

fn count(cronjobs: usize) -> String {
    if cronjobs == 1 { "1 CronJob".to_owned() } else { format!("{cronjobs} CronJobs") }
}

fn subject(cronjobs: usize, kind: NotificationKind) -> String {
    let predicate = if kind == NotificationKind::Stuck && cronjobs > 1 { "are stuck" } else { text::predicate(kind) };
    format!("{} {predicate}", count(cronjobs))
}

fn participle(kind: NotificationKind) -> &'static str {
    if kind == NotificationKind::Stuck { "been stuck" } else { text::predicate(kind) }
}

fn outcome(ending: &Ending) -> String {
    let mut parts = vec![format!("*{} recovered*", count(ending.recovered))];
    if ending.deleted > 0 {
        parts.push(format!("{} deleted without recovering", ending.deleted));
    }
    if ending.acknowledged > 0 {
        parts.push(format!("{} suspended or no longer watched", ending.acknowledged));
    }
    if !ending.broken.is_empty() {
        parts.push(format!("{} still broken", ending.broken.len()));
    }
    parts.join(", ")
}

/// The command that runs the remaining CronJobs again once recoveries have begun, or else the one that lists them.
fn next_step(report: &Report) -> Option<String> {
    if let Some((_, repair)) = &report.cause.lapse
        && !report.lapsed.is_empty()
    {
        return Some(repair_step(repair, &report.lapsed));
    }
    let remaining = report.ending.as_ref().map_or(&report.affected, |ending| &ending.broken);
    let first = &remaining.first()?.namespace;
    let is_one_namespace = remaining.iter().all(|cronjob| cronjob.namespace == *first);
    let scope = if is_one_namespace { format!("-n {first}") } else { "--all-namespaces".to_owned() };
    if report.ending.is_none() || report.cause.kind == NotificationKind::Stuck {
        return Some(format!("Next: {}", code_span(&format!("kubectl cron list {scope} --unhealthy"), 200)));
    }
    if let Some(commands) = commands_by_name(remaining) {
        return Some(format!("Run them again: {}", code_span(&commands, MAX_COMMANDS_BYTES)));
    }
    let command = format!("kubectl cron trigger --failed {scope} --since {}", text::timestamp(report.since));
    Some(format!("Run them again, with any others that have failed since: {}", code_span(&command, 200)))
}

/// One command line that repairs the sorted `lapsed`, or as many as fit. `--all` would include other teams' CronJobs.
fn repair_step(repair: &str, lapsed: &[MemberId]) -> String {
    let command = |siblings: &[MemberId]| {
        let names = Vec::from_iter(siblings.iter().map(|(_, cronjob)| &*cronjob.name)).join(" ");
        let (flavor, first) = &siblings[0];
        let api = if *flavor == Flavor::Volcano { " --api volcano" } else { "" };
        format!("kubectl cron {repair} {names} -n {}{api}", first.namespace)
    };
    let are_siblings = |one: &MemberId, other: &MemberId| one.0 == other.0 && one.1.namespace == other.1.namespace;
    let line = |count: usize| Vec::from_iter(lapsed[..count].chunk_by(are_siblings).map(command)).join("; ");
    let fitting = (1..=lapsed.len()).take_while(|count| line(*count).len() <= MAX_REPAIR_BYTES).last().unwrap_or(1);
    let line = code_span(&line(fitting), MAX_REPAIR_BYTES);
    if fitting == lapsed.len() {
        return format!("Next: {line}");
    }
    format!(
        "Next, for {fitting} of them: {line}\n`kubectl cron doctor --all-namespaces` gives the commands for the others."
    )
}

/// One command for each namespace of the sorted `cronjobs`, unless that is too long.
fn commands_by_name(cronjobs: &[ObjectKey]) -> Option<String> {
    let command = |siblings: &[ObjectKey]| {
        let names = Vec::from_iter(siblings.iter().map(|cronjob| &*cronjob.name)).join(" ");
        format!("kubectl cron trigger --failed -n {} {names}", siblings[0].namespace)
    };
    let commands = Vec::from_iter(cronjobs.chunk_by(|one, other| one.namespace == other.namespace).map(command));
    Some(commands.join("; ")).filter(|commands| commands.len() <= MAX_COMMANDS_BYTES)
}

fn names(cronjobs: &[ObjectKey]) -> String {
    list(cronjobs.iter().map(|cronjob| code_span(&cronjob.to_string(), 120)), MAX_NAMES_BYTES)
}

/// The namespaces with the most CronJobs first.
fn namespaces(cronjobs: &[ObjectKey]) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for cronjob in cronjobs {
        *counts.entry(&cronjob.namespace).or_default() += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    list(
        counts.iter().map(|(namespace, count)| format!("{} ({count})", code_span(namespace, 63))),
        MAX_NAMESPACES_BYTES,
    )
}

/// The items that fit into `max_bytes`, and at least one, followed by the number of the others.
fn list(items: impl ExactSizeIterator<Item = String>, max_bytes: usize) -> String {
    let (total, mut shown, mut bytes) = (items.len(), Vec::new(), 0);
    for item in items {
        bytes += item.len() + 2;
        if bytes > max_bytes && !shown.is_empty() {
            break;
        }
        shown.push(item);
    }
    let others = if shown.len() < total { format!(" and {} more", total - shown.len()) } else { String::new() };
    shown.join(", ") + &others
}
