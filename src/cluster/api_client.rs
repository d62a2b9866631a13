//! The client for everything but watches: each request with a deadline, in a lane, repeated only where that is safe.
//!
//! Invariants
//! - A request that may have been applied is never sent twice, except a GET. Only an answer of 429 (the server did nothing)
//!   is followed by the same write again, after the wait that the server asks for.
//! - The deadline runs from the first time a request is sent and covers all its repetitions; waiting for the first slot does
//!   not count, since that wait is bounded by the deadlines of those in flight.
//! - Every way to fail is an [`ApiFailure`]; code 0 says that nobody knows whether the request was applied.
//! - With a gate ([`ApiClient::gated`]) nothing but a GET is sent while the gate is shut, and no write is waited for longer than the
//!   gate is known to stay open.
//! - A call may be dropped at any time: its slot comes back. What was sent before may still be applied.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use http::Method;
use kube::Client;
use tokio::sync::Mutex;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::api_request::ApiRequest;
use super::exchange::exchange;
use super::failure::{too_late, too_late_for_leader};
use super::lanes::{Lane, Lanes, Slot, Urgency, Verdict, due};
use super::limit::{Concurrency, Limit};
use super::metrics::{LaneMetrics, RequestMetrics};
use super::validity::Validity;
use super::window::{Permit, Window, WriteKind};
use crate::bucket::Bucket;
use crate::clock::Clock;
use crate::model::{ApiFailure, WallTime};

/// Wait before the first repetition when the server names none; it doubles from one to the next.
const DEFAULT_WAIT: Duration = Duration::from_secs(1);

/// From when on a wait for the rate limit is told.
const LONG_WAIT: Duration = Duration::from_secs(10);

const WARNED_AGAIN: Duration = Duration::from_secs(60);

/// Options of an [`ApiClient`].
#[derive(Clone, Debug, PartialEq)]
pub struct ApiClientOptions {
    /// Time from the first sending to the last byte of the answer, repetitions included.
    pub deadline: Duration,
    /// Repetitions at most, as in client-go.
    pub retries: u32,
    /// Bounds of the number of requests in flight.
    pub concurrency: Concurrency,
    /// Client-side rate limit (`--kube-api-qps`, `--kube-api-burst`); off by default, since the API server shares itself out
    /// by its own fairness rules.
    pub rate: Option<RateLimit>,
    /// Value of the metrics' label `host`.
    pub host: String,
}

impl Default for ApiClientOptions {
    fn default() -> Self {
        Self {
            deadline: Duration::from_secs(35),
            retries: 10,
            concurrency: Concurrency::default(),
            rate: None,
            host: String::new(),
        }
    }
}

/// A client-side rate limit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RateLimit {
    /// Requests a second in the long run; above zero.
    pub qps: f64,
    /// Requests at once.
    pub burst: u32,
}

/// A client of the API server. Cheap to clone; clones share lanes, limits and metrics.
#[derive(Clone)]
pub struct ApiClient {
    inner: Arc<Inner>,
}

struct Inner {
    client: Client,
    clock: Clock,
    window: Arc<Window>,
    lanes: Arc<Lanes>,
    rate: Option<Turnstile>,
    metrics: RequestMetrics,
    options: ApiClientOptions,
    /// How long writes may be sent; `None` for ever.
    gate: Option<Validity>,
}

impl ApiClient {
    /// A client over `client`, which must not repeat requests by itself.
    pub fn new(client: Client, clock: Clock, options: ApiClientOptions, metrics: RequestMetrics) -> Self {
        Self::gated(client, clock, options, metrics, None)
    }

