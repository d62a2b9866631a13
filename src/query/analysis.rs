//! A CronJob with its related objects, and its schedule as the controller in charge applies it.

use std::sync::Arc;

use super::{Controller, CronJobRecord, Evidence, JobRecord, Run, recorded};
use crate::client::Leader;
use crate::model::{Adoption, History, WallTime};
use crate::plan::{Calendar, CronJobObject, Problem};
use crate::reconcile::Agenda;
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
    pub(crate) jobs: Option<Vec<Arc<JobRecord>>>,
    /// `None` if it names none, or if it could not be read.
    pub(crate) calendar: Option<Arc<Calendar>>,
    /// `None` if no Lease could be read, or none was asked for.
    pub(crate) leader: Option<Leader>,
}

impl Subject {
    /// Since when our controller has had no leader, if it is in charge of this CronJob.
    pub(crate) fn no_leader_since(&self) -> Option<WallTime> {
        self.leader.as_ref()?.absent_since().filter(|since| self.cronjob.is_unattended_since(*since))
    }

    /// Whether it is adopted although no Lease of the controller was found.
    pub(crate) fn lacks_installation(&self) -> bool {
        self.leader == Some(Leader::NoLease) && self.cronjob.adoption == Adoption::Marked
    }

    /// The CronJob without the policies that its controller ignores.
    pub(super) fn effective(&self) -> CronJobObject {
        let policy = self.cronjob.policy.clone().filter(|_| self.cronjob.controller != Controller::Other);
        CronJobObject { policy, ..CronJobObject::clone(&self.cronjob) }
    }

    /// The error names the invalid field.
    pub(crate) fn agenda(&self, as_of: AsOf) -> Result<Agenda, String> {
        let cronjob = self.effective();
        if let Some(name) = &cronjob.spec.time_zone {
            Zone::load(name, as_of.local).map_err(|error| format!("spec.timeZone: {error}"))?;
        }
        let agenda = Agenda::of(&cronjob, as_of.local, as_of.now).map_err(|error| format!("spec.schedule: {error}"))?;
        let history = cronjob.history.get();
        Ok(agenda
            .with_calendar(self.calendar.as_ref().and_then(|calendar| calendar.exclusions.clone().ok()))
            .with_cutoff(history.cutoff.map(|(cutoff, _)| cutoff))
            .closed(history.closed_through))
    }

    pub(crate) fn zone(&self, as_of: AsOf) -> Zone {
        self.agenda(as_of).map_or(as_of.local, |agenda| agenda.zone())
    }

    /// The invalid annotation or calendar that holds all runs.
    pub(crate) fn annotation_error(&self) -> Option<&Problem> {
        let calendar = self.calendar.as_ref().and_then(|calendar| calendar.exclusions.as_ref().err());
        self.cronjob.policy().errors.first().or(calendar).filter(|_| self.cronjob.controller != Controller::Other)
    }

    /// The built-in controller finds no run within a deadline of 0.
    pub(super) fn has_zero_deadline(&self) -> bool {
        self.cronjob.adoption == Adoption::DeadlineOnly && self.cronjob.controller != Controller::Ours
    }

    pub(super) fn job(&self, name: &str) -> Option<&Arc<JobRecord>> {
        self.jobs.iter().flatten().find(|job| *job.key.name == *name)
    }
}

/// What the queries about one CronJob have in common.
pub(super) struct Analysis<'a> {
    pub(super) subject: &'a Subject,
    pub(super) evidence: &'a Evidence,
    /// See [`Subject::effective`].
    pub(super) cronjob: CronJobObject,
    pub(super) now: WallTime,
    pub(super) zone: Zone,
    /// Only the times after the `recorded` ones are pending in it.
    pub(super) agenda: Result<Agenda, String>,
    /// Newest first.
    pub(super) recorded: Vec<Run>,
}

impl<'a> Analysis<'a> {
    pub(super) fn new(subject: &'a Subject, as_of: AsOf, evidence: &'a Evidence) -> Self {
        let recorded = recorded::runs(subject, as_of.now, evidence);
        let newest = recorded.iter().filter(|run| run.request.is_none()).map(Run::last_time).max();
        let agenda =
            subject.agenda(as_of).map(|it| it.after_run(newest).closed(subject.cronjob.history.get().trimmed_through));
        let zone = agenda.as_ref().map_or(as_of.local, Agenda::zone);
        Self { subject, evidence, cronjob: subject.effective(), now: as_of.now, zone, agenda, recorded }
    }

    pub(super) fn history(&self) -> &History {
        self.cronjob.history.get()
    }

    /// The recorded runs without the requested ones.
    pub(super) fn scheduled(&self) -> impl DoubleEndedIterator<Item = &Run> {
        self.recorded.iter().filter(|run| run.request.is_none())
    }
}
