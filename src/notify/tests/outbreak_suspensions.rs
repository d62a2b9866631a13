//! A post about a repaired CronJob counts those that were suspended with it, and one about a later outage does not.

use std::ops::Range;

use super::outbreaks::{cronjob, fail, posts, rig};
use super::*;

fn refuse(rig: &Rig, indexes: Range<usize>, run: u32) {
    indexes.for_each(|index| fail(rig, &cronjob(index), run, Some("error: connection to db refused")));
}

/// Six CronJobs have failed and are suspended, and the first of them has been repaired.
async fn five_still_suspended() -> Rig {
    let rig = rig();
    refuse(&rig, 0..6, 1);
    sleep_secs(60).await;
    (0..6).for_each(|index| rig.set_alert(&cronjob(index), None));
    resume_and_repair(&rig, 0).await;
    assert_eq!(last_heading(&rig).await, "*1 CronJob recovered*, 5 suspended or no longer watched");
    rig
}

async fn resume_and_repair(rig: &Rig, index: usize) {
    rig.set_alert(&cronjob(index), Some(Failed));
    sleep_secs(40).await;
    rig.send(&cronjob(index), 9, Recovered);
}

/// The first line of the last post, once no news waits.
async fn last_heading(rig: &Rig) -> String {
    sleep_secs(330).await;
    posts(rig).pop().unwrap().1.lines().next().unwrap().to_owned()
}

#[tokio::test(start_paused = true)]
async fn each_repair_counts_the_cronjobs_that_are_still_suspended() {
    let rig = five_still_suspended().await;
    resume_and_repair(&rig, 1).await;
    assert_eq!(last_heading(&rig).await, "*1 CronJob recovered*, 4 suspended or no longer watched");
    // A manual run repairs one without a resumption.
    rig.send(&cronjob(2), 9, Recovered);
    assert_eq!(last_heading(&rig).await, "*1 CronJob recovered*, 3 suspended or no longer watched");
}

#[tokio::test(start_paused = true)]
async fn a_repair_that_needs_two_attempts_counts_them_too() {
    let rig = five_still_suspended().await;
    rig.set_alert(&cronjob(1), Some(Failed));
    refuse(&rig, 1..2, 2);
    sleep_secs(60).await;
    rig.send(&cronjob(1), 9, Recovered);
    assert_eq!(last_heading(&rig).await, "*1 CronJob recovered*, 4 suspended or no longer watched");
}

#[tokio::test(start_paused = true)]
async fn a_later_outage_counts_only_its_own_suspended_cronjobs() {
    let rig = five_still_suspended().await;
    // The repaired one fails again.
    refuse(&rig, 0..1, 10);
    refuse(&rig, 10..14, 1);
    assert!(last_heading(&rig).await.starts_with("*5 CronJobs failed*"), "{:#?}", posts(&rig));
    (10..14).for_each(|index| rig.set_alert(&cronjob(index), None));
    rig.send(&cronjob(0), 11, Recovered);
    assert_eq!(last_heading(&rig).await, "*1 CronJob recovered*, 4 suspended or no longer watched");
    resume_and_repair(&rig, 10).await;
    assert_eq!(last_heading(&rig).await, "*1 CronJob recovered*, 3 suspended or no longer watched");
}

#[tokio::test(start_paused = true)]
async fn a_repair_during_a_later_outage_does_not_add_the_suspended_cronjobs_to_its_failures() {
    let rig = five_still_suspended().await;
    refuse(&rig, 10..15, 1);
    rig.send(&cronjob(1), 9, Recovered);
    assert_eq!(last_heading(&rig).await, "*1 CronJob recovered*, 4 suspended or no longer watched, 5 still broken");
    assert!(posts(&rig).pop().unwrap().1.contains("\n*5 CronJobs failed*"), "{:#?}", posts(&rig));
}
