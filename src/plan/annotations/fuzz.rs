//! The body of the fuzz target `annotations`. It parses arbitrary annotations, and checks the reported problems and the
//! first scheduled times.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{MAX_REQUESTS, MAX_WARNINGS, PREFIX};
use crate::model::{CronJob, CronJobSpec, CronJobStatus, ObjectKey, Policy, WallTime};
use crate::plan::{RunPolicy, Times, UserTime};
use crate::schedule::{MissedCount, Schedule, Zone};

/// A minimal CronJob with this schedule. The unit tests use it too.
pub(super) fn cronjob(schedule: &str, time_zone: Option<&str>) -> CronJob {
    let spec = CronJobSpec {
        schedule: schedule.into(),
        time_zone: time_zone.map(Into::into),
        starting_deadline_s: None,
        policy: Policy::Allow,
        suspend: false,
        successful_limit: None,
        failed_limit: None,
        template: Arc::default(),
    };
    let (key, status) = (ObjectKey::new("ns", "cj"), CronJobStatus::default());
    CronJob { key, uid: "u".into(), resource_version: "1".into(), creation_time: None, deleting: false, spec, status }
}

/// Panics if the result for `data` breaks an invariant.
///
/// `data` has lines of `KEY=VALUE`. A key is an annotation without its prefix, `.schedule` for `spec.schedule`, `.zone`
/// for `spec.timeZone`, or `.from` for a time at which to start searching.
pub(crate) fn run(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    let lines: BTreeMap<_, _> = text.lines().filter_map(|line| line.split_once('=')).collect();
    let get = |key: &str| lines.get(key).copied();
    let cronjob = cronjob(get(".schedule").unwrap_or("@hourly"), get(".zone"));
    let annotations = lines.iter().filter(|(key, _)| !key.starts_with('.'));
    let annotations: Vec<_> = annotations.map(|(key, value)| (format!("{PREFIX}{key}"), *value)).collect();
    let annotations = annotations.iter().map(|(key, value)| (&**key, *value));
    let policy = RunPolicy::parse(&cronjob, annotations).unwrap_or_default();
    assert!(policy.warnings.len() <= MAX_WARNINGS && policy.requests.len() <= MAX_REQUESTS + super::MAX_CANCELLED);
    for (problems, holds_runs) in [(&policy.errors, true), (&policy.warnings, false)] {
        for problem in problems {
            assert_eq!(problem.holds_runs(), holds_runs, "{problem}");
            assert!(problem.key.starts_with(PREFIX) && !problem.mistake.fix.is_empty(), "{problem}");
            assert!(problem.mistake.to_string().len() < 3000, "{problem}");
        }
    }

    let zone = get(".zone").and_then(|name| Zone::load(name, Zone::UTC).ok()).unwrap_or(Zone::UTC);
    let ranges = policy.requests.iter().filter_map(|request| request.range).flat_map(<[_; 2]>::from);
    let from = get(".from").and_then(|text| UserTime::parse(text).ok());
    let user_times =
        [from, policy.pause_until, policy.not_before, policy.not_after].into_iter().flatten().chain(ranges);
    let Ok(times) = Times::of(&policy, || Schedule::parse(&cronjob.spec.schedule), Some(zone), zone) else { return };
    let default = WallTime::from_timestamp(1_800_000_000, 0);
    for start in user_times.map(|user_time| user_time.resolve(zone)).chain(default).take(3) {
        check_times(&policy, &times, start, zone);
    }
}

/// Checks that the first scheduled times after `start` increase, that jitter delays no run past the next one, and that
/// different ways to find them agree.
fn check_times(policy: &RunPolicy, times: &Times, start: WallTime, zone: Zone) {
    let mut last = start;
    for (count, at) in (1..=4).zip(times.after(start, zone)) {
        assert!(at > last, "{at} after {last}");
        if let Some(jitter) = policy.jitter {
            let offset = jitter.offset(Some(at - last));
            assert!(offset <= jitter.max && offset < at - last, "{offset} between {last} and {at}");
        }
        // This does not hold for `Times::Upstream`, whose result can depend on where the search starts.
        if matches!(times, Times::Matching { .. }) {
            let middle = last + (at - last) / 2;
            assert_eq!(times.next(middle, zone), Some(at), "from {middle}");
            let missed = times.missed(start, at, zone).ok().map(|missed| (missed.newest, missed.count));
            assert_eq!(missed, Some((Some(at), MissedCount::Exactly(count))));
        }
        last = at;
    }
}
