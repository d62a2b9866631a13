//! What `resume` warns of.

use axum::Router;
use axum::extract::{Request, State};
use axum::response::Response;
use cronjob_controller::sandbox::server;
use http::Method;
use http_body_util::BodyExt;
use kube::client::Body;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_util::task::TaskTracker;

use super::{
    HELM_RELEASE, KUSTOMIZATION, UPDATING_HELM_RELEASE, adopted_task, assert_warns, plane_with_controller, recreate,
};
use crate::dashboard::served::assert_shows;
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::request::request;

const PAUSE_UNTIL: &str = "cronjob-controller.dev/pause-until";
const FUTURE: &str = "2099-01-01T00:00:00Z";
const TERRAFORM: &str = "create --field-manager=HashiCorp";
const OPERATOR: &str = "create --field-manager=backup-operator";
const REPLACING_ARGO_CD: &str = "create --field-manager=argocd-controller";

/// The kubectl command that plays each tool, and how a warning names the tool.
const TOOLS: [(&str, &str); 9] = [
    (KUSTOMIZATION, "a Kustomization sets"),
    (HELM_RELEASE, "upgrade of the HelmRelease"),
    (UPDATING_HELM_RELEASE, "upgrade of the HelmRelease"),
    ("create --field-manager=helm", "the next helm upgrade"),
    ("apply --server-side --field-manager=helm", "helm has set"),
    ("apply", "the last applied manifest"),
    (REPLACING_ARGO_CD, "Replace=true"),
    (TERRAFORM, "Terraform restores"),
    (OPERATOR, "its owner Backup/db"),
];

/// The adopted CronJob as `tool` creates it.
fn manifest_of(tool: &str) -> Value {
    let mut object = adopted_task();
    let metadata = &mut object["metadata"];
    if tool == OPERATOR {
        metadata["ownerReferences"] =
            json!([{"apiVersion": "example.com/v1", "kind": "Backup", "name": "db", "uid": "1", "controller": true}]);
    } else if tool == REPLACING_ARGO_CD {
        metadata["annotations"]["argocd.argoproj.io/tracking-id"] = "shop:batch/CronJob:default/task".into();
    }
    object
}

fn paused_manifest_of(tool: &str, until: &str) -> Value {
    let mut object = manifest_of(tool);
    object["metadata"]["annotations"][PAUSE_UNTIL] = until.into();
    object
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn the_tool_that_restores_a_pause_until_is_named_unless_the_time_has_passed() {
    let plane = plane_with_controller().await;
    for (tool, warning) in TOOLS {
        recreate(&plane, tool, &paused_manifest_of(tool, FUTURE));
        assert_warns(&plane, "resume task", &[warning]);
        let annotations = &plane.json("get cronjob task")["metadata"]["annotations"];
        for key in [PAUSE_UNTIL, "cronjob-controller.dev/previous-managers"] {
            assert!(annotations[key].is_null(), "{tool}: {annotations}");
        }
    }

    // The manifest still has its pause after a command has taken the field over.
    recreate(&plane, KUSTOMIZATION, &paused_manifest_of(KUSTOMIZATION, FUTURE));
    assert_warns(&plane, "pause task --until 2h", &["Flux changes the pause"]);
    assert_warns(&plane, "resume task", &["pause-until, so at its next interval Flux pauses it again"]);

    recreate(&plane, KUSTOMIZATION, &paused_manifest_of(KUSTOMIZATION, "2020-01-01T00:00:00Z"));
    assert_warns(&plane, "resume task", &[]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn a_pause_until_that_a_user_has_set_ends_without_a_warning() {
    let plane = plane_with_controller().await;
    for (tool, _) in TOOLS {
        recreate(&plane, tool, &manifest_of(tool));
        plane.command(0, "pause task --until 2h");
        assert_warns(&plane, "resume task", &[]);
        plane.ctl(&format!("annotate cronjob task {PAUSE_UNTIL}={FUTURE}"));
        assert_warns(&plane, "resume task", &[]);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn the_end_of_a_freeze_returns_a_lengthened_pause_to_its_tool() {
    const HELM: &str = "apply --server-side --field-manager=helm";
    let plane = plane_with_controller().await;
    recreate(&plane, HELM, &paused_manifest_of(HELM, FUTURE));
    plane.command(0, "pause --all --until 2099-06-01");
    assert_warns(&plane, "resume --all", &["left paused: 1 CronJob"]);
    assert_eq!(plane.json("get cronjob task")["metadata"]["annotations"][PAUSE_UNTIL], FUTURE);
    // This conflicts unless Helm owns the annotation again.
    plane.send(HELM, &paused_manifest_of(HELM, "2099-02-01T00:00:00Z"));
}

/// A proxy for the API server that plays a fast CronJob controller. After each patch, and before the response, it
/// records the run for `due` as started.
async fn start_run_after_patch(State((client, due)): State<(kube::Client, String)>, incoming: Request) -> Response {
    let (parts, body) = incoming.into_parts();
    let is_patch = parts.method == Method::PATCH;
    let body = Body::from(body.collect().await.unwrap().to_bytes());
    let (mut response, body) = client.send(Request::from_parts(parts, body)).await.unwrap().into_parts();
    let body = body.collect_bytes().await.unwrap();
    // The API server sends a large object in chunks, and this proxy sends it whole.
    response.headers.remove(axum::http::header::TRANSFER_ENCODING);
    if is_patch {
        let path = "/apis/batch/v1/namespaces/default/cronjobs/task/status";
        request(&client, Method::PATCH, path, &json!({"status": {"lastScheduleTime": due}})).await.unwrap();
    }
    Response::from_parts(response, body.into())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn the_due_run_is_named_even_if_the_controller_starts_it_at_once() {
    let plane = ControlPlane::start(Options::default()).await;
    let (_, due) = plane.create_overdue_cronjob("task");
    plane.command(0, "pause task");

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let kubeconfig = plane.path("proxy.kubeconfig");
    std::fs::write(&kubeconfig, server::kubeconfig(listener.local_addr().unwrap())).unwrap();
    let proxy = Router::new().fallback(start_run_after_patch).with_state((plane.client().await, due));
    TaskTracker::new().spawn(async move { axum::serve(listener, proxy).await });

    let output = plane.command(0, &format!("resume task --kubeconfig {}", kubeconfig.display()));
    assert_shows(&output, &["task resumed", "is still due and starts now"]);
}
