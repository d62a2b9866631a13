//! The annotation `pool`: runs that wait for a slot.

use std::time::Duration;

use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use serde_json::json;

use super::{Crowd, HOURLY};
use crate::controller::apis::{APIS, Api, today};
use crate::controller::policies::restart;
use crate::controller::replicas::Replicas;
use crate::controller::world::run_of;

/// A mutex that `a` holds from 08:00 to 08:10. `c` waits from 08:01 and `b` from 08:02, each for a run of a minute.
async fn queue(api: Api) -> Crowd {
    let crowd = Crowd::new(api);
    for (name, schedule, duration) in [("a", HOURLY, "10m"), ("b", "2 * * * *", "1m"), ("c", "1 * * * *", "1m")] {
        crowd.add(name, schedule, duration, json!({"pool": "db"})).await;
    }
    crowd
}

fn on_create(crowd: &Crowd, fault: Fault) {
    crowd.sandbox.faults().install(fault.on(Verb::Create).resource(crowd.api.group, "jobs"));
}

#[tokio::test(start_paused = true)]
async fn waiters_start_in_order_within_a_second_also_after_a_crash() {
    for (api, crashes) in APIS.into_iter().flat_map(|api| [(api, false), (api, true)]) {
        let mut crowd = queue(api).await;
        crowd.until("08:05:00").await;
        let (history, holder) = (crowd.history("b"), crowd.spans()[0].job.clone());
        assert_eq!(history["blocked"], json!({"at": today("08:02:00"), "reason": "Pool", "job": holder}));
        assert_eq!(history["queued"], today("08:02:00"));
        assert!(crowd.message("b", "WaitingForPool").contains("pool db"));
        let job = crowd.sandbox.get(api.jobs(), "default", &holder).unwrap();
        assert_eq!(job["metadata"]["labels"]["cronjob-controller.dev/pool"], "db");
        let usage = ["limit", "holders", "waiters"]
            .map(|name| crowd.metric(&format!(r#"cron_pool_{name}{{cronjob_namespace="default",pool="db"}}"#)));
        assert_eq!(usage, [1.0, 1.0, 2.0]);
        assert!(crowd.metrics().contains(r#"cronjob="b",reason="Pool",waits_for="db"}"#));
        if crashes {
            restart(&mut crowd).await;
        }
        crowd.until("08:15:00").await;
        assert_eq!(crowd.order(), "a c b");
        (1..3).for_each(|index| crowd.assert_follows(index, index - 1));
        assert!(crowd.history("b")["blocked"].is_null() && crowd.history("b")["queued"].is_null());
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn waiters_that_were_stored_go_first_when_the_slot_became_free_without_a_leader() {
    let mut crowd = queue(APIS[0]).await;
    crowd.add("aa", "12 * * * *", "1m", json!({"pool": "db"})).await;
    crowd.until("08:05:00").await;
    crowd.kill().await;
    crowd.until("08:15:00").await;
    crowd.start();
    crowd.until("08:20:00").await;
    assert_eq!((&*crowd.order(), crowd.most_at_once()), ("a c b aa", 1));
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_pool_spans_both_apis_and_its_smallest_limit_applies() {
    let crowd = Crowd::new(APIS[0]);
    for index in 0..20 {
        let policy = json!({"pool": if index == 7 { "db=3" } else { "db=5" }});
        crowd.add_with(&format!("m{index}"), APIS[index % 2].cronjob(HOURLY, "1m", json!({})), policy).await;
    }
    let mut stranger = APIS[0].cronjob(HOURLY, "1m", json!({"suspend": true}));
    stranger["metadata"]["namespace"] = "other".into();
    crowd.create(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "other"}})).await;
    crowd.add_with("stranger", stranger, json!({"pool": "db"})).await;
    crowd.until("08:10:00").await;
    assert_eq!((crowd.spans().len(), crowd.most_at_once()), (20, 3));
    assert!(crowd.message("m0", "PoolLimitConflict").contains("limit 3, not 5, because CronJob m7"));
    assert_eq!(crowd.times_said("m7", "PoolLimitConflict"), 0);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_counts_a_job_that_its_cache_lacks() {
    let mut replicas = Replicas::new(&today("07:59:00")).await;
    let first = replicas.start();
    replicas.pass_until(&today("07:59:10")).await;
    let second = replicas.start();
    let crowd = Crowd::in_world(&replicas.world, APIS[0]);
    crowd.add("a", HOURLY, "5m", json!({"pool": "db"})).await;
    crowd.add("b", "1 * * * *", "1m", json!({"pool": "db"})).await;
    crowd.until("07:59:55").await;
    second.lag("jobs", Duration::from_secs(90));
    crowd.until("08:00:30").await;
    first.kill().await;
    crowd.until("08:04:00").await;
    assert_eq!((replicas.holder(), &*crowd.order()), (second.identity.clone(), "a"));
    second.lag("jobs", Duration::ZERO);
    crowd.until("08:09:00").await;
    assert_eq!((&*crowd.order(), crowd.most_at_once()), ("a b", 1));
    second.kill().await;
}

#[tokio::test(start_paused = true)]
async fn a_create_of_unknown_result_keeps_the_slot_and_a_rejected_one_does_not() {
    for api in APIS {
        let crowd = queue(api).await;
        crowd.until("08:05:00").await;
        on_create(&crowd, Fault::lost_answer().times(1));
        crowd.until("08:15:00").await;
        assert_eq!((&*crowd.order(), crowd.most_at_once()), ("a c b", 1));
        crowd.until("09:05:00").await;
        on_create(&crowd, Fault::refuse(403, None).times(1));
        crowd.until("09:15:00").await;
        assert_eq!(crowd.order(), "a c b a b c");
        crowd.assert_follows(4, 3);
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_create_that_never_gets_a_result_gives_way_also_if_its_cronjob_is_gone() {
    for deletes in [false, true] {
        let crowd = queue(APIS[0]).await;
        let job = crate::controller::world::run_of("c", &today("08:01:00"));
        on_create(&crowd, Fault::new(Action::LostRequest).name(&job));
        crowd.until("08:10:20").await;
        if deletes {
            crowd.delete(crowd.api.cronjobs(), "default", "c").await;
        }
        crowd.until("08:10:55").await;
        assert_eq!(crowd.order(), "a");
        crowd.until("08:12:10").await;
        assert_eq!(crowd.order(), "a b");
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_waiter_leaves_the_queue_on_every_path() {
    let annotated = |policy| json!({"metadata": {"annotations": super::prefixed(&policy)}});
    let edits = [
        (json!({"spec": {"suspend": true}}), "a b"),
        (json!({"spec": {"schedule": "30 * * * *"}}), "a b"),
        (json!({"spec": {"startingDeadlineSeconds": 300}}), "a b"),
        (annotated(json!({"pause-until": "2026-03-02"})), "a b"),
        (annotated(json!({"jitter": "soon"})), "a b"),
        (annotated(json!({"pool": "other"})), "a c b"),
        (annotated(json!({"pool": null})), "a c b"),
        (json!(null), "a b"),
    ];
    for (edit, order) in edits {
        let crowd = queue(APIS[0]).await;
        crowd.until("08:05:00").await;
        match edit.is_null() {
            true => crowd.delete(crowd.api.cronjobs(), "default", "c").await,
            false => crowd.edit("c", edit.clone()).await,
        }
        crowd.until("08:15:00").await;
        assert_eq!(crowd.order(), order, "{edit}");
        crowd.assert_follows(crowd.spans().len() - 1, 0);
        assert!(edit.is_null() || crowd.history("c")["queued"].is_null(), "{edit}");
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_deleted_job_keeps_its_slot_until_it_is_gone() {
    for (api, times_out) in APIS.into_iter().flat_map(|api| [(api, false), (api, true)]) {
        let crowd = queue(api).await;
        crowd.until("08:05:01").await;
        let job = crowd.spans()[0].job.clone();
        match times_out {
            true => crowd.annotate("a", json!({"max-duration": "1m"})).await,
            false => crowd.delete(api.jobs(), "default", &job).await,
        }
        crowd.pass(Duration::from_secs(1)).await;
        let stopping = crowd.sandbox.get(api.jobs(), "default", &job).unwrap();
        assert_eq!((&stopping["metadata"]["finalizers"], &*crowd.order()), (&json!(["foregroundDeletion"]), "a"));
        crowd.until("08:06:00").await;
        crowd.assert_follows(1, 0);
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_from_before_the_annotation_holds_a_slot() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("a", HOURLY, "10m", json!({})).await;
    crowd.add("b", "5 * * * *", "1m", json!({"pool": "db"})).await;
    crowd.until("08:01:00").await;
    crowd.annotate("a", json!({"pool": "db"})).await;
    crowd.until("08:15:00").await;
    crowd.assert_follows(1, 0);
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn deadlines_and_missed_runs_apply_to_a_waiter() {
    for (policy, outcomes, missed) in [
        (json!({}), &["08:04 Pool", "08:08 succeeded"][..], 1.0),
        (json!({"starting-deadline-seconds": "90"}), &["08:04 Pool"], 2.0),
        (json!({"missed-runs": "skip"}), &["08:04 Pool"], 2.0),
        (json!({"missed-runs": "all"}), &["08:04 succeeded", "08:08 succeeded"], 0.0),
    ] {
        let crowd = Crowd::new(APIS[0]);
        crowd.add("a", HOURLY, "10m", json!({"pool": "db"})).await;
        crowd.add("b", "4,8 * * * *", "1m", json!({"pool": "db"})).await;
        crowd.annotate("b", policy.clone()).await;
        crowd.until("08:15:00").await;
        assert_eq!((crowd.outcomes("b"), crowd.missed()), (outcomes.iter().map(|it| it.to_string()).collect(), missed));
        assert_eq!(crowd.message("b", "RunSkipped").contains("a slot in pool db, where Job a-"), missed > 0.0);
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn neither_a_frequent_cronjob_nor_a_backlog_is_favoured() {
    let crowd = Crowd::new(APIS[0]);
    crowd.add("a", "0-30 * * * *", "3m", json!({"pool": "db", "missed-runs": "all"})).await;
    crowd.add("f", "2-59 * * * *", "3m", json!({"pool": "db"})).await;
    // Its offset is below a minute, and it joins the queue only then.
    crowd.add("j", "2 * * * *", "3m", json!({"pool": "db", "jitter": "1m"})).await;
    crowd.until("08:20:00").await;
    assert_eq!((&*crowd.order(), crowd.most_at_once()), ("a a f j a f a", 1));
    crowd.end().await;
}

#[tokio::test(start_paused = true)]
async fn forbid_waits_outside_the_queue_and_replace_inherits_the_slot() {
    for api in APIS {
        for (policy, order) in [("Forbid", "a c b a"), ("Replace", "a a c b")] {
            let crowd = queue(api).await;
            crowd.edit("a", json!({"spec": {"concurrencyPolicy": policy, "schedule": "0,5 * * * *"}})).await;
            crowd.until("08:20:00").await;
            assert_eq!(crowd.order(), order);
            (1..4).for_each(|index| crowd.assert_follows(index, index - 1));
            crowd.end().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn requests_queue_unless_they_are_forced() {
    for api in APIS {
        let crowd = queue(api).await;
        crowd.add("m", "50 * * * *", "1m", json!({"pool": "db"})).await;
        crowd.until("08:01:30").await;
        crowd.annotate("m", json!({"run.x": "2026-02-10T00:00..2026-02-10T02:00"})).await;
        assert!(crowd.message("m", "RequestWaiting").contains("pool db"));
        crowd.until("08:20:00").await;
        assert_eq!((&*crowd.order(), crowd.most_at_once()), ("a c m b m", 1));
        crowd.until("09:09:30").await;
        crowd.annotate("m", json!({"run.y": "now force"})).await;
        crowd.until("09:11:00").await;
        assert_eq!(crowd.order(), "a c m b m m a m c");
        crowd.assert_follows(8, 7);
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_pool_opens_whichever_kind_of_the_other_api_is_absent_or_forbidden() {
    for (plural, code) in [("cronjobs", 404), ("cronjobs", 403), ("jobs", 404), ("jobs", 403)] {
        let mut crowd = queue(APIS[0]).await;
        crowd.add("load", HOURLY, "1m", json!({"after": "absent"})).await;
        crowd.sandbox.faults().install(Fault::refuse(code, None).resource(APIS[1].group, plural));
        restart(&mut crowd).await;
        crowd.until("08:15:00").await;
        assert_eq!(crowd.order(), "a c b", "{plural} {code}");
        assert_eq!(crowd.history("load")["blocked"]["reason"], "InvalidAnnotation", "{plural} {code}");
        crowd.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_cannot_be_read_delays_the_check_of_no_other() {
    let crowd = Crowd::new(APIS[0]);
    for (name, schedule, pool) in [("a", HOURLY, "one"), ("b", "1 * * * *", "two"), ("c", "2 * * * *", "two")] {
        crowd.add(name, schedule, "1m", json!({"pool": pool})).await;
    }
    let lost =
        crowd.sandbox.faults().install(Fault::new(Action::LostRequest).on(Verb::Create).resource("batch", "jobs"));
    crowd.sandbox.faults().install(Fault::refuse(403, None).on(Verb::Get).name(&run_of("a", &today("08:00:00"))));
    for (name, time) in [("a", "08:00:01"), ("b", "08:01:01")] {
        crowd.until(time).await;
        crowd.delete(crowd.api.cronjobs(), "default", name).await;
    }
    crowd.until("08:01:30").await;
    crowd.sandbox.faults().remove(lost);
    crowd.until("08:05:00").await;
    assert_eq!(crowd.order(), "c");
    crowd.end().await;
}
