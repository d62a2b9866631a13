//! Which CronJobs are time-sensitive, from their manifests.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::api::decode_cronjob_object;
use crate::model::{RequestGroup, WallTime};
use crate::plan::Plan;
use crate::schedule::Zone;

fn is_time_sensitive(metadata: Value, spec: Value, clock_time: &str) -> bool {
    let mut cronjob = json!({"metadata": metadata, "spec": spec});
    (cronjob["metadata"]["namespace"], cronjob["metadata"]["name"]) = ("ns".into(), "c".into());
    cronjob["spec"]["jobTemplate"] = json!({"spec": {}});
    let cronjob = Arc::new(decode_cronjob_object(&cronjob.to_string()).unwrap());
    let time: WallTime = format!("2026-03-02T{clock_time}Z").parse().unwrap();
    Plan::of(cronjob, None, Zone::UTC, time).request_group(time) == RequestGroup::TimeSensitive
}

#[test]
fn the_gap_after_the_run_counts_up_to_two_minutes() {
    for (schedule, time, expected) in [
        ("* * * * *", "10:00:00", true),
        ("*/2 * * * *", "10:00:00", true),
        ("*/2 * * * *", "10:01:59", true),
        ("*/3 * * * *", "10:00:00", false),
        ("*/3 * * * *", "10:02:59", false),
        ("0,1 10 * * *", "09:59:30", false),
        ("0,1 10 * * *", "10:00:00", true),
        ("0,1 10 * * *", "10:01:00", false),
        ("@every 2m", "10:00:07", true),
        ("@every 121s", "10:00:07", false),
        ("0 0 30 2 *", "10:00:00", false),
        ("invalid", "10:00:00", false),
    ] {
        assert_eq!(is_time_sensitive(json!({}), json!({"schedule": schedule}), time), expected, "{schedule} {time}");
    }
}

#[test]
fn the_effective_deadline_counts_up_to_two_minutes() {
    let adopted =
        |annotations: Value| json!({"labels": {"cronjob-controller.dev/managed": "true"}, "annotations": annotations});
    let deadline = "cronjob-controller.dev/starting-deadline-seconds";
    for (metadata, deadline_s, expected) in [
        (json!({}), json!(120), true),
        (json!({}), json!(121), false),
        (json!({}), Value::Null, false),
        (adopted(json!({})), json!(0), false),
        (adopted(json!({deadline: "120"})), json!(0), true),
        (adopted(json!({deadline: "300"})), json!(0), false),
        (adopted(json!({"cronjob-controller.dev/missed-runs": "skip"})), json!(0), true),
    ] {
        let spec = json!({"schedule": "0 10 * * *", "startingDeadlineSeconds": deadline_s});
        assert_eq!(is_time_sensitive(metadata.clone(), spec, "10:00:00"), expected, "{metadata} {deadline_s}");
    }
}

#[test]
fn further_schedules_count_and_jitter_does_not() {
    let annotated = |name: &str, value: &str| json!({"annotations": {format!("cronjob-controller.dev/{name}"): value}});
    let spec = json!({"schedule": "*/5 * * * *"});
    assert!(is_time_sensitive(annotated("schedules", "0 10 * * *; 2 10 * * *"), spec.clone(), "10:00:00"));
    assert!(!is_time_sensitive(annotated("jitter", "5m"), spec, "10:04:30"));
}
