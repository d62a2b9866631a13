//! `logs` and `trigger --wait`, while the test plays the kubelet and the Job controller.

mod listed;
mod pools;
mod resume;

use std::io::{BufRead, BufReader, Lines, Read, Write};
use std::process::{ChildStderr, ChildStdout, Command, Stdio};

use chrono::TimeDelta;
use cronjob_controller::sandbox::resources;
use http::Method;
use serde_json::{Value, json};

use crate::dashboard::cluster::Cluster;
use crate::dashboard::pods::{ended, running, status, waiting};
use crate::dashboard::served::assert_shows;
use crate::support::process::{KillOnDrop, binary, text};

fn command(cluster: &Cluster, line: &str) -> Command {
    let mut command = binary();
    command.args(line.split(' ')).args(["-n", "shop", "--kubeconfig"]).arg(cluster.kubeconfig.path());
    command
}

struct Running {
    process: KillOnDrop,
    stdout: Lines<BufReader<ChildStdout>>,
    stderr: Lines<BufReader<ChildStderr>>,
}

impl Running {
    fn start(cluster: &Cluster, line: &str) -> Self {
        Self::spawn(&mut command(cluster, line))
    }

    fn spawn(command: &mut Command) -> Self {
        fn lines<R: Read>(pipe: Option<R>) -> Lines<BufReader<R>> {
            BufReader::new(pipe.unwrap()).lines()
        }
        let mut process = KillOnDrop::spawn(command.stdout(Stdio::piped()).stderr(Stdio::piped()));
        Self { stdout: lines(process.0.stdout.take()), stderr: lines(process.0.stderr.take()), process }
    }

    fn line(&mut self) -> String {
        self.stdout.next().unwrap().unwrap()
    }

    fn note_with(&mut self, word: &str) -> String {
        self.stderr.by_ref().map(Result::unwrap).find(|line| line.contains(word)).expect(word)
    }

    /// The exit code and the rest of the output.
    fn end(mut self) -> (Option<i32>, Vec<String>) {
        let rest = self.stdout.map(Result::unwrap).collect();
        (self.process.0.wait().unwrap().code(), rest)
    }
}

async fn active_job(cluster: &Cluster) -> Value {
    let cronjob = cluster.add("shop", "task", json!({})).await;
    cluster.add_job(&cronjob, cluster.due, json!({"type": "Suspended", "status": "False"}), 0).await
}

/// Returns once the command waits for the new Job.
async fn trigger(cluster: &Cluster, flags: &str) -> (Running, Value) {
    cluster.add("shop", "task", json!({})).await;
    let mut trigger = Running::start(cluster, &format!("trigger task --direct --wait --timeout 5m{flags}"));
    let name = trigger.line().strip_prefix("job.batch/").unwrap().strip_suffix(" created").unwrap().to_owned();
    assert_shows(&trigger.note_with("waiting"), &[&name]);
    (trigger, cluster.send(Method::GET, &format!("/apis/batch/v1/namespaces/shop/jobs/{name}"), Value::Null).await)
}

fn finish(cluster: &Cluster, mut job: Value, condition: &str) {
    job["status"]["conditions"] = json!([{"type": condition, "status": "True", "lastTransitionTime": cluster.due}]);
    assert!(cluster.sandbox.store_unvalidated(resources::find("batch", "v1", "jobs").unwrap(), &job));
}

