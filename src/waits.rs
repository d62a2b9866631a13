//! Where a reconcile spends its time. The engine gives each reconcile a [`Progress`], and the API client reports to the
//! one of the task that it runs on. Only logs and metrics read it.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

tokio::task_local! {
    static CURRENT: Arc<Progress>;
}

/// What a request can wait for, in the order in which it does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// A Job's turn to create Pods. It waits between two reconciles, before there is a request.
    Scheduler,
    /// A permit for a read.
    ReadLimit,
    /// A permit for a write.
    WriteWindow,
    /// The overall limit on requests in flight.
    Lane,
    RateLimit,
    /// The API server and its webhooks.
    Response,
    /// The delay before the request is sent again.
    Retry,
}

impl Stage {
    pub(crate) const ALL: [Self; 7] =
        [Self::Scheduler, Self::ReadLimit, Self::WriteWindow, Self::Lane, Self::RateLimit, Self::Response, Self::Retry];

    /// The value of the label `stage`.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Scheduler => "scheduler",
            Self::ReadLimit => "read_limit",
            Self::WriteWindow => "write_window",
            Self::Lane => "lane",
            Self::RateLimit => "rate_limit",
            Self::Response => "response",
            Self::Retry => "retry",
        }
    }

    /// Whether the length of the wait depends on how many others are ahead.
    fn is_queue(self) -> bool {
        !matches!(self, Self::Response | Self::Retry)
    }
}

/// The time spent in each stage that was reached.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Waits([Option<Duration>; Stage::ALL.len()]);

impl Waits {
    pub(crate) fn add(&mut self, stage: Stage, time: Duration) {
        *self.0[stage as usize].get_or_insert_default() += time;
    }

    pub(crate) fn get(&self, stage: Stage) -> Option<Duration> {
        self.0[stage as usize]
    }

    /// The value of a log field, which is left out for a stage that took no time.
    pub(crate) fn field(&self, stage: Stage) -> Option<f64> {
        seconds_field(self.get(stage)?)
    }
}

/// `time` in seconds with three decimals, or `None` below a millisecond.
pub(crate) fn seconds_field(time: Duration) -> Option<f64> {
    let time_ms = time.as_millis();
    (time_ms > 0).then(|| time_ms as f64 / 1000.0)
}

/// The waits of one reconcile's requests.
#[derive(Debug)]
pub(crate) struct Progress(Mutex<State>);

#[derive(Debug)]
struct State {
    waits: Waits,
    /// The number of its requests that are in a queue.
    queued: usize,
    /// When it began, or one of its requests last left a stage.
    advanced_at: Instant,
}

impl Progress {
    pub(crate) fn new(now: Instant) -> Arc<Self> {
        Arc::new(Self(Mutex::new(State { waits: Waits::default(), queued: 0, advanced_at: now })))
    }

    /// Makes this the [current](Self::current) one while `reconcile` runs.
    pub(crate) fn follow<F: Future>(self: Arc<Self>, reconcile: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, reconcile)
    }

    /// `None` outside a reconcile.
    pub(crate) fn current() -> Option<Arc<Self>> {
        CURRENT.try_with(Arc::clone).ok()
    }

    pub(crate) fn on_entered(&self, stage: Stage) {
        self.0.lock().queued += usize::from(stage.is_queue());
    }

    pub(crate) fn on_left(&self, stage: Stage, waited: Duration, now: Instant) {
        let mut state = self.0.lock();
        state.queued -= usize::from(stage.is_queue());
        state.waits.add(stage, waited);
        state.advanced_at = now;
    }

    pub(crate) fn waits(&self) -> Waits {
        self.0.lock().waits
    }

    /// For how long the reconcile has neither advanced nor had a request in a queue.
    pub(crate) fn stalled_for(&self, now: Instant) -> Duration {
        let state = self.0.lock();
        if state.queued > 0 { Duration::ZERO } else { now.saturating_duration_since(state.advanced_at) }
    }
}
