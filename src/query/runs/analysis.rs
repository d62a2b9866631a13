//! The input of every query. A [`CronJobSnapshot`] is a CronJob with its related objects. An [`Analysis`] adds what all
//! queries derive from that: the schedule as the controller in charge applies it, and the runs of which there is a
//! record.

use std::borrow::Cow;
use std::sync::{Arc, OnceLock};

use super::recorded;
use crate::client::Leader;
use crate::model::{Adoption, History, JobObject, Lapse, Outstanding, StoredHistory, WallTime};
use crate::plan::{Budget, Calendar, CronJobObject, InvalidSchedule, PendingRuns, Plan, RunId, fingerprint};
use crate::query::{CronJobRecord, Evidence, Neighbours, Run, RunBy, RunOutcome};
use crate::schedule::Zone;

/// The time at which a query is evaluated.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AsOf {
    pub(crate) now: WallTime,
    /// The controller's time zone, for CronJobs without one.
    pub(crate) local: Zone,
}

/// A CronJob and its related objects, as they were read at one time.
#[derive(Clone, Debug)]
pub(crate) struct CronJobSnapshot {
    pub(crate) cronjob: Arc<CronJobRecord>,
    /// Its Jobs, or `None` if they could not be read.
    pub(crate) jobs: Option<Vec<Arc<JobObject>>>,
    /// The calendar that it names, if that could be read.
    pub(crate) calendar: Option<Arc<Calendar>>,
    /// What the controller's Lease shows, or `None` if it was not read.
    pub(crate) leader: Option<Leader>,
    /// The other CronJobs of its namespace, if they were read.
    pub(crate) neighbours: Option<Arc<dyn Neighbours>>,
}

impl CronJobSnapshot {
    /// When this controller lost its leader, if it has none now and is in charge of this CronJob.
    pub(crate) fn no_leader_since(&self) -> Option<WallTime> {
        self.leader.as_ref()?.absent_since().filter(|since| self.cronjob.is_unattended_since(*since))
    }

    /// Whether another controller runs it, and ours has recorded its runs.
    pub(crate) fn is_observed(&self) -> bool {
        self.cronjob.controller == RunBy::Other && self.cronjob.history.get().scheduling.observed.is_some()
    }

    /// Whether it is adopted although no Lease of the controller was found.
    pub(crate) fn lacks_installation(&self) -> bool {
        self.leader == Some(Leader::NoLease) && self.cronjob.adoption == Adoption::Marked
    }

    /// The CronJob's plan. If another controller runs it, that ignores our policy annotations, and so does the plan.
    pub(crate) fn plan(&self, as_of: AsOf) -> Plan {
        let policy = if self.cronjob.controller == RunBy::Other { None } else { self.cronjob.policy.clone() };
        let cronjob = Arc::new(CronJobObject { policy, ..self.with_assumed_cutoff(as_of.now).into_owned() });
        let mut plan = Plan::of(cronjob, self.calendar_of_controller(), as_of.local, as_of.now);
        if let Some(broken) = self.broken_chain() {
            plan.set_broken_chain(&broken);
        }
        plan
    }

    /// The calendar as the controller sees it. A user may be allowed to read a ConfigMap that the controller may not.
    fn calendar_of_controller(&self) -> Option<Arc<Calendar>> {
        if self.cronjob.history.get().scheduling.calendar_unreadable {
            return self.cronjob.calendar().map(|key| Arc::new(Calendar::unreadable(key)));
        }
        self.calendar.clone()
    }

    /// The CronJob. If it is observed and its schedule has an [edit](CronJobObject::unstored_edit) that the history
    /// lacks, the result is a copy whose history has it.
    fn with_assumed_cutoff(&self, now: WallTime) -> Cow<'_, CronJobObject> {
        let cronjob: &CronJobObject = &self.cronjob;
        let Some(cutoff) = cronjob.unstored_edit(now).filter(|_| self.is_observed()) else {
            return Cow::Borrowed(cronjob);
        };
        let mut history = cronjob.history.get().clone();
        history.scheduling.cutoff = Some((cutoff, fingerprint(cronjob)));
        Cow::Owned(CronJobObject { history: StoredHistory::Valid(history.into()), ..cronjob.clone() })
    }

    pub(crate) fn zone(&self, as_of: AsOf) -> Zone {
        self.plan(as_of).pending_runs().map_or(as_of.local, PendingRuns::zone)
    }

    /// Whether `spec.startingDeadlineSeconds: 0` keeps the built-in controller from starting any run.
    pub(crate) fn has_zero_deadline(&self) -> bool {
        self.cronjob.has_zero_deadline() && self.cronjob.controller != RunBy::Ours
    }

    /// Why its adoption has stopped working, if it has.
    pub(in crate::query) fn lapse(&self) -> Option<Lapse> {
        let cronjob = &self.cronjob;
        if cronjob.controller == RunBy::Ours {
            // A command takes every adopted CronJob for ours, and learns from the Lease that the leader only observes.
            let only_observes =
                matches!(self.leader, Some(Leader::Observer { .. })) && self.no_leader_since().is_some();
            return (only_observes && cronjob.adoption == Adoption::Marked).then_some(Lapse::OnlyObserved);
        }
        if cronjob.adoption == Adoption::Marked {
            return Some(Lapse::OnlyObserved);
        }
        cronjob.half_adoption(cronjob.history.get())
    }

    pub(crate) fn job(&self, name: &str) -> Option<&Arc<JobObject>> {
        self.jobs.iter().flatten().find(|job| *job.key.name == *name)
    }

    /// The Job of `run`, if it still exists.
    pub(in crate::query) fn job_of(&self, run: &Run) -> Option<&Arc<JobObject>> {
        self.job(run.job_name.as_deref()?)
    }
}

