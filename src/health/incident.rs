//! Brings the stored incident in line with an assessment, and announces what that changes.

use std::sync::Arc;

use chrono::{SubsecRound, TimeDelta};

use super::results::FLAPS_WITHIN;
use super::{Assessment, Concern, Finding, GRACE};
use crate::model::{
    Announcement, Condition, Health, History, Incident, NotificationKind, Route, RunKey, Stuck, WallTime,
};

const REMINDER_AFTER: TimeDelta = TimeDelta::hours(1);

/// What [`advance`] makes of a history.
pub(crate) struct Change {
    pub(crate) incident: Incident,
    pub(crate) unsent: Vec<Announcement>,
    /// When an announcement is due although the assessment stays the same.
    pub(crate) look_again_at: Option<WallTime>,
    failures_in_a_row: u32,
    now: WallTime,
}

/// The incident and the unsent notifications that follow from `assessment`.
pub(crate) fn advance(history: &History, assessment: &Assessment, route: &Route, now: WallTime) -> Change {
    let (now, unsent, failures_in_a_row) = (now.trunc_subsecs(0), history.unsent.clone(), history.consecutive_failures);
    let mut change = Change { incident: Incident::NONE, unsent, look_again_at: None, failures_in_a_row, now };
    let mut incident = history.incident().clone();
    change.upgrade(&mut incident, route);
    let ended = [(&mut incident.problem, &assessment.problem), (&mut incident.behind, &assessment.behind)]
        .map(|(condition, finding)| change.follow(condition, finding, assessment));
    change.follow_stuck(&mut incident, assessment, route);
    for (condition, finding) in
        [(&mut incident.problem, &assessment.problem), (&mut incident.behind, &assessment.behind)]
    {
        if let Some(condition) = condition.as_mut().filter(|it| it.is_open(now)) {
            change.announce_problem(condition, finding.unacknowledged(), route);
        }
    }
    if let Some(condition) = ended.into_iter().flatten().next() {
        change.announce_recovery(&mut incident, &condition, assessment, route);
    }
    change.unsent.retain(|it| route.of(it.kind, it.to.as_deref()).next().is_some());
    Change { incident, ..change }
}

impl Incident {
    /// Without the conditions that ended too long ago to flap. Dropping them is worth no request.
    pub(crate) fn without_old(&self, now: WallTime) -> Self {
        let is_recent = |it: &Condition| it.ended.is_none_or(|ended| (now - ended).abs() < FLAPS_WITHIN);
        let [problem, behind] = [&self.problem, &self.behind].map(|it| it.clone().filter(is_recent));
        Self { problem, behind, stuck: self.stuck.clone() }
    }
}

impl Change {
    /// Release 0.3.0 sent each notification to every receiver that wanted its kind.
    fn upgrade(&mut self, incident: &mut Incident, route: &Route) {
        let wanting = |kind| {
            let all = route.0.iter().filter(|it| it.runs.contains(kind) || it.changes.contains(kind));
            Some(all.map(|it| it.name.clone()).collect())
        };
        for announcement in self.unsent.iter_mut().filter(|it| it.time.is_none()) {
            (announcement.time, announcement.to) = (Some(self.now), wanting(announcement.kind));
        }
        if let Some(problem) = incident.problem.as_mut().filter(|it| it.notified.is_none()) {
            (problem.notified, problem.notified_at) = (wanting(problem.health.kind()), self.now);
        }
    }

    /// Opens, updates or ends one condition. Returns it if it has ended now.
    fn follow(
        &mut self,
        slot: &mut Option<Condition>,
        finding: &Finding,
        assessment: &Assessment,
    ) -> Option<Condition> {
        let (now, is_unended) = (self.now, slot.as_ref().is_some_and(|it| it.ended.is_none()));
        let Some(first) = finding.concerns.first() else {
            slot.take_if(|it| is_unended && it.since > now);
            let condition = slot.as_mut().filter(|it| is_unended && assessment.shows_end_of(it))?;
            condition.ended = Some(now);
            return Some(condition.clone());
        };
        // A calendar or an upstream may be applied a moment after the CronJob that needs it.
        let since = if first.health == Health::Invalid { now + GRACE } else { now };
        if !is_unended && !first.is_acknowledged {
            let notified = slot.take().and_then(|ended| ended.notified).or(Some(Vec::new()));
            *slot = Some(Condition {
                needs: finding.needs,
                notified,
                ..Condition::new(first.health, first.run.clone(), since)
            });
        }
        let condition = slot.as_mut().filter(|it| it.ended.is_none())?;
        let newest = finding.concerns.iter().rev().max_by_key(|it| it.run.at)?;
        condition.has_news |= newest.run.at > condition.run.at || first.health.kind() != condition.health.kind();
        if newest.run.at >= condition.run.at {
            condition.run = newest.run.clone();
        }
        condition.health = first.health;
        condition.kinds = condition.kinds.iter().chain(finding.concerns.iter().map(|it| it.health.kind())).collect();
        // Times in the future come from a wrong clock.
        (condition.since, condition.run.at) = (condition.since.min(since), condition.run.at.min(now));
        condition.notified_at = condition.notified_at.min(since);
        self.look_again(condition.since);
        None
    }

