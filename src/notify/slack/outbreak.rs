//! One *outbreak*: the CronJobs whose problems are alike, and when Slack hears more about them.
//!
//! The news of a member waits until it is *released*. In a small outbreak that happens at once. In a large one it waits
//! for five minutes after the last regular post. Its first few causes, its first end and the news that it is twice as
//! large as ever never wait for that. Nor do [`Swings`], as long as their budget lasts; their posts are not regular.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::swings::Swings;
use crate::model::{CauseKey, Flavor, Notification, ObjectKey, Repair, WallTime};
use crate::notify::protocol::Alerts;

/// The news of an outbreak with fewer CronJobs waits for no update.
pub(super) const LARGE_FROM: usize = 5;
/// This many different causes of an outbreak are reported at once.
const PROMPT_CAUSES: usize = 5;
/// How long after the last regular post news is due.
const NEWS_AFTER: Duration = Duration::from_secs(5 * 60);
/// How long after any post mere reminders are due.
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
    /// Its schedule works again, but some of its times are outstanding.
    Incomplete,
    Recovered,
    Deleted,
}

impl Condition {
    pub(super) fn has_ended(self) -> bool {
        matches!(self, Self::Incomplete | Self::Recovered | Self::Deleted)
    }
}

/// Whether the latest news of a member may be sent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MemberTurn {
    Waiting(Content),
    Released,
    /// Released as the first news of its cause, whose entry therefore goes before updates.
    First,
}

/// What a waiting member has to report.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    News,
    Reminder,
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
    /// The command for its outstanding times, according to its latest notification.
    pub(super) repair: Option<Repair>,
    /// Whether its lapse is unrepaired. Another problem may keep it broken for longer.
    pub(super) has_lapse: bool,
    pub(super) turn: MemberTurn,
    /// The IDs of its latest notifications that belong to the outbreak.
    pub(super) ids: Vec<Arc<str>>,
    pub(super) notified: Instant,
    /// The number of the all-clear that has covered its present condition.
    pub(super) all_clear: Option<u64>,
    /// The outage in which it was suspended, as the number of all-clears before that. It outlasts a resumption and the
    /// recovery, because the post about the recovery counts those that were suspended with it.
    pub(super) suspended_in: Option<u64>,
}

impl Member {
    pub(super) fn has_cause(&self, cause: &Arc<CauseKey>) -> bool {
        Arc::ptr_eq(&self.cause, cause)
    }

    pub(super) fn is_waiting(&self) -> bool {
        matches!(self.turn, MemberTurn::Waiting(_))
    }

    /// Whether it waits with more than a reminder.
    fn has_news(&self) -> bool {
        self.turn == MemberTurn::Waiting(Content::News)
    }

    /// Whether an entry counts it. After its all-clear it is past, unless that is among those `being_sent`.
    pub(super) fn is_counted_with(&self, being_sent: &BTreeSet<u64>) -> bool {
        self.condition == Condition::Broken || self.all_clear.is_none_or(|all_clear| being_sent.contains(&all_clear))
    }

    /// Whether it is still suspended, and has been since one of these `outages`.
    pub(super) fn is_suspended_since(&self, outages: &BTreeSet<u64>) -> bool {
        self.condition == Condition::Acknowledged && self.suspended_in.is_some_and(|outage| outages.contains(&outage))
    }

    /// Whether `problem` only repeats what has been released.
    fn is_reminded_by(&self, problem: &Notification, cause: &Arc<CauseKey>) -> bool {
        let has_lasted = match self.condition {
            Condition::Broken => true,
            Condition::Untracked => problem.failures_in_a_row != 1,
            Condition::Acknowledged | Condition::Incomplete | Condition::Recovered | Condition::Deleted => false,
        };
        let is_same = self.has_cause(cause) && self.has_lapse == problem.lapse.is_some() && !problem.is_follow_up;
        has_lasted && is_same && !self.has_news()
    }

    fn update(&mut self, condition: Condition, notification: &Notification, now: Instant) {
        (self.condition, self.notified, self.has_lapse) = (condition, now, notification.lapse.is_some());
        self.all_clear = None;
        self.repair = notification.repair.clone().filter(|_| !notification.is_deletion);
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
    /// The last post that was not charged to the budget for swings.
    last_regular_post: Option<Instant>,
    /// The highest [`Self::size`] at a post. It starts again at the first end only, or flapping would skip every wait.
    largest_posted: usize,
    swings: Swings,
    all_clears: u64,
}

impl Outbreak {
    pub(super) fn new(is_lapse: bool) -> Self {
        Self {
            members: BTreeMap::new(),
            is_lapse,
            told: Vec::new(),
            has_told_end: false,
            last_post: None,
            last_regular_post: None,
            largest_posted: 0,
            swings: Swings::default(),
            all_clears: 0,
        }
    }

    /// How many members have not ended.
    fn size(&self) -> usize {
        self.members.values().filter(|member| !member.condition.has_ended()).count()
    }

    fn is_twice_as_large_as_ever(&self) -> bool {
        self.size() >= LARGE_FROM.max(2 * self.largest_posted)
    }

    /// The members that are broken, as far as the receiver knows.
    fn broken(&self) -> impl Iterator<Item = &Member> {
        self.members.values().filter(|member| matches!(member.condition, Condition::Broken | Condition::Untracked))
    }

    fn on_member_broken(&mut self) {
        if self.broken().take(LARGE_FROM).count() == LARGE_FROM {
            self.swings.on_large_outage();
        }
    }

    pub(super) fn is_large(&self) -> bool {
        self.members.len() >= LARGE_FROM
    }

