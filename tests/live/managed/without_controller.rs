//! `kubectl cron` on a cluster that has only the built-in controllers.

use serde_json::{Value, json};
use tokio_util::task::TaskTracker;

use crate::managed::cluster::{APIS, assert_has};
use crate::managed::plugin::{PLUGIN, daily, minutes_from_now, verdict};
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::kubelet;
use crate::support::process::text;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn the_plugin_works_beside_the_built_in_controllers() {
    let mut plane = ControlPlane::start(Options::without_accounts()).await;
    TaskTracker::new().spawn(kubelet::run(plane.client().await));
    plane.ctl("create -f config/crd");
    plane.ctl("wait --for=condition=Established -f config/crd");
    plane.create_full_namespace();
    let due = minutes_from_now(-60);
    for outcome in ["complete", "fail", "run"] {
        let mut object = daily(APIS[0], outcome, due);
        object["metadata"]["labels"] = json!({"ends": (outcome != "run").to_string()});
        object["spec"]["concurrencyPolicy"] = "Forbid".into();
        object["spec"]["jobTemplate"]["spec"] = json!({"backoffLimit": 0, "template": pod_template(outcome)});
        plane.create_due("default", &object, due, 1);
    }
    plane.create_due("full", &daily(APIS[0], "backup", due), due, 1);
    assert_eq!(verdict(&plane.cron_json("explain backup -A")["run"]), json!(["Waiting", null, "inferred"]));
    a_run_that_is_still_due_is_not_set_off(&plane);
    plane.start_controller_manager("cronjob,job", &[]);
    let has_settled = || {
        plane.cron_column("list", "health") == json!(["Healthy", "Failing", "Healthy"])
            && plane.cron_column("list", "lastSuccessfulTime")[0].is_string()
            && plane.cron_column("list", "active") == json!([0, 0, 1])
            && verdict(&plane.cron_json("explain backup -A")["run"]) == json!(["Waiting", "CreateFailed", "event"])
    };
    plane.eventually("kube-controller-manager", "the runs", || has_settled().then_some(())).await;
    let explanation = plane.cron(0, "explain fail");
    assert_has(&explanation, "backoff limit");
    assert_has(&explanation, "no run history");
    assert_has(
        &plane.cron(0, "explain fail --as=a;b --as-group=system:masters"),
        "trigger fail -n default --as='a;b' --as-group=",
    );

    reading_needs_only_the_cronjobs(&plane);
    commands_that_need_our_controller_say_so(&plane);
    trigger_and_pause_need_no_controller(&plane);
    concurrent_triggers_start_one_job_that_outlasts_its_ttl(&plane);
    assumed_policies_and_open_requests_are_mentioned(&plane);
    output_follows_kubectl(&plane);
    kubectl_completes_commands_flags_and_names(&plane);
}

fn reading_needs_only_the_cronjobs(plane: &ControlPlane) {
    assert_has(&plane.cron(1, "list --as=jo"), "cannot list resource \"cronjobs\"");
    plane.ctl("create role view --verb=get,list --resource=cronjobs.batch");
    plane.ctl("create rolebinding view --role=view --user=jo");
    while !plane.kubectl(&["auth", "can-i", "list", "cronjobs.batch", "--as=jo"]).status.success() {}
    assert_has(&plane.cron(0, "list --as=jo -o wide"), "continuing without Jobs");
    assert_eq!(verdict(&plane.cron_json("explain complete --as=jo")["run"]), json!(["Succeeded", null, "inferred"]));
    assert_eq!(plane.cron_column("list --as=jo", "health"), json!(["Healthy", "Unknown", "Healthy"]));
    assert_has(&plane.cron(0, "history complete --as=jo"), "Events could not be read");
    assert_has(&plane.cron(1, "pause complete --as=jo"), "cannot patch resource");
}

/// Returns whether the command wrote to the CronJob `complete` before it gave up.
fn refuses(plane: &ControlPlane, line: &str) -> bool {
    let version = || plane.json("get cronjob.batch/complete")["metadata"]["resourceVersion"].take();
    let before = version();
    assert_has(&plane.cron(1, line), "this needs cronjob-controller");
    assert_eq!(plane.annotation_keys("cronjob.batch/complete"), [""; 0]);
    version() != before
}

/// As if our controller ran other CronJobs.
fn with_our_lease(plane: &ControlPlane, check: impl FnOnce()) {
    let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "any"}, "spec": {"holderIdentity": "a"}});
    plane.send("create --field-manager=cronjob-controller", &lease);
    check();
    plane.ctl("delete lease any");
}

/// After an edit of the schedule, any write would make the built-in controller start such a run.
fn a_run_that_is_still_due_is_not_set_off(plane: &ControlPlane) {
    with_our_lease(plane, || assert!(!refuses(plane, "pause complete --until 2d")));
    assert_has(&plane.cron(1, "trigger complete"), "is still due");
    assert_has(&plane.cron(0, "explain complete"), "If the schedule was edited");
}

