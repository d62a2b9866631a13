//! `trigger` behind a full pool. The controller runs, and the test ends the Jobs.

use std::time::Duration;

use cronjob_controller::clock::Clock;
use cronjob_controller::controllers::{CronJobScope, Manager, Options, Registration};
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::Fault;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::*;
use crate::support::setup::default_setup;

const CRONJOBS: &str = "/apis/batch/v1/namespaces/shop/cronjobs";
const HISTORY: &str = "cronjob-controller.dev/history";
const RERUN: &str = "trigger --failed --yes -l team=db";

/// An adopted CronJob whose last run has failed.
async fn add_member(cluster: &Cluster, name: &str, policy: &str) {
    let metadata = json!({"creationTimestamp": cluster.due - TimeDelta::hours(1),
        "labels": {"cronjob-controller.dev/managed": "true", "team": "db"},
        "annotations": {"cronjob-controller.dev/pool": "db"}});
    let spec = json!({"startingDeadlineSeconds": 0, "concurrencyPolicy": policy});
    let patch = json!({"metadata": metadata, "spec": spec, "status": {"lastScheduleTime": cluster.due}});
    let cronjob = cluster.add("shop", name, patch).await;
    cluster.add_job(&cronjob, cluster.due, json!({"type": "Failed", "reason": "BackoffLimitExceeded"}), 3).await;
}

pub(super) fn start_controller(cluster: &Cluster) {
    let options = Options { scope: CronJobScope::Marked, ..Options::default() };
    let mut controllers = Registration::by_default();
    controllers.retain(|controller| controller.answers_to("kubernetes-cronjob"));
    let setup = default_setup(cluster.sandbox.client(), Clock::system(), 1);
    let manager = Manager::new(setup, options, &controllers);
    TaskTracker::new().spawn(manager.run(CancellationToken::new()));
}

/// The members `a` and `b` of a pool with one slot.
async fn pool(policy: &str) -> Cluster {
    let cluster = Cluster::start().await;
    for name in ["a", "b"] {
        add_member(&cluster, name, policy).await;
    }
    start_controller(&cluster);
    cluster
}

/// The same, with a manual Job of `a` in the slot.
async fn full_pool() -> Cluster {
    let cluster = pool("Allow").await;
    cluster.run("trigger a", 0);
    cluster
}

pub(super) async fn jobs(cluster: &Cluster) -> Vec<Value> {
    let list = cluster.send(Method::GET, "/apis/batch/v1/namespaces/shop/jobs", Value::Null).await;
    list["items"].as_array().unwrap().clone()
}

async fn manual_jobs(cluster: &Cluster) -> Vec<Value> {
    let is_manual = |job: &Value| job["metadata"]["name"].as_str().unwrap()[1..].starts_with("-m");
    jobs(cluster).await.into_iter().filter(is_manual).collect()
}

