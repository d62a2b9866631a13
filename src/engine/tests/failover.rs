//! Tests of a supervisor on standby, of the order of reconciles after a failover, and of aborting reconciles.

use super::*;

/// A running supervisor on standby. It has one shard and one shared permit, so reconciles run in the order of the
/// queue.
fn standing_by() -> Fixture {
    let clock = Clock::starting_at(noon());
    let options = Options { shards: 1, concurrent_steps: 1, ..Options::new(clock.clone()) };
    let supervisor = Supervisor::new(ScriptedReconciler::default(), options);
    supervisor.stand_by();
    let fixture = Fixture { clock, supervisor, stop: CancellationToken::new(), tasks: TaskTracker::new() };
    fixture.run();
    fixture
}

fn names(fixture: &Fixture) -> Vec<String> {
    fixture.reconciles().iter().map(|reconcile| reconcile.key.name.to_string()).collect()
}

#[tokio::test(start_paused = true)]
async fn a_standby_merges_messages_and_enqueues_nothing() {
    let fixture = standing_by();
    fixture.send("a", TestMessage::Generation(1));
    fixture.send("b", TestMessage::Requests(Wake::After(Duration::from_secs(1))));
    fixture.send("a", TestMessage::Generation(2));
    sleep_ms(3_600_000).await;
    assert!(fixture.supervisor.is_standing_by());
    let counts = fixture.supervisor.counts();
    assert_eq!((counts.cells, counts.queues), (2, Default::default()));
    assert_eq!(fixture.supervisor.mail(&key("a")), Some(Some(2)));
    assert_eq!(fixture.supervisor.mail(&key("c")), None);
    assert_eq!(fixture.reconciles(), []);
}

#[tokio::test(start_paused = true)]
async fn a_standby_removes_the_actors_of_deleted_objects() {
    let fixture = standing_by();
    fixture.send("a", TestMessage::Generation(1));
    fixture.send("b", TestMessage::Generation(1));
    fixture.supervisor.send_gone(key("a"), TestMessage::Generation(2));
    fixture.supervisor.send_gone(key("unknown"), TestMessage::Generation(2));
    assert_eq!(fixture.supervisor.counts().cells, 1);
    fixture.supervisor.send_existing(key("deleted"), TestMessage::Generation(1), |_| false);
    assert_eq!(fixture.supervisor.counts().cells, 1);
    fixture.supervisor.take_over();
    fixture.supervisor.send_gone(key("b"), TestMessage::Generation(2));
    sleep_ms(10).await;
    // The leader keeps the actor, and leaves it to a reconcile to notice the deletion.
    assert_eq!(names(&fixture), ["b"]);
}

#[tokio::test(start_paused = true)]
async fn a_failover_reconciles_overdue_objects_first_and_in_order_of_due_time() {
    let fixture = standing_by();
    // The generation is the due time in seconds after noon, and 0 means never.
    for (name, due_s) in [("z", 0), ("late", 50), ("first", 10), ("a", 0), ("second", 20), ("m", 400)] {
        fixture.send(name, TestMessage::Generation(due_s));
    }
    sleep_ms(60_000).await;
    fixture.supervisor.take_over();
    sleep_ms(10).await;
    assert_eq!(names(&fixture), ["first", "second", "late", "m", "a", "z"]);
}

#[tokio::test(start_paused = true)]
async fn a_panic_while_computing_a_due_time_does_not_stop_the_failover() {
    let fixture = standing_by();
    for (name, due_s) in [("a", PANICS_IN_DUE), ("never", 0), ("due", 10)] {
        fixture.send(name, TestMessage::Generation(due_s));
    }
    sleep_ms(60_000).await;
    fixture.supervisor.take_over();
    sleep_ms(10).await;
    assert_eq!(names(&fixture), ["due", "a", "never"]);
}

#[tokio::test(start_paused = true)]
async fn a_failover_sets_timers_before_the_first_reconcile_of_an_object() {
    let fixture = standing_by();
    let resume = Arc::new(Notify::new());
    fixture.script([Script::Wait(resume.clone(), Next::done(None))]);
    fixture.send("busy", TestMessage::Generation(1));
    for name in ["b", "c", "d"] {
        fixture.send(name, TestMessage::Generation(0));
    }
    fixture.send("soon", TestMessage::Generation(61));
    sleep_ms(60_000).await;
    fixture.supervisor.take_over();
    sleep_ms(5_000).await;
    resume.notify_one();
    sleep_ms(10).await;
    // `soon` became due while `busy` held the only permit, so it comes before the keys with low priority.
    assert_eq!(names(&fixture)[..2], ["busy", "soon"]);
    assert_eq!(fixture.reconciles().len(), 5);
}

#[tokio::test(start_paused = true)]
async fn after_a_failover_a_message_causes_a_reconcile() {
    let fixture = standing_by();
    fixture.supervisor.take_over();
    assert!(!fixture.supervisor.is_standing_by());
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(10).await;
    assert_eq!(fixture.reconcile_times_s(), [0]);
}

#[tokio::test(start_paused = true)]
async fn cancelling_the_cut_token_aborts_reconciles_at_once() {
    let fixture = Fixture::new();
    fixture.supervisor.open();
    let (cut, supervisor) = (CancellationToken::new(), fixture.supervisor.clone());
    let run = fixture.tasks.spawn({
        let (cut, stop) = (cut.clone(), fixture.stop.clone());
        async move { supervisor.run_until_cut(stop, BUDGET, cut).await }
    });
    fixture.script([Script::Wait(Arc::new(Notify::new()), Next::done(None))]);
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(10).await;
    cut.cancel();
    assert_eq!(run.await.unwrap(), 1);
    assert_eq!(fixture.clock.wall(), noon() + TimeDelta::milliseconds(10));
    assert_eq!(fixture.supervisor.counts().queues.in_flight, 0);
}
