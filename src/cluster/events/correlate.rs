//! Decides which Event to write for a batch of recorded events, like client-go's `EventCorrelator`.
//!
//! It has the same three stages, with the same numbers:
//! 1. Aggregation. From the tenth distinct message without a gap of ten minutes, the events of one object, type and
//!    reason become one Event, "(combined from similar events)".
//! 2. Counting. A repeated event raises the `count` of the existing Event.
//! 3. The spam filter. Each object may write 25 events of each type, and then one every five minutes. Filtered events
//!    are still aggregated and counted.
//!
//! It differs from client-go in three ways:
//! - Events that were merged in the backlog become one Event, which is a combined one if their messages differ. Such an
//!   Event *accumulates*: later messages are appended to its text, whereas client-go replaces the text.
//! - An event for a scheduled time has that time in its name, so it exists only once, whichever leader emits it. A
//!   repetition is still sent, because the first write may never have reached the API server.
//! - Events for a scheduled time have their own bucket in the spam filter, so that the events of runs that start cannot
//!   crowd out the reason why one did not.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use lru::LruCache;
use rustc_hash::FxHasher;
use smallvec::SmallVec;
use std::hash::{Hash, Hasher};

use super::backlog::Batch;
use super::messages::{COMBINED, Messages};
use super::wire::{MAX_MESSAGE_BYTES, OutgoingEvent, name_for_scheduled_time, name_for_timestamp};
use crate::clock::Clock;
use crate::model::{EventContent, ObjectReference, WallTime, shortened};
use crate::util::bucket::Bucket;

/// The capacity of each of the correlator's LRU caches.
const CACHE_CAPACITY: NonZeroUsize = NonZeroUsize::new(4096).unwrap();
/// Events are combined from this many distinct messages on.
const DISTINCT_MESSAGES: usize = 10;
/// After a gap longer than this, the count of distinct messages starts again.
const SIMILARITY_GAP: TimeDelta = TimeDelta::seconds(600);
/// How long an Event accumulates messages after its first one. Without a limit, the newest message of a frequent event
/// would stay hidden in "and 900 more".
const ACCUMULATION_PERIOD: TimeDelta = SIMILARITY_GAP;
const SPAM_BURST: u32 = 25;
const SPAM_REFILL: Duration = Duration::from_secs(300);

/// An event as a controller passed it to the recorder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RecordedEvent {
    pub(crate) component: &'static str,
    pub(crate) about: ObjectReference,
    pub(crate) event: EventContent,
    pub(crate) at: WallTime,
}

/// Remembers recent events in order to aggregate, count and filter new ones.
#[derive(Debug)]
pub(crate) struct Correlator {
    similar: LruCache<Arc<str>, Similar>,
    counts: LruCache<Arc<str>, Counted>,
    spam: SpamFilter,
    /// The nanoseconds in the last name that was built from a timestamp. It keeps names unique if the clock does not
    /// advance.
    last_timestamp: i64,
}

/// The hashes of the recent distinct messages of one object, type and reason.
#[derive(Debug)]
struct Similar {
    messages: SmallVec<u64, DISTINCT_MESSAGES>,
    last: WallTime,
}

/// The state of one Event, which repetitions update.
#[derive(Debug, Default)]
struct Counted {
    name: String,
    /// The Event's `count`. Zero for a new entry.
    count: u32,
    first: WallTime,
    /// All its messages, if the Event accumulates them.
    accumulated: Option<Box<Messages>>,
    /// Whether the spam filter dropped the last write, so that the API server lacks the latest count and messages.
    was_filtered: bool,
}

/// The spam filter's token buckets, by object and event type.
#[derive(Debug)]
struct SpamFilter {
    buckets: LruCache<Arc<str>, Bucket>,
    clock: Clock,
}

impl Correlator {
    pub(crate) fn new(clock: Clock) -> Self {
        Self {
            similar: LruCache::sparse(CACHE_CAPACITY),
            counts: LruCache::sparse(CACHE_CAPACITY),
            spam: SpamFilter { buckets: LruCache::sparse(CACHE_CAPACITY), clock },
            last_timestamp: 0,
        }
    }

    /// Returns the Event to write for `batch`, or `None` if the spam filter drops it.
    pub(crate) fn correlate(&mut self, batch: Batch) -> Option<OutgoingEvent> {
        let combined = self.combine(&batch) || batch.distinct_messages.is_some();
        self.count(batch, combined)
    }

    /// Aggregation: returns whether there are enough similar events to combine them. Each message of a batch counts
    /// separately.
    fn combine(&mut self, batch: &Batch) -> bool {
        let recorded = &batch.recorded;
        let similar = self.similar.get_or_insert_mut(key(recorded, &[recorded.event.reason]), || Similar {
            messages: SmallVec::new(),
            last: batch.first,
        });
        if batch.first.signed_duration_since(similar.last) > SIMILARITY_GAP {
            similar.messages.clear();
        }
        similar.last = recorded.at;
        let mut has_many = false;
        for message in batch.messages().map(|message| hash(&message)) {
            if !similar.messages.contains(&message) {
                similar.messages.push(message);
            }
            if similar.messages.len() >= DISTINCT_MESSAGES {
                // Drop the oldest and keep nine, so that the next distinct message is the tenth again.
                similar.messages.remove(0);
                has_many = true;
            }
        }
        has_many
    }

