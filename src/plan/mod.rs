//! Which runs a CronJob has: its schedule, its policy annotations and its calendar. No I/O and no clock.

mod annotations;
mod calendar;
mod exclusions;
mod list;
pub(crate) mod moment;
mod object;
mod policy;
mod problem;
mod request;
mod times;

pub(crate) use self::annotations::{MOST_REQUESTS, PREFIX, is_policy_key, is_request_key};
pub(crate) use self::calendar::{CALENDAR_LABEL, Calendar};
pub(crate) use self::exclusions::Exclusions;
use self::list::entries;
pub(crate) use self::moment::Moment;
use self::moment::offset;
pub(crate) use self::object::CronJobObject;
pub(crate) use self::policy::{Jitter, MissedRuns, RunPolicy};
use self::problem::quoted;
pub(crate) use self::problem::{Mistake, Problem, ProblemKind};
pub(crate) use self::request::{RunRequest, requested_job_name};
pub(crate) use self::times::{Expressions, Times};

/// 32-bit FNV-1a. Start times, Job names and stored records depend on it, so it must never change.
pub(crate) fn stable_hash<'a>(parts: impl IntoIterator<Item = &'a str>) -> u32 {
    let bytes = parts.into_iter().flat_map(str::bytes);
    bytes.fold(0x811c_9dc5, |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}