    /// The same, whose writes pass `gate`.
    pub fn gated(
        client: Client,
        clock: Clock,
        options: ApiClientOptions,
        metrics: RequestMetrics,
        gate: Option<Validity>,
    ) -> Self {
        let lanes = Lanes::new(Limit::new(options.concurrency), metrics.lanes.clone());
        let rate = options.rate.map(|rate| Turnstile::new(&clock, rate));
        let window = Window::new(clock.clone(), metrics.lanes.clone());
        Self { inner: Arc::new(Inner { client, clock, window, lanes, rate, metrics, options, gate }) }
    }

    /// Sends `request` when its turn has come, and returns the body of the answer.
    ///
    /// # Errors
    /// What the server refused with, or code 0 when no complete answer came in time; a write before a shut gate is
    /// [withheld](ApiFailure::withheld).
    pub async fn send(&self, urgency: Urgency, request: ApiRequest) -> Result<Bytes, ApiFailure> {
        self.turn(&urgency, request.is_write()).await?.send(request).await
    }

    /// Waits for the turn of a request, which may be made only then: a herd has thousands that wait.
    ///
    /// # Errors
    /// A write before a shut gate is [withheld](ApiFailure::withheld).
    pub async fn turn<'a>(&'a self, urgency: &'a Urgency, is_write: bool) -> Result<Turn<'a>, ApiFailure> {
        self.turn_for(urgency, is_write, Terms::default()).await
    }

    /// For reads that must not affect other requests. They pass no lane and no rate limit, and have no deadline.
    pub(crate) fn unqueued(&self) -> &Client {
        &self.inner.client
    }

    /// Whether a webhook seems to hold up such writes in this namespace.
    pub(super) fn is_slow(&self, kind: WriteKind, namespace: &str) -> bool {
        self.inner.window.is_slow(kind, namespace)
    }

    /// Like [`Self::turn`], on these `terms`.
    pub(crate) async fn turn_for<'a>(
        &'a self,
        urgency: &'a Urgency,
        is_write: bool,
        terms: Terms,
    ) -> Result<Turn<'a>, ApiFailure> {
        // Also before the queue, so that what cannot be sent takes no slot from anybody.
        self.inner.pass_gate(is_write)?;
        let slot = self.inner.enter(urgency, terms).await;
        Ok(Turn { client: &self.inner, urgency, terms, slot })
    }
}

/// How a request waits, besides its [`Urgency`].
#[derive(Clone, Copy, Default)]
pub(crate) struct Terms {
    /// The write passes admission webhooks, and first waits for the write window.
    pub(crate) kind: Option<WriteKind>,
    /// From then on a run waits for the response.
    pub(crate) needed_at: Option<WallTime>,
}

/// The right to send one request now; given back when dropped.
pub struct Turn<'a> {
    client: &'a Inner,
    urgency: &'a Urgency,
    terms: Terms,
    slot: Admitted,
}

/// How long a status write or a deletion lets creates go first if no run needs it. Most bursts are over by then.
const LONGEST_WAIT: Duration = Duration::from_secs(60);

/// What one attempt holds while it is in flight.
type Admitted = (Slot, Option<Box<Permit>>);

impl<'a> Turn<'a> {
    /// Sends `request`, and returns the body of the answer.
    ///
    /// # Errors
    /// As [`ApiClient::send`].
    pub fn send(self, request: ApiRequest) -> BoxFuture<'a, Result<Bytes, ApiFailure>> {
        // On the heap, so that those who still wait are small.
        Box::pin(self.client.attempts(self.urgency, self.terms, request, self.slot))
    }
}

impl Inner {
    /// Sends until there is an answer to keep.
    async fn attempts(
        &self,
        urgency: &Urgency,
        terms: Terms,
        request: ApiRequest,
        slot: Admitted,
    ) -> Result<Bytes, ApiFailure> {
        let until = self.clock.mono() + self.options.deadline;
        let mut result = self.attempt(&request, slot, until).await;
        for attempt in 0..self.options.retries {
            let Err(failure) = &result else { break };
            let Some(wait) = wait_before_retry(&request.method, failure, attempt) else { break };
            if self.clock.mono() + wait >= until {
                break;
            }
            sleep(wait).await;
            let Ok(slot) = timeout_at(until, self.enter(urgency, terms)).await else { break };
            self.metrics.on_retry(failure.code, &request.method, &self.options.host);
            result = self.attempt(&request, slot, until).await;
        }
        result
    }

