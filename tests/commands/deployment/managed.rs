//! The preset for managed clusters, installations for some namespaces, and the pre-delete hook.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::deployment::chart::{assert_equal, comparables, takes_its_flags};
use crate::deployment::objects::{
    CHART, NAMESPACE, charted, charted_text, map, name, object, parse, read, rights, template, texts,
};

const RELEASE: &str = "cronjob-controller";
const NAMESPACES: &str = r#"namespaces=["shop","123"]"#;

#[test]
#[ignore = "needs Helm"]
fn the_preset_renders_the_objects_of_its_manifest() {
    let preset = &parse(&read(&format!("{CHART}/values-managed.yaml")))[0];
    let values: Vec<String> = preset.as_object().unwrap().iter().map(|(key, value)| format!("{key}={value}")).collect();
    let values: Vec<&str> = values.iter().map(String::as_str).collect();
    let chart = charted(RELEASE, &values);
    let file = parse(&read("deploy/install-managed.yaml"));
    assert_equal(&comparables(&chart), &comparables(file.iter().filter(|object| object["kind"] != "Namespace")));
    takes_its_flags(&chart);
}

#[test]
#[ignore = "needs Helm"]
fn an_installation_for_some_namespaces_has_nothing_cluster_scoped() {
    let values = [NAMESPACES, "rbac.jobs=true"];
    let objects = charted(RELEASE, &values);
    for object in &objects {
        assert!(object["metadata"]["namespace"].is_string(), "{}", name(object));
    }
    let workload_rights = |objects: &[Value]| -> BTreeSet<_> {
        let is_workload = |role: &str| !["-auth", "-reader", "-election"].iter().any(|end| role.ends_with(end));
        rights(objects).into_iter().filter(|it| is_workload(&it.0)).map(|it| (it.1, it.2, it.3)).collect()
    };
    let cluster_wide = workload_rights(&charted(RELEASE, &values[1..]));
    for namespace in ["shop", "123"] {
        let local: Vec<Value> = objects.iter().filter(|it| it["metadata"]["namespace"] == namespace).cloned().collect();
        assert_eq!(workload_rights(&local), cluster_wide);
        for role in local.iter().filter(|object| object["kind"] == "Role") {
            let binding = object(&local, &name(role).replace("Role/", "RoleBinding/"));
            assert_eq!(binding["roleRef"]["kind"], "Role");
            assert_eq!(binding["subjects"][0]["namespace"], NAMESPACE);
        }
    }
    let lease = format!("{RELEASE}.{NAMESPACE}");
    let args = texts(&template(&objects)["spec"]["containers"][0]["args"]);
    assert_eq!(args[4..], ["--namespaces=shop,123", &format!("--leader-elect-resource-name={lease}")]);
    assert_eq!(object(&objects, "Role/cronjob-controller-leader-election")["rules"][1]["resourceNames"][0], lease);
}

#[test]
#[ignore = "needs Helm"]
fn the_hook_checks_what_the_installation_covers() {
    let values = [NAMESPACES, "rbac.volcano=false", r#"extraArgs=["--job-controller-name=example.com/jobs"]"#];
    let text = charted_text(RELEASE, &values);
    let objects = parse(&text);
    let pod = &object(&objects, "Job/cronjob-controller-uninstall-check")["spec"]["template"];
    assert_eq!(
        texts(&pod["spec"]["containers"][0]["args"]).join(" "),
        "doctor --before-uninstall --namespace=shop,123 --job-controller-name=example.com/jobs \
         --lease=cronjob-controller-system/cronjob-controller.cronjob-controller-system --api=kubernetes"
    );
    let selector = map(&object(&objects, "Service/cronjob-controller-metrics")["spec"]["selector"]);
    assert!(selector.iter().any(|(key, value)| pod["metadata"]["labels"][key] != *value));
}
