//! The first alerts of a replica whose first list of Pods takes long.

use cronjob_controller::controllers::{REGISTRY, Serves};

use super::*;
use crate::controller::causes::{no_image, oom_killed};
use crate::controller::replicas::{Replica, Replicas};
use crate::controller::world::{cronjob, jobs, run_of};

const SECOND: Duration = Duration::from_secs(1);

/// Observed CronJobs in `default`. The test plays the Job controller and the kubelet.
pub(super) struct Cluster {
    pub(super) replicas: Replicas,
    accepted: Arc<Accepted>,
}

impl Cluster {
    /// It is 07:59:31, and no CronJob controller runs.
    pub(super) async fn empty() -> Self {
        let mut replicas = Replicas::new(&today("07:59:30")).await;
        (replicas.world.options.scope, replicas.world.options.observe) = (CronJobScope::None, Observe::All);
        replicas.settle().await;
        Self { replicas, accepted: Arc::default() }
    }

    /// At 08:03:10, `oom` has failed, `image` is stuck under `Forbid`, and `healthy` has recovered from a failure. The
    /// next run of `healthy` is due at 08:04.
    async fn with_problems(other_pods: usize) -> Self {
        let cluster = Self::empty().await;
        let world = cluster.world();
        world.start_built_in();
        world.create(&cronjob("oom", DAILY, json!({}))).await;
        world.create(&cronjob("image", MINUTELY, json!({"concurrencyPolicy": "Forbid"}))).await;
        world.create(&cronjob("healthy", "0,1,4 8 * * *", json!({}))).await;
        cluster.add_other_pods(other_pods).await;
        cluster.until("08:00:05").await;
        cluster.fail_for_memory("oom", "08:00:00").await;
        cluster.add_pod(&run_of("image", &today("08:00:00")), "Pending", no_image()).await;
        cluster.finish("healthy", "08:00:00", "Failed").await;
        cluster.until("08:01:05").await;
        cluster.finish("healthy", "08:01:00", "Complete").await;
        cluster.until("08:03:10").await;
        cluster
    }

    pub(super) fn world(&self) -> &World {
        &self.replicas.world
    }

    pub(super) async fn until(&self, time: &str) {
        self.world().pass_until(&today(time)).await;
    }

    /// Starts a replica for which each object of the lists of `slow` takes `delay`.
    pub(super) fn start(&mut self, slow: &'static [&'static str], delay: Duration) -> Replica {
        let (config, accepted) = (serde_json::from_value(config(&TYPES)).unwrap(), self.accepted.clone());
        let transport = status_transport(move |request| Some(accepted.respond(request)));
        let world = &mut self.replicas.world;
        world.options.notifier = Notifier::with_transport(&config, world.clock.clone(), 1, transport);
        self.replicas.slow_lists = (slow, delay);
        self.replicas.start()
    }

    pub(super) async fn finish(&self, cronjob: &str, due: &str, condition: &str) {
        self.world().finish("default", &run_of(cronjob, &today(due)), condition).await;
    }

    async fn fail_for_memory(&self, cronjob: &str, due: &str) {
        self.add_pod(&run_of(cronjob, &today(due)), "Failed", oom_killed()).await;
        self.finish(cronjob, due, "Failed").await;
    }

    async fn add_pod(&self, job: &str, phase: &str, state: Value) {
        let uid = self.world().sandbox.get(jobs(), "default", job).unwrap()["metadata"]["uid"].take();
        let owner = json!({"apiVersion": "batch/v1", "kind": "Job", "name": job, "uid": uid, "controller": true});
        self.create_pod(job, json!([owner])).await;
        let container = json!({"name": "main", "image": "report", "imageID": "", "ready": false, "restartCount": 0, "state": state});
        let status = json!({"status": {"phase": phase, "containerStatuses": [container]}});
        let path = format!("/api/v1/namespaces/default/pods/{job}/status");
        self.world().request(Method::PATCH, &path, &status).await.unwrap();
    }

    /// Adds Pods that only lengthen the list.
    pub(super) async fn add_other_pods(&self, count: usize) {
        for number in 0..count {
            self.create_pod(&format!("another-{number}"), json!([])).await;
        }
    }

    async fn create_pod(&self, name: &str, owners: Value) {
        let metadata = json!({"name": name, "labels": {"job-name": name}, "ownerReferences": owners});
        let containers = json!([{"name": "main", "image": "report"}]);
        let spec = json!({"restartPolicy": "Never", "nodeName": "node", "containers": containers});
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec});
        self.world().request(Method::POST, "/api/v1/namespaces/default/pods", &pod).await.unwrap();
    }

    /// The requests to `receiver` that name `cronjob`.
    fn requests(&self, receiver: &str, cronjob: &str) -> Vec<Request> {
        let names_it = |request: &Request| request.body.contains(cronjob) || request.suffix.contains(cronjob);
        let requests = self.accepted.requests.lock().unwrap();
        requests.iter().filter(|request| request.receiver == receiver && names_it(request)).cloned().collect()
    }

    /// The cause in the first CloudEvent about `cronjob`.
    fn first_cause(&self, cronjob: &str) -> Option<String> {
        let first = self.requests("cloudevents", &format!("default/{cronjob}")).into_iter().next()?;
        Some(first.body.parse::<Value>().unwrap()["data"]["cause"].as_str().unwrap_or_default().to_owned())
    }

    fn announced(&self) -> [bool; 2] {
        ["oom", "image"].map(|cronjob| self.first_cause(cronjob).is_some())
    }

    #[track_caller]
    fn assert_causes_of_pods(&self) {
        assert_eq!(self.first_cause("oom").as_deref(), Some("OOMKilled"));
        assert_eq!(self.first_cause("image").as_deref(), Some("ImagePull"));
    }
}

