//! The state of a reflector, as health checks and status pages see it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use crate::cluster::connection::Socket;

/// A reflector that shows no activity for this long, not counting its backoff, is stuck. All its waits time out sooner,
/// whatever the API server does; the longest is that for an idle watch.
const STUCK_AFTER: Duration = Duration::from_secs(15 * 60);

/// Failures count as an outage of the API server once they have lasted this long.
const SHORTEST_OUTAGE: Duration = Duration::from_secs(10);

/// What a reflector is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// It is loading a full list.
    Listing,
    /// It is watching.
    Watching,
    /// It is backing off after a failure.
    Pausing,
    /// The API server does not serve the resource. The reflector checks again periodically.
    Absent,
}

/// A reflector's state at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReflectorReport {
    /// What it is doing.
    pub phase: Phase,
    /// Whether the resource was last found not to be served. Later failures leave this unchanged; only progress clears
    /// it.
    pub absent: bool,
    /// When it last received a page, an object, a bookmark or the start of a watch.
    pub last_progress: Instant,
    /// The time by which its loop must have succeeded or failed again. After that it is stuck, which is a bug that only
    /// a restart fixes.
    pub moves_by: Instant,
    /// The last error, or `None` if it has made progress since.
    pub trouble: Option<String>,
}

/// A handle on the state that a reflector keeps current. Cheap to clone; clones share the state.
#[derive(Clone, Debug)]
pub struct ReflectorHealth {
    report: Arc<Mutex<ReflectorReport>>,
    forbidden: Arc<AtomicBool>,
    interruptions: Arc<Mutex<Interruptions>>,
    socket: Arc<Mutex<Option<Socket>>>,
}

/// The periods in which every list and watch has failed.
#[derive(Debug, Default)]
struct Interruptions {
    failing_since: Option<Instant>,
    /// The start and the end of the last period that was long enough to be an outage.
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
            moves_by: now + STUCK_AFTER,
            trouble: None,
        };
        Self {
            report: Arc::new(Mutex::new(report)),
            forbidden: Arc::default(),
            interruptions: Arc::default(),
            socket: Arc::default(),
        }
    }

    /// The current state.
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
        self.interruptions.lock()
    }

    /// The connection of the watch that was opened last. `None` over HTTP/1.1.
    pub(crate) fn socket(&self) -> Option<Socket> {
        *self.socket.lock()
    }

    pub(super) fn on_watch(&self, socket: Option<Socket>) {
        *self.socket.lock() = socket;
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
            report.moves_by = now + STUCK_AFTER;
            report.trouble = None;
        });
    }

    /// Records that a chunk of a response arrived. The reflector is not stuck, but this is not progress yet.
    pub(crate) fn on_chunk(&self, now: Instant) {
        self.with(|report| report.moves_by = now + STUCK_AFTER);
    }

    /// Records a failure at `now`, after which the reflector backs off for `pause`.
    pub(crate) fn on_failure(&self, phase: Phase, error: String, now: Instant, pause: Duration) {
        let is_unreachable = phase != Phase::Absent && !self.is_forbidden();
        let mut interruptions = self.interruptions();
        interruptions.failing_since = is_unreachable.then(|| interruptions.failing_since.unwrap_or(now));
        drop(interruptions);
        self.with(|report| {
            report.moves_by = now.checked_add(pause + STUCK_AFTER).unwrap_or(report.moves_by);
            report.phase = phase;
            report.absent |= phase == Phase::Absent;
            report.trouble = Some(error);
        });
    }

    fn with<R>(&self, f: impl FnOnce(&mut ReflectorReport) -> R) -> R {
        f(&mut self.report.lock())
    }
}
