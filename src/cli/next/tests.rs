//! `next` from flags and files to text: what people see.

use super::*;
use crate::cli::{Args as CommandLine, Command};
use chrono::{NaiveDate, TimeDelta};
use clap::Parser;
use serde_json::Value;

/// What `next FLAGS` prints, and its complaints. Without `--from` it is noon UTC on 2026-03-06.
fn ask(flags: &[&str]) -> (String, Vec<String>) {
    let line = ["cronjob-controller", "next"].iter().chain(flags);
    let Command::Next(args) = CommandLine::try_parse_from(line).unwrap().command else { panic!("another command") };
    let from = args.after().unwrap_or_else(|| "2026-03-06T12:00:00Z".parse().unwrap());
    let (text, report) = answer(&args, from);
    (text, report.errors)
}

/// As [`ask`], of a file with this text.
fn ask_of_file(text: &str, flags: &[&str]) -> (String, Vec<String>) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("cronjobs.yaml");
    std::fs::write(&file, text).unwrap();
    let all: Vec<&str> = ["-f", file.to_str().unwrap()].into_iter().chain(flags.iter().copied()).collect();
    let (text, complaints) = ask(&all);
    let place = format!("{}/", folder.path().display());
    (text, complaints.into_iter().map(|complaint| complaint.replace(&place, "")).collect())
}

