//! Tests of a supervisor's startup, concurrency limits, sharding, shutdown and metrics.

use prometheus_client::registry::Registry;

use super::super::supervisor::shard_of;
use super::*;
use crate::workqueue;

#[tokio::test(start_paused = true)]
async fn no_reconcile_starts_before_the_supervisor_is_opened() {
    let fixture = Fixture::new();
    fixture.run();
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(3_600_000).await;
    assert_eq!(fixture.reconciles(), []);
    fixture.supervisor.open();
    sleep_ms(10).await;
    assert_eq!(fixture.reconcile_times_s(), [3600]);
}

#[tokio::test(start_paused = true)]
async fn due_keys_come_before_keys_that_were_sent_before_the_supervisor_was_opened() {
    let clock = Clock::starting_at(noon());
    let options = Options { shards: 1, concurrent_steps: 1, ..Options::new(clock.clone()) };
    let supervisor = Supervisor::new(ScriptedReconciler::default(), options);
    for n in 0..100 {
        supervisor.send(key(&n.to_string()), TestMessage::Generation(1));
    }
    supervisor.send(key("due"), TestMessage::Requests(Wake::After(Duration::from_millis(5))));
    sleep_ms(6).await;
    supervisor.open();
    supervisor.send(key("fresh"), TestMessage::Generation(1));
    let (tasks, stop) = (TaskTracker::new(), CancellationToken::new());
    tasks.spawn({
        let (supervisor, stop) = (supervisor.clone(), stop.clone());
        async move { supervisor.run(stop, BUDGET).await }
    });
    sleep_ms(10).await;
    let reconciles: Vec<_> = supervisor
        .reconciler()
        .reconciles
        .lock()
        .unwrap()
        .iter()
        .map(|reconcile| reconcile.key.name.to_string())
        .collect();
    assert_eq!(reconciles[..4], ["due", "fresh", "0", "1"]);
    assert_eq!(reconciles.len(), 102);
}

#[tokio::test(start_paused = true)]
async fn a_reconcile_that_gives_way_lets_another_start_and_keeps_its_key() {
    let resume = Arc::new(Notify::new());
    for (gives_way, started) in [(false, 2), (true, 5)] {
        let options = Options { shards: 1, concurrent_steps: 2, ..Options::new(Clock::starting_at(noon())) };
        let fixture = Fixture { supervisor: Supervisor::new(ScriptedReconciler::default(), options), ..Fixture::new() };
        fixture.supervisor.open();
        fixture.run();
        let wait = |resume| {
            if gives_way { Script::GiveWay(resume, Next::done(None)) } else { Script::Wait(resume, Next::done(None)) }
        };
        fixture.script((0..5).map(|_| wait(resume.clone())));
        for name in ["a", "b", "c", "d", "e", "a"] {
            fixture.send(name, TestMessage::Generation(1));
            sleep_ms(1).await;
        }
        assert_eq!(fixture.reconciles().len(), started, "gives way: {gives_way}");
        for _ in 0..5 {
            resume.notify_waiters();
            sleep_ms(10).await;
        }
        assert_eq!(fixture.reconciles().len(), 6, "the second message for a arrived during its reconcile");
        fixture.stop.cancel();
        sleep_ms(10).await;
    }
}

#[tokio::test(start_paused = true)]
async fn hanging_reconciles_of_one_tenant_do_not_block_other_tenants() {
    let resume = Arc::new(Notify::new());
    let options = Options { shards: 1, concurrent_steps: 2, ..Options::new(Clock::starting_at(noon())) };
    let fixture = Fixture { supervisor: Supervisor::new(ScriptedReconciler::default(), options), ..Fixture::new() };
    fixture.supervisor.open();
    fixture.run();
    fixture.script((0..5).map(|_| Script::Wait(resume.clone(), Next::done(None))));
    let started = async |namespace: &str, name: &str| {
        fixture.supervisor.send(ObjectKey::new(namespace, name), TestMessage::Generation(1));
        sleep_ms(1).await;
        fixture.reconciles().len()
    };
    assert_eq!([started("busy", "a").await, started("busy", "b").await, started("busy", "c").await], [1, 2, 2]);
    assert_eq!(
        [started("other", "a").await, started("other", "b").await],
        [3, 3],
        "the other tenant gets the shard's one reserved permit"
    );
    resume.notify_waiters();
    sleep_ms(1).await;
    assert_eq!(fixture.reconciles().len(), 5, "waiting keys start when permits are free");
    resume.notify_waiters();
    fixture.stop.cancel();
    sleep_ms(10).await;
}

