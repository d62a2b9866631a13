//! What `explain`, `next`, `doctor` and other commands read from a cluster about one CronJob.

use chrono::{DurationRound, TimeDelta};
use cronjob_controller::model::WallTime;
use cronjob_controller::sandbox::call::Subresource;
use cronjob_controller::sandbox::faults::Fault;
use cronjob_controller::sandbox::resources::find;
use http::Method;
use serde_json::{Value, json};

use crate::dashboard::cluster::Cluster;
use crate::dashboard::pods::{ended, running, status, waiting};
use crate::dashboard::served::assert_shows;
use crate::support::process::{binary, text};

/// The CronJob `shop/task`, which has started its last run.
async fn task(cluster: &Cluster, spec: Value) -> Value {
    let metadata = json!({"creationTimestamp": cluster.due - TimeDelta::hours(25)});
    cluster
        .add("shop", "task", json!({"metadata": metadata, "spec": spec, "status": {"lastScheduleTime": cluster.due}}))
        .await
}

/// An unfinished Job whose one Pod has `pod_status`. Returns the Job's name and the Pod.
async fn active_job(cluster: &Cluster, cronjob: &Value, at: WallTime, pod_status: Value) -> (String, Value) {
    let mut job = cluster.add_job(cronjob, at, json!({"type": "Suspended", "status": "False"}), 0).await;
    let name = job["metadata"]["name"].as_str().unwrap().to_owned();
    job["status"]["active"] = 1.into();
    job["status"]["ready"] = u8::from(pod_status["phase"] == "Running").into();
    job["spec"]["template"]["spec"]["containers"][0]["image"] = "i".into();
    assert!(cluster.sandbox.store_unvalidated(find("batch", "v1", "jobs").unwrap(), &job));
    let mut pod = cluster.put_pod(&job, &format!("{name}-a"), pod_status).await;
    pod["metadata"]["creationTimestamp"] = json!(at);
    store_pod(cluster, &pod);
    (name, pod)
}

fn store_pod(cluster: &Cluster, pod: &Value) {
    assert!(cluster.sandbox.store_unvalidated(find("", "v1", "pods").unwrap(), pod));
}

fn explain(cluster: &Cluster) -> String {
    cluster.run("explain task", 0).0
}

#[tokio::test(flavor = "multi_thread")]
async fn the_exception_in_the_log_is_printed_if_the_user_may_read_it() {
    let cluster = Cluster::start().await;
    let cronjob = task(&cluster, json!({})).await;
    let job =
        cluster.add_job(&cronjob, cluster.due, json!({"type": "Failed", "reason": "BackoffLimitExceeded"}), 3).await;
    cluster.put_pod(&job, "a", status("Failed", ended(0, "Completed"), ended(1, "Error"))).await;
    cluster.sandbox.set_log("shop", "a", "work", include_str!("../fixtures/logs/python.log"));
    assert_shows(&explain(&cluster), &["exited with code 1", "OSError: [Errno 28] No space left on device"]);

    cluster.sandbox.faults().install(Fault::refuse(403, None).subresource(Subresource::Log));
    let (output, notes) = cluster.run("explain task", 0);
    assert!(!output.contains("OSError"), "{output}");
    assert_shows(&(output + &notes), &["exited with code 1", "the permission to get pods/log is missing"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn explain_masks_the_log_as_the_controller_does_and_logs_does_not() {
    let cluster = Cluster::start().await;
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "cronjob-controller-system"}});
    cluster.send(Method::POST, "/api/v1/namespaces", namespace).await;
    let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "cronjob-controller"},
        "data": {"config.yaml": "notifications: {mask: ['ACME-[0-9]+']}"}});
    cluster.send(Method::POST, "/api/v1/namespaces/cronjob-controller-system/configmaps", config).await;
    let cronjob = task(&cluster, json!({})).await;
    let job =
        cluster.add_job(&cronjob, cluster.due, json!({"type": "Failed", "reason": "BackoffLimitExceeded"}), 3).await;
    cluster.put_pod(&job, "a", status("Failed", ended(0, "Completed"), ended(1, "Error"))).await;
    let log = "licence ACME-4711 has expired, token=made-up-1";
    cluster.sandbox.set_log("shop", "a", "work", log);
    assert_shows(&explain(&cluster), &["licence *** has expired, token=***"]);
    assert_shows(&cluster.run("logs task -c work", 0).0, &[log]);
}

