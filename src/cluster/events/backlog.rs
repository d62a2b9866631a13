//! The event recorder's queue of events that wait to be written. It is FIFO within each namespace, and merges similar
//! events into one [`Batch`].
//!
//! Invariants
//! - At most one batch waits for each object, type and reason. Events for different scheduled times (`due_minutes`) are
//!   never merged.
//! - A batch counts every event merged into it, except duplicates of an event for a scheduled time.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::correlate::{RecordedEvent, hash};
use super::messages::Messages;
use crate::model::{EventType, WallTime};

/// Recorded events that are written as one Event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Batch {
    /// The first event, with the time of the last.
    pub(crate) recorded: RecordedEvent,
    /// When the first event was recorded.
    pub(crate) first: WallTime,
    /// The number of events.
    pub(crate) times: u32,
    /// All messages, if they differ. Boxed, because most batches have only one.
    pub(crate) distinct_messages: Option<Box<Messages>>,
}

impl From<RecordedEvent> for Batch {
    fn from(recorded: RecordedEvent) -> Self {
        Self { first: recorded.at, times: 1, distinct_messages: None, recorded }
    }
}

impl Batch {
    fn add(&mut self, later: RecordedEvent) {
        if later.event.due_minutes.is_some() {
            // An event for a scheduled time is emitted once, so drop the duplicate.
            return;
        }
        self.times = self.times.saturating_add(1);
        self.recorded.at = later.at;
        let (first, message) = (&self.recorded.event.message, later.event.message);
        if self.distinct_messages.is_some() || *first != message {
            self.distinct_messages.get_or_insert_with(|| Box::new(first.clone().into())).add(message);
        }
    }