#[test]
fn the_shard_of_a_key_is_a_pure_function_of_it() {
    let shards = |names: [&str; 6]| names.map(|name| shard_of(&ObjectKey::new("team-a", name), 8));
    assert_eq!(shards(["etl", "train", "train-2", "backup", "report", ""]), GOLDEN);
    assert_eq!(shard_of(&ObjectKey::new("team-b", "etl"), 8), GOLDEN_OTHER_NAMESPACE);
    assert_eq!(shard_of(&key("a"), 1), 0);
    assert_eq!(shard_of(&key("a"), 0), 0);
}

/// The expected shards on 64-bit machines.
const GOLDEN: [usize; 6] = [6, 4, 4, 5, 5, 0];
const GOLDEN_OTHER_NAMESPACE: usize = 6;

#[test]
fn keys_spread_evenly_over_shards() {
    let mut per_shard = [0; 8];
    for n in 0..20_000 {
        per_shard[shard_of(&ObjectKey::new(format!("team-{}", n % 50), format!("cron-{n}")), 8)] += 1;
    }
    assert!(per_shard.iter().all(|keys| (2_250..2_750).contains(keys)), "{per_shard:?}");
}

#[tokio::test(start_paused = true)]
async fn shutdown_lets_running_reconciles_finish_and_starts_no_new_ones() {
    let fixture = Fixture::new();
    fixture.supervisor.open();
    let run = fixture.run();
    let resume = Arc::new(Notify::new());
    fixture.script([Script::Wait(resume.clone(), Next::done(None))]);
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(10).await;
    fixture.stop.cancel();
    sleep_ms(10).await;
    fixture.send("b", TestMessage::Generation(1));
    sleep_ms(10_000).await;
    assert!(!run.is_finished());
    resume.notify_one();
    assert_eq!(run.await.unwrap(), 0);
    assert_eq!(fixture.reconciles().len(), 1);
    assert_eq!((fixture.clock.wall() - noon()).num_seconds(), 10, "it returns when the reconcile has finished");
}

