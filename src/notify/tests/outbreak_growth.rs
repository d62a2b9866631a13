//! Slack hears of an outbreak each time that it doubles, and does not hear again of one that is over.

use super::outbreaks::{cronjob, posts, refuse_at, rig};
use super::*;

fn refuse(rig: &Rig, indexes: std::ops::Range<usize>) {
    indexes.for_each(|index| refuse_at(rig, &cronjob(index), "db"));
}

/// A later run of a CronJob that has failed before.
fn relapse(rig: &Rig, index: usize, run: u32) {
    let line = "error: connection to server at db, port 5432 failed: Connection refused";
    super::outbreaks::fail(rig, &cronjob(index), run, Some(line));
}

fn recover(rig: &Rig, indexes: std::ops::Range<usize>, run: u32) {
    indexes.for_each(|index| _ = rig.send(&cronjob(index), run, Recovered));
}

/// The second of each post about failures, and how many it counts.
fn sizes(rig: &Rig) -> Vec<(i64, usize)> {
    let size = |post: &SentRequest| {
        let text = post.text("/text");
        let count = match text.split_once(" CronJobs failed") {
            Some((before, _)) => before.rsplit('*').next().unwrap().parse().unwrap(),
            None => text.matches("*failed*").count(),
        };
        (count > 0).then_some((post.at_ms / 1000, count))
    };
    rig.accepted("slack").iter().filter_map(size).collect()
}

#[tokio::test(start_paused = true)]
async fn nineteen_failures_after_the_first_are_in_the_next_digest() {
    let rig = rig();
    refuse(&rig, 0..1);
    sleep_secs(2).await;
    refuse(&rig, 1..20);
    sleep_secs(600).await;
    assert_eq!(sizes(&rig), [(0, 1), (20, 20)]);
}

#[tokio::test(start_paused = true)]
async fn of_500_failures_in_two_minutes_slack_knows_half_within_a_digest() {
    let rig = rig();
    for index in 0..500 {
        refuse(&rig, index..index + 1);
        tokio::time::sleep(Duration::from_millis(240)).await;
    }
    sleep_secs(600).await;
    let sizes = sizes(&rig);
    assert!(sizes.iter().any(|(at_s, size)| *at_s <= 140 && *size > 250), "{sizes:?}");
    assert!(sizes.len() <= 6 && sizes.last().unwrap().1 == 500, "{sizes:?}");
}

#[tokio::test(start_paused = true)]
async fn four_old_failures_in_staging_do_not_hide_the_size_of_an_outage_in_production() {
    let rig = rig();
    (0..4).for_each(|index| refuse_at(&rig, &format!("staging/sync-{index}"), "db-1"));
    sleep_secs(7200).await;
    refuse_at(&rig, "prod/sync-0", "db-2");
    sleep_secs(2).await;
    (1..20).for_each(|index| refuse_at(&rig, &format!("prod/sync-{index}"), "db-2"));
    sleep_secs(600).await;
    assert_eq!(sizes(&rig), [(0, 4), (7200, 1), (7220, 20)]);
}

#[tokio::test(start_paused = true)]
async fn one_failure_every_30_seconds_is_posted_at_each_doubling_and_otherwise_by_the_clock() {
    let rig = rig();
    for index in 0..40 {
        refuse(&rig, index..index + 1);
        sleep_secs(30).await;
    }
    // The fifth is not twice the fourth.
    let seconds = Vec::from_iter(sizes(&rig).iter().map(|(at_s, _)| *at_s));
    assert_eq!(seconds, [0, 30, 60, 90, 210, 450, 750, 1050]);
}

#[tokio::test(start_paused = true)]
async fn a_second_outage_within_the_hour_is_posted_at_once_and_counts_only_its_own_cronjobs() {
    let rig = rig();
    refuse(&rig, 0..20);
    sleep_secs(60).await;
    recover(&rig, 0..20, 2);
    sleep_secs(60).await;
    relapse(&rig, 0, 3);
    refuse(&rig, 20..25);
    sleep_secs(60).await;
    recover(&rig, 0..1, 4);
    recover(&rig, 20..25, 2);
    sleep_secs(600).await;
    assert_eq!(sizes(&rig), [(0, 20), (120, 6)]);
    let (_, last) = posts(&rig).pop().unwrap();
    assert!(last.starts_with("*6 CronJobs recovered*\n"), "{last}");
}

#[tokio::test(start_paused = true)]
async fn a_failure_after_the_all_clear_waits_for_the_clock_and_recovers_alone() {
    let rig = rig();
    refuse(&rig, 0..6);
    sleep_secs(60).await;
    recover(&rig, 0..5, 2);
    rig.set_alert(&cronjob(5), None);
    sleep_secs(60).await;
    refuse_at(&rig, "shop/payouts", "db");
    sleep_secs(300).await;
    rig.send("shop/payouts", 2, Recovered);
    sleep_secs(600).await;
    let posts = posts(&rig);
    assert_eq!(Vec::from_iter(posts.iter().map(|(minute, _)| *minute)), [0, 1, 6, 11]);
    assert!(posts[2].1.starts_with("*1 CronJob failed*"), "{posts:#?}");
    assert!(posts[3].1.starts_with("*1 CronJob recovered*\n"), "{posts:#?}");
}

#[tokio::test(start_paused = true)]
async fn a_failure_that_ends_while_it_waits_is_shown_with_its_recovery() {
    let rig = rig();
    refuse(&rig, 0..5);
    sleep_secs(60).await;
    recover(&rig, 0..5, 2);
    sleep_secs(30).await;
    refuse_at(&rig, "shop/payouts", "db");
    sleep_secs(20).await;
    rig.send("shop/payouts", 2, Recovered);
    sleep_secs(600).await;
    let (_, last) = posts(&rig).pop().unwrap();
    for part in ["*1 CronJob recovered*\n", "It had failed", "`shop/payouts`", "Connection refused"] {
        assert!(last.contains(part), "{part} is not in {last}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_all_clear_that_is_retried_still_counts_the_earlier_recoveries() {
    let rig = rig();
    refuse(&rig, 0..6);
    sleep_secs(60).await;
    recover(&rig, 0..5, 2);
    sleep_secs(300).await;
    rig.reply(|_| status(503));
    recover(&rig, 5..6, 2);
    sleep_secs(30).await;
    rig.reply(|_| status(200));
    sleep_secs(90).await;
    let (_, last) = posts(&rig).pop().unwrap();
    assert!(rig.errors("slack") > 0 && last.starts_with("*6 CronJobs recovered*"), "{last}");
}
