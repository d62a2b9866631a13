//! Tests of how Slack is told about CronJobs that share a cause.

use super::*;

const REFUSED: &str = "connection to server at pg-main, port 5432 failed: Connection refused";
/// An outbreak of 500 CronJobs can double at 5, 10, 20, 40, 80, 160 and 320.
const DOUBLINGS_OF_500: usize = 7;

/// A Slack receiver that gets output, and a CloudEvents sink.
pub(super) fn rig() -> Rig {
    let mut value = receivers(&["slack", "cloudevents"]);
    value["receivers"][0]["terminationMessages"] = true.into();
    Rig::new(value)
}

pub(super) fn cronjob(index: usize) -> String {
    format!("team-{}/sync-{index}", index % 5)
}

/// Submits a run that has exited with code 2.
pub(super) fn fail(rig: &Rig, cronjob: &str, run: u32, output: Option<&str>) {
    rig.submit(Notification {
        cause: Some("Error".to_owned()),
        message: Some("Container main exited with code 2".to_owned()),
        termination_message: output.map(str::to_owned),
        ..rig.event(cronjob, run, Failed)
    });
}

fn refuse(rig: &Rig, index: usize, run: u32) {
    let output = format!("starting\n02:00:{:02} sync-{index}-{run}-x7kqz error: {REFUSED} after {index}ms", index % 60);
    fail(rig, &cronjob(index), run, Some(&output));
}

/// The minute and the text of each post.
pub(super) fn posts(rig: &Rig) -> Vec<(i64, String)> {
    rig.accepted("slack").iter().map(|post| (post.at_ms / 60_000, post.text("/text"))).collect()
}

#[tokio::test(start_paused = true)]
async fn one_cause_makes_one_entry_and_an_unrelated_failure_keeps_its_own() {
    let rig = rig();
    (0..1000).for_each(|index| refuse(&rig, index, 1));
    fail(&rig, "shop/report", 1, Some("KeyError: 'customer_id'"));
    sleep_secs(600).await;
    let [(_, post)] = &posts(&rig)[..] else { panic!("{:?}", posts(&rig)) };
    assert!(post.contains("*1000 CronJobs failed*: `Error` (since 2026-03-01T02:00:00Z)"), "{post}");
    assert!(post.contains("Latest: `team-0/sync-0`, `team-1/sync-1`, ") && post.contains("`team-4` (200)"), "{post}");
    assert_eq!(post.matches(REFUSED).count(), 1, "{post}");
    assert!(post.contains("CronJob `shop/report` *failed*") && post.contains("KeyError: 'customer_id'"), "{post}");
    assert_eq!((rig.counts("slack"), rig.counts("cloudevents")), ([1001, 0, 0], [1001, 0, 0]));
}

