//! Tests that messages are merged so that the latest wins, and that none is lost in a race with a reconcile or a
//! deletion.

use std::collections::BTreeMap;

use super::*;

#[tokio::test(start_paused = true)]
async fn many_messages_cause_one_reconcile_that_sees_the_latest() {
    let fixture = Fixture::new();
    (1..=10).for_each(|generation| fixture.send("a", TestMessage::Generation(generation)));
    fixture.supervisor.open();
    fixture.run();
    sleep_ms(10).await;
    assert_eq!(fixture.reconciles().iter().map(|reconcile| reconcile.generation).collect::<Vec<_>>(), [Some(10)]);
}

#[tokio::test(start_paused = true)]
async fn a_message_during_a_reconcile_causes_another_reconcile() {
    let fixture = Fixture::opened();
    let resume = Arc::new(Notify::new());
    fixture.script([Script::Wait(resume.clone(), Next::done(None))]);
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(10).await;
    fixture.send("a", TestMessage::Generation(2));
    fixture.send("a", TestMessage::Generation(3));
    sleep_ms(10).await;
    assert_eq!(fixture.reconciles().len(), 1, "one reconcile at a time");
    resume.notify_one();
    sleep_ms(10).await;
    assert_eq!(
        fixture.reconciles().iter().map(|reconcile| reconcile.generation).collect::<Vec<_>>(),
        [Some(1), Some(3)]
    );
}

#[tokio::test(start_paused = true)]
async fn a_message_can_request_a_delayed_reconcile() {
    let fixture = Fixture::opened();
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(10).await;
    fixture.send("a", TestMessage::Requests(Wake::After(Duration::from_secs(5))));
    sleep_ms(60_000).await;
    assert_eq!(fixture.reconcile_times_s(), [0, 5]);
}

#[tokio::test(start_paused = true)]
async fn a_panic_while_merging_a_message_is_caught_and_the_object_is_reconciled() {
    let fixture = Fixture::opened();
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(10).await;
    fixture.send("a", TestMessage::Panic);
    fixture.send("b", TestMessage::Generation(1));
    sleep_ms(10).await;
    assert_eq!(fixture.reconciles().len(), 3);
}

#[tokio::test(start_paused = true)]
async fn deleting_an_object_removes_its_actor_delay_and_failures() {
    let fixture = Fixture::opened();
    for name in ["a", "b", "c"] {
        fixture.script([Script::Return(Next::failed(Retry::Backoff, Fixture::at_s(3600)))]);
        fixture.send(name, TestMessage::Generation(1));
        sleep_ms(1).await;
    }
    let counts = fixture.supervisor.counts();
    assert_eq!((counts.cells, counts.queues.delayed, counts.queues.limiter_records), (3, 3, 3));
    ["a", "b", "c"].into_iter().for_each(|name| fixture.send(name, TestMessage::Deleted));
    sleep_ms(1).await;
    assert_eq!(fixture.supervisor.counts(), Counts::default());
    sleep_ms(7_200_000).await;
    assert_eq!(fixture.reconciles().len(), 6, "no timer is left");
}

#[tokio::test(start_paused = true)]
async fn a_message_that_races_with_the_removal_keeps_the_actor() {
    let in_an_hour = TestMessage::Requests(Wake::After(Duration::from_secs(3600)));
    for (message, generation) in [(TestMessage::Generation(2), Some(2)), (in_an_hour, None)] {
        let fixture = Fixture::opened();
        let resume = Arc::new(Notify::new());
        fixture.script([Script::Wait(resume.clone(), Next::gone())]);
        fixture.send("a", TestMessage::Deleted);
        sleep_ms(10).await;
        fixture.send("a", message);
        resume.notify_one();
        sleep_ms(10).await;
        assert_eq!(
            fixture.reconciles().iter().map(|reconcile| reconcile.generation).collect::<Vec<_>>(),
            [None, generation]
        );
        assert_eq!(fixture.supervisor.counts().cells, usize::from(generation.is_some()));
    }
}

#[tokio::test(start_paused = true)]
async fn an_object_created_again_under_the_same_name_gets_a_fresh_actor() {
    let fixture = Fixture::opened();
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(10).await;
    fixture.send("a", TestMessage::Deleted);
    sleep_ms(10).await;
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(10).await;
    let reconciles: Vec<_> =
        fixture.reconciles().iter().map(|reconcile| (reconcile.generation, reconcile.count)).collect();
    assert_eq!(reconciles, [(Some(1), 1), (None, 2), (Some(1), 1)]);
}

/// Senders, workers and removals race on real threads in real time. In the end, every actor must have been reconciled
/// with its last message.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_message_is_lost_among_racing_senders_and_removals() {
    let fixture = Arc::new(Fixture::opened());
    let senders = TaskTracker::new();
    for sender in 0..4 {
        let fixture = fixture.clone();
        senders.spawn(async move {
            for round in 1..=2_000_u32 {
                let name = format!("{sender}-{}", round % 37);
                fixture.send(&name, if round % 5 == 0 { TestMessage::Deleted } else { TestMessage::Generation(round) });
                if round % 16 == 0 {
                    tokio::task::yield_now().await;
                }
            }
            for n in 0..37 {
                fixture.send(&format!("{sender}-{n}"), TestMessage::Generation(9_999));
            }
        });
    }
    senders.close();
    senders.wait().await;
    let busy = |counts: Counts| counts.queues != Default::default();
    while busy(fixture.supervisor.counts()) {
        tokio::task::yield_now().await;
    }
    let last: BTreeMap<_, _> =
        fixture.reconciles().into_iter().map(|reconcile| (reconcile.key, reconcile.generation)).collect();
    assert_eq!(last.len(), 4 * 37);
    assert!(last.values().all(|generation| *generation == Some(9_999)));
    last.into_keys().for_each(|key| fixture.supervisor.send(key, TestMessage::Deleted));
    while fixture.supervisor.counts() != Counts::default() {
        tokio::task::yield_now().await;
    }
    fixture.stop.cancel();
}