    /// Boxed, because thousands of requests wait in a burst, and each needs only one of the branches.
    async fn enter(&self, urgency: &Urgency, terms: Terms) -> Admitted {
        match urgency.lane {
            Lane::Status | Lane::Delete => Box::pin(self.enter_or_promote(urgency, terms)).await,
            _ => Box::pin(self.admit(urgency, terms.kind)).await,
        }
    }

    /// Moves a write to the create lane once a run needs it, or once it has waited for [`LONGEST_WAIT`].
    async fn enter_or_promote(&self, urgency: &Urgency, terms: Terms) -> Admitted {
        let patience = terms.needed_at.map_or(LONGEST_WAIT, |at| self.clock.until(at).min(LONGEST_WAIT));
        if !patience.is_zero()
            && let Ok(admitted) = timeout(patience, self.admit(urgency, terms.kind)).await
        {
            return admitted;
        }
        let due = urgency.due.or(terms.kind.map(|_| due::CLEANUP));
        self.admit(&Urgency { lane: Lane::Create, due, ..urgency.clone() }, terms.kind).await
    }

    /// Passes the write window, the lanes and the rate limit. Cancel safe.
    async fn admit(&self, urgency: &Urgency, kind: Option<WriteKind>) -> Admitted {
        // Boxed, because most requests need neither the window nor a rate limit.
        let permit = match kind {
            Some(kind) => Some(Box::new(Box::pin(self.window.enter(kind, urgency)).await)),
            None => None,
        };
        // Other namespaces wait for such a permit, so its holder must not wait for the backlog of its own.
        let is_scarce = permit.as_ref().is_some_and(|permit| permit.is_scarce());
        let first = is_scarce.then(|| Urgency { lane: Lane::Create, due: Some(due::FIRST), ..urgency.clone() });
        let urgency = first.as_ref().unwrap_or(urgency);
        let slot = self.lanes.enter(urgency).await;
        match &self.rate {
            Some(rate) => (Box::pin(rate.pass(urgency, slot)).await, permit),
            None => (slot, permit),
        }
    }

    /// Sends once; gives the slot back with what the answer says about the server's load.
    async fn attempt(
        &self,
        request: &ApiRequest,
        (slot, permit): Admitted,
        until: Instant,
    ) -> Result<Bytes, ApiFailure> {
        let begun = self.clock.mono();
        let shut_at = self.shut_at(request.is_write())?;
        let answer = self.answer(request, shut_at, until).await;
        let (verdict, code) = match &answer {
            Ok(Ok((code, _))) => (Verdict::Fine, *code),
            Ok(Err(failure)) => (verdict(failure.code), failure.code),
            Err(_late) => (Verdict::Unknown, 0),
        };
        slot.finish(verdict);
        let took = self.clock.mono().saturating_duration_since(begun);
        if let Some(permit) = permit {
            permit.finish(code, took);
        }
        self.metrics.on_attempt(code, &request.method, &self.options.host, took);
        answer.unwrap_or_else(|_late| Err(too_late(self.options.deadline))).map(|(_, body)| body)
    }

    /// The answer to `request`, waited for until the deadline, or until the gate shuts if that is sooner.
    async fn answer(
        &self,
        request: &ApiRequest,
        mut shut_at: Option<Instant>,
        until: Instant,
    ) -> Result<Result<(u16, Bytes), ApiFailure>, Elapsed> {
        let mut exchange = pin!(exchange(&self.client, request.to_http()));
        loop {
            let patience = shut_at.map_or(until, |shut_at| shut_at.min(until));
            let answer = timeout_at(patience, &mut exchange).await;
            if answer.is_ok() || patience == until {
                return answer;
            }
            // The lease may have been renewed meanwhile: a slow webhook must not keep a run from ever starting.
            match self.shut_at(request.is_write()) {
                Ok(later) if later > shut_at => shut_at = later,
                // Given up for our own sake: that says nothing of the server.
                _ => return Ok(Err(too_late_for_leader())),
            }
        }
    }

