//! The scheduled times of a CronJob, before any exclusions. They come from `spec.schedule`, or from the annotations
//! `schedules` and `dst`.
//!
//! Begin with [`Times`]. [`Expressions`] is the parsed value of `schedules`, whose extended cron syntax the submodules
//! `expression` and `field` parse. Throughout, `local` is the time zone for a schedule that has none.

mod expression;
mod field;

use std::sync::Arc;

use chrono::TimeDelta;

use super::user_time::unquoted;
use super::{Dst, Mistake, RunPolicy, entries, list};
use crate::model::WallTime;
use crate::schedule::pattern::CronPattern;
use crate::schedule::{
    COUNTED, Missed, MissedCount, MissedKind, NeverTwice, ParseError, Schedule, Timing, Zone, missed_since, next_start,
};

const MAX_EXPRESSIONS: usize = 20;
const SECOND: TimeDelta = TimeDelta::seconds(1);

/// The scheduled times of a CronJob.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Times {
    /// The times of `spec.schedule`, exactly as the upstream controllers compute them.
    Upstream(Schedule),
    /// The times at which the clock in `zone` matches one of the expressions. This is used with `schedules` or `dst`.
    Matching { expressions: Expressions, zone: Zone, dst: Dst },
}

/// Compiled cron expressions, and their text joined by semicolons.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Expressions(Arc<(Vec<CronPattern>, Box<str>)>);

impl Times {
    /// `schedule` compiles `spec.schedule` with its time zone, and is not called if the annotation `schedules` is set.
    /// `zone` is the zone of `spec.timeZone`.
    pub(crate) fn of(
        policy: &RunPolicy,
        schedule: impl FnOnce() -> Result<Schedule, ParseError>,
        zone: Option<Zone>,
        local: Zone,
    ) -> Result<Self, ParseError> {
        let dst = policy.dst;
        if let Some(expressions) = policy.schedules.clone() {
            return Ok(Self::Matching { expressions, zone: zone.unwrap_or(local), dst });
        }
        let schedule = schedule()?;
        let pattern = if dst == Dst::Upstream { None } else { CronPattern::of(&schedule) };
        Ok(pattern.map_or(Self::Upstream(schedule), |pattern| Self::Matching {
            expressions: Expressions(Arc::new((vec![pattern], "".into()))),
            zone: schedule.zone().unwrap_or(local),
            dst,
        }))
    }

    /// The times that the CronJob would have with `dst: auto`. `None` if `dst` is set already, and for an `@every`.
    pub(super) fn with_skipped_times(&self, zone: Zone) -> Option<Self> {
        let expressions = match self {
            Self::Upstream(schedule) => Expressions(Arc::new((vec![CronPattern::of(schedule)?], "".into()))),
            Self::Matching { expressions, dst, .. } => (*dst == Dst::Upstream).then(|| expressions.clone())?,
        };
        Some(Self::Matching { expressions, zone, dst: Dst::Auto })
    }

    pub(crate) fn zone(&self, local: Zone) -> Zone {
        match self {
            Self::Upstream(schedule) => schedule.zone().unwrap_or(local),
            Self::Matching { zone, .. } => *zone,
        }
    }

    /// The number of expressions that [`Self::next`] evaluates.
    pub(crate) fn cost(&self) -> u32 {
        if let Self::Matching { expressions, .. } = self { expressions.0.0.len() as u32 } else { 1 }
    }

    /// The interval in seconds, if the schedule is an `@every`.
    pub(crate) fn interval_s(&self) -> Option<i64> {
        let Self::Upstream(schedule) = self else { return None };
        if let Timing::Every { delay_s } = schedule.timing() { Some(delay_s) } else { None }
    }

    /// Whether every hour has the same scheduled minutes. This is also true for an `@every`.
    pub(crate) fn repeats_hourly(&self) -> bool {
        match self {
            Self::Upstream(schedule) => CronPattern::of(schedule).is_none_or(|pattern| pattern.matches_every_hour()),
            Self::Matching { expressions, .. } => expressions.patterns().all(CronPattern::matches_every_hour),
        }
    }

    /// Whether `dst: once` keeps a frequent expression, such as `*/5 * * * *`, from running during the hour that a
    /// clock change repeats. With `dst: auto` it keeps running.
    pub(crate) fn pauses_in_repeated_hour(&self) -> bool {
        let Self::Matching { expressions, zone, dst: Dst::Once } = self else { return false };
        expressions.patterns().any(|pattern| pattern.is_frequent() && pattern.has_repeated_hour(*zone))
    }