#[tokio::test(start_paused = true)]
async fn shutdown_retries_only_a_conflict_and_at_most_five_times() {
    for (retry, reconciles) in [(Retry::Conflict, 6), (Retry::Backoff, 1)] {
        let fixture = Fixture::new();
        fixture.supervisor.open();
        let run = fixture.run();
        let (resume, failed) = (Arc::new(Notify::new()), Next::failed(retry, None));
        fixture.script([Script::Wait(resume.clone(), failed)]);
        for _ in 0..10 {
            fixture.script([Script::Return(failed)]);
        }
        fixture.send("a", TestMessage::Generation(1));
        sleep_ms(10).await;
        fixture.stop.cancel();
        sleep_ms(10).await;
        resume.notify_one();
        assert_eq!(run.await.unwrap(), 0);
        assert_eq!(fixture.reconciles().len(), reconciles, "{retry:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn shutdown_aborts_reconciles_that_do_not_finish_within_the_budget() {
    let fixture = Fixture::new();
    fixture.supervisor.open();
    let run = fixture.run();
    fixture.script([Script::Wait(Arc::default(), Next::done(None)), Script::Wait(Arc::default(), Next::done(None))]);
    fixture.send("a", TestMessage::Generation(1));
    fixture.send("b", TestMessage::Generation(1));
    fixture.send("c", TestMessage::Generation(1));
    sleep_ms(10).await;
    fixture.stop.cancel();
    assert_eq!(run.await.unwrap(), 2);
    let counts = fixture.supervisor.counts();
    assert_eq!((counts.cells, counts.queues), (3, workqueue::Counts::default()));
    let waited = fixture.clock.wall() - noon();
    assert_eq!(waited.num_seconds(), i64::try_from(BUDGET.as_secs()).unwrap());
}

#[tokio::test(start_paused = true)]
async fn dropping_the_run_ends_its_tasks() {
    let fixture = Fixture::new();
    fixture.supervisor.open();
    fixture.script([Script::Wait(Arc::default(), Next::done(None))]);
    fixture.send("a", TestMessage::Generation(1));
    let cut = tokio::time::timeout(Duration::from_secs(1), fixture.supervisor.run(fixture.stop.clone(), BUDGET)).await;
    assert!(cut.is_err());
    sleep_ms(10).await;
    assert_eq!(fixture.supervisor.counts().queues.in_flight, 0);
    assert!(!fixture.stop.is_cancelled(), "the caller's token must not be cancelled");
}

#[tokio::test(start_paused = true)]
async fn a_clock_jump_on_standby_is_not_counted_after_the_failover() {
    let mut registry = Registry::default();
    let clock = Clock::starting_at(noon());
    let metrics = Some(Metrics::register(&mut registry).supervisor("cronjob"));
    let supervisor = Supervisor::new(ScriptedReconciler::default(), Options { metrics, ..Options::new(clock.clone()) });
    supervisor.stand_by();
    let jumps = || {
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        text.lines().find_map(|line| line.strip_prefix("engine_clock_steps_total{name=\"cronjob\"} ")?.parse().ok())
    };
    let term = async {
        clock.step(TimeDelta::hours(1));
        sleep_ms(2_000).await;
        supervisor.take_over();
        sleep_ms(2_000).await;
        assert_eq!(jumps(), Some(0));
        clock.step(TimeDelta::hours(1));
        sleep_ms(2_000).await;
        assert_eq!(jumps(), Some(1));
    };
    tokio::select! {
        biased;
        _ = supervisor.run(CancellationToken::new(), BUDGET) => unreachable!("the supervisor is never stopped"),
        () = term => {}
    }
}

#[tokio::test(start_paused = true)]
async fn the_metrics_count_actors_and_reconciles_by_result() {
    let mut registry = Registry::default();
    let options = Options {
        queue_metrics: Some((workqueue::Metrics::register(&mut registry), "cronjob".to_owned())),
        metrics: Some(Metrics::register(&mut registry).supervisor("cronjob")),
        ..Options::new(Clock::starting_at(noon()))
    };
    let supervisor = Supervisor::new(ScriptedReconciler::default(), options);
    let script = [Script::Panic, Script::Return(Next::failed(Retry::Conflict, None))];
    supervisor.reconciler().script.lock().unwrap().extend(script);
    supervisor.open();
    supervisor.send(key("a"), TestMessage::Generation(1));
    supervisor.send(key("b"), TestMessage::Generation(1));
    let _ = tokio::time::timeout(Duration::from_secs(5), supervisor.run(CancellationToken::new(), BUDGET)).await;
    let mut text = String::new();
    prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
    for line in [
        "engine_actors{name=\"cronjob\"} 2",
        "engine_steps_total{name=\"cronjob\",result=\"panicked\"} 1",
        "engine_steps_total{name=\"cronjob\",result=\"conflict\"} 1",
        "engine_steps_total{name=\"cronjob\",result=\"done\"} 2",
        "workqueue_adds_total{name=\"cronjob\"} 4",
        "workqueue_depth{name=\"cronjob\"} 0",
    ] {
        assert!(text.lines().any(|l| l == line), "no {line} in\n{text}");
    }
}