    /// Until when an answer is waited for that passes the gate now, if there is a limit.
    fn shut_at(&self, is_write: bool) -> Result<Option<Instant>, ApiFailure> {
        Ok(self.pass_gate(is_write)?.map(|left| self.clock.mono() + left))
    }

    /// How long a request may take that passes the gate now, if there is a limit.
    fn pass_gate(&self, is_write: bool) -> Result<Option<Duration>, ApiFailure> {
        match &self.gate {
            Some(gate) if is_write => gate.remaining().map(Some).ok_or_else(ApiFailure::withheld),
            _ => Ok(None),
        }
    }
}

/// What a rejection says about the load of the API server. A timeout usually comes from a webhook and concerns only
/// some writes, so the write window handles it.
fn verdict(code: u16) -> Verdict {
    match code {
        0 | 504 => Verdict::Unknown,
        429 | 503 => Verdict::Congested,
        _ => Verdict::Fine,
    }
}

/// How long to wait before the same request may be sent again; `None` when it must not be.
fn wait_before_retry(method: &Method, failure: &ApiFailure, attempt: u32) -> Option<Duration> {
    let doubling = DEFAULT_WAIT.saturating_mul(2u32.saturating_pow(attempt));
    let wait = failure.retry_after.unwrap_or(doubling);
    match failure.code {
        429 => Some(wait),
        0 if method == Method::GET => Some(wait),
        500.. if method == Method::GET && failure.retry_after.is_some() => Some(wait),
        _ => None,
    }
}

/// Lets requests that have a slot pass at the allowed rate. Nine of them wait for tokens at a time, eight in places kept for namespaces that
/// have few there. Without those a herd, or several, would pass the records of all others.
struct Turnstile {
    clock: Clock,
    places: Arc<Lanes>,
    tokens: Mutex<Tokens>,
}

struct Tokens {
    bucket: Bucket,
    /// When it was last told that they do not suffice.
    warned: Option<Instant>,
}

impl Turnstile {
    fn new(clock: &Clock, rate: RateLimit) -> Self {
        let period = Duration::try_from_secs_f64(1.0 / rate.qps).unwrap_or(Duration::ZERO);
        let places = Lanes::new(Limit::fixed(9).keeping(8), LaneMetrics::default());
        let bucket = Bucket::new(clock, rate.burst, period);
        Self { clock: clock.clone(), places, tokens: Mutex::new(Tokens { bucket, warned: None }) }
    }

    /// Gives `slot` back when it has a token.
    async fn pass(&self, urgency: &Urgency, slot: Slot) -> Slot {
        let begun = self.clock.mono();
        let _place = self.places.enter(urgency).await;
        let mut tokens = self.tokens.lock().await;
        while let Err(wait) = tokens.bucket.take() {
            sleep(wait).await;
        }
        tokens.warn_of(begun, self.clock.mono());
        slot
    }
}

impl Tokens {
    /// Tells once a minute, where a request has waited for long since `begun`, that the allowed rate is too low for what is due.
    fn warn_of(&mut self, begun: Instant, now: Instant) {
        let waited = now - begun;
        if waited >= LONG_WAIT && self.warned.is_none_or(|warned| now - warned >= WARNED_AGAIN) {
            self.warned = Some(now);
            let waited_s = waited.as_secs();
            tracing::warn!(waited_s, "requests are throttled by --kube-api-qps: runs start late, events may be lost");
        }
    }
}

#[cfg(test)]
mod tests;
