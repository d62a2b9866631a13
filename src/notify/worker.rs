//! The loops that send: one for each receiver, and one for the heartbeat.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::Notify;
use tokio::time::{sleep, sleep_until};
use tokio_util::sync::CancellationToken;

use super::metrics::ReceiverMetrics;
use super::notifier::Shared;
use super::queue::{FIRST_BACKOFF, MAX_BACKOFF};
use super::state::{Batch, DropReason, Outcome};
use super::text::PLAIN;
use super::{DeliveryError, HEARTBEAT, ReceiverType, Request, Response};
use super::{alertmanager, cloudevents, healthchecks, slack};
use crate::bucket::Bucket;

const MAX_RETRY_AFTER: Duration = Duration::from_secs(3600);
/// What arrives in this time after a Slack message is merged into the next.
const DIGEST_INTERVAL: Duration = Duration::from_secs(20);

pub(super) struct Worker {
    pub(super) index: usize,
    pub(super) metrics: ReceiverMetrics,
    pub(super) wake: Arc<Notify>,
    pub(super) error_logs: Bucket,
}

impl Worker {
    /// After `stop`, it goes on until the queue is empty or the receiver needs a pause.
    pub(super) async fn run(&self, shared: &Shared, stop: &CancellationToken) {
        let mut random = StdRng::seed_from_u64(shared.seed.wrapping_add(self.index as u64));
        let mut backoff = FIRST_BACKOFF;
        let kind = shared.audience(self.index).receiver.kind;
        let is_chat = kind == ReceiverType::Slack;
        // Where a request has one notification, the queue backs off for each, and this only limits the rate.
        let longest_backoff = if is_chat || kind == ReceiverType::Alertmanager { MAX_BACKOFF } else { FIRST_BACKOFF };
        loop {
            let (term, (batches, ask_at)) = shared.update(|state| (state.term, state.next(self.index)));
            if batches.is_empty() {
                tokio::select! {
                    biased;
                    () = self.wake.notified() => continue,
                    () = stop.cancelled() => return,
                    Some(()) = async { sleep_until(ask_at?).await; Some(()) } => continue,
                }
            }
            let outcomes = join_all(batches.into_iter().map(|batch| self.deliver(shared, batch, term))).await;
            let asked = |outcome: &Outcome| if let Outcome::Retry(after) = outcome { *after } else { None };
            let mut pause = outcomes.iter().filter_map(asked).max();
            if outcomes.iter().all(|outcome| matches!(outcome, Outcome::Retry(_))) {
                pause = pause.max(Some(backoff.mul_f64(random.random_range(0.75..=1.0))));
                backoff = (backoff * 2).min(longest_backoff);
            } else {
                backoff = FIRST_BACKOFF;
            }
            if let Some(pause) = pause {
                if stop.run_until_cancelled(sleep(pause)).await.is_none() {
                    return;
                }
            } else if is_chat {
                // Slack allows one message per second, also at shutdown.
                let earliest = shared.clock.mono() + Duration::from_secs(1);
                stop.run_until_cancelled(sleep(DIGEST_INTERVAL)).await;
                if self.metrics.depth.get() > 0 {
                    sleep_until(earliest).await;
                }
            } else {
                tokio::task::yield_now().await;
            }
        }
    }

    async fn deliver(&self, shared: &Shared, mut batch: Batch, term: u64) -> Outcome {
        let audience = shared.audience(self.index);
        let request = match &mut batch {
            Batch::Digest(waiting) => {
                let (request, covered) = slack::digest(waiting, audience);
                waiting.truncate(covered);
                request
            }
            Batch::Event(notification) => cloudevents::event(notification, audience),
            Batch::CheckIn(notification) => healthchecks::check_in(notification, audience),
            Batch::Alerts(updates) => alertmanager::alerts(updates, shared.clock.wall(), audience),
        };
        let result = shared.send(request).await;
        if let Some(error) = failure(&result) {
            self.metrics.errors.inc();
            if self.error_logs.take().is_ok() {
                tracing::warn!(receiver = %audience.receiver.name, %error, "cannot deliver a notification");
            }
        }
        let outcome = outcome(&result, audience.receiver.kind);
        shared.update(|state| {
            if state.term == term {
                state.on_outcome(self.index, &batch, outcome);
            }
        });
        outcome
    }
}

fn outcome(result: &Result<Response, DeliveryError>, kind: ReceiverType) -> Outcome {
    let Ok(response) = result else { return Outcome::Retry(None) };
    let retry_after = response.retry_after.map(|after| after.min(MAX_RETRY_AFTER));
    match response.status {
        _ if response.is_success() => Outcome::Sent,
        429 => Outcome::Retry(retry_after.or(Some(FIRST_BACKOFF))),
        408 | 500.. => Outcome::Retry(retry_after),
        // A Knative sink responds so while it is not ready or is busy.
        404 | 409 if kind == ReceiverType::CloudEvents => Outcome::Retry(retry_after),
        status => Outcome::Dropped(DropReason::Rejected(status)),
    }
}

/// Leaves out the body, which may repeat the request.
fn failure(result: &Result<Response, DeliveryError>) -> Option<String> {
    match result {
        Ok(response) => (!response.is_success()).then(|| format!("HTTP status {}", response.status)),
        Err(error) => Some(error.to_string()),
    }
}

pub(super) fn ping() -> Request {
    Request::new(HEARTBEAT, "", PLAIN, "cronjob-controller is reconciling.".to_owned())
}

pub(super) async fn heartbeat(shared: &Shared) {
    if shared.config.heartbeat.is_none() {
        return;
    }
    let (sent, failed) = (shared.metrics.heartbeats("sent"), shared.metrics.heartbeats("failed"));
    loop {
        shared.heartbeat.notified().await;
        if !shared.update(|state| std::mem::take(&mut state.heartbeat_due)) {
            continue;
        }
        if let Some(error) = failure(&shared.send(ping()).await) {
            failed.inc();
            tracing::warn!(%error, "cannot ping the heartbeat URL");
        } else {
            sent.inc();
        }
    }
}
