//! Writes Events to the API server, concurrently and with retries.
//!
//! Invariants
//! - Each Event has at most one write in progress. Of the updates that arrive meanwhile, only the newest is kept.
//! - A failing write blocks no other, because it releases its slot while it waits for a retry.
//! - An event releases its backlog permit when its first attempt begins, so that the next event can leave the backlog.
//! - Some slots are reserved, so that a few namespaces whose events are slow do not block the events of the others.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::wire::OutgoingEvent;
use crate::cluster::ApiRequest;
use crate::cluster::api_client::ApiClient;
use crate::cluster::limit::Limit;
use crate::cluster::metrics::{EventMetrics, LaneMetrics};
use crate::cluster::slots::{Slot, Slots};
use crate::cluster::ticket::{Lane, Ticket};
use crate::model::{ApiFailure, ClusterText};

/// The number of attempts while the API server is unavailable, as in client-go.
const MAX_ATTEMPTS: u32 = 12;
/// The delay between attempts. The first delay is a random fraction of it.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(10);

/// Namespace and name of an event.
type EventId = (Box<str>, String);

/// Runs the writes of Events.
pub(super) struct Writer {
    context: WriteContext,
    /// Each Event that is being written, with the update to write next, if there is one.
    events: BTreeMap<EventId, Option<Write>>,
    running: FuturesUnordered<BoxFuture<'static, EventId>>,
}

/// The state that all writes share.
#[derive(Clone)]
struct WriteContext {
    client: ApiClient,
    metrics: EventMetrics,
    /// Limits the concurrent attempts. A free slot goes to the namespace with the fewest in flight.
    slots: Arc<Slots>,
    stop: CancellationToken,
}

/// The write of one Event, including its retries.
struct Write {
    event: OutgoingEvent,
    first_wait: Duration,
    /// The permit with which the event left the backlog. It is held until the first attempt begins.
    permit: Option<Slot>,
}

impl Writer {
    pub(super) fn new(client: ApiClient, metrics: EventMetrics, concurrency: usize, stop: CancellationToken) -> Self {
        let slots = Slots::new(Limit::fixed(2 * concurrency).with_reserved(concurrency), LaneMetrics::default());
        let context = WriteContext { client, metrics, slots, stop };
        Self { context, events: BTreeMap::new(), running: FuturesUnordered::new() }
    }

    /// The number of Events that are being written or wait for a retry.
    pub(super) fn len(&self) -> usize {
        self.events.len()
    }

    /// The slots that limit the concurrent attempts.
    pub(super) fn slots(&self) -> &Slots {
        &self.context.slots
    }

    /// Starts writing `event`, or queues it behind the running write of the same Event. `first_wait` is the delay
    /// before the first retry.
    pub(super) fn submit(&mut self, event: OutgoingEvent, first_wait: Duration, permit: Option<Slot>) {
        let id = (event.namespace().into(), event.name.clone());
        let write = Write { event, first_wait, permit };
        match self.events.get_mut(&id) {
            Some(next) => *next = Some(write),
            None => self.start(id, write),
        }
    }

    /// Drives the writes until one ends, and starts the update that was queued behind it. Never returns if no write is
    /// running.
    pub(super) async fn finish_one(&mut self) {
        match self.running.next().await {
            Some(id) => {
                if let Some(next) = self.events.remove(&id).flatten() {
                    self.start(id, next);
                }
            }
            None => std::future::pending().await,
        }
    }

    fn start(&mut self, id: EventId, write: Write) {
        self.events.insert(id.clone(), None);
        let context = self.context.clone();
        self.running.push(Box::pin(async move {
            write.run(&context).await;
            id
        }));
    }
}

impl Write {
    /// Retries until the write succeeds, fails permanently or runs out of attempts, or until shutdown.
    async fn run(mut self, context: &WriteContext) {
        let mut wait = self.first_wait;
        for attempt in 1..=MAX_ATTEMPTS {
            let last = attempt == MAX_ATTEMPTS || context.stop.is_cancelled();
            match self.try_once(context).await {
                Ok(()) => return,
                Err(failure) if is_transient(&failure) && !last => {
                    let OutgoingEvent { about, reason, .. } = &self.event;
                    tracing::debug!(object = %about.name, reason, error = %failure, "event not written yet");
                    wait = wait.max(failure.retry_after.unwrap_or_default());
                }
                Err(failure) => {
                    let OutgoingEvent { about, reason, .. } = &self.event;
                    context.metrics.failed.inc();
                    tracing::warn!(
                        namespace = %about.namespace,
                        object = %about.name,
                        reason,
                        error = %failure,
                        "event lost"
                    );
                    return;
                }
            }
            // A shutdown cuts the delay short, and allows one more attempt.
            context.stop.run_until_cancelled(sleep(wait)).await;
            wait = RETRY_DELAY;
        }
    }

    async fn try_once(&mut self, context: &WriteContext) -> Result<(), ApiFailure> {
        let _slot = context.slots.enter(&self.ticket()).await;
        self.permit = None;
        if self.event.is_repeated {
            match self.send(context, self.event.patch()).await {
                // The Event has expired or was never created, so create it.
                Err(failure) if failure.is_not_found() => {}
                result => return result,
            }
        }
        match self.send(context, self.event.post()).await {
            // An earlier attempt whose response was lost, or another leader, has created it.
            Err(failure) if failure.is_already_exists() => Ok(()),
            result => result,
        }
    }

    async fn send(&self, context: &WriteContext, request: Result<ApiRequest, http::Error>) -> Result<(), ApiFailure> {
        let request = request.map_err(|e| ApiFailure {
            code: 400,
            reason: "BadRequest".into(),
            message: ClusterText::own_words(e.to_string()),
            ..ApiFailure::default()
        })?;
        context.client.submit(&self.ticket(), request).await.map(|_body| ())
    }

    fn ticket(&self) -> Ticket<'static> {
        Ticket::new("write event", self.event.namespace().into(), Lane::Event)
    }
}

/// Whether a failure is worth a retry: the request was not sent, got no response, or got a 5xx with `Retry-After`.
/// Repeating a write that was applied is harmless, because the name is fixed and the count is absolute.
fn is_transient(failure: &ApiFailure) -> bool {
    failure.code == 0 || failure.code >= 500 && failure.retry_after.is_some()
}
