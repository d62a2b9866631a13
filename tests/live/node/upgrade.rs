//! From the last release, installed with its own chart, to this version, back, and to this version again. Throughout,
//! CronJobs run every minute, one Job keeps running, one incident is open, times are outstanding and a backfill
//! is in progress.

use std::fs;

use chrono::Timelike;
use cronjob_controller::clock::Clock;
use serde_json::{Value, json};

use crate::node::backfills::{self, OWING};
use crate::node::client::{Node, has_condition, name};
use crate::node::installation::{self, CHART, JOB_CONTROLLER, NAME, NAMESPACE, REPOSITORY};
use crate::node::receiver::Receiver;
use crate::node::starts::{FINISH, next_minute, recording_cronjob, started, wait_for_containers};
use crate::node::workload::{LEAP_DAY, cronjob, history, mark_adopted, pod_spec};

/// The CronJobs that run every minute. All but `observed` are adopted.
const SCHEDULED: [&str; 4] = ["allow", "forbid", "zero-ttl", "observed"];

pub(crate) fn an_upgrade_and_a_rollback_lose_and_repeat_nothing(node: &Node) {
    let release = std::env::var("CRONJOB_LAST_RELEASE").expect("CRONJOB_LAST_RELEASE, from .ci/full");
    let released_binary = format!("{release}/cronjob-controller");
    let run_released = |args: &[&str]| node.run(&released_binary, &[args, &["--namespace", &node.namespace]].concat());
    let (old_image, new_image) = (format!("{REPOSITORY}:released"), format!("{REPOSITORY}:upgraded"));
    node.import_binary(&old_image, &released_binary);
    node.import_controller(&new_image);
    let receiver = Receiver::start(node);
    let system = node.in_namespace(NAMESPACE);

    install(&system, &format!("{release}/{CHART}"), &receiver);
    installation::wait_for_replicas(node, &old_image);
    create_cronjobs(node);
    run_released(&["trigger", "slow"]);
    run_released(&["trigger", "broken"]);
    let alert = node.wait_for("the alert", || receiver.messages().into_iter().next());
    assert!(alert.contains("`upgrade/broken` *failed*"), "{alert}");
    backfills::begin(node, &run_released);
    wait_for_containers(node, &SCHEDULED, next_minute());

    let upgrade = ["upgrade", NAME, CHART, "--reset-then-reuse-values", "--set-string=image.tag=upgraded"];
    let steps = [(&upgrade[..], &new_image), (&["rollback", NAME, "1"], &old_image), (&upgrade, &new_image)];
    for (step, (command, image)) in steps.into_iter().enumerate() {
        wait_for_the_end_of_a_minute(node);
        system.helm(command);
        // One run of the backfill ends while the replicas are replaced, and one under the new leader.
        backfills::end_runs(node, 2 * step + 1);
        installation::wait_for_replicas(node, image);
        wait_for_one_watchdog(&system, image);
        wait_for_containers(node, &SCHEDULED, next_minute());
        backfills::end_runs(node, 2 * step + 2);
        backfills::assert_progress(node, 2 * step + 2);
        for listing in [run_released(&["list", "--output=json"]), node.cron(&["list", "--output=json"]).0] {
            assert_health(&listing);
            backfills::assert_times_are_kept(&listing);
        }
        assert_eq!(receiver.messages(), std::slice::from_ref(&alert));
    }

    backfills::finish(node);
    finish_the_slow_job(node);
    assert_every_run_is_recorded_once(node);
    run_released(&["trigger", "broken", "--wait", "--env", "CODE=0"]);
    let recovery = node.wait_for("the recovery", || receiver.messages().into_iter().nth(1));
    assert!(recovery.contains("`upgrade/broken` *recovered*"), "{recovery}");

    node.kubectl(&["delete", "cronjobs", "--all", "--cascade=foreground", "--timeout=3m"]);
    assert_eq!(receiver.messages().len(), 2, "{:?}", receiver.messages());
    system.kubectl(&["delete", "secret", "team"]);
    installation::uninstall(node);
    node.kubectl(&["delete", "namespace", &node.namespace, "--wait=false"]);
}