#[tokio::test(flavor = "multi_thread")]
async fn after_the_image_is_corrected_every_job_with_the_old_template_is_named() {
    let cluster = Cluster::start().await;
    let mut cronjob = task(&cluster, json!({})).await;
    let no_image = || status("Pending", waiting("ImagePullBackOff"), waiting("PodInitializing"));
    let (older, _) = active_job(&cluster, &cronjob, cluster.due - TimeDelta::days(1), no_image()).await;
    let (newer, _) = active_job(&cluster, &cronjob, cluster.due, no_image()).await;
    let output = explain(&cluster);
    assert_shows(&output, &["keep the old template", &format!("delete job.batch {older} {newer} -n shop"), "Pending"]);
    assert!(!output.contains("Running") && output.matches("delete job").count() == 1, "{output}");

    cronjob["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"][0]["image"] = "i".into();
    cluster.store(&cronjob);
    let output = explain(&cluster);
    assert!(output.contains("cannot be pulled") && !output.contains("old template"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn one_command_deletes_a_large_pile_except_for_the_job_that_has_worked() {
    let cluster = Cluster::start().await;
    let cronjob = task(&cluster, json!({})).await;
    let mut unstarted = Vec::new();
    for days in (0..30).rev() {
        let mut pod_status = status("Pending", ended(0, "Completed"), waiting("ImagePullBackOff"));
        let has_worked = days == 25;
        if has_worked {
            pod_status["containerStatuses"][0]["restartCount"] = 1.into();
            pod_status["containerStatuses"][0]["lastState"] = ended(1, "Error");
        }
        let (job, _) = active_job(&cluster, &cronjob, cluster.due - TimeDelta::days(days), pod_status).await;
        unstarted.extend((!has_worked).then_some(job));
    }
    let output = explain(&cluster);
    assert_shows(&output, &[&format!("delete job.batch {} -n shop", unstarted.join(" "))]);
    assert_eq!(output.matches("trigger task").count(), 1, "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn list_shows_why_a_job_retries_until_the_job_has_failed() {
    let cluster = Cluster::start().await;
    let cronjob = task(&cluster, json!({})).await;
    let mut restarting = status("Running", ended(0, "Completed"), waiting("CrashLoopBackOff"));
    restarting["containerStatuses"][0]["restartCount"] = 3.into();
    restarting["containerStatuses"][0]["lastState"] = ended(137, "OOMKilled");
    let (name, _) = active_job(&cluster, &cronjob, cluster.due, restarting).await;
    let jobs = find("batch", "v1", "jobs").unwrap();
    let mut job = cluster.sandbox.get(jobs, "shop", &name).unwrap();
    job["status"]["ready"] = 0.into();
    assert!(cluster.sandbox.store_unvalidated(jobs, &job));
    assert_shows(&cluster.run("list task", 0).0, &["Healthy", "Running", "CAUSE", "OOMKilled (retrying)"]);
    let listed = cluster.run("list task -o json", 0).0;
    let item = &listed.parse::<Value>().unwrap()["items"][0];
    assert!(item["health"] == "Healthy" && item["cause"].is_null() && !listed.contains("retry"), "{listed}");

    job["status"]["conditions"] =
        json!([{"type": "FailureTarget", "status": "True", "reason": "BackoffLimitExceeded"}]);
    assert!(cluster.sandbox.store_unvalidated(jobs, &job));
    let table = cluster.run("list task", 0).0;
    assert!(!table.contains("retrying"), "{table}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_on_a_dead_node_needs_a_forced_deletion_and_no_policy() {
    let cluster = Cluster::start().await;
    let cronjob = task(&cluster, json!({"concurrencyPolicy": "Forbid"})).await;
    let mut evicted = status("Running", ended(0, "Completed"), running());
    evicted["conditions"] = json!([{"type": "DisruptionTarget", "status": "True", "reason": "DeletionByTaintManager",
        "lastTransitionTime": cluster.due}]);
    let (job, mut pod) = active_job(&cluster, &cronjob, cluster.due - TimeDelta::days(1), evicted).await;
    pod["spec"]["nodeName"] = "node-7".into();
    pod["metadata"]["deletionTimestamp"] = json!(cluster.due);
    pod["metadata"]["deletionGracePeriodSeconds"] = 30.into();
    store_pod(&cluster, &pod);
    set_last_run(&cluster, cronjob, &job);
    let output = explain(&cluster);
    assert_shows(&output, &["Node node-7 has not stopped the Pod", &format!("delete pod {job}-a -n shop --force")]);
    assert!(!output.contains("podFailurePolicy"), "{output}");
}

/// The Job `job` of yesterday is the last that has started.
fn set_last_run(cluster: &Cluster, mut cronjob: Value, job: &str) {
    let active = json!([{"namespace": "shop", "name": job}]);
    cronjob["status"] = json!({"lastScheduleTime": cluster.due - TimeDelta::days(1), "active": active});
    cluster.store(&cronjob);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hung_job_is_given_with_its_age_and_the_link_to_its_logs() {
    let cluster = Cluster::start().await;
    cluster.add_invoices().await;
    let cronjob = task(&cluster, json!({"concurrencyPolicy": "Forbid"})).await;
    let pod_status = status("Running", ended(0, "Completed"), running());
    let (job, _) = active_job(&cluster, &cronjob, cluster.due - TimeDelta::days(1), pod_status).await;
    set_last_run(&cluster, cronjob, &job);
    assert_shows(&explain(&cluster), &["active for 1d2h", &format!("https://logs.example/?job={job}&")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_time_zone_is_mentioned_only_if_it_changes_the_runs() {
    let cluster = Cluster::start().await;
    for (name, schedule, matters) in [("often", "*/5 * * * *", false), ("daily", "0 2 * * *", true)] {
        cluster.add("shop", name, json!({"spec": {"schedule": schedule}})).await;
        let (output, notes) = cluster.run(&format!("explain {name}"), 0);
        assert_eq!((output + &notes).contains("spec.timeZone is not set"), matters, "{schedule}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn next_reads_a_cronjob_by_its_name() {
    let cluster = Cluster::start().await;
    task(&cluster, json!({"schedule": "30 2 * * *", "timeZone": "Europe/Berlin"})).await;
    let output = cluster.run("next task --from 2030-01-01 --count 2 -o json", 0).0;
    assert_shows(&output, &["2030-01-01T01:30:00Z", "2030-01-02T01:30:00Z"]);
    assert!(!output.contains("2030-01-03"), "{output}");
    assert_shows(&cluster.run("next tsak", 1).1, &["tsak"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_adopted_cronjob_has_no_next_run_while_the_leader_only_observes() {
    let cluster = Cluster::start().await;
    let metadata = json!({"labels": {"cronjob-controller.dev/managed": "true"}});
    cluster.add("shop", "task", json!({"metadata": metadata, "spec": {"startingDeadlineSeconds": 0}})).await;
    let since = cluster.due.format("%Y-%m-%dT%H:%M:%S%.6fZ").to_string();
    for (name, holder, has_next_run) in [("running", "a", true), ("observing", "a_observer", false)] {
        let spec =
            json!({"holderIdentity": holder, "acquireTime": since, "renewTime": since, "leaseDurationSeconds": 86400});
        let lease =
            json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": name}, "spec": spec});
        cluster.send(Method::POST, "/apis/coordination.k8s.io/v1/namespaces/shop/leases", lease).await;
        let output = cluster.run(&format!("list -o json --lease shop/{name}"), 0).0;
        let listed: Value = serde_json::from_str(&output).unwrap();
        let task = listed["items"].as_array().unwrap().iter().find(|item| item["name"] == "task").unwrap();
        assert_eq!(task["nextRun"].is_string(), has_next_run, "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_that_has_filled_its_node_is_not_advised_to_retry() {
    for (resource, advice) in [("memory", "Request the memory"), ("ephemeral-storage", "to a PersistentVolume")] {
        let cluster = Cluster::start().await;
        let cronjob = task(&cluster, json!({})).await;
        let failed = json!({"type": "Failed", "reason": "BackoffLimitExceeded"});
        let job = cluster.add_job(&cronjob, cluster.due, failed, 3).await;
        let mut evicted = status("Failed", ended(0, "Completed"), ended(137, "Error"));
        evicted["reason"] = "Evicted".into();
        evicted["message"] = format!("The node was low on resource: {resource}. Container work was using 17Gi").into();
        cluster.put_pod(&job, "a", evicted).await;
        let output = explain(&cluster);
        assert!(output.contains(advice) && !output.contains("backoffLimit"), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn trigger_failed_says_why_it_leaves_out_a_named_cronjob() {
    let cluster = Cluster::start().await;
    cluster.add("shop", "task", json!({"status": {"lastSuccessfulTime": cluster.due}})).await;
    let (output, notes) = cluster.run("trigger --failed task --dry-run", 0);
    assert_shows(&(output + &notes), &["shop/task is left out: it has no failed or missed run"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_says_why_the_last_failure_has_no_output() {
    let cluster = Cluster::start().await;
    let mut cronjob = task(&cluster, json!({})).await;
    let run = json!({"at": cluster.due, "result": "failed", "cause": 0});
    let history = json!({"v": 1, "uid": cronjob["metadata"]["uid"], "failures": 1,
        "causes": [{"kind": "Error", "container": "work", "exitCode": 1, "unreadLog": "Forbidden"}],
        "runs": [run], "lastFailure": run});
    cronjob["metadata"]["annotations"] = json!({"cronjob-controller.dev/history": history.to_string()});
    cluster.store(&cronjob);
    let mut doctor = binary();
    doctor.args(["doctor", "-n", "shop", "--kubeconfig"]).arg(cluster.kubeconfig.path());
    let findings = text(&doctor.output().unwrap().stderr);
    assert_shows(&findings, &["shop/task has no output, because the permission to get pods/log is missing"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn explain_and_trigger_name_the_change_freeze_and_its_end() {
    let cluster = Cluster::start().await;
    let (start, end) = (cluster.due + TimeDelta::minutes(30), cluster.due + TimeDelta::hours(50));
    // An end just before a quarter of an hour would be rounded up.
    let end = end.duration_trunc(TimeDelta::hours(1)).unwrap();
    let times = format!("DTSTART:{}\nDTEND:{}", start.format("%Y%m%dT%H%M%SZ"), end.format("%Y%m%dT%H%M%SZ"));
    let file = format!("BEGIN:VCALENDAR\nBEGIN:VEVENT\nSUMMARY:Sale\u{1b}\n{times}\nEND:VEVENT\nEND:VCALENDAR");
    let calendar = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"a.ics": file},
        "metadata": {"name": "freeze", "labels": {"cronjob-controller.dev/calendar": "true"}}});
    cluster.send(http::Method::POST, "/api/v1/namespaces/shop/configmaps", calendar).await;
    let metadata = json!({"creationTimestamp": cluster.due - TimeDelta::hours(1),
        "annotations": {"cronjob-controller.dev/calendar": "freeze"}});
    cluster.add("shop", "task", json!({"metadata": metadata})).await;
    let event = format!("the event \"Sale\\u{{1b}}\" of calendar shop/freeze, until {}", end.format("%a %F %R UTC"));

    let explained =
        |flags: &str| -> Value { cluster.run(&format!("explain task -o json{flags}"), 0).0.parse().unwrap() };
    let late = explained("");
    assert_eq!((&late["run"]["outcome"], &late["run"]["reason"]), (&json!("Skipped"), &json!("Calendar")), "{late}");
    assert_shows(late["run"]["message"].as_str().unwrap(), &["A change freeze began after it was due", &event]);
    assert_shows(late["notes"][0].as_str().unwrap(), &["A change freeze is in effect", &event]);
    let tomorrow = explained(&format!(" --at {}", (cluster.due + TimeDelta::days(1)).format("%FT%TZ")));
    assert_shows(tomorrow["run"]["message"].as_str().unwrap(), &["Its time lies in", &event]);

    let (created, warnings) = cluster.run("trigger task --direct", 0);
    assert_shows(&(created + &warnings), &["created", &event]);
    assert!(!cluster.run("trigger report --direct", 0).1.contains("freeze"));
}
