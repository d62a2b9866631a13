//! The API client for single requests. Watches and leader election do not use it.
//!
//! A request waits for a permit of its kind (`permits.rs`), for a slot within the overall limit (`slots.rs`) and for the
//! optional rate limit, in that order. Start reading at [`Pending::queue`].
//!
//! Invariants
//! - A write that may have been applied is never sent twice. A write is retried only after a 429 response, which means
//!   that the API server did not process it, and after the delay that the server asks for.
//! - The deadline starts when the request is first sent and covers all retries. The wait before that does not count,
//!   and only [`Ticket::send_by`] limits it.
//! - Every failure is an [`ApiFailure`]. Code 0 means that it is unknown whether the request was applied.
//! - A client with a write gate ([`ApiClient::on_connection`]) sends writes only while this process holds the leader Lease, and
//!   stops waiting for the response to a write when the gate closes.
//! - A [reconnect](Connection) ends the requests in flight with code 0, except for the creates of Pods.
//! - A request whose [`Ticket`] has a check is checked before each attempt, and is withdrawn if the check fails.
//! - Dropping a call at any point releases its permit and its slot. The API server may still apply a request that was
//!   already sent.

use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use http::Method;
use kube::Client;
use parking_lot::Mutex;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use super::api_request::ApiRequest;
use super::connection::Connection;
use super::exchange::exchange;
use super::failure::{lease_timeout_failure, reconnect_failure, timeout_failure};
use super::limit::{Concurrency, Limit};
use super::metrics::RequestMetrics;
use super::permits::{Permit, Permits, RequestKind};
use super::rate_limit::{RateLimit, RateLimiter};
use super::slots::{LoadSignal, OpenRequest, Slot, Slots};
use super::ticket::{Lane, Ticket};
use super::trace::RequestTrace;
use super::validity::Validity;
use crate::clock::Clock;
use crate::mask::Mask;
use crate::model::ApiFailure;
use crate::waits::Stage;

/// The delay before the first retry if the response has no `Retry-After`. It doubles with each retry.
const DEFAULT_WAIT: Duration = Duration::from_secs(1);

/// A request is never given up sooner than this. It is in real time, because the sandbox's clock can run much faster.
pub(crate) const SHORTEST_WAIT: Duration = Duration::from_millis(100);

/// The longest wait of a Job's deletion that has [`Ticket::send_by`], if its webhook is known to time out.
const SLOW_WEBHOOK_QUEUE_TIMEOUT: Duration = Duration::from_secs(1);

/// At the overall limit and the rate limit, a request that no run waits for counts as having arrived this much later.
const YIELD_FOR: Duration = Duration::from_secs(10);

/// A slower write is no progress of the [`Connection`], because a server that is far from etcd still stores writes.
const PROMPT_WRITE: Duration = Duration::from_secs(3);

/// Options of an [`ApiClient`].
#[derive(Clone, Debug, PartialEq)]
pub struct ApiClientOptions {
    /// The time allowed from first sending a request to the last byte of its response, including retries.
    pub deadline: Duration,
    /// The maximum number of retries. The default is client-go's.
    pub retries: u32,
    /// Bounds of the number of requests in flight.
    pub concurrency: Concurrency,
    /// The client-side rate limit (`--kube-api-qps`, `--kube-api-burst`). It is off by default, because API Priority
    /// and Fairness already divides the API server's capacity among its clients.
    pub rate: Option<RateLimit>,
    /// The value of the `host` label in the request metrics.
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

/// A client of the API server. Cheap to clone; clones share the queue, limits and metrics.
#[derive(Clone)]
pub struct ApiClient {
    inner: Arc<Inner>,
}

struct Inner {
    client: Client,
    connection: Connection,
    clock: Clock,
    permits: Arc<Permits>,
    slots: Arc<Slots>,
    rate: Option<RateLimiter>,
    metrics: RequestMetrics,
    options: ApiClientOptions,
    /// The write gate, which is open while this process holds the leader Lease. `None` allows writes at any time.
    gate: Option<Validity>,
    stop: OnceLock<CancellationToken>,
    /// The administrator's patterns, for the messages of failures.
    mask: OnceLock<Mask>,
}

impl ApiClient {
    /// Wraps `client`, which must not retry requests itself.
    pub fn new(client: Client, clock: Clock, options: ApiClientOptions, metrics: RequestMetrics) -> Self {
        Self::on_connection(client, Connection::default(), clock, options, metrics, None)
    }

