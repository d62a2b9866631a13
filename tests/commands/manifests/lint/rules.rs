//! Each rule, with the similar cases that it must accept.

use super::{CALENDAR, VOLCANO, annotated, expect, invalid, scheduled, with_metadata, with_spec};
use crate::manifests::{CRONJOB, accepted, check, rejected, with};

#[test]
fn errors_are_what_a_cluster_rejects() {
    expect(&invalid());
    for (manifest, _) in rejected() {
        check("lint --fail-on error .", &[("a.yaml", &manifest)], 1, &["a.yaml:"]);
    }
    for manifest in accepted().into_iter().chain([CRONJOB.replace("export", &"a".repeat(52)), VOLCANO.to_owned()]) {
        check("lint --fail-on error .", &[("a.yaml", &manifest)], 0, &["Checked 1 CronJob"]);
    }
}

#[test]
fn misleading_schedules_are_found_and_common_idioms_pass() {
    expect(&[
        (scheduled("0 9 1-7 * mon"), "both-day-fields", "\"0 9 * * 1#1\""),
        (scheduled("0 9 30 2 5"), "both-day-fields", "\"0 9 * 2 5\""),
        (scheduled("*/7 * * * *"), "uneven-step", "from minute 56 to minute 0 is 4 instead of 7"),
        (scheduled("*/90 * * * *"), "uneven-step", "@every 90m"),
        (scheduled("0 1-23/5 * * *"), "uneven-step", "\"0 1-23/4 * * *\""),
        (scheduled("0 0 */2 * *"), "uneven-step", "@every 48h"),
        (scheduled("0 0 31 4,6 *"), "impossible-date", "never runs"),
        (scheduled("0 0 31 * *"), "short-month", "February, April, June, September, November"),
        (scheduled("0 0 29 2 *"), "short-month", "outside leap years"),
        (scheduled("* */6 * * *"), "every-minute", "\"0 */6 * * *\""),
        (with_spec(&scheduled("0 0 31 2 *"), "suspend: true"), "", ""),
        (annotated(&scheduled("0 0 31 2 *"), "@/schedules: '0 0 L * *'"), "", ""),
        (annotated(CRONJOB, "@/schedules: '0 0 * * *; */7 0 L * *'"), "uneven-step", "dev/schedules"),
        (annotated(CRONJOB, "@/not-after: 2025-12-31"), "no-future-runs", "after 2026-01-10"),
    ]);
    let idioms = [
        "5/15 * * * *",
        "*/60 */24 */1 */3 *",
        "0 8-18/5 ? * 1-5",
        "0 0 28-31 * *",
        "0 0 31 12 *",
        "* 9-17 * * *",
        "@monthly",
        "@every 7m",
    ];
    expect(&idioms.map(|schedule| (scheduled(schedule), "", "")));
}

#[test]
fn clock_changes_count_only_if_they_affect_a_run() {
    let zoned = |zone: &str, schedule: &str| with_spec(&scheduled(schedule), &format!("timeZone: {zone}"));
    let berlin = |schedule| zoned("Europe/Berlin", schedule);
    expect(&[
        (berlin("0 2 * * *"), "dst-gap dst-repeat", "02:00 is skipped in Europe/Berlin (2026-03-29"),
        (annotated(&berlin("*/5 * * * *"), "@/dst: once"), "dst-pause", "write auto"),
        (annotated(&berlin("*/5 * * * *"), "@/dst: auto"), "", ""),
        (annotated(&berlin("0 2 * * *"), "@/dst: auto"), "", ""),
        (zoned("America/New_York", "30 1 * * *"), "dst-repeat", "01:30 starts twice in America/New_York (2026-11-01"),
        (zoned("America/Santiago", "@daily"), "dst-gap", "00:00"),
        (zoned("Australia/Lord_Howe", "15 2 * * *"), "dst-gap", "02:00 to 02:30"),
        (scheduled("TZ=America/New_York 30 2 * * *"), "time-zone-in-schedule dst-gap", "2026-03-08"),
        (annotated(&berlin("0 4 * * *"), "@/schedules: '30 2 * 3,4 0L'"), "dst-gap", "dev/schedules"),
        (annotated(&berlin("30 2 * * *"), "@/dst: once"), "", ""),
        (annotated(&berlin("30 2 * * *"), "@/exclude: Sun"), "", ""),
    ]);
    expect(&["0 3 * * *", "59 1 * * *", "30 2 * * 1-5", "*/5 * * * *", "@hourly"].map(|text| (berlin(text), "", "")));
    check("lint a --from 2026-01-01 -z Europe/Berlin", &[("a", &scheduled("0 2 * * *"))], 1, &["dst-gap"]);
}

