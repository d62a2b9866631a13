//! The pace at which the first histories of observed CronJobs are stored.

use cronjob_controller::sandbox::faults::Action;

use super::first_lists::{Cluster, reconciles};
use super::*;
use crate::controller::apis::HISTORY;
use crate::controller::world::cronjob;

const SECOND: Duration = Duration::from_secs(1);
const EVENING: &str = "0 20 * * *";

impl Cluster {
    async fn add_cronjobs(&self, namespace: &str, prefix: &str, count: usize, schedule: &str) {
        let object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}});
        // It may exist already.
        _ = self.world().try_create(&object).await;
        for number in 0..count {
            let mut cronjob = cronjob(&format!("{prefix}-{number}"), schedule, json!({}));
            cronjob["metadata"]["namespace"] = namespace.into();
            self.world().create(&cronjob).await;
        }
    }

    /// How many CronJobs whose name begins with `prefix` have a history.
    async fn stored(&self, prefix: &str) -> usize {
        let is_stored = |cronjob: &&Value| {
            let metadata = &cronjob["metadata"];
            metadata["name"].as_str().unwrap().starts_with(prefix) && metadata["annotations"][HISTORY].is_string()
        };
        self.world().list(BATCH.cronjobs()).await.iter().filter(is_stored).count()
    }

    fn delay_writes(&self, delay: Duration, namespace: Option<&str>) {
        let fault = Fault::new(Action::Delay(delay)).on(Verb::Patch).resource("batch", "cronjobs");
        self.world().sandbox.faults().install(namespace.into_iter().fold(fault, Fault::namespace));
    }
}

#[tokio::test(start_paused = true)]
async fn first_histories_are_stored_at_25_a_second_with_three_reconciles_each() {
    let mut cluster = Cluster::empty().await;
    for team in 0..10 {
        cluster.add_cronjobs(&format!("team-{team}"), "c", 20, EVENING).await;
    }
    let replica = cluster.start(&[], SECOND);
    let mut before = 0;
    for _ in 0..9 {
        cluster.world().pass(SECOND).await;
        let stored = cluster.stored("").await;
        assert!(stored - before <= 26, "{before} and then {stored}");
        before = stored;
    }
    assert_eq!(before, 200);
    assert!(reconciles(&replica) <= 600.0, "{}", reconciles(&replica));
}

#[tokio::test(start_paused = true)]
async fn a_small_cluster_has_its_histories_within_a_second() {
    let mut cluster = Cluster::empty().await;
    cluster.add_cronjobs("default", "c", 15, EVENING).await;
    let _replica = cluster.start(&[], SECOND);
    cluster.world().pass(SECOND).await;
    assert_eq!(cluster.stored("").await, 15);
}

#[tokio::test(start_paused = true)]
async fn a_slow_server_gets_few_writes_at_a_time_and_none_is_repeated() {
    let mut cluster = Cluster::empty().await;
    for team in 0..10 {
        cluster.add_cronjobs(&format!("team-{team}"), "c", 30, EVENING).await;
    }
    cluster.delay_writes(SECOND / 2, None);
    let replica = cluster.start(&[], SECOND);
    cluster.world().pass(SECOND * 10).await;
    // Eight at a time are sixteen a second.
    assert!((140..=160).contains(&cluster.stored("").await), "{}", cluster.stored("").await);
    cluster.world().pass(SECOND * 20).await;
    assert_eq!(cluster.stored("").await, 300);
    assert!(reconciles(&replica) <= 900.0, "{}", reconciles(&replica));
}

#[tokio::test(start_paused = true)]
async fn a_webhook_that_hangs_for_five_namespaces_does_not_hold_up_the_others() {
    let mut cluster = Cluster::empty().await;
    for number in 0..5 {
        let namespace = format!("hanging-{number}");
        cluster.add_cronjobs(&namespace, &namespace, 20, EVENING).await;
        cluster.delay_writes(SECOND * 30, Some(&namespace));
    }
    cluster.add_cronjobs("other", "other", 100, EVENING).await;
    let _replica = cluster.start(&[], SECOND);
    cluster.world().pass(SECOND * 5).await;
    assert_eq!([cluster.stored("hanging").await, cluster.stored("other").await], [0, 100]);
}

#[tokio::test(start_paused = true)]
async fn a_closed_gate_does_not_count_against_the_rate() {
    let mut cluster = Cluster::empty().await;
    // No controller starts these runs, so their gates stay closed. At 25 a second they would take eight seconds.
    cluster.add_cronjobs("default", "due", 200, DAILY).await;
    cluster.add_cronjobs("default", "idle", 25, EVENING).await;
    cluster.until("08:00:01").await;
    let _replica = cluster.start(&[], SECOND);
    cluster.world().pass(SECOND * 5).await;
    assert_eq!([cluster.stored("due").await, cluster.stored("idle").await], [0, 25]);
    cluster.world().start_built_in();
    cluster.world().pass(SECOND * 10).await;
    assert_eq!(cluster.stored("due").await, 200);
}

#[tokio::test(start_paused = true)]
async fn only_a_history_that_nothing_waits_for_is_held_until_the_first_lists_end() {
    let mut cluster = Cluster::empty().await;
    cluster.world().start_built_in();
    for name in ["old-success", "new-success", "failed"] {
        cluster.world().create(&cronjob(name, DAILY, json!({}))).await;
    }
    cluster.add_other_pods(60).await;
    cluster.until("08:00:05").await;
    cluster.finish("old-success", "08:00:00", "Complete").await;
    cluster.finish("failed", "08:00:00", "Failed").await;
    cluster.until("08:00:10").await;
    let _replica = cluster.start(&["pods"], SECOND);
    cluster.until("08:00:12").await;
    cluster.finish("new-success", "08:00:00", "Complete").await;
    cluster.until("08:00:13").await;
    assert_eq!([cluster.stored("new-success").await, cluster.stored("failed").await], [1, 1]);
    cluster.until("08:01:09").await;
    assert_eq!(cluster.stored("old-success").await, 0);
    cluster.until("08:01:12").await;
    assert_eq!(cluster.stored("old-success").await, 1);
}

#[tokio::test(start_paused = true)]
async fn the_histories_of_cronjobs_that_we_run_are_not_paced() {
    let mut cluster = Cluster::empty().await;
    cluster.replicas.world.options.scope = CronJobScope::All;
    cluster.add_cronjobs("default", "c", 100, DAILY).await;
    cluster.add_other_pods(60).await;
    let _replica = cluster.start(&["pods"], SECOND);
    cluster.until("08:00:02").await;
    for number in 0..100 {
        cluster.finish(&format!("c-{number}"), "08:00:00", "Complete").await;
    }
    cluster.until("08:00:03").await;
    assert_eq!(cluster.stored("").await, 100);
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_stores_the_rest() {
    let mut cluster = Cluster::empty().await;
    cluster.add_cronjobs("default", "c", 200, EVENING).await;
    let first = cluster.start(&[], SECOND);
    cluster.world().pass(SECOND).await;
    let _second = cluster.start(&[], SECOND);
    cluster.world().pass(SECOND * 2).await;
    first.stop().await;
    assert!(cluster.stored("").await < 100);
    cluster.world().pass(SECOND * 10).await;
    assert_eq!(cluster.stored("").await, 200);
}
