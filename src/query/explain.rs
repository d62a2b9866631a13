//! Selects the run that a user asks about, and says what the answer assumes.

use chrono::TimeDelta;

use super::analysis::Analysis;
use super::{AsOf, Controller, Evidence, Explanation, Health, Outcome, Run, Source, Subject, text};
use crate::health::GRACE;
use crate::model::{Adoption, Reason, StoredHistory, WallTime};
use crate::reconcile::unrecorded::unlisted_job_warning;

impl Subject {
    /// Explains the run nearest to `at`, or else the newest scheduled one.
    pub(crate) fn explain(&self, as_of: AsOf, at: Option<WallTime>, evidence: &Evidence) -> Explanation {
        self.explain_within(as_of, at.map(|at| (at, at)), evidence)
    }

    /// Of several runs in `period`, explains the newest that failed or was missed, or else the newest.
    pub(crate) fn explain_within(
        &self,
        as_of: AsOf,
        period: Option<(WallTime, WallTime)>,
        evidence: &Evidence,
    ) -> Explanation {
        let analysis = Analysis::new(self, as_of, evidence);
        let (runs, mut notes) = (analysis.runs(), Vec::new());
        let chosen = match period {
            Some(period) => analysis.within(&runs, period).or_else(|| {
                notes.push(analysis.not_scheduled(period));
                analysis.nearest(&runs, period.0)
            }),
            None => runs.iter().find(|run| run.request.is_none()).or(runs.first()).cloned(),
        };
        let last_problem = runs.iter().find(|run| period.is_none() && run.is_problem());
        let last_problem = last_problem.filter(|run| Some(*run) != chosen.as_ref()).cloned();
        let run = chosen.map(|run| analysis.with_delay_cause(analysis.with_root_cause(run)));
        let cron_job = analysis.summary(self.starts(as_of).next());
        notes.extend(analysis.has_other_times().then(|| analysis.zone_warning() + "."));
        notes.extend(self.notes(as_of, evidence));
        let has_failed = |run: &Option<Run>| run.as_ref().is_some_and(|run| run.outcome.is_failure());
        let is_about_last_problem = has_failed(&last_problem)
            && run.as_ref().is_some_and(|run| match run.outcome {
                Outcome::Running => run.cause.is_none() && cron_job.health == Health::Failing,
                _ => run.is_deliberate() && has_failed(&cron_job.last_run),
            });
        let (advice, links, active) = Default::default();
        let it = Explanation { cron_job, run, last_problem, is_about_last_problem, active, advice, links, notes };
        let active = analysis.other_active_run(it.subject(), period.is_none());
        Explanation { advice: analysis.advice(it.cron_job.health, it.subject()), active, ..it }
    }

