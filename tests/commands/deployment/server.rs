//! The manifests on a real API server: each object is created without a warning, a second apply changes nothing, the
//! Pods pass the restricted profile, and the service account has the permissions that it needs.

use std::path::PathBuf;
use std::process::{Command, Output};

use serde_json::{Value, json};

use crate::deployment::chart::ALL;
use crate::deployment::manifests::{all_components, overlaid};
use crate::deployment::notifications::NOTIFYING;
use crate::deployment::objects::{
    CHART, NAMESPACE, Right, charted, installed, kustomized, name, object, rights, root, template,
};
use crate::deployment::watchdog::watched;
use crate::support::binaries::find;
use crate::support::controlplane::{ControlPlane, Options};

/// Schemas of the kinds of monitoring.coreos.com, as narrow as what we use of them: a field that they lack is a field too many.
const MONITORING: &str = "tests/commands/deployment/monitoring-crds.yaml";
const UNDER_GITOPS: &str = "Under a GitOps tool, change the values in Git instead";

/// What kubectl says about each object; a warning, in whatever words, is a failure.
fn quiet(plane: &ControlPlane, arguments: &[&str]) -> Vec<String> {
    let output = plane.kubectl(arguments);
    let (out, err) = spoken(&output);
    assert!(output.status.success() && err.is_empty(), "kubectl {arguments:?}: {out}{err}");
    out.lines().map(str::to_owned).collect()
}

fn spoken(output: &Output) -> (String, String) {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (text(&output.stdout), text(&output.stderr))
}

fn manifest() -> String {
    root().join("deploy/install-replace.yaml").display().to_string()
}

/// Writes objects as a list that kubectl applies.
fn list(plane: &ControlPlane, file: &str, objects: &[Value]) -> PathBuf {
    let path = plane.path(file);
    std::fs::write(&path, json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string()).unwrap();
    path
}

/// The version of each object of install-replace.yaml; a write that changes something changes it.
fn versions(plane: &ControlPlane) -> String {
    plane.kubectl_ok(&["get", "-f", &manifest(), "-o", "jsonpath={.items[*].metadata.resourceVersion}"])
}

/// kubectl replaces the selector of a PodDisruptionBudget as a whole, and calls that "configured" even if nothing changes.
fn as_they_are(lines: Vec<String>) -> Vec<String> {
    let as_it_is = |line: String| match line.starts_with("poddisruptionbudget") {
        true => line.replace(" configured", " unchanged"),
        false => line,
    };
    lines.into_iter().map(as_it_is).collect()
}

fn all_end_with(lines: &[String], count: usize, end: &str) {
    let others: Vec<_> = lines.iter().filter(|line| !line.ends_with(end)).collect();
    assert!(others.is_empty() && lines.len() == count, "{count} lines that end with {end:?}: {lines:#?}");
}

#[tokio::test]
#[ignore = "needs a control plane"]
async fn a_real_server_accepts_install_replace_yaml() {
    let plane = ControlPlane::start(Options::default()).await;
    is_created_without_a_warning_and_twice_is_once(&plane);
    the_pod_is_admitted_under_the_restricted_profile(&plane);
    the_service_account_may_do_what_its_roles_say_and_no_more(&plane);
    requests_for_the_lease_travel_at_the_level_for_leader_election(&plane).await;
    everything_is_deleted_again(&plane);
}

#[tokio::test]
#[ignore = "needs a control plane"]
async fn a_real_server_accepts_the_other_manifests() {
    let plane = ControlPlane::start(Options::default()).await;
    is_applied_by_the_server_and_twice_is_once(&plane);
    chart_overlays_and_components_are_accepted(&plane);
    helm_installs_upgrades_rolls_back_and_removes(&plane);
    an_upgrade_changes_the_mode_or_drops_the_receivers_only_if_asked_to(&plane);
    the_watchdog_is_added_only_if_a_quota_leaves_room_for_a_rolling_update(&plane);
    an_install_fails_at_once_if_and_only_if_a_quota_requires_what_its_pods_would_lack(&plane);
}

