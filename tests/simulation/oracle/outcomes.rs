//! Invariant `RunHistory`: the stored run history agrees with what happened.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, NaiveDate, Utc};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::Oracle;
use super::facts::{End, Job, Wall, text};
use super::scene::Cron;
use crate::engine::{Invariant, Ms, SECOND};

/// What became of the Jobs of one CronJob.
#[derive(Default)]
pub(super) struct Fates {
    /// By the minute in their name and their uid.
    scheduled: BTreeMap<i64, BTreeMap<String, Fate>>,
    /// By their uid.
    manual: BTreeMap<String, Fate>,
    /// The entries that any version of the history has had: the result, the time and whether it was requested.
    recorded: BTreeSet<(String, DateTime<Utc>, bool)>,
}

struct Fate {
    job: Job,
    /// When its deletion began.
    deleted: Option<Ms>,
    /// Whether a user deleted it while it had no finalizer, so that a replica may never have seen it.
    may_be_unseen: bool,
}

#[derive(Default, Deserialize)]
struct Record {
    trimmed: Option<DateTime<Utc>>,
    runs: Vec<Entry>,
    days: Option<Days>,
    #[serde(default)]
    outstanding: BTreeMap<String, IgnoredAny>,
}

#[derive(Deserialize)]
struct Days {
    from: NaiveDate,
    counts: Vec<Vec<usize>>,
}

impl Record {
    /// The entries with one of `results` on `day`, and the dropped ones in this `column` of the daily counts.
    fn count(&self, day: NaiveDate, results: &[&str], column: usize) -> usize {
        let dropped = self.days.iter().flat_map(|days| days.from.iter_days().zip(&days.counts));
        let dropped = dropped.filter(|(date, _)| *date == day).filter_map(|(_, row)| row.get(column)).sum::<usize>();
        dropped + self.runs.iter().filter(|it| it.at.date_naive() == day && results.contains(&&*it.result)).count()
    }

    fn scheduled(&self) -> impl Iterator<Item = &Entry> {
        self.runs.iter().filter(|entry| entry.request.is_none())
    }
}

#[derive(Debug, Deserialize)]
struct Entry {
    at: DateTime<Utc>,
    to: Option<DateTime<Utc>>,
    request: Option<String>,
    result: String,
    duration: Option<i64>,
}

impl Entry {
    fn minutes(&self) -> std::ops::RangeInclusive<i64> {
        self.at.timestamp() / 60..=self.to.unwrap_or(self.at).timestamp() / 60
    }

    fn describes(&self, Fate { job, deleted, .. }: &Fate) -> bool {
        let duration = job.completed.zip(job.created).map(|(end, start)| (end - start).max(0) / 1000);
        match &*self.result {
            "succeeded" => job.end == Some(End::Succeeded) && self.duration == duration,
            "failed" => job.end == Some(End::Failed),
            "replaced" | "unknown" => deleted.is_some(),
            _ => false,
        }
    }
}

impl Oracle {
    pub(super) fn note_fate(&mut self, at: Ms, job: &Job, gone: bool) {
        let cron = job.owner.as_ref().and_then(|uid| self.scene.crons.get_mut(uid));
        let Some(Cron { fates, .. }) = cron else { return };
        let fates = match job.run {
            Some(run) => fates.scheduled.entry(run / 60_000).or_default(),
            None => &mut fates.manual,
        };
        let deleted = fates.get(&job.uid).and_then(|fate| fate.deleted).or((gone || job.deleting).then_some(at));
        let may_be_unseen = gone && !job.has_ttl && !self.scene.times.is_calm(at);
        fates.insert(job.uid.clone(), Fate { job: job.clone(), deleted, may_be_unseen });
    }

    /// Checks the record of one CronJob. Called after each write of it and at the end.
    pub(super) fn judge_history(&mut self, at: Ms, uid: &str) {
        let (cron, times) = (self.scene.crons.get_mut(uid).unwrap(), &self.scene.times);
        if cron.gone.is_some() || cron.version().deleting || self.scene.closed.contains(&cron.key.1) {
            return;
        }
        let record = cron.version().history.as_ref().map(|text| serde_json::from_str(text).unwrap());
        let record: Record = record.unwrap_or_default();
        cron.fates.recorded.extend(record.runs.iter().map(|it| (it.result.clone(), it.at, it.request.is_some())));
        let cron = &self.scene.crons[uid];
        let mut wrong = false_entry(cron, &record, times.is_calm(at)).or_else(|| false_count(&cron.fates, &record));
        if let Some(leader) = times.leader().filter(|_| times.is_calm(at)) {
            let from = times.steady_from();
            wrong = wrong
                .or_else(|| missing_entry(cron, &record, from..at.saturating_sub(SECOND), times.wall(leader, from)));
        }
        let (key, history) = (cron.key.clone(), cron.version().history.clone());
        if let Some(wrong) = wrong {
            self.blame(Invariant::RunHistory, at, &key, format!("the history {wrong}: {history:?}"));
        }
        if !record.outstanding.is_empty() {
            let what = format!("it has outstanding times without a backfill or missed-runs: all: {history:?}");
            self.blame(Invariant::OnlyLostTimes, at, &key, what);
        }
    }
}

