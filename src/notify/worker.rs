//! The loops that send requests: a `Worker` for each receiver, and one loop for the heartbeat.
//!
//! A worker takes batches from the shared state, sends them, reports the results, and backs off while they all fail.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::Notify;
use tokio::time::{sleep, sleep_until};
use tokio_util::sync::CancellationToken;

use super::faults::Faults;
use super::metrics::ReceiverMetrics;
use super::notifier::Shared;
use super::protocol::{Batch, Protocol};
use super::queue::FIRST_BACKOFF;
use super::state::{DeliveryOutcome, DropReason};
use super::text::PLAIN;
use super::{DeliveryError, HEARTBEAT, Request, Response};
use crate::util::bucket::Bucket;

/// A longer `Retry-After` is shortened to this.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(3600);
/// How often the URL of a receiver is read while it rejects notifications.
const ADDRESS_POLL: Duration = Duration::from_secs(5);

pub(super) struct Worker {
    /// The receiver's position in the configuration.
    pub(super) index: usize,
    pub(super) metrics: ReceiverMetrics,
    /// Signalled when the receiver's outbox has something new to send.
    pub(super) has_work: Arc<Notify>,
    /// Limits the rate of log lines about failed requests.
    pub(super) error_logs: Bucket,
}

impl Worker {
    /// Sends the receiver's notifications. Once `stop` is cancelled, it continues until nothing is ready to be sent or
    /// it would have to back off.
    pub(super) async fn run(&self, shared: &Shared, stop: &CancellationToken) {
        let mut random = StdRng::seed_from_u64(shared.seed.wrapping_add(self.index as u64));
        let mut backoff = FIRST_BACKOFF;
        let protocol = shared.message_context(self.index).receiver.kind.protocol();
        let mut address = None;
        loop {
            let is_watching = self.watch_address(shared, &mut address).await;
            let (term, (batches, next_at)) = shared.update(|state| (state.term, state.next(self.index)));
            if batches.is_empty() {
                let next_check = is_watching.then(|| shared.clock.mono() + ADDRESS_POLL);
                let next_at = next_at.into_iter().chain(next_check).min();
                tokio::select! {
                    biased;
                    () = self.has_work.notified() => continue,
                    () = stop.cancelled() => return,
                    Some(()) = async { sleep_until(next_at?).await; Some(()) } => continue,
                }
            }
            let outcomes = join_all(batches.into_iter().map(|batch| self.deliver(shared, batch, term))).await;
            let retry_after =
                |outcome: &DeliveryOutcome| if let DeliveryOutcome::Retry(after) = outcome { *after } else { None };
            let mut pause = outcomes.iter().filter_map(retry_after).max();
            let needs_backoff = |outcome: &DeliveryOutcome| match outcome {
                DeliveryOutcome::Retry(_) => true,
                DeliveryOutcome::RejectedForNow(_) => protocol.pacing().is_none(),
                DeliveryOutcome::Sent | DeliveryOutcome::Dropped(_) => false,
            };
            if outcomes.iter().all(needs_backoff) {
                pause = pause.max(Some(backoff.mul_f64(random.random_range(0.75..=1.0))));
                backoff = (backoff * 2).min(protocol.max_backoff());
            } else {
                backoff = FIRST_BACKOFF;
            }
            if let Some(pause) = pause {
                if stop.run_until_cancelled(sleep(pause)).await.is_none() {
                    return;
                }
            } else if let Some(pacing) = protocol.pacing() {
                let earliest = shared.clock.mono() + pacing.min_interval;
                stop.run_until_cancelled(sleep(pacing.interval)).await;
                if self.metrics.depth.get() > 0 {
                    sleep_until(earliest).await;
                }
            } else {
                tokio::task::yield_now().await;
            }
        }
    }

    /// While rejected notifications are kept, makes them due if the receiver's URL or token is no longer the `known`
    /// one. Returns whether to check that again.
    async fn watch_address(&self, shared: &Shared, known: &mut Option<u64>) -> bool {
        if !shared.update(|state| state.has_rejected(self.index)) {
            return false;
        }
        let Some(address) = shared.address_hash(self.index).await else { return false };
        if known.replace(address) != Some(address) {
            shared.update(|state| state.retry_rejected(self.index));
        }
        true
    }

