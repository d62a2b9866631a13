//! Tests of the output of `next` for schedules on the command line and for manifest files.

use super::*;
use crate::cli::{Args as CommandLine, Command};
use chrono::{NaiveDate, TimeDelta};
use clap::Parser;
use serde_json::Value;

/// Runs `next FLAGS`, and returns its output and its errors. Without `--from`, the time is noon UTC on 2026-03-06.
fn run_next(flags: &[&str]) -> (String, Vec<String>) {
    let line = ["cronjob-controller", "next"].iter().chain(flags);
    let Command::Next(args) = CommandLine::try_parse_from(line).unwrap().command else { panic!("another command") };
    let from = args.after().unwrap_or_else(|| "2026-03-06T12:00:00Z".parse().unwrap());
    let (text, report) = forecast_offline(&args, from);
    (text, report.errors)
}

/// Like [`run_next`], with `-f` and a file that contains `text`.
fn run_next_on_file(text: &str, flags: &[&str]) -> (String, Vec<String>) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("cronjobs.yaml");
    std::fs::write(&file, text).unwrap();
    let all: Vec<&str> = ["-f", file.to_str().unwrap()].into_iter().chain(flags.iter().copied()).collect();
    let (text, errors) = run_next(&all);
    let directory = format!("{}/", folder.path().display());
    (text, errors.into_iter().map(|error| error.replace(&directory, "")).collect())
}