fn is_created_without_a_warning_and_twice_is_once(plane: &ControlPlane) {
    let (file, count) = (manifest(), installed().len());
    let strictly = ["apply", "--warnings-as-errors", "--validate=strict", "-f", &file];
    all_end_with(&quiet(plane, &strictly), count, " created");
    let first = versions(plane);
    all_end_with(&as_they_are(quiet(plane, &strictly)), count, " unchanged");
    assert_eq!(first, versions(plane));
    let dry = quiet(plane, &[&strictly[..], &["--dry-run=server"]].concat());
    all_end_with(&as_they_are(dry), count, " unchanged (server dry run)");
    let schema = plane.kubectl_ok(&["get", "flowschema", "cronjob-controller-leader-election", "-o", "json"]);
    let schema: Value = serde_json::from_str(&schema).unwrap();
    let dangling = &schema["status"]["conditions"][0];
    assert_ne!(dangling["status"], "True", "its priority level is not there: {dangling}");
}

fn is_applied_by_the_server_and_twice_is_once(plane: &ControlPlane) {
    let (file, count) = (manifest(), installed().len());
    let apply = || quiet(plane, &["apply", "--server-side", "--warnings-as-errors", "--validate=strict", "-f", &file]);
    all_end_with(&apply(), count, " serverside-applied");
    let first = versions(plane);
    all_end_with(&apply(), count, " serverside-applied");
    assert_eq!(first.split(' ').count(), count);
    assert_eq!(first, versions(plane));
}

fn chart_overlays_and_components_are_accepted(plane: &ControlPlane) {
    let crds = root().join(MONITORING).display().to_string();
    quiet(plane, &["create", "-f", &crds]);
    quiet(plane, &["wait", "--for=condition=Established", "--timeout=60s", "-f", &crds]);
    plane.kubectl_ok(&["create", "namespace", "cronjob-demo"]);
    plane.kubectl_ok(&["create", "namespace", "platform"]);
    let overlay = |name: &str| kustomized(&format!("deploy/kustomize/overlays/{name}"));
    let (chart, everything) = (charted("cronjob-controller", &[]), charted("all", &ALL));
    let admission = plane.kubectl_ok(&["get", "--raw", "/apis/admissionregistration.k8s.io/v1"]);
    for (what, mut objects) in [
        ("chart", chart),
        ("chart with everything", everything),
        ("notifications", charted("notifying", &NOTIFYING)),
        ("watchdog", charted("watched", &watched(&[]))),
        ("components", all_components()),
        ("replace-ha", overlay("replace-ha")),
        ("replace-demo", overlay("replace-demo")),
        ("another namespace", overlaid("overlays/replace", &[], json!({"namespace": "platform"}))),
    ] {
        // Kubernetes 1.34 does not serve the policy that adopts a namespace.
        if !admission.contains("MutatingAdmissionPolicy") {
            objects.retain(|object| !object["kind"].as_str().unwrap().starts_with("MutatingAdmissionPolicy"));
        }
        let file = list(plane, "list.json", &objects).display().to_string();
        let server =
            ["apply", "--server-side", "--dry-run=server", "--warnings-as-errors", "--validate=strict", "-f", &file];
        let lines = quiet(plane, &server);
        assert_eq!(lines.len(), objects.len(), "{what}: {lines:#?}");
    }
    // The stand-ins for the operator's schemas are as strict as that: a field that they lack is refused.
    let mut rule = object(&all_components(), "PrometheusRule/cronjob-controller").clone();
    rule["spec"]["groups"][0]["rules"][0]["runbook"] = "elsewhere".into();
    let file = list(plane, "list.json", &[rule]).display().to_string();
    let (_, refused) =
        spoken(&plane.kubectl(&["apply", "--server-side", "--dry-run=server", "--validate=strict", "-f", &file]));
    assert!(refused.contains("runbook"), "{refused}");
}

