//! The event recorder: says what happened to an object as core/v1 Events, and is never in the way of a run.
//!
//! Invariants
//! - [`EventRecorder::record`] neither waits nor fails: a full queue drops the event and counts it.
//! - One task correlates all events of a process, those of a namespace in the order in which they were recorded; only then are they written.
//! - An event is written as it was said, unless so many wait that those about one object with one reason are written as one.
//! - Events travel in the last lane of the API client.
//! - Events of one namespace, however many and however slow, do not keep those of another from being written.
//!
//! core/v1 rather than events.k8s.io, and not kube's recorder: `docs/adr/0021-own-event-recorder.md`.

mod backlog;
mod budget;
mod correlate;
mod messages;
mod wire;
mod write;

use std::sync::Arc;
use std::time::Duration;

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
use self::write::{WAIT, Writer};
use super::api_client::ApiClient;
use super::lanes::{Lane, Lanes, Slot, Urgency};
use super::limit::Limit;
use super::metrics::{EventMetrics, LaneMetrics};
use crate::clock::Clock;
use crate::model::{EventContent, EventType, LONGEST_MESSAGE_BYTES, ObjectReference, shortened};

/// Options of the recorder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventOptions {
    /// Events that may wait: a herd's worth, since they are written when all its runs have started. What does not wait costs nothing.
    pub queue: usize,
    /// Events that may wait for their first try, an eighth of them only of namespaces that have few; behind them, what is alike waits as one
    /// event.
    pub ready: usize,
    /// Events that may be under way at a time, those included that wait for another try.
    pub under_way: usize,
    /// Writes in flight at most; beside them as many places are kept for namespaces that have few.
    pub concurrency: usize,
    /// Time for what is left to be written at shutdown.
    pub flush: Duration,
    /// Seed of the first waits between tries.
    pub seed: u64,
}

impl EventOptions {
    /// The usual options.
    pub fn new(seed: u64) -> Self {
        Self { queue: 65_536, ready: 200, under_way: 1000, concurrency: 8, flush: Duration::from_secs(5), seed }
    }
}

/// Says what happened. Cheap to clone; clones feed the same task.
#[derive(Clone, Debug)]
pub struct EventRecorder {
    queue: mpsc::Sender<RecordedEvent>,
    clock: Clock,
    metrics: EventMetrics,
    budget: Option<Arc<Budget>>,
}

impl EventRecorder {
    /// Drops Normal events beyond a [`Budget`].
    pub(crate) fn with_budget(self) -> Self {
        Self { budget: Some(Arc::new(Budget::new(&self.clock))), ..self }
    }

    /// Says that `event` happened to `about` just now; `component` (`source.component`) is who noticed.
    pub fn record(&self, component: &'static str, about: ObjectReference, mut event: EventContent) {
        self.metrics.recorded.inc();
        // An event about one scheduled time says why a run did not start.
        let is_routine = event.event_type == EventType::Normal && event.due_minutes.is_none();
        if is_routine && self.budget.as_ref().is_some_and(|budget| !budget.take(&about.namespace)) {
            self.metrics.dropped_budget.inc();
            return;
        }
        // A refusal may quote megabytes of what it refuses; more than this is never written, and thousands may wait.
        event.message = shortened(event.message, LONGEST_MESSAGE_BYTES);
        let recorded = RecordedEvent { component, about, event, at: self.clock.wall() };
        if let Err(refused) = self.queue.try_send(recorded) {
            self.metrics.dropped_full.inc();
            let recorded = refused.into_inner();
            let EventContent { reason, ref message, .. } = recorded.event;
            tracing::warn!(object = %recorded.about.name, reason, message, "event dropped: the queue is full or shut down");
        }
    }
}

/// The task behind the recorders of a process.
pub struct EventTask {
    queue: mpsc::Receiver<RecordedEvent>,
    backlog: Backlog,
    client: ApiClient,
    correlator: Correlator,
    rng: StdRng,
    options: EventOptions,
    metrics: EventMetrics,
}

/// A recorder and the task that must run for it.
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
    /// Writes events until `stop` is cancelled or all recorders are gone, then what is left, with one try each and within
    /// the flush time.
    pub async fn run(mut self, stop: CancellationToken) {
        let mut writer = Writer::new(self.client.clone(), self.metrics.clone(), self.options.concurrency, stop.clone());
        let turns = Lanes::new(Limit::fixed(self.options.ready), LaneMetrics::default());
        // Of each namespace that has something waiting one question for a turn, so that none waits behind another's backlog.
        let mut asking = FuturesUnordered::<BoxFuture<'static, (Arc<str>, Slot)>>::new();
        loop {
            let may_write = writer.len() < self.options.under_way;
            let has_room = self.backlog.len() < self.options.queue;
            tokio::select! {
                // Writing comes before waiting: only where turns are short does anything wait together.
                biased;
                () = stop.cancelled() => break,
                () = writer.step() => {}
                Some((namespace, turn)) = asking.next(), if may_write => {
                    self.write_next(&namespace, Some(turn), &mut writer);
                    if self.backlog.has(&namespace) {
                        asking.push(ask(turns.clone(), namespace));
                    }
                }
                recorded = self.queue.recv(), if has_room => match recorded {
                    Some(recorded) => asking.extend(self.backlog.push(recorded).map(|first| ask(turns.clone(), first))),
                    None => break,
                },
            }
        }
        let flush = self.options.flush;
        if timeout(flush, self.flush(&mut writer)).await.is_err() {
            tracing::warn!(left = writer.len(), "events lost at shutdown");
        }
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
            writer.step().await;
        }
    }

    fn write_any(&mut self, writer: &mut Writer) {
        if let Some(namespace) = self.backlog.a_namespace() {
            self.write_next(&namespace, None, writer);
        }
    }

    fn write_next(&mut self, namespace: &str, turn: Option<Slot>, writer: &mut Writer) {
        let Some(batch) = self.backlog.pop(namespace) else { return };
        match self.correlator.correlate(batch) {
            Some(event) => writer.submit(event, WAIT.mul_f64(self.rng.random::<f64>()), turn),
            None => {
                self.metrics.dropped_spam.inc();
            }
        }
    }
}

/// Waits until one more event of `namespace` may be on its way to its first try.
fn ask(turns: Arc<Lanes>, namespace: Arc<str>) -> BoxFuture<'static, (Arc<str>, Slot)> {
    Box::pin(async move {
        let turn = turns.enter(&Urgency { lane: Lane::Event, due: None, tenant: namespace.clone() }).await;
        (namespace, turn)
    })
}

#[cfg(test)]
mod tests;
