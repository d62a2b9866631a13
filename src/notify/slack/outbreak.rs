//! One *outbreak*: the CronJobs whose problems are alike, and when Slack hears more about them.
//!
//! The news of a member waits until it is *released*. In a small outbreak that happens at once. A large one has updates
//! at growing intervals, which only the first few different causes interrupt.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::model::{CauseKey, Flavor, Notification, ObjectKey, WallTime};

/// The news of an outbreak with fewer CronJobs waits for no update.
pub(super) const LARGE_FROM: usize = 5;
/// This many different causes of an outbreak are reported at once.
const PROMPT_CAUSES: usize = 5;
/// For this many of them the intervals start again, as when production follows staging. More suggest one wide outage.
const SEPARATE_OUTAGES: usize = 2;
/// The minutes between the updates about new problems. The last value repeats.
const SPREAD_MINUTES: &[u64] = &[2, 8, 30, 60];
/// The same for lapses, of which a receiver must hear within ten minutes.
const LAPSE_SPREAD_MINUTES: &[u64] = &[2, 4];
/// The lapses of a rollback arrive within seconds. They wait until none has arrived for this long,
const GATHER_FOR: Duration = Duration::from_secs(7);
/// or for this long in all.
const GATHER_AT_MOST: Duration = Duration::from_secs(30);
/// The minutes from the first recovery to its update, and between the later ones.
const RECOVERY_MINUTES: &[u64] = &[2, 10, 60];
/// An outbreak that has reached no other CronJob for this long has stopped spreading, so the next is reported at once.
const SPREADS_FOR: Duration = Duration::from_secs(3600);
/// How many notification IDs are kept for each CronJob.
const MAX_IDS: usize = 4;

pub(super) type MemberId = (Flavor, ObjectKey);

pub(super) fn id_of(notification: &Notification) -> MemberId {
    (notification.flavor, notification.cronjob.clone())
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition {
    Broken,
    /// It had the problem, and does not notify of recoveries.
    Untracked,
    /// Its alerts have ended without a recovery, as when a user suspends it.
    Acknowledged,
    Recovered,
    Deleted,
}

impl Condition {
    pub(super) fn has_ended(self) -> bool {
        matches!(self, Self::Recovered | Self::Deleted)
    }
}

/// Whether the latest news of a member may be sent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Turn {
    Waiting,
    Released,
    /// Released as the first news of its cause, which therefore gets an entry of its own.
    First,
}

#[derive(Clone)]
pub(super) struct Member {
    /// Equal causes are the same allocation.
    pub(super) cause: Arc<CauseKey>,
    /// The latest notification of its problem.
    pub(super) problem: Arc<Notification>,
    /// The scheduled time of its earliest affected run, or the start of its lapse.
    pub(super) since: WallTime,
    pub(super) condition: Condition,
    /// Whether its lapse is unrepaired. Another problem may keep it broken for longer.
    pub(super) has_lapse: bool,
    pub(super) turn: Turn,
    /// The IDs of its latest notifications that belong to the outbreak.
    pub(super) ids: Vec<Arc<str>>,
    pub(super) notified: Instant,
}

impl Member {
    pub(super) fn has_cause(&self, cause: &Arc<CauseKey>) -> bool {
        Arc::ptr_eq(&self.cause, cause)
    }

    fn update(&mut self, condition: Condition, notification: &Notification, now: Instant) {
        (self.condition, self.notified, self.has_lapse) = (condition, now, notification.lapse.is_some());
        self.turn = Turn::Waiting;
        if self.ids.len() == MAX_IDS {
            self.ids.remove(0);
        }
        self.ids.push(notification.id.clone());
    }
}

/// When the next update is due.
#[derive(Default)]
struct Pace {
    /// `None` before the first interval.
    due: Option<Instant>,
    intervals: usize,
}

impl Pace {
    fn start_interval(&mut self, minutes: &[u64], now: Instant) {
        let length = minutes[self.intervals.min(minutes.len() - 1)];
        *self = Self { due: Some(now + Duration::from_secs(length * 60)), intervals: self.intervals + 1 };
    }
}

pub(super) struct Outbreak {
    pub(super) members: BTreeMap<MemberId, Member>,
    is_lapse: bool,
    /// Up to [`PROMPT_CAUSES`] causes whose first news has been released.
    told: Vec<Arc<CauseKey>>,
    last_spread: Instant,
    spread: Pace,
    recovery: Pace,
}

impl Outbreak {
    pub(super) fn new(is_lapse: bool, now: Instant) -> Self {
        let (members, told, spread, recovery) = Default::default();
        Self { members, is_lapse, told, last_spread: now, spread, recovery }
    }

    fn is_large(&self) -> bool {
        self.members.len() >= LARGE_FROM
    }

