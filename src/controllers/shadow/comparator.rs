//! Closes the comparisons of shadow mode once their deadline has passed, and reports each as a [`Record`] of how the
//! active controller differed from the plan.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::comparison::{Comparison, CreatedJob, LATE_AFTER, WATCH_SKEW};
use super::explain::Explainer;
use super::plan::{Action, Planner, ShadowPlan};
use super::record::{API_VERSION, Difference, Planned, Record, Seen, UNEXPLAINED, time};
use super::state::{DeletedJob, ShadowState};
use super::tally::Tally;
use crate::model::{CronJob, Job, WallTime, job_name};
use crate::reconcile::Rule;

/// Reports the comparisons of one controller.
pub(super) struct Comparator {
    pub(super) controller: &'static str,
    pub(super) tally: Tally,
    /// The number of open comparisons, over all CronJobs.
    pub(super) open: Arc<AtomicUsize>,
}

/// The result for one scheduled time, or for one Job that was deleted or kept.
struct RecordDraft {
    due: WallTime,
    difference: Difference,
    rule: Option<Rule>,
    planned: Planned,
    seen: Seen,
    message: String,
}

impl Comparator {
    /// Updates the number of open comparisons after that of one CronJob has changed from `before` to `after`.
    pub(super) fn count_open(&self, before: usize, after: usize) {
        self.open.fetch_add(after, Ordering::Relaxed);
        self.forget(before);
    }

    /// Subtracts comparisons from the open ones, for example because their CronJob is gone.
    pub(super) fn forget(&self, comparisons: usize) {
        self.open.fetch_sub(comparisons, Ordering::Relaxed);
    }

    /// Reports every comparison, deletion and kept Job whose deadline has passed.
    pub(super) fn close(&self, state: &mut ShadowState, planner: &Planner, now: WallTime) {
        while let Some(index) = (0..state.comparisons.len()).find(|index| state.deadline(*index) <= now) {
            let comparison = state.comparisons.remove(index);
            self.close_comparison(state, planner, &comparison);
        }
        if !state.view.cronjob.deleting {
            self.close_deletions(state, planner, now);
            self.close_excess_jobs(state, planner, now);
        }
        self.close_foreign_deletions(state, planner, now);
    }

    fn close_comparison(&self, state: &mut ShadowState, planner: &Planner, comparison: &Comparison) {
        let mut draft = match &comparison.seen {
            Some(seen) => on_seen(state, planner, comparison, seen),
            None if comparison.is_planned() => on_missing(state, planner, comparison),
            None => {
                RecordDraft::new(Difference::None, comparison.due, &comparison.plan, why_not_started(&comparison.plan))
            }
        };
        if draft.planned.job.is_some() && !comparison.replaced.is_empty() {
            draft.planned.action = Action::Replace.as_str();
        }
        for job in std::mem::take(&mut state.matched_deletions).iter().chain(&comparison.replaced) {
            let name = job.key.name.to_string();
            if !draft.planned.deletions.contains(&name) {
                draft.planned.deletions.push(name.clone());
            }
            draft.seen.deletions.push(name);
        }
        self.report(&state.view.cronjob, draft);
    }

    /// Reports the deletions that no plan has matched in time, and those that came after the Job was reported as kept.
    fn close_deletions(&self, state: &mut ShadowState, planner: &Planner, now: WallTime) {
        let (overdue, waiting) = std::mem::take(&mut state.unmatched_deletions)
            .into_iter()
            .partition(|deleted: &DeletedJob| deleted.received_at + WATCH_SKEW <= now);
        state.unmatched_deletions = waiting;
        for DeletedJob { job, plan, .. } in overdue {
            if job.finish.is_some() && has_time_to_live(&state.view.cronjob) {
                continue;
            }
            let nothing = || ShadowPlan::nothing(state.view.clone(), now);
            let plan = plan.unwrap_or_else(nothing);
            let rule = explainer(state, planner, &plan).deleted(&job);
            let message = format!("{} was deleted, which we would have kept; perhaps by another client", job.key.name);
            let draft = RecordDraft {
                rule,
                ..RecordDraft::new(Difference::Deleted, scheduled_time_of(&job, now), &plan, message)
            };
            self.report(&state.view.cronjob, draft.with_seen_deletion(&job));
        }
        for job in std::mem::take(&mut state.late_deletions) {
            let plan = ShadowPlan::nothing(state.view.clone(), now);
            let message = format!("{} was deleted after all", job.key.name);
            let draft = RecordDraft::new(Difference::Late, scheduled_time_of(&job, now), &plan, message);
            self.report(&state.view.cronjob, draft.with_seen_deletion(&job).with_planned_deletion(&job));
        }
    }