    /// Like [`Self::new`], for a `client` whose `connection` the leader checks. It sends writes only while `gate` is open,
    /// that is, while this process is the leader.
    pub(crate) fn on_connection(
        client: Client,
        connection: Connection,
        clock: Clock,
        options: ApiClientOptions,
        metrics: RequestMetrics,
        gate: Option<Validity>,
    ) -> Self {
        let slots = Slots::new(Limit::new(options.concurrency), metrics.lanes.clone());
        let rate = options.rate.map(|rate| RateLimiter::new(&clock, rate));
        let permits = Permits::new(clock.clone(), metrics.lanes.clone());
        let (stop, mask) = (OnceLock::new(), OnceLock::new());
        let inner = Inner { client, connection, clock, permits, slots, rate, metrics, options, gate, stop, mask };
        Self { inner: Arc::new(inner) }
    }

    /// Applies the patterns of `mask` to the message of each failure, besides the built-in rules.
    pub(crate) fn mask_with(&self, mask: Mask) {
        self.inner.mask.get_or_init(|| mask);
    }

    /// See [`Self::mask_with`].
    pub(crate) fn mask(&self) -> &Mask {
        self.inner.mask.get_or_init(Mask::default)
    }

    /// Sets the token that asks this process to stop.
    pub(crate) fn stop_with(&self, stop: CancellationToken) {
        self.inner.stop.get_or_init(|| stop);
    }

    /// Whether this process is stopping. It then leaves new work to the next leader.
    pub(crate) fn is_stopping(&self) -> bool {
        self.inner.stop.get().is_some_and(CancellationToken::is_cancelled)
    }

    /// Waits in the queue, sends `request` and returns the response body.
    ///
    /// # Errors
    /// The API server's error status, or code 0 if no complete response arrived in time. While the write gate is
    /// closed, a write is not sent and fails as [withheld](ApiFailure::withheld).
    pub async fn submit(&self, ticket: &Ticket<'_>, request: ApiRequest) -> Result<Bytes, ApiFailure> {
        let sending = self.begin(ticket.clone(), None).queue(request.is_write()).await?.send(request);
        sending.await
    }

    /// The underlying client, for reads that must not delay other requests. They bypass the queue and the rate limit,
    /// and have no deadline.
    pub(crate) fn unqueued(&self) -> &Client {
        &self.inner.client
    }

    /// Records a wait that has taken place outside this client.
    pub(crate) fn on_wait(&self, stage: Stage, waited: Duration) {
        self.inner.metrics.on_wait(stage, waited);
    }

    /// Begins a request. It is boxed, because the futures of a reconcile pass it on by value.
    pub(super) fn begin<'a>(&'a self, ticket: Ticket<'a>, handover: Option<&'a Handover>) -> Box<Pending<'a>> {
        let client = &*self.inner;
        let trace = RequestTrace::new(&client.clock, &client.metrics, &ticket);
        let open = client.slots.open_request(&ticket.namespace);
        Box::new(Pending { client, ticket, handover, trace, _open: open })
    }
}

/// A request from its beginning until it has its response or is dropped.
pub(super) struct Pending<'a> {
    client: &'a Inner,
    pub(super) ticket: Ticket<'a>,
    handover: Option<&'a Handover>,
    pub(super) trace: RequestTrace<'a>,
    _open: OpenRequest,
}

impl<'a> Pending<'a> {
    /// Waits in the queue until the request may be sent. The caller can build it afterwards, which saves memory when
    /// thousands of requests wait in a burst.
    pub(super) async fn queue(self: Box<Self>, is_write: bool) -> Result<Turn<'a>, ApiFailure> {
        let Self { client, ticket, handover, trace, .. } = &*self;
        // The gate is checked before queueing too, so that a write that cannot be sent does not occupy a slot.
        client.pass_gate(is_write)?;
        let handed_over = handover.and_then(|handover| handover.take_for(ticket));
        let slot = match (handed_over, client.queue_timeout(ticket)) {
            (Some(permit), _) => (Box::pin(client.pass_limits(ticket, trace)).await, permit),
            (None, None) => client.enter(ticket, trace).await,
            (None, Some(limit)) => {
                Box::pin(timeout(limit, client.enter(ticket, trace))).await.map_err(|_| ApiFailure::withdrawn())?
            }
        };
        Ok(Turn { pending: self, slot })
    }
}

/// A permit to send one request now. Dropping it releases the slot.
pub struct Turn<'a> {
    pending: Box<Pending<'a>>,
    slot: Admitted,
}

