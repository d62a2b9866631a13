//! Selects the run that a user asks about, and the active run that blocks it.

use super::analysis::Analysis;
use crate::health::GRACE;
use crate::model::{Reason, WallTime, earlier_of, later_of};
use crate::plan::RunId;
use crate::query::{Run, RunOutcome, RunSource, text};
use chrono::TimeDelta;

impl Analysis<'_> {
    /// The run that blocks the `explained` one. If the user did not ask about a particular time, it may also be another
    /// run that is stuck.
    pub(in crate::query) fn other_active_run(&self, explained: Option<&Run>, is_about_present: bool) -> Option<Run> {
        let explained = explained?;
        if let Some(blocker) = self.blocker_of(explained) {
            return Some(blocker.clone());
        }
        if !is_about_present || explained.outcome.is_failure() {
            return None;
        }
        self.stuck_run().filter(|stuck| stuck.job_name != explained.job_name).cloned()
    }

    /// The active run that keeps `run` from starting.
    pub(crate) fn blocker_of(&self, run: &Run) -> Option<&Run> {
        let name = run.blocked_by.as_ref()?;
        self.recorded.iter().find(|other| other.outcome == RunOutcome::Running && other.job_name.as_ref() == Some(name))
    }

    /// The newest scheduled one of `runs`, or else the newest. A remembered run may have been part of a backfill, so it
    /// gives way to any backfill of a later time.
    pub(in crate::query) fn newest_to_explain<'r>(&self, runs: &'r [Run]) -> Option<&'r Run> {
        match runs.iter().find(|run| run.request.is_none()) {
            Some(run) if self.is_remembered(run) => runs.iter().find(|run| !self.is_manual(run)),
            Some(run) => Some(run),
            None => runs.first(),
        }
    }

    /// The run to explain for the period from `from` to `to`, if the period has any.
    pub(in crate::query) fn within(&self, runs: &[Run], from: WallTime, to: WallTime) -> Option<Run> {
        // An exact match comes first, then scheduled runs, then problems. Among equals, the first is the newest.
        let rank = |run: &Run| {
            let is_exact_match = from == to && run.scheduled_time == from;
            (!is_exact_match, run.request.is_some(), !run.is_problem())
        };
        if let Some(listed) = runs.iter().filter_map(|run| self.part_within(run, from, to)).min_by_key(rank) {
            return Some(listed);
        }
        // A backfill can ask for a time from before the CronJob's creation, or for one of an earlier schedule.
        if let Some(remembered) = self.remembered_within(from, to) {
            return Some(remembered);
        }
        let pending_runs = self.pending_runs.as_ref().ok()?;
        Some(self.infer(pending_runs, self.scheduled_in(from, to)?))
    }

    /// The last backfill of the time of `run`, or `run` itself if none is newer.
    pub(in crate::query) fn newest_of_time(&self, runs: &[Run], run: Run) -> Run {
        let of_time = runs.iter().filter(|other| other.scheduled_time == run.scheduled_time && run.through.is_none());
        let backfills = of_time.filter(|other| RunId::is_backfill(&self.cronjob, &other.key()));
        // A backfill without a record is still active.
        let age = |run: &&Run| (run.request.is_some() && run.source == RunSource::Inferred, run.created());
        std::iter::once(&run).chain(backfills).max_by_key(age).unwrap_or(&run).clone()
    }

    /// Returns `run` if it lies in the period. For a range of runs, returns the last of them that does.
    fn part_within(&self, run: &Run, from: WallTime, to: WallTime) -> Option<Run> {
        let Some(last) = run.through else {
            let is_within = run.covers(from) || (from..=to).contains(&run.scheduled_time);
            return is_within.then(|| run.clone());
        };
        if let Some(at) = self.scheduled_in(from.max(run.scheduled_time), to.min(last)) {
            return Some(self.one_of(run, at));
        }
        // The times within a range from an earlier schedule are unknown, so the whole range is shown.
        let is_before_edit = self.history().edited_at().is_some_and(|edited| from < edited);
        let overlaps = from <= last && run.scheduled_time <= to;
        (is_before_edit && overlaps).then(|| run.clone())
    }

    /// The run at `at` within a range.
    fn one_of(&self, range: &Run, at: WallTime) -> Run {
        match &self.pending_runs {
            Ok(pending_runs) if !self.recorded.contains(range) => self.infer(pending_runs, at),
            _ => range.only_at(at),
        }
    }

    /// The last scheduled time in a period, as far as the current schedule applied to it.
    fn scheduled_in(&self, from: WallTime, to: WallTime) -> Option<WallTime> {
        let pending_runs = self.pending_runs.as_ref().ok()?;
        let after = later_of(from - TimeDelta::seconds(1), self.scheduled_since());
        pending_runs.times().missed(pending_runs.align(after), to, self.zone).ok()?.newest
    }

    /// The time from which the current schedule is assumed to have applied.
    fn scheduled_since(&self) -> Option<WallTime> {
        let first = match self.scheduled().next_back() {
            Some(oldest) => Some(earlier_of(oldest.scheduled_time, self.cronjob.creation_time)),
            None => self.cronjob.creation_time,
        };
        first.max(self.history().edited_at())
    }

    /// The scheduled run nearest to `at`. If `at` is in the past, a past run is preferred, and otherwise a future one.
    pub(in crate::query) fn nearest(&self, runs: &[Run], at: WallTime) -> Option<Run> {
        let mut times: Vec<WallTime> = Vec::new();
        for run in runs.iter().filter(|run| run.request.is_none()) {
            times.push(run.scheduled_time);
            times.push(run.last_time());
        }
        times.extend(self.scheduled_in(WallTime::UNIX_EPOCH, at));
        if let Ok(pending_runs) = &self.pending_runs {
            let after = later_of(at, self.scheduled_since());
            times.extend(pending_runs.times_after(pending_runs.align(after)).next());
        }
        let distance = |time: &WallTime| {
            let is_across_now = (*time > self.now) != (at > self.now);
            (is_across_now, (*time - at).abs())
        };
        let nearest = times.into_iter().min_by_key(distance)?;
        self.within(runs, nearest, nearest)
    }

    /// A note on why the period from `from` to `to` has no run.
    pub(in crate::query) fn not_scheduled(&self, from: WallTime, to: WallTime) -> String {
        let time = |at| text::time(at, self.zone);
        let why = match (self.cronjob.creation_time, self.history().edited_at()) {
            (Some(created), _) if to < created => format!("The CronJob was not created until {}", time(created)),
            (_, Some(edited)) if from < edited => {
                format!("The schedule before its edit on {} is unknown", time(edited))
            }
            _ if from == to => format!("The schedule does not include {}", time(from)),
            _ => format!("The schedule has no time from {} to {}", time(from), time(to)),
        };
        let gap = match self.clocks_go_forward_near(from, to) {
            Some(at) => format!(
                " The clocks go forward to {}; a time that they skip runs only with the annotation dst: auto.",
                time(at)
            ),
            None => String::new(),
        };
        format!("{why}. The nearest run is shown.{gap}")
    }

    /// When the clocks go forward, if they do so between a day before `from` and three hours after `to`.
    fn clocks_go_forward_near(&self, from: WallTime, to: WallTime) -> Option<WallTime> {
        let day = TimeDelta::days(1);
        let change = self.zone.next_change(from - day)?;
        let is_near = change <= to + TimeDelta::hours(3);
        (is_near && self.zone.offset_s(change) > self.zone.offset_s(change - day)).then_some(change)
    }

    /// If `run` is a scheduled run that started late, adds the reason to its message.
    pub(in crate::query) fn with_delay_cause(&self, mut run: Run) -> Run {
        let due = match &self.pending_runs {
            Ok(pending_runs) => pending_runs.start_time(run.scheduled_time),
            Err(_) => run.scheduled_time,
        };
        if run.request.is_some() || run.created() <= due + GRACE {
            return run;
        }
        let cause = self.delay_cause(&run, due);
        let late = format!("It started {} late. {cause}", text::duration((run.created() - due).num_seconds()));
        let is_inferred_success = run.outcome == RunOutcome::Succeeded && run.source == RunSource::Inferred;
        let own_message = if is_inferred_success { None } else { run.message.take() };
        run.message = text::sentences([own_message, Some(late)]);
        run
    }

    /// Why the Job of `run` was not created when it was `due`.
    fn delay_cause(&self, run: &Run, due: WallTime) -> String {
        let history = self.history();
        if let Some(error) = &history.scheduling.create_error
            && error.at == run.scheduled_time
        {
            return format!("{}: {}", text::cause(&Reason::CreateFailed.into(), false), error.message);
        }
        // If an outage made the controller skip the previous run because this one was already due, it delayed this one
        // too.
        if let Some(previous) = self.scheduled_in(WallTime::UNIX_EPOCH, run.scheduled_time - TimeDelta::seconds(1))
            && let Some(skipped) = history.skipped_at(previous)
            && skipped.cause.reason == Reason::Superseded
        {
            if skipped.api_server_down {
                return text::API_SERVER_DOWN.to_owned();
            }
            if skipped.cause.no_leader_since.is_some() {
                return text::cause(&skipped.cause, false);
            }
        }
        if let Some(cause) = self.at_capacity(due, run.created() - GRACE) {
            return text::cause(&cause, false);
        }
        if self.snapshot.is_coordinated() {
            return "It may have waited for its pool or an upstream".to_owned();
        }
        "No record says why; a suspension or a controller outage would do that".to_owned()
    }

    /// The active run whose Job is reported as stuck.
    pub(in crate::query) fn stuck_run(&self) -> Option<&Run> {
        let stuck = self.assess().stuck?.culprit?;
        self.running().find(|run| run.job_name == stuck.job_name)
    }
}