#[test]
fn any_time_limit_satisfies_forbid() {
    let forbid = |manifest: &str| with_spec(manifest, "concurrencyPolicy: Forbid");
    expect(&[
        (forbid(&with("schedule", "startingDeadlineSeconds: 10")), "forbid-without-limit", "activeDeadlineSeconds"),
        (forbid(VOLCANO), "forbid-without-limit", "max-duration"),
        (forbid(&with("template", "activeDeadlineSeconds: 60")), "", ""),
        (forbid(&with("containers", "activeDeadlineSeconds: 60")), "", ""),
        (forbid(&annotated(VOLCANO, "@/max-duration: 1h")), "", ""),
        (forbid(&VOLCANO.replace("replicas: 1", "policies: [{event: PodRunning, timeout: 1h}]")), "", ""),
    ]);
}

#[test]
fn a_volcano_job_needs_a_task_whose_pods_can_succeed() {
    let with_policy = |policy: &str| VOLCANO.replace("restartPolicy: Never", policy);
    let server = "      - {name: server, template: {spec: {containers: [{name: main, image: busybox}]}}}\n";
    expect(&[
        (with_policy(""), "never-succeeds", "tasks[0].template.spec.restartPolicy"),
        (with_policy("restartPolicy: Always") + server, "never-succeeds", "Never or OnFailure"),
        (with_policy("restartPolicy: OnFailure") + server, "", ""),
    ]);
}

#[test]
fn adoption_needs_both_marks_and_the_real_deadline_is_checked() {
    let zero = with("schedule", "startingDeadlineSeconds: 0");
    let labelled = |manifest: &str| with_metadata(manifest, "labels: {@/managed: 'true'}");
    expect(&[
        (zero.clone(), "half-adopted", "add the label"),
        (labelled(CRONJOB), "half-adopted", "to 0"),
        (labelled(&zero), "", ""),
        (annotated(&labelled(&zero), "@/starting-deadline-seconds: '5'"), "short-deadline", "metadata.annotations"),
        (with("schedule", "startingDeadlineSeconds: 9"), "short-deadline", "9 s"),
    ]);
}

#[test]
fn annotations_and_labels_must_be_valid_and_on_the_cronjob() {
    let on_job = CRONJOB
        .replace("jobTemplate:", "jobTemplate:\n    metadata: {annotations: {cronjob-controller.dev/jitter: 5m}}");
    expect(&[
        (annotated(CRONJOB, "@/jitter: soon"), "invalid-annotation", "dev/jitter \"soon\" is not valid"),
        (annotated(CRONJOB, "@/jiter: 5m"), "ignored-annotation", "mean cronjob-controller.dev/jitter"),
        (
            annotated(CRONJOB, "@/a: a, @/b: a, @/c: a, @/d: a, @/e: a, @/f: a"),
            &["ignored-annotation"; 6].join(" "),
            "",
        ),
        (annotated(CRONJOB, "cronjob-controler.dev/dst: once"), "ignored-annotation", "prefix"),
        (annotated(CRONJOB, "cronjob-controller.io/dst: once"), "ignored-annotation", "prefix"),
        (annotated(CRONJOB, "@/missed-runs-limit: '5'"), "ignored-annotation", "without missed-runs: all"),
        (annotated(CRONJOB, "@/missed-runs-limit: '5'"), "ignored-annotation", "CronJobIncomplete, which stays until"),
        (annotated(CRONJOB, "@/managed: 'true'"), "misplaced-metadata", "CronJob's metadata.labels"),
        (with_metadata(CRONJOB, "labels: {@/jitter: 5m}"), "misplaced-metadata", "CronJob's metadata.annotations"),
        (with_metadata(CRONJOB, "labels: {@/managed: 'True', @/metric: a}"), "ignored-label ignored-label", "True"),
        (on_job.clone(), "misplaced-metadata", "spec.jobTemplate.metadata"),
        (annotated(&on_job, "@/jitter: 5m"), "", ""),
    ]);
}

