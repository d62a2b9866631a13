//! How many Pods one scheduler can take, judged by how many it has handled recently.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

/// How much work a scheduler may have from this controller. Another Pod waits about this long behind it.
const QUEUED_WORK: Duration = Duration::from_millis(500);
/// The lowest limit. It is [`QUEUED_WORK`] for kube-scheduler at its default of 50 bindings a second.
const FEWEST_PODS: usize = 25;
/// The scheduler's speed is measured over this time.
const RECENT: Duration = Duration::from_secs(1);
/// One Pod in this time is allowed whatever the scheduler does. That is the built-in Job controller's default rate.
pub(super) const FLOOR_PERIOD: Duration = Duration::from_millis(50);
/// How many Pods of the floor can be saved up. A Job that can take a turn only every other second keeps the floor.
const FLOOR_BURST: u32 = 50;
/// A turn whose Pods do not exist after this time is *stalled*: it waits for something other than the scheduler.
pub(super) const STALLED_AFTER: Duration = Duration::from_secs(2);

/// The room of one scheduler.
#[derive(Default)]
pub(super) struct Room {
    /// When it has handled our Pods, as far back as [`RECENT`].
    handled: VecDeque<Instant>,
    /// The moving average of the time from a turn until the watch shows its Pod.
    transit: Duration,
    /// When the floor allows the next Pod.
    floor_at: Option<Instant>,
}

impl Room {
    pub(super) fn on_handled(&mut self, now: Instant) {
        self.forget_old(now);
        self.handled.push_back(now);
    }

    pub(super) fn on_seen(&mut self, transit: Duration) {
        self.transit = (self.transit * 7 + transit.min(STALLED_AFTER)) / 8;
    }

    /// The most Pods for a turn that begins now, while `counted` are on their way or unhandled. It is 0 if there is no
    /// room. A turn may exceed the limit, so that the Pods of a parallel Job start together.
    pub(super) fn for_next_turn(&mut self, counted: usize, now: Instant) -> usize {
        let (limit, floor) = (self.limit(now), self.saved_floor(now));
        if counted < limit || floor > 0 { limit.max(floor) } else { 0 }
    }

    /// Charges a turn to the floor. Turns that the limit has allowed leave no debt beyond the last one.
    pub(super) fn on_turn(&mut self, pods: usize, now: Instant) {
        self.floor_at = Some(self.floor_start(now).min(now) + floor_time(pods));
    }

    /// Returns the Pods that a turn has not used to the floor.
    pub(super) fn on_unused(&mut self, pods: usize) {
        self.floor_at = self.floor_at.and_then(|at| at.checked_sub(floor_time(pods)));
    }

    /// Whether forgetting this state would change nothing that matters.
    pub(super) fn is_at_rest(&self, now: Instant) -> bool {
        self.saved_floor(now) >= FLOOR_BURST as usize
    }

    /// The Pods in transit have not reached the scheduler, or it has handled them unseen, so they come on top.
    fn limit(&mut self, now: Instant) -> usize {
        self.forget_old(now);
        let work_ms = (QUEUED_WORK + self.transit).as_millis();
        let pods = self.handled.len() as u128 * work_ms / RECENT.as_millis();
        FEWEST_PODS.max(usize::try_from(pods).unwrap_or(usize::MAX))
    }

    fn forget_old(&mut self, now: Instant) {
        while self.handled.front().is_some_and(|at| *at + RECENT <= now) {
            self.handled.pop_front();
        }
    }

    /// How many Pods the floor allows now.
    fn saved_floor(&self, now: Instant) -> usize {
        let Some(saved) = now.checked_duration_since(self.floor_start(now)) else { return 0 };
        usize::try_from(1 + saved.as_millis() / FLOOR_PERIOD.as_millis()).unwrap_or(usize::MAX)
    }

    /// When the oldest unused Pod of the floor became available.
    fn floor_start(&self, now: Instant) -> Instant {
        let earliest = now.checked_sub(FLOOR_PERIOD * (FLOOR_BURST - 1)).unwrap_or(now);
        self.floor_at.map_or(earliest, |at| at.max(earliest))
    }
}

fn floor_time(pods: usize) -> Duration {
    FLOOR_PERIOD * u32::try_from(pods).unwrap_or(u32::MAX)
}
