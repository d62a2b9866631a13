//! Tracks which CronJobs share a [`Cause`], and decides when Slack hears more about it.
//!
//! An *outbreak* is one cause with the CronJobs that have had it. The notifications of a large one wait in the queue
//! for its next update. They are not settled meanwhile, so the next leader sends them if this one stops.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use tokio::time::Instant;

use super::cause::Cause;
use crate::model::{Flavor, Notification, NotificationKind, ObjectKey, Recipient, Uid, WallTime};
use crate::notify::Alert;
use crate::notify::protocol::DEFAULT_LIFETIME;
use crate::notify::queue::CAPACITY;

/// The notifications of an outbreak with fewer CronJobs wait for no update.
const LARGE_FROM: usize = 5;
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
/// A cause that has reached no other CronJob for this long has stopped spreading, so the next one is reported at once.
const SPREADS_FOR: Duration = Duration::from_secs(3600);
/// While notifications wait, the queue is examined at most this often.
const PLANNING_INTERVAL: Duration = Duration::from_secs(1);
/// How many notification IDs are kept for each CronJob.
const MAX_IDS: usize = 4;

pub(super) type MemberId = (Flavor, ObjectKey);

fn id_of(notification: &Notification) -> MemberId {
    (notification.flavor, notification.cronjob.clone())
}

/// One part of a message.
pub(in crate::notify) struct Entry {
    /// Without a `report`, exactly one.
    pub(in crate::notify) notifications: Vec<Arc<Notification>>,
    pub(super) report: Option<Report>,
}

/// The state of an outbreak at one of its updates.
pub(super) struct Report {
    pub(super) cause: Arc<Cause>,
    pub(super) line: String,
    /// Whether the lines of other CronJobs have other numbers or names.
    pub(super) lines_differ: bool,
    /// The scheduled time of the earliest affected run, or the start of the earliest lapse.
    pub(super) since: WallTime,
    /// The CronJobs that have not recovered, as far as the receiver has been notified.
    pub(super) affected: Vec<ObjectKey>,
    /// Those of `affected` that this update is about.
    pub(super) news: Vec<ObjectKey>,
    /// The CronJobs that still have the lapse, if the cause is one.
    pub(super) lapsed: Vec<MemberId>,
    /// Set if this update has a recovery or a deletion.
    pub(super) ending: Option<Ending>,
}

pub(super) struct Ending {
    pub(super) recovered: usize,
    /// The CronJobs whose recovery this update is about.
    pub(super) news: Vec<ObjectKey>,
    pub(super) deleted: usize,
    pub(super) acknowledged: usize,
    /// The CronJobs whose recovery the receiver still expects.
    pub(super) broken: Vec<ObjectKey>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Condition {
    Broken,
    /// It had the problem, and does not notify of recoveries.
    Untracked,
    /// Its alerts have ended without a recovery, as when a user suspends it.
    Acknowledged,
    Recovered,
    Deleted,
}

impl Condition {
    fn has_ended(self) -> bool {
        matches!(self, Self::Recovered | Self::Deleted)
    }
}

struct Member {
    cronjob: ObjectKey,
    condition: Condition,
    /// The IDs of its latest notifications that belong to the outbreak.
    ids: Vec<Arc<str>>,
    notified: Instant,
    /// When its lapse began, until that is repaired. Another problem may keep it broken for longer.
    lapsed: Option<WallTime>,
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

struct Outbreak {
    line: String,
    lines_differ: bool,
    since: WallTime,
    members: BTreeMap<MemberId, Member>,
    last_spread: Instant,
    spread: Pace,
    recovery: Pace,
}

impl Outbreak {
    fn is_large(&self) -> bool {
        self.members.len() >= LARGE_FROM
    }

    fn cronjobs(&self, is_wanted: impl Fn(Condition) -> bool) -> Vec<ObjectKey> {
        let members = self.members.values().filter(|member| is_wanted(member.condition));
        let mut cronjobs: Vec<ObjectKey> = members.map(|member| member.cronjob.clone()).collect();
        cronjobs.sort();
        cronjobs
    }

