//! Install, adopt, run, kill the leader, release and uninstall, beside the real built-in controllers.
//!
//! It covers four scheduled times: the built-in controller's, one with a failover, an undisturbed one, and the built-in
//! controller's again. There are no nodes, so the test runs the commands of the chart's Pods as local processes.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

use cronjob_controller::clock::Clock;
use serde_json::{Value, json};
use tokio_util::task::TaskTracker;

use crate::managed::cluster::{NAMESPACE, assert_has, cronjob, marks};
use crate::managed::runs::{Run, Runs};
use crate::support::binaries::find;
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::kubelet::{self, OUTCOME};
use crate::support::process::{KillOnDrop, binary, text};
use crate::support::turns::{self, Load};

const CHART: &str = "deploy/helm/cronjob-controller";
const NAME: &str = "cronjob-controller";
/// The CronJob whose runs wait until the test ends the previous one.
const BLOCKED: &str = "forbid-long";

/// Each concurrency policy with Jobs that are kept, deleted by a history limit of 0 or a TTL of 0, or keep running.
fn fleet() -> Vec<Value> {
    let mut fleet = Vec::new();
    for policy in ["Allow", "Forbid", "Replace"] {
        for kind in ["kept", "limit", "ttl", "long"] {
            let mut object = cronjob("batch/v1", &format!("{}-{kind}", policy.to_lowercase()), Some(600));
            let spec = &mut object["spec"];
            (spec["concurrencyPolicy"], spec["suspend"]) = (policy.into(), true.into());
            match kind {
                "kept" => spec["successfulJobsHistoryLimit"] = 1.into(),
                "limit" => spec["successfulJobsHistoryLimit"] = 0.into(),
                "ttl" => spec["jobTemplate"]["spec"]["ttlSecondsAfterFinished"] = 0.into(),
                _ => spec["jobTemplate"]["spec"]["template"] = pod_template("run"),
            }
            fleet.push(object);
        }
    }
    fleet
}

struct Scenario {
    plane: ControlPlane,
    runs: Runs,
}

impl Scenario {
    fn helm(&self, line: &str) -> Command {
        let mut command = Command::new(find("helm"));
        command.env_clear().env("HOME", self.plane.path("")).env("KUBECONFIG", self.plane.admin_kubeconfig());
        command.args(line.split(' ')).args(["--namespace", NAMESPACE]);
        command
    }

    fn helm_ok(&self, line: &str) -> String {
        let output = self.helm(line).output().unwrap();
        assert!(output.status.success(), "helm {line}: {}", text(&output.stderr));
        text(&output.stdout)
    }

    /// The command of a Pod, with its service account.
    fn container(&self, name: &str, pod: &Value) -> Command {
        let account = pod["serviceAccountName"].as_str().unwrap();
        let mut command = binary();
        command.args(pod["containers"][0]["args"].as_array().unwrap().iter().map(|arg| arg.as_str().unwrap()));
        command.arg("--kubeconfig").arg(self.plane.service_account_kubeconfig(name, NAMESPACE, account));
        command
    }

    fn start_replica(&mut self, name: &str) -> u32 {
        let deployment = self.plane.json(&format!("get deployment/{NAME} -n {NAMESPACE}"));
        let mut command = self.container(name, &deployment["spec"]["template"]["spec"]);
        command.args(["--metrics-bind-address=0", "--health-probe-bind-address=0"]);
        self.plane.spawn(name, command.arg(format!("--leader-elect-resource-namespace={NAMESPACE}")))
    }

    async fn next_leader(&self, log: &str, previous: &str) -> String {
        let holder = || self.plane.ctl(&format!("get leases -n {NAMESPACE} -o jsonpath={{..holderIdentity}}"));
        self.plane.eventually(log, "a new leader", || Some(holder()).filter(|holder| holder != previous)).await
    }

    /// Creates the fleet with the current minute overdue, and returns that minute.
    async fn start_fleet(&self) -> i64 {
        self.plane.send("apply", &json!({"apiVersion": "v1", "kind": "List", "items": fleet()}));
        let names = self.plane.ctl("get cronjobs -o name").trim().replace('\n', " ");
        // Leaves time to adopt before the next scheduled time.
        let early = || Some(Clock::system().wall().timestamp()).filter(|now| now % 60 < 30);
        let minute = self.plane.eventually("leader", "the first half of a minute", early).await / 60;
        let status = json!({"status": {"lastScheduleTime": chrono::DateTime::from_timestamp((minute - 1) * 60, 0)}});
        self.plane.ctl(&format!("patch {names} --subresource=status --type=merge -p {status}"));
        self.plane.ctl(&format!("patch {names} -p {}", json!({"spec": {"suspend": false}})));
        minute
    }

    /// Waits until `count` runs of `minute` have started and the short ones have completed.
    async fn await_runs(&self, minute: i64, count: usize) {
        let counts = |run: &&Run| run.minute == minute && (run.completed || run.cronjob.ends_with("long"));
        let poll = || (self.runs.all().iter().filter(counts).count() >= count).then_some(());
        self.plane.eventually("standby", &format!("{count} runs of minute {minute}"), poll).await;
    }

    async fn finish(&self, cronjob: &str, minute: i64) {
        let line = format!("annotate pods --overwrite -l job-name={cronjob}-{minute} {OUTCOME}=complete");
        self.plane.eventually("standby", &line, || self.plane.ctl(&line).find("annotated")).await;
    }

