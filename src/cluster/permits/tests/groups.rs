//! How the two groups of requests share the permits.

use super::*;
use crate::model::RequestGroup::{Other, TimeSensitive};

/// Beside a burst in hundreds of namespaces, a group's share falls to a quarter.
#[tokio::test(start_paused = true)]
async fn either_group_gets_between_a_quarter_and_about_half_of_a_busy_server() {
    for (few, many) in [(TimeSensitive, Other), (Other, TimeSensitive)] {
        // The few are inside the only namespace, inside one of hundreds, outside of them, and one in each.
        for (namespaces, of_few) in [(1, 0..1), (200, 0..1), (200, 200..201), (200, 0..200)] {
            let (permits, server) = (permits(), webhook(1, 10));
            let later = async {
                sleep(Duration::from_secs(5)).await;
                burst_in(few, &permits, JOBS, &server, 200, of_few.clone()).await
            };
            let (_, (_, total)) = tokio::join!(burst_in(many, &permits, JOBS, &server, 3000, 0..namespaces), later);
            let share = (server.each * 200).div_duration_f64(total);
            let expected = if namespaces > 1 { 0.25..0.6 } else { 0.3..0.6 };
            assert!(expected.contains(&share), "{few:?} in {of_few:?} beside {namespaces} namespaces: {share}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn both_groups_together_do_not_make_a_serial_webhook_time_out() {
    for each_ms in (100..=SERIAL_MS).step_by(100) {
        for namespaces in [1, 3, 20] {
            let (permits, serial) = (permits(), webhook(1, each_ms));
            let bursts = [(TimeSensitive, JOBS), (TimeSensitive, PODS), (Other, JOBS), (Other, PODS)]
                .map(|(group, kind)| burst_in(group, &permits, kind, &serial, 75, 0..namespaces));
            let (latency, _) = join_all(bursts).await.into_iter().max().unwrap();
            assert!(latency < WEBHOOK_TIMEOUT, "{each_ms} ms, {namespaces} namespaces: {latency:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_hang_that_one_group_has_met_keeps_the_other_from_the_reserve() {
    let (permits, hanging, healthy) = (permits(), webhook(1000, 10_000), webhook(64, 10));
    let later = async |group, webhook, count, namespaces| {
        sleep(Duration::from_secs(45)).await;
        burst_in(group, &permits, JOBS, webhook, count, namespaces).await
    };
    let (_, _, (_, total)) = tokio::join!(
        biased;
        burst(&permits, JOBS, &hanging, 200, 0..10),
        later(TimeSensitive, &hanging, 10, 0..10),
        later(Other, &healthy, 1, 10..11)
    );
    assert_eq!(total, healthy.each);
}

#[tokio::test(start_paused = true)]
async fn a_namespace_that_hangs_does_not_hold_the_half_of_its_group() {
    let (permits, hanging, server) = (permits(), webhook(1000, 10_000), webhook(64, 100));
    let daily = async {
        sleep(Duration::from_secs(15)).await;
        // One write each earns nothing, so they depend on the shared permits.
        burst(&permits, JOBS, &server, 2000, 1..2001).await
    };
    let (_, (_, total)) = tokio::join!(burst_in(TimeSensitive, &permits, JOBS, &hanging, 100, 0..1), daily);
    assert!(total <= server.each * 2000 / 5 + Duration::from_secs(5), "{total:?}");
}