/// The values that all queries about one CronJob need. The other files of this module add their methods to it.
pub(crate) struct Analysis<'a> {
    pub(crate) snapshot: &'a CronJobSnapshot,
    pub(crate) evidence: &'a Evidence,
    pub(in crate::query) plan: Plan,
    /// The CronJob as `plan` has it, which may be without its policy annotations.
    pub(crate) cronjob: CronJobObject,
    /// The same CronJob with all its annotations.
    pub(in crate::query) annotated: Cow<'a, CronJobObject>,
    /// The time zone for CronJobs that name none.
    pub(in crate::query) local: Zone,
    pub(crate) now: WallTime,
    /// The time zone of this CronJob.
    pub(crate) zone: Zone,
    /// The scheduled times. Only those after the newest of the `recorded` runs count as pending.
    pub(crate) pending_runs: Result<PendingRuns, InvalidSchedule>,
    /// The scheduled time of the run that would start now.
    pub(in crate::query) candidate: Option<WallTime>,
    /// The runs that the history, a Job, an event or the status shows, newest first.
    pub(crate) recorded: Vec<Run>,
    /// See [`Plan::outstanding`].
    pub(in crate::query) outstanding: Outstanding,
    /// The result of [`Self::newest_unrecorded`], which follows the whole chain of upstreams.
    pub(super) unrecorded: OnceLock<Option<Run>>,
}

impl<'a> Analysis<'a> {
    pub(crate) fn new(snapshot: &'a CronJobSnapshot, as_of: AsOf, evidence: &'a Evidence) -> Self {
        let recorded = recorded::runs(snapshot, as_of.now, evidence);
        let newest = recorded.iter().filter(|run| run.request.is_none()).map(Run::last_time).max();
        let plan = snapshot.plan(as_of);
        let trimmed = snapshot.cronjob.history.get().log.trimmed_through;
        let pending_runs =
            plan.stored_pending_runs().map(|runs| runs.after_run(newest).closed(trimmed)).map_err(Clone::clone);
        let candidate = pending_runs.as_ref().ok().and_then(|pending_runs| pending_runs.candidate(&mut Budget::full()));
        let zone = pending_runs.as_ref().map_or(as_of.local, PendingRuns::zone);
        let mut analysis = Self {
            local: as_of.local,
            snapshot,
            evidence,
            cronjob: plan.cronjob().clone(),
            annotated: snapshot.with_assumed_cutoff(as_of.now),
            outstanding: plan.outstanding(),
            plan,
            now: as_of.now,
            zone,
            pending_runs,
            candidate,
            recorded,
            unrecorded: OnceLock::new(),
        };
        for index in 0..analysis.recorded.len() {
            analysis.recorded[index].outstanding = analysis.outstanding_of(&analysis.recorded[index]);
        }
        // A summary shows only the newest skip, so only that one gets its root cause here.
        if let Some(index) = analysis.recorded.iter().position(|run| run.outcome == RunOutcome::Skipped)
            && snapshot.is_coordinated()
        {
            analysis.recorded[index] = analysis.with_root_cause(analysis.recorded[index].clone());
        }
        analysis
    }

    pub(crate) fn as_of(&self) -> AsOf {
        AsOf { now: self.now, local: self.local }
    }

    pub(crate) fn history(&self) -> &History {
        self.cronjob.history.get()
    }

    /// The recorded runs without manual runs and backfills, newest first.
    pub(crate) fn scheduled(&self) -> impl DoubleEndedIterator<Item = &Run> {
        self.recorded.iter().filter(|run| run.request.is_none())
    }

    /// Whether the scheduled run of `at` has or had a Job. The status can lag behind that.
    pub(in crate::query) fn has_job_for(&self, at: WallTime) -> bool {
        self.scheduled().any(|run| run.job_name.is_some() && run.covers(at))
    }

    /// The runs whose Jobs have not ended, oldest first.
    pub(in crate::query) fn running(&self) -> impl Iterator<Item = &Run> {
        self.recorded.iter().rev().filter(|run| run.outcome == RunOutcome::Running)
    }

    pub(in crate::query) fn is_manual(&self, run: &Run) -> bool {
        run.request.is_some() && !RunId::is_backfill(&self.cronjob, &run.key())
    }

    /// The arguments of the `kubectl cron` command `verb` for this CronJob.
    pub(crate) fn command(&self, verb: &str) -> String {
        format!("{verb} {}", self.snapshot.cronjob.arguments())
    }
}
