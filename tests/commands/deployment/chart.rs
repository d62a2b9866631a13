//! The chart by itself, and against kustomize.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use clap::Parser;
use cronjob_controller::cli::Args;
use serde_json::{Value, json};

use crate::deployment::manifests::all_components;
use crate::deployment::objects::{
    CHART, REPLACE, arguments, charted, charted_text, files, installed, name, names, object, parse, printed, read,
    rejection, rights, root, run, template, text,
};
use crate::deployment::watchdog::{selects, watched};
use crate::support::binaries::find;

/// Everything that the chart can make.
pub(crate) const ALL: [&str; 10] = [
    "adoptionPolicy.create=true",
    "rbac.jobs=true",
    "metrics.serviceMonitor.create=true",
    "metrics.prometheusRule.create=true",
    "metrics.dashboard.create=true",
    r#"metrics.readers=[{"kind":"ServiceAccount","name":"prometheus","namespace":"monitoring"}]"#,
    r#"metrics.tls.secretName="certificate""#,
    "networkPolicy.create=true",
    r#"config={"leaderElection":{"leaseDuration":"15s"}}"#,
    r#"commonLabels={"team":"batch"}"#,
];

#[test]
#[ignore = "needs Helm"]
fn the_chart_passes_helm_lint_without_a_warning() {
    let helm = find("helm");
    for values in [&[][..], &ALL[..]] {
        let sets: Vec<String> = [REPLACE].iter().chain(values).map(|value| format!("--set-json={value}")).collect();
        let mut line = vec!["lint", "--strict", CHART];
        line.extend(sets.iter().map(String::as_str));
        let said = printed(&helm, &line);
        assert!(said.contains("1 chart(s) linted, 0 chart(s) failed") && !said.contains('['), "{said}");
    }
}

/// An object without what must differ: labels that only Helm has, and the place of the namespace's name in the text.
fn comparable(object: &Value) -> Value {
    let mut object = object.clone();
    if let Some(labels) = object["metadata"]["labels"].as_object_mut() {
        labels.remove("helm.sh/chart");
        labels.remove("app.kubernetes.io/managed-by");
    }
    object
}

pub(crate) fn comparables<'a>(objects: impl IntoIterator<Item = &'a Value>) -> BTreeMap<String, Value> {
    objects.into_iter().map(|object| (name(object), comparable(object))).collect()
}

/// Object by object, so that a difference is printed alone.
pub(crate) fn assert_equal(chart: &BTreeMap<String, Value>, kustomize: &BTreeMap<String, Value>) {
    assert_eq!(chart.keys().collect::<Vec<_>>(), kustomize.keys().collect::<Vec<_>>());
    for (name, object) in chart {
        assert_eq!(object, &kustomize[name], "{name}: the chart's on the left, kustomize's on the right");
    }
}

#[test]
#[ignore = "needs Helm"]
fn the_chart_renders_the_objects_of_install_replace_yaml() {
    let chart = charted("cronjob-controller", &[]);
    let installed = installed();
    // Helm's users make the namespace with `--create-namespace`.
    let without_namespace = installed.iter().filter(|object| object["kind"] != "Namespace");
    assert_equal(&comparables(&chart), &comparables(without_namespace));
}

#[test]
#[ignore = "needs Helm and kubectl"]
fn the_chart_renders_the_objects_of_the_optional_components() {
    let values = [
        "adoptionPolicy.create=true",
        "rbac.jobs=true",
        "readLogs=true",
        "metrics.serviceMonitor.create=true",
        "metrics.prometheusRule.create=true",
        "networkPolicy.create=true",
        // Kustomize has no hooks, and so needs no NetworkPolicy for one.
        "uninstallCheck.create=false",
    ];
    let (chart, components) = (charted("cronjob-controller", &values), all_components());
    let without_namespace = components.iter().filter(|object| object["kind"] != "Namespace");
    assert_equal(&comparables(&chart), &comparables(without_namespace));
}