#[tokio::test(start_paused = true)]
async fn nothing_but_the_same_error_line_shows_a_shared_cause() {
    let pairs = [
        [None, None],
        [Some("starting"), Some("starting")],
        [Some("Error: exit status 2"), Some("Error: exit status 2")],
        [
            Some("curl: (22) The requested URL returned error: 503"),
            Some("curl: (22) The requested URL returned error: 401"),
        ],
        [Some("error: cannot connect to db1"), Some("error: cannot connect to redis6")],
    ];
    for outputs in pairs {
        let rig = rig();
        outputs.iter().enumerate().for_each(|(index, output)| fail(&rig, &cronjob(index), 1, *output));
        sleep_secs(60).await;
        assert_eq!(posts(&rig)[0].1.matches("` *failed*").count(), 2, "{outputs:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn output_that_the_receiver_may_not_see_is_neither_shown_nor_compared() {
    let rig = Rig::new(receivers(&["slack"]));
    (0..2).for_each(|index| refuse(&rig, index, 1));
    sleep_secs(60).await;
    let post = &posts(&rig)[0].1;
    assert!(post.matches("` *failed*").count() == 2 && !post.contains("pg-main"), "{post}");
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn an_hour_of_failures_and_an_hour_of_recoveries_give_a_post_every_five_minutes() {
    // The seconds between two CronJobs of 500: all due together, within five minutes, and spread over the hour.
    for gap_ms in [0, 600, 7200] {
        let rig = rig();
        for (kind, cronjobs) in [(Failed, 500), (Recovered, 480)] {
            for index in 0..500 {
                match kind {
                    Failed => refuse(&rig, index, 1),
                    _ if index < cronjobs => _ = rig.send(&cronjob(index), 2, kind),
                    _ => {}
                }
                tokio::time::sleep(Duration::from_millis(gap_ms)).await;
            }
            tokio::time::sleep(Duration::from_millis(3_600_000 - 500 * gap_ms)).await;
        }
        sleep_secs(3600).await;
        let posts = posts(&rig);
        assert!(posts.len() <= 26 + DOUBLINGS_OF_500 && posts.iter().all(|(_, post)| post.len() < 2000), "{posts:#?}");
        let end = &posts.last().unwrap().1;
        let rerun = "Run them again: `kubectl cron trigger --failed -n team-0 sync-480 sync-485 sync-490 sync-495; ";
        for part in ["*480 CronJobs recovered*, 20 still broken", "Still broken: `team-0/sync-480`", REFUSED, rerun] {
            assert!(end.contains(part), "{part} is not in {end}");
        }
        assert_eq!(rig.counts("slack"), [980, 0, 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn updates_come_every_five_minutes_and_hold_up_no_other_cause() {
    let rig = rig();
    (0..5).for_each(|index| refuse(&rig, index, 1));
    for minute in 0..22 {
        sleep_secs(30).await;
        refuse(&rig, 5 + minute, 1);
        if minute == 12 {
            fail(&rig, "shop/report", 1, Some("KeyError: 'customer_id'"));
        }
        sleep_secs(30).await;
    }
    // The outbreak doubles in minutes 4 and 14.
    assert_eq!(Vec::from_iter(posts(&rig).iter().map(|(minute, _)| *minute)), [0, 4, 9, 12, 14, 19]);
    assert!(!posts(&rig)[3].1.contains(REFUSED));
    // What waits is no backlog, and is left to the next leader.
    assert_eq!(rig.counts("slack"), [26, 0, 0]);
    assert!(!rig.notifier.is_settled(&format!("{}/1/failed", cronjob(26))));
}

#[tokio::test(start_paused = true)]
async fn the_end_is_told_at_once_but_a_relapse_and_its_end_wait_within_the_hour() {
    let rig = rig();
    (0..6).for_each(|index| refuse(&rig, index, 1));
    sleep_secs(60).await;
    (0..5).for_each(|index| _ = rig.send(&cronjob(index), 2, Recovered));
    sleep_secs(300).await;
    rig.submit(Notification { is_deletion: true, ..rig.event(&cronjob(5), 2, Recovered) });
    sleep_secs(60).await;
    refuse(&rig, 0, 3);
    sleep_secs(300).await;
    rig.send(&cronjob(0), 4, Recovered);
    sleep_secs(65 * 60).await;
    refuse(&rig, 0, 5);
    sleep_secs(60).await;
    let posts = posts(&rig);
    assert_eq!(Vec::from_iter(posts.iter().map(|(minute, _)| *minute)), [0, 1, 6, 11, 16, 77]);
    assert!(posts[1].1.contains("Run them again: `kubectl cron trigger --failed -n team-0 sync-5`"), "{posts:#?}");
    assert!(posts[2].1.starts_with("*5 CronJobs recovered*, 1 deleted without recovering\n"), "{posts:#?}");
    assert!(posts[3].1.starts_with("*1 CronJob failed*"), "{posts:#?}");
    assert!(posts[5].1.starts_with("CronJob `team-0/sync-0` *failed*"), "{posts:#?}");
}

#[tokio::test(start_paused = true)]
async fn a_suspended_cronjob_is_not_broken_and_does_not_delay_the_end() {
    let rig = rig();
    (0..6).for_each(|index| refuse(&rig, index, 1));
    sleep_secs(60).await;
    (0..2).for_each(|index| _ = rig.send(&cronjob(index), 2, Recovered));
    sleep_secs(30).await;
    (2..6).for_each(|index| rig.set_alert(&cronjob(index), None));
    sleep_secs(1).await;
    let end = &posts(&rig)[1].1;
    assert!(end.starts_with("*2 CronJobs recovered*, 4 suspended") && !end.contains("trigger"), "{end}");
}

#[tokio::test(start_paused = true)]
async fn each_receiver_counts_only_its_own_namespaces() {
    let receiver =
        |name| json!({"name": name, "type": "slack", "urlFile": "/unused", "default": true, "namespaces": [name]});
    let rig = Rig::new(json!({"receivers": [receiver("team-0"), receiver("team-1")]}));
    (0..50).for_each(|index| _ = rig.send(&cronjob(index), 1, Failed));
    sleep_secs(60).await;
    let post = rig.accepted("team-1")[0].text("/text");
    assert!(post.contains("*10 CronJobs failed*: `OOMKilled`") && !post.contains("team-0"), "{post}");
}

pub(super) fn refuse_at(rig: &Rig, cronjob: &str, host: &str) {
    fail(
        rig,
        cronjob,
        1,
        Some(&format!("error: connection to server at {host}, port 5432 failed: Connection refused")),
    );
}

#[tokio::test(start_paused = true)]
async fn an_outage_in_staging_does_not_delay_the_first_failure_of_production() {
    let rig = rig();
    for index in 0..50 {
        refuse_at(&rig, &format!("staging/digest-{index}"), "db.staging.svc");
        sleep_secs(if index < 40 { 30 } else { 0 }).await;
    }
    let before = posts(&rig).len();
    for told_within_s in [30, 300] {
        let earlier = posts(&rig).len();
        let run = u32::try_from(earlier).unwrap();
        fail(
            &rig,
            "prod/payouts",
            run,
            Some("error: connection to server at db.prod.svc, port 5432 failed: Connection refused"),
        );
        sleep_secs(told_within_s).await;
        assert_eq!(posts(&rig).len(), earlier + 1);
        rig.send("prod/payouts", run + 1, Recovered);
        sleep_secs(300).await;
    }
    let posts = posts(&rig).split_off(before);
    assert_eq!(posts.len(), 4, "{posts:#?}");
    for pair in posts.chunks(2) {
        let (_, own_entry) = pair[0].1.split_once("CronJob `prod/payouts` *failed*").unwrap();
        assert!(own_entry.contains("db.prod.svc") && pair[1].1.contains("`prod/payouts` *recovered*"), "{pair:#?}");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn an_hour_of_causes_that_are_only_alike_gives_a_post_every_five_minutes() {
    for (causes, is_oom_kill) in [(500, false), (500, true), (2, false), (5, true)] {
        for gap_ms in [0, 600, 7200] {
            let rig = rig();
            for kind in [Failed, Recovered] {
                for index in 0..500 {
                    let cronjob = format!("team-{}/sync-{index}", index % causes);
                    match kind {
                        Failed if !is_oom_kill => refuse_at(&rig, &cronjob, &format!("db-{}.example", index % causes)),
                        _ => _ = rig.send(&cronjob, 1, kind),
                    }
                    tokio::time::sleep(Duration::from_millis(gap_ms)).await;
                }
                tokio::time::sleep(Duration::from_millis(3_600_000 - 500 * gap_ms)).await;
            }
            sleep_secs(3600).await;
            let posts = posts(&rig);
            assert!(posts.len() <= 28 + DOUBLINGS_OF_500, "{causes} causes, every {gap_ms} ms: {posts:#?}");
            assert!(posts.iter().all(|(_, post)| post.len() < 2000), "{posts:#?}");
            assert!(!posts.iter().any(|(_, post)| post.contains("*500 CronJobs failed*:")), "{posts:#?}");
            assert_eq!(rig.counts("slack"), [1000, 0, 0]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_post_about_recoveries_leads_with_them_and_shows_a_member_that_is_still_broken() {
    let mut value = receivers(&["slack"]);
    value["receivers"][0]["terminationMessages"] = true.into();
    value["links"] = json!([{"name": "logs", "url": "https://logs.example/${cronJob}"}]);
    let rig = Rig::new(value);
    (0..6).for_each(|index| refuse(&rig, index, 1));
    sleep_secs(60).await;
    (0..6).for_each(|index| _ = rig.send(&cronjob(index), 2, Recovered));
    refuse(&rig, 6, 1);
    sleep_secs(270).await;
    let post = &posts(&rig)[1].1;
    assert!(post.starts_with("*6 CronJobs recovered*, 1 still broken"), "{post}");
    assert!(post.contains("starting\n02:00:06") && post.ends_with("<https://logs.example/sync-6|logs>"), "{post}");
}

#[tokio::test(start_paused = true)]
async fn an_outage_that_rolls_from_host_to_host_gives_at_most_18_posts() {
    let rig = rig();
    (0..4).for_each(|index| refuse_at(&rig, &cronjob(100 + index), "db-0.example"));
    for minute in 0..60 {
        refuse_at(&rig, &cronjob(minute), &format!("db-{}.example", minute / 3));
        sleep_secs(60).await;
    }
    assert!(posts(&rig).len() <= 18, "{:#?}", posts(&rig));
}

#[tokio::test(start_paused = true)]
async fn a_lone_failure_does_not_wait_behind_all_groups() {
    let rig = rig();
    for (index, host) in ["alpha", "bravo", "delta", "echo", "golf", "hotel", "india", "kilo"].iter().enumerate() {
        (0..5).for_each(|member| refuse_at(&rig, &cronjob(index * 5 + member), host));
    }
    fail(&rig, "prod/payout", 1, Some("KeyError: 'iban'"));
    sleep_secs(1).await;
    assert!(posts(&rig)[0].1.contains("KeyError"), "{:#?}", posts(&rig));
}

#[tokio::test(start_paused = true)]
async fn a_cause_that_slack_knows_waits_behind_those_that_it_does_not() {
    let rig = rig();
    refuse(&rig, 0, 1);
    sleep_secs(5).await;
    refuse(&rig, 1, 1);
    let new_causes = ["KeyError: 'customer_id'", "OSError: No space left on device"];
    for (index, output) in (2..6).zip(new_causes.iter().cycle()) {
        fail(&rig, &cronjob(index), 1, Some(output));
    }
    sleep_secs(120).await;
    let told = String::from_iter(posts(&rig).into_iter().map(|(_, post)| post));
    let repeat = told.find(&cronjob(1)).unwrap();
    assert!(new_causes.iter().all(|cause| told.find(cause).unwrap() < repeat), "{told}");
}

#[tokio::test(start_paused = true)]
async fn an_outage_of_slack_does_not_lengthen_the_intervals() {
    let rig = rig();
    rig.reply(|_| status(503));
    (0..5).for_each(|index| refuse(&rig, index, 1));
    sleep_secs(60).await;
    refuse(&rig, 5, 1);
    sleep_secs(90).await;
    rig.reply(|_| status(200));
    sleep_secs(90).await;
    refuse(&rig, 6, 1);
    sleep_secs(120).await;
    assert_eq!(rig.counts("slack")[0], 7, "{:#?}", posts(&rig));
}

#[tokio::test(start_paused = true)]
async fn a_lone_failure_finds_room_beside_five_programs_that_fail_on_five_hosts() {
    let rig = rig();
    fail(&rig, "shop/opener", 1, None);
    sleep_secs(4).await;
    for (program, line) in [
        ("dump", r#"psql: error: connection to server at "HOST", port 5432 failed: Connection refused"#),
        ("sync", "Error: connect ECONNREFUSED HOST:5432"),
        ("load", "fatal: dial tcp HOST:5432: i/o timeout"),
        ("rank", "redis.exceptions.ConnectionError: Error 111 connecting to HOST:6379. Connection refused."),
        ("ping", "curl: (7) Failed to connect to HOST port 8080: Connection refused"),
    ] {
        for host in 1..=5 {
            fail(&rig, &format!("shop/{program}-{host}"), 1, Some(&line.replace("HOST", &format!("shard-{host}"))));
        }
    }
    fail(&rig, "shop/yearbook", 1, Some("tar: write error: No space left on device"));
    sleep_secs(66).await;
    let has_disk = |post: &str| post.contains("shop/yearbook") && post.contains("No space left");
    assert!(posts(&rig).iter().any(|(_, post)| has_disk(post)), "{:#?}", posts(&rig));
    sleep_secs(60).await;
    let own_line = "`shop/sync-2`:\n```\nError: connect ECONNREFUSED shard-2:5432";
    assert!(posts(&rig).iter().any(|(_, post)| post.contains(own_line)), "{:#?}", posts(&rig));
}

#[tokio::test(start_paused = true)]
async fn the_rerun_command_gives_the_names_that_fit_and_suggests_like_for_the_rest() {
    for (broken, named) in [(8, 8), (20, 14)] {
        let rig = rig();
        let name = |index| format!("shop/storefront-production-nightly-sync-{index:02}");
        (0..=broken).for_each(|index| refuse_at(&rig, &name(index), "db"));
        sleep_secs(60).await;
        rig.send(&name(broken), 2, Recovered);
        sleep_secs(300).await;
        let post = &posts(&rig)[1].1;
        let command = post.split('`').find(|span| span.starts_with("kubectl cron trigger")).unwrap();
        assert_eq!(command.matches(" storefront-").count(), named, "{post}");
        let like = format!("--like {} --since", name(named));
        assert_eq!([post.contains(&like), post.contains("--since")], [named < broken; 2], "{post}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_cronjob_with_outstanding_times_is_not_counted_as_recovered_until_they_have_run() {
    let rig = rig();
    (0..8).for_each(|index| refuse(&rig, index, 1));
    sleep_secs(600).await;
    for index in 0..8 {
        let outstanding = (index < 6).then(|| "1 scheduled time is outstanding".to_owned());
        rig.submit(Notification { outstanding, ..rig.event(&cronjob(index), 2, Recovered) });
    }
    sleep_secs(600).await;
    let (_, post) = posts(&rig).pop().unwrap();
    assert!(post.contains("*2 CronJobs recovered*, 6 run again with outstanding times"), "{post}");
    assert!(post.contains("run them: `kubectl cron explain sync-0 -n team-0; ") && !post.contains("NAME"), "{post}");

    (0..6).for_each(|index| _ = rig.send(&cronjob(index), 3, Recovered));
    sleep_secs(600).await;
    let (_, post) = posts(&rig).pop().unwrap();
    assert!(post.contains("*6 CronJobs recovered*") && !post.contains("outstanding"), "{post}");
}