    /// What statements about this CronJob assume, and what could not be read.
    pub(crate) fn notes(&self, as_of: AsOf, evidence: &Evidence) -> Vec<String> {
        let (cronjob, policy) = (&self.cronjob, self.cronjob.policy());
        let history = match (&cronjob.history, cronjob.controller) {
            _ if self.is_observed() => None,
            (_, Controller::Other) => Some("Another controller runs this CronJob and keeps no run history"),
            (StoredHistory::Valid(_), _) => None,
            (StoredHistory::Missing | StoredHistory::Copied, _) => Some("This CronJob has no run history"),
            (StoredHistory::Corrupt(_), _) => Some("The run history is unreadable"),
            (StoredHistory::Newer, _) => Some("The run history needs a newer version of this command"),
        };
        let mut notes = Vec::from_iter(
            history.map(|it| format!("{it}. Runs are inferred from the current spec, the status, Jobs and events.")),
        );
        let unlisted = self.jobs.iter().flatten().filter_map(|job| unlisted_job_warning(cronjob, job, as_of.now));
        notes.extend(unlisted.map(|warning| warning + "."));
        if policy.is_set && cronjob.controller != Controller::Ours {
            let note = match cronjob.controller {
                Controller::Other => "Its scheduling policies change no run until it is adopted.",
                _ => "Its scheduling policies need cronjob-controller, and are assumed to apply here.",
            };
            notes.push(note.to_owned());
        }
        if self.lacks_installation() {
            notes.push(format!("{}.", text::NO_LEASE));
        } else if self.leader.is_none() && cronjob.adoption == Adoption::Marked {
            notes.push(
                "The controller's Lease could not be read, so an outage shows only once a run is overdue.".into(),
            );
        }
        if cronjob.spec.time_zone.is_none() && !cronjob.spec.schedule.contains("TZ") && self.depends_on_zone(as_of) {
            let zone = as_of.local.name();
            notes.push(format!("spec.timeZone is not set; {zone} is assumed (--default-time-zone)."));
        }
        if self.plan(as_of).timetable().is_ok_and(|agenda| agenda.times_after(as_of.now).next().is_none()) {
            notes.push("Its schedule matches no further date, so it runs only by hand.".to_owned());
        }
        let unread =
            [("Jobs", self.jobs.is_none()), ("calendar", policy.calendar.is_some() && self.calendar.is_none())];
        notes.extend(
            unread.iter().filter(|(_, is_unread)| *is_unread).map(|(what, _)| format!("Its {what} could not be read.")),
        );
        notes.extend(
            cronjob.open_requests().map(|request| format!("The request run.{} has runs left to start.", request.id)),
        );
        if self.is_coordinated() && self.neighbours.as_ref().is_none_or(|it| !it.is_complete()) {
            notes.push(
                "Not all CronJobs of its namespace could be read, so what it waits for may be incomplete.".into(),
            );
        }
        notes.extend(self.plan(as_of).warnings().map(|it| it.to_string()).chain(evidence.failures.iter().cloned()));
        notes
    }
}

