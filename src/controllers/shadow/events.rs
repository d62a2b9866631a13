//! Delivers watch events to the shadow actors. The real controller's actors only need to know that something has
//! changed, but these get every event, in order.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::actor::ShadowReconciler;
use crate::cluster::{Change, Store};
use crate::engine::{Supervisor, Wake};
use crate::model::{Job, ObjectKey, WallTime};
use crate::plan::CronJobObject;

/// The most events that can wait for one actor. Beyond that the oldest are dropped, and the actor starts again from the
/// caches.
const MAX_QUEUED_EVENTS: usize = 1024;

/// A watch event about a CronJob or one of its Jobs.
#[derive(Clone, Debug)]
pub(super) enum WatchEvent {
    /// The CronJob was in the initial list, or its calendar has changed.
    Listed,
    /// The CronJob was created or updated.
    CronJob { old: Option<Arc<CronJobObject>>, new: Arc<CronJobObject> },
    /// The CronJob was deleted.
    Gone,
    /// A Job whose controller has the CronJob's name was created or updated.
    Job(Arc<Job>),
    /// Such a Job was deleted.
    JobGone(Arc<Job>),
    /// CronJobs or Jobs were listed again, so earlier events may have been missed.
    Relisted,
}

/// The mailbox of one actor: the numbered events that it has not processed yet.
#[derive(Default)]
pub(super) struct EventMailbox {
    events: VecDeque<(u64, ReceivedEvent)>,
    /// The number of the next event.
    next: u64,
    /// All events with a lower number have been processed. The actor sets this at the end of a reconcile, so that an
    /// aborted reconcile loses no events.
    processed: Arc<AtomicU64>,
    /// The number of the newest event that was dropped unprocessed.
    dropped: Option<u64>,
}

/// An event, and when the watch delivered it.
#[derive(Clone, Debug)]
pub(super) struct ReceivedEvent {
    pub(super) event: WatchEvent,
    pub(super) at: WallTime,
}

/// The events that one reconcile processes.
pub(super) struct EventBatch {
    pub(super) events: Vec<ReceivedEvent>,
    /// Whether earlier events were dropped.
    pub(super) incomplete: bool,
    /// The number of the first event after this batch.
    end: u64,
    processed: Arc<AtomicU64>,
}

impl EventBatch {
    /// Marks the events as processed, so that the mailbox can drop them.
    pub(super) fn done(&self) {
        self.processed.store(self.end, Ordering::Release);
    }
}

impl EventMailbox {
    pub(super) fn put(&mut self, event: WatchEvent, at: WallTime) {
        let processed = self.processed.load(Ordering::Acquire);
        while self.events.front().is_some_and(|(number, _)| *number < processed) {
            self.events.pop_front();
        }
        if self.events.len() >= MAX_QUEUED_EVENTS {
            self.dropped = self.events.pop_front().map(|(number, _)| number).or(self.dropped);
        }
        self.events.push_back((self.next, ReceivedEvent { event, at }));
        self.next += 1;
    }

    pub(super) fn collect(&self) -> EventBatch {
        let processed = self.processed.load(Ordering::Acquire);
        let unprocessed = self.events.iter().filter(|(number, _)| *number >= processed);
        EventBatch {
            events: unprocessed.map(|(_, received)| received.clone()).collect(),
            incomplete: self.dropped.is_some_and(|dropped| dropped >= processed),
            end: self.next,
            processed: self.processed.clone(),
        }
    }
}

/// Sends the events of the CronJob watch and the Job watch to the actors.
#[derive(Clone)]
pub(super) struct WatchHandler {
    pub(super) supervisor: Supervisor<ShadowReconciler>,
    pub(super) cronjobs: Store<CronJobObject>,
}

impl WatchHandler {
    pub(super) fn on_cronjob(&self, change: Change<CronJobObject>) {
        let (key, event) = match change {
            Change::Relisted => return self.on_relisted(),
            Change::Synced | Change::Unreadable { .. } | Change::UnreadableGone { .. } => return,
            Change::Applied { new, initial: true, .. } => (new.key.clone(), WatchEvent::Listed),
            Change::Applied { old, new, .. } => (new.key.clone(), WatchEvent::CronJob { old, new }),
            Change::Deleted { last } => (last.key.clone(), WatchEvent::Gone),
        };
        self.supervisor.send(key, event);
    }

    /// Jobs in the initial list cause no event, because a new actor reads them from the cache.
    pub(super) fn on_job(&self, change: Change<Job>) {
        match change {
            Change::Relisted => self.on_relisted(),
            Change::Synced
            | Change::Unreadable { .. }
            | Change::UnreadableGone { .. }
            | Change::Applied { initial: true, .. } => {}
            Change::Applied { old, new, .. } => {
                if let Some(old) = old.filter(|old| old.controller != new.controller) {
                    self.send_to_owner(&old, WatchEvent::Job(new.clone()));
                }
                self.send_to_owner(&new, WatchEvent::Job(new.clone()));
            }
            Change::Deleted { last } => self.send_to_owner(&last, WatchEvent::JobGone(last.clone())),
        }
    }

    /// It is unknown whose events were missed, so every CronJob gets the message.
    fn on_relisted(&self) {
        for cronjob in self.cronjobs.list() {
            self.supervisor.send(cronjob.key.clone(), WatchEvent::Relisted);
        }
    }

    /// Sends `event` to the CronJob that the controller reference of `job` names. The uid is not compared, because
    /// Kubernetes' controller does not compare it either.
    fn send_to_owner(&self, job: &Job, event: WatchEvent) {
        let Some(owner) = &job.controller else { return };
        let key = ObjectKey::new(job.key.namespace.clone(), &*owner.name);
        if self.cronjobs.get(&key).is_some() {
            self.supervisor.send(key, event);
        }
    }
}

/// The priority with which an event enqueues its CronJob.
pub(super) fn urgency_of(event: &WatchEvent) -> Wake {
    match event {
        WatchEvent::Listed | WatchEvent::Relisted => Wake::Listed,
        WatchEvent::CronJob { .. } | WatchEvent::Gone | WatchEvent::Job(_) | WatchEvent::JobGone(_) => Wake::Now,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mailbox_keeps_events_until_they_are_processed() {
        let (mut mailbox, at) = (EventMailbox::default(), WallTime::UNIX_EPOCH);
        mailbox.put(WatchEvent::Gone, at);
        mailbox.put(WatchEvent::Gone, at);
        let lost = mailbox.collect();
        assert_eq!((lost.events.len(), lost.incomplete), (2, false));
        drop(lost);
        let batch = mailbox.collect();
        mailbox.put(WatchEvent::Gone, at);
        batch.done();
        assert_eq!(mailbox.collect().events.len(), 1);
        mailbox.put(WatchEvent::Gone, at);
        assert_eq!(mailbox.events.len(), 2, "processed events are dropped");
    }

    #[test]
    fn a_mailbox_is_bounded_and_reports_dropped_events() {
        let (mut mailbox, at) = (EventMailbox::default(), WallTime::UNIX_EPOCH);
        (0..=MAX_QUEUED_EVENTS).for_each(|_| mailbox.put(WatchEvent::Gone, at));
        let batch = mailbox.collect();
        assert_eq!((batch.events.len(), batch.incomplete), (MAX_QUEUED_EVENTS, true));
        batch.done();
        assert!(!mailbox.collect().incomplete);
    }
}
