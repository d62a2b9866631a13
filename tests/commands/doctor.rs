//! What `doctor` says about Pods and Jobs that a controller has lost hold of.

use chrono::TimeDelta;
use cronjob_controller::clock::Clock;
use cronjob_controller::jobs::names::MANAGED_BY_US;
use cronjob_controller::model::{TRACKING_FINALIZER, WallTime};
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use cronjob_controller::sandbox::resources::find;
use http::Method;
use serde_json::{Value, json};

use crate::dashboard::cluster::{Cluster, job_spec};
use crate::support::process::{binary, text};

/// Standard output and standard error of a command in the namespace `bulk`.
fn output(cluster: &Cluster, arguments: &[&str]) -> String {
    let mut command = binary();
    command.args(arguments).args(["-n", "bulk", "--kubeconfig"]).arg(cluster.kubeconfig.path());
    let output = command.output().unwrap();
    text(&output.stdout) + &text(&output.stderr)
}

async fn add_job(cluster: &Cluster, name: &str, patch: Value) -> Value {
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": job_spec()});
    cluster.create("bulk", "jobs", job, patch).await
}

/// A tracked Pod without labels, which has succeeded at `ended` or else runs.
async fn add_pod(cluster: &Cluster, name: &str, job: &Value, ended: Option<WallTime>) {
    let (job_name, uid) = (&job["metadata"]["name"], &job["metadata"]["uid"]);
    let owner = json!({"apiVersion": "batch/v1", "kind": "Job", "name": job_name, "uid": uid, "controller": true});
    let metadata = json!({"name": name, "finalizers": [TRACKING_FINALIZER], "ownerReferences": [owner]});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": job_spec()["template"]["spec"]});
    let mut pod = cluster.send(Method::POST, "/api/v1/namespaces/bulk/pods", pod).await;
    pod["metadata"]["creationTimestamp"] = json!(cluster.due);
    if ended.is_some() {
        let container = json!({"name": "work", "state": {"terminated": {"exitCode": 0, "finishedAt": ended}}});
        pod["status"] = json!({"phase": "Succeeded", "containerStatuses": [container]});
    }
    assert!(cluster.sandbox.store_unvalidated(find("", "v1", "pods").unwrap(), &pod));
}

