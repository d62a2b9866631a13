//! Suspension, other managers, adopting and releasing Pods, the TTL, rejected requests, and Jobs that cannot be
//! decoded.

use cronjob_controller::cluster::{Election, RateLimit, Timing};
use cronjob_controller::controllers::{REGISTRY, Registration};
use cronjob_controller::jobs::Mandate;
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault, Hold, Release};
use serde_json::{Value, json};

use crate::job_controller::world::*;

#[tokio::test(start_paused = true)]
async fn a_job_is_suspended_and_resumed() {
    let mut world = World::new();
    let job = world.create("susp", json!({"parallelism": 2, "suspend": true})).await;
    world.settle().await;
    assert_eq!((world.conditions("susp"), world.active("susp").await.len()), (vec!["Suspended".into()], 0));
    assert_eq!(world.status("susp")["startTime"], Value::Null);
    world.restart().await;
    world.patch("susp", json!({"spec": {"suspend": false}})).await;
    world.settle().await;
    assert_eq!((world.conditions("susp").len(), world.active("susp").await.len()), (0, 2));
    let started = world.status("susp")["startTime"].clone();
    assert!(started.is_string());
    world.patch("susp", json!({"spec": {"suspend": true}})).await;
    world.settle().await;
    assert_eq!((world.conditions("susp"), world.numbers("susp")), (vec!["Suspended".into()], [0, 0, 0, 0]));
    assert_eq!(world.status("susp")["startTime"], Value::Null);
    world.pass(60).await;
    world.patch("susp", json!({"spec": {"suspend": false}})).await;
    world.settle().await;
    assert!(world.status("susp")["startTime"].as_str() > started.as_str());
    let events = world.events(&job).await;
    for reason in ["Suspended", "Resumed"] {
        assert!(events.iter().any(|said| said == reason), "{reason} in {events:?}");
    }
    world.check_finalizers().await;
    world.end().await;
}

/// Nothing to do is done while suspended, too.
#[tokio::test(start_paused = true)]
async fn a_suspended_job_without_completions_completes() {
    let world = World::new();
    world.create("none", json!({"suspend": true, "completions": 0, "parallelism": 0})).await;
    world.settle().await;
    assert!(world.conditions("none").contains(&"Complete".to_owned()));
    world.end().await;
}

/// Changed before any controller has seen it.
#[tokio::test(start_paused = true)]
async fn a_template_that_is_changed_with_the_resumption_is_the_one_that_runs() {
    let world = World::new();
    world.create("mut", json!({"suspend": true})).await;
    let placed = json!({"spec": {"suspend": false, "template": {"spec": {"nodeSelector": {"zone": "a"}}}}});
    world.patch("mut", placed).await;
    world.settle().await;
    assert_eq!(world.active("mut").await[0]["spec"]["nodeSelector"], json!({"zone": "a"}));
    let again = json!({"spec": {"template": {"spec": {"nodeSelector": {"zone": "b"}}}}});
    assert!(world.try_patch("mut", again).await.is_err());
    world.end().await;
}

