//! The two clocks: wall time, which schedules refer to, and monotonic time, on which timers run.
//!
//! # Invariants
//!
//! - No other code in the crate reads a clock (`clippy.toml` bans it). A test that controls the [`Clock`] and pauses
//!   tokio's time therefore controls all time.
//! - Monotonic time is tokio's, so a test can pause it. It never runs backwards, and may stand still while the machine
//!   is suspended.
//! - The wall clock can jump at any moment, which the method names call a *step*. [`Clock::drift`] shows such jumps.
//!   Code that sets timers for wall times must watch it and reset them.

use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use tokio::time::{Instant, sleep};

use crate::latest::Latest;
use crate::model::WallTime;

/// How often the system's two clocks are compared. A jump, or a suspension of the machine, is noticed within this time.
const JUMP_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The wall clock and the monotonic clock. It is cheap to clone, and clones read the same time.
#[derive(Clone, Debug)]
pub struct Clock {
    source: Arc<Source>,
}

#[derive(Debug)]
struct Source {
    kind: Kind,
    /// The wall time when this clock was created. `drift` is measured from here.
    start_wall: WallTime,
    /// Monotonic time at the same moment.
    start_mono: Instant,
}

#[derive(Debug)]
enum Kind {
    /// The machine's own wall clock.
    System,
    /// Wall time derived from monotonic time: `start_wall + speed * elapsed + offset`.
    #[cfg_attr(not(feature = "sandbox"), expect(dead_code, reason = "only the sandbox and tests derive a clock"))]
    Derived {
        speed: u32,
        /// The sum of all jumps that [`Clock::step`] has made.
        offset: Latest<TimeDelta>,
    },
}

impl Clock {
    /// The machine's clocks.
    pub fn system() -> Self {
        Self::new(Kind::System, system_wall())
    }

    /// A clock whose wall time starts at the current time and runs `speed` times as fast as monotonic time. A speed of
    /// 0 counts as 1.
    #[cfg(feature = "sandbox")]
    #[doc(hidden)]
    pub fn scaled(speed: u32) -> Self {
        Self::derived(system_wall(), speed)
    }

    /// A clock for tests and simulations, whose wall time starts at `start` and follows tokio's monotonic time.
    #[cfg(feature = "sandbox")]
    #[doc(hidden)]
    pub fn starting_at(start: WallTime) -> Self {
        Self::derived(start, 1)
    }

    #[cfg(feature = "sandbox")]
    fn derived(start: WallTime, speed: u32) -> Self {
        Self::new(Kind::Derived { speed: speed.max(1), offset: Latest::new(TimeDelta::zero()) }, start)
    }

    fn new(kind: Kind, start_wall: WallTime) -> Self {
        Self { source: Arc::new(Source { kind, start_wall, start_mono: mono_now() }) }
    }

    /// Wall time now.
    pub fn wall(&self) -> WallTime {
        match &self.source.kind {
            Kind::System => system_wall(),
            Kind::Derived { offset, .. } => saturating_add(self.wall_without_jumps(), offset.get()),
        }
    }

    /// Monotonic time now.
    pub fn mono(&self) -> Instant {
        mono_now()
    }

    /// How long to wait on the monotonic clock until the wall time is `at`, provided that the wall clock does not jump.
    /// Zero if `at` has passed.
    pub fn until(&self, at: WallTime) -> Duration {
        self.lasting(at.signed_duration_since(self.wall()).to_std().unwrap_or(Duration::ZERO))
    }

    /// Converts a duration of wall time to monotonic time. They differ only for a [scaled](Self::scaled) clock.
    pub fn lasting(&self, wall: Duration) -> Duration {
        let shorter = wall / self.speed();
        // Round up to the nanosecond, so that a timer never fires early.
        if shorter * self.speed() < wall { shorter + Duration::from_nanos(1) } else { shorter }
    }

    /// How far the wall clock has jumped relative to the monotonic clock since this clock was created. Forward is
    /// positive. A suspension of the machine shows as a forward jump.
    pub fn drift(&self) -> TimeDelta {
        match &self.source.kind {
            Kind::System => self.measured_drift(),
            // Measuring would not work here: on a fast clock, the time between two readings would look like a jump.
            Kind::Derived { offset, .. } => offset.get(),
        }
    }