    /// The members that `notifications` are about, in their order.
    fn members_of(&self, notifications: &[Arc<Notification>]) -> Vec<&Member> {
        let mut seen = FxHashSet::default();
        let distinct = notifications.iter().filter(|notification| seen.insert(&notification.uid));
        distinct.filter_map(|notification| self.members.get(&id_of(notification))).collect()
    }

    /// When the update about `news` is due.
    fn due(&self, cause: &Cause, news: &[&Member], now: Instant) -> Instant {
        let paced = self.paced(news, now);
        let arrivals = news.iter().map(|member| member.notified);
        match (arrivals.clone().min(), arrivals.max()) {
            (Some(first), Some(last)) if cause.lapse.is_some() => {
                paced.max((last + GATHER_FOR).min(first + GATHER_AT_MOST))
            }
            _ => paced,
        }
    }

    fn paced(&self, news: &[&Member], now: Instant) -> Instant {
        if !self.is_large() {
            return now;
        }
        let is_over = self.members.values().all(|member| member.condition != Condition::Broken);
        let due_for = |member: &&Member| match member.condition.has_ended() {
            true if is_over => now,
            true => self.recovery.due.unwrap_or(now),
            false => self.spread.due.unwrap_or(now),
        };
        news.iter().map(due_for).min().unwrap_or(now)
    }

    fn report(&self, cause: &Arc<Cause>, news: &[&Member]) -> Report {
        let (ended, affected): (Vec<&Member>, Vec<&Member>) = news.iter().partition(|it| it.condition.has_ended());
        let ending = (!ended.is_empty()).then(|| Ending {
            recovered: self.cronjobs(|condition| condition == Condition::Recovered).len(),
            news: ended.iter().filter(|it| it.condition == Condition::Recovered).map(|it| it.cronjob.clone()).collect(),
            deleted: self.cronjobs(|condition| condition == Condition::Deleted).len(),
            acknowledged: self.cronjobs(|condition| condition == Condition::Acknowledged).len(),
            broken: self.cronjobs(|condition| condition == Condition::Broken),
        });
        let mut report = Report {
            lapsed: Vec::new(),
            cause: cause.clone(),
            line: self.line.clone(),
            lines_differ: self.lines_differ,
            since: self.since,
            affected: self.cronjobs(|condition| !condition.has_ended()),
            news: affected.iter().map(|member| member.cronjob.clone()).collect(),
            ending,
        };
        if let Some(since) = self.members.values().filter_map(|member| member.lapsed).min() {
            let lapsed = self.members.iter().filter(|(_, member)| member.lapsed.is_some());
            report.lapsed = lapsed.map(|(id, _)| id.clone()).collect();
            report.affected = report.lapsed.iter().map(|(_, cronjob)| cronjob.clone()).collect();
            if !report.news.is_empty() {
                report.since = since;
            }
        }
        report
    }
}

/// The outbreaks that one receiver has been notified of.
#[derive(Default)]
pub(in crate::notify) struct Outbreaks {
    by_cause: FxHashMap<Arc<Cause>, Outbreak>,
    cause_of: FxHashMap<MemberId, Arc<Cause>>,
    /// Set if the last plan has left notifications to wait.
    hold: Option<Hold>,
    /// Set if no later update will be sent, so that nothing may wait for one.
    is_last_update: bool,
}

#[derive(Clone, Copy)]
struct Hold {
    notifications: usize,
    planned: Instant,
    until: Instant,
}

impl Outbreaks {
    /// Takes in a notification that is about to be queued.
    pub(super) fn add(&mut self, notification: &Notification, recipient: &Recipient, now: Instant) {
        match notification.kind {
            NotificationKind::Recovered => self.end(notification, now),
            NotificationKind::Behind | NotificationKind::Succeeded | NotificationKind::Skipped => {}
            NotificationKind::Failed | NotificationKind::Missed | NotificationKind::Stuck => {
                match Cause::of(notification, recipient.gets_output) {
                    Some((cause, line)) => self.join(Arc::new(cause), line, notification, recipient, now),
                    None => self.leave(&id_of(notification)),
                }
            }
        }
    }

