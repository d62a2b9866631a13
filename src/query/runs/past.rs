//! How many of a CronJob's runs succeeded, failed or were missed on each of the past 30 days, and its success rate.

use chrono::NaiveDate;
use serde::Serialize;

use super::analysis::Analysis;
use crate::model::{Day, DayCounts, Days, StoredHistory, WallTime};
use crate::query::{RunBy, RunOutcome, RunSource, text};

/// The outcomes of the runs in some period.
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

/// The results of the past 30 days. Only the total is serialized, because a list may have thousands of CronJobs.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct PastDays {
    #[serde(flatten)]
    pub(crate) total: Results,
    /// Oldest first.
    #[serde(skip)]
    pub(crate) days: Vec<DayResults>,
}

impl Results {
    fn of(DayCounts { succeeded, failed, missed, longest_s }: DayCounts) -> Self {
        Self { succeeded: succeeded.into(), failed: failed.into(), missed: missed.into(), longest_seconds: longest_s }
    }

    /// Merges two results, using the function `counts` for each pair of counts.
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

    /// The share of runs that succeeded, in millionths. Missed runs count as unsuccessful.
    pub(crate) fn success_rate(&self) -> Option<u64> {
        (1_000_000 * self.succeeded).checked_div(self.runs())
    }

    /// The success rate as text. It is rounded down, so that `100%` means every run.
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

    /// The results of several CronJobs together.
    pub(crate) fn sum(parts: &[&Self], now: WallTime) -> Self {
        Self::new(now, |day| {
            let date = day.start().date_naive();
            let mut sum = Results::default();
            for part in parts {
                if let Ok(index) = part.days.binary_search_by_key(&date, |day| day.date) {
                    sum = sum.combine(part.days[index].results, u64::saturating_add);
                }
            }
            sum
        })
    }
}

impl Analysis<'_> {
    /// Returns `None` unless a run history is being kept. The remaining Jobs alone would reflect only the Job history
    /// limits.
    pub(in crate::query) fn past_days(&self) -> Option<PastDays> {
        let StoredHistory::Valid(history) = &self.cronjob.history else { return None };
        if self.snapshot.cronjob.controller == RunBy::Other && !self.snapshot.is_observed() {
            return None;
        }
        let mut stored = history.log.days.clone();
        for record in &history.log.runs {
            stored.count(record);
        }
        let listed = self.count_recorded_runs();
        // A Job can be older than the stored counts, or not be in the history yet. Neither source counts a run twice,
        // so the larger count is the better one.
        Some(PastDays::new(self.now, |day| {
            Results::of(stored.get(day)).combine(Results::of(listed.get(day)), u64::max)
        }))
    }

    fn count_recorded_runs(&self) -> Days {
        let mut days = Days::NONE;
        for run in &self.recorded {
            if run.source == RunSource::Inferred || Day::of(run.last_time()) > Day::of(self.now) {
                continue;
            }
            let has_succeeded = run.outcome == RunOutcome::Succeeded;
            if has_succeeded || run.outcome.is_failure() {
                days.count_run(run.scheduled_time, has_succeeded, run.duration_seconds);
            } else if run.is_problem() {
                days.count_misses(run.scheduled_time, run.last_time(), run.count);
            }
        }
        days
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_bad_run_keeps_the_rate_below_100_percent() {
        let percent = |(succeeded, failed, missed)| Results { succeeded, failed, missed, longest_seconds: 0 }.percent();
        let rates = [(5, 0, 0), (43_199, 1, 0), (2, 0, 1), (0, 1, 0)].map(|counts| percent(counts).unwrap());
        assert_eq!((rates.join(" "), percent((0, 0, 0))), ("100% 99.9% 66% 0%".to_owned(), None));
    }
}
