//! The event recorder, which writes core/v1 Events in the background without ever delaying a reconcile.
//!
//! Controllers call [`EventRecorder::record`], and one [`EventTask`] does the rest; start reading at
//! [`EventTask::run`]. An event passes through these stages:
//!
//! 1. `budget.rs` optionally limits the rate of Normal events.
//! 2. `backlog.rs` queues the event, and merges it with similar ones that are still queued.
//! 3. `correlate.rs` aggregates, counts and filters events as client-go does.
//! 4. `write.rs` creates or patches the Event, with retries.
//!
//! Invariants
//! - [`EventRecorder::record`] never blocks or fails. An event is dropped and counted if the queue is full, or
//!   once it has waited for ten minutes.
//! - One task correlates all events of the process before they are written, those of each namespace in the order in
//!   which they were recorded.
//! - Events with the same object, type and reason are merged in the backlog only if they have to wait there.
//! - Events have only a few permits of the API client.
//! - Namespaces take turns. Several whose writes hang can delay the others until their first responses.
//!
//! `docs/adr/0021-own-event-recorder.md` explains why this uses core/v1 instead of events.k8s.io and kube's recorder.

mod backlog;
mod budget;
mod correlate;
mod messages;
mod wire;
mod write;

use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use self::backlog::Backlog;
use self::budget::Budget;
use self::correlate::{Correlator, RecordedEvent};
use self::write::{RETRY_DELAY, Writer};
use super::api_client::ApiClient;
use super::limit::Limit;
use super::metrics::{EventMetrics, LaneMetrics};
use super::slots::{Slot, Slots};
use super::ticket::{Lane, Ticket};
use crate::clock::Clock;
use crate::model::{EventContent, EventType, LONGEST_MESSAGE_BYTES, ObjectReference, shortened};

/// Under lasting overload events fall ever further behind. Without this limit, they would take more memory than the caches.
const LONGEST_WAIT: TimeDelta = TimeDelta::minutes(10);

/// Options of the recorder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventOptions {
    /// The capacity of the queue. It must hold the events of a whole burst, because they are written more slowly than its
    /// runs start. Unused capacity takes no memory.
    pub queue: usize,
    /// How many events may have left the backlog and wait for their first attempt. An eighth of this is reserved for
    /// namespaces with few events. Further events stay in the backlog, where similar ones are merged.
    pub ready: usize,
    /// How many events the writer may hold at a time, including those that wait for a retry.
    pub under_way: usize,
    /// How many writes are passed to the API client at a time. As many again are reserved for namespaces with few writes.
    /// The client's permits for events decide how many of them are in flight.
    pub concurrency: usize,
    /// How long the remaining events may take to be written at shutdown.
    pub flush: Duration,
    /// The seed for the random delay before an event's first retry.
    pub seed: u64,
}

impl EventOptions {
    /// The default options.
    pub fn new(seed: u64) -> Self {
        Self { queue: 65_536, ready: 200, under_way: 1000, concurrency: 8, flush: Duration::from_secs(5), seed }
    }
}

/// Records Kubernetes Events. Cheap to clone; clones feed the same task.
#[derive(Clone, Debug)]
pub struct EventRecorder {
    queue: mpsc::Sender<RecordedEvent>,
    clock: Clock,
    metrics: EventMetrics,
    budget: Option<Arc<Budget>>,
}

impl EventRecorder {
    /// Makes the recorder drop the Normal events that exceed a [`Budget`].
    pub(crate) fn with_budget(self) -> Self {
        Self { budget: Some(Arc::new(Budget::new(&self.clock))), ..self }
    }

    /// Queues `event`, with the current time, for the object `about`. `component` becomes `source.component`.
    pub fn record(&self, component: &'static str, about: ObjectReference, mut event: EventContent) {
        self.metrics.recorded.inc();
        // An event for one scheduled time explains why a run did not start, so it is exempt from the budget.
        let is_routine = event.event_type == EventType::Normal && event.due_minutes.is_none();
        if is_routine && self.budget.as_ref().is_some_and(|budget| !budget.take(&about.namespace)) {
            self.metrics.dropped_budget.inc();
            return;
        }
        // An API error can quote megabytes of the rejected object. Truncate before queueing, because thousands of
        // events may wait and no more than this is ever written.
        event.message = shortened(event.message, LONGEST_MESSAGE_BYTES);
        let recorded = RecordedEvent { component, about, event, at: self.clock.wall() };
        if let Err(error) = self.queue.try_send(recorded) {
            self.metrics.dropped_full.inc();
            let recorded = error.into_inner();
            let EventContent { reason, ref message, .. } = recorded.event;
            tracing::warn!(
                object = %recorded.about.name,
                reason,
                message,
                "event dropped: the queue is full or shut down"
            );
        }
    }
}

/// The background task that writes the events of all clones of an [`EventRecorder`].
pub struct EventTask {
    queue: mpsc::Receiver<RecordedEvent>,
    backlog: Backlog,
    client: ApiClient,
    correlator: Correlator,
    rng: StdRng,
    options: EventOptions,
    metrics: EventMetrics,
}

