//! `run --namespaces`, on the sandbox and on a real API server that grants Roles only.

use std::path::Path;
use std::time::Duration;

use http::Method;
use kube::Client;
use serde_json::{Value, json};

use crate::support::controlplane::{ControlPlane, Options};
use crate::support::process::{Running, api_server, binary, run, text};
use crate::support::request::request;
use crate::support::web::get_plain;

const BATCH: &str = "/apis/batch/v1/namespaces";
const CORE: &str = "/api/v1/namespaces";
const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1/namespaces";

fn start(kubeconfig: &Path, namespaces: &str, flags: &[&str]) -> Running {
    Running::start(
        binary()
            .args([
                "run",
                "--cronjob-controller=all",
                "--logging-format=json",
                "--metrics-secure=false",
                "--namespaces",
                namespaces,
            ])
            .args(["--metrics-bind-address=127.0.0.1:0", "--health-probe-bind-address=127.0.0.1:0"])
            .args(flags)
            .arg("--kubeconfig")
            .arg(kubeconfig),
    )
}

async fn eventually(what: &str, holds: impl AsyncFn() -> bool) {
    for _attempt in 0..600 {
        if holds().await {
            return;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("timed out waiting for {what}");
}

async fn ready(running: &mut Running) {
    let port = running.port("health-probe-bind-address");
    let path = "/readyz/kubernetes-cronjob";
    eventually(path, async || get_plain(port, path).await.unwrap().0 == 200).await;
}

async fn post(client: &Client, path: &str, object: Value) {
    request(client, Method::POST, path, &object).await.unwrap();
}

async fn list(client: &Client, path: &str) -> Vec<Value> {
    request(client, Method::GET, path, &Value::Null).await.unwrap()["items"].as_array().unwrap().clone()
}

async fn appears(client: &Client, path: &str) {
    eventually(path, async || !list(client, path).await.is_empty()).await;
}

/// A namespace with a CronJob that is due at once. Its short TTL makes the controller review its permissions.
async fn populate(client: &Client, namespace: &str) {
    post(client, CORE, json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})).await;
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "work", "image": "example/work"}]});
    let job = json!({"ttlSecondsAfterFinished": 600, "template": {"spec": pod}});
    let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "tick"},
        "spec": {"schedule": "@every 1s", "concurrencyPolicy": "Forbid", "jobTemplate": {"spec": job}}});
    post(client, &format!("{BATCH}/{namespace}/cronjobs"), cronjob).await;
}

async fn grant(client: &Client, namespace: &str) {
    let (version, metadata) = ("rbac.authorization.k8s.io/v1", json!({"name": "team"}));
    let rules = json!([{"apiGroups": ["", "batch", "coordination.k8s.io"], "resources": ["*"], "verbs": ["*"]}]);
    let role = json!({"apiVersion": version, "kind": "Role", "metadata": metadata, "rules": rules});
    post(client, &format!("{RBAC}/{namespace}/roles"), role).await;
    let binding = json!({"apiVersion": version, "kind": "RoleBinding", "metadata": metadata,
        "roleRef": {"kind": "Role", "name": "team"}, "subjects": [{"kind": "User", "name": "team"}]});
    post(client, &format!("{RBAC}/{namespace}/rolebindings"), binding).await;
}

