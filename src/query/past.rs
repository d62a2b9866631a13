//! The results of the past 30 days.

use chrono::NaiveDate;
use serde::Serialize;

use super::analysis::Analysis;
use super::{Controller, Outcome, Run, Source, text};
use crate::model::{Counts, Day, Days, StoredHistory, WallTime};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Results {
    pub(crate) succeeded: u64,
    pub(crate) failed: u64,
    pub(crate) missed: u64,
    pub(crate) longest_seconds: u32,
}

#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct DayResults {
    /// In UTC.
    pub(crate) date: NaiveDate,
    #[serde(flatten)]
    pub(crate) results: Results,
}

/// Only the total is serialized, because a list has thousands.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct PastDays {
    #[serde(flatten)]
    pub(crate) total: Results,
    /// Oldest first.
    #[serde(skip)]
    pub(crate) days: Vec<DayResults>,
}

impl Results {
    fn of(Counts { succeeded, failed, missed, longest_s }: Counts) -> Self {
        Self { succeeded: succeeded.into(), failed: failed.into(), missed: missed.into(), longest_seconds: longest_s }
    }

    fn combine(self, other: Self, counts: fn(u64, u64) -> u64) -> Self {
        Self {
            succeeded: counts(self.succeeded, other.succeeded),
            failed: counts(self.failed, other.failed),
            missed: counts(self.missed, other.missed),
            longest_seconds: self.longest_seconds.max(other.longest_seconds),
        }
    }

    pub(crate) fn runs(&self) -> u64 {
        self.succeeded + self.failed + self.missed
    }

    /// In millionths. A missed run counts against it.
    pub(crate) fn success_rate(&self) -> Option<u64> {
        (1_000_000 * self.succeeded).checked_div(self.runs())
    }

    /// Rounded down, so that `100%` means every run.
    pub(crate) fn percent(&self) -> Option<String> {
        self.success_rate().map(|rate| match rate {
            990_000..1_000_000 => format!("99.{}%", rate / 1000 % 10),
            _ => format!("{}%", rate / 10_000),
        })
    }

    pub(crate) fn counts(&self) -> String {
        format!("{} succeeded, {} failed, {} missed", self.succeeded, self.failed, self.missed)
    }

    /// The counts and the longest duration.
    pub(crate) fn text(&self) -> String {
        match self.succeeded + self.failed {
            0 => self.counts(),
            _ => format!("{}; longest {}", self.counts(), text::duration(self.longest_seconds.into())),
        }
    }
}

impl PastDays {
    fn new(now: WallTime, results: impl Fn(Day) -> Results) -> Self {
        let day = |day: Day| DayResults { date: day.start().date_naive(), results: results(day) };
        let days = Vec::from_iter(Day::of(now).window().map(day));
        Self {
            total: days.iter().fold(Results::default(), |sum, day| sum.combine(day.results, u64::saturating_add)),
            days,
        }
    }

    /// Those of several CronJobs together.
    pub(crate) fn sum(parts: &[&Self], now: WallTime) -> Self {
        Self::new(now, |day| {
            let date = day.start().date_naive();
            let own = parts
                .iter()
                .filter_map(|part| part.days.get(part.days.binary_search_by_key(&date, |it| it.date).ok()?));
            own.fold(Results::default(), |sum, it| sum.combine(it.results, u64::saturating_add))
        })
    }
}

impl Analysis<'_> {
    /// `None` without a run history that is being kept. The remaining Jobs would show only the history limits.
    pub(super) fn past_days(&self) -> Option<PastDays> {
        let StoredHistory::Valid(history) = &self.cronjob.history else { return None };
        if self.subject.cronjob.controller == Controller::Other && !self.subject.is_observed() {
            return None;
        }
        let (mut stored, mut listed) = (history.days.clone(), Days::NONE);
        history.runs.iter().for_each(|record| stored.count(record));
        let is_known = |run: &&Run| run.source != Source::Inferred && Day::of(run.last_time()) <= Day::of(self.now);
        for run in self.recorded.iter().filter(is_known) {
            match run.outcome {
                Outcome::Skipped if run.is_problem() => {
                    listed.count_misses(run.scheduled_time, run.last_time(), run.count)
                }
                outcome if outcome.is_failure() || outcome == Outcome::Succeeded => {
                    listed.count_run(run.scheduled_time, !outcome.is_failure(), run.duration_seconds);
                }
                _ => {}
            }
        }
        // A listed run can be older than the counts, or not recorded yet. Neither source has a run twice.
        Some(PastDays::new(self.now, |day| {
            Results::of(stored.get(day)).combine(Results::of(listed.get(day)), u64::max)
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_bad_run_keeps_the_rate_below_100_percent() {
        let percent = |(succeeded, failed, missed)| Results { succeeded, failed, missed, longest_seconds: 0 }.percent();
        let rates = [(5, 0, 0), (43_199, 1, 0), (2, 0, 1), (0, 1, 0)].map(|it| percent(it).unwrap());
        assert_eq!((rates.join(" "), percent((0, 0, 0))), ("100% 99.9% 66% 0%".to_owned(), None));
    }
}
