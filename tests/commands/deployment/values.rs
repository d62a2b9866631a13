//! Values of the chart that more than one object must follow, or that are rejected because some object would not.

use serde_json::{Value, json};

use crate::deployment::chart::takes_its_flags;
use crate::deployment::manifests::selectors_meet_the_pods;
use crate::deployment::objects::{
    CHART, NAMESPACE, charted, name, object, rejection, rights, run, template, text, texts,
};
use crate::support::binaries::find;

fn made(values: &[&str]) -> Vec<Value> {
    charted("cronjob-controller", values)
}

/// The flag of the pods that says which controllers run.
fn controllers(objects: &[Value]) -> Option<String> {
    let args = texts(&template(objects)["spec"]["containers"][0]["args"]);
    args.into_iter().find(|arg| arg.starts_with("--controllers"))
}

#[test]
#[ignore = "needs Helm"]
fn role_and_binding_follow_the_lease() {
    let moved = r#"config={"leaderElection":{"resourceName":"mine","resourceNamespace":"leases"}}"#;
    for (value, name, namespace) in [
        (moved, "mine", "leases"),
        (r#"config={"leaderElection":{"resourceName":"mine"}}"#, "mine", NAMESPACE),
        (r#"config={"leaderElection":{"resourceNamespace":"leases"}}"#, "cronjob-controller", "leases"),
        (r#"config={"leaderElection":{"resourceName":null}}"#, "cronjob-controller", NAMESPACE),
        (r#"config={"leaderElection":null}"#, "cronjob-controller", NAMESPACE),
    ] {
        let objects = made(&[value]);
        let role = object(&objects, "Role/cronjob-controller-leader-election");
        assert_eq!(role["metadata"]["namespace"], namespace, "{value}");
        assert_eq!(role["rules"][1]["resourceNames"], json!([name]), "{value}");
        let binding = object(&objects, "RoleBinding/cronjob-controller-leader-election");
        assert_eq!(binding["metadata"]["namespace"], namespace, "{value}");
        let account = json!([{"kind": "ServiceAccount", "name": "cronjob-controller", "namespace": NAMESPACE}]);
        assert_eq!(binding["subjects"], account, "{value}");
        let flow = object(&objects, "FlowSchema/cronjob-controller-leader-election");
        assert_eq!(flow["spec"]["rules"][0]["resourceRules"][0]["namespaces"], json!(["*"]), "{value}");
    }
}

#[test]
#[ignore = "needs Helm"]
fn the_priority_level_can_be_chosen_and_has_its_default_also_if_older_values_are_reused() {
    for (value, level) in [("null", "leader-election"), (r#""global-default""#, "global-default")] {
        let objects = made(&[&format!("priorityAndFairness.priorityLevel={value}")]);
        let flow = object(&objects, "FlowSchema/cronjob-controller-leader-election");
        assert_eq!(flow["spec"]["priorityLevelConfiguration"]["name"], level);
    }
}

#[test]
#[ignore = "needs Helm"]
fn a_setting_that_other_objects_would_not_follow_is_rejected_with_an_alternative() {
    let flags = [
        ("metrics-bind-address", ":9443", "metrics.port"),
        ("metrics-secure", "false", "config.metrics.secure"),
        ("health-probe-bind-address", ":9081", "port 8081"),
        ("leader-elect", "false", "config.leaderElection.leaderElect"),
        ("leader-elect-resource-name", "mine", "config.leaderElection.resourceName"),
        ("leader-elect-resource-namespace", "leases", "config.leaderElection.resourceNamespace"),
        ("logging-format", "text", "logging.format"),
        ("cronjob-controller", "marked", "set cronJobs"),
        ("observe", "all", "set observe"),
        ("diagnose", "false", "set diagnose"),
        ("read-logs", "true", "set readLogs"),
        ("store-termination-messages", "true", "set storeTerminationMessages"),
    ];
    let mut cases: Vec<(String, String, String)> = Vec::new();
    for (flag, value, instead) in flags {
        let variable = format!("CRONJOB_CONTROLLER_{}", flag.replace('-', "_").to_uppercase());
        let refused = |place: &str| format!("{place}: --{flag} cannot be set here");
        cases.push((format!(r#"extraArgs=["--{flag}={value}"]"#), refused("extraArgs"), instead.to_owned()));
        cases.push((
            format!(r#"extraEnv=[{{"name":"{variable}","value":"{value}"}}]"#),
            refused("extraEnv"),
            instead.to_owned(),
        ));
    }
    for (value, field, instead) in [
        (r#"config={"metrics":{"bindAddress":":9443"}}"#, "config.metrics.bindAddress", "metrics.port"),
        (r#"config={"health":{"bindAddress":"0"}}"#, "config.health.bindAddress", "port 8081"),
        (r#"config={"controllers":{"diagnose":false}}"#, "config.controllers.diagnose", "set diagnose"),
        (r#"config={"controllers":{"cronJobController":"marked"}}"#, "cronJobController", "set cronJobs"),
        ("readLogs=true,diagnose=false", "readLogs=true", "set diagnose"),
        (r#"cronJobs="none",rbac.jobs=true"#, "rbac.jobs=true", "cronJobs=marked"),
        (r#"cronJobs="none",adoptionPolicy.create=true"#, "adoptionPolicy.create=true", "cronJobs=marked"),
        (r#"cronJobs="none",observe="none""#, "nothing is left to do", "labelled or all"),
        ("metrics.port=8081", "metrics.port=8081", "take another"),
        (
            r#"config={"metrics":{"secure":false}},metrics.tls.secretName="certificate""#,
            "config.metrics.secure=false",
            "metrics.tls.secretName",
        ),
        ("rbac.jobs=true,rbac.kubernetes=false", "rbac.jobs=true", "rbac.kubernetes=true"),
        ("rbac.volcano=false,rbac.kubernetes=false", "no controller is left", "set one to true"),
        ("podDisruptionBudget.minAvailable=2", "podDisruptionBudget.minAvailable=2", "set it lower"),
        (r#"podDisruptionBudget.minAvailable="51%""#, "podDisruptionBudget.minAvailable=51%", "set it lower"),
        (r#"config={"logging":{"format":"text"}}"#, "config.logging.format", "logging.format"),
        (r#"config={"leaderElection":{"leaderElect":false}}"#, "config.leaderElection.leaderElect", "replicaCount=1"),
    ] {
        cases.push((value.to_owned(), field.to_owned(), instead.to_owned()));
    }
    for (value, complaint, instead) in cases {
        let said = rejection(&value);
        assert!(said.contains(&complaint) && said.contains(&instead), "{value}: {said}");
    }
}

#[test]
#[ignore = "needs Helm"]
fn flags_that_only_begin_like_a_reserved_one_are_accepted() {
    let value = r#"extraArgs=["--leader-elect-lease-duration=30s","--controllers=*"]"#;
    let objects = made(&[value]);
    takes_its_flags(&objects);
    let alone =
        [r#"config={"leaderElection":{"leaderElect":false}}"#, "replicaCount=1", r#"updateStrategy.type="Recreate""#];
    assert!(!made(&alone).is_empty());
}

#[test]
#[ignore = "needs Helm"]
fn recreation_has_no_rolling_update() {
    let objects = made(&[r#"updateStrategy.type="Recreate""#]);
    let strategy = |objects: &[Value]| object(objects, "Deployment/cronjob-controller")["spec"]["strategy"].clone();
    assert_eq!(strategy(&objects), json!({"type": "Recreate"}));
    let rolling = json!({"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 1}});
    assert_eq!(strategy(&made(&["updateStrategy.rollingUpdate.maxUnavailable=1"])), rolling);
}

#[test]
#[ignore = "needs Helm"]
fn naming_a_certificate_authority_turns_verification_on() {
    let verified = r#"metrics.serviceMonitor={"create":true,"tlsConfig":{"serverName":"cc"}}"#;
    for (values, expected) in [
        (verified, json!({"serverName": "cc"})),
        ("metrics.serviceMonitor.create=true", json!({"insecureSkipVerify": true})),
    ] {
        let objects = made(&[values]);
        let endpoint = &object(&objects, "ServiceMonitor/cronjob-controller")["spec"]["endpoints"][0];
        assert_eq!(endpoint["tlsConfig"], expected);
    }
}

#[test]
#[ignore = "needs Helm"]
fn plain_metrics_are_scraped_in_plain_http() {
    for (secure, scheme) in [("true", "https"), ("false", "http")] {
        let config = format!(r#"config={{"metrics":{{"secure":{secure}}}}}"#);
        let objects = made(&["metrics.serviceMonitor.create=true", &config]);
        let endpoint = &object(&objects, "ServiceMonitor/cronjob-controller")["spec"]["endpoints"][0];
        assert_eq!(endpoint["scheme"], scheme);
        for field in ["tlsConfig", "bearerTokenFile"] {
            assert_eq!(endpoint[field].is_null(), scheme == "http", "{field} with {scheme}");
        }
        // Nobody is asked who reads them.
        for review in ["tokenreviews", "subjectaccessreviews"] {
            let may_ask = rights(&objects).iter().any(|right| right.2 == review);
            assert_eq!(may_ask, scheme == "https", "{review} with {scheme}");
        }
    }
}

#[test]
#[ignore = "needs Helm"]
fn the_service_monitor_has_the_fields_that_are_given() {
    let given = json!({
        "scrapeTimeout": "10s",
        "relabelings": [{"targetLabel": "cluster", "replacement": "blue"}],
        "metricRelabelings": [{"action": "labeldrop", "regex": "host"}],
    });
    for (field, expected) in given.as_object().unwrap() {
        let value = format!("metrics.serviceMonitor.{field}={expected}");
        let objects = made(&["metrics.serviceMonitor.create=true", &value]);
        let endpoint = &object(&objects, "ServiceMonitor/cronjob-controller")["spec"]["endpoints"][0];
        assert_eq!(&endpoint[field], expected);
    }
}

#[test]
#[ignore = "needs Helm"]
fn no_old_replica_sets_is_not_the_clusters_default() {
    for (value, expected) in [("revisionHistoryLimit=0", json!(0)), ("revisionHistoryLimit=null", Value::Null)] {
        let objects = made(&[value]);
        assert_eq!(object(&objects, "Deployment/cronjob-controller")["spec"]["revisionHistoryLimit"], expected);
    }
}

/// Kustomize and Flux refuse a key that stands twice, and so does what reads the objects here.
#[test]
#[ignore = "needs Helm"]
fn a_label_given_twice_is_rendered_once_and_the_selectors_still_find_the_pods() {
    const PART_OF: &str = "app.kubernetes.io/part-of";
    let values = [
        r#"commonLabels={"app.kubernetes.io/part-of":"platform","app.kubernetes.io/instance":"mine"}"#,
        r#"podLabels={"app.kubernetes.io/part-of":"pods","app.kubernetes.io/name":"mine"}"#,
        r#"podAnnotations={"kubectl.kubernetes.io/default-container":"mine"}"#,
        r#"metrics.serviceMonitor={"create":true,"labels":{"app.kubernetes.io/part-of":"monitoring"}}"#,
    ];
    let objects = made(&values);
    selectors_meet_the_pods(&objects);
    for object in &objects {
        let expected = if object["kind"] == "ServiceMonitor" { "monitoring" } else { "platform" };
        assert_eq!(object["metadata"]["labels"][PART_OF], expected, "{}", name(object));
    }
    assert_eq!(template(&objects)["metadata"]["labels"][PART_OF], "pods");
}

#[test]
#[ignore = "needs Helm"]
fn values_of_parent_charts_change_nothing() {
    let plain = made(&[]);
    assert_eq!(made(&["enabled=true", r#"global={"team":"batch"}"#]), plain);
}

#[test]
#[ignore = "needs Helm"]
fn a_token_from_a_secret_replaces_the_one_in_a_file() {
    let secret = json!({"credentials": {"name": "scrape", "key": "token"}});
    let value = format!("metrics.serviceMonitor.authorization={secret}");
    let objects = made(&["metrics.serviceMonitor.create=true", &value]);
    let endpoint = &object(&objects, "ServiceMonitor/cronjob-controller")["spec"]["endpoints"][0];
    assert_eq!((&endpoint["authorization"], &endpoint["bearerTokenFile"]), (&secret, &Value::Null));
}

#[test]
#[ignore = "needs Helm"]
fn without_its_permissions_a_controller_is_off() {
    let mine = r#"extraArgs=["--controllers=volcano-cronjob"]"#;
    let file = r#"config={"controllers":{"enabled":["volcano-cronjob"]}}"#;
    let variable = r#"extraEnv=[{"name":"CRONJOB_CONTROLLERS","value":"x"},{"name":"CRONJOB_CONTROLLER_CONTROLLERS","value":"*"}]"#;
    for (values, expected) in [
        (&["rbac.volcano=false"][..], Some("--controllers=*,-volcano-cronjob")),
        (&["rbac.kubernetes=false"], Some("--controllers=*,-kubernetes-cronjob")),
        (&["rbac.volcano=true"], None),
        (&["rbac.volcano=false", mine], Some("--controllers=volcano-cronjob")),
        (&["rbac.volcano=false", file], None),
        (&["rbac.volcano=false", variable], None),
    ] {
        let objects = made(values);
        takes_its_flags(&objects);
        assert_eq!(controllers(&objects).as_deref(), expected, "{values:?}");
    }
}

#[test]
#[ignore = "needs Helm"]
fn with_the_permissions_on_pods_the_job_controller_is_on() {
    let on = "--controllers=*,kubernetes-job,kubernetes-ttl-after-finished";
    let without_volcano = "--controllers=*,-volcano-cronjob,kubernetes-job,kubernetes-ttl-after-finished";
    let mine = r#"extraArgs=["--controllers=kubernetes-job"]"#;
    for (values, expected) in [
        (&["rbac.jobs=true"][..], Some(on)),
        (&["rbac.jobs=true", "rbac.volcano=false"], Some(without_volcano)),
        (&["rbac.jobs=true", mine], Some("--controllers=kubernetes-job")),
        (&[], None),
    ] {
        let objects = made(values);
        takes_its_flags(&objects);
        assert_eq!(controllers(&objects).as_deref(), expected, "{values:?}");
        let writes_pods = rights(&objects).iter().any(|right| right.2 == "pods" && right.3 == "create");
        assert_eq!(writes_pods, values.contains(&"rbac.jobs=true"));
    }
}

/// Kubernetes reads YAML 1.1, where `y` and `on` are booleans.
#[test]
#[ignore = "needs Helm"]
fn names_that_look_like_something_else_stay_names() {
    let helm = find("helm");
    for called in ["y", "on", "123", "null"] {
        let everywhere: Vec<String> =
            ["fullnameOverride", "nameOverride", "serviceAccount.name", "priorityClassName", "metrics.tls.secretName"]
                .map(|value| format!(r#"--set-json={value}="{called}""#))
                .into();
        let optional = ["serviceMonitor", "prometheusRule", "dashboard"]
            .map(|what| format!("--set-json=metrics.{what}.create=true"));
        let lease = format!(
            r#"--set-json=config={{"leaderElection":{{"resourceName":"{called}","resourceNamespace":"{called}"}}}}"#
        );
        let mut arguments = vec![
            "template",
            called,
            CHART,
            "--namespace",
            called,
            "--kube-version=1.36.0",
            "--set=cronJobs=all,networkPolicy.create=true",
        ];
        arguments.extend(everywhere.iter().chain(&optional).map(String::as_str));
        arguments.push(&lease);
        let output = run(&helm, &arguments);
        let (said, made) = (String::from_utf8_lossy(&output.stderr), String::from_utf8_lossy(&output.stdout));
        assert!(output.status.success(), "{called}: {said}");
        let bare: Vec<&str> = made
            .lines()
            .filter(|line| line.ends_with(&format!(": {called}")) || line.ends_with(&format!("- {called}")))
            .collect();
        assert!(bare.is_empty() && made.contains(&format!("namespace: \"{called}\"")), "{called}: {bare:?}");
        let objects = crate::deployment::objects::parse(&made);
        assert!(objects.iter().all(|object| !text(&object["metadata"]["name"]).is_empty()));
    }
}