    /// The distinct messages, except those that do not fit into the Event's text.
    pub(super) fn messages(&self) -> impl Iterator<Item = &str> {
        let others = self.distinct_messages.iter().flat_map(|distinct_messages| distinct_messages.listed().skip(1));
        std::iter::once(self.recorded.event.message.as_str()).chain(others)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Backlog {
    /// The batches by namespace and arrival number. No inner map is empty.
    waiting: BTreeMap<Arc<str>, BTreeMap<u64, Box<Batch>>>,
    len: usize,
    /// The arrival number of each waiting batch, by the hash of its [`merge_key`].
    arrival_by_key: FxHashMap<u64, u64>,
    arrivals: u64,
}

impl Backlog {
    /// The number of waiting batches.
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// The number of waiting batches of `namespace`.
    pub(crate) fn len_of(&self, namespace: &str) -> usize {
        self.waiting.get(namespace).map_or(0, BTreeMap::len)
    }

    /// Whether `namespace` has a waiting batch.
    pub(crate) fn has(&self, namespace: &str) -> bool {
        self.waiting.contains_key(namespace)
    }

    /// Any namespace that has a waiting batch.
    pub(crate) fn any_namespace(&self) -> Option<Arc<str>> {
        self.waiting.keys().next().cloned()
    }

    /// Adds an event. Returns its namespace if that had no waiting batch before.
    pub(crate) fn push(&mut self, recorded: RecordedEvent) -> Option<Arc<str>> {
        let key_hash = hash(&merge_key(&recorded));
        let mut of_namespace = self.waiting.get_mut(&*recorded.about.namespace);
        let similar = of_namespace.as_mut().and_then(|waiting| waiting.get_mut(self.arrival_by_key.get(&key_hash)?));
        // On a hash collision, the later event starts its own batch.
        if let Some(batch) = similar.filter(|batch| merge_key(&batch.recorded) == merge_key(&recorded)) {
            batch.add(recorded);
            return None;
        }
        self.len += 1;
        self.arrivals += 1;
        self.arrival_by_key.insert(key_hash, self.arrivals);
        if let Some(waiting) = of_namespace {
            waiting.insert(self.arrivals, Box::new(recorded.into()));
            return None;
        }
        let namespace: Arc<str> = (&*recorded.about.namespace).into();
        self.waiting.insert(namespace.clone(), BTreeMap::from([(self.arrivals, Box::new(recorded.into()))]));
        Some(namespace)
    }

    /// Removes and returns the oldest batch of `namespace`, if it began before `time`.
    pub(crate) fn pop_older(&mut self, namespace: &str, time: WallTime) -> Option<Batch> {
        let (_, oldest) = self.waiting.get(namespace)?.first_key_value()?;
        if oldest.first < time { self.pop(namespace) } else { None }
    }

    /// Removes and returns the oldest batch of `namespace`.
    pub(crate) fn pop(&mut self, namespace: &str) -> Option<Batch> {
        let waiting = self.waiting.get_mut(namespace)?;
        let (arrival, batch) = waiting.pop_first()?;
        if waiting.is_empty() {
            self.waiting.remove(namespace);
        }
        self.len -= 1;
        let key_hash = hash(&merge_key(&batch.recorded));
        if self.arrival_by_key.get(&key_hash) == Some(&arrival) {
            self.arrival_by_key.remove(&key_hash);
        }
        Some(*batch)
    }
}

/// Events are merged if this key is equal.
fn merge_key(recorded: &RecordedEvent) -> impl Hash + Eq + '_ {
    let (about, event) = (&recorded.about, &recorded.event);
    let object = (&about.kind, &about.namespace, &about.name, about.uid.as_str(), &about.field_path);
    let event_type: EventType = event.event_type;
    (recorded.component, object, event_type, event.reason, event.due_minutes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::events::correlate::tests::{for_scheduled_time, recorded};

    fn waiting(all_recorded: impl IntoIterator<Item = RecordedEvent>) -> Backlog {
        let mut backlog = Backlog::default();
        for recorded in all_recorded {
            backlog.push(recorded);
        }
        backlog
    }

    /// The text and the count of each batch, and whether it has several distinct messages.
    fn messages(mut backlog: Backlog) -> Vec<(String, u32, bool)> {
        let batches = std::iter::from_fn(|| backlog.pop(&backlog.any_namespace()?));
        batches
            .map(|batch| match batch.distinct_messages {
                Some(distinct_messages) => (distinct_messages.to_string(), batch.times, true),
                None => (batch.recorded.event.message, batch.times, false),
            })
            .collect()
    }

    #[test]
    fn similar_events_are_merged_at_the_position_of_the_first() {
        let inputs =
            [("a", "Made", "one"), ("b", "Made", "x"), ("a", "Made", "two"), ("a", "Lost", "y"), ("b", "Made", "x")];
        let backlog = waiting(inputs.map(|(object, reason, message)| recorded(object, reason, message)));
        assert_eq!(backlog.len(), 3);
        let expected = [("one; two", 2, true), ("x", 2, false), ("y", 1, false)];
        assert_eq!(
            messages(backlog),
            expected.map(|(message, times, distinct_messages)| (message.to_owned(), times, distinct_messages))
        );
    }

    #[test]
    fn events_for_different_scheduled_times_are_not_merged() {
        let backlog = waiting([
            for_scheduled_time(1, "missed"),
            for_scheduled_time(2, "missed"),
            for_scheduled_time(1, "missed, again"),
        ]);
        let expected = [("missed", 1, false), ("missed", 1, false)];
        assert_eq!(
            messages(backlog),
            expected.map(|(message, times, distinct_messages)| (message.to_owned(), times, distinct_messages))
        );
    }

    #[test]
    fn an_event_after_a_popped_batch_starts_a_new_one() {
        let mut backlog = waiting([recorded("a", "Made", "one")]);
        assert_eq!(backlog.pop("ns").unwrap().times, 1);
        backlog.push(recorded("a", "Made", "two"));
        assert_eq!(backlog.pop("ns").unwrap().recorded.event.message, "two");
        assert!(backlog.any_namespace().is_none() && backlog.len() == 0 && backlog.arrival_by_key.is_empty());
    }

    #[test]
    fn a_batch_lists_whole_messages_once_and_counts_the_rest() {
        let inputs = || (0..5000).map(|i| format!("Created pod: run-{i:04}"));
        let backlog = waiting(inputs().map(|message| recorded("a", "Made", &message)));
        let (text, times, _) = messages(backlog).remove(0);
        let listed = inputs().take(42).collect::<Vec<_>>().join("; ");
        assert_eq!((text, times), (format!("{listed}; and 4958 more"), 5000));
    }
}