    fn join(
        &mut self,
        cause: Arc<Cause>,
        line: String,
        notification: &Notification,
        recipient: &Recipient,
        now: Instant,
    ) {
        let id = &id_of(notification);
        if self.cause_of.get(id) != Some(&cause) {
            self.leave(id);
            if self.cause_of.len() >= CAPACITY {
                return;
            }
        }
        let cause = self.by_cause.get_key_value(&cause).map_or(cause.clone(), |(known, _)| known.clone());
        self.cause_of.insert(id.clone(), cause.clone());
        let since = notification.lapse.as_ref().map_or(notification.scheduled_time, |lapse| lapse.since);
        let outbreak = self.by_cause.entry(cause).or_insert_with(|| {
            let (members, spread, recovery) = Default::default();
            Outbreak { line: line.clone(), lines_differ: false, since, members, last_spread: now, spread, recovery }
        });
        outbreak.lines_differ |= outbreak.line != line;
        outbreak.since = outbreak.since.min(since);
        if outbreak.members.get(id).is_none_or(|member| member.condition.has_ended()) {
            if outbreak.last_spread + SPREADS_FOR < now {
                (outbreak.spread, outbreak.recovery) = Default::default();
            }
            outbreak.last_spread = now;
        }
        let is_tracked = recipient.changes.contains(NotificationKind::Recovered);
        let condition = if is_tracked { Condition::Broken } else { Condition::Untracked };
        let new = || Member {
            cronjob: notification.cronjob.clone(),
            condition,
            ids: Vec::new(),
            notified: now,
            lapsed: None,
        };
        outbreak.members.entry(id.clone()).or_insert_with(new).update(condition, notification, now);
    }

    fn end(&mut self, notification: &Notification, now: Instant) {
        let Some(cause) = self.cause_of.get(&id_of(notification)) else { return };
        let Some(outbreak) = self.by_cause.get_mut(cause) else { return };
        let Some(member) = outbreak.members.get_mut(&id_of(notification)) else { return };
        // An earlier recovery has ended the problem of the outbreak, so this one ends another.
        if member.condition.has_ended() {
            return self.leave(&id_of(notification));
        }
        let condition = if notification.is_deletion { Condition::Deleted } else { Condition::Recovered };
        member.update(condition, notification, now);
        if outbreak.is_large() && outbreak.recovery.due.is_none() {
            outbreak.recovery.start_interval(RECOVERY_MINUTES, now);
        }
    }

    /// Takes in the firing alerts of a CronJob, and returns whether that has changed an outbreak.
    pub(in crate::notify) fn set_firing(&mut self, id: &MemberId, firing: &[Alert]) -> bool {
        let Some(cause) = self.cause_of.get(id) else { return false };
        let (outbreak, kind) = (self.by_cause.get_mut(cause), cause.lapse.as_ref().map(|(kind, _)| *kind));
        let Some(member) = outbreak.and_then(|outbreak| outbreak.members.get_mut(id)) else { return false };
        let lapse = firing.iter().find_map(|alert| alert.notification.lapse.as_ref());
        member.lapsed = lapse.filter(|lapse| Some(lapse.kind) == kind).map(|lapse| lapse.since);
        member.condition = match (member.condition, !firing.is_empty()) {
            (Condition::Broken, false) => Condition::Acknowledged,
            (Condition::Acknowledged, true) => Condition::Broken,
            _ => return false,
        };
        self.hold = None;
        true
    }

    pub(in crate::notify) fn stop_holding(&mut self) {
        (self.is_last_update, self.hold) = (true, None);
    }

    fn leave(&mut self, id: &MemberId) {
        let Some(cause) = self.cause_of.remove(id) else { return };
        let Some(outbreak) = self.by_cause.get_mut(&cause) else { return };
        outbreak.members.remove(id);
        if outbreak.members.is_empty() {
            self.by_cause.remove(&cause);
        }
    }

    /// How many queued notifications wait for the update of an outbreak.
    pub(in crate::notify) fn held(&self) -> usize {
        self.hold.map_or(0, |hold| hold.notifications)
    }

    /// If notifications wait, when a queue with `queued` notifications needs its next plan.
    pub(in crate::notify) fn next_plan(&self, queued: usize) -> Option<Instant> {
        let hold = self.hold?;
        Some(if queued == hold.notifications { hold.until } else { hold.planned + PLANNING_INTERVAL })
    }