/// Creates a recorder and its task, which the caller must run.
pub fn event_recorder(
    client: ApiClient,
    clock: Clock,
    options: EventOptions,
    metrics: EventMetrics,
) -> (EventRecorder, EventTask) {
    let (send, receive) = mpsc::channel(options.queue.max(1));
    let recorder = EventRecorder { queue: send, clock: clock.clone(), metrics: metrics.clone(), budget: None };
    let task = EventTask {
        queue: receive,
        backlog: Backlog::default(),
        client,
        correlator: Correlator::new(clock),
        rng: StdRng::seed_from_u64(options.seed),
        options,
        metrics,
    };
    (recorder, task)
}

impl EventTask {
    /// Writes events until `stop` is cancelled or all recorders are dropped. Then tries each remaining event once,
    /// within [`EventOptions::flush`].
    pub async fn run(mut self, stop: CancellationToken) {
        let mut writer = Writer::new(self.client.clone(), self.metrics.clone(), self.options.concurrency, stop.clone());
        let permits = Slots::new(Limit::fixed(self.options.ready), LaneMetrics::default());
        // An event needs a permit to leave the backlog. Each namespace with a backlog requests one permit at a time, so
        // that no namespace waits behind the backlog of another.
        let mut permit_requests = FuturesUnordered::<BoxFuture<'static, (Arc<str>, Slot)>>::new();
        loop {
            let may_write = writer.len() < self.options.under_way;
            let has_capacity = self.backlog.len() < self.options.queue;
            tokio::select! {
                // Drain the backlog before receiving more, so that events are merged only when permits run out.
                biased;
                () = stop.cancelled() => break,
                () = writer.finish_one() => {}
                Some((namespace, permit)) = permit_requests.next(), if may_write => {
                    self.write_next(&namespace, Some(permit), &mut writer);
                    self.rank_by_backlog(&namespace, &permits, &writer);
                    if self.backlog.has(&namespace) {
                        permit_requests.push(request_permit(permits.clone(), namespace));
                    }
                }
                recorded = self.queue.recv(), if has_capacity => match recorded {
                    Some(recorded) => {
                        let namespace = Arc::from(&*recorded.about.namespace);
                        if let Some(namespace) = self.enqueue(recorded) {
                            permit_requests.push(request_permit(permits.clone(), namespace));
                        }
                        self.rank_by_backlog(&namespace, &permits, &writer);
                    }
                    None => break,
                },
            }
        }
        let flush = self.options.flush;
        if timeout(flush, self.flush(&mut writer)).await.is_err() {
            tracing::warn!(left = writer.len(), "events lost at shutdown");
        }
    }

    /// Adds an event to the backlog, and drops those of its namespace that have waited for [`LONGEST_WAIT`]. Returns the
    /// namespace if it had no backlog before.
    fn enqueue(&mut self, recorded: RecordedEvent) -> Option<Arc<str>> {
        let (namespace, oldest_kept) = (recorded.about.namespace.clone(), recorded.at - LONGEST_WAIT);
        let new_namespace = self.backlog.push(recorded);
        while let Some(batch) = self.backlog.pop_older(&namespace, oldest_kept) {
            self.metrics.dropped_full.inc_by(batch.times.into());
            let RecordedEvent { about, event: EventContent { reason, message, .. }, .. } = batch.recorded;
            tracing::warn!(object = %about.name, reason, message, "event dropped: it has waited for ten minutes");
        }
        new_namespace
    }

    /// Lets the namespaces with the smallest backlog have the reserved permits and slots. Otherwise each event of a quiet
    /// namespace would wait for a round of all busy ones at each step.
    fn rank_by_backlog(&self, namespace: &Arc<str>, permits: &Slots, writer: &Writer) {
        let batches = self.backlog.len_of(namespace);
        permits.set_open_requests(namespace, batches);
        writer.slots().set_open_requests(namespace, batches);
    }

    async fn flush(&mut self, writer: &mut Writer) {
        self.queue.close();
        while let Some(recorded) = self.queue.recv().await {
            self.backlog.push(recorded);
            if writer.len() < self.options.ready {
                self.write_any(writer);
            }
        }
        while self.backlog.len() > 0 {
            self.write_any(writer);
        }
        while writer.len() > 0 {
            writer.finish_one().await;
        }
    }

    fn write_any(&mut self, writer: &mut Writer) {
        if let Some(namespace) = self.backlog.any_namespace() {
            self.write_next(&namespace, None, writer);
        }
    }

    /// Correlates the oldest batch of `namespace` and passes it to the writer, unless the spam filter drops it.
    fn write_next(&mut self, namespace: &str, permit: Option<Slot>, writer: &mut Writer) {
        let Some(batch) = self.backlog.pop(namespace) else { return };
        match self.correlator.correlate(batch) {
            Some(event) => writer.submit(event, RETRY_DELAY.mul_f64(self.rng.random::<f64>()), permit),
            None => {
                self.metrics.dropped_spam.inc();
            }
        }
    }
}

/// Waits for the permit that lets one more event of `namespace` leave the backlog.
fn request_permit(permits: Arc<Slots>, namespace: Arc<str>) -> BoxFuture<'static, (Arc<str>, Slot)> {
    Box::pin(async move {
        let permit = permits.enter(&Ticket::new("write event", namespace.clone(), Lane::Event)).await;
        (namespace, permit)
    })
}

#[cfg(test)]
mod tests;
