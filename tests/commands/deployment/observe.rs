//! The preset that only observes, and the values for observation and diagnosis.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::deployment::chart::{assert_equal, comparables, takes_its_flags};
use crate::deployment::objects::{
    CHART, charted, charted_text, kustomized, names, parse, read, rights, template, texts,
};

const RELEASE: &str = "cronjob-controller";

fn preset() -> Vec<String> {
    let preset = &parse(&read(&format!("{CHART}/values-observe.yaml")))[0];
    preset.as_object().unwrap().iter().map(|(key, value)| format!("{key}={value}")).collect()
}

/// With hooks.
fn charted_preset(more: &[&str]) -> Vec<Value> {
    let preset = preset();
    let values: Vec<&str> = preset.iter().map(String::as_str).chain(more.iter().copied()).collect();
    parse(&charted_text(RELEASE, &values))
}

/// The permissions other than reading, apart from the Lease and the reviews for the metrics port.
fn writes(objects: &[Value]) -> Vec<String> {
    let is_own =
        |group: &str| ["coordination.k8s.io", "authentication.k8s.io", "authorization.k8s.io"].contains(&group);
    let writes = rights(objects).into_iter().filter(|it| !["get", "list", "watch"].contains(&&*it.3) && !is_own(&it.1));
    let writes: BTreeSet<_> = writes.map(|(_, group, resource, verb)| format!("{verb} {group}/{resource}")).collect();
    writes.into_iter().collect()
}

#[test]
#[ignore = "needs Helm and kubectl"]
fn the_preset_renders_the_same_as_kustomize_and_no_hook() {
    for (values, overlay) in [(&[][..], "observe"), (&["rbac.volcanoHistory=true"], "observe-volcano")] {
        let overlay = kustomized(&format!("deploy/kustomize/overlays/{overlay}"));
        let chart = charted_preset(values);
        assert_equal(&comparables(&chart), &comparables(overlay.iter().filter(|it| it["kind"] != "Namespace")));
        takes_its_flags(&chart);
    }
}

#[test]
#[ignore = "needs Helm"]
fn the_preset_may_not_create_patch_or_delete_a_workload() {
    let expected = ["create /events", "patch /events", "patch batch/cronjobs/status"];
    assert_eq!(writes(&parse(&read("deploy/install-observe.yaml"))), expected);
    let namespaced = charted_preset(&[r#"namespaces=["shop"]"#]);
    assert_eq!(writes(&namespaced), expected);
    let no_history = [r#"config={"controllers":{"runHistory":false}}"#, "rbac.volcanoHistory=true"];
    assert_eq!(writes(&charted_preset(&no_history)), expected[..2]);
}

#[test]
fn the_managed_installation_replaces_every_object_of_the_preset() {
    let [observe, managed] =
        ["observe", "managed"].map(|it| names(&parse(&read(&format!("deploy/install-{it}.yaml")))));
    assert!(observe.is_subset(&managed), "{observe:?}");
}

#[test]
#[ignore = "needs Helm"]
fn the_values_become_flags_and_diagnosis_can_be_denied() {
    let values = [r#"observe="none""#, "diagnose=false", "storeTerminationMessages=true", "rbac.diagnosis=false"];
    let objects = charted(RELEASE, &values);
    let args = texts(&template(&objects)["spec"]["containers"][0]["args"]);
    assert_eq!(args[3..], ["--observe=none", "--diagnose=false", "--store-termination-messages"]);
    takes_its_flags(&objects);
    assert!(!rights(&objects).iter().any(|it| it.2 == "pods" || it.2 == "events" && it.3 == "list"));
}

#[test]
#[ignore = "needs Helm"]
fn only_read_logs_grants_the_logs_of_pods() {
    for values in [&[][..], &["readLogs=true"], &["readLogs=true", r#"namespaces=["shop"]"#]] {
        let objects = charted_preset(values);
        let may_read = rights(&objects).iter().any(|right| right.2 == "pods/log" && right.3 == "get");
        let reads = texts(&template(&objects)["spec"]["containers"][0]["args"]).iter().any(|arg| *arg == "--read-logs");
        assert_eq!([may_read, reads], [!values.is_empty(); 2]);
        takes_its_flags(&objects);
    }
}