    /// Returns the entries that are due, with the outbreaks first. `queued` has each CronJob's notifications in order.
    pub(super) fn plan(&mut self, queued: Vec<Arc<Notification>>, now: Instant) -> Vec<Entry> {
        // The notifications of a CronJob keep their order, so one that is sent alone takes the others with it.
        let mut alone: FxHashSet<&Uid> = queued.iter().filter(|it| !self.includes(it)).map(|it| &it.uid).collect();
        let mut by_cause: FxHashMap<Arc<Cause>, Vec<Arc<Notification>>> = FxHashMap::default();
        for notification in queued.iter().filter(|notification| !alone.contains(&notification.uid)) {
            if let Some(cause) = self.cause_of.get(&id_of(notification)) {
                by_cause.entry(cause.clone()).or_default().push(notification.clone());
            }
        }

        let (mut entries, mut hold) = (Vec::new(), None::<Hold>);
        for (cause, notifications) in &by_cause {
            let Some(outbreak) = self.by_cause.get(cause) else { continue };
            let news = outbreak.members_of(notifications);
            let due = outbreak.due(cause, &news, now);
            let is_shared_lapse = cause.lapse.is_some() && outbreak.members.len() > 1;
            if now < due && !self.is_last_update {
                let hold = hold.get_or_insert(Hold { notifications: 0, planned: now, until: due });
                (hold.notifications, hold.until) = (hold.notifications + notifications.len(), hold.until.min(due));
            } else if news.len() > 1 || outbreak.is_large() || is_shared_lapse {
                let report = Some(outbreak.report(cause, &news));
                entries.push(Entry { notifications: notifications.clone(), report });
            } else {
                alone.extend(notifications.iter().map(|notification| &notification.uid));
            }
        }
        let singles = queued.iter().filter(|notification| alone.contains(&notification.uid));
        entries.extend(singles.map(|notification| Entry { notifications: vec![notification.clone()], report: None }));
        self.hold = hold;
        self.forget_past(|cause| by_cause.contains_key(cause), now);
        entries
    }

    fn includes(&self, notification: &Notification) -> bool {
        let outbreak = self.cause_of.get(&id_of(notification)).and_then(|cause| self.by_cause.get(cause));
        let member = outbreak.and_then(|outbreak| outbreak.members.get(&id_of(notification)));
        member.is_some_and(|member| member.ids.contains(&notification.id))
    }

    /// Forgets the outbreaks whose end has been sent, and the CronJobs that have been silent for a day.
    fn forget_past(&mut self, has_news: impl Fn(&Cause) -> bool, now: Instant) {
        let mut past = Vec::new();
        for (cause, outbreak) in &self.by_cause {
            let is_over = !has_news(cause) && outbreak.members.values().all(|member| member.condition.has_ended());
            let members = outbreak.members.iter().filter(|(_, it)| is_over || it.notified + DEFAULT_LIFETIME < now);
            past.extend(members.map(|(id, _)| id.clone()));
        }
        past.iter().for_each(|id| self.leave(id));
    }

    /// Starts the interval until the next update, once the receiver is done with `entry`.
    pub(in crate::notify) fn on_settled(&mut self, entry: &Entry, now: Instant) {
        let Some(report) = &entry.report else { return };
        let Some(outbreak) = self.by_cause.get_mut(&report.cause).filter(|it| it.is_large()) else { return };
        if !report.news.is_empty() {
            let minutes = if report.cause.lapse.is_some() { LAPSE_SPREAD_MINUTES } else { SPREAD_MINUTES };
            outbreak.spread.start_interval(minutes, now);
        }
        if let Some(ending) = &report.ending {
            outbreak.recovery.start_interval(RECOVERY_MINUTES, now);
            // The message has said that the worst is over, so a relapse must not wait.
            if ending.recovered > report.affected.len() {
                outbreak.spread = Pace::default();
            }
        }
    }
}

impl Member {
    fn update(&mut self, condition: Condition, notification: &Notification, now: Instant) {
        (self.condition, self.notified) = (condition, now);
        self.lapsed = notification.lapse.as_ref().map(|lapse| lapse.since);
        if self.ids.len() == MAX_IDS {
            self.ids.remove(0);
        }
        self.ids.push(notification.id.clone());
    }
}
