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
