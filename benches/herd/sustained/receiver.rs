//! A receiver of CloudEvents that counts the notifications of our controller. Only one CronJob of a benchmark fails, so
//! each notification about another is an alarm, or the end of one.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use cronjob_controller::clock::Clock;
use cronjob_controller::model::WallTime;
use dashmap::DashSet;
use serde_json::Value;

use super::super::webhook::Webhook;
use super::ledger::FAILING;

/// How many notifications of each count are printed.
const PRINTED: usize = 3;

pub(super) struct Receiver {
    pub(super) webhook: Webhook,
    received: Arc<AtomicUsize>,
    failure_at: Arc<OnceLock<WallTime>>,
    /// The CronJobs that any alarm has named.
    named: Arc<DashSet<String>>,
}

impl Receiver {
    pub(super) async fn start() -> anyhow::Result<Self> {
        let received = Arc::new(AtomicUsize::new(0));
        let counter = received.clone();
        let failure_at = Arc::new(OnceLock::new());
        let first_failure = failure_at.clone();
        let named = Arc::new(DashSet::new());
        let names = named.clone();
        let count = move |event: Value| {
            if is_expected_failure(&event) {
                first_failure.get_or_init(|| Clock::system().wall());
                return;
            }
            let is_notice = event["data"]["cronJob"].is_null();
            if !is_notice {
                names.insert(event["subject"].to_string());
            }
            if counter.fetch_add(1, Ordering::Relaxed) < PRINTED || is_notice {
                eprintln!("alarm: {event}");
            }
        };
        Ok(Self { webhook: Webhook::start(count).await?, received, failure_at, named })
    }

    pub(super) fn failure_received_at(&self) -> Option<WallTime> {
        self.failure_at.get().copied()
    }

    /// The number of alarms since the last call.
    pub(super) fn take(&self) -> usize {
        if !self.named.is_empty() {
            eprintln!("the alarms have named {} CronJobs so far", self.named.len());
        }
        self.received.swap(0, Ordering::Relaxed)
    }
}

fn is_expected_failure(event: &Value) -> bool {
    let is_about_failing = event["subject"].as_str().is_some_and(|subject| subject.starts_with(FAILING));
    is_about_failing && event["type"] == "dev.cronjob-controller.run.failed"
}
