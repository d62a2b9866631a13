//! What a reflector says of itself to health checks and to people.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Every wait of a reflector ends much sooner, whatever the server does: the longest is for a watch that shows nothing. Pauses come on top.
const STANDSTILL: Duration = Duration::from_secs(15 * 60);

const SHORTEST_OUTAGE: Duration = Duration::from_secs(10);

/// What a reflector is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Takes in a full list.
    Listing,
    /// Watches.
    Watching,
    /// Pauses after a failure.
    Pausing,
    /// The server does not know the kind; looks again now and then.
    Absent,
}

/// A reflector's state at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReflectorReport {
    /// What it is doing.
    pub phase: Phase,
    /// Whether the server did not know the kind when it last said anything about it: troubles since then tell nothing else.
    pub absent: bool,
    /// When it last heard from the server anything that moves it on: a page, an object, a bookmark, the start of a watch.
    pub last_progress: Instant,
    /// When its loop will have moved again, with success or without. Past it, it has come to a standstill: a bug of ours, and only a new
    /// process helps.
    pub moves_by: Instant,
    /// Why it last failed; `None` when it has made progress since.
    pub trouble: Option<String>,
}

/// A reflector's state, kept up to date by it. Cheap to clone; clones show the same state.
#[derive(Clone, Debug)]
pub struct ReflectorHealth {
    report: Arc<Mutex<ReflectorReport>>,
    forbidden: Arc<AtomicBool>,
    interruptions: Arc<Mutex<Interruptions>>,
}

/// The periods in which every list and watch has failed.
#[derive(Debug, Default)]
struct Interruptions {
    failing_since: Option<Instant>,
    /// The last one that was long enough to be an outage.
    last_outage: Option<(Instant, Instant)>,
}

impl Interruptions {
    fn outage(&self, now: Instant) -> Option<(Instant, Instant)> {
        match self.failing_since {
            Some(since) if now.saturating_duration_since(since) >= SHORTEST_OUTAGE => Some((since, now)),
            _ => self.last_outage,
        }
    }
}

impl ReflectorHealth {
    pub(crate) fn new(now: Instant) -> Self {
        let report = ReflectorReport {
            phase: Phase::Listing,
            absent: false,
            last_progress: now,
            moves_by: now + STANDSTILL,
            trouble: None,
        };
        Self { report: Arc::new(Mutex::new(report)), forbidden: Arc::default(), interruptions: Arc::default() }
    }

    /// The state now.
    pub fn report(&self) -> ReflectorReport {
        self.with(|report| report.clone())
    }

    /// Whether a request has got 403 since the last progress. A later outage does not reset this.
    pub(crate) fn is_forbidden(&self) -> bool {
        self.forbidden.load(Ordering::Relaxed)
    }

    /// The start and the end of the last outage of the API server. One that goes on ends at `now`.
    pub(crate) fn last_outage(&self, now: Instant) -> Option<(Instant, Instant)> {
        self.interruptions().outage(now)
    }

    fn interruptions(&self) -> MutexGuard<'_, Interruptions> {
        self.interruptions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn on_response(&self, code: u16) {
        self.forbidden.fetch_or(code == 403, Ordering::Relaxed);
    }

    pub(crate) fn on_progress(&self, phase: Phase, now: Instant) {
        self.forbidden.store(false, Ordering::Relaxed);
        let mut interruptions = self.interruptions();
        interruptions.last_outage = interruptions.outage(now);
        interruptions.failing_since = None;
        drop(interruptions);
        self.with(|report| {
            report.phase = phase;
            report.absent = false;
            report.last_progress = now;
            report.moves_by = now + STANDSTILL;
            report.trouble = None;
        });
    }

    /// Part of an answer came at `now`; whether it moves anything on is not known yet.
    pub(crate) fn on_part(&self, now: Instant) {
        self.with(|report| report.moves_by = now + STANDSTILL);
    }

    /// A failure at `now`, after which it pauses.
    pub(crate) fn on_trouble(&self, phase: Phase, trouble: String, now: Instant, pause: Duration) {
        let is_unreachable = phase != Phase::Absent && !self.is_forbidden();
        let mut interruptions = self.interruptions();
        interruptions.failing_since = is_unreachable.then(|| interruptions.failing_since.unwrap_or(now));
        drop(interruptions);
        self.with(|report| {
            report.moves_by = now.checked_add(pause + STANDSTILL).unwrap_or(report.moves_by);
            report.phase = phase;
            report.absent |= phase == Phase::Absent;
            report.trouble = Some(trouble);
        });
    }

    fn with<R>(&self, f: impl FnOnce(&mut ReflectorReport) -> R) -> R {
        f(&mut self.report.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