#[test]
fn a_table_shows_zone_utc_and_the_start_that_the_clock_change_takes() {
    let (text, complaints) = ask(&["--schedule", "30 2 * * *", "--time-zone", "America/New_York", "-n", "3"]);
    assert_eq!(complaints, [""; 0]);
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
fn of_several_instants_in_a_minute_the_first_one_is_shown() {
    let (text, _) = ask(&["-s", "@every 20s", "-n", "3"]);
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
fn a_doubled_hour_shows_both_of_its_starts() {
    let (text, _) = ask(&["-s", "30 1 * * *", "-z", "America/New_York", "--from", "2026-10-31T12:00:00Z", "-n", "4"]);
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
fn a_file_of_both_apis_is_told_object_by_object() {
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
    let (text, complaints) = ask_of_file(text, &["-n", "1"]);
    assert_eq!(complaints, [""; 0]);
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
fn json_holds_the_same_facts() {
    let (text, _) = ask(&["-s", "0 12 * * *", "-z", "Europe/Berlin", "-n", "1", "-o", "json"]);
    let json: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(json[0]["starts"][0]["local"], "2026-03-07T12:00:00+01:00");
    assert_eq!(json[0]["starts"][0]["utc"], "2026-03-07T11:00:00Z");
    assert_eq!((&json[0]["timeZone"], &json[0]["never"]), (&"Europe/Berlin".into(), &false.into()));
    let (yaml, _) = ask(&["-s", "0 12 * * *", "-z", "Europe/Berlin", "-n", "1", "-o", "yaml"]);
    let from_yaml: Value = serde_saphyr::from_str(&yaml).unwrap();
    assert_eq!(from_yaml, json);
}

#[test]
fn every_counts_from_the_last_run_where_the_file_tells_it() {
    let text = "\
apiVersion: batch/v1
kind: CronJob
metadata: {name: a, creationTimestamp: '2026-03-01T00:00:00Z'}
spec: {schedule: '@every 7m'}
status: {lastScheduleTime: '2026-03-06T11:58:00Z'}
";
    let (text, _) = ask_of_file(text, &["-n", "2", "-o", "json"]);
    let json: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(json[0]["starts"][0]["utc"], "2026-03-06T12:05:00Z");
    assert_eq!(json[0]["starts"][1]["utc"], "2026-03-06T12:12:00Z");
}

#[test]
fn every_counts_from_the_last_run_also_when_asked_at_one_of_its_instants() {
    let text = "\
apiVersion: batch/v1
kind: CronJob
metadata: {name: a}
spec: {schedule: '@every 7m'}
status: {lastScheduleTime: '2026-03-06T11:58:00Z'}
";
    let (text, _) = ask_of_file(text, &["--from", "2026-03-06T12:05:00Z", "-n", "1", "-o", "json"]);
    let json: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(json[0]["starts"][0]["utc"], "2026-03-06T12:12:00Z");
    assert_eq!(json[0]["notes"], serde_json::json!([]));
}

#[test]
fn what_is_not_valid_is_told_in_the_peers_words() {
    let (text, complaints) = ask(&["-s", "61 * * * *"]);
    assert_eq!(text, "");
    assert_eq!(complaints, ["schedule \"61 * * * *\" is not valid: end of range (61) above maximum (59): 61"]);
    let (_, complaints) = ask(&["-s", "* * * * *", "-z", "Mars/Olympus"]);
    assert_eq!(complaints, ["time zone \"Mars/Olympus\" is not valid: unknown time zone Mars/Olympus"]);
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
    let (text, complaints) = ask_of_file(text, &["-o", "json"]);
    let json: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(json.as_array().unwrap().len(), 1);
    insta::assert_snapshot!(complaints.join("\n"), @r#"
    cronjobs.yaml:1: CronJob shop/bad: schedule "hourly" is not valid: expected exactly 5 fields, found 1: [hourly]
    cronjobs.yaml:11: CronJob default/odd: field spec.schedule: invalid type: integer `5`, expected a string
    "#);
}

#[test]
fn a_file_without_cronjobs_or_without_yaml_is_invalid_input() {
    let (_, complaints) = ask_of_file("{apiVersion: v1, kind: ConfigMap}", &[]);
    assert_eq!(complaints, ["cronjobs.yaml holds no CronJob of batch/v1 or batch.volcano.sh/v1alpha1"]);
    let (_, complaints) = ask(&["-f", "no/such/file.yaml"]);
    assert_eq!(complaints, ["cannot read no/such/file.yaml: No such file or directory (os error 2)"]);
}

#[test]
fn the_samples_are_valid_but_for_the_one_that_is_not() {
    let samples = concat!(env!("CARGO_MANIFEST_DIR"), "/config/samples");
    let (text, complaints) = ask(&["-f", samples, "-o", "json"]);
    let json: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(json.as_array().unwrap().len(), 8);
    assert_eq!(
        complaints,
        [format!(
            "{samples}/invalid-minute.yaml:3: CronJob shop/invalid-minute: schedule \"61 * * * *\" is not valid: \
             end of range (61) above maximum (59): 61"
        )]
    );
}

#[test]
fn a_date_begins_where_its_clocks_say_so_also_around_a_change() {
    // The first minute after the midnight of the day of the change: some begin at one o'clock.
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
            let (text, _) = ask(&["-s", "* * * * *", "-z", zone, "--from", &date, "-n", "1", "-o", "json"]);
            let json: Value = serde_json::from_str(&text).unwrap();
            let expected = format!("{date}T{}", if days == 0 { first } else { "00:01" });
            assert_eq!(json[0]["starts"][0]["local"].as_str().unwrap().get(..16), Some(&*expected), "{zone}");
        }
    }
}

#[test]
fn times_to_ask_from_are_instants_or_dates() {
    let first = |flags: &[&str]| {
        let all: Vec<&str> = ["-s", "* * * * *", "-n", "1", "-o", "json"].iter().chain(flags).copied().collect();
        serde_json::from_str::<Value>(&ask(&all).0).unwrap()[0]["starts"][0]["utc"].as_str().unwrap().to_owned()
    };
    assert_eq!(first(&["--from", "2026-03-07"]), "2026-03-07T00:01:00Z");
    assert_eq!(first(&["--from", "2026-03-07T18:00:00-05:00"]), "2026-03-07T23:01:00Z");
    assert_eq!(first(&["--from", "2026-03-07T18:00", "-z", "America/New_York"]), "2026-03-07T23:01:00Z");
    // Also where the clocks change that day.
    for (zone, date, expected) in [
        ("Asia/Shanghai", "2026-03-07", "2026-03-06T16:01:00Z"),
        ("America/New_York", "2026-03-08", "2026-03-08T05:01:00Z"),
        ("Pacific/Auckland", "2026-09-27", "2026-09-26T12:01:00Z"),
    ] {
        assert_eq!(first(&["--from", date, "-z", zone]), expected, "{zone}");
    }
    assert!(Moment::parse("tomorrow").is_err());
    assert!(Moment::parse("+262142-12-31").is_err());
    let (_, complaints) = ask(&["-s", "* * * * *", "-z", "America/New_York", "--from", "9998-12-31", "-n", "1000"]);
    assert_eq!(complaints, [""; 0]);
}