fn commands_that_need_our_controller_say_so(plane: &ControlPlane) {
    for line in
        ["pause complete --until 2d", "backfill complete --from 2d", "backfill complete --failed", "dismiss complete"]
    {
        assert!(!refuses(plane, line));
        with_our_lease(plane, || assert!(refuses(plane, line)));
    }
}

fn concurrent_triggers_start_one_job_that_outlasts_its_ttl(plane: &ControlPlane) {
    let mut object = daily(APIS[0], "once", minutes_from_now(-60));
    object["spec"]["concurrencyPolicy"] = "Forbid".into();
    object["spec"]["jobTemplate"]["spec"] = json!({"ttlSecondsAfterFinished": 0, "template": pod_template("run")});
    plane.send("create -n kube-public", &object);
    let start =
        |()| plane.kubectl_with_plugin().args("cron trigger once -n kube-public --direct".split(' ')).spawn().unwrap();
    let mut succeeded = [(); 3].map(start).map(|mut command| command.wait().unwrap().success());
    succeeded.sort();
    assert_eq!(succeeded, [false, false, true]);
    assert_eq!(plane.ctl("get jobs.batch -n kube-public -o jsonpath={.items[*].spec.ttlSecondsAfterFinished}"), "3600");
}

fn trigger_and_pause_need_no_controller(plane: &ControlPlane) {
    assert_has(&plane.cron(1, "trigger run"), "--force starts one anyway");
    assert_has(&plane.cron(1, "trigger complete --env 1=2"), "not a valid name");
    plane.cron(0, "trigger complete --dry-run=server");
    assert_eq!(plane.items("jobs.batch").len(), 3);
    assert_has(&plane.cron(0, "trigger complete --wait"), "Succeeded");
    assert_has(&plane.cron(1, "trigger run --force --wait --timeout 1s"), "not finished");
    assert_has(&plane.cron(0, "pause -l ends=true"), "default/fail suspended");
    assert_eq!(plane.cron_column("list", "health"), json!(["Suspended", "Suspended", "Healthy"]));
    assert_has(&plane.cron(0, "resume --all"), "default/run is not paused");
    assert_eq!(plane.cron_column("list", "health"), json!(["Healthy", "Failing", "Healthy"]));
}

fn assumed_policies_and_open_requests_are_mentioned(plane: &ControlPlane) {
    let mut object = daily(APIS[0], "new", minutes_from_now(-60));
    object["metadata"]["annotations"] =
        json!({"cronjob-controller.dev/jitter": "1m", "cronjob-controller.dev/run.a": "now"});
    plane.send("create -n kube-public", &object);
    let list = plane.cron(0, "list new -n kube-public --within 1h");
    assert_has(&list, "kube-public/new: policy annotations are assumed to apply");
    assert_has(&list, "kube-public/new: a backfill or manual run is open");
    let paused = plane.cron(0, "pause new -n kube-public");
    plane.ctl(paused.split_once("To stop it: kubectl ").unwrap().1.trim());
    let left = plane.annotation_keys("cronjob.batch/new -n kube-public");
    assert_eq!(left, ["cronjob-controller.dev/jitter", "cronjob-controller.dev/suspend-note"]);
}

fn output_follows_kubectl(plane: &ControlPlane) {
    let mut object = daily(APIS[1], "odd", minutes_from_now(0));
    object["spec"]["schedule"] = "\x1b[2J\n\t*".into();
    plane.send("create -n full", &object);
    let list = |variables: &[&str]| {
        let mut command = plane.kubectl_with_plugin();
        command.args(["cron", "-n", "full", "list", "odd", "-owide"]).envs(variables.iter().map(|name| (name, "1")));
        text(&command.output().unwrap().stdout)
    };
    assert_has(&list(&[]), r"\u001b[2J\n\t*");
    assert_eq!((list(&[]).lines().count(), list(&[]).matches('\x1b').count()), (2, 0));
    assert_eq!(
        list(&["CLICOLOR_FORCE"]).replace("\x1b[31mInvalid\x1b[0m", "INVALID"),
        list(&[]).replace("Invalid", "INVALID")
    );
    assert_eq!(list(&["CLICOLOR_FORCE", "NO_COLOR"]), list(&[]));
    assert_eq!(plane.cron(0, "list odd -n full -o name"), "cronjob.batch.volcano.sh/odd\n");
    let yaml: Value = serde_saphyr::from_str(&plane.command(0, "list odd -n full -o yaml")).unwrap();
    assert_eq!(yaml, plane.cron_json("list odd -n full"));
}

fn kubectl_completes_commands_flags_and_names(plane: &ControlPlane) {
    std::os::unix::fs::symlink(PLUGIN, plane.path("kubectl_complete-cron")).unwrap();
    for (line, expected) in [
        ("expl", "explain"),
        ("pause --unt", "--until"),
        ("list -o y", "yaml"),
        ("list -n fu", "full"),
        ("explain -n full ", "backup\nodd"),
        ("backfill --wait c", "complete"),
    ] {
        let output = plane.kubectl_with_plugin().args(["__complete", "cron"]).args(line.split(' ')).output().unwrap();
        assert_eq!(text(&output.stdout), format!("{expected}\n:4\n"), "{line}");
    }
}