/// What a Pod may use is changed while suspended; where a Pod is replaced only once it ended, no new one starts beside an old one.
#[tokio::test(start_paused = true)]
async fn resources_that_are_changed_during_a_suspension_apply_to_later_pods() {
    let world = World::new();
    let sized = |cpu: &str| {
        let containers = json!([{"name": "c", "image": "i", "resources": {"requests": {"cpu": cpu}}}]);
        json!({"metadata": {"finalizers": ["acme.io/held"]}, "spec": {"restartPolicy": "Never", "containers": containers}})
    };
    world.create("res", json!({"podReplacementPolicy": "Failed", "template": sized("1")})).await;
    world.settle().await;
    let old = world.active("res").await.remove(0);
    world.patch("res", json!({"spec": {"suspend": true}})).await;
    world.settle().await;
    world.patch("res", json!({"spec": {"suspend": false, "template": sized("2")}})).await;
    world.pass(30).await;
    assert_eq!((world.active("res").await.len(), world.numbers("res")), (0, [0, 0, 0, 1]), "the old one is not gone");
    world.patch_pod(&old, json!({"metadata": {"finalizers": null}})).await;
    world.settle().await;
    assert_eq!(world.active("res").await[0]["spec"]["containers"][0]["resources"]["requests"]["cpu"], "2");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn jobs_of_other_managers_are_left_alone() {
    let world = World::new();
    for (name, manager) in [
        ("nobodys", None),
        ("built-in", Some("kubernetes.io/job-controller")),
        ("ours", Some(OURS)),
        ("theirs", Some("acme.io/theirs")),
    ] {
        world.create(name, json!({"managedBy": manager})).await;
    }
    world.settle().await;
    for name in ["nobodys", "built-in", "ours"] {
        assert_eq!(world.active(name).await.len(), 1, "{name}");
    }
    assert_eq!((world.active("theirs").await.len(), world.status("theirs")), (0, json!({})));
    let series = "job_controller_jobs_by_external_controller_total{controller_name=\"acme.io/theirs\"}";
    assert_eq!(world.metric(series), 1.0);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn beside_the_built_in_controller_only_marked_jobs_are_ours() {
    let mut world = World::new();
    world.kill().await;
    world.options.mandate = Mandate::marked(OURS);
    world.start();
    world.create("nobodys", json!({})).await;
    world.create("ours", json!({"managedBy": OURS})).await;
    world.settle().await;
    assert_eq!((world.active("nobodys").await.len(), world.active("ours").await.len()), (0, 1));
    // A Pod that the other one counts keeps its finalizer, whatever becomes of it.
    let owner = json!({"apiVersion": "batch/v1", "kind": "Job", "name": "nobodys",
        "uid": world.job("nobodys")["metadata"]["uid"], "controller": true});
    let pod = world
        .create_pod(&json!({"metadata": {"name": "p", "finalizers": [TRACKING], "ownerReferences": [owner]},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}}))
        .await;
    world.succeed(&pod).await;
    world.delete_pod(&pod).await;
    world.settle().await;
    assert!(world.all_pods().await.iter().any(|pod| name_of(pod) == "p" && is_tracked(pod)));
    assert_eq!(world.counts()[0].engine.cells, 1);
    world.end().await;
}

/// Recreated under the same name with another manager, while a step of the old one was queued.
#[tokio::test(start_paused = true)]
async fn a_job_that_is_recreated_with_another_manager_belongs_to_that_manager() {
    let world = World::new();
    world.create("hand", json!({})).await;
    world.settle().await;
    let pod = world.active("hand").await.remove(0);
    world.run(&pod).await;
    world.delete("hand", "Background").await;
    while world.job("hand") != Value::Null {
        world.pass(1).await;
    }
    world.create("hand", json!({"managedBy": "acme.io/theirs"})).await;
    world.pass(30).await;
    assert_eq!((world.active("hand").await.len(), world.status("hand")), (0, json!({})));
    world.end().await;
}

/// The same while a step of the old one is under way.
#[tokio::test(start_paused = true)]
async fn a_name_that_passes_to_another_manager_during_a_reconcile_leaves_no_actor() {
    let world = World::new();
    let slow = Fault::new(Action::DelayAnswer(seconds(4))).on(Verb::Create).resource("", "pods").times(1);
    world.sandbox.faults().install(slow);
    world.create("hand", json!({})).await;
    world.pass(2).await;
    world.delete("hand", "Background").await;
    world.create("hand", json!({"managedBy": "acme.io/theirs"})).await;
    world.pass(60).await;
    assert_eq!((world.all_pods().await.len(), world.counts()[0].engine.cells), (0, 0));
    world.end().await;
}

/// A Pod has lost its Job, and another one, of the built-in controller, adopts it before our watch has shown even that.
#[tokio::test(start_paused = true)]
async fn a_pod_that_was_adopted_since_keeps_the_finalizer() {
    let mut world = World::new();
    world.kill().await;
    world.options.mandate = Mandate::marked(OURS);
    let late = Fault::new(Action::LagWatch(seconds(3))).on(Verb::Watch).resource("", "pods");
    world.sandbox.faults().install(late);
    world.start();
    let job = world.create("theirs", json!({})).await;
    world.settle().await;
    let alone = json!({"metadata": {"name": "p", "finalizers": [TRACKING]},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}});
    let pod = world.create_pod(&alone).await;
    world.pass(1).await;
    let owner = json!({"apiVersion": "batch/v1", "kind": "Job", "name": "theirs", "uid": job["metadata"]["uid"],
        "controller": true});
    world.patch_pod(&pod, json!({"metadata": {"ownerReferences": [owner]}})).await;
    world.pass(30).await;
    assert!(is_tracked(&world.all_pods().await[0]));
    world.end().await;
}