pub(super) fn reconciles(replica: &Replica) -> f64 {
    replica.metric(r#"workqueue_work_duration_seconds_count{name="kubernetes-cronjob"}"#)
}

#[tokio::test(start_paused = true)]
async fn the_first_alerts_wait_for_a_slow_list_without_being_reconciled() {
    let mut cluster = Cluster::with_problems(100).await;
    let replica = cluster.start(&["pods"], SECOND);
    cluster.until("08:03:30").await;
    let before = reconciles(&replica);
    cluster.until("08:03:55").await;
    assert_eq!(reconciles(&replica), before);
    cluster.until("08:04:50").await;
    assert_eq!(cluster.announced(), [false; 2]);
    cluster.until("08:04:55").await;
    cluster.assert_causes_of_pods();
}

#[tokio::test(start_paused = true)]
async fn a_slow_list_does_not_delay_the_success_ping_of_a_cronjob_with_an_old_failure() {
    let mut cluster = Cluster::with_problems(100).await;
    let _replica = cluster.start(&["pods"], SECOND);
    cluster.until("08:04:05").await;
    let before = cluster.requests("healthchecks", "healthy").len();
    cluster.finish("healthy", "08:04:00", "Complete").await;
    cluster.until("08:04:07").await;
    assert_eq!(cluster.requests("healthchecks", "healthy").len(), before + 1);
}

#[tokio::test(start_paused = true)]
async fn a_slow_list_does_not_delay_the_missed_run_of_a_cronjob_with_an_old_failure() {
    let mut times = Vec::new();
    for delay in [Duration::ZERO, SECOND] {
        let mut cluster = Cluster::with_problems(170).await;
        let deadline = json!({"spec": {"startingDeadlineSeconds": 10}});
        cluster.world().patch(BATCH.cronjobs(), "default", "healthy", &deadline).await;
        cluster.world().sandbox.faults().install(Fault::refuse(500, None).on(Verb::Create).resource("batch", "jobs"));
        let _replica = cluster.start(&["pods"], delay);
        let mut seconds = 0;
        while cluster.first_cause("healthy").is_none() {
            assert!(seconds < 170, "the missed run is not announced during the list");
            cluster.world().pass(SECOND).await;
            seconds += 1;
        }
        times.push(seconds);
    }
    assert_eq!(times[0], times[1]);
}

#[tokio::test(start_paused = true)]
async fn a_stalled_list_holds_the_alerts_for_fifteen_seconds() {
    let mut cluster = Cluster::with_problems(0).await;
    let _replica = cluster.start(&["pods"], SECOND * 3600);
    cluster.until("08:03:24").await;
    assert_eq!(cluster.announced(), [false; 2]);
    cluster.until("08:03:27").await;
    assert_eq!(cluster.announced(), [true; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_list_that_makes_progress_holds_the_alerts_for_at_most_three_minutes() {
    let mut cluster = Cluster::with_problems(30).await;
    let _replica = cluster.start(&["pods"], SECOND * 10);
    cluster.until("08:06:09").await;
    assert_eq!(cluster.announced(), [false; 2]);
    cluster.until("08:06:12").await;
    assert_eq!(cluster.announced(), [true; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_forbidden_list_holds_no_alert() {
    let mut cluster = Cluster::with_problems(0).await;
    cluster.world().sandbox.faults().install(Fault::refuse(403, None).resource("", "pods"));
    let _replica = cluster.start(&[], SECOND);
    cluster.until("08:03:12").await;
    assert_eq!(cluster.announced(), [true; 2]);
}

#[tokio::test(start_paused = true)]
async fn the_wait_goes_on_if_the_pods_are_listed_only_after_a_slow_list_of_jobs() {
    let mut cluster = Cluster::with_problems(15).await;
    cluster.replicas.controllers.extend(REGISTRY.iter().filter(|controller| controller.serves == Serves::Jobs));
    // The four Jobs take 32 s. The election does not wait for the Pods for as long as they take.
    let _replica = cluster.start(&["jobs", "pods"], SECOND * 8);
    cluster.until("08:05:50").await;
    assert_eq!((cluster.replicas.holder().as_str(), cluster.announced()), ("replica-1", [false; 2]));
    cluster.until("08:06:05").await;
    cluster.assert_causes_of_pods();
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_that_is_still_listing_repeats_the_known_alerts_and_holds_only_a_new_one() {
    let mut cluster = Cluster::with_problems(100).await;
    let first = cluster.start(&[], SECOND);
    cluster.until("08:03:20").await;
    cluster.assert_causes_of_pods();
    let _second = cluster.start(&["pods"], SECOND);
    cluster.until("08:03:40").await;
    first.stop().await;
    let sent = |cronjob| cluster.requests("alertmanager", &format!(r#""cronjob":"{cronjob}""#)).len();
    let before = ["oom", "image"].map(sent);
    cluster.until("08:03:45").await;
    assert_eq!(cluster.replicas.holder(), "replica-2");
    assert_eq!(["oom", "image"].map(sent), before.map(|count| count + 1));

    cluster.until("08:04:05").await;
    cluster.fail_for_memory("healthy", "08:04:00").await;
    cluster.until("08:05:00").await;
    assert_eq!((cluster.first_cause("healthy"), sent("healthy")), (None, 0));
    cluster.until("08:05:10").await;
    assert_eq!(cluster.first_cause("healthy").as_deref(), Some("OOMKilled"));
}
