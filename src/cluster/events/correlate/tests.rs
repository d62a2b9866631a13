//! Tests of the event correlator: aggregation of similar events, counting of repeated ones, the spam filter and Event
//! names.

use chrono::TimeZone;
use tokio::time::advance;

use super::*;
use crate::model::EventType;

/// A correlator and its clock.
struct Rig {
    clock: Clock,
    correlator: Correlator,
}

impl Rig {
    fn new() -> Self {
        let clock = Clock::starting_at(chrono::Utc.with_ymd_and_hms(2026, 3, 8, 12, 0, 0).unwrap());
        Self { correlator: Correlator::new(clock.clone()), clock }
    }

    fn record(&mut self, recorded: RecordedEvent) -> Option<OutgoingEvent> {
        let at = self.clock.wall();
        self.correlator.correlate(RecordedEvent { at, ..recorded }.into())
    }

    /// Correlates a batch that was merged in the backlog, with one message for each of `numbers`.
    fn record_batch(&mut self, numbers: std::ops::Range<usize>) -> Option<OutgoingEvent> {
        let (at, times) = (self.clock.wall(), numbers.len() as u32);
        let mut messages = numbers.map(|i| format!("pod {i}"));
        let first = recorded("train", "Made", &messages.next().unwrap());
        let mut distinct_messages = Messages::from(first.event.message.clone());
        messages.for_each(|message| distinct_messages.add(message));
        self.correlator.correlate(Batch {
            times,
            distinct_messages: Some(distinct_messages.into()),
            ..RecordedEvent { at, ..first }.into()
        })
    }

    /// Records the event `times` times, a second apart, and returns the last result.
    async fn repeat(&mut self, recorded: &RecordedEvent, times: usize) -> Option<OutgoingEvent> {
        for _ in 1..times {
            drop(self.record(recorded.clone()));
            advance(Duration::from_secs(1)).await;
        }
        self.record(recorded.clone())
    }
}

pub(crate) fn recorded(object: &str, reason: &'static str, message: &str) -> RecordedEvent {
    let about =
        ObjectReference { kind: "CronJob".into(), namespace: "ns".into(), name: object.into(), ..Default::default() };
    let event = EventContent { event_type: EventType::Normal, reason, message: message.to_owned(), due_minutes: None };
    RecordedEvent { component: "test", about, event, at: WallTime::UNIX_EPOCH }
}

/// An event for the scheduled time `minutes`, in Unix minutes.
pub(crate) fn for_scheduled_time(minutes: i64, message: &str) -> RecordedEvent {
    let mut recorded = recorded("train", "MissSchedule", message);
    recorded.event.due_minutes = Some(minutes);
    recorded
}

#[tokio::test(start_paused = true)]
async fn a_repeated_event_is_the_first_one_with_a_higher_count() {
    let mut rig = Rig::new();
    let first = rig.record(recorded("train", "Killing", "x")).unwrap();
    advance(Duration::from_secs(60)).await;
    let second = rig.record(recorded("train", "Killing", "x")).unwrap();
    assert_eq!((first.count, second.count), (1, 2));
    assert_eq!((second.name, second.first), (first.name, first.first));
    assert_eq!(second.last - second.first, TimeDelta::seconds(60));
}

#[tokio::test(start_paused = true)]
async fn eleven_identical_events_are_counted_and_not_combined() {
    let event = Rig::new().repeat(&recorded("train", "Killing", "x"), 11).await.unwrap();
    assert_eq!((event.count, event.message.as_str()), (11, "x"));
}

#[tokio::test(start_paused = true)]
async fn the_26th_event_of_an_object_is_dropped_and_a_later_one_carries_the_full_count() {
    let mut rig = Rig::new();
    assert_eq!(rig.repeat(&recorded("train", "Killing", "x"), 26).await, None);
    assert_eq!(rig.record(recorded("train", "Other", "other")), None, "the reason makes no difference");
    assert!(rig.record(for_scheduled_time(1, "missed")).is_some(), "events for a scheduled time have their own bucket");
    advance(Duration::from_secs(301)).await;
    assert_eq!(rig.record(recorded("train", "Killing", "x")).unwrap().count, 27);
}

