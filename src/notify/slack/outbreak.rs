//! One *outbreak*: the CronJobs whose problems are alike, and when Slack hears more about them.
//!
//! The news of a member waits until it is *released*. In a small outbreak that happens at once. A large one has one
//! clock, its last post. Only its first few causes, its first end and the news that it has doubled do not wait for that.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::model::{CauseKey, Flavor, Notification, ObjectKey, WallTime};

/// The news of an outbreak with fewer CronJobs waits for no update.
pub(super) const LARGE_FROM: usize = 5;
/// This many different causes of an outbreak are reported at once.
const PROMPT_CAUSES: usize = 5;
/// How long after the last post news is due.
const NEWS_AFTER: Duration = Duration::from_secs(5 * 60);
/// The same for mere reminders.
const REMINDERS_AFTER: Duration = Duration::from_secs(3600);
/// The lapses of a rollback arrive within seconds. They wait until none has arrived for this long,
const GATHER_FOR: Duration = Duration::from_secs(7);
/// or for this long in all.
const GATHER_AT_MOST: Duration = Duration::from_secs(30);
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
    /// It waits for this long after the last post.
    Waiting(Duration),
    Released,
    /// Released as the first news of its cause, whose entry therefore goes before updates.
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
    /// The number of the all-clear that has covered its present condition.
    pub(super) all_clear: Option<u64>,
}

impl Member {
    pub(super) fn has_cause(&self, cause: &Arc<CauseKey>) -> bool {
        Arc::ptr_eq(&self.cause, cause)
    }

    pub(super) fn is_waiting(&self) -> bool {
        matches!(self.turn, Turn::Waiting(_))
    }

    /// Whether an entry counts it. After its all-clear it is past, unless that is among those `being_sent`.
    pub(super) fn is_counted_with(&self, being_sent: &BTreeSet<u64>) -> bool {
        self.condition == Condition::Broken || self.all_clear.is_none_or(|all_clear| being_sent.contains(&all_clear))
    }

    /// Whether `problem` only repeats what has been released.
    fn is_reminded_by(&self, problem: &Notification, cause: &Arc<CauseKey>) -> bool {
        let has_lasted = match self.condition {
            Condition::Broken => true,
            Condition::Untracked => problem.failures_in_a_row != 1,
            Condition::Acknowledged | Condition::Recovered | Condition::Deleted => false,
        };
        let is_same = self.has_cause(cause) && self.has_lapse == problem.lapse.is_some() && !problem.is_follow_up;
        has_lasted && is_same && self.turn != Turn::Waiting(NEWS_AFTER)
    }

    fn update(&mut self, condition: Condition, notification: &Notification, now: Instant) {
        (self.condition, self.notified, self.has_lapse) = (condition, now, notification.lapse.is_some());
        self.all_clear = None;
        if self.ids.len() == MAX_IDS {
            self.ids.remove(0);
        }
        self.ids.push(notification.id.clone());
    }
}

pub(super) struct Outbreak {
    pub(super) members: BTreeMap<MemberId, Member>,
    is_lapse: bool,
    /// Up to [`PROMPT_CAUSES`] causes whose first news has been released.
    told: Vec<Arc<CauseKey>>,
    has_told_end: bool,
    last_post: Option<Instant>,
    /// The highest [`Self::size`] at a post. It starts again at the first end only, or flapping would skip every wait.
    largest_posted: usize,
    all_clears: u64,
}

impl Outbreak {
    pub(super) fn new(is_lapse: bool) -> Self {
        let (members, told) = Default::default();
        Self { members, is_lapse, told, has_told_end: false, last_post: None, largest_posted: 0, all_clears: 0 }
    }

    /// How many members have not ended.
    fn size(&self) -> usize {
        self.members.values().filter(|member| !member.condition.has_ended()).count()
    }

    fn has_doubled(&self) -> bool {
        self.size() >= LARGE_FROM.max(2 * self.largest_posted)
    }

    pub(super) fn is_large(&self) -> bool {
        self.members.len() >= LARGE_FROM
    }