fn helm_installs_upgrades_rolls_back_and_removes(plane: &ControlPlane) {
    let helm = find("helm");
    let run = |arguments: &[&str]| -> String {
        let mut command = Command::new(&helm);
        command.env_clear().env("HOME", plane.path("")).env("KUBECONFIG", plane.admin_kubeconfig());
        let output = command.current_dir(root()).args(arguments).args(["--namespace", "blue"]).output().unwrap();
        let (out, err) = spoken(&output);
        assert!(output.status.success() && err.is_empty(), "helm {arguments:?}: {out}{err}");
        out
    };
    let replicas = || {
        let of = ["get", "deployment", "blue-cronjob-controller", "-n", "blue", "-o", "jsonpath={.spec.replicas}"];
        plane.kubectl_ok(&of)
    };
    let notes = run(&["install", "blue", CHART, "--create-namespace", "--set=cronJobs=all"]);
    assert!(notes.contains("installed as blue-cronjob-controller in namespace blue"), "{notes}");
    assert!(notes.contains("Turn off the controllers that it replaces"), "{notes}");
    assert_eq!(replicas(), "2");
    let notes = run(&["upgrade", "blue", CHART, "--set=replicaCount=1,cronJobs=all"]);
    assert!(notes.contains("NOTES:\ncronjob-controller "), "{notes}");
    assert_eq!(replicas(), "1");
    let budget = ["get", "poddisruptionbudget", "-n", "blue", "-o", "name"];
    assert_eq!(plane.kubectl_ok(&budget), "", "the budget went with the second replica");
    run(&["rollback", "blue", "1"]);
    assert_eq!(replicas(), "2");
    // No Job controller runs here; tests/live/managed covers the hook.
    run(&["uninstall", "blue", "--no-hooks"]);
    let kinds = "clusterroles,clusterrolebindings,flowschemas,deployments,services,serviceaccounts,roles,rolebindings";
    let left = plane.kubectl_ok(&["get", kinds, "-n", "blue", "-l", "app.kubernetes.io/instance=blue", "-o", "name"]);
    assert_eq!(left, "");
}

fn an_upgrade_changes_the_mode_or_drops_the_receivers_only_if_asked_to(plane: &ControlPlane) {
    let helm = find("helm");
    let run = |verb: &str, flags: &[&str]| {
        let mut command = Command::new(&helm);
        command.env_clear().env("HOME", plane.path("")).env("KUBECONFIG", plane.admin_kubeconfig()).current_dir(root());
        let output = command.args([verb, "green", CHART, "--namespace=green"]).args(flags).output().unwrap();
        let (notes, errors) = spoken(&output);
        if output.status.success() { Ok(notes) } else { Err(errors) }
    };
    let has_flag = |flag: &str| plane.kubectl_ok(&["get", "deployments", "-n", "green", "-o", "json"]).contains(flag);
    run("install", &["--create-namespace", "--set=cronJobs=none"]).unwrap();
    for (values, mode) in [("cronJobs=none", "none"), ("cronJobs=marked,fullnameOverride=renamed", "marked")] {
        run("upgrade", &["--set", values]).unwrap();
        let error = run("upgrade", &["--set-string=image.tag=next"]).unwrap_err();
        assert!(error.contains("cronJobs is not set") && error.contains("--reset-then-reuse-values"), "{error}");
        assert!(error.contains(UNDER_GITOPS), "{error}");
        run("upgrade", &["--set-string=image.tag=next", "--reset-then-reuse-values"]).unwrap();
        assert!(has_flag(&format!("--cronjob-controller={mode}")));
        let roles = plane.kubectl_ok(&["get", "clusterroles", "-l", "app.kubernetes.io/instance=green", "-o", "name"]);
        assert_eq!(roles.contains("-calendars"), mode == "marked", "{roles}");
    }
    run("upgrade", &["--set=cronJobs=all"]).unwrap();
    assert!(has_flag("--cronjob-controller=all"));

    let receivers = r#"--set-json=notifications.receivers=[{"name":"a","type":"slack","secretName":"a"}]"#;
    run("upgrade", &["--set=cronJobs=all,fullnameOverride=renamed", receivers]).unwrap();
    let error = run("upgrade", &["--set=cronJobs=marked"]).unwrap_err();
    assert!(error.contains("--set notifications.allowNoReceivers=true") && has_flag("--config="), "{error}");
    assert!(error.contains(UNDER_GITOPS), "{error}");
    run("upgrade", &["--set=cronJobs=all,notifications.allowNoReceivers=true"]).unwrap();
    run("upgrade", &["--set=cronJobs=marked"]).unwrap();

    let slack = "--set=cronJobs=none,observe=all,notifications.slackUrl=https://hooks.slack.example/made-up";
    let notes = run("upgrade", &[slack]).unwrap();
    assert!(notes.contains("notify test slack") && !notes.contains("made-up"), "{notes}");
    let error = run("upgrade", &["--set=cronJobs=marked"]).unwrap_err();
    assert!(error.contains("notifications.slackUrl") && error.contains("allowNoReceivers"), "{error}");
    run("upgrade", &["--reset-then-reuse-values", "--set=cronJobs=marked"]).unwrap();
    assert!(["--observe=all", "--watchdog=", "green-cronjob-controller-slack"].into_iter().all(has_flag));

    // The old Pods need the Secret until the rollout has ended.
    let secret = || plane.ctl("get secret green-cronjob-controller-slack -n green -o jsonpath={.metadata.uid}{.data}");
    let before = secret();
    run("upgrade", &["--reset-then-reuse-values", "--set=notifications.slackUrl=", receivers]).unwrap();
    assert!(!has_flag("green-cronjob-controller-slack"));
    assert_eq!(secret(), before);

    // Helm 3 rolls back only if each object that exists is part of the present revision.
    let mut rollback = Command::new(&helm);
    rollback.env_clear().env("HOME", plane.path("")).env("KUBECONFIG", plane.admin_kubeconfig());
    let output = rollback.args(["rollback", "green", "--namespace=green"]).output().unwrap();
    assert!(output.status.success(), "{:?}", spoken(&output));
    assert!(has_flag("green-cronjob-controller-slack"));
    assert_eq!(secret(), before);
}

