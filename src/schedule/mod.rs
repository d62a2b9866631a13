//! Parses cron schedules and computes their scheduled times, exactly as the upstream CronJob controllers of Kubernetes
//! and Volcano do with robfig/cron v3.
//!
//! Begin with [`Schedule`] and [`Zone`]. [`next_start`] finds the next scheduled time, [`missed_since`] those that have
//! passed, and [`describe()`] puts a schedule into English.
//!
//! # Example
//!
//! ```
//! use chrono::{DateTime, Utc};
//! use cronjob_controller::schedule::{Schedule, Zone, next_start};
//!
//! let schedule = Schedule::parse("30 9 * * MON-FRI")?;
//! let berlin = Zone::load("Europe/Berlin", Zone::UTC)?;
//! let saturday: DateTime<Utc> = "2026-03-07T12:00:00Z".parse()?;
//!
//! // In winter, 09:30 in Berlin is 08:30 UTC.
//! let monday: DateTime<Utc> = "2026-03-09T08:30:00Z".parse()?;
//! assert_eq!(next_start(&schedule, berlin, saturday), Some(monday));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Invariants
//!
//! - [`Schedule`] and [`Zone`] are `Copy` and own no heap memory, and [`Schedule::next`] does not allocate.
//! - [`Schedule::next`] reproduces upstream's search, which does not always find the earliest matching time. Its result
//!   can depend on where it starts, and near unusual clock changes it can equal the start or lie before it (see
//!   `docs/development/internals.md`). A caller that loops must use [`next_start`] or [`missed_since`], which always
//!   advance.
//! - No text and no time makes a function of this module panic or loop forever.

mod civil;
pub(crate) mod clock_change;
mod describe;
mod duration;
mod error;
mod field;
mod fields;
mod hint;
mod missed;
#[cfg(test)]
mod oracle;
mod parse;
pub(crate) mod pattern;
mod quote;
mod shortcut;
#[cfg(test)]
mod tests;
mod walk;
mod zone;

use chrono::{DateTime, Utc};

pub(crate) use duration::parse_duration_ns;
pub use error::{DurationError, FieldError, ParseError, ZoneError};
pub(crate) use field::{FIELDS, STAR, is_frequent, parse_field};
pub use fields::Fields;
pub(crate) use hint::Hint;
pub(crate) use missed::{COUNTED, GO_DURATION_MAX_S};
pub use missed::{Missed, MissedCount, MissedKind, NeverTwice, missed_since, next_start};
pub(crate) use parse::descriptor_fields;
pub(crate) use zone::TZDB_VERSION;
pub use zone::Zone;

for_tests! {
    use describe::describe;
    use quote::quote;
}

/// A compiled schedule.
#[derive(Clone, Copy, Debug)]
pub struct Schedule {
    compiled: Compiled,
    /// The zone of a `TZ=` prefix. Without one, the caller's default zone applies.
    zone: Option<Zone>,
}

/// A [`Timing`] together with the result of [`is_frequent`]. The flag fits beside the enum's tag and takes no extra
/// space, which matters because the actor of each CronJob holds a schedule.
#[derive(Clone, Copy, Debug)]
enum Compiled {
    Every { delay_s: i64 },
    Fields { fields: Fields, is_frequent: bool },
}

/// Spellings that upstream compiles alike, such as `*/30` and `0,30`, are equal.
impl PartialEq for Schedule {
    fn eq(&self, other: &Self) -> bool {
        (self.timing(), self.zone) == (other.timing(), other.zone)
    }
}

impl Eq for Schedule {}

/// When a schedule fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timing {
    /// `@every`: a fixed interval after the time at which the search starts.
    Every {
        /// The interval in seconds; at least 1.
        delay_s: i64,
    },
    /// The five fields of a cron expression, or a descriptor such as `@daily` that stands for them.
    Fields(Fields),
}

impl Schedule {
    /// Whether both schedules have the same scheduled times, however they are written. A schedule without a zone of its
    /// own runs in `local`. Two zones count as the same only if their UTC offsets agree at all times, past and future.
    pub fn is_due_like(&self, other: &Self, local: Zone) -> bool {
        let zone = |schedule: &Self| schedule.zone.unwrap_or(local);
        match (&self.timing(), &other.timing()) {
            (Timing::Fields(one), Timing::Fields(another)) => {
                one.match_like(another) && zone(self).has_offsets_of(zone(other))
            }
            (one, another) => one == another,
        }
    }

    /// Compiles five fields, a descriptor such as `@daily`, or `@every`, with an optional `TZ=` or `CRON_TZ=` prefix.
    ///
    /// # Errors
    ///
    /// The error displays the same message as the upstream controllers. A text that makes their parser panic is an
    /// error too.
    pub fn parse(text: &str) -> Result<Self, ParseError> {
        parse::parse(text)
    }

    /// The next scheduled time after `from`, as upstream computes it. It is a whole second. The schedule runs in the
    /// zone of its prefix, or else in `local`.
    ///
    /// Returns `None` if nothing matches within five calendar years, or if upstream's search would never end. Near
    /// unusual clock changes the result may not be after `from`; [`next_start`] always is.
    pub fn next(&self, from: DateTime<Utc>, local: Zone) -> Option<DateTime<Utc>> {
        DateTime::from_timestamp(self.next_s(from.timestamp(), local)?, 0)
    }

    /// Like [`Schedule::next`], with times in Unix seconds.
    fn next_s(&self, from: i64, local: Zone) -> Option<i64> {
        match &self.compiled {
            Compiled::Every { delay_s } => from.checked_add(*delay_s),
            Compiled::Fields { fields, .. } => fields.next_s(self.zone_or(local).table(), from),
        }
    }

    /// The zone of the `TZ=` or `CRON_TZ=` prefix. `None` if there is no prefix or it names `Local`.
    pub fn zone(&self) -> Option<Zone> {
        self.zone
    }

    /// When the schedule fires: at an interval, or when its fields match.
    pub fn timing(&self) -> Timing {
        match self.compiled {
            Compiled::Every { delay_s } => Timing::Every { delay_s },
            Compiled::Fields { fields, .. } => Timing::Fields(fields),
        }
    }

    fn zone_or(&self, local: Zone) -> Zone {
        self.zone.unwrap_or(local)
    }
}