    fn follow_stuck(&mut self, incident: &mut Incident, assessment: &Assessment, route: &Route) {
        let is_due = incident.problem.as_ref().is_none_or(|it| it.since <= self.now);
        let concern = assessment.stuck.as_ref().filter(|_| is_due);
        let stuck = concern.map(|concern| {
            let cause = concern.job.as_ref().and_then(|run| run.cause.clone()).map(Arc::new);
            let job = concern.job.as_ref().and_then(|run| run.job.clone());
            let since = job.is_some().then(|| concern.began.trunc_subsecs(0));
            Stuck { at: concern.subject().at, job, since, cause }
        });
        if let Some(concern) = concern.filter(|concern| incident.stuck.is_none() && !concern.is_acknowledged)
            && route.of(NotificationKind::Stuck, None).next().is_some()
        {
            self.unsent.push(self.announcement(NotificationKind::Stuck, concern.subject()));
        }
        // The wording changes with each retry of the kubelet.
        let gist = |it: &Stuck| (it.job.clone(), it.cause.as_ref().map(|cause| cause.kind));
        if incident.stuck.as_ref().map(gist) != stuck.as_ref().map(gist) {
            incident.stuck = stuck;
        }
    }

    /// Each receiver hears of a condition once. Chat, which gets no event for each run, is reminded if there is news.
    fn announce_problem(&mut self, condition: &mut Condition, concerns: &[Concern], route: &Route) {
        let notified = condition.notified.get_or_insert_default();
        notified.retain(|name| route.0.iter().any(|it| it.name == *name));
        let reminder = condition.notified_at + REMINDER_AFTER;
        let has_news = condition.has_news && condition.health != Health::Behind;
        let mut informed = Vec::new();
        for concern in concerns {
            let kind = concern.health.kind();
            let mut to = Vec::new();
            for recipient in route.0.iter().filter(|it| it.changes.contains(kind) && !informed.contains(&it.name)) {
                let needs_reminder = has_news && !recipient.runs.contains(kind);
                if !notified.contains(&recipient.name) || needs_reminder && reminder <= self.now {
                    to.push(recipient.name.clone());
                } else if needs_reminder {
                    self.look_again(reminder);
                }
            }
            informed.extend(to.iter().cloned());
            self.send(self.announcement(kind, concern.subject()), kind, to, route);
        }
        if !informed.is_empty() {
            (condition.notified_at, condition.has_news) = (self.now, false);
            informed.retain(|name| !notified.contains(name));
            notified.append(&mut informed);
        }
    }

    /// Tells the receivers that know of no other open condition.
    fn announce_recovery(
        &mut self,
        incident: &mut Incident,
        ended: &Condition,
        assessment: &Assessment,
        route: &Route,
    ) {
        let knows = |name: &Arc<str>, is_over: bool| {
            let mut conditions = incident.conditions().filter(|it| it.ended.is_some() == is_over);
            conditions.any(|it| it.notified.iter().flatten().any(|known| known == name))
        };
        let names = route.0.iter().filter(|it| knows(&it.name, true) && !knows(&it.name, false));
        let (all, kind) = (Vec::from_iter(names.clone().map(|it| it.name.clone())), NotificationKind::Recovered);
        let to = names.filter(|it| it.changes.contains(kind)).map(|it| it.name.clone()).collect();
        let success = assessment.success.clone().filter(|success| success.at >= ended.run.at);
        let run = success.unwrap_or(ended.run.clone());
        // While the other condition is open, a success is still only a success.
        let replaces =
            if incident.conditions().all(|it| it.ended.is_some()) { NotificationKind::Succeeded } else { kind };
        self.send(self.announcement(kind, run), replaces, to, route);
        for slot in [&mut incident.problem, &mut incident.behind] {
            slot.iter_mut().filter_map(|it| it.notified.as_mut()).for_each(|it| it.retain(|name| !all.contains(name)));
            // A corrected mistake says nothing about the runs that follow.
            slot.take_if(|it| it.ended.is_some() && it.health == Health::Invalid);
        }
    }

    fn announcement(&self, kind: NotificationKind, run: RunKey) -> Announcement {
        Announcement::new(kind, run, self.failures_in_a_row, self.now)
    }

    /// Sends `change` in place of the event of the same run that has the kind `replaces`, so that a run has one event.
    fn send(&mut self, change: Announcement, replaces: NotificationKind, mut to: Vec<Arc<str>>, route: &Route) {
        if to.is_empty() {
            return;
        }
        let is_same = |it: &Announcement| it.kind == replaces && it.run.is_same(&change.run) && it.to.is_none();
        if let Some(index) = self.unsent.iter().position(is_same) {
            self.unsent.remove(index);
            let others =
                Vec::from_iter(route.of(replaces, None).map(|it| it.name.clone()).filter(|it| !to.contains(it)));
            to.extend(others);
        }
        self.unsent.push(Announcement { to: Some(to), ..change });
    }

    fn look_again(&mut self, at: WallTime) {
        self.look_again_at = self.look_again_at.into_iter().chain((at > self.now).then_some(at)).min();
    }
}

impl Assessment {
    /// Whether a condition that does not hold has ended. A suspension, a wait or a deleted Job only hides it.
    fn shows_end_of(&self, condition: &Condition) -> bool {
        self.success.as_ref().is_some_and(|success| success.at >= condition.run.at)
            || self.health() == Health::Healthy && condition.health != Health::Behind
    }

    /// Whether it would open, end or hide a condition for a reason that a stale cache also shows.
    pub(crate) fn suspects(&self, incident: &Incident) -> bool {
        let is_absence = |it: &Concern| !matches!(it.health, Health::Failing | Health::Invalid);
        let both = [(&incident.problem, &self.problem), (&incident.behind, &self.behind)];
        both.into_iter().any(|(stored, finding)| {
            match (stored.as_ref().filter(|it| it.ended.is_none()), finding.concerns.first()) {
                (None, Some(concern)) => is_absence(concern) && !concern.is_acknowledged,
                (Some(_), None) => self.has_unexplained_success,
                _ => false,
            }
        })
    }
}
