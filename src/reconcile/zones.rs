//! Compiles the schedule of a CronJob in its time zone.

use std::borrow::Cow;

use crate::model::{CronJobSpec, WallTime};
use crate::plan::{CronJobObject, Times};
use crate::schedule::{ParseError, Schedule, Zone, ZoneError, next_start};

/// The zone of `spec.timeZone`, if one is set. `local` is the process's zone, for the name `Local`.
///
/// # Errors
/// There is no such zone.
pub(super) fn zone_of(spec: &CronJobSpec, local: Zone) -> Result<Option<Zone>, ZoneError> {
    spec.time_zone.as_deref().map(|name| Zone::load(name, local)).transpose()
}

/// The schedule text as it is parsed: with the zone of `spec.timeZone` in front, unless the text brings its own (then
/// `spec.timeZone` is ignored) or the zone does not exist.
pub fn effective_schedule(spec: &CronJobSpec, local: Zone) -> Cow<'_, str> {
    match &spec.time_zone {
        Some(zone) if !spec.schedule.contains("TZ") && Zone::load(zone, local).is_ok() => {
            Cow::Owned(format!("TZ={zone} {}", spec.schedule))
        }
        _ => Cow::Borrowed(&spec.schedule),
    }
}

/// Whether both are due at the same instants, however that is written. What cannot run is due like nothing else.
pub(super) fn are_due_alike(one: &CronJobSpec, other: &CronJobSpec, local: Zone) -> bool {
    let (one, other) = (schedule_of(one, local), schedule_of(other, local));
    one.zip(other).is_some_and(|(one, other)| one.is_due_like(&other, local))
}

/// The compiled schedule; `None`: it cannot run.
fn schedule_of(spec: &CronJobSpec, local: Zone) -> Option<Schedule> {
    zone_of(spec, local).ok()?;
    Schedule::parse(&effective_schedule(spec, local)).ok()
}

/// Whether anything is due by this spec after `now`.
pub fn can_run(spec: &CronJobSpec, local: Zone, now: WallTime) -> bool {
    schedule_of(spec, local).is_some_and(|schedule| next_start(&schedule, local, now).is_some())
}

/// The scheduled times, with the annotations `schedules` and `dst`. The caller checks the time zone.
pub(super) fn times_of(cronjob: &CronJobObject, local: Zone) -> Result<Times, ParseError> {
    let (spec, dst_once) = (&cronjob.spec, cronjob.policy().dst_once);
    if let Some(expressions) = cronjob.policy().schedules.clone() {
        return Ok(Times::Matching {
            expressions,
            zone: zone_of(spec, local).ok().flatten().unwrap_or(local),
            dst_once,
        });
    }
    let schedule = Schedule::parse(&effective_schedule(spec, local))?;
    Ok(if dst_once { Times::once(schedule, local) } else { Times::Upstream(schedule) })
}
