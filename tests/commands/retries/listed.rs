//! What `list` says about the failed attempts of an active Job, on a cluster without the controller.

use cronjob_controller::clock::Clock;
use cronjob_controller::model::job_name;

use super::*;

const VOLCANO: &str = "batch.volcano.sh/v1alpha1";

/// The CronJob `task`, with a Job whose only Pod is `p`.
struct Task {
    cluster: Cluster,
    job: Value,
}

impl Task {
    /// Its Job has no ready Pod.
    async fn of_kubernetes() -> Self {
        let cluster = Cluster::start().await;
        let mut job = active_job(&cluster).await;
        job["status"]["active"] = 1.into();
        job["spec"]["template"]["spec"]["containers"] = containers_of_template();
        let task = Self { cluster, job };
        task.store(&task.job);
        task
    }

    /// Its Job is `Running`.
    async fn of_volcano() -> Self {
        let cluster = Cluster::start().await;
        let template = json!({"spec": {"containers": containers_of_template()}});
        let spec = json!({"tasks": [{"name": "main", "replicas": 1, "template": template}]});
        let schedule = cluster.due.format("%-M %-H * * *").to_string();
        let cronjob = json!({"apiVersion": VOLCANO, "kind": "CronJob", "metadata": {"name": "task"},
            "spec": {"schedule": schedule, "jobTemplate": {"spec": spec}}});
        let cronjob = cluster.send(Method::POST, &format!("/apis/{VOLCANO}/namespaces/shop/cronjobs"), cronjob).await;
        let metadata = json!({"name": job_name("task", cluster.due), "ownerReferences": [owner(&cronjob)],
            "annotations": {"volcano.sh/cronjob-scheduled-timestamp": cluster.due}});
        let job = json!({"apiVersion": VOLCANO, "kind": "Job", "metadata": metadata, "spec": spec});
        let mut job = cluster.send(Method::POST, &format!("/apis/{VOLCANO}/namespaces/shop/jobs"), job).await;
        job["metadata"]["creationTimestamp"] = json!(cluster.due);
        job["status"] = json!({"state": {"phase": "Running"}, "running": 1});
        let task = Self { cluster, job };
        task.store(&task.job);
        task
    }

    fn store(&self, object: &Value) {
        let api_version = object["apiVersion"].as_str().unwrap();
        let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
        let plural = object["kind"].as_str().unwrap().to_lowercase() + "s";
        assert!(self.cluster.sandbox.store_unvalidated(resources::find(group, version, &plural).unwrap(), object));
    }

    /// The columns HEALTH and CAUSE, if the Pod has this restart policy, phase and containers.
    async fn listed(&self, policy: &str, phase: &str, containers: &[Value]) -> (String, String) {
        let mut pod = self.cluster.put_pod(&self.job, "p", json!({})).await;
        pod["metadata"]["labels"]["volcano.sh/job-name"] = self.job["metadata"]["name"].clone();
        pod["spec"] = json!({"restartPolicy": policy, "containers": containers_of_template()});
        pod["status"] = json!({"phase": phase, "containerStatuses": containers});
        self.store(&pod);
        let (table, _) = self.cluster.run("list task", 0);
        let [header, row] = Vec::from_iter(table.lines())[..] else { panic!("{table}") };
        let from = |column: &str| header.find(column).map_or("", |start| &row[start..]);
        (from("HEALTH").split(' ').next().unwrap().to_owned(), from("CAUSE").to_owned())
    }

    async fn assert_lists(&self, policy: &str, phase: &str, containers: &[Value], expected: (&str, &str)) {
        let (health, cause) = self.listed(policy, phase, containers).await;
        assert_eq!((&*health, &*cause), expected, "{policy} {phase} {containers:?}");
    }
}

fn containers_of_template() -> Value {
    json!([{"name": "work", "image": "i"}, {"name": "upload", "image": "i"}])
}

fn owner(object: &Value) -> Value {
    json!({"apiVersion": object["apiVersion"], "kind": object["kind"], "name": object["metadata"]["name"],
        "uid": object["metadata"]["uid"], "controller": true})
}

