//! Compiles the schedule of a CronJob in its time zone.
//!
//! Throughout, `local` is the default time zone. It applies if the CronJob names no zone, or names the zone `Local`.

use std::borrow::Cow;

use super::{CronJobObject, NEEDS_ADOPTION, PREFIX, Times, quoted, stable_hash};
use crate::model::{CronJobSpec, masked_error};
use crate::schedule::{Hint, ParseError, Schedule, Zone, ZoneError};

/// Why a CronJob has no scheduled times. Each `source` displays the same message as the upstream controllers.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum InvalidSchedule {
    #[error("schedule {} is not valid", quoted(text))]
    Schedule { text: Box<str>, source: ParseError },
    #[error("time zone {} is not valid", quoted(name))]
    Zone { name: Box<str>, source: ZoneError },
}

impl InvalidSchedule {
    /// A message that names the field of the spec and says what is wrong with it.
    pub(crate) fn in_field(&self) -> String {
        match self {
            Self::Schedule { .. } => format!("spec.schedule: {}", self.cause()),
            Self::Zone { .. } => format!("spec.timeZone: {}", self.cause()),
        }
    }

    /// The upstream controllers' message, masked.
    pub(crate) fn cause(&self) -> String {
        match self {
            Self::Schedule { text, source } => masked_error(text, source),
            Self::Zone { name, source } => masked_error(name, source),
        }
    }
}

/// How to correct `spec.schedule`, if the mistake is a common one.
pub(crate) fn schedule_fix(error: &ParseError) -> Option<String> {
    Some(match error.hint()? {
        hint @ Hint::Hash => format!("{hint}; write a number and set the annotation {PREFIX}jitter; {NEEDS_ADOPTION}"),
        hint @ Hint::Extension(_) => format!("{hint} here; use the annotation {PREFIX}schedules; {NEEDS_ADOPTION}"),
        hint => hint.to_string(),
    })
}

/// Loads the zone that `spec.timeZone` names, if that field is set.
pub(crate) fn load_zone(name: Option<&str>, local: Zone) -> Result<Option<Zone>, InvalidSchedule> {
    let load = |name| Zone::load(name, local).map_err(|source| InvalidSchedule::Zone { name: name.into(), source });
    name.map(load).transpose()
}

/// The schedule text as it is parsed: `spec.schedule` with a `TZ=` prefix for `spec.timeZone`. There is no added prefix
/// if the schedule has its own zone, which takes precedence, or if `spec.timeZone` names an unknown zone.
pub fn effective_schedule(spec: &CronJobSpec, local: Zone) -> Cow<'_, str> {
    match &spec.time_zone {
        Some(zone) if !spec.schedule.contains("TZ") && Zone::load(zone, local).is_ok() => {
            Cow::Owned(format!("TZ={zone} {}", spec.schedule))
        }
        _ => Cow::Borrowed(&spec.schedule),
    }
}

/// The scheduled times of `cronjob`, with the annotations `schedules` and `dst` applied.
pub(crate) fn times_of(cronjob: &CronJobObject, local: Zone) -> Result<Times, InvalidSchedule> {
    let spec = &cronjob.spec;
    let (zone, schedule) =
        (load_zone(spec.time_zone.as_deref(), local)?, || Schedule::parse(&effective_schedule(spec, local)));
    Times::of(cronjob.policy(), schedule, zone, local)
        .map_err(|source| InvalidSchedule::Schedule { text: spec.schedule.clone(), source })
}

/// The texts that determine the scheduled times: the schedule, the time zone and the annotation `dst`.
pub(crate) fn source(cronjob: &CronJobObject) -> [&str; 3] {
    [cronjob.schedule_text(), cronjob.spec.time_zone.as_deref().unwrap_or("\n"), cronjob.policy().dst.as_str()]
}

/// A hash that identifies the schedule. The run history stores it to detect edits, so it must not change between
/// releases.
pub(crate) fn fingerprint(cronjob: &CronJobObject) -> u32 {
    stable_hash(source(cronjob))
}
