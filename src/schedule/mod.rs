//! Schedules: cron text to the next instant, exactly as the peers compute it (robfig/cron v3 as Kubernetes and Volcano use it).
//!
//! Invariants
//! - [`Schedule`] and [`Zone`] are `Copy` and own no heap memory; [`Schedule::next`] allocates nothing.
//! - [`Schedule::next`] is a *walk*, not "the least matching instant": its answer can depend on its start, and near odd offset
//!   changes it can equal its start or lie before it (`docs/guides/schedules.md`). Callers that loop use [`next_start`] or
//!   [`missed::missed_since`], which always go forward.
//! - No text and no instant makes anything here panic or run without end.

mod civil;
pub(crate) mod clock_change;
mod describe;
mod duration;
mod error;
mod field;
mod fields;
mod hint;
mod leap;
pub mod missed;
#[cfg(test)]
mod oracle;
mod parse;
pub(crate) mod pattern;
mod quote;
#[cfg(test)]
mod tests;
mod walk;
mod zone;

use chrono::{DateTime, Utc};

pub use describe::describe;
pub(crate) use duration::parse_duration_ns;
pub use error::{DurationError, FieldError, ParseError, ZoneError};
pub(crate) use field::{FIELDS, STAR, is_frequent, parse_field};
pub use fields::Fields;
pub(crate) use hint::Hint;
pub use missed::{COUNTED, GO_DURATION_MAX_S, Missed, MissedCount, MissedKind, NeverTwice, missed_since, next_start};
pub(crate) use parse::descriptor_fields;
pub use quote::quote;
pub use zone::{TZDB_VERSION, Zone};

/// A compiled schedule.
#[derive(Clone, Copy, Debug)]
pub struct Schedule {
    compiled: Compiled,
    /// `None`: the caller's local zone.
    zone: Option<Zone>,
}

/// A [`Timing`] with the result of [`is_frequent`], which takes no space beside the tag. Each actor holds a schedule.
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
    /// `@every`: this many whole seconds after whatever instant is asked from; at least 1.
    Every {
        /// The distance in seconds.
        delay_s: i64,
    },
    /// Five fields.
    Fields(Fields),
}

impl Schedule {
    /// Whether it is due whenever `other` is, and only then, however both are written; without a zone of its own each runs in `local`. Zones count
    /// as the same only if they always were and will be.
    pub fn is_due_like(&self, other: &Self, local: Zone) -> bool {
        let zone = |schedule: &Self| schedule.zone.unwrap_or(local);
        match (&self.timing(), &other.timing()) {
            (Timing::Fields(one), Timing::Fields(another)) => {
                one.match_like(another) && zone(self).has_offsets_of(zone(other))
            }
            (one, another) => one == another,
        }
    }

    /// Compiles five fields, a descriptor or `@every`, with an optional `TZ=` or `CRON_TZ=` prefix.
    ///
    /// # Errors
    /// Displays as the peers' message; a panic of their parser is an error here.
    pub fn parse(text: &str) -> Result<Self, ParseError> {
        parse::parse(text)
    }

    /// The next instant after `from` in the text's own zone, else in `local`; a whole second. `None`: nothing within five calendar
    /// years, or the peers' search would never end. Not always after `from`: see the head of this module.
    pub fn next(&self, from: DateTime<Utc>, local: Zone) -> Option<DateTime<Utc>> {
        DateTime::from_timestamp(self.next_s(from.timestamp(), local)?, 0)
    }

    /// As [`Schedule::next`], in UTC seconds.
    fn next_s(&self, from: i64, local: Zone) -> Option<i64> {
        match &self.compiled {
            Compiled::Every { delay_s } => from.checked_add(*delay_s),
            Compiled::Fields { fields, .. } => fields.next_s(self.zone_or(local).table(), from),
        }
    }

    /// The zone of the text's prefix; `None` without one, and for the name `Local`.
    pub fn zone(&self) -> Option<Zone> {
        self.zone
    }

    /// When it fires.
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
