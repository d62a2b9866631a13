//! The last post in Slack stays near the number of broken CronJobs, as an outage grows, shrinks and returns.

use std::ops::Range;

use super::outbreaks::{cronjob, fail, posts, rig};
use super::*;
use crate::model::{Lapse, LapseReport};

const HOUR_S: u64 = 3600;
/// The pause between two digests, and the second that planning may take.
const DIGEST_S: u64 = 21;
const REFUSED: &str = "error: connection to server at db, port 5432 failed: Connection refused";

fn refuse(rig: &Rig, indexes: Range<usize>, run: u32) {
    indexes.for_each(|index| fail(rig, &cronjob(index), run, Some(REFUSED)));
}

fn recover(rig: &Rig, indexes: Range<usize>, run: u32) {
    indexes.for_each(|index| _ = rig.send(&cronjob(index), run, Recovered));
}

fn last_post(rig: &Rig) -> String {
    posts(rig).pop().unwrap().1
}

/// The second of each post, and how many CronJobs are broken according to it and the earlier ones.
fn told(rig: &Rig) -> Vec<(u64, usize)> {
    let number_before = |text: &str, words: &str| -> Option<usize> {
        text.split_once(words)?.0.rsplit(['*', ' ']).next()?.parse().ok()
    };
    let (mut told, mut broken) = (Vec::new(), 0);
    for post in rig.accepted("slack") {
        let text = post.text("/text").replace("CronJobs", "CronJob");
        broken = if text.contains("CronJob recovered*") {
            number_before(&text, " still broken").unwrap_or(0)
        } else if let Some(failed) = number_before(&text, " CronJob failed*") {
            failed
        } else {
            broken + text.matches("` *failed*").count() - text.matches("` *recovered*").count()
        };
        told.push((post.at_ms.unsigned_abs() / 1000, broken));
    }
    told
}

fn most_posts_in_an_hour(rig: &Rig) -> usize {
    let told = told(rig);
    let in_hour_from = |from_s: u64| told.iter().filter(|(at_s, _)| (from_s..from_s + HOUR_S).contains(at_s)).count();
    told.iter().map(|(at_s, _)| in_hour_from(*at_s)).max().unwrap()
}

/// A CronJob whose runs fail if they end during an outage.
#[derive(Clone, Copy)]
struct Victim {
    interval_s: u64,
    run_time_s: u64,
}

/// Twelve CronJobs that run every one, two or five minutes, for 2 to 79 seconds.
fn mixed_victims() -> Vec<Victim> {
    let intervals_s = [60, 60, 120, 300].into_iter().cycle();
    (0..12).zip(intervals_s).map(|(index, interval_s)| Victim { interval_s, run_time_s: 2 + 7 * index }).collect()
}

fn daily_victim() -> Victim {
    Victim { interval_s: 24 * HOUR_S, run_time_s: 1 }
}

/// Plays the `outages`, which are given in seconds. Returns the longest time for which the last post was wrong by a
/// factor of two or more, while it or the truth had five or more broken CronJobs.
async fn longest_misleading_s(rig: &Rig, victims: &[Victim], outages: &[Range<u64>]) -> u64 {
    let (mut is_broken, mut truth) = (vec![false; victims.len()], Vec::new());
    for now_s in 0..outages.last().unwrap().end + 900 {
        let is_down = outages.iter().any(|outage| outage.contains(&now_s));
        for (index, victim) in victims.iter().enumerate() {
            let ends_run = now_s >= victim.run_time_s && (now_s - victim.run_time_s).is_multiple_of(victim.interval_s);
            if ends_run && is_broken[index] != is_down {
                is_broken[index] = is_down;
                let notify = if is_down { refuse } else { recover };
                notify(rig, index..index + 1, u32::try_from(now_s).unwrap());
            }
        }
        truth.push(is_broken.iter().filter(|is_broken| **is_broken).count());
        sleep_secs(1).await;
    }
    let (told, mut current_s, mut longest_s) = (told(rig), 0, 0);
    for (now_s, broken) in (0..).zip(truth) {
        let posted = told.iter().rfind(|(at_s, _)| *at_s <= now_s).map_or(0, |(_, posted)| *posted);
        let is_misleading = posted.max(broken) >= 5.max(2 * posted.min(broken));
        current_s = if is_misleading { current_s + 1 } else { 0 };
        longest_s = longest_s.max(current_s);
    }
    longest_s
}

