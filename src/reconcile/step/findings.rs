//! Records what the [`Witness`](crate::reconcile::Witness) knows: causes, stuck runs, and the runs of an observed CronJob.

use std::sync::Arc;

use chrono::SubsecRound;

use super::{ActiveList, Reconcile, Task};
use crate::model::{CronJob, CronJobStatus, FinishedRun, History, Job, RunRecord, StoredHistory};
use crate::plan::{Calendar, CronJobObject};
use crate::reconcile::ledger::Observation;
use crate::reconcile::request::Validity;
use crate::reconcile::witness::{Observed, Review};

impl Reconcile<'_> {
    pub(super) fn is_observed(&self) -> bool {
        self.observes && !self.is_ours()
    }

    /// The whole reconcile of a CronJob that another controller runs. Its only request writes the history.
    pub(super) fn observe_only(&mut self) {
        self.report_problems();
        self.memory.runs.forget_open();
        self.validity = Validity::Valid;
        self.active = ActiveList::new(self.base.status.active.clone());
        let journal = &mut self.memory.runs.journal;
        if journal.history().observed.is_none_or(|since| since > self.now) {
            let history = journal.change();
            (history.observed, history.paused) = (Some(self.now.trunc_subsecs(0)), None);
        }
        self.store_cutoff();
        let review = self.review();
        let since = self.memory.runs.journal.history().observed;
        for outcome in review.outcomes.iter().cloned() {
            match outcome {
                Observed::Finished(run, job) if self.memory.runs.journal.history().lacks(&run) => {
                    let (is_news, run) = (run.end().is_none_or(|end| Some(end) >= since), self.completed(run, &job));
                    self.observe(run.at, Observation::Ended { run, is_news });
                }
                Observed::Finished(run, job) => self.amend(run, &job),
                Observed::Skipped(runs, previous) => {
                    _ = self.observe(runs.last, Observation::Skipped { runs, previous })
                }
            }
        }
        self.memory.runs.journal.set_blocked(review.blocked.clone());
        self.conclude(review);
        self.todo = [Task::WriteHistory].into();
    }

    pub(super) fn review(&self) -> Review {
        let history = self.memory.runs.journal.history();
        let current = || self.current();
        self.witness.as_ref().map(|it| it.review(&self.plan, history, &current, self.now)).unwrap_or_default()
    }

    /// The CronJob with what this reconcile knows of its status and its history.
    pub(crate) fn current(&self) -> CronJobObject {
        let status = CronJobStatus { active: self.active.to_vec(), ..self.status };
        CronJobObject {
            cronjob: Arc::new(CronJob { status, ..CronJob::clone(&self.base) }),
            history: self.memory.runs.journal.shared().map_or(StoredHistory::Missing, StoredHistory::Valid),
            ..CronJobObject::clone(&self.base)
        }
    }

    pub(crate) fn calendar(&self) -> Option<Arc<Calendar>> {
        self.plan.calendar().cloned()
    }

    pub(crate) fn history(&self) -> &History {
        self.memory.runs.journal.history()
    }

    /// Stores whether a run is stuck, and drops the notifications that have been delivered.
    pub(super) fn conclude(&mut self, review: Review) {
        let Some(witness) = self.witness.clone() else { return };
        self.revisit(review.revisit_at);
        let (base, journal) = (&self.base, &mut self.memory.runs.journal);
        if journal.history().is_other_stuck(review.stuck.as_ref()) {
            journal.change().set_stuck(review.stuck, witness.wanted(base));
        }
        let history = journal.history();
        if history.unsent.is_empty() && history.alarm.is_none() {
            return;
        }
        let wanted = witness.wanted(base);
        let mut unsent = history.unsent.clone();
        unsent.retain(|it| wanted.contains(it.kind) && !witness.is_settled(&it.id(&base.uid)));
        let alarm = history.alarm.clone().filter(|it| wanted.contains(it.kind));
        if (&unsent, &alarm) != (&history.unsent, &history.alarm) {
            let history = journal.change();
            (history.unsent, history.alarm) = (unsent, alarm);
        }
    }

    /// Marks a final outcome as unsent, so that the write that records it also records the notification.
    pub(super) fn announce(&mut self, record: &RunRecord) {
        let wanted = self.witness.as_ref().map(|witness| witness.wanted(&self.base)).unwrap_or_default();
        if wanted.is_empty() {
            return;
        }
        let stuck = self.history().stuck.as_ref().and_then(|stuck| stuck.job.as_ref());
        let is_unfinished = |job: &Arc<Job>| Some(&job.key.name) == stuck && job.finish.is_none() && !job.deleting;
        let is_stuck = stuck.is_some() && self.cache.children(&self.base.uid).iter().any(is_unfinished);
        self.memory.runs.journal.change().announce_outcome(record, wanted, is_stuck);
    }

    pub(super) fn completed(&self, run: FinishedRun, job: &Job) -> FinishedRun {
        match &self.witness {
            Some(witness) => witness.complete(run, job),
            None => run,
        }
    }

    /// The watch of Pods can be behind that of Jobs, and an entry may be older than the permission to watch Pods.
    pub(super) fn amend(&mut self, run: FinishedRun, job: &Job) {
        if self.history().lacks_cause(&run) {
            let run = self.completed(run, job);
            if run.cause.as_ref().is_some_and(|cause| cause.is_specific()) {
                self.memory.runs.journal.change().amend(&run);
            }
        }
    }

    /// Brings a history within its size limit.
    pub(super) fn fitter(&self) -> impl Fn(&mut History) + use<> {
        let (witness, base) = (self.witness.clone(), self.base.clone());
        move |history| witness.iter().for_each(|witness| history.fit(|history| witness.size(&base, history)))
    }
}