pub(super) async fn eventually<T>(find: impl AsyncFn() -> Option<T>) -> T {
    for _ in 0..2400 {
        if let Some(found) = find().await {
            return found;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("it did not happen");
}

/// Ends the next unfinished manual Job with `condition`.
async fn end_next_job(cluster: &Cluster, condition: &str) {
    let is_active = |job: &Value| job["status"]["conditions"].is_null();
    let mut job = eventually(async || manual_jobs(cluster).await.into_iter().find(is_active)).await;
    let now = Clock::system().wall().format("%FT%TZ").to_string();
    job["status"] = json!({"startTime": now, "completionTime": (condition == "Complete").then_some(&now),
        "conditions": [{"type": condition, "status": "True", "lastTransitionTime": now}]});
    assert!(cluster.sandbox.store_unvalidated(resources::find("batch", "v1", "jobs").unwrap(), &job));
}

async fn annotations(cluster: &Cluster, name: &str) -> Value {
    cluster.send(Method::GET, &format!("{CRONJOBS}/{name}"), Value::Null).await["metadata"]["annotations"].clone()
}

async fn annotate(cluster: &Cluster, name: &str, key: &str, value: Value) {
    cluster
        .send(Method::PATCH, &format!("{CRONJOBS}/{name}"), json!({"metadata": {"annotations": {key: value}}}))
        .await;
}

/// The keys of the request annotations.
async fn requests(cluster: &Cluster, name: &str) -> Vec<String> {
    let annotations = annotations(cluster, name).await;
    annotations.as_object().unwrap().keys().filter(|key| key.contains("/run.")).cloned().collect()
}

fn line_with(command: &mut Running, word: &str) -> String {
    command.stdout.by_ref().map(Result::unwrap).find(|line| line.contains(word)).expect(word)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plain_trigger_fails_and_says_that_nothing_will_start() {
    let cluster = full_pool().await;
    assert_shows(&cluster.run("trigger b --dry-run", 1).1, &["pool db has no free slot", "Nothing would start"]);
    assert_shows(&cluster.run("trigger b", 1).1, &["pool db has no free slot", "nothing will start"]);
    assert_eq!((requests(&cluster, "b").await.len(), manual_jobs(&cluster).await.len()), (0, 1));
    assert_shows(&cluster.run("trigger b --force", 0).0, &["job.batch/b-m"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_failed_member_runs_once_however_often_the_command_is_repeated() {
    for policy in ["Allow", "Forbid"] {
        let cluster = pool(policy).await;
        let (output, _) = cluster.run(RERUN, 0);
        assert_shows(&output, &[" created", "queued: its run starts when pool db", "To withdraw it: kubectl annotate"]);
        let (output, _) = cluster.run(RERUN, 0);
        assert_shows(&output, &["left out: it is running", "left out: a manual run is already requested"]);
        end_next_job(&cluster, "Complete").await;
        end_next_job(&cluster, "Complete").await;
        assert_shows(&cluster.run(RERUN, 0).1, &["No CronJob"]);
        let owner = |job: &Value| job["metadata"]["ownerReferences"][0]["name"].clone();
        assert_eq!(Vec::from_iter(manual_jobs(&cluster).await.iter().map(owner)), ["a", "b"], "{policy}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn under_replace_no_request_stays_queued_to_delete_the_next_scheduled_run() {
    let cluster = pool("Replace").await;
    cluster.run("trigger a", 0);
    for command in [format!("{RERUN} --dry-run"), RERUN.to_owned()] {
        assert_shows(&cluster.run(&command, 1).1, &["pool db has no free slot", "delete the next scheduled run"]);
    }
    assert!(requests(&cluster, "b").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn two_commands_at_once_request_one_run() {
    let cluster = full_pool().await;
    let commands = [(); 2].map(|()| Running::start(&cluster, RERUN));
    let output = commands.map(Running::end).map(|(_, lines)| lines.join("\n")).join("\n");
    assert_eq!((output.matches("queued:").count(), requests(&cluster, "b").await.len()), (1, 1), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_counts_the_members_that_it_would_start() {
    let cluster = pool("Allow").await;
    let (output, _) = cluster.run(&format!("{RERUN} --dry-run"), 0);
    assert_shows(&output, &["job.batch/a-m", "shop/b queued: its run starts when pool db has a free slot (dry run)"]);
    assert!(requests(&cluster, "b").await.is_empty() && manual_jobs(&cluster).await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn wait_exits_with_the_result_of_the_queued_run() {
    for (condition, code, outcome) in [("Complete", 0, "Succeeded"), ("Failed", 1, "Failed")] {
        let cluster = full_pool().await;
        let mut trigger = Running::start(&cluster, &format!("{RERUN} --wait --timeout 5m"));
        line_with(&mut trigger, "To withdraw it");
        end_next_job(&cluster, "Complete").await;
        assert_shows(&trigger.line(), &["job.batch/b-m", "created"]);
        end_next_job(&cluster, condition).await;
        assert_shows(&trigger.line(), &["job.batch/b-m", outcome]);
        assert_eq!((trigger.end().0, requests(&cluster, "b").await.len()), (Some(code), 0));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn wait_fails_if_the_request_is_withdrawn_and_a_timeout_leaves_it_queued() {
    let cluster = full_pool().await;
    let mut trigger = Running::start(&cluster, &format!("{RERUN} --wait --timeout 5m"));
    let [request] = &eventually(async || <[_; 1]>::try_from(requests(&cluster, "b").await).ok()).await;
    assert_shows(&line_with(&mut trigger, "To withdraw it"), &[&format!("cronjob.batch b -n shop {request}-")]);
    annotate(&cluster, "b", request, Value::Null).await;
    trigger.note_with("the request was withdrawn");
    assert_eq!(trigger.end().0, Some(1));

    assert_shows(&cluster.run(&format!("{RERUN} --wait --timeout 1s"), 1).1, &["nothing was stopped"]);
    let (explanation, _) = cluster.run("explain b", 0);
    assert!(explanation.contains("will start a run") && !explanation.contains("trigger"), "{explanation}");
    end_next_job(&cluster, "Complete").await;
    end_next_job(&cluster, "Complete").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_may_list_nothing_is_told_of_the_full_pool_too() {
    let cluster = full_pool().await;
    for (group, plural) in [("batch", "cronjobs"), ("batch", "jobs"), ("", "events")] {
        cluster.sandbox.faults().install(Fault::refuse(403, None).on(Verb::List).resource(group, plural));
    }
    assert_shows(&cluster.run("trigger b --dry-run", 0).1, &["pool db may be full"]);
    assert_shows(&cluster.run("trigger b", 1).1, &["nothing will start"]);
    assert_shows(&cluster.run("trigger --failed --yes b", 0).0, &["shop/b queued"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_whose_scheduled_run_waits_for_the_slot_is_left_out() {
    let cluster = full_pool().await;
    let mut cronjob = cluster.send(Method::GET, &format!("{CRONJOBS}/b"), Value::Null).await;
    cronjob["spec"]["schedule"] = "@every 2s".into();
    cluster.store(&cronjob);
    let is_queued = async || annotations(&cluster, "b").await[HISTORY].as_str()?.contains("\"queued\"").then_some(());
    eventually(is_queued).await;
    assert_shows(&cluster.run(RERUN, 0).0, &["shop/b is left out: its next scheduled run is due"]);
    assert!(requests(&cluster, "b").await.is_empty());
}

/// The test plays a controller that gets the slot just before the request is withdrawn, and records the Job after that.
#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_starts_while_its_request_is_withdrawn_is_reported_as_started() {
    let cluster = Cluster::start().await;
    add_member(&cluster, "b", "Allow").await;
    let cronjob = cluster.send(Method::GET, &format!("{CRONJOBS}/b"), Value::Null).await;
    let mut history = json!({"v": 1, "uid": cronjob["metadata"]["uid"], "ping": 1, "queued": cluster.due, "runs": []});
    let is_pinged = async || annotations(&cluster, "b").await["cronjob-controller.dev/ping"].as_str().map(drop);

    let mut trigger = Running::start(&cluster, "trigger b");
    eventually(is_pinged).await;
    annotate(&cluster, "b", HISTORY, history.to_string().into()).await;
    let request = eventually(async || requests(&cluster, "b").await.pop()).await;
    eventually(async || requests(&cluster, "b").await.is_empty().then_some(())).await;
    let id = request.split_once("/run.").unwrap().1;
    history["requests"] = json!([{"id": id, "hash": 1, "through": cluster.due, "done": true}]);
    eventually(is_pinged).await;
    history["ping"] = 2.into();
    annotate(&cluster, "b", HISTORY, history.to_string().into()).await;
    assert_shows(&trigger.line(), &["job.batch/b-m", "created"]);
    assert_eq!(trigger.end().0, Some(0));
}