    /// Sends one batch. The result is recorded only if the leadership `term` has not ended in the meantime.
    async fn deliver(&self, shared: &Shared, mut batch: Batch, term: u64) -> DeliveryOutcome {
        let context = shared.message_context(self.index);
        let request = match &mut batch {
            Batch::Single { notification, encode } => encode(notification, context),
            Batch::Digest { entries, encode } => {
                let (request, covered) = encode(entries, context);
                entries.truncate(covered);
                request
            }
            Batch::Alerts { updates, encode } => encode(updates, shared.clock.wall(), context),
        };
        let result = shared.send(request).await;
        if let Some(error) = error_text(&result) {
            self.metrics.errors.inc();
            if self.error_logs.take().is_ok() {
                tracing::warn!(receiver = %context.receiver.name, %error, "cannot deliver a notification");
            }
        }
        let outcome = classify(&result, context.receiver.kind.protocol());
        shared.update(|state| {
            if state.term == term {
                state.on_outcome(self.index, &batch, outcome);
                track_faults(shared, state.faults(self.index), &batch, &result, outcome);
            }
        });
        outcome
    }
}

fn track_faults(
    shared: &Shared,
    faults: &mut Faults,
    batch: &Batch,
    result: &Result<Response, DeliveryError>,
    outcome: DeliveryOutcome,
) {
    let Some(error) = error_text(result) else { return faults.on_accepted() };
    let Some(notification) = batch.first() else { return };
    match outcome {
        DeliveryOutcome::Retry(_) if matches!(result, Ok(Response { status: 429, .. })) => faults.on_rate_limited(),
        DeliveryOutcome::Retry(after) => {
            faults.on_failed(&error, after.unwrap_or_default(), notification, &shared.clock)
        }
        DeliveryOutcome::Dropped(DropReason::Rejected(status)) => {
            faults.on_rejected(status, ", so it was dropped", notification, shared.clock.wall());
        }
        DeliveryOutcome::RejectedForNow(status) => {
            let consequence = ". The incidents that are still open are announced once it works again";
            faults.on_rejected(status, consequence, notification, shared.clock.wall());
        }
        DeliveryOutcome::Sent | DeliveryOutcome::Dropped(_) => {}
    }
    shared.has_fault.notify_one();
}

pub(super) fn classify(result: &Result<Response, DeliveryError>, protocol: &dyn Protocol) -> DeliveryOutcome {
    let Ok(response) = result else { return DeliveryOutcome::Retry(None) };
    let retry_after = response.retry_after.map(|after| after.min(MAX_RETRY_AFTER));
    match response.status {
        _ if response.is_accepted() => DeliveryOutcome::Sent,
        429 => DeliveryOutcome::Retry(retry_after.or(Some(FIRST_BACKOFF))),
        408 | 500.. => DeliveryOutcome::Retry(retry_after),
        status if protocol.retries_status(status) => DeliveryOutcome::Retry(retry_after),
        status if response.is_success() || protocol.blames_message(response) => {
            DeliveryOutcome::Dropped(DropReason::Rejected(status))
        }
        status => DeliveryOutcome::RejectedForNow(status),
    }
}

/// Describes a failed request for the log. The response body is left out, because it may echo the request.
pub(super) fn error_text(result: &Result<Response, DeliveryError>) -> Option<String> {
    match result {
        Ok(response) if response.is_accepted() => None,
        Ok(response) if response.is_success() => Some("the monitor has no check with this URL".to_owned()),
        Ok(response) => Some(format!("HTTP status {}", response.status)),
        Err(error) => Some(error.to_string()),
    }
}

pub(super) fn heartbeat_request() -> Request {
    Request::new(HEARTBEAT, "", PLAIN, "cronjob-controller is reconciling.".to_owned())
}

/// Pings the heartbeat URL each time `Notifier::beat` marks a ping as due. A failed ping is not retried.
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
        if let Some(error) = error_text(&shared.send(heartbeat_request()).await) {
            failed.inc();
            tracing::warn!(%error, "cannot ping the heartbeat URL");
        } else {
            sent.inc();
        }
    }
}
