//! The runs that have no entry in the run history, and of which only its sets of times know.

use super::analysis::Analysis;
use super::states::{TimeState, local_date, local_day};
use super::waiting::Waiter;
use crate::model::{History, Reason, SkipCause, TimeSet, WallTime};
use crate::query::{Run, RunOutcome, RunSource, text};

/// On the longest day.
const MINUTES_PER_DAY: usize = 25 * 60;

impl Analysis<'_> {
    /// What those sets say about the time `at`.
    pub(in crate::query) fn remembered_run(&self, at: WallTime) -> Option<Run> {
        let run = |outcome, reason: Option<&str>, message: &str| Run {
            reason: reason.map(str::to_owned),
            message: Some(message.to_owned()),
            ..Run::new(at, outcome, RunSource::History)
        };
        let past = self.history().past();
        if self.is_ours() && self.outstanding.contains(at) {
            let message = "Its run failed, was missed or lacked an input; the run history does not store which";
            let unknown = || run(RunOutcome::Unknown, Some(Run::OUTSTANDING), message);
            return Some(Run { outstanding: Some(1), ..self.run_without_input(at).unwrap_or_else(unknown) });
        }
        if past.dismissed.contains(at) {
            return Some(run(RunOutcome::Unknown, Some(Run::DISMISSED), "This time had no success, and was dismissed"));
        }
        past.succeeded.contains(at).then(|| run(RunOutcome::Succeeded, None, text::ONLY_SUCCESS_REMEMBERED))
    }

    /// The run of the newest time from `from` to `to` that is outstanding, or else of the newest that is remembered.
    pub(in crate::query) fn remembered_within(&self, from: WallTime, to: WallTime) -> Option<Run> {
        let lost = self.reported_outstanding().and_then(|set| set.times_within(from..=to).last());
        self.remembered_run(lost.or_else(|| self.history().past().times_within(&(from..=to)).max())?)
    }

    /// Whether `run` may come from those sets, and not from an entry or a Job.
    pub(super) fn is_remembered(&self, run: &Run) -> bool {
        let at = run.scheduled_time;
        let is_in_set =
            self.outstanding.contains(at) || self.history().past().times_within(&(at..=at)).next().is_some();
        is_in_set && !self.recorded.iter().any(|other| other.is(&run.key()) && other.outcome == run.outcome)
    }

    /// The last time from `from` to `to` that has a state but no record, because it lies before the CronJob's creation or an
    /// edit of its schedule. `None` if the states of this CronJob are not stored.
    pub(in crate::query) fn without_record_within(&self, from: WallTime, to: WallTime) -> Option<Run> {
        if !self.snapshot.tracks_every_time() && self.history().past().is_empty() && self.outstanding.is_empty() {
            return None;
        }
        let times = self.states().times_on(&local_day(local_date(to, self.zone), self.zone), MINUTES_PER_DAY);
        let at = *times.range(from..=to).next_back()?;
        let message =
            "Nothing is recorded for this time, which is before the CronJob's creation or an edit of its schedule";
        Some(Run {
            reason: Some(Run::UNRECORDED.to_owned()),
            message: Some(message.to_owned()),
            ..Run::new(at, RunOutcome::Unknown, RunSource::History)
        })
    }

    /// The missed run of the outstanding time `at`, if an upstream is why it has got no Job.
    fn run_without_input(&self, at: WallTime) -> Option<Run> {
        let upstream = self.history().past().lacking_upstream(at)?;
        let cause = SkipCause::with_job(Reason::Dependency, Some(upstream.clone()));
        Some(Run {
            reason: Some(Reason::Dependency.as_str().to_owned()),
            message: Some(text::cause(&cause, false)),
            waits_for: vec![upstream.clone()],
            ..Run::new(at, RunOutcome::Skipped, RunSource::History)
        })
    }

    /// The last loss, if a backfill has passed over its time because of an upstream. That leaves no entry.
    pub(crate) fn passed_over_by_backfill(&self) -> Option<Run> {
        let loss = self.outstanding.last_loss().filter(|loss| loss.was_missed && loss.run.request.is_some())?;
        let at = Some(loss.run.at).filter(|at| self.outstanding.contains(*at))?;
        let run = Run { request: loss.run.request.clone(), ..self.run_without_input(at)? };
        let Some(neighbours) = self.snapshot.neighbours.as_deref() else { return Some(run) };
        Some(self.with_end_of_chain(neighbours, run, &Waiter::of_backfill(at)))
    }

    /// The runs of the newest remembered times that none of the `known` runs shows. A backfill of older times can have
    /// pushed their entries out.
    pub(super) fn remembered_beside(&self, known: &[Run]) -> Vec<Run> {
        let newest = |set: &'_ TimeSet| Vec::from_iter(set.times().skip(set.len().saturating_sub(History::KEPT)));
        let is_shown = |at: WallTime, outcome| {
            known.iter().any(|run| run.covers(at) && run.outcome == outcome && !self.is_manual(run))
        };
        let past = self.history().past();
        let mut times = newest(&past.succeeded);
        // Entries that are newer than all of these are not hidden.
        let oldest_entry = self.history().finished().map(|run| run.at).min();
        times.retain(|at| Some(*at) >= oldest_entry && !is_shown(*at, RunOutcome::Succeeded));
        // Without their rows, the successes around them would look unbroken.
        if let Some(&first) = times.first() {
            let gaps = newest(self.outstanding.listed()).into_iter().filter(|at| *at > first);
            let is_hidden =
                |at: &WallTime| past.lacking_upstream(*at).is_none() && !known.iter().any(|run| run.covers(*at));
            times.extend(gaps.filter(is_hidden));
        }
        let lost = past.without_input.values().flat_map(newest).filter(|at| self.outstanding.contains(*at));
        times.extend(lost.filter(|at| !is_shown(*at, RunOutcome::Skipped)));
        times.into_iter().filter_map(|at| self.remembered_run(at)).collect()
    }

    /// The newest remembered success, if it is newer than the recorded `run` or has repaired that.
    pub(super) fn remembered_success_after(&self, run: &Run) -> Option<Run> {
        let at = self.history().past().succeeded.newest()?;
        let is_after = at > run.last_time() || at == run.last_time() && run.is_problem();
        if !is_after || self.states().of(at) != TimeState::Succeeded {
            return None;
        }
        self.remembered_run(at)
    }
}