    /// Reports the Jobs that exceed the history limits and have not been deleted in time.
    fn close_excess_jobs(&self, state: &mut ShadowState, planner: &Planner, now: WallTime) {
        let mut overdue = Vec::new();
        for excess in &mut state.excess_jobs {
            if !excess.reported && excess.since + LATE_AFTER <= now {
                excess.reported = true;
                overdue.push(excess.job.clone());
            }
        }
        for job in overdue {
            let plan = ShadowPlan::nothing(state.view.clone(), now);
            let rule = explainer(state, planner, &plan).kept(&job);
            let message = format!("{} lies beyond the history limits and was kept", job.key.name);
            let draft = RecordDraft {
                rule,
                ..RecordDraft::new(Difference::Kept, scheduled_time_of(&job, now), &plan, message)
            };
            self.report(&state.view.cronjob, draft.with_planned_deletion(&job));
        }
    }

    /// Reports deleted Jobs that belong to another owner with the CronJob's name. This applies only if Kubernetes'
    /// controller, which matches owners by name, would have deleted them for the history limits.
    fn close_foreign_deletions(&self, state: &mut ShadowState, planner: &Planner, now: WallTime) {
        for job in std::mem::take(&mut state.foreign_deletions) {
            let plan = ShadowPlan::nothing(state.view.clone(), now);
            if !explainer(state, planner, &plan).is_beyond_limits_by_name(&job) {
                continue;
            }
            let message = format!("{}, which belongs to another owner of the same name, was deleted", job.key.name);
            let draft = RecordDraft::new(Difference::Deleted, scheduled_time_of(&job, now), &plan, message)
                .with_seen_deletion(&job);
            self.report(&state.view.cronjob, RecordDraft { rule: Some(Rule::OwnerByUid), ..draft });
        }
    }

    fn report(&self, cronjob: &CronJob, draft: RecordDraft) {
        let RecordDraft { due, difference, rule, planned, seen, message } = draft;
        let rule = difference.is_decision().then(|| rule.map_or(UNEXPLAINED, Rule::name));
        if let Some(rule) = rule {
            tracing::info!(
                controller = self.controller,
                cronjob = %cronjob.key,
                %difference,
                rule,
                message,
                "difference"
            );
        }
        self.tally.record(&Record {
            api_version: API_VERSION,
            kind: "Instant",
            controller: self.controller,
            namespace: cronjob.key.namespace.to_string(),
            name: cronjob.key.name.to_string(),
            uid: cronjob.uid.to_string(),
            due: time(due),
            planned,
            seen,
            difference,
            rule,
            message,
        });
    }
}

/// The result for a scheduled time whose Job was observed.
fn on_seen(state: &mut ShadowState, planner: &Planner, comparison: &Comparison, seen: &CreatedJob) -> RecordDraft {
    let again = state.started >= Some(comparison.due);
    state.started = state.started.max(Some(comparison.due));
    let (name, due) = (&seen.job.key.name, comparison.due);
    let begun = comparison.starting.as_ref().map_or(due, |(_, since)| *since);
    let late = seen.at.signed_duration_since(begun);
    let draft = match &comparison.starting {
        _ if again => {
            let rule = (comparison.last < Some(due)).then_some(Rule::OwnRunRecorded);
            let message = format!("the run was started a second time, as {name} with another uid");
            RecordDraft { rule, ..RecordDraft::new(Difference::Started, due, &comparison.plan, message) }
        }
        None if state.reported_missing.contains(&due) => {
            let message = format!("{name} was started after all, after the next scheduled time");
            RecordDraft::new(Difference::Late, due, &comparison.plan, message)
        }
        None => {
            let rule = explainer(state, planner, &comparison.plan).started(due);
            let message = format!("{name} was started; {}", why_not_started(&comparison.plan));
            RecordDraft { rule, ..RecordDraft::new(Difference::Started, due, &comparison.plan, message) }
        }
        Some((plan, _)) if !comparison.to_replace.is_empty() => {
            let kept: Vec<&str> = comparison.to_replace.iter().map(|job| &*job.key.name).collect();
            let rule = comparison.to_replace.first().and_then(|job| explainer(state, planner, plan).kept(job));
            let message = format!("{name} was started; {} was not deleted before", kept.join(", "));
            RecordDraft { rule, ..RecordDraft::new(Difference::Kept, due, plan, message) }
        }
        Some((plan, _)) if late > LATE_AFTER => {
            let message = format!("{name} was started {} s after its time", late.num_seconds());
            RecordDraft::new(Difference::Late, due, plan, message)
        }
        Some((plan, _)) => RecordDraft::new(Difference::None, due, plan, format!("{name} was started")),
    };
    draft.with_job(seen)
}