#[tokio::test(flavor = "multi_thread")]
async fn every_pod_that_has_kept_the_finalizer_for_two_minutes_is_named() {
    let cluster = Cluster::start().await;
    let complete = json!({"completionTime": cluster.due, "conditions": [{"type": "Complete", "status": "True"}]});
    let ours = add_job(&cluster, "ours", json!({"spec": {"managedBy": MANAGED_BY_US}, "status": complete})).await;
    let unmarked = add_job(&cluster, "unmarked", json!({})).await;
    let foreign = add_job(&cluster, "foreign", json!({"spec": {"managedBy": "example.com/other"}})).await;
    let gone = json!({"metadata": {"name": "gone", "uid": "1"}});
    let now = Clock::system().wall();
    let long_ago = Some(now - TimeDelta::minutes(2));
    for (name, job, ended) in [
        ("of-finished", &ours, long_ago),
        ("of-unmarked", &unmarked, long_ago),
        ("without-job", &gone, long_ago),
        ("of-foreign", &foreign, long_ago),
        ("recent", &unmarked, Some(now)),
        ("running", &unmarked, None),
    ] {
        add_pod(&cluster, name, job, ended).await;
    }
    let findings = output(&cluster, &["doctor"]);
    let held = findings.lines().filter(|line| line.contains(TRACKING_FINALIZER));
    let names: Vec<&str> = held.filter_map(|line| line.split("pod bulk/").nth(1)?.split([' ', ',']).next()).collect();
    assert_eq!(names, ["of-finished", "of-unmarked", "without-job"], "{findings}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scheduled_job_that_the_status_lacks_is_named() {
    let cluster = Cluster::start().await;
    let (now, minute) = (Clock::system().wall(), cluster.due.timestamp() / 60);
    for (name, job_name, created, is_listed) in [
        ("lost", format!("lost-{minute}"), cluster.due, false),
        ("lost-allow", format!("lost-allow-{minute}"), cluster.due, false),
        ("listed", format!("listed-{minute}"), cluster.due, true),
        ("new", format!("new-{minute}"), now + TimeDelta::minutes(5), false),
        ("manual", "manual-by-hand".to_owned(), cluster.due, false),
    ] {
        let policy = if name == "lost-allow" { "Allow" } else { "Forbid" };
        let mut cronjob = cluster.add("bulk", name, json!({"spec": {"concurrencyPolicy": policy}})).await;
        let uid = &cronjob["metadata"]["uid"];
        let owner = json!({"apiVersion": "batch/v1", "kind": "CronJob", "name": name, "uid": uid, "controller": true});
        let scheduled =
            (name != "manual").then(|| json!({"batch.kubernetes.io/cronjob-scheduled-timestamp": cluster.due}));
        let metadata = json!({"creationTimestamp": created, "ownerReferences": [owner], "annotations": scheduled});
        let job = add_job(&cluster, &job_name, json!({"metadata": metadata})).await;
        if is_listed {
            cronjob["status"]["active"] =
                json!([{"namespace": "bulk", "name": job_name, "uid": job["metadata"]["uid"]}]);
            assert!(cluster.sandbox.store_unvalidated(find("batch", "v1", "cronjobs").unwrap(), &cronjob));
        }
        let sentence = format!("status.active lacks the unfinished Job {job_name}");
        for findings in [output(&cluster, &["doctor"]), output(&cluster, &["explain", name])] {
            assert_eq!(findings.contains(&sentence), name.starts_with("lost"), "{findings}");
            assert_eq!(
                findings.contains(&format!("{sentence}. The next run can overlap")),
                name == "lost",
                "{findings}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hanging_webhook_is_reported_once_and_gets_no_more_dry_runs() {
    let cluster = Cluster::start().await;
    let adopted = json!({"metadata": {"labels": {"cronjob-controller.dev/managed": "true"}}, "spec": {"startingDeadlineSeconds": 0}});
    for number in 0..12 {
        cluster.add("bulk", &format!("c{number}"), adopted.clone()).await;
    }
    let hang = Fault::new(Action::Delay(std::time::Duration::from_secs(60)));
    cluster.sandbox.faults().install(hang.on(Verb::Create).resource("batch", "jobs"));
    let findings = output(&cluster, &["doctor", "--request-timeout=3s"]);
    let warnings = Vec::from_iter(findings.lines().filter(|line| line.contains("no response")));
    assert!(matches!(warnings[..], [line] if line.contains("admission in namespace bulk")), "{findings}");
    assert!((1..=4).contains(&cluster.sandbox.faults().hits()), "{findings}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upstream_that_its_owner_leaves_without_a_history_is_named() {
    let cluster = Cluster::start().await;
    let owner = json!({"apiVersion": "example.com/v1", "kind": "Backup", "name": "b", "uid": "u", "controller": true});
    for (upstream, labels) in [("owned", json!({})), ("labelled", json!({"cronjob-controller.dev/observed": "true"}))] {
        cluster.add("bulk", upstream, json!({"metadata": {"ownerReferences": [owner], "labels": labels}})).await;
        let metadata = json!({
            "labels": {"cronjob-controller.dev/managed": "true"}, "annotations": {"cronjob-controller.dev/after": upstream},
        });
        let adopted = json!({"metadata": metadata, "spec": {"startingDeadlineSeconds": 0}});
        cluster.add("bulk", &format!("after-{upstream}"), adopted).await;
    }
    let findings = output(&cluster, &["doctor"]);
    assert!(
        findings.contains("bulk/owned, which has an owner") && !findings.contains("bulk/labelled, which"),
        "{findings}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_installation_is_one_finding() {
    let findings = output(&Cluster::start().await, &["doctor"]);
    assert!(findings.contains("cronjob-controller is not installed") && !findings.contains("permission"), "{findings}");
}

/// Creates the default Lease, whose `holder` has led since `cluster.due`.
async fn add_lease(cluster: &Cluster, holder: &str) {
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "cronjob-controller-system"}});
    cluster.send(Method::POST, "/api/v1/namespaces", namespace).await;
    let since = cluster.due.format("%Y-%m-%dT%H:%M:%S%.6fZ").to_string();
    let spec =
        json!({"holderIdentity": holder, "acquireTime": since, "renewTime": since, "leaseDurationSeconds": 86400});
    let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": "cronjob-controller"}, "spec": spec});
    cluster.send(Method::POST, "/apis/coordination.k8s.io/v1/namespaces/cronjob-controller-system/leases", lease).await;
}

fn owned_by(cronjob: &Value) -> Value {
    let (name, uid) = (&cronjob["metadata"]["name"], &cronjob["metadata"]["uid"]);
    json!([{"apiVersion": "batch/v1", "kind": "CronJob", "name": name, "uid": uid, "controller": true}])
}

#[tokio::test(flavor = "multi_thread")]
async fn before_an_uninstall_a_hand_back_is_advised_only_without_a_leader() {
    for (holder, advice) in [("a", "release --wait=1h task -n bulk"), ("", "--hand-back-jobs task -n bulk")] {
        let cluster = Cluster::start().await;
        add_lease(&cluster, holder).await;
        let metadata = json!({"ownerReferences": owned_by(&cluster.add("bulk", "task", json!({})).await)});
        add_job(&cluster, "task-1", json!({"metadata": metadata, "spec": {"managedBy": MANAGED_BY_US}})).await;
        let findings = output(&cluster, &["doctor", "--before-uninstall"]);
        assert!(findings.contains(advice), "{findings}");
    }
}

/// What `doctor` and `pause --until` can see of who runs a CronJob. The leader's term has begun at minute 0.
#[derive(Clone, Copy, Debug)]
struct Evidence {
    is_history_marked: bool,
    history_written_minute: i64,
    /// The minute and the creator of each scheduled Job.
    jobs: &'static [(i64, &'static str)],
}

const BUILT_IN: &str = "kube-controller-manager";
const OURS: &str = "cronjob-controller";

impl Evidence {
    async fn store(self, cluster: &Cluster) {
        let at = |minute| cluster.due + TimeDelta::minutes(minute);
        let mut cronjob = cluster.add("bulk", "task", json!({})).await;
        let history = json!({"v": 1, "uid": cronjob["metadata"]["uid"], "marked": self.is_history_marked, "runs": []});
        cronjob["metadata"]["annotations"] = json!({"cronjob-controller.dev/history": history.to_string()});
        let fields = json!({"f:metadata": {"f:annotations": {"f:cronjob-controller.dev/history": {}}}});
        cronjob["metadata"]["managedFields"] = json!([
            {"manager": OURS, "subresource": "status", "time": at(self.history_written_minute), "fieldsV1": fields},
        ]);
        assert!(cluster.sandbox.store_unvalidated(find("batch", "v1", "cronjobs").unwrap(), &cronjob));
        for (minute, creator) in self.jobs {
            let managers = json!([
                {"manager": creator, "fieldsV1": {"f:spec": {}}},
                {"manager": BUILT_IN, "subresource": "status", "fieldsV1": {"f:status": {}}},
            ]);
            let metadata = json!({"creationTimestamp": at(*minute), "ownerReferences": owned_by(&cronjob),
                "annotations": {"batch.kubernetes.io/cronjob-scheduled-timestamp": at(*minute)}, "managedFields": managers});
            add_job(cluster, &format!("task-{}", at(*minute).timestamp() / 60), json!({"metadata": metadata})).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_cronjob_controller_is_named_only_with_evidence_from_this_term() {
    let fault = Evidence { is_history_marked: false, history_written_minute: 1, jobs: &[(1, OURS), (2, BUILT_IN)] };
    for (evidence, holder, is_named) in [
        (fault, "a", true),
        (Evidence { jobs: &[(2, "k3s")], ..fault }, "a", true),
        (Evidence { jobs: &[(2, "kubelite")], ..fault }, "a", true),
        (Evidence { jobs: &[(2, "kubectl-create")], ..fault }, "a", false),
        (fault, "", false),
        (fault, "a_observer", false),
        (Evidence { is_history_marked: true, ..fault }, "a", false),
        (Evidence { history_written_minute: -1, ..fault }, "a", false),
        (Evidence { jobs: &[(1, BUILT_IN), (2, OURS)], ..fault }, "a", false),
        (Evidence { jobs: &[(-1, BUILT_IN)], ..fault }, "a", false),
        (Evidence { jobs: &[], ..fault }, "a", false),
    ] {
        let cluster = Cluster::start().await;
        add_lease(&cluster, holder).await;
        evidence.store(&cluster).await;
        let created = (cluster.due + TimeDelta::minutes(2)).format("at %FT%TZ").to_string();
        for command in [&["doctor"][..], &["pause", "task", "--until=1h", "--dry-run"]] {
            let findings = output(&cluster, command);
            let warning = findings.lines().find(|line| line.contains("kube-controller-manager created its Job"));
            assert_eq!(warning.is_some(), is_named, "{evidence:?} under {holder:?}: {findings}");
            let parts = [&created, "turned off since", "values-managed.yaml", "observe=all", "adopt task -n bulk"];
            assert!(warning.is_none_or(|warning| parts.iter().all(|part| warning.contains(part))), "{findings}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_warning_about_a_second_controller_says_to_keep_the_new_values() {
    let cluster = Cluster::start().await;
    add_lease(&cluster, "a").await;
    Evidence { is_history_marked: false, history_written_minute: 1, jobs: &[(2, BUILT_IN)] }.store(&cluster).await;
    let findings = output(&cluster, &["doctor"]);
    assert!(findings.contains("into your values file, or the next upgrade undoes them"), "{findings}");
    assert!(findings.contains("Under a GitOps tool, change the values in Git instead"), "{findings}");
}