fn wait_for_one_watchdog(system: &Node, image: &str) {
    system.wait_until(&format!("exactly one watchdog, of {image}"), || {
        let watchdogs = system.list(&["deployments", "--selector=app.kubernetes.io/component=watchdog"]);
        let [watchdog] = &watchdogs[..] else { return false };
        let is_ready = watchdog["status"]["readyReplicas"] == 1;
        is_ready && watchdog["spec"].to_string().contains(image)
    });
}

/// What follows then overlaps a scheduled time.
fn wait_for_the_end_of_a_minute(node: &Node) {
    node.wait_until("the end of a minute", || (56..60).contains(&Clock::system().wall().second()));
}

/// Installs the managed preset of `chart`, with a default receiver.
fn install(system: &Node, chart: &str, receiver: &Receiver) {
    if system.list(&["namespaces"]).iter().all(|namespace| name(namespace) != NAMESPACE) {
        system.create_namespace(NAMESPACE);
    }
    system.kubectl(&["create", "secret", "generic", "team", &format!("--from-literal=url={}", receiver.url)]);
    let receivers = json!([{"name": "team", "type": "slack", "secretName": "team", "default": true}]);
    system.helm(&[
        "install",
        NAME,
        chart,
        &format!("--values={chart}/values-managed.yaml"),
        &format!("--set-string=image.repository={REPOSITORY},image.tag=released"),
        &format!("--set-json=notifications.receivers={receivers}"),
    ]);
}

fn create_cronjobs(node: &Node) {
    let mut cronjobs = Vec::from(SCHEDULED.map(|name| recording_cronjob(node, name)));
    let mut broken = cronjob("broken", "exit $CODE");
    pod_spec(&mut broken)["containers"][0]["env"] = json!([{"name": "CODE", "value": "3"}]);
    for mut by_hand in [broken, recording_cronjob(node, "slow")] {
        by_hand["spec"]["schedule"] = json!(LEAP_DAY);
        cronjobs.push(by_hand);
    }
    for mut cronjob in cronjobs {
        if name(&cronjob) == "observed" {
            cronjob["metadata"]["labels"] = json!({"cronjob-controller.dev/observed": "true"});
        } else {
            mark_adopted(&mut cronjob, 300);
        }
        node.create(&cronjob);
    }
}

fn assert_health(listing: &str) {
    let listing: Value = listing.parse().unwrap();
    let items = listing["items"].as_array().unwrap();
    assert_eq!(items.len(), SCHEDULED.len() + 4, "{listing}");
    for item in items {
        let expected: &[&str] = match item["name"].as_str() {
            Some("broken") => &["Failing"],
            Some(OWING) => &["Incomplete"],
            _ => &["Healthy", "Waiting"],
        };
        assert!(expected.iter().any(|health| item["health"] == *health), "{item}");
    }
}

/// The Job that was started before the upgrade completes, and its container has run only once.
fn finish_the_slow_job(node: &Node) {
    let slow_job = || node.list(&["jobs"]).into_iter().find(|job| name(job).starts_with("slow-")).unwrap();
    let job = slow_job();
    assert!(job["status"]["active"] == 1 && job["spec"]["managedBy"] == JOB_CONTROLLER, "{job}");
    fs::write(node.directory().join(FINISH), "").unwrap();
    node.wait_until("the slow Job to complete", || has_condition(&slow_job(), "Complete"));
    assert_eq!(fs::read_to_string(node.directory().join("slow")).unwrap().trim(), name(&job));
    let run = node.wait_for("the slow run in the history", || history(node, "slow").pop());
    assert_eq!(run["result"], "succeeded", "{run}");
}

fn assert_every_run_is_recorded_once(node: &Node) {
    for cronjob in SCHEDULED {
        node.wait_for_ok(&format!("one success in the history for each container of {cronjob}"), || {
            let (runs, containers) = (history(node, cronjob), started(node, cronjob).len());
            // The history keeps ten entries.
            let is_complete = runs.len() == containers.min(10) && runs.iter().all(|run| run["result"] == "succeeded");
            if is_complete { Ok(()) } else { Err(format!("{containers} containers, and {runs:?}")) }
        });
    }
}
