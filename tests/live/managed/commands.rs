//! `adopt`, `release` and `doctor` on both APIs while no controller runs.

use cronjob_controller::jobs::names::MANAGED_BY_US;
use serde_json::{Value, json};

use crate::managed::cluster::{APIS, DEADLINE, LABEL, assert_has, cronjob, group, marks};
use crate::managed::policy;
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::process::run;

const FINALIZER: &str = "cronjob-controller.dev/record-run";
const JITTER: &str = "cronjob-controller.dev/jitter";
const FOREIGN_FINALIZER: &str = "example.com/keep";

#[test]
fn a_change_needs_exactly_one_selection() {
    for line in ["adopt", "release -A", "adopt a --all", "release a -l x", "adopt a -A", "release --selector="] {
        let line = format!("{line} --kubeconfig=/dev/null");
        assert_eq!(run(&line.split(' ').collect::<Vec<_>>()).status.code(), Some(2), "{line}");
    }
}

#[tokio::test]
#[ignore = "needs a control plane"]
async fn the_commands_work_without_a_controller() {
    let plane = ControlPlane::start(Options::without_accounts()).await;
    plane.ctl("create -f config/crd -f deploy/install-managed.yaml");
    plane.ctl("wait --for=condition=Established -f config/crd");
    for api in APIS {
        adopt_and_release_round_trip(&plane, api);
        bad_objects_do_not_stop_the_others(&plane, api);
        release_records_runs_before_it_removes_finalizers(&plane, api);
    }
    doctor_names_missing_permissions(&plane);
    cronjobs_that_would_not_run_are_reported(&plane);
    if plane.minor_version() >= 32 {
        unfinished_jobs_are_not_stranded_silently(&plane);
    }
    if plane.minor_version() >= 36 {
        policy::a_namespace_is_adopted(&plane).await;
    }
}

fn adopt_and_release_round_trip(plane: &ControlPlane, api: &str) {
    let resource = format!("cronjobs.{}", group(api));
    let state = || Value::from_iter(plane.items(&resource).iter().map(marks));
    let mut labelled = cronjob(api, "a", Some(300));
    labelled["metadata"]["labels"] = json!({"team": "shop"});
    labelled["metadata"]["annotations"] =
        json!({JITTER: "5m", "cronjob-controller.dev/history": "", "example.com/x": ""});
    for object in [labelled, cronjob(api, "b", None), cronjob(api, "dormant", Some(0))] {
        plane.send("create", &object);
    }
    let original = state();
    assert_has(&plane.command(1, "adopt --all"), "no controller holds the Lease");
    assert_has(&plane.command(0, "adopt --all --dry-run"), "default/b adopted (dry run)");
    assert_has(&plane.command(0, "adopt --all --dry-run=server"), "default/b adopted (server dry run)");
    assert_eq!(kustomized_marks(plane, api), json!([["true", 0, "300"], ["true", 0, null]]));
    assert_eq!(state(), original);

    let output = plane.command(0, "adopt --force -l team=shop");
    assert_eq!(output, format!("[1/1] cronjob.{} default/a adopted; now in effect: {JITTER}\n", group(api)));
    let output = plane.command(0, "adopt --force -A --all");
    for expected in ["default/a unchanged", "default/b adopted", "default/dormant skipped"] {
        assert_has(&output, expected);
    }
    plane.command(0, "release --all --dry-run=server");
    plane.command(0, "release --all -n kube-system,kube-public");
    assert_eq!(state(), json!([["true", 0, "300"], ["true", 0, null], [null, 0, null]]));
    assert_has(&plane.command(1, "doctor"), "default/dormant is half-adopted");
    assert_has(&plane.command(1, "doctor --before-uninstall"), "default/b is adopted");

    assert_has(&plane.command(0, "release --all"), &format!("the built-in controller ignores {JITTER}, and may"));
    assert_eq!(state(), original);
    assert_has(&plane.command(1, "doctor"), "default/dormant runs only with --cronjob-controller=all");
    assert_has(&plane.command(0, "release a"), "default/a unchanged");
}