async fn assert_stays_true(victims: &[Victim], outages: &[Range<u64>]) {
    let rig = rig();
    let misleading_s = longest_misleading_s(&rig, victims, outages).await;
    let (posts, told) = (most_posts_in_an_hour(&rig), told(&rig));
    assert!(misleading_s <= DIGEST_S && posts <= 30, "misleading for {misleading_s} s, {posts} posts: {told:?}");
}

#[tokio::test(start_paused = true)]
async fn the_count_of_one_outage_misleads_for_no_longer_than_a_digest() {
    assert_stays_true(&mixed_victims(), std::slice::from_ref(&(0..700))).await;
}

#[tokio::test(start_paused = true)]
async fn the_count_of_three_outages_in_an_hour_misleads_for_no_longer_than_a_digest() {
    assert_stays_true(&mixed_victims(), &[0..700, 1190..1790, 2390..2990]).await;
}

#[tokio::test(start_paused = true)]
async fn a_daily_cronjob_that_stays_broken_does_not_hide_the_next_outage() {
    let victims = [mixed_victims(), vec![daily_victim()]].concat();
    assert_stays_true(&victims, &[0..700, 1790..2390]).await;
}

#[tokio::test(start_paused = true)]
async fn nine_recoveries_just_after_the_first_are_in_the_next_digest() {
    let rig = rig();
    refuse(&rig, 0..11, 1);
    sleep_secs(400).await;
    for index in 0..10 {
        recover(&rig, index..index + 1, 2);
        sleep_secs(1).await;
    }
    sleep_secs(600).await;
    assert_eq!(told(&rig), [(0, 11), (400, 10), (420, 1)]);
    assert!(last_post(&rig).starts_with("*10 CronJobs recovered*, 1 still broken"), "{:#?}", posts(&rig));
}

#[tokio::test(start_paused = true)]
async fn an_early_post_does_not_restart_the_five_minutes() {
    let rig = rig();
    refuse(&rig, 0..8, 1);
    sleep_secs(180).await;
    for index in 0..7 {
        recover(&rig, index..index + 1, 2);
        sleep_secs(12).await;
    }
    sleep_secs(600).await;
    assert_eq!(told(&rig), [(0, 8), (216, 4), (300, 1)]);
}

#[tokio::test(start_paused = true)]
async fn a_reminder_waits_for_an_hour_after_an_early_post() {
    let rig = rig();
    refuse(&rig, 0..8, 1);
    sleep_secs(180).await;
    recover(&rig, 0..4, 2);
    sleep_secs(60).await;
    refuse(&rig, 7..8, 2);
    sleep_secs(2 * HOUR_S).await;
    assert_eq!(Vec::from_iter(posts(&rig).iter().map(|(minute, _)| *minute)), [0, 3, 63]);
}

#[tokio::test(start_paused = true)]
async fn a_later_end_does_not_wait_if_five_were_broken_since_the_previous_one() {
    let rig = rig();
    for (run, victims) in [(1, 6), (3, 6), (5, 4)] {
        refuse(&rig, 0..victims, run);
        sleep_secs(400).await;
        recover(&rig, 2..victims, run + 1);
        sleep_secs(30).await;
        recover(&rig, 0..2, run + 1);
        sleep_secs(570).await;
    }
    let ends_s = Vec::from_iter(told(&rig).iter().filter(|(_, broken)| *broken == 0).map(|(at_s, _)| *at_s));
    assert_eq!(ends_s, [430, 1430, 2700]);
}