#[test]
fn each_fix_that_advises_a_policy_names_adoption() {
    let berlin = |schedule| with_spec(&scheduled(schedule), "timeZone: Europe/Berlin");
    let crowd = (0..20).map(|index| CRONJOB.replace("export", &format!("c{index}")) + "---\n").collect();
    let advising = [
        scheduled("0 9 1-7 * mon"),
        scheduled("0 9 1-7 * +1"),
        scheduled("0 0 31 * *"),
        scheduled("0 0 L * *"),
        scheduled("H 0 * * *"),
        berlin("0 2 * * *"),
        annotated(&berlin("*/5 * * * *"), "@/dst: once"),
        with_spec(VOLCANO, "concurrencyPolicy: Forbid"),
        annotated(VOLCANO, "@/pool: db"),
        annotated(CRONJOB, "@/jiter: 5m"),
        annotated(CRONJOB, "cronjob-controler.dev/dst: once"),
        annotated(CRONJOB, "cronjob-controller.io/dst: once"),
        annotated(CRONJOB, "@/missed-runs-limit: '5'"),
        with_metadata(CRONJOB, "labels: {@/jitter: 5m}"),
        crowd,
    ];
    let others = [
        scheduled("0 9 30 2 5"),
        with_spec(CRONJOB, "concurrencyPolicy: Forbid"),
        annotated(CRONJOB, "@/notfy: team"),
        annotated(CRONJOB, "@/metrics: 'true'"),
    ];
    for (manifests, names_adoption) in [(&advising[..], true), (&others, false)] {
        for manifest in manifests {
            let fixes = super::columns(&super::report("a", &[("a", manifest)]), &["/fix"]);
            let is_right = |fix: &String| fix.ends_with("only if the CronJob is adopted") == names_adoption;
            assert!(!fixes.is_empty() && fixes.iter().all(is_right), "{manifest}{fixes:?}");
        }
    }
}

#[test]
fn a_make_up_working_day_is_only_a_note() {
    let event = |title, date| format!("BEGIN:VEVENT\\nSUMMARY:{title}\\nDTSTART:{date}\\nEND:VEVENT\\n");
    let file =
        format!("\"BEGIN:VCALENDAR\\n{}{}END:VCALENDAR\"", event("补班", 20_260_214), event("国庆节", 20_261_001));
    let input = format!("{}---\n{}", annotated(CRONJOB, "@/calendar: holidays"), CALENDAR.replace("12-25", &file));
    check(
        "lint a --from 2026-01-01",
        &[("a", &input)],
        0,
        &["marks a working day", "incomplete-calendar", ": 1 note."],
    );
}

#[test]
fn calendars_are_checked_and_applied() {
    let beside = |calendar: &str| format!("{}---\n{calendar}", annotated(CRONJOB, "@/calendar: holidays"));
    expect(&[
        (beside(CALENDAR), "", ""),
        (beside(""), "not-checked", "default/holidays is not in the input"),
        (beside(&CALENDAR.replace("true", "no")), "invalid-calendar", "not labelled"),
        (beside(&CALENDAR.replace("12-25", "25-12")), "invalid-calendar", "invalid-calendar data.days.txt "),
        (beside(&CALENDAR.replace("12-25", "1225")), "invalid-calendar", "quotes"),
        (beside(&CALENDAR.replace("12-25", "Mon..Sun")), "no-future-runs", ""),
        (beside(&CALENDAR.replace("12-25", "2026-12-25")), "", ""),
        (beside(&format!("{CALENDAR}  empty.ics: ''\n")), "incomplete-calendar", "data.empty.ics"),
        (
            format!("{}---\n{}", beside(&CALENDAR.replace("12-25", "2025-12-25")), beside("")),
            "calendar-ends",
            "2025-12-25",
        ),
    ]);
}

#[test]
fn the_fields_of_kubernetes_1_38_and_a_namespaced_queue_of_volcano_are_accepted() {
    let rule = "{name: fatal, action: FailJob, onExitCodes: {operator: In, values: [3]}}";
    expect(&[
        (with("template", &format!("podFailurePolicy: {{rules: [{rule}]}}")), "", ""),
        (with("containers", "podNetwork: None"), "", ""),
        (with("image", "hostCgroupNamespace: true"), "", ""),
        (with("containers", "securityContext: {seccompProfile: {type: OCI, oci: {ref: a}}}"), "", ""),
        (with("image", "securityContext: {cgroupOptions: {mountMode: Writable}}"), "", ""),
        (VOLCANO.replace("      tasks:", "      queue: namespace/training\n      tasks:"), "", ""),
        (with("image", "colour: red"), "unknown-field", "up to Kubernetes 1.38"),
    ]);
}

#[test]
fn a_job_field_of_a_newer_kubernetes_is_no_error_and_may_stay() {
    let report = super::report("a", &[("a", &with("template", "scheduling: {}"))]);
    let [finding] = &super::columns(&report, &["/id", "/severity", "/fix"])[..] else { panic!("{report}") };
    assert!(finding.starts_with("unknown-field") && finding.contains("warning"), "{finding}");
    assert!(finding.contains("keep it if the cluster has it"), "{finding}");
}