/// Tries an install with a watchdog in the namespace `tight`, beside a quota with these `hard` limits.
fn install_beside_quota(plane: &ControlPlane, hard: &str, values: &str) -> Result<(), String> {
    let receivers =
        r#"--set-json=notifications.receivers=[{"name":"a","type":"slack","secretName":"a","default":true}]"#;
    plane.kubectl_ok(&["create", "quota", "q", "-n", "tight", "--hard", hard]);
    let mut helm = Command::new(find("helm"));
    helm.env_clear().env("HOME", plane.path("")).env("KUBECONFIG", plane.admin_kubeconfig()).current_dir(root());
    helm.args(["install", "tight", CHART, "-n", "tight", "--dry-run=server", "--set=cronJobs=marked,replicaCount=2"]);
    let output = helm.args([receivers, "--set", values]).output().unwrap();
    plane.kubectl_ok(&["delete", "quota", "q", "-n", "tight"]);
    if output.status.success() { Ok(()) } else { Err(spoken(&output).1) }
}

fn the_watchdog_is_added_only_if_a_quota_leaves_room_for_a_rolling_update(plane: &ControlPlane) {
    plane.kubectl_ok(&["create", "namespace", "tight"]);
    for (hard, is_checked, needed) in [
        ("pods=3", true, Some("4")),
        ("pods=3", false, None),
        ("limits.memory=1.5Gi", true, Some("1664Mi")),
        ("cpu=150m", true, Some("0.16")),
        ("pods=4,limits.memory=1664Mi,requests.cpu=160m,memory=1Ti,services=1", true, None),
    ] {
        let result = install_beside_quota(plane, hard, &format!("watchdog.checkQuota={is_checked}"));
        match (result, needed) {
            (Ok(()), None) => {}
            (Err(error), Some(needed)) if error.contains(&format!("Raise it to {needed},")) => {}
            (result, _) => panic!("{hard}: {result:?}"),
        }
    }
}