/// Ten CronJobs fail and recover in turns, once a minute.
async fn flap(rig: &Rig, minutes: u32) {
    for minute in 0..minutes {
        let notify = if minute % 2 == 0 { refuse } else { recover };
        notify(rig, 0..10, minute + 1);
        sleep_secs(60).await;
    }
}

#[tokio::test(start_paused = true)]
async fn flapping_skips_the_wait_twelve_times_an_hour() {
    let rig = rig();
    flap(&rig, 180).await;
    // The first failures, the first end, the next outage and a post every five minutes are not charged.
    let minutes = Vec::from_iter(posts(&rig).iter().map(|(minute, _)| *minute));
    assert_eq!(minutes[..18], Vec::from_iter(0..18));
    assert_eq!(minutes[18..26], [22, 27, 32, 37, 42, 47, 52, 57]);
    assert_eq!(minutes[26..42], Vec::from_iter(62..78));
    assert!(most_posts_in_an_hour(&rig) <= 30, "{minutes:?}");
}

#[tokio::test(start_paused = true)]
async fn a_spent_budget_does_not_hide_500_failures() {
    let rig = rig();
    flap(&rig, 19).await;
    assert_eq!(told(&rig).last(), Some(&(1020, 0)), "the failures of minute 18 wait");
    for index in 0..500 {
        refuse(&rig, index..index + 1, 100);
        tokio::time::sleep(Duration::from_millis(240)).await;
    }
    sleep_secs(DIGEST_S).await;
    assert!(told(&rig).last().unwrap().1 > 250, "{:?}", told(&rig));
}

#[tokio::test(start_paused = true)]
async fn a_reminder_waits_although_suspensions_have_halved_the_number() {
    let rig = rig();
    refuse(&rig, 0..10, 1);
    sleep_secs(60).await;
    (0..6).for_each(|index| rig.set_alert(&cronjob(index), None));
    refuse(&rig, 9..10, 2);
    sleep_secs(HOUR_S).await;
    assert_eq!(Vec::from_iter(posts(&rig).iter().map(|(minute, _)| *minute)), [0, 60]);
}

#[tokio::test(start_paused = true)]
async fn cronjobs_that_do_not_notify_of_recoveries_count_as_broken() {
    let rig = rig();
    let only_failures = Subscription { kinds: Some([Failed].into_iter().collect()), receivers: None };
    for index in 0..11 {
        let failure = rig.event(&format!("shop/sync-{index}"), 1, Failed);
        let subscription = if index < 8 { Subscription::default() } else { only_failures.clone() };
        rig.notifier.submit(&rig.notifier.route("shop", &subscription), &[Arc::new(failure)], Arc::new(|| ()));
    }
    // Five recoveries leave six of eleven, and the sixth leaves fewer than half.
    for indexes in [0..5, 5..6] {
        sleep_secs(60).await;
        indexes.for_each(|index| _ = rig.send(&format!("shop/sync-{index}"), 2, Recovered));
    }
    sleep_secs(600).await;
    assert_eq!(Vec::from_iter(posts(&rig).iter().map(|(minute, _)| *minute)), [0, 2]);
}

#[tokio::test(start_paused = true)]
async fn lapses_that_skip_the_wait_still_gather() {
    let rig = rig();
    let lapse = LapseReport { kind: Lapse::LostLabel, since: start(), repair: "adopt".to_owned() };
    for run in [1, 3, 5] {
        for index in 0..10 {
            rig.submit(Notification { lapse: Some(lapse.clone()), ..rig.event(&cronjob(index), run, Stuck) });
            sleep_secs(1).await;
        }
        sleep_secs(50).await;
        assert!(last_post(&rig).starts_with("*10 CronJobs are stuck"), "{:#?}", posts(&rig));
        recover(&rig, 0..10, run + 1);
        sleep_secs(60).await;
    }
    assert_eq!(posts(&rig).len(), 6, "{:#?}", posts(&rig));
}