    /// Whether it may be forgotten once its notifications are sent. A large one keeps its clock for an hour, or each
    /// relapse would begin another outbreak whose causes do not wait.
    pub(super) fn is_past(&self, now: Instant) -> bool {
        let has_ended = |member: &Member| member.condition.has_ended() && !member.is_waiting();
        self.end_of_wait(Content::Reminder, now) <= now && self.members.values().all(has_ended)
    }

    fn end_of_wait(&self, content: Content, now: Instant) -> Instant {
        let (last_post, wait) = match content {
            Content::News => (self.last_regular_post, NEWS_AFTER),
            Content::Reminder => (self.last_post, REMINDERS_AFTER),
        };
        match last_post {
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
        let unrepaired = known.as_ref().filter(|known| !known.condition.has_ended());
        let suspended_in = unrepaired.and_then(|known| known.suspended_in);
        let ids = known.map(|known| known.ids).unwrap_or_default();
        let mut member = Member {
            cause,
            problem: problem.clone(),
            since,
            condition,
            repair: None,
            has_lapse: false,
            turn: MemberTurn::Waiting(if is_reminder { Content::Reminder } else { Content::News }),
            ids,
            notified: now,
            all_clear: None,
            suspended_in,
        };
        member.update(condition, problem, now);
        self.members.insert(id, member);
        self.on_member_broken();
    }

    /// Takes in the alerts of a member, and returns whether they show that it was suspended or resumed.
    pub(super) fn on_alerts(&mut self, id: &MemberId, alerts: &Alerts<'_>) -> bool {
        let Some(member) = self.members.get_mut(id) else { return false };
        let lapse_of = |notification: &Notification| notification.lapse.as_ref().map(|lapse| lapse.kind);
        let own = lapse_of(&member.problem);
        member.has_lapse = own.is_some() && alerts.firing.iter().any(|alert| lapse_of(&alert.notification) == own);
        match (member.condition, alerts.firing) {
            (Condition::Broken, []) if !alerts.has_recovered => {
                member.condition = Condition::Acknowledged;
                member.suspended_in.get_or_insert(self.all_clears);
            }
            (Condition::Acknowledged, [_, ..]) => {
                member.condition = Condition::Broken;
                self.on_member_broken();
            }
            _ => return false,
        }
        true
    }

    pub(super) fn on_end(&mut self, notification: &Notification, now: Instant) {
        let Some(member) = self.members.get_mut(&id_of(notification)) else { return };
        let condition = if notification.is_deletion {
            Condition::Deleted
        } else if notification.outstanding.is_some() {
            Condition::Incomplete
        } else {
            Condition::Recovered
        };
        member.update(condition, notification, now);
        member.turn = MemberTurn::Waiting(Content::News);
    }

    fn is_prompt(&self, member: &Member) -> bool {
        self.told.len() < PROMPT_CAUSES && !self.told.iter().any(|cause| member.has_cause(cause))
    }

    fn is_over(&self) -> bool {
        self.members.values().all(|member| member.condition != Condition::Broken)
    }

    fn members_of<'a>(&'a self, ids: &'a [MemberId]) -> impl Iterator<Item = &'a Member> + Clone {
        ids.iter().filter_map(|id| self.members.get(id))
    }

    /// Whether the post about the `waiting` members would be an all-clear.
    fn is_end(&self, waiting: &[MemberId]) -> bool {
        self.is_over() && self.members_of(waiting).any(|member| member.condition.has_ended())
    }

    /// When the news of the `waiting` members is due.
    pub(super) fn due(&self, waiting: &[MemberId], now: Instant) -> Instant {
        let mut due = self.due_without_swing(waiting, now);
        let has_news = self.members_of(waiting).any(Member::has_news);
        if has_news && self.swings.is_swing(self.broken().count(), self.is_end(waiting)) {
            due = due.min(self.swings.next_early_post(now));
        }
        let arrivals = self.members_of(waiting).map(|member| member.notified);
        match (arrivals.clone().min(), arrivals.max()) {
            (Some(first), Some(last)) if self.is_lapse => due.max((last + GATHER_FOR).min(first + GATHER_AT_MOST)),
            _ => due,
        }
    }

    /// From when a post about the `waiting` members needs nothing of the budget for swings.
    fn due_without_swing(&self, waiting: &[MemberId], now: Instant) -> Instant {
        let is_first_end = !self.has_told_end && self.is_end(waiting);
        if is_first_end || self.is_twice_as_large_as_ever() {
            return now;
        }
        let due_for = |member: &Member| match member.turn {
            MemberTurn::Waiting(content) if !self.is_prompt(member) => self.end_of_wait(content, now),
            _ => now,
        };
        self.members_of(waiting).map(due_for).min().unwrap_or(now)
    }

    /// Releases the news of the `waiting` members.
    pub(super) fn release(&mut self, waiting: &[MemberId], now: Instant) {
        if waiting.is_empty() {
            return;
        }
        if now < self.due_without_swing(waiting, now) {
            self.swings.on_early_post(now);
        } else {
            self.last_regular_post = Some(now);
        }
        let is_end = self.is_end(waiting);
        if is_end {
            self.on_all_clear();
        }
        self.swings.on_post(self.broken().count(), is_end);
        self.largest_posted = self.largest_posted.max(self.size());
        self.last_post = Some(now);
        for id in waiting {
            let is_prompt = self.members.get(id).is_some_and(|member| self.is_prompt(member));
            let Some(member) = self.members.get_mut(id) else { continue };
            member.turn = if is_prompt { MemberTurn::First } else { MemberTurn::Released };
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
