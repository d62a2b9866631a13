//! [`RequestTrace`], which times the waits of one request and reports them when it ends, however it ends.
//!
//! Neither a body nor the message of an error is logged here, because the API server quotes values in those.

use std::sync::Arc;

use http::Uri;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::metrics::RequestMetrics;
use super::ticket::{Lane, Ticket};
use crate::clock::Clock;
use crate::waits::{Progress, Stage, Waits};

pub(super) struct RequestTrace<'a> {
    clock: &'a Clock,
    metrics: &'a RequestMetrics,
    purpose: &'static str,
    lane: Lane,
    reconcile: Option<Arc<Progress>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The current stage, and when it began.
    stage: Option<(Stage, Instant)>,
    waits: Waits,
    /// Set once the request is sent.
    uri: Option<Box<Uri>>,
    /// The HTTP status of the last attempt, or 0 if no response arrived.
    code: Option<u16>,
}

impl<'a> RequestTrace<'a> {
    pub(super) fn new(clock: &'a Clock, metrics: &'a RequestMetrics, ticket: &Ticket<'_>) -> Self {
        let (purpose, lane) = (ticket.purpose, ticket.lane);
        Self { clock, metrics, purpose, lane, reconcile: Progress::current(), state: Mutex::default() }
    }

    /// Ends the current stage and begins `stage`.
    pub(super) fn enter(&self, stage: Stage) {
        let now = self.clock.mono();
        self.leave(now);
        self.state.lock().stage = Some((stage, now));
        if let Some(reconcile) = &self.reconcile {
            reconcile.on_entered(stage);
        }
    }

    fn leave(&self, now: Instant) {
        let mut state = self.state.lock();
        let Some((stage, since)) = state.stage.take() else { return };
        let waited = now.saturating_duration_since(since);
        state.waits.add(stage, waited);
        if let Some(reconcile) = &self.reconcile {
            reconcile.on_left(stage, waited, now);
        }
    }

    pub(super) fn on_sent(&self, uri: &Uri) {
        self.enter(Stage::Response);
        let mut state = self.state.lock();
        (state.uri, state.code) = (Some(Box::new(uri.clone())), None);
    }

    pub(super) fn on_response(&self, code: u16) {
        self.state.lock().code = Some(code);
    }
}

impl Drop for RequestTrace<'_> {
    fn drop(&mut self) {
        self.leave(self.clock.mono());
        let State { waits, uri, code, .. } = &*self.state.get_mut();
        // Events have few permits by design, and nothing waits for them.
        if self.lane != Lane::Event {
            for stage in Stage::ALL {
                if let Some(waited) = waits.get(stage) {
                    self.metrics.on_wait(stage, waited);
                }
            }
        }
        let result = match (uri, code) {
            (None, _) => "not sent",
            (_, None) => "cancelled",
            (_, Some(0)) => "no response",
            (_, Some(200..300)) => "ok",
            (_, Some(_)) => "error",
        };
        tracing::debug!(
            purpose = self.purpose,
            path = uri.as_deref().map(Uri::path),
            result,
            code = code.filter(|code| *code != 0),
            read_limit_s = waits.field(Stage::ReadLimit),
            write_window_s = waits.field(Stage::WriteWindow),
            lane_s = waits.field(Stage::Lane),
            rate_limit_s = waits.field(Stage::RateLimit),
            response_s = waits.field(Stage::Response),
            retry_s = waits.field(Stage::Retry),
            "request ended"
        );
    }
}
