//! Records what the [`Witness`](crate::reconcile::Witness) knows: causes, and the runs that others have started.

use std::sync::Arc;

use chrono::SubsecRound;

use super::{ActiveList, Reconcile, Task};
use crate::model::{Announcement, CronJob, CronJobStatus, FinishedRun, History, Job, RunRecord, StoredHistory};
use crate::plan::{Calendar, CronJobObject};
use crate::reconcile::ledger::Observation;
use crate::reconcile::request::Validity;
use crate::reconcile::witness::{Observed, Review};

impl Reconcile<'_> {
    pub(super) fn is_observed(&self) -> bool {
        self.observes && !self.is_ours()
    }

    /// Whether this controller runs or observes the CronJob, and the CronJob is not being deleted.
    pub(crate) fn is_followed(&self) -> bool {
        (self.is_ours() || self.observes) && !self.base.deleting
    }

    /// The whole reconcile of a CronJob that another controller runs. Its only write is that of the history.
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
        self.todo = [Task::Assess { is_confirmed: false }, Task::WriteHistory].into();
    }

    /// Records the outcomes in `review`. Returns whether there were any.
    pub(super) fn record_review(&mut self, review: &mut Review) -> bool {
        // Jobs that ended before the observation, or before the last stored run, are listed but not counted or announced.
        let last_end = || self.base.history.get().finished().filter_map(FinishedRun::end).max();
        let since = if self.is_observed() { self.history().observed } else { last_end() };
        let outcomes = std::mem::take(&mut review.outcomes);
        for outcome in outcomes.iter().cloned() {
            match outcome {
                Observed::Finished(run, job) if self.history().lacks(&run) => {
                    let (is_news, run) = (run.end().is_none_or(|end| Some(end) >= since), self.completed(run, &job));
                    self.observe(run.at, Observation::Ended { run, is_news });
                }
                Observed::Finished(run, job) => self.amend(run, &job),
                Observed::Skipped(runs, previous) => {
                    _ = self.observe(runs.last, Observation::Skipped { runs, previous })
                }
            }
        }
        if let Some((mark, warning)) = review.wrong_zone.take() {
            self.memory.runs.journal.change().wrong_zone = Some(mark);
            self.warn("TimeZoneDiffers", warning, None);
        }
        if self.is_observed() {
            let journal = &mut self.memory.runs.journal;
            journal.set_blocked(review.blocked.take());
            review.create_error.take().inspect(|error| journal.set_create_error(error.at, &error.message));
        }
        !outcomes.is_empty()
    }

    /// The CronJob with what this reconcile knows of its status and its history.
    pub(crate) fn current(&self) -> CronJobObject {
        let status = CronJobStatus { active: self.active.to_vec(), ..self.status };
        CronJobObject {
            cronjob: Arc::new(CronJob { status, ..CronJob::clone(&self.base) }),
            history: self.memory.runs.journal.shared().map_or(StoredHistory::Missing, StoredHistory::Valid),
            alert_labels: self.cached.alert_labels.clone(),
            ..CronJobObject::clone(&self.base)
        }
    }

    pub(crate) fn calendar(&self) -> Option<Arc<Calendar>> {
        self.plan.calendar().cloned()
    }

    pub(crate) fn history(&self) -> &History {
        self.memory.runs.journal.history()
    }

    /// Marks a final outcome as unsent, so that the write that records it also records the notification.
    pub(super) fn announce(&mut self, record: &RunRecord) {
        let route = self.witness.as_ref().map(|witness| witness.route(&self.base)).unwrap_or_default();
        let event = Announcement::of(record, self.history().consecutive_failures, self.now.trunc_subsecs(0));
        if let Some(event) = event.filter(|it| route.of(it.kind, None).next().is_some()) {
            self.memory.runs.journal.change().unsent.push(event);
        }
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