/// What one attempt holds while it is in flight.
type Admitted = (Slot, Box<Permit>);

/// Carries the permit of a request that [precedes a create](Ticket::precedes_create) to the next request of the same
/// reconcile. If that is not the create, or there is none, the permit is released.
#[derive(Default)]
pub(crate) struct Handover(Mutex<Option<Box<Permit>>>);

impl Handover {
    fn take_for(&self, ticket: &Ticket<'_>) -> Option<Box<Permit>> {
        let permit = self.0.lock().take()?;
        (ticket.kind() == permit.kind && !ticket.precedes_create).then_some(permit)
    }
}

impl<'a> Turn<'a> {
    /// Sends `request` and returns the response body.
    ///
    /// # Errors
    /// The same as [`ApiClient::send`].
    pub fn send(self, request: ApiRequest) -> BoxFuture<'a, Result<Bytes, ApiFailure>> {
        // Boxed, so that the futures of the requests that are still queued stay small.
        Box::pin(self.pending.client.send_with_retries(self.pending, request, self.slot))
    }
}

impl Inner {
    /// Sends `request`, and retries it while that is safe and the deadline allows it. Returns the last result.
    async fn send_with_retries(
        &self,
        pending: Box<Pending<'_>>,
        request: ApiRequest,
        slot: Admitted,
    ) -> Result<Bytes, ApiFailure> {
        let deadline = self.clock.mono() + self.options.deadline;
        let mut result = self.attempt(&request, &pending, slot, deadline).await;
        for attempt in 0..self.options.retries {
            let Err(failure) = &result else { break };
            let Some(wait) = wait_before_retry(&request.method, failure, attempt) else { break };
            if self.clock.mono() + wait >= deadline {
                break;
            }
            pending.trace.enter(Stage::Retry);
            sleep(wait).await;
            let Ok(slot) = timeout_at(deadline, self.enter(&pending.ticket, &pending.trace)).await else { break };
            self.metrics.on_retry(failure.code, &request.method, &self.options.host);
            result = self.attempt(&request, &pending, slot, deadline).await;
        }
        if let (Err(failure), Some(mask)) = (&mut result, self.mask.get()) {
            failure.message.set_mask(mask);
        }
        result
    }

    /// How long the request may be queued before it is withdrawn.
    fn queue_timeout(&self, ticket: &Ticket<'_>) -> Option<Duration> {
        let limit = self.clock.until(ticket.send_by?).max(SHORTEST_WAIT);
        match ticket.kind() {
            kind @ RequestKind::DeleteJob(_) if self.permits.is_slow(kind, &ticket.namespace) => {
                Some(limit.min(SLOW_WEBHOOK_QUEUE_TIMEOUT))
            }
            _ => Some(limit),
        }
    }

    /// Waits until the request may be sent. Cancel safe. The steps are boxed, because thousands of requests wait in a
    /// burst and each is in only one of them.
    async fn enter(&self, ticket: &Ticket<'_>, trace: &RequestTrace<'_>) -> Admitted {
        trace.enter(match ticket.kind() {
            RequestKind::Read | RequestKind::ReportRead => Stage::ReadLimit,
            _ => Stage::WriteWindow,
        });
        let permit = Box::new(Box::pin(self.permits.acquire(ticket)).await);
        (Box::pin(self.pass_limits(ticket, trace)).await, permit)
    }

    /// Passes the overall limit and the rate limit. Cancel safe.
    async fn pass_limits(&self, ticket: &Ticket<'_>, trace: &RequestTrace<'_>) -> Slot {
        let arrived = self.clock.mono() + if ticket.lane == Lane::Create { Duration::ZERO } else { YIELD_FOR };
        trace.enter(Stage::Lane);
        let slot = self.slots.enter_as_of(ticket, Some(arrived)).await;
        // A request that is about to be withdrawn takes no token.
        if let Some(rate) = &self.rate
            && ticket.stands()
        {
            trace.enter(Stage::RateLimit);
            Box::pin(rate.throttle(ticket, arrived)).await;
        }
        slot
    }

