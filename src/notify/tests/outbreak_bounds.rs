//! How late and how often Slack hears of a large outbreak.

use proptest::collection::vec;
use proptest::option::weighted;
use proptest::prelude::*;

use super::outbreaks::{cronjob, fail, posts, refuse_at, rig};
use super::*;

const HOUR_S: u64 = 3600;
const NEWS_WITHIN_S: u64 = 330;

#[tokio::test(start_paused = true)]
async fn the_sixth_host_of_an_outage_is_named_in_the_next_update() {
    let rig = rig();
    (0..6).for_each(|index| refuse_at(&rig, &cronjob(index), "db-1"));
    for host in 2..=6 {
        sleep_secs(21).await;
        refuse_at(&rig, &format!("shop/on-{host}"), &format!("db-{host}"));
    }
    sleep_secs(NEWS_WITHIN_S).await;
    assert!(posts(&rig).pop().unwrap().1.contains("shop/on-6"), "{:#?}", posts(&rig));
}

#[tokio::test(start_paused = true)]
async fn recoveries_in_a_rolling_outage_do_not_let_more_causes_skip_the_wait() {
    let rig = rig();
    (0..5).for_each(|index| refuse_at(&rig, &cronjob(index), "db-0"));
    for host in 1..=11 {
        sleep_secs(8).await;
        refuse_at(&rig, &cronjob(4 + host), &format!("db-{host}"));
        sleep_secs(22).await;
        rig.send(&cronjob(4 + host), 2, Recovered);
    }
    sleep_secs(HOUR_S).await;
    assert!(posts(&rig).len() <= 7, "{:#?}", posts(&rig));
    assert_eq!(rig.counts("slack")[1..], [0, 0]);
}

/// One CronJob of an outbreak.
#[derive(Clone, Debug)]
struct Member {
    host: usize,
    /// The seconds at which it fails, recovers, fails again and so on.
    changes_s: Vec<u64>,
}

/// The first five fail within seconds or minutes, so that most outbreaks become large.
fn members() -> impl Strategy<Value = Vec<Member>> {
    let hosts = prop_oneof![1..4_usize, 4..40_usize];
    let (onset_s, recovering) = (prop_oneof![1..5_u64, 5..300_u64], prop_oneof![Just(0.5), Just(0.999)]);
    (hosts, onset_s, 1..2 * HOUR_S, recovering).prop_flat_map(|(hosts, onset_s, length_s, recovering)| {
        let member = (0..hosts, 0..length_s, weighted(recovering, vec(20..900_u64, 1..4)));
        vec(member, 5..120).prop_map(move |drawn| {
            let mut members = Vec::new();
            for (host, first_s, gaps_s) in drawn {
                let mut changes_s = vec![if members.len() < 5 { first_s % onset_s } else { first_s }];
                for gap_s in gaps_s.unwrap_or_default() {
                    changes_s.push(changes_s.last().unwrap() + gap_s);
                }
                members.push(Member { host, changes_s });
            }
            members
        })
    })
}

/// How many members are broken after each change.
fn broken_over_time(members: &[Member]) -> Vec<(u64, usize)> {
    let is_broken = |member: &&Member, at_s: u64| member.changes_s.iter().filter(|it| **it <= at_s).count() % 2 == 1;
    let mut times_s = Vec::from_iter(members.iter().flat_map(|member| &member.changes_s).copied());
    times_s.sort_unstable();
    times_s.into_iter().map(|at_s| (at_s, members.iter().filter(|member| is_broken(member, at_s)).count())).collect()
}

/// How often the outbreak doubles from five on. That count starts again once, when no member is broken.
fn doublings(broken: &[(u64, usize)]) -> usize {
    let end = broken.iter().position(|(_, count)| *count == 0).unwrap_or(broken.len());
    let doublings_in = |period: &[(u64, usize)]| {
        let most = period.iter().map(|(_, count)| *count).max().unwrap_or(0);
        (0..).take_while(|doubling| 5 << doubling <= most).count()
    };
    doublings_in(&broken[..end]) + doublings_in(&broken[end..])
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Fail,
    Recover,
    /// Expects that Slack has been told of the failure.
    Check,
}

/// Plays the outbreak, followed by more than a day of hourly reminders. Returns the second of each post.
async fn play(members: &[Member]) -> Vec<u64> {
    let mut steps = Vec::new();
    for (index, Member { changes_s, .. }) in members.iter().enumerate() {
        for (run, at_s) in (1..).zip(changes_s) {
            if run % 2 == 1 {
                steps.extend([(*at_s, Step::Fail, index, run), (at_s + NEWS_WITHIN_S, Step::Check, index, run)]);
            } else {
                steps.push((*at_s, Step::Recover, index, run));
            }
        }
        if changes_s.len() % 2 == 1 {
            let last_s = changes_s.last().unwrap();
            steps.extend((1..29).map(|hour| (last_s + u64::from(hour) * HOUR_S, Step::Fail, index, 10 + hour)));
        }
    }
    steps.sort();

    let (rig, mut now_s) = (rig(), 0);
    for (at_s, step, index, run) in steps {
        if at_s > now_s {
            sleep_secs(at_s - now_s).await;
            now_s = at_s;
        }
        let name = cronjob(index);
        let line = format!("error: connection to server at db-{} failed: Connection refused", members[index].host);
        match step {
            Step::Fail => fail(&rig, &name, run, Some(&line)),
            Step::Recover => _ = rig.send(&name, run, Recovered),
            Step::Check => {
                // A failure is also settled if its recovery replaces it, so a post must have followed too.
                let has_post = times_s(&rig).last() >= Some(&(now_s - NEWS_WITHIN_S));
                assert!(has_post && rig.notifier.is_settled(&format!("{name}/{run}/failed")), "{name} at {now_s} s");
            }
        }
    }
    assert_eq!(rig.counts("slack")[1], 0);
    assert!(posts(&rig).iter().all(|(_, post)| post.len() < 2000));
    times_s(&rig)
}

fn times_s(rig: &Rig) -> Vec<u64> {
    rig.accepted("slack").iter().map(|post| post.at_ms.unsigned_abs() / 1000).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, max_shrink_iters: 16, failure_persistence: None, ..Default::default() })]

    #[test]
    #[ignore = "slow"]
    fn news_arrives_within_330_seconds_in_30_posts_an_hour_plus_the_doublings_and_reminders_in_25_a_day(members in members()) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let times_s = runtime.block_on(play(&members));
        let count = |from_s: u64, hours: u64| {
            times_s.iter().filter(|at_s| (from_s..from_s + hours * HOUR_S).contains(at_s)).count()
        };
        let last_news_s = members.iter().flat_map(|member| &member.changes_s).max().unwrap() + NEWS_WITHIN_S;
        // Recovered members are forgotten after a day.
        let stays_large = members.iter().filter(|member| member.changes_s.len() % 2 == 1).count() >= 5;
        // Fewer than five are not paced.
        let broken = broken_over_time(&members);
        let Some(large) = broken.iter().position(|(_, count)| *count >= 5) else { return Ok(()) };
        let (large_s, most_posts) = (broken[large].0, 30 + doublings(&broken[large..]));
        for at_s in times_s.iter().filter(|at_s| **at_s >= large_s) {
            prop_assert!(count(*at_s, 1) <= most_posts, "{times_s:?}");
            if stays_large && *at_s > last_news_s { prop_assert!(count(*at_s, 24) <= 25, "{times_s:?}"); }
        }
    }
}
