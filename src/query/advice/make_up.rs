//! Decides how to make up for a run that has failed, was missed, or whose Job is to be deleted. Begin with
//! [`Advisor::make_up`]. A command is advised only if nothing else does the same work once the [`Steps`] are taken.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::steps::Steps;
use super::{Advisor, advise, suggest, suggest_kubectl};
use crate::model::{Policy, WallTime};
use crate::plan::{Budget, MAX_BACKFILL_RUNS, PREFIX, RequestKind, UserTime};
use crate::query::{Advice, Run, RunBy, RunOutcome, RunSource, text};

/// What a run was meant to do. Runs with equal work are made up for once.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Work {
    /// That of the schedule, which any later run does too.
    Scheduled,
    /// That of each scheduled time in a missed range.
    Range(WallTime, WallTime),
    /// That of one scheduled time, under `missed-runs: all`.
    Time(WallTime),
    /// That of one scheduled time, with the variables of a backfill.
    Backfill(WallTime),
    /// That of the manual run with this Job, whose variables are not recorded.
    Manual(Option<Arc<str>>),
}

/// How the work of a run gets done.
#[derive(Debug)]
pub(super) enum MakeUp<'a> {
    /// This run has done it, or is doing it.
    DoneBy(&'a Run),
    /// This run would do it, but its Job keeps a template that does not work.
    UpTo(&'a Run),
    /// The run may have done its work, although it has not succeeded.
    MayBeDone,
    /// The open request with this id will start a run for it.
    Requested(Arc<str>),
    /// The run of this scheduled time starts by itself.
    Due(WallTime, DueRunAwaits),
    /// No run can be requested until this has ended.
    NotYet(Rival<'a>),
    Trigger,
    /// A backfill from the first time to the second, for scheduled runs.
    Backfill(WallTime, WallTime),
    /// The same with the variables of an earlier backfill.
    RepeatBackfill(WallTime, WallTime),
    RepeatCommand,
}

/// The step after which a due run starts.
#[derive(Clone, Copy, Debug)]
pub(super) enum DueRunAwaits {
    Nothing,
    Resume,
    Deletion,
    /// A change of the CronJob, which makes another controller notice the run.
    Change,
}

/// What a manual run would be rejected for, or would replace.
#[derive(Debug)]
pub(super) enum Rival<'a> {
    Job(Arc<str>),
    /// An open request, by its id. Its next run starts as soon as no Job is active.
    Request(&'a str),
}

/// Whether one `backfill` command may make up for both runs. A missed range may already be too long for one command.
fn can_share_command(one: &Run, other: &Run) -> bool {
    one.request == other.request && one.through.is_none() && other.through.is_none()
}

impl Advisor<'_> {
    /// How to make up for the `explained` run if it has a problem, for the runs whose Jobs cannot start, and for the
    /// outstanding times.
    pub(super) fn for_lost_runs(&self, explained: Option<&Run>, steps: &Steps<'_>) -> Vec<Advice> {
        let (mut runs, mut advice) = (steps.unstarted_runs().to_vec(), Vec::new());
        match explained.filter(|run| run.is_problem()) {
            // Its record can outlive that of its repair, so only the outstanding times show whether it needs one.
            Some(run) if self.analysis.is_time_wanted(run) => advice.extend(self.for_settled_time(run)),
            Some(run) => runs.push(run),
            None => {}
        }
        let make_ups = self.joined_make_ups(self.one_for_each_work(runs), steps);
        advice.extend(make_ups.iter().map(|(run, make_up)| self.describe_make_up(run, make_up)));
        advice.extend(self.for_outstanding());
        advice
    }

    /// One of `runs` for each piece of work, in the order in which to make up for them.
    fn one_for_each_work<'r>(&self, mut runs: Vec<&'r Run>) -> Vec<&'r Run> {
        // The newest run stands for the others with the same work. `trigger` comes first, because under `Replace` it
        // would delete the Job of a backfill.
        runs.sort_by_cached_key(|run| (self.work_of(run), Reverse((run.scheduled_time, run.created()))));
        let mut seen = BTreeSet::new();
        runs.retain(|run| seen.insert(self.work_of(run)));
        runs.retain(|run| !matches!(self.work_of(run), Work::Time(at) if seen.contains(&Work::Backfill(at))));
        runs
    }

    /// How the work of each of `runs` gets done. Consecutive times share a backfill, which is paired with their first run.
    fn joined_make_ups<'r>(&self, runs: Vec<&'r Run>, steps: &Steps<'_>) -> Vec<(&'r Run, MakeUp<'_>)> {
        let mut make_ups: Vec<(&Run, MakeUp<'_>)> = Vec::new();
        let mut times_in_last = 0;
        for run in runs {
            let make_up = self.make_up(run, steps);
            let is_joined = match make_ups.last_mut() {
                Some((first, range)) if times_in_last < MAX_BACKFILL_RUNS && can_share_command(first, run) => {
                    self.extend_backfill(range, &make_up)
                }
                _ => false,
            };
            if is_joined {
                times_in_last += 1;
            } else {
                make_ups.push((run, make_up));
                times_in_last = 1;
            }
        }
        make_ups
    }

    /// Adds the times of `next` to `range`, if both are backfills and no time lies between them. A CronJob takes only
    /// ten requests at once.
    fn extend_backfill(&self, range: &mut MakeUp<'_>, next: &MakeUp<'_>) -> bool {
        let (end, next_from, next_to) = match (range, next) {
            (MakeUp::Backfill(_, end), MakeUp::Backfill(from, to))
            | (MakeUp::RepeatBackfill(_, end), MakeUp::RepeatBackfill(from, to)) => (end, *from, *to),
            _ => return false,
        };
        let is_adjacent = self.backfills_exactly(&[*end, next_from]);
        if is_adjacent {
            *end = next_to;
        }
        is_adjacent
    }

    /// Whether a backfill from the first of `times` to the last would run all of them, and no other time.
    fn backfills_exactly(&self, times: &[WallTime]) -> bool {
        let (Ok(pending_runs), Some(from), Some(to)) = (&self.analysis.pending_runs, times.first(), times.last())
        else {
            return false;
        };
        let range = (UserTime::Exact(*from), UserTime::Exact(*to));
        pending_runs.backfill_times(range, None, &mut Budget::full()).is_ok_and(|found| found == times)
    }

    /// How the work of `run` gets done once the user has taken the `steps`.
    pub(super) fn make_up(&self, run: &Run, steps: &Steps<'_>) -> MakeUp<'_> {
        let work = self.work_of(run);
        let may_be_done = run.may_have_done_work();
        if matches!(work, Work::Manual(_)) {
            return if may_be_done { MakeUp::MayBeDone } else { MakeUp::RepeatCommand };
        }
        let others = self.analysis.recorded.iter().filter(|other| self.does_work_of(other, run, &work, steps));
        if let Some(other) = others.min_by_key(|other| steps.needs_new_template(other)) {
            return if steps.needs_new_template(other) { MakeUp::UpTo(other) } else { MakeUp::DoneBy(other) };
        }
        if let Some(id) =
            self.analysis.plan.prospects(self.analysis.history()).request_for(run.last_time(), RequestKind::Run)
        {
            return MakeUp::Requested(id);
        }
        match work {
            _ if may_be_done => MakeUp::MayBeDone,
            Work::Time(_) | Work::Backfill(_) if self.may_be_backfilled(run) => MakeUp::MayBeDone,
            Work::Range(from, to) => MakeUp::Backfill(from, to),
            Work::Time(at) => MakeUp::Backfill(at, at),
            Work::Backfill(at) => MakeUp::RepeatBackfill(at, at),
            Work::Scheduled | Work::Manual(_) => self.make_up_scheduled(run, steps),
        }
    }

    fn make_up_scheduled(&self, run: &Run, steps: &Steps<'_>) -> MakeUp<'_> {
        let remaining =
            || self.analysis.running().filter(|run| !steps.deletes(run)).filter_map(|run| run.job_name.as_deref());
        if let Some(job) = self.analysis.plan.blocker(remaining()).and_then(|cause| cause.job_name) {
            return MakeUp::NotYet(Rival::Job(job));
        }
        if let Some(at) = self.due_run(steps).filter(|at| *at >= run.last_time()) {
            let is_blocked =
                self.analysis.plan.blocker(self.analysis.running().filter_map(|run| run.job_name.as_deref())).is_some();
            let awaits = if steps.resumes {
                DueRunAwaits::Resume
            } else if is_blocked {
                DueRunAwaits::Deletion
            } else if self.analysis.run_before_edit().is_some() {
                DueRunAwaits::Change
            } else {
                DueRunAwaits::Nothing
            };
            return MakeUp::Due(at, awaits);
        }
        if let Some(request) = self.analysis.cronjob.open_manual_requests().next() {
            return MakeUp::Requested(request.id.clone());
        }
        if self.analysis.cronjob.spec.policy == Policy::Allow {
            return MakeUp::Trigger;
        }
        if let Some(job) = remaining().next() {
            return MakeUp::NotYet(Rival::Job(job.into()));
        }
        match self.analysis.cronjob.open_requests().next() {
            Some(request) => MakeUp::NotYet(Rival::Request(&request.id)),
            None => MakeUp::Trigger,
        }
    }

    fn work_of(&self, run: &Run) -> Work {
        if self.analysis.is_manual(run) {
            return Work::Manual(run.job_name.clone());
        }
        if run.request.is_some() {
            return Work::Backfill(run.scheduled_time);
        }
        // Only our controller can backfill.
        if self.analysis.snapshot.cronjob.controller != RunBy::Ours {
            return Work::Scheduled;
        }
        if let Some(last) = run.through {
            return Work::Range(run.scheduled_time, last);
        }
        // A backfill rejects a time that the schedule no longer has.
        if self.analysis.needs_every_time() && self.backfills_exactly(&[run.scheduled_time]) {
            return Work::Time(run.scheduled_time);
        }
        Work::Scheduled
    }

    /// Whether a later backfill of the time of `run` may have done its work, although it has failed.
    fn may_be_backfilled(&self, run: &Run) -> bool {
        let mut later = self
            .analysis
            .recorded
            .iter()
            .filter(|other| other.created() > run.created() && !self.analysis.is_manual(other));
        later.any(|other| other.covers(run.scheduled_time) && other.outcome.is_failure() && other.may_have_done_work())
    }

    /// Whether `other` has done or is doing the `work` of `run`.
    fn does_work_of(&self, other: &Run, run: &Run, work: &Work, steps: &Steps<'_>) -> bool {
        let has_given_up = self.analysis.snapshot.job_of(other).is_some_and(|job| job.has_given_up());
        let is_active = other.outcome == RunOutcome::Running && !has_given_up;
        if other == run {
            return is_active && !steps.deletes(run);
        }
        if !is_active && other.outcome != RunOutcome::Succeeded {
            return false;
        }
        if steps.is_unstarted(other) {
            return false;
        }
        let is_later = other.scheduled_time >= run.last_time();
        let is_for_same_time = other.covers(run.last_time()) && !self.analysis.is_manual(other);
        match work {
            Work::Scheduled => is_later,
            Work::Range(..) => is_later && other.request.is_some(),
            Work::Time(_) => is_for_same_time,
            Work::Backfill(_) if is_active => is_for_same_time,
            // A user who backfills a time that has already succeeded wants it done again. A run of which there is no
            // record has no creation time to compare with.
            Work::Backfill(at) => run.source != RunSource::Inferred && other.has_done_since(*at, run.created()),
            Work::Manual(_) => false,
        }
    }

    /// Whether `concurrencyPolicy: Replace` would delete the Job of a manual run or a backfill for the run that `resume`
    /// starts. An open request starts its next Job as soon as the `steps` have deleted the one before.
    pub(super) fn resume_replaces_requested_run(&self, steps: &Steps<'_>) -> bool {
        // The other controllers replace only the Jobs that they have created.
        if self.analysis.cronjob.spec.policy != Policy::Replace
            || self.analysis.snapshot.cronjob.controller != RunBy::Ours
        {
            return false;
        }
        let has_requested_job = self.analysis.running().any(|run| run.request.is_some() && !steps.deletes(run));
        let has_open_request = self.analysis.cronjob.open_requests().next().is_some();
        (has_requested_job || has_open_request) && self.due_run(steps).is_some()
    }

    /// The scheduled run that is due once the `steps` are taken.
    pub(super) fn due_run(&self, steps: &Steps<'_>) -> Option<WallTime> {
        let is_suspended = self.analysis.cronjob.spec.suspend && !steps.resumes;
        if !is_suspended && let Some(at) = self.analysis.run_before_edit() {
            return Some(at);
        }
        if self.analysis.has_other_times() {
            return None;
        }
        let at = if steps.resumes {
            self.analysis.plan.due_run_after_resume(self.analysis.local)?
        } else {
            self.analysis.plan.due_run()?
        };
        (!self.analysis.has_job_for(at)).then_some(at)
    }

    pub(super) fn describe_make_up(&self, run: &Run, make_up: &MakeUp<'_>) -> Advice {
        let is_to_be_deleted = run.outcome == RunOutcome::Running;
        match *make_up {
            MakeUp::DoneBy(other) => advise(self.describe_other_run(other, run)),
            MakeUp::UpTo(other) => advise(format!(
                "Job {} would do its work, but keeps the template that it has and may never end. Ask explain again once \
                 that Job has ended or is deleted.",
                other.job_name.as_deref().unwrap_or_default()
            )),
            MakeUp::MayBeDone => advise(
                "Its main container had finished, so the run may have done its work. Check that before you repeat it.",
            ),
            MakeUp::Requested(ref id) => {
                let time = text::time(run.last_time(), self.analysis.zone);
                advise(format!("The request run.{id} will start a run for {time}."))
            }
            MakeUp::Due(at, awaits) => self.for_due_run(at, awaits),
            MakeUp::NotYet(ref rival) => {
                let rival = match rival {
                    Rival::Job(job) => format!("Job {job}"),
                    Rival::Request(id) => format!("the request run.{id}"),
                };
                advise(format!("It can be run again once {rival} has ended, unless a later run starts by then."))
            }
            MakeUp::Trigger if is_to_be_deleted => suggest(
                "After the deletion, start the run again, unless a later one has started",
                self.analysis.command("trigger"),
            ),
            MakeUp::Trigger => suggest("To run it now", self.analysis.command("trigger")),
            MakeUp::Backfill(from, to) => {
                let make_up = if is_to_be_deleted { "After the deletion, make up" } else { "To make up" };
                suggest(format!("{make_up} for {}", self.describe_lost_runs(from, to)), self.backfill(from, to))
            }
            MakeUp::RepeatBackfill(from, to) => {
                let (runs, their) = (self.describe_lost_runs(from, to), if from == to { "its" } else { "their" });
                let text =
                    format!("After the deletion, backfill {runs}, and add the variables of {their} request with --env");
                suggest(text, self.backfill(from, to))
            }
            MakeUp::RepeatCommand => {
                let repeat = if is_to_be_deleted { "After the deletion, repeat" } else { "Repeat" };
                advise(self.describe_repetition(repeat, run))
            }
        }
    }

    fn describe_lost_runs(&self, from: WallTime, to: WallTime) -> String {
        let [first, last] = [from, to].map(|at| text::time(at, self.analysis.zone));
        match (self.analysis.needs_every_time(), from == to) {
            (true, true) => format!("the run of {first}"),
            (true, false) => format!("the runs from {first} to {last}"),
            (false, true) => "this run".to_owned(),
            (false, false) => "these runs".to_owned(),
        }
    }

    fn describe_other_run(&self, other: &Run, run: &Run) -> String {
        let job = format!("Job {} ({})", other.job_name.as_deref().unwrap_or_default(), other.outcome);
        if other == run {
            return format!("The run has not ended: {job}.");
        }
        let mut sentence = if let Work::Time(at) | Work::Backfill(at) = self.work_of(run) {
            format!("The time {} has another run: {job}.", text::time(at, self.analysis.zone))
        } else if other.request.is_some() {
            format!("It has been run on request: {job}.")
        } else {
            format!("A later run has taken its place: {job}.")
        };
        if run.request.is_none() && other.request.is_some() && other.has_succeeded_before(run) {
            sentence += " That run came first, and may have done the work.";
        }
        sentence
    }

    fn for_due_run(&self, at: WallTime, awaits: DueRunAwaits) -> Advice {
        let start = match awaits {
            DueRunAwaits::Nothing => "once nothing holds it back",
            DueRunAwaits::Resume => "once the CronJob is resumed",
            DueRunAwaits::Deletion => "after the deletion",
            DueRunAwaits::Change => "at the next change of the CronJob",
        };
        let time = text::time(at, self.analysis.zone);
        let mut sentence = format!("Start no other run. The one for {time} is due, and starts by itself {start}");
        if let Ok(pending_runs) = &self.analysis.pending_runs
            && let Some(deadline) = pending_runs.deadline_of(at)
        {
            sentence += &format!(", if that is before {}", text::time(deadline, self.analysis.zone));
        }
        if !matches!(awaits, DueRunAwaits::Change) {
            return advise(sentence + ".");
        }
        let annotate = self.kubectl("annotate cronjob", &self.analysis.cronjob.key.name);
        let change = format!("{annotate} {PREFIX}ping={} --overwrite", self.analysis.now.timestamp());
        suggest_kubectl(sentence + ". To start it now", change)
    }

    /// Only the user knows whether a later manual run had the same variables, so that one is merely mentioned.
    fn describe_repetition(&self, repeat: &str, run: &Run) -> String {
        let job = run.job_name.as_deref().unwrap_or_default();
        let mut text = format!("{repeat} the command that requested this run (Job {job}), unless that has been done.");
        let is_later_manual_run =
            |other: &&Run| other.scheduled_time > run.scheduled_time && self.analysis.is_manual(other);
        if let Some(later) = self.analysis.recorded.iter().find(is_later_manual_run)
            && let Some(job) = &later.job_name
        {
            text += &format!(" Job {job} ({}) has been requested since.", later.outcome);
        }
        if self.analysis.cronjob.spec.policy != Policy::Allow {
            text += " Wait until no other Job is active.";
        }
        text
    }

    fn backfill(&self, from: WallTime, to: WallTime) -> String {
        let [from, to] = [from, to].map(|at| text::timestamp(at, self.analysis.zone));
        format!("{} --from {from} --to {to}", self.analysis.command("backfill"))
    }
}
