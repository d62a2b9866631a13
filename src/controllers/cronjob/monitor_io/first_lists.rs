//! Measures the wait for the first lists of Pods and events, and enqueues the CronJobs whose notifications it has held.
//!
//! The monitor decides which CronJobs are held (`monitor/first_lists.rs`). They have no timer of their own.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::pods::Pods;
use crate::cache::FirstList;
use crate::clock::Clock;
use crate::model::ObjectKey;
use crate::monitor::FirstLists;

/// How long the first stage lasts, and how long a list may go without progress.
pub(super) const SHORT_WAIT: Duration = Duration::from_secs(15);
/// This ends before an alert of the previous leader expires, and before the alarm about held alerts.
const LONGEST_WAIT: Duration = Duration::from_secs(3 * 60);
const CHECK_EVERY: Duration = Duration::from_millis(100);

pub(in crate::controllers::cronjob) struct FirstListsWait {
    pods: Pods,
    clock: Clock,
    /// The last stage in which each CronJob is held.
    held: Mutex<BTreeMap<ObjectKey, FirstLists>>,
    has_held: Notify,
}

impl FirstListsWait {
    pub(super) fn new(pods: Pods, clock: Clock) -> Self {
        Self { pods, clock, held: Mutex::default(), has_held: Notify::new() }
    }

    /// The stage of the list that is awaited the longest.
    pub(super) fn stage(&self) -> FirstLists {
        let now = self.clock.mono();
        self.pods.first_lists().map(|list| stage_of(list, now)).min().unwrap_or(FirstLists::Over)
    }

    pub(super) async fn until_over(&self) {
        while self.stage() != FirstLists::Over {
            sleep(CHECK_EVERY).await;
        }
    }

    /// Has `cronjob` enqueued when the wait has passed `stage`. `None` withdraws an earlier request.
    pub(super) fn enqueue_after(&self, cronjob: &ObjectKey, stage: Option<FirstLists>) {
        let mut held = self.held.lock();
        if let Some(stage) = stage {
            held.insert(cronjob.clone(), stage);
            self.has_held.notify_one();
        } else {
            held.remove(cronjob);
        }
    }

    /// Passes each held CronJob to `enqueue` when its wait ends. Never returns.
    pub(super) async fn run(&self, enqueue: impl Fn(&ObjectKey)) {
        loop {
            self.has_held.notified().await;
            while !self.held.lock().is_empty() {
                sleep(CHECK_EVERY).await;
                self.take_released().iter().for_each(&enqueue);
            }
        }
    }

    fn take_released(&self) -> Vec<ObjectKey> {
        let (stage, mut released) = (self.stage(), Vec::new());
        self.held.lock().retain(|cronjob, held_through| {
            let is_held = stage <= *held_through;
            if !is_held {
                released.push(cronjob.clone());
            }
            is_held
        });
        released
    }

    pub(super) fn end_term(&self) {
        self.held.lock().clear();
    }
}

fn stage_of(list: FirstList, now: Instant) -> FirstLists {
    if now < list.demanded_at + SHORT_WAIT {
        FirstLists::Begun
    } else if now < list.progress_at + SHORT_WAIT && now < list.demanded_at + LONGEST_WAIT {
        FirstLists::Prolonged
    } else {
        FirstLists::Over
    }
}