#[test]
#[ignore = "needs Helm"]
fn a_network_policy_lets_every_pod_of_the_chart_reach_the_api_server() {
    let objects = parse(&charted_text("cronjob-controller", &watched(&[])));
    let workloads = Vec::from_iter(objects.iter().filter(|object| object["spec"]["template"].is_object()));
    assert_eq!(workloads.len(), 3, "the replicas, the watchdog and the pre-delete hook");
    for workload in workloads {
        let mut policies = objects.iter().filter(|object| object["kind"] == "NetworkPolicy");
        let pod = &workload["spec"]["template"];
        let policy = policies.find(|policy| selects(&policy["spec"]["podSelector"]["matchLabels"], pod));
        let egress = &policy.unwrap_or_else(|| panic!("no NetworkPolicy selects {}", name(workload)))["spec"]["egress"];
        assert!(egress.to_string().contains(r#""port":6443"#), "{}: {egress}", name(workload));
    }
}

#[test]
#[ignore = "needs Helm"]
fn a_pod_disruption_budget_needs_two_replicas() {
    for (replicas, expected) in [(0, false), (1, false), (2, true), (3, true)] {
        let objects = charted("cronjob-controller", &[&format!("replicaCount={replicas}")]);
        let budget = names(&objects).contains("PodDisruptionBudget/cronjob-controller");
        assert_eq!(budget, expected, "{replicas} replicas");
    }
    let half = charted("cronjob-controller", &[r#"podDisruptionBudget.minAvailable="50%""#]);
    assert_eq!(object(&half, "PodDisruptionBudget/cronjob-controller")["spec"]["minAvailable"], "50%");
}

/// The configuration file as the pods see it: an annotation of their own.
pub(crate) fn configuration(objects: &[Value]) -> String {
    let template = template(objects);
    let volumes = template["spec"]["volumes"].as_array().unwrap();
    let volume = volumes.iter().find(|volume| volume["name"] == "config").unwrap();
    let item = &volume["downwardAPI"]["items"][0];
    assert_eq!(item["path"], "config.yaml");
    let field = text(&item["fieldRef"]["fieldPath"]);
    let key = field.strip_prefix("metadata.annotations['").and_then(|rest| rest.strip_suffix("']")).unwrap();
    text(&template["metadata"]["annotations"][key]).to_owned()
}

#[test]
#[ignore = "needs Helm"]
fn a_change_of_the_configuration_restarts_the_pods_and_leaves_the_old_ones_theirs() {
    for controller in ["kubernetes-cronjob", "volcano-cronjob"] {
        let value = format!(r#"config={{"controllers":{{"enabled":["{controller}"]}}}}"#);
        let objects = charted("cronjob-controller", &[&value]);
        let expected = json!({
            "apiVersion": "cronjob-controller.config/v1alpha1", "kind": "ControllerConfiguration",
            "controllers": {"enabled": [controller]},
        });
        assert_eq!(parse(&configuration(&objects))[0], expected);
        let args = template(&objects)["spec"]["containers"][0]["args"].to_string();
        assert!(args.contains("--config=/etc/cronjob-controller/config.yaml"), "{args}");
        // It is nowhere else, where an upgrade would change it under the old pods.
        assert!(objects.iter().all(|object| object["kind"] != "ConfigMap"), "{:?}", names(&objects));
    }
}

#[test]
#[ignore = "needs Helm"]
fn the_binary_accepts_the_configuration_and_the_flags_of_the_chart() {
    let port = "metrics.port=9443";
    let (plain, all) =
        (charted("cronjob-controller", &[]), charted("cronjob-controller", &[&ALL[..], &[port]].concat()));
    for objects in [&plain, &all] {
        takes_its_flags(objects);
    }
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("config.yaml");
    let program = Path::new(env!("CARGO_BIN_EXE_cronjob-controller"));
    let validate = |text: &str| {
        std::fs::write(&file, text).unwrap();
        run(program, &["config", "validate", file.to_str().unwrap()])
    };
    let made = configuration(&all);
    let sound = validate(&made);
    assert!(sound.status.success(), "{made}: {}", String::from_utf8_lossy(&sound.stderr));
    assert!(!validate(&made.replace("leaseDuration", "leaseLength")).status.success());
}

/// The command line of the pod is one that the program understands.
pub(crate) fn takes_its_flags(objects: &[Value]) {
    let args = arguments(objects);
    let line = std::iter::once("cronjob-controller".to_owned()).chain(args.clone());
    if let Err(error) = Args::try_parse_from(line) {
        panic!("{args:?}: {error}");
    }
}

#[test]
#[ignore = "needs Helm"]
fn another_release_has_names_of_its_own() {
    let (first, second) = (charted("cronjob-controller", &ALL), charted("blue", &ALL));
    let shared: Vec<String> = names(&first).intersection(&names(&second)).cloned().collect();
    assert!(shared.is_empty(), "{shared:?}");
    let long = charted(&"x".repeat(53), &ALL);
    let too_long: Vec<String> =
        long.iter().map(name).filter(|name| name.split('/').nth(1).unwrap().len() > 63).collect();
    assert!(too_long.is_empty(), "{too_long:?}");
}

#[test]
#[ignore = "needs Helm"]
fn rbac_objects_can_be_left_out() {
    for (value, group) in [("rbac.volcano=false", "batch.volcano.sh"), ("rbac.kubernetes=false", "batch")] {
        let objects = charted("cronjob-controller", &[value]);
        assert!(rights(&objects).iter().all(|right| right.1 != group), "{value}");
    }
    let none = charted("cronjob-controller", &["rbac.create=false"]);
    assert!(rights(&none).is_empty());
}

#[test]
#[ignore = "needs Helm"]
fn invalid_values_are_rejected() {
    for (value, complaint) in [
        (r#"replicaCount="two""#, "/replicaCount"),
        (r#"namespaces=["a,b"]"#, "/namespaces/0"),
        (r#"namespaces=["a"],adoptionPolicy.create=true"#, "cluster-scoped"),
        (r#"extraArgs=["--namespaces=a"]"#, "set namespaces"),
        ("nonsense=1", "nonsense"),
        (r#"notifications.receivers=[{"name":"a","type":"slack"}]"#, "secretName"),
        (r#"notifications.receivers=[{"name":"none","type":"slack","secretName":"a"}]"#, "reserved or used twice"),
        (r#"notifications.labels={"example.com/team":"team"}"#, "example.com/team"),
        (r#"notifications.heartbeat={"urlKey":"a"}"#, "notifications.heartbeat.secretName is required"),
        (r#"notifications.clusterName="a",config={"notifications":{"clusterName":"b"}}"#, "use one of them"),
        ("metrics.serviceMonitor.enabled=true", "enabled"),
        (r#"logging.format="xml""#, "/logging/format"),
        (r#"extraArgs=["run"]"#, "/extraArgs/0"),
        (r#"image.digest="sha256:1""#, "/image/digest"),
        (r#"serviceAccount.create=false"#, "serviceAccount.name is required"),
        (r#"config={"kind":"Pod"}"#, "/config/kind"),
        (r#"config={"leaderElection":{"leaseLength":"15s"}}"#, "leaseLength"),
        (r#"config={"leaderElection":{"leaseDuration":15}}"#, "/config/leaderElection/leaseDuration"),
    ] {
        let said = rejection(value);
        assert!(said.contains(complaint), "{value}: {said}");
    }
}

/// Asserts that the schema has every value, without descending into free-form objects.
fn assert_in_schema(values: &Value, schema: &Value, prefix: &str) {
    for (key, value) in values.as_object().unwrap() {
        let path = if prefix.is_empty() { key.clone() } else { format!("{prefix}.{key}") };
        let schema = &schema["properties"][key];
        assert!(schema.is_object(), "values.schema.json does not know {path}");
        if schema["properties"].is_object() && key != "config" {
            assert_in_schema(value, schema, &path);
        }
    }
}

#[test]
fn the_schema_of_the_chart_knows_each_value() {
    let schema: Value = serde_json::from_str(&read(&format!("{CHART}/values.schema.json"))).unwrap();
    let values = &parse(&read(&format!("{CHART}/values.yaml")))[0];
    assert_in_schema(values, &schema, "");
}

#[test]
#[ignore = "needs Helm"]
fn everything_that_the_pod_mounts_exists() {
    let objects = charted("cronjob-controller", &ALL);
    let pod = &template(&objects)["spec"];
    let names = |list: &Value| -> BTreeSet<String> {
        list.as_array().unwrap().iter().map(|item| text(&item["name"]).to_owned()).collect()
    };
    assert_eq!(names(&pod["containers"][0]["volumeMounts"]), names(&pod["volumes"]));
    let dashboard =
        text(&object(&objects, "ConfigMap/cronjob-controller-dashboard")["data"]["cronjob-controller.json"]);
    let source: Value = serde_json::from_str(&read("deploy/monitoring/dashboard.json")).unwrap();
    assert_eq!(serde_json::from_str::<Value>(dashboard).unwrap(), source);
    let team = objects.iter().filter(|object| object["metadata"]["labels"]["team"] == "batch").count();
    assert_eq!(team, objects.len());
}

#[test]
#[ignore = "needs Helm"]
fn no_template_leaves_a_trace_of_itself() {
    let links = r#"notifications.links=[{"name":"runbook","url":"https://wiki.example/"}]"#;
    let all = [&ALL[..], &[links, r#"notifications.slackUrl="https://hooks.slack.example/a""#]].concat();
    let text = charted_text("cronjob-controller", &all);
    // Only another mode has the watchdog.
    let text = text + &charted_text("watched", &watched(&[]));
    for trace in ["<no value>", "%!", "null\n"] {
        assert!(!text.contains(trace), "{trace:?} in {text}");
    }
    let templates = files(&format!("{CHART}/templates"), "yaml");
    let made: BTreeSet<&str> =
        text.lines().filter_map(|line| line.strip_prefix("# Source: cronjob-controller/")).collect();
    for template in templates {
        let path = template.strip_prefix(root().join(CHART)).unwrap().to_str().unwrap().to_owned();
        assert!(made.contains(path.as_str()), "{path} makes nothing with every option on");
    }
}