fn minutes_ago(minutes: i64) -> Value {
    json!(Clock::system().wall() - TimeDelta::minutes(minutes))
}

fn running_for(minutes: i64) -> Value {
    json!({"running": {"startedAt": minutes_ago(minutes)}})
}

/// An attempt that failed at once.
fn crashed(minutes: i64) -> Value {
    let at = minutes_ago(minutes);
    json!({"terminated": {"exitCode": 1, "reason": "Error", "startedAt": at, "finishedAt": at}})
}

fn container(name: &str, restarts: u32, state: Value, last_state: Value) -> Value {
    json!({"name": name, "restartCount": restarts, "state": state, "lastState": last_state})
}

fn backing_off(restarts: u32) -> Value {
    container("work", restarts, waiting("CrashLoopBackOff"), crashed(1))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_volcano_job_retries_until_its_container_has_restarted_six_times_and_is_stuck_then() {
    let task = Task::of_volcano().await;
    for (work, expected) in [
        (backing_off(5), ("Healthy", "Error (retrying)")),
        (backing_off(6), ("Blocked", "Error")),
        (container("work", 7, running_for(5), crashed(10)), ("Blocked", "Error")),
        (container("work", 7, running_for(11), crashed(16)), ("Healthy", "")),
        (container("work", 2, running_for(5), crashed(6)), ("Healthy", "")),
    ] {
        task.assert_lists("OnFailure", "Running", &[work], expected).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn explain_says_how_to_end_a_crash_loop_and_starts_no_run_beside_it() {
    let task = Task::of_volcano().await;
    for (restarts, is_advised) in [(5, false), (6, true)] {
        task.listed("OnFailure", "Running", &[backing_off(restarts)]).await;
        let (output, _) = task.cluster.run("explain task", 0);
        let advice = ["may never end", "An edit of the CronJob does not change", "delete job.batch.volcano.sh"];
        assert_eq!(advice.map(|part| output.contains(part)), [is_advised; 3], "{output}");
        assert!(!output.contains("trigger"), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_container_in_the_crash_loop_is_the_cause_although_another_has_failed_before() {
    let task = Task::of_volcano().await;
    let mut oom_killed = crashed(100);
    oom_killed["terminated"]["reason"] = "OOMKilled".into();
    let containers = [container("upload", 1, running_for(99), oom_killed), backing_off(6)];
    task.assert_lists("OnFailure", "Running", &containers, ("Blocked", "Error")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_beside_a_running_container_is_retried_only_if_the_kubelet_restarts_it() {
    let task = Task::of_kubernetes().await;
    let containers = [container("work", 0, crashed(30), json!({})), container("upload", 0, running_for(29), json!({}))];
    task.assert_lists("Never", "Running", &containers, ("Healthy", "Error")).await;
    let containers = [container("work", 3, crashed(0), crashed(1)), containers[1].clone()];
    task.assert_lists("OnFailure", "Running", &containers, ("Healthy", "Error (retrying)")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kubernetes_replaces_a_failed_pod_and_volcano_does_not() {
    let work = [container("work", 0, crashed(1), json!({}))];
    Task::of_kubernetes().await.assert_lists("Never", "Failed", &work, ("Healthy", "Error (retrying)")).await;
    Task::of_volcano().await.assert_lists("Never", "Failed", &work, ("Healthy", "Error")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_that_has_reached_its_backoff_limit_is_not_retried() {
    let mut task = Task::of_kubernetes().await;
    let mut pod = task.cluster.put_pod(&task.job, "p", json!({})).await;
    pod["metadata"]["annotations"] = json!({"batch.kubernetes.io/job-completion-index": "4"});
    task.store(&pod);
    for (failed_indexes, cause) in [("1", "Error (retrying)"), ("1,3-5", "Error")] {
        task.job["status"]["failedIndexes"] = failed_indexes.into();
        task.store(&task.job);
        task.assert_lists("Never", "Failed", &[container("work", 0, crashed(1), json!({}))], ("Healthy", cause)).await;
    }
}