/// The marks of the CronJobs `a` and `b` after kustomize has applied the printed patch to their manifests.
fn kustomized_marks(plane: &ControlPlane, api: &str) -> Value {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in [
        ("cronjobs.yaml", plane.ctl(&format!("get cronjobs.{} a b -o yaml", group(api)))),
        ("adopt.yaml", plane.command(0, "adopt a b -o patch")),
        ("kustomization.yaml", "{resources: [cronjobs.yaml], patches: [{path: adopt.yaml}]}".to_owned()),
    ] {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let built = plane.kubectl_ok(&["kustomize", folder.path().to_str().unwrap()]);
    serde_saphyr::from_multiple::<Value>(&built).unwrap().iter().map(marks).collect()
}

fn bad_objects_do_not_stop_the_others(plane: &ControlPlane, api: &str) {
    let resource = format!("cronjobs.{}", group(api));
    assert_has(&plane.command(1, "adopt --force missing a b"), "\"missing\" not found");
    plane.ctl(&format!("annotate --overwrite {resource} a {DEADLINE}=soon"));
    plane.ctl(&format!("label {resource} b {LABEL}=false --overwrite"));
    assert_has(&plane.command(1, "adopt --force --all"), "default/b skipped");
    plane.command(0, "adopt --force b");
    let output = plane.command(1, "release a b");
    assert_has(&output, &format!("default/a: annotation {DEADLINE}: \"soon\""));
    assert_has(&output, "default/b released");
    assert_eq!(marks(&plane.items(&resource)[0]), json!(["true", 0, "soon"]));
    plane.ctl(&format!("delete {resource} --all"));
}

/// A held Job of `owner`, scheduled this many minutes after the Unix epoch.
fn held_job(owner: &Value, minute: i64) -> Value {
    let (api, name) = (&owner["apiVersion"], owner["metadata"]["name"].as_str().unwrap());
    let domain = if api == "batch/v1" { "batch.kubernetes.io" } else { "volcano.sh" };
    let scheduled = chrono::DateTime::from_timestamp(minute * 60, 0).unwrap().to_rfc3339();
    let metadata = json!({
        "name": format!("{name}-{minute}"),
        "annotations": {format!("{domain}/cronjob-scheduled-timestamp"): scheduled},
        "finalizers": [FOREIGN_FINALIZER, FINALIZER],
        "ownerReferences": [
            {"apiVersion": api, "kind": "CronJob", "name": name, "uid": owner["metadata"]["uid"], "controller": true},
        ],
    });
    json!({"apiVersion": api, "kind": "Job", "metadata": metadata, "spec": owner["spec"]["jobTemplate"]["spec"]})
}

/// The state after a controller in `all` mode died between creating Jobs and recording them.
fn release_records_runs_before_it_removes_finalizers(plane: &ControlPlane, api: &str) {
    const ENDED: &str = "1970-01-01T00:02:30Z";
    const FUTURE: i64 = 999_999_999;
    let group = group(api);
    let [owner, gone] = ["owner", "gone"].map(|name| plane.send("create", &cronjob(api, name, None)));
    let mut ownerless = held_job(&gone, 2);
    ownerless["metadata"]["ownerReferences"].take();
    let running = plane.send("create", &held_job(&owner, 1));
    for job in [held_job(&owner, 2), held_job(&owner, FUTURE), held_job(&gone, 1), ownerless] {
        plane.send("create", &job);
    }
    let conditions = ["SuccessCriteriaMet", "Complete"].map(|name| json!({"type": name, "status": "True"}));
    let succeeded = match group {
        "batch" => json!({"startTime": ENDED, "completionTime": ENDED, "conditions": conditions}),
        _ => json!({"state": {"phase": "Completed", "lastTransitionTime": ENDED}}),
    };
    plane.patch_status(&format!("jobs.{group}/owner-2"), &succeeded);
    plane.ctl(&format!("delete --wait=false cronjobs.{group}/gone jobs.{group}/owner-2"));
    let held = || plane.command(1, "doctor").matches("still has the finalizer").count();
    plane.command(0, "release --all --dry-run");
    assert_eq!(held(), 5);

    // This user may remove finalizers but not record runs, so only the orphans may lose theirs.
    plane.ctl(&format!("create role {group} --verb=get,list,patch --resource=cronjobs.{group},jobs.{group}"));
    plane.ctl(&format!("create rolebinding {group} --role={group} --user=editor"));
    let flavor = if group == "batch" { "kubernetes" } else { "volcano" };
    assert_has(&plane.command(1, &format!("release --all --as=editor --api={flavor}")), "cannot record its runs");
    assert_eq!(held(), 3);

    assert_has(&plane.command(0, "release -A --all"), "default/owner runs recorded");
    let status = &plane.items(&format!("cronjobs.{group}"))[0]["status"];
    assert_eq!(status["lastScheduleTime"], "1970-01-01T00:02:00Z");
    assert_eq!(status["lastSuccessfulTime"], ENDED);
    let active: Vec<&Value> = status["active"].as_array().unwrap().iter().map(|entry| &entry["uid"]).collect();
    assert_eq!(active, [&running["metadata"]["uid"]]);
    let jobs = plane.items(&format!("jobs.{group}"));
    assert_eq!(jobs.iter().filter(|job| job["metadata"]["finalizers"] == json!([FOREIGN_FINALIZER])).count(), 5);
    plane.command(0, "doctor -A --before-uninstall");
    plane.ctl(&format!("delete cronjobs.{group} --all"));
}

fn doctor_names_missing_permissions(plane: &ControlPlane) {
    assert_has(&plane.command(1, "doctor --api=volcano"), "permissions: complete in namespace default");
    let other = "doctor -A --service-account=default/other";
    assert_has(&plane.command(1, other), "cronjob-controller is not installed");
    plane.ctl("create serviceaccount other");
    assert_has(&plane.command(1, other), "patch jobs (batch)");
    let suffixed = "doctor --lease=cronjob-controller-system/cronjob-controller.cronjob-controller-system";
    assert_has(&plane.command(1, suffixed), "permissions: complete");
    assert_has(&plane.command(0, "doctor --as=editor"), "warning: cannot check the permissions");
}

fn cronjobs_that_would_not_run_are_reported(plane: &ControlPlane) {
    plane.ctl("delete clusterrolebinding cronjob-controller-calendars");
    assert_has(&plane.command(1, "adopt --force --all -n typo"), "no CronJobs found in namespace typo");
    plane.send("create", &cronjob(APIS[0], "a", None));
    assert_has(&plane.command(1, "adopt a --dry-run --service-account=default/other"), "may not create jobs (batch)");
    plane.ctl(&format!("annotate cronjobs.batch a {JITTER}=soon"));
    assert_has(&plane.command(1, "adopt a --dry-run"), &format!("would not run: {JITTER}: \"soon\""));
    plane.ctl("annotate cronjobs.batch a cronjob-controller.dev/calendar=days");
    let output = plane.command(1, "doctor");
    for expected in ["\"soon\" is not valid", "default/days does not exist", "list configmaps", "a is not adopted"] {
        assert_has(&output, expected);
    }
    // The editor may not create access reviews.
    for line in ["doctor", "adopt a --dry-run", "doctor --as=editor", "adopt a --dry-run --as=editor"] {
        assert_has(&plane.command(1, line), "calendars need the chart value rbac.calendars");
    }
    plane.ctl("create configmap days --from-literal=days=someday");
    plane.ctl("label configmap days cronjob-controller.dev/calendar=true");
    assert_has(&plane.command(1, "doctor"), "someday");
    plane.ctl("delete cronjobs.batch a");
}

fn unfinished_jobs_are_not_stranded_silently(plane: &ControlPlane) {
    let mut spec = cronjob(APIS[0], "", None)["spec"]["jobTemplate"]["spec"].take();
    spec["managedBy"] = MANAGED_BY_US.into();
    plane.create_batch("Job", "unfinished", &spec);
    for line in ["release --all", "release --all --wait=10ms", "doctor", "doctor --before-uninstall"] {
        assert_has(&plane.command(1, line), "error: job.batch default/unfinished is unfinished");
    }
    plane.ctl("delete jobs.batch unfinished");
}