impl Analysis<'_> {
    /// The run that blocks the `explained` one. For a question about the present, also one that is stuck beside it.
    fn other_active_run(&self, explained: Option<&Run>, is_about_present: bool) -> Option<Run> {
        let explained = explained?;
        if let Some(blocker) = self.blocker_of(explained) {
            return Some(blocker.clone());
        }
        if !is_about_present || explained.outcome.is_failure() {
            return None;
        }
        let stuck = self.assess().stuck?.job?;
        (stuck.outcome == Outcome::Running && stuck.job != explained.job).then_some(*stuck)
    }

    /// The active run that keeps `run` from starting.
    pub(super) fn blocker_of(&self, run: &Run) -> Option<&Run> {
        let name = run.blocked_by.as_ref()?;
        self.recorded.iter().find(|other| other.outcome == Outcome::Running && other.job.as_ref() == Some(name))
    }

    fn within(&self, runs: &[Run], (from, to): (WallTime, WallTime)) -> Option<Run> {
        let listed = runs.iter().filter_map(|run| match run.through {
            None => (run.covers(from) || (from..=to).contains(&run.scheduled_time)).then(|| run.clone()),
            Some(last) => {
                let at = self.scheduled_in(from.max(run.scheduled_time), to.min(last));
                // A range may come from an earlier schedule.
                let is_older = self.history().cutoff.is_some_and(|(cutoff, _)| from < cutoff.at);
                let overlaps = from <= last && run.scheduled_time <= to;
                at.map(|at| self.one_of(run, at)).or_else(|| (is_older && overlaps).then(|| run.clone()))
            }
        });
        let rank = |run: &Run| (run.scheduled_time != from || from != to, run.request.is_some(), !run.is_problem());
        listed.min_by_key(rank).or_else(|| Some(self.infer(self.agenda.as_ref().ok()?, self.scheduled_in(from, to)?)))
    }

    /// The run at `at` within a range.
    fn one_of(&self, range: &Run, at: WallTime) -> Run {
        match &self.agenda {
            Ok(agenda) if !self.recorded.contains(range) => self.infer(agenda, at),
            _ => Run { scheduled_time: at, through: None, count: 1, count_is_lower_bound: false, ..range.clone() },
        }
    }

    /// The last scheduled time in a period, as far as the current schedule applied to it.
    fn scheduled_in(&self, from: WallTime, to: WallTime) -> Option<WallTime> {
        let agenda = self.agenda.as_ref().ok()?;
        let after = self.scheduled_since().into_iter().fold(from - TimeDelta::seconds(1), WallTime::max);
        agenda.times().missed(agenda.align(after), to, self.zone).ok()?.newest
    }

    fn scheduled_since(&self) -> Option<WallTime> {
        let first = self
            .scheduled()
            .next_back()
            .map(|run| run.scheduled_time)
            .into_iter()
            .chain(self.cronjob.creation_time)
            .min();
        first.max(self.history().cutoff.map(|(cutoff, _)| cutoff.at))
    }

    /// A question about the past gets a past run, if there is one.
    fn nearest(&self, runs: &[Run], at: WallTime) -> Option<Run> {
        let after = self.scheduled_since().into_iter().fold(at, WallTime::max);
        let next = self.agenda.as_ref().ok().and_then(|agenda| agenda.times_after(agenda.align(after)).next());
        let listed =
            runs.iter().filter(|run| run.request.is_none()).flat_map(|run| [run.scheduled_time, run.last_time()]);
        let times = listed.chain(self.scheduled_in(WallTime::UNIX_EPOCH, at)).chain(next);
        let nearest = times.min_by_key(|time| ((*time > self.now) != (at > self.now), (*time - at).abs()))?;
        self.within(runs, (nearest, nearest))
    }

    fn not_scheduled(&self, (from, to): (WallTime, WallTime)) -> String {
        let time = |at| text::time(at, self.zone);
        let why = match (self.cronjob.creation_time, self.history().cutoff) {
            (Some(created), _) if to < created => format!("The CronJob was not created until {}", time(created)),
            (_, Some((edit, _))) if from < edit.at => {
                format!("The schedule before its edit on {} is unknown", time(edit.at))
            }
            _ if from == to => format!("The schedule does not include {}", time(from)),
            _ => format!("The schedule has no time from {} to {}", time(from), time(to)),
        };
        let day = TimeDelta::days(1);
        let change = self.zone.next_change(from - day).filter(|change| *change <= to + TimeDelta::hours(3));
        let gap = change.filter(|change| self.zone.offset_s(*change) > self.zone.offset_s(*change - day));
        let gap = gap.map(|at| {
            format!(
                " The clocks go forward to {}; a time that they skip runs only with the annotation dst: auto.",
                time(at)
            )
        });
        format!("{why}. The nearest run is shown.{}", gap.unwrap_or_default())
    }

    /// Adds why a scheduled run started late.
    fn with_delay_cause(&self, mut run: Run) -> Run {
        let due = self.agenda.as_ref().map_or(run.scheduled_time, |agenda| agenda.start_time(run.scheduled_time));
        if run.request.is_some() || run.created() <= due + GRACE {
            return run;
        }
        let error = self.history().create_error.as_ref().filter(|error| error.at == run.scheduled_time);
        // The previous time was skipped in an outage because this one was already due, so the outage covers both.
        let previous = self.scheduled_in(WallTime::UNIX_EPOCH, run.scheduled_time - TimeDelta::seconds(1));
        let skipped = previous.and_then(|at| self.history().skipped_at(at));
        let was_api_server_down =
            skipped.is_some_and(|runs| runs.api_server_down && runs.cause.reason == Reason::Superseded);
        let outage = skipped.map(|runs| runs.cause.clone());
        let outage = outage.filter(|cause| cause.no_leader_since.is_some() && cause.reason == Reason::Superseded);
        let cause = match (error, outage.or_else(|| self.at_capacity(due, run.created() - GRACE))) {
            (Some(error), _) => format!("{}: {}", text::cause(&Reason::CreateFailed.into(), false), error.message),
            (None, _) if was_api_server_down => text::API_SERVER_DOWN.to_owned(),
            (None, Some(cause)) => text::cause(&cause, false),
            (None, None) if self.subject.is_coordinated() => {
                "It may have waited for its pool or an upstream".to_owned()
            }
            (None, None) => "No record says why; a suspension or a controller outage would do that".to_owned(),
        };
        let late = format!("It started {} late. {cause}", text::duration((run.created() - due).num_seconds()));
        let own = run.message.take().filter(|_| run.outcome != Outcome::Succeeded || run.source != Source::Inferred);
        run.message = Some(own.into_iter().fold(late, |late, own| format!("{own}. {late}")));
        run
    }
}
