//! Other owners of the CronJob. Helm 4 and Flux are server-side apply under their manager's name.

use serde_json::{Value, json};

use super::assert_only_lacks_watchdog;
use super::installed::{PREFIX, adopted, install, task};
use crate::managed::cluster::{APIS, DEADLINE, assert_has, cronjob, group, marks};
use crate::support::controlplane::ControlPlane;
use crate::support::process::text;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a control plane"]
async fn other_owners_are_named_and_get_their_fields_back() {
    let plane = install().await;
    plane.ctl("create -f config/crd");
    plane.ctl("wait --for=condition=Established -f config/crd");
    let _leader = plane.start_leader(&mut plane.controller()).await;
    for api in APIS {
        release_and_resume_end_the_conflict(&plane, api);
    }
    a_manifest_takes_the_marks_over(&plane);
    what_a_replacing_sync_would_undo_is_named(&plane);
    what_flux_would_undo_or_leave_is_named(&plane);
    clients_without_server_side_apply_are_named(&plane).await;
    the_controller_backs_off_from_an_operator(&plane).await;
}

/// The error, if the apply fails.
fn upgrade(plane: &ControlPlane, object: &Value) -> Result<(), String> {
    let file = plane.path("chart.json");
    std::fs::write(&file, object.to_string()).unwrap();
    let output = plane.kubectl(&[
        "apply",
        "--server-side",
        "--field-manager=helm",
        "--validate=false",
        "-f",
        file.to_str().unwrap(),
    ]);
    if output.status.success() { Ok(()) } else { Err(text(&output.stderr)) }
}

fn chart(api: &str, deadline_s: Option<i64>, suspend: bool) -> Value {
    let mut object = cronjob(api, "chart", deadline_s);
    (object["spec"]["schedule"], object["spec"]["suspend"]) = ("0 0 29 2 *".into(), suspend.into());
    object
}

fn release_and_resume_end_the_conflict(plane: &ControlPlane, api: &str) {
    let name = format!("cronjob.{}/chart", group(api));
    upgrade(plane, &chart(api, Some(300), false)).unwrap();
    for line in ["adopt chart --dry-run", "adopt chart", "doctor"] {
        assert_has(&plane.command(0, line), "helm has set spec.startingDeadlineSeconds by server-side apply");
    }
    assert_has(&upgrade(plane, &chart(api, Some(300), false)).unwrap_err(), "conflict");
    assert!(!plane.command(0, "release chart").contains("warning"));
    // Only an owner's apply removes a field.
    upgrade(plane, &chart(api, None, false)).unwrap();
    assert_eq!(marks(&plane.json(&format!("get {name}"))), json!([null, null, null]));

    assert_has(&plane.cron(0, "pause chart"), "helm has set spec.suspend by server-side apply");
    assert_has(&upgrade(plane, &chart(api, None, false)).unwrap_err(), "conflict");
    assert!(!plane.cron(0, "resume chart").contains("warning"));
    upgrade(plane, &chart(api, None, true)).unwrap();
    assert_has(&plane.cron(0, "resume chart"), "helm has set spec.suspend");
    upgrade(plane, &chart(api, None, true)).unwrap();
    assert_eq!(plane.annotation_keys(&name), [] as [String; 0]);
    plane.ctl(&format!("delete {name}"));
}

fn a_manifest_takes_the_marks_over(plane: &ControlPlane) {
    let marked = |deadline: &str| {
        let mut object = adopted(chart(APIS[0], None, false));
        object["metadata"]["annotations"][DEADLINE] = deadline.into();
        object
    };
    upgrade(plane, &chart(APIS[0], Some(300), false)).unwrap();
    plane.command(0, "adopt chart");
    for deadline in ["300", "60"] {
        upgrade(plane, &marked(deadline)).unwrap();
    }
    assert_only_lacks_watchdog(&plane.command(0, "doctor"));
    plane.command(0, "adopt chart");
    upgrade(plane, &chart(APIS[0], Some(30), false)).unwrap();
    assert_eq!(marks(&plane.json("get cronjob.batch/chart")), json!([null, 30, null]));

    upgrade(plane, &marked("60")).unwrap();
    assert_has(&plane.command(0, "release chart"), "adopts it again");
    upgrade(plane, &chart(APIS[0], Some(5), false)).unwrap();
    plane.ctl("delete cronjob.batch/chart");
}

