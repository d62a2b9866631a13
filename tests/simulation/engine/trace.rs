//! A history as text, one line for each thing; docs/development/simulation.md has the legend.

use std::fmt::Write;

use cronjob_controller::sandbox::store::Change;

use super::Subject;
use super::history::{Asked, Changed, Entry, Said, What, text_of, wall};
use super::plan::Plan;

/// The whole trace.
pub(crate) fn whole<S: Subject>(plan: &Plan<S>, entries: &[Entry]) -> String {
    let mut text = String::new();
    for entry in entries {
        push_line(&mut text, plan, entry);
    }
    text
}

/// The lines that concern an object and what was made for it, and what concerns all.
pub(crate) fn about<S: Subject>(plan: &Plan<S>, entries: &[Entry], namespace: &str, name: &str) -> String {
    let mut text = String::new();
    for entry in entries.iter().filter(|entry| concerns::<S>(entry, namespace, name)) {
        push_line(&mut text, plan, entry);
    }
    text
}

fn concerns<S: Subject>(entry: &Entry, namespace: &str, name: &str) -> bool {
    let is_of = |full: &str| full == name || full.strip_prefix(name).is_some_and(|rest| rest.starts_with('-'));
    match &entry.what {
        What::Changed(Changed { resource, object, .. }) => {
            S::PLURALS.contains(&resource.plural) && object.namespace() == namespace && is_of(object.name())
        }
        What::Served { request, .. } => request.namespace == namespace && is_of(&request.name),
        What::Said(Said { about, .. }) => &*about.namespace == namespace && &*about.name == name,
        What::Notified(what) => what.split(' ').nth(1).is_none_or(|about| about == format!("{namespace}/{name}")),
        What::Unsettled { .. } => false,
        _ => true,
    }
}

fn push_line<S: Subject>(text: &mut String, plan: &Plan<S>, entry: &Entry) {
    let at = text_of(wall(plan.start, entry.at, 0));
    let _ = write!(text, "{:>11} {} ", entry.at, &at[..23]);
    let _ = match &entry.what {
        What::Changed(changed) => writeln!(text, "{}", change::<S>(changed)),
        What::Served { replica, request } => {
            let Asked { verb, resource, namespace, name, status, code, .. } = request;
            let part = if *status { "/status" } else { "" };
            writeln!(text, "r{replica} ? {verb} {} {namespace}/{name}{part} {code}", resource.qualified())
        }
        What::Said(Said { replica, process, about, reason, minutes, .. }) => {
            let minutes = minutes.map(|minutes| format!(" @{minutes}")).unwrap_or_default();
            writeln!(text, "r{replica}.{process} ! {about} {reason}{minutes}")
        }
        What::Started { replica, process } => writeln!(text, "r{replica}.{process} starts"),
        What::Ended { replica, process } => writeln!(text, "r{replica}.{process} ends"),
        What::Clock { replica, off_ms } => writeln!(text, "r{replica} clock off by {off_ms} ms"),
        What::Unsettled { until } => writeln!(text, "~ until {until}"),
        What::Notified(id) => writeln!(text, "notified: {id}"),
        What::Note(note) => writeln!(text, "# {note}"),
        What::Breach(what) => writeln!(text, "breach: {what}"),
        What::Leftovers(what) => writeln!(text, "left over: {what}"),
    };
}

fn change<S: Subject>(changed: &Changed) -> String {
    let Changed { revision, resource, change, object, by } = changed;
    let sign = match change {
        Change::Added => '+',
        Change::Modified => '*',
        Change::Deleted => '-',
    };
    let by = by.map_or("others".to_owned(), |by| format!("r{by}"));
    let facts = match resource.plural {
        "leases" => object.value()["spec"]["holderIdentity"].to_string(),
        plural if S::PLURALS.contains(&plural) => S::facts(resource, &object.value()),
        _ => String::new(),
    };
    let uid = object.uid.get(..6).unwrap_or_default();
    format!("{by} {sign} {revision} {} {} {uid} {facts}", resource.qualified(), object.key)
}
