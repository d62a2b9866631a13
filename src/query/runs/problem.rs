//! The [`Problem`] of an unhealthy CronJob, and which of many have the same cause.

use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::analysis::Analysis;
use super::recorded;
use crate::health::HealthReason;
use crate::model::{
    CauseKey, JobObject, JobSpan, KeepOutput, LapseReport, NotificationKind, RunNames, Symptoms, WallTime, best_line,
};
use crate::query::CronJobRecord;

pub(in crate::query) const ERROR_LINE_BYTES: usize = 160;

#[derive(Clone, Debug)]
pub(crate) struct Problem {
    pub(in crate::query) cronjob: Arc<CronJobRecord>,
    kind: NotificationKind,
    /// The time of the run that it is about.
    pub(in crate::query) at: WallTime,
    /// The name of the cause, such as `OOMKilled` or `Forbid`.
    pub(crate) word: Option<String>,
    pub(crate) message: String,
    lapse: Option<LapseReport>,
    span: Option<JobSpan>,
    /// The Job whose log may be read.
    pub(in crate::query) job: Option<Arc<JobObject>>,
    /// What the history stores, until [`Outputs`](crate::query::Outputs) has more.
    pub(in crate::query) output: Option<Box<str>>,
}

impl Analysis<'_> {
    pub(in crate::query) fn problem(&self, reason: &HealthReason) -> Problem {
        let cronjob = self.snapshot.cronjob.clone();
        let own_run = self.recorded.iter().find(|run| run.is(&reason.run)).filter(|_| reason.lapse.is_none());
        let run = reason.culprit.as_deref().or_else(|| self.blocker_of(own_run?));
        let run_with_output = run.filter(|_| cronjob.policy().keep_output != KeepOutput::No);
        Problem {
            cronjob,
            kind: reason.health.kind(),
            at: reason.run.at,
            word: reason.cause.clone(),
            message: reason.message.clone(),
            lapse: reason.lapse.clone(),
            span: run.and_then(|run| self.snapshot.job_span(run)),
            job: run_with_output.and_then(|run| self.snapshot.job_of(run)).cloned(),
            output: run_with_output.and_then(|run| recorded::stored_output(self.history(), run)).map(Into::into),
        }
    }
}

impl Problem {
    /// `None` if too little is known to compare it with others.
    pub(crate) fn cause(&self) -> Option<CauseKey> {
        let symptoms = Symptoms {
            kind: self.kind,
            word: self.word.as_deref(),
            message: Some(&self.message),
            output: self.output.as_deref(),
            lapse: self.lapse.as_ref(),
            names: RunNames { cronjob: &self.cronjob.key, jobs: self.span.iter().collect() },
        };
        symptoms.cause().map(|(key, _)| key)
    }

    pub(crate) fn error_line(&self) -> Option<String> {
        best_line(self.output.as_deref()?, ERROR_LINE_BYTES)
    }
}

/// Two or more CronJobs with the same cause.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CauseGroup {
    /// Counts from 1, in the order of the list.
    pub(crate) number: usize,
    pub(crate) size: usize,
}

/// Moves each of `items` up behind the first with the same cause, and returns it with its group.
pub(crate) fn group_by_cause<T>(
    items: Vec<T>,
    problem: impl Fn(&T) -> Option<&Problem>,
) -> Vec<(T, Option<CauseGroup>)> {
    let mut groups: Vec<Vec<T>> = Vec::new();
    let mut index_of: FxHashMap<CauseKey, usize> = FxHashMap::default();
    for item in items {
        let index = match problem(&item).and_then(Problem::cause) {
            Some(cause) => *index_of.entry(cause).or_insert(groups.len()),
            None => groups.len(),
        };
        match groups.get_mut(index) {
            Some(group) => group.push(item),
            None => groups.push(vec![item]),
        }
    }
    let (mut grouped, mut number) = (Vec::new(), 0);
    for items in groups {
        let size = items.len();
        number += usize::from(size > 1);
        grouped.extend(items.into_iter().map(|item| (item, (size > 1).then_some(CauseGroup { number, size }))));
    }
    grouped
}
