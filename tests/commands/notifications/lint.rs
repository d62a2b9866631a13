//! `lint --config`.

use crate::notifications::{Directory, RECEIVERS, cronjob};

#[test]
fn the_label_observed_is_known_and_its_value_is_checked() {
    let (directory, mut task) = (Directory::new(""), cronjob(None, "team"));
    for (value, code) in [("true", 0), ("all", 1)] {
        task["metadata"]["labels"]["cronjob-controller.dev/observed"] = value.into();
        directory.write("task.json", &task);
        directory.check("lint task.json", code, &[]);
    }
}

#[test]
fn a_receiver_must_exist_for_the_namespace_if_the_manifest_has_one() {
    let directory = Directory::new(RECEIVERS);
    for (namespace, notify, finding) in [
        (Some("shop"), "team; audit", None),
        (Some("billing"), "none", None),
        (None, "team", None),
        (Some("billing"), "team; audit", Some("namespace billing has no receiver named \"team\"")),
        (None, "taem", Some("no receiver is named \"taem\"")),
    ] {
        directory.write("task.json", cronjob(namespace, notify));
        let expected = finding.map(|text| vec![text, "unknown-receiver"]).unwrap_or_default();
        directory.check("lint task.json --config config.yaml", finding.is_some().into(), &expected);
        directory.check("lint task.json", 0, &[]);
    }
    directory.check("lint task.json --config other.yaml", 2, &["cannot read other.yaml"]);
}

#[test]
fn succeed_within_must_be_a_duration_and_longer_than_the_jitter() {
    let (directory, mut task) = (Directory::new(""), cronjob(None, "team"));
    task["metadata"]["annotations"]["cronjob-controller.dev/jitter"] = "10m".into();
    for (value, finding) in
        [("11m", None), ("10m", Some("not longer than the jitter")), ("04:00", Some("is not valid"))]
    {
        task["metadata"]["annotations"]["cronjob-controller.dev/succeed-within"] = value.into();
        directory.write("task.json", &task);
        directory.check("lint task.json", finding.is_some().into(), finding.as_slice());
    }
}

#[test]
fn keep_output_needs_a_line_unless_the_cronjob_is_adopted() {
    let (directory, mut task) = (Directory::new(""), cronjob(None, "team"));
    task["metadata"]["annotations"]["cronjob-controller.dev/keep-output"] = "true".into();
    directory.write("task.json", &task);
    directory.check("lint task.json", 0, &["output-not-kept", "add `terminationMessagePolicy: FallbackToLogsOnError`"]);
    let mut adopted = task.clone();
    adopted["metadata"]["labels"]["cronjob-controller.dev/managed"] = "true".into();
    adopted["spec"]["startingDeadlineSeconds"] = 0.into();
    let container = &mut task["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"][0];
    container["terminationMessagePolicy"] = "FallbackToLogsOnError".into();
    for cronjob in [adopted, task] {
        directory.write("task.json", cronjob);
        assert!(!directory.check("lint task.json", 0, &[]).contains("output-not-kept"));
    }
}
