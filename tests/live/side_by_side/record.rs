//! What is compared of one object, as lines. Equal lines are equal behaviour.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

/// Everything seen of one object.
pub(crate) struct Record {
    /// Reasons of events whose number depends on how often a controller looks, and whether its cache is stale then, not on what it
    /// does. Ours are not to be more.
    repeated: &'static [&'static str],
    facts: BTreeSet<String>,
    events: BTreeMap<String, i64>,
}

impl Record {
    pub(crate) fn new(repeated: &'static [&'static str]) -> Self {
        Self { repeated, facts: BTreeSet::new(), events: BTreeMap::new() }
    }

    pub(crate) fn fact(&mut self, line: impl Into<String>) {
        self.facts.insert(line.into());
    }

    /// Takes `event` if it is about the object `name` of this kind; `normal` spells its message alike for both sides.
    pub(crate) fn event(&mut self, event: &Value, kind: &str, name: &str, normal: impl Fn(&str) -> String) {
        let about = &event["involvedObject"];
        if about["kind"] != kind || about["name"] != name {
            return;
        }
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let component = text(&event["source"]["component"]);
        let message = normal(&text(&event["message"]));
        let line = format!("event {} {} {message} from {component}", text(&event["type"]), text(&event["reason"]));
        *self.events.entry(line).or_default() += event["count"].as_i64().unwrap_or(1).max(1);
    }

    /// All of it.
    pub(crate) fn lines(&self) -> BTreeSet<String> {
        let events = self.events.iter();
        let events =
            events.map(|(line, count)| if self.is_repeated(line) { line.clone() } else { format!("{line} x{count}") });
        self.facts.iter().cloned().chain(events).collect()
    }

    /// Repeated events that both have, of which `other` has fewer; one more or less hangs on when the script ended.
    pub(crate) fn said_more_often_than(&self, other: &Self) -> Vec<String> {
        let repeated = self.events.iter().filter(|(line, _)| self.is_repeated(line));
        let more = repeated.filter_map(|(line, count)| {
            let theirs = other.events.get(line)?;
            (*count > theirs + 1).then(|| format!("{line}: {count} times, not {theirs}"))
        });
        more.collect()
    }

    fn is_repeated(&self, line: &str) -> bool {
        self.repeated.iter().any(|reason| line.contains(reason))
    }
}