    /// Whether it may be forgotten once its notifications are sent. A large one keeps its clock for an hour, or each
    /// relapse would begin another outbreak whose causes do not wait.
    pub(super) fn is_past(&self, now: Instant) -> bool {
        let has_ended = |member: &Member| member.condition.has_ended() && !member.is_waiting();
        self.after_last_post(REMINDERS_AFTER, now) <= now && self.members.values().all(has_ended)
    }

    fn after_last_post(&self, wait: Duration, now: Instant) -> Instant {
        match self.last_post {
            Some(posted) if self.is_large() => posted + wait,
            _ => now,
        }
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
        if let Some(known) = &known
            && !known.condition.has_ended()
            && known.has_cause(&cause)
            && !self.is_lapse
        {
            since = since.min(known.since);
        }
        let is_reminder = known.as_ref().is_some_and(|known| known.is_reminded_by(problem, &cause));
        let ids = known.map(|known| known.ids).unwrap_or_default();
        let mut member = Member {
            cause,
            problem: problem.clone(),
            since,
            condition,
            has_lapse: false,
            turn: Turn::Waiting(if is_reminder { REMINDERS_AFTER } else { NEWS_AFTER }),
            ids,
            notified: now,
            all_clear: None,
        };
        member.update(condition, problem, now);
        self.members.insert(id, member);
    }

    pub(super) fn on_end(&mut self, notification: &Notification, now: Instant) {
        let Some(member) = self.members.get_mut(&id_of(notification)) else { return };
        let condition = if notification.is_deletion { Condition::Deleted } else { Condition::Recovered };
        member.update(condition, notification, now);
        member.turn = Turn::Waiting(NEWS_AFTER);
    }

    fn is_prompt(&self, member: &Member) -> bool {
        self.told.len() < PROMPT_CAUSES && !self.told.iter().any(|cause| member.has_cause(cause))
    }

    fn is_over(&self) -> bool {
        self.members.values().all(|member| member.condition != Condition::Broken)
    }

    /// When the news of the `waiting` members is due.
    pub(super) fn due(&self, waiting: &[MemberId], now: Instant) -> Instant {
        let waiting = waiting.iter().filter_map(|id| self.members.get(id));
        let is_first_end = !self.has_told_end && self.is_over();
        let has_doubled = self.has_doubled();
        let due_for = |member: &Member| {
            let skips_wait = has_doubled || self.is_prompt(member) || is_first_end && member.condition.has_ended();
            match member.turn {
                Turn::Waiting(wait) if !skips_wait => self.after_last_post(wait, now),
                _ => now,
            }
        };
        let due = waiting.clone().map(due_for).min().unwrap_or(now);
        let arrivals = waiting.map(|member| member.notified);
        match (arrivals.clone().min(), arrivals.max()) {
            (Some(first), Some(last)) if self.is_lapse => due.max((last + GATHER_FOR).min(first + GATHER_AT_MOST)),
            _ => due,
        }
    }

    /// Releases the news of the `waiting` members.
    pub(super) fn release(&mut self, waiting: &[MemberId], now: Instant) {
        if waiting.is_empty() {
            return;
        }
        let has_ended = |id| self.members.get(id).is_some_and(|member: &Member| member.condition.has_ended());
        if self.is_over() && waiting.iter().any(has_ended) {
            self.on_all_clear();
        }
        self.largest_posted = self.largest_posted.max(self.size());
        self.last_post = Some(now);
        for id in waiting {
            let is_prompt = self.members.get(id).is_some_and(|member| self.is_prompt(member));
            let Some(member) = self.members.get_mut(id) else { continue };
            member.turn = if is_prompt { Turn::First } else { Turn::Released };
            if is_prompt {
                self.told.push(member.cause.clone());
            }
        }
    }

    fn on_all_clear(&mut self) {
        self.all_clears += 1;
        for member in self.members.values_mut().filter(|member| member.condition != Condition::Untracked) {
            member.all_clear.get_or_insert(self.all_clears);
        }
        if self.is_large() && !self.has_told_end {
            (self.has_told_end, self.largest_posted) = (true, 0);
        }
    }
}