    /// Sends the request once. Then releases the slot and the permit, reporting what the response shows about the API
    /// server's load.
    async fn attempt(
        &self,
        request: &ApiRequest,
        Pending { ticket, handover, trace, .. }: &Pending<'_>,
        (slot, permit): Admitted,
        deadline: Instant,
    ) -> Result<Bytes, ApiFailure> {
        let begun = self.clock.mono();
        let gate_closes_at = self.gate_deadline(request.is_write())?;
        if !ticket.stands() {
            return Err(ApiFailure::withdrawn());
        }
        trace.on_sent(&request.uri);
        let response = self.await_response(request, ticket.kind(), gate_closes_at, deadline).await;
        let (signal, code) = match &response {
            Ok(Ok((code, _))) => (LoadSignal::Fine, *code),
            Ok(Err(failure)) => (load_signal(failure.code), failure.code),
            Err(_elapsed) => (LoadSignal::Unknown, 0),
        };
        trace.on_response(code);
        let took = self.clock.mono().saturating_duration_since(begun);
        slot.finish(signal);
        if !ticket.precedes_create {
            permit.finish(code, took);
        } else if let (Some(handover), Ok(Ok(_))) = (handover, &response) {
            *handover.0.lock() = Some(permit);
        }
        self.metrics.on_attempt(code, &request.method, &self.options.host, took);
        response.unwrap_or_else(|_elapsed| Err(timeout_failure(self.options.deadline))).map(|(_, body)| body)
    }

    /// Sends `request` and waits for its response until `deadline`, or until the write gate closes if that is earlier.
    /// The outer error means that the deadline has passed.
    async fn await_response(
        &self,
        request: &ApiRequest,
        kind: RequestKind,
        mut gate_closes_at: Option<Instant>,
        deadline: Instant,
    ) -> Result<Result<(u16, Bytes), ApiFailure>, Elapsed> {
        let mut exchange = pin!(self.exchange(request, kind));
        loop {
            let wait_until = gate_closes_at.map_or(deadline, |gate_closes_at| gate_closes_at.min(deadline));
            let response = timeout_at(wait_until, &mut exchange).await;
            if response.is_ok() || wait_until == deadline {
                return response;
            }
            // If the Lease was renewed in the meantime, keep waiting. Otherwise a slow webhook could prevent a run from
            // ever starting.
            match self.gate_deadline(request.is_write()) {
                Ok(later) if later > gate_closes_at => gate_closes_at = later,
                // The gate has closed. This is unrelated to the API server's deadline, so it is not reported as
                // `Elapsed`.
                _ => return Ok(Err(lease_timeout_failure())),
            }
        }
    }

    /// Sends `request` over the current connection, and records a promptly stored write as that connection's progress.
    async fn exchange(&self, request: &ApiRequest, kind: RequestKind) -> Result<(u16, Bytes), ApiFailure> {
        // The server may still store a request that is given up. A Pod has a generated name, so the retry of its create
        // would be a second Pod. Every other write has a name or a precondition, and can be repeated.
        let may_give_up = kind != RequestKind::CreatePod;
        let reconnect = self.connection.next_reconnect();
        let sent = self.clock.mono();
        let response = tokio::select! {
            biased;
            response = exchange(&self.client, request.to_http()) => response?,
            () = reconnect, if may_give_up => return Err(reconnect_failure()),
        };
        // An access review is a POST that stores nothing, and is sent as a read.
        let is_stored = request.is_write() && kind != RequestKind::Read;
        let now = self.clock.mono();
        if is_stored && now.saturating_duration_since(sent) < PROMPT_WRITE {
            self.connection.on_progress(now);
        }
        Ok(response)
    }

    /// When the write gate will close unless the Lease is renewed. Otherwise like [`Self::pass_gate`].
    fn gate_deadline(&self, is_write: bool) -> Result<Option<Instant>, ApiFailure> {
        Ok(self.pass_gate(is_write)?.map(|left| self.clock.mono() + left))
    }

    /// How much longer the write gate stays open, or `None` for a read or a client without a gate. Fails if the gate is
    /// closed.
    fn pass_gate(&self, is_write: bool) -> Result<Option<Duration>, ApiFailure> {
        match &self.gate {
            Some(gate) if is_write => gate.remaining().map(Some).ok_or_else(ApiFailure::withheld),
            _ => Ok(None),
        }
    }
}

/// What an error status shows about the load of the API server. A timeout usually comes from a webhook and affects only
/// some writes, so their permits handle it.
fn load_signal(code: u16) -> LoadSignal {
    match code {
        0 | 504 => LoadSignal::Unknown,
        429 | 503 => LoadSignal::Congested,
        _ => LoadSignal::Fine,
    }
}

/// The delay before a failed request is retried, or `None` if it must not be retried.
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

#[cfg(test)]
mod tests;
