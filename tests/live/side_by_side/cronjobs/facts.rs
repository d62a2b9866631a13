//! The compared facts of a CronJob. Job names depend on the minute, so minutes are counted from that of the start,
//! `zero`.

use std::collections::BTreeSet;

use chrono::{DateTime, FixedOffset};
use serde_json::Value;

use crate::side_by_side::plane::without_identity;

/// See `docs/parity.md`, Repeats.
pub(crate) const REPEATED: [&str; 6] =
    ["UnexpectedJob", "ForeignJob", "SawCompletedJob", "JobAlreadyActive", "MissingJob", "TooManyMissedTimes"];

/// A Job came or went.
pub(crate) fn change(what: &str, job: &Value, zero: i64) -> String {
    let name = normal(job["metadata"]["name"].as_str().unwrap(), zero);
    match what {
        "came" => {
            let job: Value = serde_json::from_str(&normal(&without_identity(job).to_string(), zero)).unwrap();
            format!("created {name} {job}")
        }
        _ => format!("deleted {name}"),
    }
}

/// A Job is there in the end.
pub(crate) fn left(job: &Value, zero: i64) -> String {
    let owners = job["metadata"]["ownerReferences"].as_array().map_or(0, Vec::len);
    format!("left {} with {owners} owners", normal(job["metadata"]["name"].as_str().unwrap(), zero))
}

pub(crate) fn status(cronjob: Option<&Value>, zero: i64) -> Vec<String> {
    let Some(cronjob) = cronjob else { return vec!["gone".to_owned()] };
    let status = &cronjob["status"];
    let active = status["active"].as_array().map(Vec::as_slice).unwrap_or_default();
    let name = |entry: &Value| {
        let kind = format!("{} {}", entry["apiVersion"], entry["kind"]);
        format!("{kind} {}", normal(entry["name"].as_str().unwrap_or_default(), zero))
    };
    let mut names: Vec<String> = active.iter().map(name).collect();
    names.sort();
    let mut lines =
        vec![format!("status active {names:?}"), format!("generation {}", cronjob["metadata"]["generation"])];
    lines.extend(["lastScheduleTime", "lastSuccessfulTime"].map(|field| {
        let value = status[field].as_str().map_or_else(|| "none".to_owned(), |text| normal(text, zero));
        format!("status {field} {value}")
    }));
    lines
}

/// Whether `line` is an event in which the built-in controller overlooks that it has deleted a Job itself. `all` is its
/// whole record of the CronJob.
///
/// A deletion changes both the Job and the CronJob's status, and either watch can trigger the next reconcile. If the
/// watch of CronJobs is late, the Job is still listed as active. If the watch of Jobs is late, the Job is still cached.
pub(crate) fn overlooks_own_deletion(line: &str, all: &BTreeSet<String>) -> bool {
    for job in all.iter().filter_map(|other| deleted_job(other)) {
        let stale_events = [
            format!("event Normal MissingJob Active job went missing: {job} "),
            format!("event Warning UnexpectedJob Saw a job that the controller did not create or forgot: {job} "),
            format!("event Warning FailedDelete Deleted job: jobs.batch \"{job}\" not found "),
        ];
        if stale_events.iter().any(|event| line.starts_with(event)) {
            return true;
        }
    }
    false
}

/// The Job that `line` names, if it is a `SuccessfulDelete` event.
fn deleted_job(line: &str) -> Option<&str> {
    let rest = line.strip_prefix("event Normal SuccessfulDelete Deleted job ")?;
    rest.split(' ').next()
}

/// A text in which minutes near the start, as numbers or as instants, are counted from the start.
pub(crate) fn normal(text: &str, zero: i64) -> String {
    let mut out = String::new();
    let mut rest = text;
    while !rest.is_empty() {
        let (piece, length) = instant(rest, zero)
            .or_else(|| minute(rest, zero))
            .unwrap_or_else(|| rest.chars().next().map_or((String::new(), 1), |c| (c.to_string(), c.len_utf8())));
        out.push_str(&piece);
        rest = &rest[length..];
    }
    out
}

/// The eight digits that Jobs are named by.
fn minute(text: &str, zero: i64) -> Option<(String, usize)> {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let number: i64 = text.get(..digits)?.parse().ok()?;
    (digits == 8 && (number - zero).abs() < 1000).then(|| (format!("{:+}", number - zero), digits))
}

/// An RFC 3339 instant: its minute from the start, and its offset. Seconds are those of the creation with `@every`, else 0.
fn instant(text: &str, zero: i64) -> Option<(String, usize)> {
    if !text.starts_with("20") {
        return None;
    }
    let length = [25, 20].into_iter().find(|length| {
        text.get(..*length).is_some_and(|text| DateTime::<FixedOffset>::parse_from_rfc3339(text).is_ok())
    })?;
    let at = DateTime::<FixedOffset>::parse_from_rfc3339(&text[..length]).ok()?;
    let offset = at.timestamp() / 60 - zero;
    (offset.abs() < 1000).then(|| (format!("{offset:+} {}", &text[19..length]), length))
}

#[test]
fn only_stale_events_about_a_job_that_the_controller_deleted_are_tolerated() {
    let all = BTreeSet::from([
        "event Normal SuccessfulDelete Deleted job a-+1 from cronjob-controller x1".to_owned(),
        // Something else has deleted this Job.
        "deleted a-+10".to_owned(),
    ]);
    let stale_events = [
        "event Normal MissingJob Active job went missing: a-+1 from cronjob-controller",
        "event Warning UnexpectedJob Saw a job that the controller did not create or forgot: a-+1 from cronjob-controller",
        r#"event Warning FailedDelete Deleted job: jobs.batch "a-+1" not found from cronjob-controller x1"#,
    ];
    for line in stale_events {
        assert!(overlooks_own_deletion(line, &all), "{line}");
        let about_another_job = line.replace("a-+1", "a-+10");
        assert!(!overlooks_own_deletion(&about_another_job, &all), "{about_another_job}");
    }
    let rejected =
        r#"event Warning FailedDelete Deleted job: jobs.batch "a-+1" is forbidden from cronjob-controller x1"#;
    assert!(!overlooks_own_deletion(rejected, &all));
}