fn what_a_replacing_sync_would_undo_is_named(plane: &ControlPlane) {
    let mut object = task("complete");
    object["metadata"]["annotations"] = json!({"argocd.argoproj.io/tracking-id": "shop:batch/CronJob:default/task"});
    for (sync, manifest, warned) in [
        ("create", object.clone(), [true, true, false, true, false]),
        ("create", adopted(object.clone()), [false, true, false, true, true]),
        ("apply", object, [false; 5]),
    ] {
        plane.send(&format!("{sync} --field-manager=argocd-controller"), &manifest);
        let lines = ["adopt task", "pause task", "resume task", "backfill task --from 3d --dry-run", "release task"];
        for (line, is_warned) in lines.into_iter().zip(warned) {
            let output = plane.cron(0, line);
            let has_warning = output.contains("Replace=true") || output.contains("its manifest in Git");
            assert_eq!(has_warning, is_warned, "{line} after {sync}: {output}");
        }
        plane.ctl("delete cronjob.batch/task");
    }
}

fn what_flux_would_undo_or_leave_is_named(plane: &ControlPlane) {
    let apply = "apply --server-side --field-manager=kustomize-controller -n flux";
    let metadata = json!({"name": "flux", "labels": {"team": "shop"}});
    plane.send(apply, &json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}));
    plane.send(apply, &task("complete"));
    assert!(!plane.command(0, "adopt task -n flux").contains("warning"));
    plane.ctl(&format!("label namespace flux {PREFIX}managed=true"));
    plane.ctl(&format!("annotate -n flux cronjob.batch/task {PREFIX}jitter=1m"));
    let output = plane.command(0, "adopt task -n flux --dry-run");
    for (object, key) in [("namespace flux", "managed"), ("flux/task", "jitter")] {
        assert_has(
            &output,
            &format!("{object}: Flux removes what kubectl has set, so put this into Git: {PREFIX}{key}\n"),
        );
    }
    assert_has(&output, "it stays adopted if you remove the fields");
    plane.ctl("delete -n flux cronjob.batch/task");
}

async fn clients_without_server_side_apply_are_named(plane: &ControlPlane) {
    let mut object = task("complete");
    object["spec"]["startingDeadlineSeconds"] = 300.into();
    let owned = with_owner(object.clone());
    for (command, object, expected) in [
        ("create", &owned, "its owner Backup/db may restore spec.startingDeadlineSeconds"),
        ("create --field-manager=helm", &object, "the next helm upgrade or rollback returns the CronJob"),
        ("create --field-manager=HashiCorp", &object, "kubernetes_manifest"),
        ("apply", &object, "the last applied manifest has another spec.startingDeadlineSeconds"),
    ] {
        plane.ctl("delete cronjob.batch/task --ignore-not-found");
        plane.send(command, object);
        assert_has(&plane.command(0, "adopt task"), expected);
    }
    assert_has(&plane.cron(0, "pause task --until 2h"), "which ignores the pause");
    plane.send("apply", &object);
    assert_has(&plane.await_warning("default", "CronJob", "HalfAdopted").await, "including any pause");
    plane.ctl(&format!("label cronjob.batch/task {PREFIX}managed-"));
    assert_has(&plane.command(0, "doctor"), "is not adopted, and the built-in controller ignores");
    plane.ctl(r#"patch cronjob.batch/task -p {"spec":{"startingDeadlineSeconds":0}}"#);
    plane.ctl(&format!("annotate cronjob.batch/task {DEADLINE}-"));
    assert_has(&plane.command(1, "doctor"), "No controller starts the runs");
}

fn with_owner(mut cronjob: serde_json::Value) -> serde_json::Value {
    cronjob["metadata"]["ownerReferences"] =
        json!([{"apiVersion": "example.com/v1", "kind": "Backup", "name": "db", "uid": "1", "controller": true}]);
    cronjob
}

async fn the_controller_backs_off_from_an_operator(plane: &ControlPlane) {
    plane.create_in("operator", &with_owner(adopted(task("complete"))));
    plane.cron(0, "trigger task -n operator --wait");
    let mut resets = 0;
    let reset_until_warned = || {
        if !plane.annotation_keys("cronjob.batch/task -n operator").is_empty() {
            resets += 1;
            plane.ctl(&format!("annotate -n operator cronjob.batch/task {PREFIX}history-"));
        }
        !plane.items("events -n operator --field-selector=reason=HistoryNotStored").is_empty()
    };
    plane.until("a Warning", reset_until_warned).await;
    plane.make_due("operator");
    plane.await_items("jobs.batch -n operator --field-selector=status.successful=1", 2).await;
    assert_eq!((resets, plane.stored_runs("operator")), (3, Vec::new()));
}