    pub(super) fn on_problem(
        &mut self,
        problem: &Arc<Notification>,
        cause: Arc<CauseKey>,
        condition: Condition,
        now: Instant,
    ) {
        let id = id_of(problem);
        let mut since = problem.lapse.as_ref().map_or(problem.scheduled_time, |lapse| lapse.since);
        let known = self.members.remove(&id);
        match &known {
            Some(known) if !known.condition.has_ended() && known.has_cause(&cause) => {
                if !self.is_lapse {
                    since = since.min(known.since);
                }
            }
            _ => {
                if self.last_spread + SPREADS_FOR < now {
                    (self.told, self.spread, self.recovery) = Default::default();
                }
                self.last_spread = now;
            }
        }
        let ids = known.map(|known| known.ids).unwrap_or_default();
        let mut member = Member {
            cause,
            problem: problem.clone(),
            since,
            condition,
            has_lapse: false,
            turn: Turn::Waiting,
            ids,
            notified: now,
        };
        member.update(condition, problem, now);
        self.members.insert(id, member);
    }

    pub(super) fn on_end(&mut self, notification: &Notification, now: Instant) {
        let Some(member) = self.members.get_mut(&id_of(notification)) else { return };
        let condition = if notification.is_deletion { Condition::Deleted } else { Condition::Recovered };
        member.update(condition, notification, now);
        if self.is_large() && self.recovery.due.is_none() {
            self.recovery.start_interval(RECOVERY_MINUTES, now);
        }
    }

    fn has_few_causes(&self) -> bool {
        self.told.len() < PROMPT_CAUSES
    }

    fn is_prompt(&self, member: &Member) -> bool {
        self.has_few_causes() && !self.told.iter().any(|cause| member.has_cause(cause))
    }

    /// Those of the few causes of the outbreak that leave no member broken.
    fn ended_causes(&self) -> Vec<Arc<CauseKey>> {
        let is_broken =
            |cause| self.members.values().any(|it| it.condition == Condition::Broken && it.has_cause(cause));
        self.told.iter().filter(|cause| self.has_few_causes() && !is_broken(cause)).cloned().collect()
    }

    /// When the news of the `waiting` members is due.
    pub(super) fn due(&self, waiting: &[MemberId], now: Instant) -> Instant {
        let waiting = waiting.iter().filter_map(|id| self.members.get(id));
        let is_over = self.members.values().all(|member| member.condition != Condition::Broken);
        let ended_causes = self.ended_causes();
        let due_for = |member: &Member| match member.condition.has_ended() {
            _ if !self.is_large() || self.is_prompt(member) => now,
            true if is_over || ended_causes.iter().any(|cause| member.has_cause(cause)) => now,
            true => self.recovery.due.unwrap_or(now),
            false => self.spread.due.unwrap_or(now),
        };
        let due = waiting.clone().map(due_for).min().unwrap_or(now);
        let arrivals = waiting.map(|member| member.notified);
        match (arrivals.clone().min(), arrivals.max()) {
            (Some(first), Some(last)) if self.is_lapse => due.max((last + GATHER_FOR).min(first + GATHER_AT_MOST)),
            _ => due,
        }
    }

    /// Makes the next intervals as long as the last, because their update has not been delivered.
    pub(super) fn repeat_intervals(&mut self) {
        for pace in [&mut self.spread, &mut self.recovery] {
            pace.intervals = pace.intervals.saturating_sub(1);
        }
    }

    /// Releases the news of the `waiting` members, and starts the intervals until the next update.
    pub(super) fn release(&mut self, waiting: &[MemberId], now: Instant) {
        let (mut has_problem, mut recovering) = (false, Vec::new());
        for id in waiting {
            let is_prompt = self.members.get(id).is_some_and(|member| self.is_prompt(member));
            let Some(member) = self.members.get_mut(id) else { continue };
            member.turn = if is_prompt { Turn::First } else { Turn::Released };
            if is_prompt {
                self.told.push(member.cause.clone());
                if self.told.len() <= SEPARATE_OUTAGES {
                    self.spread = Pace::default();
                }
            }
            if member.condition.has_ended() {
                recovering.push(member.cause.clone());
            } else {
                has_problem = true;
            }
        }
        // The relapse of a cause whose end has been reported must not wait.
        for ended in self.ended_causes().iter().filter(|cause| recovering.contains(cause)) {
            self.told.retain(|cause| cause != ended);
        }
        if !self.is_large() {
            return;
        }
        if has_problem {
            self.spread.start_interval(if self.is_lapse { LAPSE_SPREAD_MINUTES } else { SPREAD_MINUTES }, now);
        }
        if !recovering.is_empty() {
            self.recovery.start_interval(RECOVERY_MINUTES, now);
            let recovered = self.members.values().filter(|member| member.condition == Condition::Recovered).count();
            // Nor must any relapse, once the message has said that the worst is over.
            if recovered > self.members.values().filter(|member| !member.condition.has_ended()).count() {
                self.spread = Pace::default();
            }
        }
    }
}