#[tokio::test(start_paused = true)]
async fn the_spam_filter_is_separate_for_each_object_and_type() {
    let mut rig = Rig::new();
    assert_eq!(rig.repeat(&recorded("train", "Killing", "x"), 26).await, None);
    assert!(rig.record(recorded("other", "Killing", "x")).is_some());
    let mut warning = recorded("train", "Killing", "x");
    warning.event.event_type = EventType::Warning;
    assert!(rig.record(warning).is_some());
}

#[tokio::test(start_paused = true)]
async fn thirty_different_objects_pass() {
    let mut rig = Rig::new();
    for i in 0..30 {
        assert_eq!(rig.record(recorded(&format!("train-{i}"), "Killing", "x")).unwrap().count, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn the_tenth_similar_message_is_a_combined_event_and_the_eleventh_its_repetition() {
    let mut rig = Rig::new();
    for i in 1..10 {
        let event = rig.record(recorded("train", "Killing", &format!("message {i}"))).unwrap();
        assert_eq!((event.count, event.message), (1, format!("message {i}")));
    }
    let tenth = rig.record(recorded("train", "Killing", "message 10")).unwrap();
    assert_eq!((tenth.count, tenth.message.as_str()), (1, "(combined from similar events): message 10"));
    let eleventh = rig.record(recorded("train", "Killing", "message 11")).unwrap();
    assert_eq!((eleventh.count, eleventh.message.as_str()), (2, "(combined from similar events): message 11"));
    assert_eq!(eleventh.name, tenth.name);
}

#[tokio::test(start_paused = true)]
async fn a_batch_is_one_event_with_a_count_and_is_combined_only_if_its_messages_differ() {
    let mut rig = Rig::new();
    let same = rig.correlator.correlate(Batch { times: 3, ..recorded("train", "Made", "x").into() }).unwrap();
    assert_eq!((same.count, same.is_repeated, same.message.as_str()), (3, false, "x"));
    let combined = rig.record_batch(0..2).unwrap();
    assert_eq!((combined.count, combined.is_repeated), (2, false));
    assert_eq!(combined.message, "(combined from similar events): pod 0; pod 1");
}

#[tokio::test(start_paused = true)]
async fn messages_after_a_batch_are_appended_to_its_text_without_duplicates() {
    let mut rig = Rig::new();
    let first = rig.record_batch(0..8).unwrap();
    let second = rig.record_batch(6..11).unwrap();
    let third = rig.record(recorded("train", "Made", "pod 11")).unwrap();
    let listed = (0..12).map(|i| format!("pod {i}")).collect::<Vec<_>>().join("; ");
    assert_eq!(third.message, format!("{COMBINED}{listed}"));
    assert_eq!((third.count, third.is_repeated), (14, true));
    assert!(first.name == second.name && second.name == third.name);
}

#[tokio::test(start_paused = true)]
async fn a_batch_does_not_overwrite_the_combined_event_of_single_messages() {
    let mut rig = Rig::new();
    for i in 0..11 {
        rig.record(recorded("train", "Made", &format!("single {i}"))).unwrap();
    }
    let batch = rig.record_batch(0..2).unwrap();
    assert_eq!((batch.count, batch.is_repeated), (2, false));
}

#[tokio::test(start_paused = true)]
async fn messages_that_the_spam_filter_dropped_appear_in_the_next_write_however_late() {
    let mut rig = Rig::new();
    rig.record_batch(0..2).unwrap();
    rig.repeat(&recorded("train", "Other", "x"), 24).await.unwrap();
    assert_eq!(rig.record_batch(2..4), None);
    advance(Duration::from_secs(3600)).await;
    let late = rig.record_batch(4..6).unwrap();
    assert_eq!(late.message, format!("{COMBINED}pod 0; pod 1; pod 2; pod 3; pod 4; pod 5"));
    assert_eq!((late.count, late.is_repeated), (6, true));
    assert_eq!(rig.record_batch(6..8).unwrap().count, 2, "the old Event is complete and too old to accumulate");
}

#[tokio::test(start_paused = true)]
async fn an_event_accumulates_for_ten_minutes_and_then_shows_the_newest_message_again() {
    let mut rig = Rig::new();
    let batch = rig.record_batch(0..10).unwrap();
    for i in 10..20 {
        advance(Duration::from_secs(60)).await;
        assert_eq!(rig.record(recorded("train", "Made", &format!("pod {i}"))).unwrap().name, batch.name);
    }
    for i in 20..22 {
        advance(Duration::from_secs(60)).await;
        let later = rig.record(recorded("train", "Made", &format!("pod {i}"))).unwrap();
        assert_eq!((later.message, later.count), (format!("{COMBINED}pod {i}"), i - 19));
    }
}

#[tokio::test(start_paused = true)]
async fn similar_messages_far_apart_are_not_combined() {
    let mut rig = Rig::new();
    for i in 0..20 {
        let event = rig.record(recorded("train", "Killing", &format!("message {i}"))).unwrap();
        assert_eq!(event.message, format!("message {i}"));
        advance(Duration::from_secs(601)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn another_field_path_is_another_event() {
    let mut rig = Rig::new();
    let mut other = recorded("train", "Killing", "x");
    other.about.field_path = "spec.containers{two}".into();
    rig.record(recorded("train", "Killing", "x")).unwrap();
    assert_eq!(rig.record(other).unwrap().count, 1);
}

#[tokio::test(start_paused = true)]
async fn an_event_for_a_scheduled_time_keeps_its_name_and_a_count_of_one() {
    let mut rig = Rig::new();
    for message in ["missed", "missed, with another message"] {
        let event = rig.record(for_scheduled_time(100, message)).unwrap();
        assert_eq!((&*event.name, event.count, event.is_repeated), ("train.missschedule.100", 1, false), "{message}");
    }
    assert_eq!(rig.record(for_scheduled_time(101, "missed")).unwrap().name, "train.missschedule.101");
}

#[tokio::test(start_paused = true)]
async fn many_misses_with_different_messages_are_combined_too() {
    let mut rig = Rig::new();
    for i in 1..10 {
        rig.record(for_scheduled_time(i, &format!("missed {i}"))).unwrap();
    }
    let tenth = rig.record(for_scheduled_time(10, "missed 10")).unwrap();
    assert!(tenth.message.starts_with("(combined"));
    assert!(!tenth.name.starts_with("train.missschedule"));
}

#[tokio::test(start_paused = true)]
async fn events_with_the_same_timestamp_have_different_names() {
    let mut rig = Rig::new();
    let names = ["a", "b", "c"].map(|message| rig.record(recorded("train", "R", message)).unwrap().name);
    assert!(names[0] != names[1] && names[1] != names[2]);
}

#[tokio::test(start_paused = true)]
async fn the_caches_are_bounded() {
    let mut rig = Rig::new();
    for i in 0..5000 {
        rig.record(recorded(&format!("train-{i}"), "Killing", "x")).unwrap();
    }
    let correlator = &rig.correlator;
    assert_eq!((correlator.similar.len(), correlator.counts.len(), correlator.spam.buckets.len()), (4096, 4096, 4096));
}

#[tokio::test(start_paused = true)]
async fn objects_with_different_uids_get_different_event_names_at_the_same_timestamp() {
    let names = ["first", "second"].map(|uid| {
        let mut recorded = recorded("train", "SuccessfulCreate", "Created job train-29540000");
        recorded.about.uid = uid.into();
        Rig::new().record(recorded).unwrap().name
    });
    assert_ne!(names[0], names[1]);
}