    /// Runs `helm uninstall` and its hook. Returns whether Helm succeeded, and the hook's errors.
    async fn uninstall(&self) -> (bool, String) {
        let mut helm = KillOnDrop::spawn(&mut self.helm(&format!("uninstall {NAME}")));
        let running = || self.plane.items(&format!("pods -n {NAMESPACE} --field-selector=status.phase=Running")).pop();
        let pod = self.plane.eventually("kube-controller-manager", "the hook's Pod", running).await;
        let output = self.container("hook", &pod["spec"]).output().unwrap();
        let outcome = if output.status.success() { "complete" } else { "fail" };
        let name = pod["metadata"]["name"].as_str().unwrap();
        self.plane.ctl(&format!("annotate pod/{name} -n {NAMESPACE} {OUTCOME}={outcome}"));
        (helm.0.wait().unwrap().success(), text(&output.stderr))
    }

    /// Counts of Warning events, by source and reason.
    fn warnings(&self) -> BTreeMap<String, u64> {
        let mut counts = BTreeMap::new();
        for event in self.plane.items("events --field-selector=type=Warning") {
            let key = format!("{} {}", event["source"]["component"], event["reason"]).replace('"', "");
            *counts.entry(key).or_default() += event["count"].as_u64().unwrap_or(1);
        }
        counts
    }

    fn assert_each_run_started_once(&self, first: i64) {
        let (all, keeps_managed_by) = (self.runs.all(), self.plane.minor_version() >= 32);
        for object in self.plane.items("cronjobs") {
            assert_eq!(marks(&object), json!([null, 600, null]));
            let name = object["metadata"]["name"].as_str().unwrap();
            let runs: Vec<&Run> = all.iter().filter(|run| run.cronjob == name && run.minute <= first + 3).collect();
            let started: Vec<_> = runs.iter().map(|run| (run.minute - first, run.created_by_us)).collect();
            assert_eq!(started, [(0, false), (1, true), (2, name != BLOCKED), (3, false)], "{name}");
            for run in runs {
                assert_eq!(run.managed_by_us, run.created_by_us && keeps_managed_by, "{run:?}");
                assert!(!run.overlapped || name.starts_with("allow"), "{run:?}");
                assert!(run.completed || !run.deleted || name == "replace-long", "{run:?}");
            }
        }
    }
}

fn kill(pid: u32) {
    assert!(Command::new("sh").args(["-c", &format!("kill -KILL {pid}")]).status().unwrap().success());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "needs a control plane"]
async fn no_run_is_lost_or_repeated_from_install_to_uninstall() {
    turns::take(Load::Timed);
    let mut plane = ControlPlane::start(Options::without_accounts()).await;
    let built_in = "cronjob,job,garbagecollector,ttl-after-finished";
    plane.start_controller_manager(built_in, &[]);
    TaskTracker::new().spawn(kubelet::run(plane.client().await));
    let mut it = Scenario { runs: Runs::watch(plane.client().await), plane };
    let size = fleet().len();

    it.helm_ok(&format!("install {NAME} {CHART} --create-namespace -f {CHART}/values-managed.yaml"));
    it.plane.ctl(&format!("label namespace {NAMESPACE} pod-security.kubernetes.io/enforce=restricted"));
    let leader = it.start_replica("leader");
    let holder = it.next_leader("leader", "").await;
    let standby = it.start_replica("standby");
    let first = it.start_fleet().await;
    it.await_runs(first, size).await;
    it.plane.command(0, "adopt --all");
    let before = it.warnings();

    // The leader dies on its first Job, when other runs are not yet started or not yet recorded.
    let first_job = async {
        while !it.runs.all().iter().any(|run| run.created_by_us) {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), first_job).await.expect("a Job from the leader");
    kill(leader);
    it.await_runs(first + 1, size - 1).await;
    it.next_leader("standby", &holder).await;
    it.finish(BLOCKED, first).await;
    it.await_runs(first + 1, size).await;
    assert_has(&it.plane.command(0, "doctor -A"), &format!("{size} of {size} adopted"));

    let (uninstalled, errors) = it.uninstall().await;
    assert!(!uninstalled);
    assert_has(&errors, "default/allow-kept is adopted");
    // The documented way to keep the release after a failed hook.
    assert_has(&it.helm_ok(&format!("status {NAME}")), "STATUS: uninstalling");
    it.helm_ok(&format!("rollback {NAME} 1"));
    assert_has(&it.helm_ok(&format!("status {NAME}")), "STATUS: deployed");
    let after_failover = it.warnings();

    it.await_runs(first + 2, size - 1).await;
    it.plane.command(0, "release -A --all");
    assert_eq!(it.plane.cron_column("list allow-kept", "controller"), json!(["other"]));
    println!("Warning events at adoption: {before:?}");
    println!("after {size} runs with a failover: {after_failover:?}");
    println!("after {} more runs: {:?}", size - 1, it.warnings());
    for (cronjob, minute) in [(BLOCKED, 1), (BLOCKED, 2), ("allow-long", 1), ("allow-long", 2), ("replace-long", 2)] {
        it.finish(cronjob, first + minute).await;
    }
    it.plane.command(0, "release -A --all --wait=2m");
    assert_eq!(it.uninstall().await, (true, String::new()));
    kill(standby);

    it.await_runs(first + 3, size).await;
    it.assert_each_run_started_once(first);
    it.plane.command(0, "doctor -A --before-uninstall");
    let warnings = it.warnings();
    assert!(!warnings.keys().any(|key| key.starts_with("cronjob-controller.dev/")), "{warnings:?}");
}