    /// Counting: adds `batch` to its Event and returns that. The spam filter can drop the write, but the count is kept.
    fn count(&mut self, batch: Batch, combined: bool) -> Option<OutgoingEvent> {
        let (identity, new_name) = self.identify(&batch.recorded, combined);
        let counted = self.counts.get_or_insert_mut(identity, Counted::default);
        let is_for_scheduled_time = batch.recorded.event.due_minutes.is_some() && !combined;
        if is_for_scheduled_time || counted.ends_before(&batch) {
            *counted = Counted { name: new_name, first: batch.first, ..Counted::default() };
        }
        let is_repeated = counted.count > 0;
        counted.count = counted.count.saturating_add(batch.times);
        counted.was_filtered = !self.spam.allows(&batch.recorded);
        let RecordedEvent { component, about, event, at: last } = batch.recorded;
        let EventContent { event_type, reason, message, .. } = event;
        let text = counted.add_messages(message, batch.distinct_messages);
        if counted.was_filtered {
            return None;
        }
        let message = if combined { shortened(format!("{COMBINED}{text}"), MAX_MESSAGE_BYTES) } else { text };
        let (name, count, first) = (counted.name.clone(), counted.count, counted.first);
        Some(OutgoingEvent { name, component, about, event_type, reason, message, count, is_repeated, first, last })
    }

    /// Returns the key that repetitions of this event share, and the name to use if it is a new Event.
    fn identify(&mut self, recorded: &RecordedEvent, combined: bool) -> (Arc<str>, String) {
        let EventContent { reason, ref message, due_minutes, .. } = recorded.event;
        match due_minutes {
            _ if combined => self.with_timestamp_name(recorded, key(recorded, &["combined", reason])),
            Some(minutes) => {
                let name = name_for_scheduled_time(&recorded.about, reason, minutes);
                (key(recorded, &["once", reason, &minutes.to_string()]), name)
            }
            None => self
                .with_timestamp_name(recorded, key(recorded, &["single", &recorded.about.field_path, reason, message])),
        }
    }

    /// Returns `identity` with a name that is built from the event's timestamp. A hash of `identity` is added to the
    /// nanoseconds. It separates the events of two objects with the same name but different uids, even from two leaders
    /// whose clocks agree.
    fn with_timestamp_name(&mut self, recorded: &RecordedEvent, identity: Arc<str>) -> (Arc<str>, String) {
        let digits = i64::try_from(hash(&identity) % 1000).unwrap_or_default();
        let now = recorded.at.timestamp_nanos_opt().unwrap_or_default().saturating_add(digits);
        self.last_timestamp = now.max(self.last_timestamp.saturating_add(1));
        (identity, name_for_timestamp(&recorded.about.name, self.last_timestamp))
    }
}

impl Counted {
    /// Whether `batch` starts a new Event and leaves this one as it was last written. An Event whose last write was
    /// filtered always continues, so that its count and messages are not lost.
    fn ends_before(&self, batch: &Batch) -> bool {
        let is_over = match self.accumulated {
            Some(_) => batch.first.signed_duration_since(self.first) > ACCUMULATION_PERIOD,
            None => batch.distinct_messages.is_some(),
        };
        self.count == 0 || is_over && !self.was_filtered
    }

    /// Adds the new messages (`distinct_messages` if set, otherwise `message`), and returns the Event's text.
    fn add_messages(&mut self, message: String, distinct_messages: Option<Box<Messages>>) -> String {
        let Some(accumulated) = &mut self.accumulated else {
            self.accumulated = distinct_messages;
            return self.accumulated.as_ref().map_or(message, ToString::to_string);
        };
        match distinct_messages {
            Some(distinct_messages) => accumulated.append(*distinct_messages),
            None => accumulated.add(message),
        }
        accumulated.to_string()
    }
}

impl SpamFilter {
    /// Takes a token for the event's object and type, and returns whether there was one.
    fn allows(&mut self, recorded: &RecordedEvent) -> bool {
        // The refill period is in wall time, which a simulated clock may run faster than the bucket's monotonic time.
        let refill = self.clock.lasting(SPAM_REFILL);
        let bucket_suffix: &[&str] = if recorded.event.due_minutes.is_some() { &["instant"] } else { &[] };
        let bucket = self
            .buckets
            .get_or_insert_mut(key(recorded, bucket_suffix), || Bucket::new(&self.clock, SPAM_BURST, refill));
        bucket.take().is_ok()
    }
}

/// A cache key: the component, the object, the event type and `more`, joined by newlines, which names cannot contain.
fn key(recorded: &RecordedEvent, more: &[&str]) -> Arc<str> {
    let about = &recorded.about;
    let object = [
        recorded.component,
        &about.api_version,
        &about.kind,
        &about.namespace,
        &about.name,
        about.uid.as_str(),
        recorded.event.event_type.as_str(),
    ];
    let mut key = object.join("\n");
    for part in more {
        key.push('\n');
        key.push_str(part);
    }
    key.into()
}

pub(super) fn hash(value: &impl Hash) -> u64 {
    let mut hasher = FxHasher::default();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
pub(super) mod tests;