/// The result for a planned run whose Job was not observed. If an unplanned Job was started, it is taken to have
/// replaced this run.
fn on_missing(state: &mut ShadowState, planner: &Planner, comparison: &Comparison) -> RecordDraft {
    let due = comparison.due;
    let ours = job_name(&state.view.cronjob.key.name, due);
    let claimed =
        state.comparisons.iter().position(|other| other.is_unmatched() && !state.reported_missing.contains(&other.due));
    let other = claimed.map(|index| state.comparisons.remove(index)).and_then(|other| Some((other.due, other.seen?)));
    state.record_missing(due);
    let Some((theirs, seen)) = other else {
        let rule = explainer(state, planner, &comparison.plan).not_started(due);
        let message = format!("{ours} was not seen; we would have started it");
        return RecordDraft { rule, ..RecordDraft::new(Difference::NotStarted, due, &comparison.plan, message) };
    };
    state.started = state.started.max(Some(theirs));
    let rule = explainer(state, planner, &comparison.plan).elsewhere(due, theirs);
    let message = format!("{} was started instead of {ours}", seen.job.key.name);
    RecordDraft { rule, ..RecordDraft::new(Difference::Elsewhere, due, &comparison.plan, message) }.with_job(&seen)
}

fn explainer<'a>(state: &ShadowState, planner: &'a Planner, plan: &'a ShadowPlan) -> Explainer<'a> {
    Explainer { settings: planner.settings, jobs: &planner.jobs, plan, last_edit: state.last_edit() }
}

impl RecordDraft {
    fn new(difference: Difference, due: WallTime, plan: &ShadowPlan, message: String) -> Self {
        let starts = plan.start == Some(due);
        let action = if plan.start.is_some() && !starts { Action::None } else { plan.action };
        let planned = Planned {
            action: action.as_str(),
            job: starts.then(|| job_name(&plan.before.cronjob.key.name, due)),
            deletions: plan.replaced.iter().filter(|_| starts).map(|job| job.key.name.to_string()).collect(),
        };
        Self { due, difference, rule: None, planned, seen: Seen::default(), message }
    }

    fn with_job(mut self, seen: &CreatedJob) -> Self {
        self.seen.job = Some(seen.job.key.name.to_string());
        self.seen.uid = Some(seen.job.uid.to_string());
        self.seen.at = Some(time(seen.at));
        self
    }

    /// Adds `job` to the observed deletions.
    fn with_seen_deletion(mut self, job: &Job) -> Self {
        self.seen.deletions.push(job.key.name.to_string());
        self
    }

    /// Adds `job` to the planned deletions.
    fn with_planned_deletion(mut self, job: &Job) -> Self {
        self.planned.deletions.push(job.key.name.to_string());
        self
    }
}

/// Why the plan starts no run, for the message of a record.
fn why_not_started(plan: &ShadowPlan) -> String {
    match plan.action {
        Action::Skip => "an earlier run is active and the policy is Forbid".to_owned(),
        Action::Missed => "the run is past its deadline".to_owned(),
        Action::Exists => "a Job of the run's name exists".to_owned(),
        Action::Suspended => "the CronJob is suspended".to_owned(),
        Action::Invalid => "its schedule or zone cannot be used".to_owned(),
        Action::Start | Action::Replace | Action::None => "no such run is scheduled".to_owned(),
    }
}

/// The scheduled time of a Job, or else its creation time.
fn scheduled_time_of(job: &Job, now: WallTime) -> WallTime {
    job.scheduled_time.or(job.creation_time).unwrap_or(now)
}

/// Whether the Job template sets `ttlSecondsAfterFinished`, so that the TTL controller deletes finished Jobs.
fn has_time_to_live(cronjob: &CronJob) -> bool {
    cronjob.spec.template.spec_json.as_deref().is_some_and(|spec| spec.contains("\"ttlSecondsAfterFinished\""))
}