fn restarted(count: i32, state: Value) -> Value {
    let mut status = status("Running", ended(0, "Completed"), state);
    status["containerStatuses"][0]["restartCount"] = count.into();
    status["containerStatuses"][0]["lastState"] = ended(1, "Error");
    status
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_that_is_deleted_before_or_after_the_question_does_not_stop_the_rerun_of_the_others() {
    let cluster = Cluster::start().await;
    for name in ["kept", "later"] {
        let metadata = json!({"creationTimestamp": cluster.due - TimeDelta::hours(1)});
        let patch = json!({"metadata": metadata, "status": {"lastScheduleTime": cluster.due}});
        let cronjob = cluster.add("shop", name, patch).await;
        cluster.add_job(&cronjob, cluster.due, json!({"type": "Failed", "reason": "BackoffLimitExceeded"}), 3).await;
    }
    let mut command = command(&cluster, "trigger --failed --direct earlier kept later");
    let mut trigger = Running::spawn(command.stdin(Stdio::piped()));
    assert_shows(&trigger.note_with("not found"), &["\"earlier\""]);
    while !trigger.line().contains("shop/later") {}
    cluster.send(Method::DELETE, "/apis/batch/v1/namespaces/shop/cronjobs/later", json!({})).await;
    writeln!(trigger.process.0.stdin.take().unwrap(), "y").unwrap();
    assert_shows(&trigger.note_with("not found"), &["\"later\""]);
    let (code, rest) = trigger.end();
    let created = Vec::from_iter(rest.iter().filter(|line| line.ends_with(" created")));
    assert!(code == Some(1) && matches!(created[..], [job] if job.starts_with("job.batch/kept-")), "{code:?} {rest:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_init_container_is_read_while_its_pod_is_pending() {
    let cluster = Cluster::start().await;
    let job = active_job(&cluster).await;
    cluster.put_pod(&job, "a", status("Pending", running(), waiting("PodInitializing"))).await;
    cluster.sandbox.set_log("shop", "a", "dump", "part 1\n");
    for line in ["logs task", "logs task -c dump", "logs task --all-containers"] {
        let output = command(&cluster, line).output().unwrap();
        assert_eq!((output.status.code(), text(&output.stdout)), (Some(0), "part 1\n".to_owned()), "{line}");
    }
    for (line, error) in [("logs task -c work", "has not started"), ("logs task -f -c wrok", "it has dump, work")] {
        let output = command(&cluster, line).output().unwrap();
        assert_eq!(output.status.code(), Some(1));
        assert_shows(&text(&output.stderr), &[error]);
    }
    let mut logs = Running::start(&cluster, "logs task -f -c dump");
    assert_eq!(logs.line(), "part 1");
    cluster.put_pod(&job, "a", status("Running", ended(0, "Completed"), running())).await;
    assert_eq!(logs.end(), (Some(0), vec![]), "it does not wait for other containers");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_restart_and_each_further_pod_is_followed_once() {
    let cluster = Cluster::start().await;
    let job = active_job(&cluster).await;
    cluster.put_pod(&job, "a", restarted(0, waiting("CrashLoopBackOff"))).await;
    cluster.sandbox.set_log("shop", "a", "work", "first\n");
    assert_eq!(text(&command(&cluster, "logs task").output().unwrap().stdout), "first\n");
    let mut logs = Running::start(&cluster, "logs task -f");
    assert_eq!(logs.line(), "first");

    cluster.sandbox.set_log("shop", "a", "work", "second\n");
    cluster.put_pod(&job, "a", restarted(1, running())).await;
    assert_eq!((logs.line(), logs.note_with("restart")), ("second".into(), "pod/a/work: restart 1".into()));

    cluster.put_pod(&job, "a", restarted(1, waiting("CrashLoopBackOff"))).await;
    cluster.put_pod(&job, "b", json!({"phase": "Pending"})).await;
    cluster.sandbox.set_log("shop", "b", "work", "third\n");
    cluster.put_pod(&job, "b", status("Succeeded", ended(0, "Completed"), ended(0, "Completed"))).await;
    finish(&cluster, job, "Complete");
    assert_eq!(logs.end(), (Some(0), vec!["[pod/b/work] third".to_owned()]));
}

#[tokio::test(flavor = "multi_thread")]
async fn trigger_reports_progress_on_stderr_and_logs_before_the_outcome() {
    let cluster = Cluster::start().await;
    let (mut trigger, job) = trigger(&cluster, " --logs").await;

    cluster.put_pod(&job, "a", status("Pending", waiting("ImagePullBackOff"), waiting("PodInitializing"))).await;
    assert_shows(&trigger.note_with("Pod a"), &["waiting", "image"]);
    cluster.sandbox.set_log("shop", "a", "work", "hello\n");
    cluster.put_pod(&job, "a", status("Running", ended(0, "Completed"), running())).await;
    assert_eq!((trigger.note_with("Pod a"), trigger.line()), ("Pod a started".into(), "[pod/a/work] hello".into()));
    cluster.put_pod(&job, "a", status("Failed", ended(0, "Completed"), ended(137, "OOMKilled"))).await;
    assert_shows(&trigger.note_with("Pod a"), &["failed", "24Mi"]);

    cluster.put_pod(&job, "b", json!({"phase": "Pending"})).await;
    cluster.sandbox.set_log("shop", "b", "dump", "no database\n");
    cluster.put_pod(&job, "b", status("Failed", ended(3, "Error"), waiting("PodInitializing"))).await;
    finish(&cluster, job, "Failed");
    assert_shows(&trigger.note_with("Pod b failed"), &["dump", "code 3"]);
    let (code, rest) = trigger.end();
    assert_eq!((code, rest.len(), &*rest[0]), (Some(1), 2, "[pod/b/dump] no database"));
    assert_shows(&rest[1], &["job.batch/task-m", "Failed"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_outcome_names_the_cause_after_the_pod_is_deleted() {
    let cluster = Cluster::start().await;
    let (mut trigger, job) = trigger(&cluster, "").await;
    cluster.put_pod(&job, "a", restarted(1, waiting("CrashLoopBackOff"))).await;
    assert_shows(&trigger.note_with("failed"), &["Pod a failed 2 times", "code 1"]);
    cluster.send(Method::DELETE, "/api/v1/namespaces/shop/pods/a?gracePeriodSeconds=0", Value::Null).await;
    finish(&cluster, job, "Failed");
    let (code, rest) = trigger.end();
    assert_eq!((code, rest.len()), (Some(1), 1));
    assert_shows(&rest[0], &["Failed", "Container work exited with code 1"]);
}