#[test]
fn the_table_shows_local_and_utc_times_and_omits_a_time_that_a_clock_change_skips() {
    let (text, errors) = run_next(&["--schedule", "30 2 * * *", "--time-zone", "America/New_York", "-n", "3"]);
    assert_eq!(errors, [""; 0]);
    insta::assert_snapshot!(text, @r"
    Schedule:  30 2 * * * in America/New_York
    Meaning:   At 02:30 every day (America/New_York). On 2026-03-08 the clock goes forward from 02:00 to 03:00: 02:30 doesn't exist and is skipped.
      AMERICA/NEW_YORK                UTC                   IN
      Sat 2026-03-07 02:30:00 -05:00  2026-03-07T07:30:00Z  19h30m
      Mon 2026-03-09 02:30:00 -04:00  2026-03-09T06:30:00Z  2d18h
      Tue 2026-03-10 02:30:00 -04:00  2026-03-10T06:30:00Z  3d18h
    ");
}

#[test]
fn only_the_first_scheduled_time_in_each_minute_is_shown() {
    let (text, _) = run_next(&["-s", "@every 20s", "-n", "3"]);
    insta::assert_snapshot!(text, @r"
    Schedule:  @every 20s in UTC
    Meaning:   Every 20s of elapsed time, counted from the last run or the creation. Neither zone nor daylight saving time matters.
      UTC                             IN
      Fri 2026-03-06 12:00:20 +00:00  20s
      Fri 2026-03-06 12:01:00 +00:00  1m0s
      Fri 2026-03-06 12:02:00 +00:00  2m0s
    Note:      @every counts from the last run, or from the creation before the first; here it starts at --from
    Note:      a Job is named after the minute of its run: of several in a minute only the first one starts
    ");
}

#[test]
fn a_repeated_hour_shows_both_of_its_starts() {
    let (text, _) =
        run_next(&["-s", "30 1 * * *", "-z", "America/New_York", "--from", "2026-10-31T12:00:00Z", "-n", "4"]);
    insta::assert_snapshot!(text, @r"
    Schedule:  30 1 * * * in America/New_York
    Meaning:   At 01:30 every day (America/New_York). On 2026-11-01 the clock goes back from 02:00 to 01:00: 01:30 runs twice.
      AMERICA/NEW_YORK                UTC                   IN
      Sun 2026-11-01 01:30:00 -04:00  2026-11-01T05:30:00Z  17h30m  this local time comes twice; first
      Sun 2026-11-01 01:30:00 -05:00  2026-11-01T06:30:00Z  18h30m  this local time comes twice; second
      Mon 2026-11-02 01:30:00 -05:00  2026-11-02T06:30:00Z  1d18h
      Tue 2026-11-03 01:30:00 -05:00  2026-11-03T06:30:00Z  2d18h
    ");
}

#[test]
fn each_cronjob_of_either_api_in_a_file_gets_a_forecast() {
    let text = "\
apiVersion: batch/v1
kind: CronJob
metadata: {name: a, namespace: shop}
spec: {schedule: '0 * * * *', suspend: true}
---
apiVersion: v1
kind: List
items:
- apiVersion: batch.volcano.sh/v1alpha1
  kind: CronJob
  metadata: {name: b}
  spec: {schedule: '0 0 30 2 *', timeZone: Asia/Shanghai}
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: c}
";
    let (text, errors) = run_next_on_file(text, &["-n", "1"]);
    assert_eq!(errors, [""; 0]);
    insta::assert_snapshot!(text, @r"
    CronJob:   shop/a (batch/v1)
    Schedule:  0 * * * * in UTC
    Meaning:   At minute 0 of each hour every day (UTC). No offset change in UTC within a year: nothing is skipped or repeated.
    Suspended: nothing starts until spec.suspend is false
      UTC                             IN
      Fri 2026-03-06 13:00:00 +00:00  1h0m
    Note:      spec.timeZone is not set: read in the controller's zone, here UTC

    CronJob:   default/b (batch.volcano.sh/v1alpha1)
    Schedule:  0 0 30 2 * in Asia/Shanghai
    Meaning:   Never: there is no such day in February.
    Starts:    none within the five years that the controllers look ahead
    ");
}

#[test]
fn json_and_yaml_output_hold_the_forecast() {
    let (text, _) = run_next(&["-s", "0 12 * * *", "-z", "Europe/Berlin", "-n", "1", "-o", "json"]);
    let json: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(json[0]["starts"][0]["local"], "2026-03-07T12:00:00+01:00");
    assert_eq!(json[0]["starts"][0]["utc"], "2026-03-07T11:00:00Z");
    assert_eq!((&json[0]["timeZone"], &json[0]["never"]), (&"Europe/Berlin".into(), &false.into()));
    let (yaml, _) = run_next(&["-s", "0 12 * * *", "-z", "Europe/Berlin", "-n", "1", "-o", "yaml"]);
    let from_yaml: Value = serde_saphyr::from_str(&yaml).unwrap();
    assert_eq!(from_yaml, json);
}

#[test]
fn an_every_schedule_counts_from_the_last_schedule_time_in_the_file() {
    let text = "\
apiVersion: batch/v1
kind: CronJob
metadata: {name: a, creationTimestamp: '2026-03-01T00:00:00Z'}
spec: {schedule: '@every 7m'}
status: {lastScheduleTime: '2026-03-06T11:58:00Z'}
";
    let (text, _) = run_next_on_file(text, &["-n", "2", "-o", "json"]);
    let json: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(json[0]["starts"][0]["utc"], "2026-03-06T12:05:00Z");
    assert_eq!(json[0]["starts"][1]["utc"], "2026-03-06T12:12:00Z");
}

#[test]
fn an_every_schedule_counts_from_the_last_run_when_from_is_a_scheduled_time() {
    let text = "\
apiVersion: batch/v1
kind: CronJob
metadata: {name: a}
spec: {schedule: '@every 7m'}
status: {lastScheduleTime: '2026-03-06T11:58:00Z'}
";
    let (text, _) = run_next_on_file(text, &["--from", "2026-03-06T12:05:00Z", "-n", "1", "-o", "json"]);
    let json: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(json[0]["starts"][0]["utc"], "2026-03-06T12:12:00Z");
    assert_eq!(json[0]["notes"], serde_json::json!([]));
}

#[test]
fn an_invalid_schedule_or_zone_is_reported_with_the_upstream_message() {
    let (text, errors) = run_next(&["-s", "61 * * * *"]);
    assert_eq!(text, "");
    assert_eq!(errors, ["schedule \"61 * * * *\" is not valid: end of range (61) above maximum (59): 61"]);
    let (_, errors) = run_next(&["-s", "* * * * *", "-z", "Mars/Olympus"]);
    assert_eq!(errors, ["time zone \"Mars/Olympus\" is not valid: unknown time zone Mars/Olympus"]);
}

#[test]
fn one_bad_cronjob_does_not_hide_the_others() {
    let text = "\
apiVersion: batch/v1
kind: CronJob
metadata: {name: bad, namespace: shop}
spec: {schedule: hourly}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: good}
spec: {schedule: '@hourly'}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: odd}
spec: {schedule: 5}
";
    let (text, errors) = run_next_on_file(text, &["-o", "json"]);
    let json: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(json.as_array().unwrap().len(), 1);
    insta::assert_snapshot!(errors.join("\n"), @r#"
    cronjobs.yaml:1: CronJob shop/bad: schedule "hourly" is not valid: expected exactly 5 fields, found 1: [hourly]
    cronjobs.yaml:11: CronJob default/odd: field spec.schedule: invalid type: integer `5`, expected a string
    "#);
}

#[test]
fn a_file_without_cronjobs_or_without_yaml_is_invalid_input() {
    let (_, errors) = run_next_on_file("{apiVersion: v1, kind: ConfigMap}", &[]);
    assert_eq!(errors, ["cronjobs.yaml holds no CronJob of batch/v1 or batch.volcano.sh/v1alpha1"]);
    let (_, errors) = run_next(&["-f", "no/such/file.yaml"]);
    assert_eq!(errors, ["cannot read no/such/file.yaml: No such file or directory (os error 2)"]);
}

#[test]
fn all_samples_are_valid_except_invalid_minute() {
    let samples = concat!(env!("CARGO_MANIFEST_DIR"), "/config/samples");
    let (text, errors) = run_next(&["-f", samples, "-o", "json"]);
    let json: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(json.as_array().unwrap().len(), 8);
    assert_eq!(
        errors,
        [format!(
            "{samples}/invalid-minute.yaml:3: CronJob shop/invalid-minute: schedule \"61 * * * *\" is not valid: \
             end of range (61) above maximum (59): 61"
        )]
    );
}

#[test]
fn a_date_in_from_means_the_start_of_the_local_day_around_a_clock_change() {
    // The first start after the beginning of the day of the clock change. In some zones midnight is skipped, and the
    // day begins at 01:00.
    for (zone, change, first) in [
        ("Europe/Berlin", "2026-03-29", "00:01"),
        ("Europe/Berlin", "2026-10-25", "00:01"),
        ("America/Nuuk", "2026-03-29", "00:01"),
        ("America/Nuuk", "2026-10-25", "00:01"),
        ("Asia/Beirut", "2026-03-29", "01:01"),
        ("Asia/Beirut", "2026-10-25", "00:01"),
        ("America/Havana", "2026-03-08", "01:01"),
        ("America/Havana", "2025-11-02", "00:01"),
    ] {
        let change: NaiveDate = change.parse().unwrap();
        for days in -1..=2 {
            let date = (change + TimeDelta::days(days)).to_string();
            let (text, _) = run_next(&["-s", "* * * * *", "-z", zone, "--from", &date, "-n", "1", "-o", "json"]);
            let json: Value = serde_json::from_str(&text).unwrap();
            let expected = format!("{date}T{}", if days == 0 { first } else { "00:01" });
            assert_eq!(json[0]["starts"][0]["local"].as_str().unwrap().get(..16), Some(&*expected), "{zone}");
        }
    }
}

#[test]
fn from_accepts_timestamps_and_dates() {
    let first = |flags: &[&str]| {
        let all: Vec<&str> = ["-s", "* * * * *", "-n", "1", "-o", "json"].iter().chain(flags).copied().collect();
        serde_json::from_str::<Value>(&run_next(&all).0).unwrap()[0]["starts"][0]["utc"].as_str().unwrap().to_owned()
    };
    assert_eq!(first(&["--from", "2026-03-07"]), "2026-03-07T00:01:00Z");
    assert_eq!(first(&["--from", "2026-03-07T18:00:00-05:00"]), "2026-03-07T23:01:00Z");
    assert_eq!(first(&["--from", "2026-03-07T18:00", "-z", "America/New_York"]), "2026-03-07T23:01:00Z");
    // A date means midnight in the time zone, also on the day of a clock change.
    for (zone, date, expected) in [
        ("Asia/Shanghai", "2026-03-07", "2026-03-06T16:01:00Z"),
        ("America/New_York", "2026-03-08", "2026-03-08T05:01:00Z"),
        ("Pacific/Auckland", "2026-09-27", "2026-09-26T12:01:00Z"),
    ] {
        assert_eq!(first(&["--from", date, "-z", zone]), expected, "{zone}");
    }
    assert!(UserTime::parse("tomorrow").is_err());
    assert!(UserTime::parse("+262142-12-31").is_err());
    let (_, errors) = run_next(&["-s", "* * * * *", "-z", "America/New_York", "--from", "9998-12-31", "-n", "1000"]);
    assert_eq!(errors, [""; 0]);
}