    /// Measures the drift of the system's clocks. They are read one after the other, and a thread that is preempted in
    /// between would see a jump. So this measures three times and uses the measurement that took the least time.
    fn measured_drift(&self) -> TimeDelta {
        let reading = |_| {
            let before = self.wall_without_jumps();
            let drift = self.wall().signed_duration_since(before);
            (self.wall_without_jumps().signed_duration_since(before), drift)
        };
        (0..3).map(reading).min().map_or(TimeDelta::zero(), |(_, drift)| drift)
    }

    /// Makes the wall clock jump by `by`, as an operator or NTP would. It has no effect on [`Clock::system`].
    #[cfg(feature = "sandbox")]
    #[doc(hidden)]
    pub fn step(&self, by: TimeDelta) {
        if let Kind::Derived { offset, .. } = &self.source.kind {
            offset.update(|offset| *offset = offset.checked_add(&by).unwrap_or(*offset));
        }
    }

    /// Calls `compare` once at the start, and then whenever the wall clock may have jumped. It never returns. The
    /// system's clock is polled every 500 ms; any other clock signals its jumps.
    pub async fn watch_steps(&self, mut compare: impl FnMut()) {
        match &self.source.kind {
            Kind::System => loop {
                compare();
                sleep(JUMP_CHECK_INTERVAL).await;
            },
            Kind::Derived { offset, .. } => {
                let mut jumps = offset.follow();
                compare();
                loop {
                    jumps.changed().await;
                    compare();
                }
            }
        }
    }

    /// How many times faster than monotonic time wall time runs.
    pub fn speed(&self) -> u32 {
        match self.source.kind {
            Kind::System => 1,
            Kind::Derived { speed, .. } => speed,
        }
    }

    /// The wall time as it would be without any jumps.
    fn wall_without_jumps(&self) -> WallTime {
        let elapsed = mono_now().saturating_duration_since(self.source.start_mono);
        let scaled = elapsed.checked_mul(self.speed()).unwrap_or(Duration::MAX);
        saturating_add(self.source.start_wall, TimeDelta::from_std(scaled).unwrap_or(TimeDelta::MAX))
    }
}

fn saturating_add(at: WallTime, by: TimeDelta) -> WallTime {
    let edge = if by < TimeDelta::zero() { WallTime::MIN_UTC } else { WallTime::MAX_UTC };
    at.checked_add_signed(by).unwrap_or(edge)
}

#[allow(clippy::disallowed_methods, reason = "the one place that reads the machine's wall clock")]
fn system_wall() -> WallTime {
    chrono::Utc::now()
}

#[allow(clippy::disallowed_methods, reason = "the one place that reads the monotonic clock")]
fn mono_now() -> Instant {
    Instant::now()
}

#[cfg(test)]
mod tests {
    use super::*;
    use chrono::TimeZone;

    fn noon() -> WallTime {
        chrono::Utc.with_ymd_and_hms(2026, 3, 8, 12, 0, 0).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn wall_time_follows_paused_monotonic_time() {
        let clock = Clock::starting_at(noon());
        tokio::time::advance(Duration::from_secs(90)).await;
        assert_eq!(clock.wall(), noon() + TimeDelta::seconds(90));
        assert_eq!(clock.until(noon() + TimeDelta::seconds(100)), Duration::from_secs(10));
        assert_eq!(clock.until(noon()), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn a_scaled_clock_shortens_waits_and_they_never_end_early() {
        let clock = Clock {
            source: Arc::new(Source {
                kind: Kind::Derived { speed: 7, offset: Latest::new(TimeDelta::zero()) },
                start_wall: noon(),
                start_mono: mono_now(),
            }),
        };
        let due = noon() + TimeDelta::seconds(60);
        tokio::time::advance(clock.until(due)).await;
        assert!(clock.wall() >= due && clock.wall() < due + TimeDelta::milliseconds(1));
    }

    #[tokio::test]
    async fn a_fast_clock_without_jumps_shows_no_drift() {
        let clock = Clock::scaled(1_000_000);
        assert!((0..1000).all(|_| clock.drift() == TimeDelta::zero()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_jump_shows_as_drift_and_elapsed_time_does_not() {
        let clock = Clock::starting_at(noon());
        tokio::time::advance(Duration::from_secs(3600)).await;
        assert_eq!(clock.drift(), TimeDelta::zero());
        clock.step(TimeDelta::hours(-2));
        assert_eq!(clock.drift(), TimeDelta::hours(-2));
        assert_eq!(clock.wall(), noon() - TimeDelta::hours(1));
    }
}