    /// Whether both are equal, or are different spellings of the same `spec.schedule`.
    pub(crate) fn is_like(&self, other: &Self, local: Zone) -> bool {
        self == other
            || matches!((self, other), (Self::Upstream(one), Self::Upstream(other)) if one.is_due_like(other, local))
    }

    /// The first scheduled time after `after`.
    pub(crate) fn next(&self, after: WallTime, local: Zone) -> Option<WallTime> {
        match self {
            Self::Upstream(schedule) => next_start(schedule, local, after),
            Self::Matching { expressions, zone, dst } => {
                let is_once = |pattern: &CronPattern| *dst == Dst::Once || *dst == Dst::Auto && !pattern.is_frequent();
                let next = |once, limit| {
                    let patterns = expressions.patterns().filter(move |pattern| is_once(pattern) == once);
                    CronPattern::next(patterns, *zone, once, after, limit)
                };
                let first = next(true, None);
                next(false, first).or(first)
            }
        }
    }

    /// All scheduled times after `start`.
    pub(crate) fn after(&self, start: WallTime, local: Zone) -> impl Iterator<Item = WallTime> {
        let mut last = Some(start);
        std::iter::from_fn(move || {
            last = self.next(last?, local);
            last
        })
    }

    /// The newest of the scheduled times after `start` up to `now`, and their number. Only `spec.schedule` can cause an
    /// error: the expressions of `schedules` are allowed to have no further time.
    pub(crate) fn missed(&self, start: WallTime, now: WallTime, local: Zone) -> Result<Missed, NeverTwice> {
        if let Self::Upstream(schedule) = self {
            return missed_since(schedule, local, start, now);
        }
        let passed = (1..=COUNTED + 1).zip(self.after(start, local).take_while(|at| *at <= now)).last();
        Ok(match passed {
            None => Missed { newest: None, kind: MissedKind::None, count: MissedCount::Exactly(0) },
            Some((count @ ..=COUNTED, at)) => {
                Missed { newest: Some(at), kind: MissedKind::Few, count: MissedCount::Exactly(count) }
            }
            Some((_, mut newest)) => {
                // There are too many to count, so use a binary search for the newest. Nothing is scheduled after `end`
                // and up to `now`.
                let mut end = now;
                while end - newest >= SECOND {
                    let middle = newest + (end - newest) / 2;
                    match self.next(middle, local).filter(|at| *at <= now) {
                        Some(at) => newest = at,
                        None => end = middle,
                    }
                }
                Missed { newest: Some(newest), kind: MissedKind::Many, count: MissedCount::More }
            }
        })
    }
}

impl Expressions {
    /// Parses the annotation `schedules`. Also returns a warning for each expression that may not mean what its author
    /// meant.
    pub(super) fn parse(text: &str) -> Result<(Self, Vec<Mistake>), Mistake> {
        let texts: Vec<&str> = entries(unquoted(text)).map(unquoted).collect();
        if !(1..=MAX_EXPRESSIONS).contains(&texts.len()) {
            let fix = format!("write 1 to {MAX_EXPRESSIONS} cron expressions, separated by semicolons or line breaks");
            return Err(Mistake::new(format!("it has {} expressions", texts.len()), fix));
        }
        let (patterns, warnings): (Vec<_>, Vec<_>) =
            texts.iter().map(|text| expression::parse(text)).collect::<Result<_, _>>()?;
        let warnings =
            warnings.into_iter().flatten().chain(list::lines(unquoted(text)).filter_map(expression::detached_week));
        Ok((Self(Arc::new((patterns, texts.join("; ").into()))), warnings.collect()))
    }

    pub(crate) fn text(&self) -> &str {
        &self.0.1
    }

    /// Parses `text` as the cron field at `index` (0 to 4), and returns its values as a bit set like those of `Fields`.
    /// `None` if it is invalid or uses `L`, `W` or `#`.
    pub(crate) fn field_set(index: usize, text: &str) -> Option<u64> {
        field::parse(index, text).ok().filter(|field| field.relative.is_empty()).map(|field| field.set)
    }

    /// Whether this day-of-week field starts with the `+` that makes a day match only if both day fields do.
    pub(crate) fn requires_both_days(weekdays: &str) -> bool {
        field::without_plus(weekdays).is_some()
    }

    fn patterns(&self) -> impl Iterator<Item = &CronPattern> + Clone {
        self.0.0.iter()
    }
}

#[cfg(test)]
mod tests;