fn an_install_fails_at_once_if_and_only_if_a_quota_requires_what_its_pods_would_lack(plane: &ControlPlane) {
    let assert_asks_for = |value: &str, hard: &str, values: &str| {
        let error = install_beside_quota(plane, hard, values).unwrap_err();
        assert!(error.contains(&format!("Set the value {value}.")), "{error}");
    };
    assert_asks_for("resources.limits.cpu", "limits.cpu=8", "");
    assert_asks_for("resources.requests.cpu", "cpu=8", "resources.requests.cpu=null");
    for (hard, values) in [
        ("limits.cpu=8", "resources.limits.cpu=1"),
        ("limits.cpu=8", "watchdog.checkQuota=false"),
        ("requests.memory=8Gi", "resources.requests.memory=null"),
        ("limits.ephemeral-storage=1Gi", ""),
    ] {
        assert_eq!(install_beside_quota(plane, hard, values), Ok(()), "{hard} {values}");
    }

    let run_replica = |resources: Value| {
        let name = "tight-cronjob-controller";
        let labels = json!({"app.kubernetes.io/name": "cronjob-controller", "app.kubernetes.io/managed-by": "Helm"});
        let release = json!({"meta.helm.sh/release-name": "tight", "meta.helm.sh/release-namespace": "tight"});
        let pod = json!({"containers": [{"name": "controller", "image": "controller", "resources": resources}]});
        let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": name, "namespace": "tight", "labels": labels, "annotations": release},
            "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}});
        quiet(plane, &["apply", "-f", &list(plane, "replica.json", &[deployment]).display().to_string()]);
        let status = json!({"status": {"replicas": 1, "readyReplicas": 1, "availableReplicas": 1}}).to_string();
        quiet(plane, &["patch", "deployment", name, "-n", "tight", "--subresource=status", "-p", &status]);
    };
    // This replica can have its limit only from an admission webhook.
    run_replica(json!({}));
    assert_eq!(install_beside_quota(plane, "limits.cpu=8", ""), Ok(()));
    // This one has it from earlier values.
    run_replica(json!({"limits": {"cpu": "1"}}));
    assert_asks_for("resources.limits.cpu", "limits.cpu=8", "");

    let apply_limit_range = |limit: Value| {
        let range = json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "r", "namespace": "tight"},
            "spec": {"limits": [limit]}});
        quiet(plane, &["apply", "-f", &list(plane, "range.json", &[range]).display().to_string()]);
    };
    apply_limit_range(json!({"type": "Container", "defaultRequest": {"cpu": "10m"}}));
    assert_asks_for("resources.limits.cpu", "limits.cpu=8", "");
    // The API server makes a maximum the default.
    apply_limit_range(json!({"type": "Container", "max": {"cpu": "1"}}));
    assert_eq!(install_beside_quota(plane, "limits.cpu=8", ""), Ok(()));
}

fn the_pod_is_admitted_under_the_restricted_profile(plane: &ControlPlane) {
    let objects = installed();
    let mut pod = template(&objects).clone();
    pod["apiVersion"] = "v1".into();
    pod["kind"] = "Pod".into();
    pod["metadata"]["name"] = "sound".into();
    pod["metadata"]["namespace"] = NAMESPACE.into();
    let file = list(plane, "pod.json", &[pod.clone()]).display().to_string();
    quiet(plane, &["create", "--warnings-as-errors", "-f", &file]);
    // The profile is in force: one capability and the pod is refused.
    pod["metadata"]["name"] = "unsound".into();
    pod["spec"]["containers"][0]["securityContext"]["capabilities"] = json!({"add": ["NET_ADMIN"]});
    let file = list(plane, "pod.json", &[pod]).display().to_string();
    let (_, refused) = spoken(&plane.kubectl(&["create", "-f", &file]));
    assert!(refused.contains("violates PodSecurity \"restricted"), "{refused}");
}

fn the_service_account_may_do_what_its_roles_say_and_no_more(plane: &ControlPlane) {
    let objects = installed();
    let reviews: Vec<Value> = rights(&objects).iter().map(review).collect();
    let file = list(plane, "reviews.json", &reviews).display().to_string();
    let verdicts = plane.kubectl_ok(&["create", "-f", &file, "-o", "jsonpath={.status.allowed} "]);
    let verdicts: Vec<&str> = verdicts.split_whitespace().collect();
    assert_eq!(verdicts.len(), reviews.len());
    for (right, verdict) in rights(&objects).iter().zip(verdicts) {
        // The controllers do not read each other's metrics and pages.
        let expected = if right.0.ends_with("-reader") { "false" } else { "true" };
        assert_eq!(verdict, expected, "{right:?}");
    }
    let account = format!("--as=system:serviceaccount:{NAMESPACE}:cronjob-controller");
    for (namespace, verb, resource) in [
        (NAMESPACE, "get", "secrets"),
        (NAMESPACE, "get", "pods"),
        (NAMESPACE, "patch", "pods"),
        (NAMESPACE, "update", "configmaps"),
        (NAMESPACE, "create", "pods"),
        (NAMESPACE, "update", "cronjobs.batch"),
        (NAMESPACE, "delete", "cronjobs.batch"),
        (NAMESPACE, "update", "jobs.batch"),
        (NAMESPACE, "deletecollection", "jobs.batch"),
        (NAMESPACE, "delete", "leases.coordination.k8s.io"),
        (NAMESPACE, "update", "leases.coordination.k8s.io"),
        ("kube-system", "create", "leases.coordination.k8s.io"),
    ] {
        let answer = plane.kubectl(&["auth", "can-i", verb, resource, "-n", namespace, &account]);
        assert_eq!(spoken(&answer).0.trim(), "no", "{verb} {resource} in {namespace}");
    }
}

