//! Which mode each way to install has, and the permission on calendars that follows from it.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::deployment::objects::{
    CHART, arguments, charted, kustomized, parse, read, rejection, rights, root, run, texts,
};
use crate::support::binaries::find;
use crate::support::process::{self, text};

/// The values of `--cronjob-controller` in the Deployment, joined by commas.
fn mode(objects: &[Value]) -> String {
    let deployment = objects.iter().find(|object| object["kind"] == "Deployment").unwrap();
    let arguments = texts(&deployment["spec"]["template"]["spec"]["containers"][0]["args"]);
    let modes = arguments.iter().filter_map(|argument| argument.strip_prefix("--cronjob-controller="));
    modes.collect::<Vec<_>>().join(",")
}

fn names_in(folder: &str) -> impl Iterator<Item = String> {
    let entries = std::fs::read_dir(root().join(folder)).unwrap();
    entries.map(|entry| entry.unwrap().file_name().into_string().unwrap())
}

/// The objects of each manifest and each overlay, and of the base, by name.
fn installations() -> BTreeMap<String, Vec<Value>> {
    let mut all = BTreeMap::from([("base".to_owned(), kustomized("deploy/kustomize/base"))]);
    for name in names_in("deploy").filter(|name| name.starts_with("install")) {
        let objects = parse(&read(&format!("deploy/{name}")));
        all.insert(name, objects);
    }
    for name in names_in("deploy/kustomize/overlays") {
        let objects = kustomized(&format!("deploy/kustomize/overlays/{name}"));
        all.insert(name, objects);
    }
    all
}

/// Users refer to these names, so a name must never get another mode. For the same reason, `install.yaml` and the
/// overlays `default`, `ha` and `demo`, which ran every CronJob, must not come back.
#[test]
#[ignore = "needs kubectl"]
fn only_a_name_with_replace_runs_every_cronjob() {
    let expected = [
        ("base", ""),
        ("common", ""),
        ("install-managed.yaml", "marked"),
        ("install-observe.yaml", "none"),
        ("install-replace.yaml", "all"),
        ("managed", "marked"),
        ("observe", "none"),
        ("observe-volcano", "none"),
        ("replace", "all"),
        ("replace-demo", "all"),
        ("replace-ha", "all"),
        ("shadow", ""),
    ];
    let modes = Vec::from_iter(installations().into_iter().map(|(name, objects)| (name, mode(&objects))));
    assert_eq!(modes, expected.map(|(name, mode)| (name.to_owned(), mode.to_owned())));
}

#[test]
#[ignore = "needs Helm"]
fn the_chart_passes_each_mode_as_a_flag() {
    for wanted in ["none", "marked", "all"] {
        let objects = charted("cronjob-controller", &[&format!("cronJobs={wanted:?}")]);
        assert_eq!(mode(&objects), wanted, "{:?}", arguments(&objects));
    }
}

#[test]
#[ignore = "needs Helm"]
fn without_a_mode_the_chart_fails_and_explains_the_modes_as_run_does() {
    let of_run = text(&process::run(&["run", "--kubeconfig=no/such/file"]).stderr);
    let explanations = Vec::from_iter(of_run.lines().filter(|line| line.starts_with("  ")));
    assert_eq!(explanations.len(), 3, "{of_run}");

    let without_values = run(&find("helm"), &["template", "x", CHART, "--kube-version=1.36.0"]);
    assert!(!without_values.status.success());
    let only_volcano = rejection(r#"cronJobs="",rbac.kubernetes=false"#);
    for error in [text(&without_values.stderr), rejection("cronJobs=null"), only_volcano] {
        assert!(error.contains("cronJobs is not set"), "{error}");
        assert!(explanations.iter().all(|expected| error.lines().any(|line| line == *expected)), "{error}");
    }
}

fn may_read_calendars(objects: &[Value]) -> bool {
    let verbs = rights(objects).into_iter().filter(|right| right.2 == "configmaps").map(|right| right.3);
    let verbs = Vec::from_iter(verbs);
    assert!(verbs.is_empty() || verbs == ["list", "watch"], "{verbs:?}");
    !verbs.is_empty()
}

#[test]
#[ignore = "needs kubectl"]
fn a_manifest_or_overlay_may_read_calendars_if_and_only_if_it_may_create_jobs() {
    for (name, objects) in installations() {
        let may_create_jobs = rights(&objects).iter().any(|right| right.2 == "jobs" && right.3 == "create");
        assert_eq!(may_read_calendars(&objects), may_create_jobs, "{name}");
    }
}

#[test]
#[ignore = "needs Helm"]
fn the_chart_grants_calendars_wherever_it_runs_cronjobs_unless_told_not_to() {
    for (values, expected) in [
        (r#"cronJobs="marked",rbac.jobs=true"#, true),
        (r#"cronJobs="marked",namespaces=["shop"]"#, true),
        (r#"cronJobs="all""#, true),
        (r#"cronJobs="all",rbac.calendars=false"#, false),
        (r#"cronJobs="none""#, false),
        (r#"cronJobs="none",rbac.calendars=true"#, false),
    ] {
        assert_eq!(may_read_calendars(&charted("cronjob-controller", &[values])), expected, "{values}");
    }
}