/// During a fault, a run whose Job no cache shows yet may be listed as skipped until it is found.
fn false_entry(cron: &Cron, record: &Record, is_calm: bool) -> Option<String> {
    let is_false = |entry: &&Entry| {
        if entry.request.is_some() {
            let is_its = |fate: &Fate| fate.job.created == Some(entry.at.timestamp_millis()) && entry.describes(fate);
            return !cron.fates.manual.values().any(is_its);
        }
        let mut fates = cron.fates.scheduled.range(entry.minutes()).flat_map(|(_, fates)| fates.values());
        if entry.result == "skipped" {
            let times = entry.at.timestamp_millis()..=entry.to.unwrap_or(entry.at).timestamp_millis();
            return is_calm && fates.any(|fate| !fate.may_be_unseen && times.contains(&fate.job.run.unwrap()));
        }
        let same = record.scheduled().filter(|other| (other.at..=other.to.unwrap_or(other.at)).contains(&entry.at));
        same.count() > 1 || !fates.any(|fate| entry.describes(fate))
    };
    record.runs.iter().find(is_false).map(|entry| format!("wrongly has {entry:?}"))
}

/// A day counts every run that was ever recorded for it, and no more runs than it had Jobs.
fn false_count(fates: &Fates, record: &Record) -> Option<String> {
    let days = record.days.iter().flat_map(|days| days.from.iter_days().take(days.counts.len()));
    let days = BTreeSet::from_iter(days.chain(fates.recorded.iter().map(|(_, at, _)| at.date_naive())));
    type Kind = (&'static [&'static str], usize, fn(&Fate) -> bool);
    let kinds: [Kind; 2] = [
        (&["succeeded"], 0, |fate| fate.job.end == Some(End::Succeeded)),
        (&["failed", "replaced"], 2, |fate| fate.job.end == Some(End::Failed) || fate.deleted.is_some()),
    ];
    days.iter().flat_map(|day| kinds.map(|kind| (*day, kind))).find_map(|(day, (results, column, fits))| {
        let is_its_day = |fate: &&Fate| {
            fate.job.run.or(fate.job.created).and_then(DateTime::from_timestamp_millis).unwrap().date_naive() == day
        };
        let jobs = fates.scheduled.values().flat_map(BTreeMap::values).chain(fates.manual.values());
        let most = jobs.filter(is_its_day).filter(|fate| fits(fate)).count();
        let least = fates.recorded.iter().filter(|it| it.1.date_naive() == day && results.contains(&&*it.0)).count();
        let count = record.count(day, results, column);
        (count < least || count > most).then(|| format!("counts {count} {results:?} on {day}, not {least} to {most}"))
    })
}

/// Every run that ended in the fault-free `period` has its result, and every run passed over since `since` is listed.
fn missing_entry(cron: &Cron, record: &Record, period: std::ops::Range<Ms>, since: Wall) -> Option<String> {
    let trimmed = record.trimmed.map_or(0, |at| at.timestamp() / 60);
    let entries = |minute: i64| record.scheduled().filter(move |entry| entry.minutes().contains(&minute));
    for (minute, fates) in cron.fates.scheduled.range(trimmed + 1..) {
        for Fate { job, deleted, .. } in fates.values() {
            let finished_first = job.end.is_some() && deleted.is_none_or(|deleted| job.over <= Some(deleted));
            let fits = |entry: &Entry| entry.result != "skipped" && !(finished_first && entry.result == "unknown");
            if job.over.is_some_and(|over| period.contains(&over)) && !entries(*minute).any(fits) {
                return Some(format!("lacks the end of {}", text(minute * 60_000)));
            }
        }
    }
    let came = cron.came.range(since.max((trimmed + 1) * 60_000)..);
    let mut passed = came.take_while(|at| Some(**at) < cron.version().last_schedule).map(|at| at / 60_000);
    let missing =
        passed.find(|minute| !cron.fates.scheduled.contains_key(minute) && entries(*minute).next().is_none())?;
    Some(format!("lacks the skip of {}", text(missing * 60_000)))
}