/// Conformance: adopt and release.
#[tokio::test(start_paused = true)]
async fn pods_are_adopted_and_released_by_their_labels() {
    let world = World::new();
    let job = world.create("ad", json!({"parallelism": 2, "completions": 2})).await;
    world.settle().await;
    let pod = world.active("ad").await.remove(0);
    world.patch_pod(&pod, json!({"metadata": {"ownerReferences": null}})).await;
    world.settle().await;
    let mine = world.pods_of("ad").await;
    assert_eq!(mine.len(), 2);
    assert!(mine.iter().all(|pod| pod["metadata"]["ownerReferences"][0]["uid"] == job["metadata"]["uid"]));
    world.patch_pod(&pod, json!({"metadata": {"labels": null}})).await;
    world.settle().await;
    let all = world.all_pods().await;
    let released = all.iter().find(|it| it["metadata"]["uid"] == pod["metadata"]["uid"]).unwrap();
    assert_eq!((&released["metadata"]["ownerReferences"], is_tracked(released)), (&Value::Null, false));
    assert_eq!(world.active("ad").await.len(), 2);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn adopts_only_what_ends() {
    let world = World::new();
    world.create("ad", json!({})).await;
    world.settle().await;
    let labels = world.active("ad").await[0]["metadata"]["labels"].clone();
    world
        .create_pod(&json!({"metadata": {"name": "always", "labels": labels},
        "spec": {"restartPolicy": "Always", "containers": [{"name": "c", "image": "i"}]}}))
        .await;
    world.settle().await;
    let all = world.all_pods().await;
    let always = all.iter().find(|pod| name_of(pod) == "always").unwrap();
    assert_eq!((&always["metadata"]["ownerReferences"], is_tracked(always)), (&Value::Null, false));
    assert_eq!(all.len(), 2);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_finished_job_is_deleted_after_its_ttl() {
    let world = World::new();
    world.create("ttl", json!({"ttlSecondsAfterFinished": 60})).await;
    world.create("kept", json!({})).await;
    world.settle().await;
    for name in ["ttl", "kept"] {
        world.succeed(&world.active(name).await[0]).await;
    }
    world.pass(50).await;
    assert!(world.conditions("ttl").contains(&"Complete".to_owned()));
    world.patch("kept", json!({"spec": {"ttlSecondsAfterFinished": 100}})).await;
    world.pass(20).await;
    assert_eq!((world.job("ttl"), world.pods_of("ttl").await.len()), (Value::Null, 0));
    assert!(world.job("kept").is_object());
    world.pass(60).await;
    assert_eq!(world.job("kept"), Value::Null);
    assert_eq!(world.metric("ttl_after_finished_controller_job_deletion_duration_seconds_count"), 2.0);
    let counts = world.counts();
    assert_eq!((counts[0].engine.cells, counts[1].engine.cells), (0, 0));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_job_whose_ttl_is_removed_stays_and_costs_no_request() {
    let world = World::new();
    world.create("kept", json!({"ttlSecondsAfterFinished": 60})).await;
    world.settle().await;
    world.succeed(&world.active("kept").await[0]).await;
    world.pass(10).await;
    let cells = || world.counts().iter().map(|counts| counts.engine.cells).collect::<Vec<_>>();
    let before = cells();
    world.patch("kept", json!({"spec": {"ttlSecondsAfterFinished": null}})).await;
    world.settle().await;
    assert_eq!(cells().iter().sum::<usize>(), before.iter().sum::<usize>() - 1, "{before:?}");
    world.pass(100).await;
    assert!(world.job("kept").is_object());
    world.end().await;
}

/// For want of a right or by a policy; thousands of such Jobs may stand.
#[tokio::test(start_paused = true)]
async fn forbidden_deletions_of_jobs_are_retried_rarely_and_succeed_once_allowed() {
    let world = World::new();
    let forbidden = Fault::refuse(403, None).on(Verb::Delete).resource("batch", "jobs");
    let fault = world.sandbox.faults().install(forbidden);
    let names: Vec<String> = (0..100).map(|number| format!("done-{number}")).collect();
    for name in &names {
        world.create(name, json!({"completions": 0, "ttlSecondsAfterFinished": 60})).await;
    }
    world.pass(600).await;
    assert_eq!(world.sandbox.requests().of(Verb::Delete, "batch", "jobs"), 700, "seven for each in ten minutes");
    world.sandbox.faults().remove(fault);
    world.pass(600).await;
    assert!(names.iter().all(|name| world.job(name).is_null()));
    world.end().await;
}

/// A proxy that has lost its way to the server knows no Pods.
#[tokio::test(start_paused = true)]
async fn while_all_pods_are_hidden_for_minutes_none_is_created_again() {
    let world = World::new();
    world.create("hidden", json!({"parallelism": 3, "completions": 3})).await;
    world.settle().await;
    let no_pods = || Fault::refuse(404, None).resource("", "pods");
    world.sandbox.faults().install(no_pods().on(Verb::Watch).on(Verb::List));
    world.sandbox.cut_watches();
    world.pass(300).await;
    world.sandbox.heal();
    world.pass(60).await;
    assert_eq!((world.pods_of("hidden").await.len(), world.numbers("hidden")), (3, [3, 0, 0, 0]));
    let made = world.sandbox.requests().sum(|key| key.verb == Verb::Create && key.resource == "pods");
    assert_eq!(made, 3);
    world.end().await;
}

/// The Job's own events are late; one Pod is enough.
#[tokio::test(start_paused = true)]
async fn a_stale_cache_of_jobs_causes_no_second_pod() {
    for succeeds in [true, false] {
        let world = World::new();
        world.create("late", json!({"backoffLimit": 0})).await;
        world.settle().await;
        let pods = world.active("late").await;
        world.sandbox.hold_cache(jobs(), Hold { until: Release::Told, lists: true });
        if succeeds {
            world.succeed(&pods[0]).await
        } else {
            world.fail(&pods[0], 1).await
        }
        world.pass(60).await;
        world.sandbox.release_cache(jobs());
        world.pass(10).await;
        assert_eq!((world.pods_of("late").await.len(), world.conditions("late").len()), (1, 2));
        let numbers = if succeeds { [0, 1, 0, 0] } else { [0, 0, 1, 0] };
        assert_eq!(world.numbers("late"), numbers);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_stale_cache_of_pods_causes_no_second_pod() {
    let mut world = World::new();
    world.sandbox.hold_cache(pods(), Hold { until: Release::Told, lists: false });
    world.create("late", json!({"parallelism": 3, "completions": 3})).await;
    world.pass(60).await;
    assert_eq!(world.pods_of("late").await.len(), 3);
    world.sandbox.release_cache(pods());
    world.restart().await;
    world.pass(10).await;
    assert_eq!((world.pods_of("late").await.len(), world.numbers("late")), (3, [3, 0, 0, 0]));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_rejected_pod_is_reported_and_retried_with_slow_start() {
    let world = World::new();
    let fault = world.sandbox.faults().install(Fault::refuse(500, None).on(Verb::Create).resource("", "pods"));
    let job = world.create("quota", json!({"parallelism": 50, "completions": 50})).await;
    world.pass(3).await;
    let refused = world.sandbox.requests().sum(|key| key.verb == Verb::Create && key.resource == "pods");
    assert!((1..=4).contains(&refused), "{refused}");
    assert!(world.events(&job).await.contains(&"FailedCreate".to_owned()));
    world.sandbox.faults().remove(fault);
    world.pass(60).await;
    assert_eq!(world.active("quota").await.len(), 50);
    world.end().await;
}

/// A finalizer that could not be taken off an orphan is taken off later. Nobody asks for the Job again that the server said is gone.
#[tokio::test(start_paused = true)]
async fn a_sweep_that_fails_is_repeated() {
    let world = World::new();
    world.create("gone", json!({"parallelism": 3})).await;
    world.settle().await;
    let fault = world.sandbox.faults().install(Fault::refuse(500, None).on(Verb::Patch).resource("", "pods"));
    let asked = || world.sandbox.requests().sum(|key| key.verb == Verb::Get && key.resource == "jobs");
    let before = asked();
    world.delete("gone", "Background").await;
    world.pass(20).await;
    assert_eq!(world.all_pods().await.iter().filter(|pod| is_tracked(pod)).count(), 3);
    world.sandbox.faults().remove(fault);
    world.pass(60).await;
    assert_eq!((world.all_pods().await.len(), asked() - before), (0, 1));
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn unsupported_field_warns() {
    let mut world = World::new();
    world.stop().await;
    let mut gang = world.create("gang", json!({})).await;
    gang["spec"]["scheduling"] = json!({"policy": {"gang": {}}});
    assert!(world.sandbox.store_unvalidated(jobs(), &gang));
    world.start();
    world.settle().await;
    assert_eq!(world.active("gang").await.len(), 1);
    assert_eq!(world.events(&gang).await, ["SuccessfulCreate", "UnsupportedField"]);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn unreadable_job_speaks() {
    let world = World::new();
    let mut odd = job("odd", json!({}));
    odd["metadata"]["uid"] = json!("odd-uid");
    odd["spec"]["parallelism"] = json!("two");
    odd["spec"]["selector"] = json!({});
    world.sandbox.store_unvalidated(jobs(), &odd);
    world.create("sound", json!({})).await;
    world.settle().await;
    assert_eq!(world.active("sound").await.len(), 1);
    assert_eq!(world.events(&odd).await, ["UnreadableObject"]);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_terminating_pod_is_removed_with_its_undecodable_job() {
    let world = World::new();
    let mut odd = world.create("odd", json!({"parallelism": 1})).await;
    world.settle().await;
    odd["spec"]["parallelism"] = json!("two");
    assert!(world.sandbox.store_unvalidated(jobs(), &odd));
    world.delete_pod(&world.all_pods().await[0]).await;
    world.pass(60).await;
    assert_eq!(world.all_pods().await.iter().filter(|pod| is_tracked(pod)).count(), 1, "its Job may count it yet");
    world.delete("odd", "Background").await;
    world.pass(60).await;
    assert_eq!((world.job("odd"), world.all_pods().await.len()), (serde_json::Value::Null, 0));
    world.end().await;
}

/// The Jobs that our CronJob controller starts name the manager that they are told to.
#[tokio::test(start_paused = true)]
async fn jobs_of_cronjobs_can_be_handed_to_the_job_controller() {
    let mut world = World::new();
    world.kill().await;
    world.options.mandate = Mandate::marked(OURS);
    world.options.job_managed_by = Some(OURS.into());
    world.start_these(&cronjob_controller::controllers::REGISTRY.iter().collect::<Vec<&Registration>>());
    let template = json!({"spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}}}});
    let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "tick"},
        "spec": {"schedule": "* * * * *", "jobTemplate": template}});
    world.request(http::Method::POST, "/apis/batch/v1/namespaces/default/cronjobs", &cronjob).await.unwrap();
    world.pass(70).await;
    let pods = world.all_pods().await;
    assert_eq!(pods.len(), 1);
    let started = world.job(pods[0]["metadata"]["ownerReferences"][0]["name"].as_str().unwrap());
    assert_eq!(started["spec"]["managedBy"], OURS);
    world.succeed(&pods[0]).await;
    world.settle().await;
    let path = "/apis/batch/v1/namespaces/default/cronjobs/tick";
    let status = world.request(http::Method::GET, path, &Value::Null).await.unwrap()["status"].clone();
    assert!(status["lastSuccessfulTime"].is_string(), "{status:#}");
    world.end().await;
}

/// The watch of Pods is out from before a Pod is made until after it has gone: by an outage, or for a proxy that has lost its way.
#[tokio::test(start_paused = true)]
async fn a_pod_that_is_created_and_deleted_unseen_keeps_no_job_from_ending() {
    for code in [500, 404] {
        let world = World::new();
        world.create("late", json!({"parallelism": 0})).await;
        // A deadline that is set after this has long passed, so the Job fails although its Pods cannot be listed.
        world.pass(90).await;
        let silent = Fault::refuse(code, None).resource("", "pods").on(Verb::Watch).on(Verb::List);
        let silent = world.sandbox.faults().install(silent);
        world.sandbox.cut_watches();
        world.patch("late", json!({"spec": {"parallelism": 1}})).await;
        world.pass(2).await;
        world.patch("late", json!({"spec": {"activeDeadlineSeconds": 5}})).await;
        world.pass(18).await;
        assert_eq!(world.sandbox.requests().of(Verb::Delete, "", "pods"), 1, "{code}");
        world.sandbox.compact(u64::MAX);
        world.sandbox.faults().remove(silent);
        world.pass(120).await;
        assert_eq!(world.conditions("late"), ["FailureTarget", "Failed"], "{code}");
        world.end().await;
    }
}

/// The same, and the Pod had ended before it lost its finalizer: no number in the status tells of it. Where the answer to that was lost, too,
/// all that is ever heard of the Pod is that it is gone.
#[tokio::test(start_paused = true)]
async fn a_pod_that_ended_unseen_keeps_no_job_from_ending() {
    for lost_answers in [0, 1] {
        let world = World::new();
        world.pass(90).await;
        if lost_answers > 0 {
            let lost = Fault::lost_answer().resource("", "pods").on(Verb::Patch).times(lost_answers);
            world.sandbox.faults().install(lost);
        }
        let silent = Fault::refuse(500, None).resource("", "pods").on(Verb::Watch).on(Verb::List);
        let silent = world.sandbox.faults().install(silent);
        world.sandbox.cut_watches();
        world.create("late", json!({"activeDeadlineSeconds": 30})).await;
        world.pass(15).await;
        world.fail(&world.active("late").await[0], 1).await;
        world.pass(150).await;
        world.sandbox.compact(u64::MAX);
        world.sandbox.faults().remove(silent);
        world.pass(120).await;
        assert_eq!(world.conditions("late"), ["FailureTarget", "Failed"], "{lost_answers}");
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn leftover_pods_deleted() {
    let world = World::collecting_every(seconds(3600));
    let other = world.create("other", json!({"suspend": true})).await;
    let mut unreadable = world.create("unreadable", json!({"suspend": true})).await;
    unreadable["status"]["startTime"] = 7.into();
    assert!(world.sandbox.store_unvalidated(jobs(), &unreadable));
    world.create("gone", json!({"completions": 3, "parallelism": 3})).await;
    world.settle().await;
    let pods = world.active("gone").await;
    let second = json!({"apiVersion": "batch/v1", "kind": "Job", "name": "other", "uid": other["metadata"]["uid"]});
    let owners = json!([pods[1]["metadata"]["ownerReferences"][0], second]);
    world.patch_pod(&pods[1], json!({"metadata": {"ownerReferences": owners}})).await;
    world.succeed(&pods[0]).await;
    world.succeed(&pods[1]).await;
    world.settle().await;
    world.delete("gone", "Background").await;
    world.pass(1).await;
    assert_eq!(world.all_pods().await.len(), 3);
    world.pass(2).await;
    let left = world.all_pods().await;
    assert_eq!(left.iter().map(name_of).collect::<Vec<_>>(), [name_of(&pods[1]), name_of(&pods[2])]);
    world.succeed(&pods[2]).await;
    world.settle().await;
    assert_eq!(world.all_pods().await.iter().map(name_of).collect::<Vec<_>>(), [name_of(&pods[1])]);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn ready_when_sent() {
    let mut world = World::new();
    world.client_options.rate = Some(RateLimit { qps: 0.2, burst: 1 });
    world.restart().await;
    world.create("queued", json!({})).await;
    world.pass(1).await;
    world.run(&world.active("queued").await[0]).await;
    assert_eq!(world.status("queued")["active"], Value::Null, "the first status waits for the rate limit");
    while world.status("queued")["active"].is_null() {
        world.pass(1).await;
    }
    assert_eq!(world.status("queued")["ready"], 1);
    let version = || world.job("queued")["metadata"]["resourceVersion"].clone();
    let first = version();
    world.pass(60).await;
    assert_eq!(version(), first);
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn after_an_election_only_the_jobs_of_others_are_read_before_their_first_pod() {
    let mut world = World::new();
    world.pass(40).await;
    world.stop().await;
    let (namespace, name, identity) = ("default".into(), "lease".into(), "one".into());
    world.election = Some(Election { namespace, name, identity, timing: Timing::default() });
    world.options.job_managed_by = Some(OURS.into());
    world.start_these(&REGISTRY.iter().collect::<Vec<_>>());
    let spec = json!({"schedule": "* * * * *", "jobTemplate": {"spec": job("", json!({}))["spec"]}});
    let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "c"}, "spec": spec});
    world.request(http::Method::POST, "/apis/batch/v1/namespaces/default/cronjobs", &cronjob).await.unwrap();
    world.pass(5).await;
    world.sandbox.faults().install(Fault::refuse(500, None).on(Verb::Get).resource("batch", "jobs"));
    world.create("manual", json!({})).await;
    world.pass(20).await;
    let pods = world.all_pods().await;
    assert!(matches!(&pods[..], [pod] if name_of(pod).starts_with("c-")), "{pods:?}");
    world.end().await;
}
