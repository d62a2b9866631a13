//! Tests of when a key is requeued after a success, a failure, a panic, a cancellation or a jump of the wall clock. No
//! due time may be lost, and no result may cause a hot loop.

use std::task::Poll;

use futures::FutureExt;
use futures::future::poll_fn;

use super::*;

const NO_DUE_TIME: Option<WallTime> = None;

#[tokio::test(start_paused = true)]
async fn after_a_success_the_next_reconcile_is_at_the_due_time() {
    let fixture = Fixture::opened();
    fixture.script([Script::Return(Next::done(Fixture::at_s(3600)))]);
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(3_599_000).await;
    assert_eq!(fixture.reconcile_times_s(), [0]);
    sleep_ms(1_100).await;
    let reconciles = fixture.reconciles();
    assert_eq!(reconciles.len(), 2);
    let late = reconciles[1].at - Fixture::at_s(3600).unwrap();
    assert!(late >= TimeDelta::zero() && late <= TimeDelta::milliseconds(1), "{late}");
}

#[tokio::test(start_paused = true)]
async fn a_due_time_that_arrives_during_a_reconcile_skips_the_backoff() {
    let waits =
        [Retry::After(Duration::from_secs(3600)), Retry::AtNextDue].map(|retry| Next::failed(retry, Fixture::at_s(5)));
    for next in [Next::done(Fixture::at_s(5))].into_iter().chain(waits) {
        let (fixture, resume) = (Fixture::opened(), Arc::new(Notify::new()));
        // The second reconcile returns the same due time, which has passed before it starts, so it must wait.
        fixture.script([
            Script::Wait(resume.clone(), next),
            Script::Return(Next::failed(Retry::After(Duration::from_secs(60)), Fixture::at_s(5))),
        ]);
        fixture.send("a", TestMessage::Generation(1));
        sleep_ms(10_000).await;
        resume.notify_one();
        sleep_ms(30_000).await;
        assert_eq!(fixture.reconcile_times_s(), [0, 10], "{next:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn without_a_due_time_only_a_message_causes_a_reconcile() {
    let fixture = Fixture::opened();
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(3_600_000).await;
    assert_eq!(fixture.reconcile_times_s(), [0]);
    assert_eq!(fixture.supervisor.counts().queues, Default::default());
    fixture.send("a", TestMessage::Generation(2));
    sleep_ms(10).await;
    assert_eq!(fixture.reconciles()[1].generation, Some(2));
}

#[tokio::test(start_paused = true)]
async fn an_error_is_retried_with_exponential_backoff_and_a_success_resets_it() {
    let fixture = Fixture::opened();
    fixture.script(std::iter::repeat_n(Script::Return(Next::failed(Retry::Backoff, NO_DUE_TIME)), 4));
    fixture.script([Script::Return(Next::failed(Retry::Conflict, NO_DUE_TIME))]);
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(10_000).await;
    let gaps: Vec<_> =
        fixture.reconciles().windows(2).map(|pair| (pair[1].at - pair[0].at).num_milliseconds()).collect();
    assert_eq!(gaps.len(), 5);
    for (gap, longest) in gaps.iter().zip([5, 10, 20, 40, 80]) {
        assert!((longest / 2..=longest + 1).contains(gap), "{gaps:?}");
    }
    assert_eq!(fixture.supervisor.counts().queues.limiter_records, 0);
}

#[tokio::test(start_paused = true)]
async fn a_scaled_clock_shortens_every_delay() {
    let hour = Duration::from_secs(3600);
    // Enough failures for the backoff to reach half a minute.
    let backoffs = vec![Script::Return(Next::failed(Retry::Backoff, NO_DUE_TIME)); 16];
    let retry_after = vec![Script::Return(Next::failed(Retry::After(hour), NO_DUE_TIME))];
    for (wake, script, count) in
        [(Wake::Now, backoffs, 17), (Wake::Now, retry_after, 2), (Wake::After(hour), Vec::new(), 1)]
    {
        let fixture = Fixture::on(Clock::scaled(3600));
        fixture.supervisor.open();
        fixture.run();
        fixture.script(script);
        fixture.send("a", TestMessage::Requests(wake));
        sleep_ms(1_100).await;
        assert_eq!(fixture.reconciles().len(), count, "{wake:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_success_with_a_due_time_resets_the_backoff() {
    // The successful reconcile ends before its due time in the first case, and after it in the second.
    for ends_at_s in [1, 70] {
        let (fixture, resume) = (Fixture::opened(), Arc::new(Notify::new()));
        fixture.script(std::iter::repeat_n(Script::Return(Next::failed(Retry::Backoff, NO_DUE_TIME)), 3));
        fixture.script([Script::Wait(resume.clone(), Next::done(Fixture::at_s(60)))]);
        fixture.script([Script::Return(Next::failed(Retry::Backoff, NO_DUE_TIME))]);
        fixture.send("a", TestMessage::Generation(1));
        sleep_ms(ends_at_s * 1_000).await;
        resume.notify_one();
        sleep_ms(60_000).await;
        let reconciles = fixture.reconciles();
        assert_eq!(reconciles.len(), 6);
        assert!(
            (reconciles[5].at - reconciles[4].at).num_milliseconds() <= 6,
            "the backoff starts over: {reconciles:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn every_kind_of_failure_keeps_the_previous_due_time() {
    let failures = [
        Script::Return(Next::failed(Retry::AtNextDue, NO_DUE_TIME)),
        Script::Return(Next::failed(Retry::Backoff, NO_DUE_TIME)),
        Script::Return(Next::failed(Retry::Conflict, NO_DUE_TIME)),
        Script::Return(Next::failed(Retry::After(Duration::from_secs(20)), NO_DUE_TIME)),
        Script::Return(Next::failed(Retry::After(Duration::from_secs(7200)), NO_DUE_TIME)),
        Script::Panic,
    ];
    for failure in failures {
        let fixture = Fixture::opened();
        fixture.script([Script::Return(Next::done(Fixture::at_s(60))), failure]);
        // A retry before the due time fails too, and returns no due time.
        fixture.script([Script::Return(Next::failed(Retry::AtNextDue, NO_DUE_TIME))]);
        fixture.send("a", TestMessage::Generation(1));
        sleep_ms(10).await;
        fixture.send("a", TestMessage::Generation(2));
        sleep_ms(59_000).await;
        assert!(fixture.reconcile_times_s().iter().all(|second| *second < 60));
        sleep_ms(1_000).await;
        assert!(fixture.reconcile_times_s().contains(&60), "{:?}", fixture.reconcile_times_s());
    }
}

#[tokio::test(start_paused = true)]
async fn a_failure_can_set_a_new_due_time() {
    let fixture = Fixture::opened();
    fixture.script([Script::Return(Next::failed(Retry::AtNextDue, Fixture::at_s(120)))]);
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(200_000).await;
    assert_eq!(fixture.reconcile_times_s(), [0, 120]);
}

#[tokio::test(start_paused = true)]
async fn at_next_due_without_a_due_time_waits_for_a_message() {
    let fixture = Fixture::opened();
    fixture.script([Script::Return(Next::failed(Retry::AtNextDue, NO_DUE_TIME))]);
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(3_600_000).await;
    assert_eq!(fixture.reconcile_times_s(), [0]);
    fixture.send("a", TestMessage::Generation(2));
    sleep_ms(10).await;
    assert_eq!(fixture.reconciles().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_retry_waits_for_the_delay_that_the_server_asked_for() {
    let fixture = Fixture::opened();
    fixture.script([Script::Return(Next::failed(Retry::After(Duration::from_secs(7)), NO_DUE_TIME))]);
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(60_000).await;
    assert_eq!(fixture.reconcile_times_s(), [0, 7]);
}

#[tokio::test(start_paused = true)]
async fn a_result_that_is_always_due_at_once_causes_no_hot_loop() {
    let past = Fixture::at_s(-60);
    let hot = [
        Next::done(past),
        Next::failed(Retry::After(Duration::ZERO), NO_DUE_TIME),
        Next::failed(Retry::AtNextDue, past),
        Next::failed(Retry::Backoff, past),
    ];
    for next in hot {
        let fixture = Fixture::opened();
        fixture.script(std::iter::repeat_n(Script::Return(next), 1_000));
        fixture.send("a", TestMessage::Generation(1));
        sleep_ms(60_000).await;
        let count = fixture.reconciles().len();
        assert!((10..30).contains(&count), "{next:?}: {count} reconciles in a minute");
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_panic_the_key_is_retried_with_a_new_state_and_the_same_mailbox() {
    let fixture = Fixture::opened();
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(10).await;
    fixture.script([Script::Panic, Script::Panic]);
    fixture.send("a", TestMessage::Generation(2));
    fixture.send("b", TestMessage::Generation(1));
    sleep_ms(1_000).await;
    let reconciles_of =
        |name| fixture.reconciles().into_iter().filter(|reconcile| reconcile.key == key(name)).collect::<Vec<_>>();
    let (a, b) = (reconciles_of("a"), reconciles_of("b"));
    assert_eq!(a.len() + b.len(), 5, "both are retried after their panics");
    assert!(
        [&a, &b].iter().all(|reconciles| reconciles.last().is_some_and(|last| last.count == 1)),
        "the state is new: {a:?} {b:?}"
    );
    assert_eq!(a.last().unwrap().generation, Some(2), "the mailbox survives");
    assert_eq!(fixture.supervisor.reconciler().discarded.lock().unwrap().len(), 2);
    assert_eq!(fixture.supervisor.counts().queues, Default::default());
}

#[tokio::test(start_paused = true)]
async fn a_reconcile_cancelled_at_any_await_keeps_the_state_and_is_retried() {
    const AWAITS: u32 = 5;
    for polls in 0..=AWAITS {
        let fixture = Fixture::new();
        fixture.send("a", TestMessage::Generation(1));
        fixture.script([Script::Yield(AWAITS, Next::done(NO_DUE_TIME))]);
        let engine = &fixture.supervisor.engine;
        let queue = engine.queue_of(&key("a"));
        let guard = queue.get().await.unwrap();
        let mut reconcile = Box::pin(engine.reconcile_key(&guard, fixture.permit()));
        for _ in 0..polls {
            assert!(poll_fn(|cx| Poll::Ready(reconcile.poll_unpin(cx).is_pending())).await);
        }
        drop(reconcile);
        drop(guard);
        // A future that was never polled has not checked out the actor, so it requeues nothing.
        let began = polls > 0;
        assert_eq!(queue.counts().delayed, usize::from(began), "after {polls} polls");
        if began {
            fixture.supervisor.open();
            fixture.run();
            sleep_ms(1_000).await;
            let last = fixture.reconciles().last().cloned().unwrap();
            assert_eq!((last.generation, last.count), (Some(1), 2), "the state was kept");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_reconcile_keeps_the_due_time() {
    let fixture = Fixture::new();
    let engine = &fixture.supervisor.engine;
    let queue = engine.queue_of(&key("a"));
    fixture.script([Script::Return(Next::done(Fixture::at_s(60))), Script::Yield(1, Next::done(NO_DUE_TIME))]);
    for _ in 0..2 {
        fixture.send("a", TestMessage::Generation(1));
        let guard = queue.get().await.unwrap();
        engine.reconcile_key(&guard, fixture.permit()).now_or_never();
    }
    fixture.script([Script::Return(Next::failed(Retry::AtNextDue, NO_DUE_TIME))]);
    fixture.supervisor.open();
    fixture.run();
    sleep_ms(61_000).await;
    assert_eq!(fixture.reconcile_times_s(), [0, 0, 0, 60]);
}

#[tokio::test(start_paused = true)]
async fn a_forward_clock_jump_reconciles_what_became_due_within_a_second() {
    let fixture = Fixture::opened();
    fixture.script(
        [Fixture::at_s(7200), Fixture::at_s(3600), Fixture::at_s(90_000)].map(|due| Script::Return(Next::done(due))),
    );
    for name in ["later", "sooner", "tomorrow"] {
        fixture.send(name, TestMessage::Generation(1));
        sleep_ms(10).await;
    }
    fixture.clock.step(TimeDelta::hours(3));
    sleep_ms(1_000).await;
    let requeued: Vec<_> = fixture.reconciles().split_off(3).into_iter().map(|reconcile| reconcile.key).collect();
    assert_eq!(requeued.len(), 2, "{requeued:?}");
    assert!(!requeued.contains(&key("tomorrow")));
    let left = fixture.clock.until(Fixture::at_s(90_000).unwrap());
    sleep_ms(u64::try_from(left.as_millis()).unwrap() + 2).await;
    assert_eq!(fixture.reconciles().last().unwrap().key, key("tomorrow"), "on time by the new clock");
    assert_eq!(fixture.reconcile_times_s().last(), Some(&90_000));
}

#[tokio::test(start_paused = true)]
async fn a_forward_clock_jump_reconciles_an_actor_with_a_new_message() {
    let fixture = Fixture::opened();
    fixture.script([Script::Return(Next::done(Fixture::at_s(90_000)))]);
    fixture.send("edited", TestMessage::Generation(1));
    sleep_ms(10).await;
    // This message requests a reconcile in an hour, which the actor's stored due time does not reflect.
    fixture.send("edited", TestMessage::Requests(Wake::After(Duration::from_secs(3600))));
    fixture.clock.step(TimeDelta::hours(1));
    sleep_ms(1_000).await;
    assert_eq!(fixture.reconciles().len(), 2, "not an hour late by the new clock");
}

#[tokio::test(start_paused = true)]
async fn a_backward_clock_jump_reconciles_every_object_within_a_second() {
    let fixture = Fixture::opened();
    fixture.script([Fixture::at_s(3600), NO_DUE_TIME].map(|due| Script::Return(Next::done(due))));
    for name in ["timed", "idle"] {
        fixture.send(name, TestMessage::Generation(1));
        sleep_ms(10).await;
    }
    // After this jump, the next scheduled time could be a day earlier than the stored due time.
    fixture.clock.step(TimeDelta::days(-1));
    sleep_ms(1_000).await;
    let mut requeued: Vec<_> =
        fixture.reconciles().split_off(2).into_iter().map(|reconcile| reconcile.key.name.to_string()).collect();
    requeued.sort();
    assert_eq!(requeued, ["idle", "timed"]);
}

#[tokio::test(start_paused = true)]
async fn a_clock_jump_that_undoes_one_from_before_the_start_is_noticed() {
    let fixture = Fixture::new();
    // The clock jumps before the supervisor runs, as it can on a standby replica.
    fixture.clock.step(TimeDelta::minutes(-10));
    fixture.run();
    fixture.supervisor.open();
    sleep_ms(10).await;
    fixture.script([Script::Return(Next::done(Fixture::at_s(3600)))]);
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(10).await;
    fixture.clock.step(TimeDelta::minutes(10));
    sleep_ms(3_600_000).await;
    assert_eq!(fixture.reconcile_times_s().last(), Some(&3600), "on time by the right clock");
}

#[tokio::test(start_paused = true)]
async fn small_clock_jumps_are_ignored_until_they_add_up() {
    let fixture = Fixture::opened();
    fixture.script([Script::Return(Next::done(Fixture::at_s(3600)))]);
    fixture.send("a", TestMessage::Generation(1));
    sleep_ms(3_000_000).await;
    for _ in 0..3 {
        fixture.clock.step(TimeDelta::milliseconds(30));
        sleep_ms(1_000).await;
    }
    sleep_ms(597_000 - 59).await;
    assert_eq!(fixture.reconcile_times_s(), [0, 3600], "the timer is reset after the second 30 ms");
}
