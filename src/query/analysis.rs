//! A CronJob with its related objects, and its schedule as the controller in charge applies it.

use std::borrow::Cow;
use std::sync::Arc;

use super::{Controller, CronJobRecord, Evidence, Neighbours, Outcome, Run, recorded};
use crate::client::Leader;
use crate::model::{Adoption, History, JobObject, StoredHistory, WallTime};
use crate::plan::{Agenda, Budget, Calendar, CronJobObject, InvalidSchedule, Plan, fingerprint};
use crate::schedule::Zone;

#[derive(Clone, Copy, Debug)]
pub(crate) struct AsOf {
    pub(crate) now: WallTime,
    /// The controller's time zone, for CronJobs without one.
    pub(crate) local: Zone,
}

#[derive(Clone, Debug)]
pub(crate) struct Subject {
    pub(crate) cronjob: Arc<CronJobRecord>,
    /// `None` if they could not be read.
    pub(crate) jobs: Option<Vec<Arc<JobObject>>>,
    /// `None` if it names none, or if it could not be read.
    pub(crate) calendar: Option<Arc<Calendar>>,
    /// `None` if no Lease could be read, or none was asked for.
    pub(crate) leader: Option<Leader>,
    /// `None` unless it is [coordinated](Self::is_coordinated) and they could be read.
    pub(crate) neighbours: Option<Arc<dyn Neighbours>>,
}

impl Subject {
    /// Since when our controller has had no leader, if it is in charge of this CronJob.
    pub(crate) fn no_leader_since(&self) -> Option<WallTime> {
        self.leader.as_ref()?.absent_since().filter(|since| self.cronjob.is_unattended_since(*since))
    }

    /// Whether another controller runs it, and ours has recorded its runs.
    pub(crate) fn is_observed(&self) -> bool {
        self.cronjob.controller == Controller::Other && self.cronjob.history.get().observed.is_some()
    }

    /// Whether it is adopted although no Lease of the controller was found.
    pub(crate) fn lacks_installation(&self) -> bool {
        self.leader == Some(Leader::NoLease) && self.cronjob.adoption == Adoption::Marked
    }

    /// The plan without the policies that the controller in charge ignores.
    pub(crate) fn plan(&self, as_of: AsOf) -> Plan {
        let policy = self.cronjob.policy.clone().filter(|_| self.cronjob.controller != Controller::Other);
        let cronjob = Arc::new(CronJobObject { policy, ..self.with_assumed_cutoff(as_of.now).into_owned() });
        let mut plan = Plan::of(cronjob, self.calendar.clone(), as_of.local, as_of.now);
        self.broken_chain().inspect(|broken| plan.set_broken(broken));
        plan
    }

    /// The CronJob, with a cutoff in its history if it has an [edit](CronJobObject::unstored_edit) that is not stored.
    fn with_assumed_cutoff(&self, now: WallTime) -> Cow<'_, CronJobObject> {
        let cronjob: &CronJobObject = &self.cronjob;
        let Some(cutoff) = cronjob.unstored_edit(now).filter(|_| self.is_observed()) else {
            return Cow::Borrowed(cronjob);
        };
        let history = History { cutoff: Some((cutoff, fingerprint(cronjob))), ..cronjob.history.get().clone() };
        Cow::Owned(CronJobObject { history: StoredHistory::Valid(history.into()), ..cronjob.clone() })
    }

    pub(crate) fn zone(&self, as_of: AsOf) -> Zone {
        self.plan(as_of).timetable().map_or(as_of.local, Agenda::zone)
    }

    /// The built-in controller finds no run within a deadline of 0.
    pub(super) fn has_zero_deadline(&self) -> bool {
        self.cronjob.adoption == Adoption::DeadlineOnly && self.cronjob.controller != Controller::Ours
    }

    pub(crate) fn job(&self, name: &str) -> Option<&Arc<JobObject>> {
        self.jobs.iter().flatten().find(|job| *job.key.name == *name)
    }
}

/// What the queries about one CronJob have in common.
pub(super) struct Analysis<'a> {
    pub(super) subject: &'a Subject,
    pub(super) evidence: &'a Evidence,
    pub(super) plan: Plan,
    /// That of the plan.
    pub(super) cronjob: CronJobObject,
    /// The same with all its annotations.
    pub(super) annotated: Cow<'a, CronJobObject>,
    pub(super) local: Zone,
    pub(super) now: WallTime,
    pub(super) zone: Zone,
    /// Only the times after the `recorded` ones are pending in it.
    pub(super) agenda: Result<Agenda, InvalidSchedule>,
    /// The run that would start now.
    pub(super) candidate: Option<WallTime>,
    /// Newest first.
    pub(super) recorded: Vec<Run>,
}

impl<'a> Analysis<'a> {
    pub(super) fn new(subject: &'a Subject, as_of: AsOf, evidence: &'a Evidence) -> Self {
        let recorded = recorded::runs(subject, as_of.now, evidence);
        let newest = recorded.iter().filter(|run| run.request.is_none()).map(Run::last_time).max();
        let (plan, trimmed) = (subject.plan(as_of), subject.cronjob.history.get().trimmed_through);
        let agenda = plan.agenda().map(|it| it.after_run(newest).closed(trimmed)).map_err(Clone::clone);
        let candidate = agenda.as_ref().ok().and_then(|agenda| agenda.candidate(&mut Budget::full()));
        let zone = agenda.as_ref().map_or(as_of.local, Agenda::zone);
        let mut analysis = Self {
            local: as_of.local,
            subject,
            evidence,
            cronjob: plan.cronjob().clone(),
            annotated: subject.with_assumed_cutoff(as_of.now),
            plan,
            now: as_of.now,
            zone,
            agenda,
            candidate,
            recorded,
        };
        // A summary shows only the newest skip.
        if let Some(index) = analysis.recorded.iter().position(|run| run.outcome == Outcome::Skipped)
            && subject.neighbours.is_some()
        {
            analysis.recorded[index] = analysis.with_root_cause(analysis.recorded[index].clone());
        }
        analysis
    }

    pub(super) fn as_of(&self) -> AsOf {
        AsOf { now: self.now, local: self.local }
    }

    pub(super) fn history(&self) -> &History {
        self.cronjob.history.get()
    }

    /// The recorded runs without the requested ones.
    pub(super) fn scheduled(&self) -> impl DoubleEndedIterator<Item = &Run> {
        self.recorded.iter().filter(|run| run.request.is_none())
    }
}