#[test]
fn an_empty_list_or_an_invalid_name_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let missing = format!("--kubeconfig={}", folder.path().join("missing").display());
    for value in ["", "a,", "A", "a/b", "a.b", "a-", "*", &"a".repeat(64)] {
        let output = run(&["run", &missing, "--namespaces", value]);
        assert_eq!(output.status.code(), Some(2), "{value:?}");
        assert!(text(&output.stderr).contains("--namespaces"), "{value:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn installations_divide_a_cluster_and_each_has_its_own_lease() {
    let folder = tempfile::tempdir().unwrap();
    let (_server, kubeconfig) = api_server(folder.path(), &[]);
    let kubeconfig = Path::new(&kubeconfig);
    let client = crate::support::connect::clients_of(kubeconfig).await.unwrap().requests;
    for namespace in ["unlisted", "a", "b", "c"] {
        populate(&client, namespace).await;
    }
    let _first = start(kubeconfig, "b,a,b", &["--config=config/default.yaml"]);
    let mut second = start(kubeconfig, "c,later", &["--leader-elect-resource-name=cronjob-controller"]);
    let warning = "a namespace in --namespaces does not exist; waiting for it to be created";
    assert_eq!(second.logged(warning, |_| true)["namespace"], "later");
    populate(&client, "later").await;
    for namespace in ["a", "b", "c", "later"] {
        appears(&client, &format!("{BATCH}/{namespace}/jobs")).await;
    }
    assert!(list(&client, &format!("{BATCH}/unlisted/jobs")).await.is_empty());
    let leases = list(&client, "/apis/coordination.k8s.io/v1/leases").await;
    let names: Vec<_> = leases.iter().map(|lease| &lease["metadata"]["name"]).collect();
    assert_eq!(names, ["cronjob-controller", "cronjob-controller-1eb7c54d52"]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn roles_are_sufficient_and_a_forbidden_namespace_blocks_no_other() {
    let mut options = Options::without_accounts();
    // Fewer than the watches of ten namespaces.
    options.apiserver.push("--http2-max-streams-per-connection=40".to_owned());
    let plane = ControlPlane::start(options).await;
    let (client, kubeconfig) = (plane.client().await, plane.kubeconfig("team", "team", None));
    let granted = "a,b,c,d,e,f,g,h,i,j";
    for namespace in granted.split(',') {
        populate(&client, namespace).await;
        grant(&client, namespace).await;
    }
    let flags = [
        "--controllers=kubernetes-cronjob,kubernetes-job,kubernetes-ttl-after-finished",
        "--job-controller=all",
        "--leader-elect-resource-namespace=a",
    ];
    let mut running = start(&kubeconfig, granted, &flags);
    ready(&mut running).await;
    for namespace in granted.split(',') {
        appears(&client, &format!("{CORE}/{namespace}/pods")).await;
    }
    let (_, metrics) = get_plain(running.port("metrics-bind-address"), "/metrics").await.unwrap();
    assert!(metrics.contains("engine_actors{name=\"kubernetes-cronjob in j\"} 1\n"), "{metrics}");
    assert!(metrics.lines().filter(|line| line.contains("code=\"403\"")).all(|it| it.ends_with(" 0")), "{metrics}");
    assert!(metrics.contains("reflector_lists_total{resource=\"jobs.batch of kubernetes-ttl-after-finished in j\"} 1"));
    running.logged("cache synced", |line| line["resource"] == "jobs.batch in j");
    drop(running);

    populate(&client, "forbidden").await;
    let shadow = ["--shadow", "--controllers=kubernetes-cronjob"];
    ready(&mut start(&kubeconfig, "a,forbidden", &shadow)).await;
    let mut powerless = start(&kubeconfig, "forbidden,missing", &shadow);
    powerless.logged("list or watch interrupted", |line| line["resource"] == "cronjobs.batch in missing");
    assert_ne!(get_plain(powerless.port("health-probe-bind-address"), "/readyz").await.unwrap().0, 200);
    drop(powerless);

    populate(&client, "k").await;
    grant(&client, "k").await;
    let before = request(&client, Method::GET, &format!("{BATCH}/k/jobs"), &Value::Null).await.unwrap();
    let mut running = start(&kubeconfig, "forbidden,k,missing", &flags);
    let line = running.logged("list or watch interrupted", |line| line["resource"] == "cronjobs.batch in forbidden");
    assert!(line["why"].as_str().unwrap().contains("check the RBAC permissions"), "{line}");
    ready(&mut running).await;
    appears(&client, &format!("{CORE}/k/pods")).await;
    // Deleting the namespace can delete the Role first, so the Job gets no finalizer despite its short TTL.
    let version = before["metadata"]["resourceVersion"].as_str().unwrap();
    let watch = http::Request::get(format!("{BATCH}/k/jobs?watch=1&timeoutSeconds=2&resourceVersion={version}"));
    let events = client.request_text(watch.body(Vec::new()).unwrap()).await.unwrap();
    assert!(events.contains("ADDED") && !events.contains("cronjob-controller.dev/record-run"), "{events}");
    grant(&client, "forbidden").await;
    appears(&client, &format!("{CORE}/forbidden/pods")).await;
}