/// Asks whether the service account has one right.
fn review((role, group, resource, verb): &Right) -> Value {
    let user = format!("system:serviceaccount:{NAMESPACE}:cronjob-controller");
    if resource.starts_with('/') {
        let spec = json!({"user": user, "nonResourceAttributes": {"path": resource, "verb": verb}});
        return json!({"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": spec});
    }
    let (resource, rest) = resource.split_once('/').unwrap_or((resource, ""));
    let (subresource, object) = if resource == "leases" { ("", rest) } else { (rest, "") };
    let namespace = if role.starts_with("Role/") { NAMESPACE } else { "default" };
    json!({
        "apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview",
        "spec": {
            "user": user,
            "resourceAttributes": {
                "namespace": namespace, "group": group, "resource": resource, "subresource": subresource,
                "name": object, "verb": verb,
            },
        },
    })
}

/// The answer's headers tell which schema and level a request was put into.
async fn requests_for_the_lease_travel_at_the_level_for_leader_election(plane: &ControlPlane) {
    let kubeconfig = plane.service_account_kubeconfig("controller", NAMESPACE, "cronjob-controller");
    let client = plane.client_of(&kubeconfig).await;
    let uid = |kind: &str, name: &str| plane.kubectl_ok(&["get", kind, name, "-o", "jsonpath={.metadata.uid}"]);
    let ours = uid("flowschema", "cronjob-controller-leader-election");
    let level = uid("prioritylevelconfiguration", "leader-election");
    let leases = format!("/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases");
    let lease =
        json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "cronjob-controller"}});
    let one = format!("{leases}/cronjob-controller");
    let field = format!("{leases}?fieldSelector=metadata.name%3Dcronjob-controller");
    for (method, path, body, expected) in [
        ("POST", &leases, Some(&lease), true),
        ("GET", &one, None, true),
        // Without a version it is refused, which is no matter here.
        ("PUT", &one, Some(&lease), true),
        ("GET", &format!("{field}&watch=true&timeoutSeconds=1"), None, true),
        ("GET", &"/apis/batch/v1/jobs".to_owned(), None, false),
    ] {
        let body = body.map(ToString::to_string).unwrap_or_default();
        let request = http::Request::builder().method(method).uri(path).header("content-type", "application/json");
        let answer = client.send(request.body(kube::client::Body::from(body.into_bytes())).unwrap()).await.unwrap();
        assert!(answer.status().is_success() || method == "PUT", "{method} {path}: {}", answer.status());
        let header = |name: &str| answer.headers()[name].to_str().unwrap().to_owned();
        let seen = (header("x-kubernetes-pf-flowschema-uid"), header("x-kubernetes-pf-prioritylevel-uid"));
        assert_eq!(seen == (ours.clone(), level.clone()), expected, "{method} {path}");
    }
}

fn everything_is_deleted_again(plane: &ControlPlane) {
    plane.kubectl_ok(&["delete", "--wait=false", "-f", &manifest()]);
    let cluster_wide = installed().into_iter().filter(|object| object["metadata"]["namespace"].is_null());
    for object in cluster_wide.filter(|object| object["kind"] != "Namespace") {
        let (kind, called) = (object["kind"].as_str().unwrap(), object["metadata"]["name"].as_str().unwrap());
        let left = plane.kubectl_ok(&["get", kind, called, "--ignore-not-found"]);
        assert!(left.is_empty(), "{} is left", name(&object));
    }
}
