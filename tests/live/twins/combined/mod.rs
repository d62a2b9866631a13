//! Adopted CronJobs beside twins of the built-in controllers at their default limits, under several conditions at once.
//!
//! Each CronJob has an earlier Job that is still active, and one run that becomes due. The conditions apply only to that
//! run, whose Job and Pods have the label [`NUMBER`]. `conditions` draws them, and `comparison` judges the result.
//! A webhook that hangs tests the rule `webhook-not-overloaded`.

mod comparison;
mod conditions;

use std::process::Command;
use std::time::Duration;

use chrono::{DateTime, DurationRound, SecondsFormat, TimeDelta, Utc};
use cronjob_controller::clock::Clock;
use http::Method;
use serde_json::{Value, json};

use self::comparison::{Comparison, NUMBER, Tally, WATCHED_FOR, number_of};
use self::conditions::{CRONJOBS, Conditions, DEADLINE_S, Leader, Policy, WEBHOOK_TIMEOUT};
use super::script::wait_until;
use super::seed;
use super::servers::replica;
use super::side::{BUILT_IN, OUR_FLAGS, OURS, Side};
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::request::request;
use crate::support::turns::{self, Load};

const OUTAGE: TimeDelta = TimeDelta::seconds(12);
const NEXT: &str = "next";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn under_combined_conditions_we_do_no_worse_than_the_built_in_controllers() {
    turns::take(Load::Timed);
    let conditions = Conditions::of(seed());
    let mut plane = ControlPlane::start(Options::without_accounts()).await;
    let sides = [prepare(&plane, OURS, conditions).await, prepare(&plane, BUILT_IN, conditions).await];
    plane.start_controller_manager("cronjob-controller,job-controller,garbage-collector-controller", &[]);
    let leader = start_replica(&mut plane, OURS);
    let have_pods = || sides.iter().all(|side| side.pods.lock().unwrap().now.len() == CRONJOBS).then_some(());
    plane.eventually(OURS, "the Pods of the earlier Jobs", have_pods).await;

    let lead_time =
        if conditions.leader == Leader::Outage { OUTAGE } else { TimeDelta::zero() } + TimeDelta::seconds(8);
    let due = (Clock::system().wall() + lead_time).duration_round_up(TimeDelta::minutes(1)).unwrap();
    for side in &sides {
        let schedule = json!({"spec": {"schedule": due.format("%M %H * * *").to_string()}});
        for number in 0..CRONJOBS {
            side.send(Method::PATCH, &format!("cronjobs/c{number}"), schedule.clone()).await;
        }
    }
    let unblock = async |side| {
        if conditions.policy == Policy::Forbid {
            wait_until(due).await;
            end_pods(side).await;
        }
    };
    let (no_leader, (), ()) =
        tokio::join!(fail_over(&mut plane, leader, conditions.leader, due), unblock(&sides[0]), unblock(&sides[1]));
    wait_until(due + WATCHED_FOR).await;

    let [ours, built_in] = sides.each_ref().map(|side| Tally::of(side, conditions, due));
    println!(
        "seed {}: {conditions:?}\n  ours:     {ours}; {} s without a leader\n  built-in: {built_in}",
        seed(),
        no_leader.num_seconds()
    );
    let faults = Comparison { conditions, ours, built_in, no_leader }.faults();
    let last_leader = if conditions.leader == Leader::Steady { OURS } else { NEXT };
    assert!(faults.is_empty(), "{}\n{}", faults.join("\n"), plane.logged(last_leader));
}

/// Creates the namespace with its webhook, its quota, and CronJobs that are not due for hours.
async fn prepare(plane: &ControlPlane, namespace: &'static str, conditions: Conditions) -> Side {
    let decide = move |object: &Value| {
        let kind = object["kind"].as_str().unwrap();
        match number_of(object) {
            None => (Duration::ZERO, Ok(json!([]))),
            Some(number) if conditions.denies(kind, number) => (Duration::ZERO, Err("denied")),
            Some(_) if conditions.delay(kind) == WEBHOOK_TIMEOUT => (2 * WEBHOOK_TIMEOUT, Ok(json!([]))),
            Some(_) => (conditions.delay(kind), Ok(json!([]))),
        }
    };
    let side = Side::new(plane, namespace, "jobs,pods", decide).await;
    if conditions.has_quota {
        create_quota(&side, (0..CRONJOBS).map(|number| conditions.width(number)).sum::<usize>() / 4).await;
    }
    let earlier = Clock::system().wall().duration_trunc(TimeDelta::minutes(1)).unwrap() - TimeDelta::hours(1);
    for number in 0..CRONJOBS {
        let (name, width, labels) =
            (format!("c{number}"), conditions.width(number), json!({NUMBER: number.to_string()}));
        let mut template = pod_template("run");
        template["metadata"]["labels"] = labels.clone();
        template["spec"]["activeDeadlineSeconds"] = 3600.into();
        let job = json!({"parallelism": width, "completions": width, "template": template});
        side.create(&name, earlier, conditions.has_deadline.then_some(DEADLINE_S), job).await;
        let spec = json!({"concurrencyPolicy": format!("{:?}", conditions.policy), "jobTemplate": {"metadata": {"labels": labels}}});
        let cronjob = side.send(Method::PATCH, &format!("cronjobs/{name}"), json!({"spec": spec})).await;
        create_active_job(&side, &cronjob, earlier).await;
    }
    side
}

/// The scope selects the Pods with `activeDeadlineSeconds`, so the earlier ones do not count. Admission keeps the status
/// current, because no Pod that counts ever ends.
async fn create_quota(side: &Side, pods: usize) {
    let (path, hard) =
        (format!("/api/v1/namespaces/{}/resourcequotas", side.namespace), json!({"pods": pods.to_string()}));
    let quota = json!({"metadata": {"name": "pods"}, "spec": {"hard": hard, "scopes": ["Terminating"]}});
    request(&side.client, Method::POST, &path, &quota).await.unwrap();
    let status = json!({"status": {"hard": hard, "used": {"pods": "0"}}});
    request(&side.client, Method::PATCH, &format!("{path}/pods/status"), &status).await.unwrap();
}

/// Creates and records the Job for the scheduled time `at`, as a controller would have.
async fn create_active_job(side: &Side, cronjob: &Value, at: DateTime<Utc>) {
    let owner = cronjob["metadata"]["name"].as_str().unwrap();
    let (name, time) = (format!("{owner}-{}", at.timestamp() / 60), at.to_rfc3339_opts(SecondsFormat::Secs, true));
    let managed_by = (side.namespace == OURS).then_some("cronjob-controller.dev/job-controller");
    let job = json!({
        "metadata": {
            "name": name, "annotations": {"batch.kubernetes.io/cronjob-scheduled-timestamp": time},
            "ownerReferences": [
                {"apiVersion": "batch/v1", "kind": "CronJob", "name": owner, "uid": cronjob["metadata"]["uid"], "controller": true},
            ],
        },
        "spec": {"managedBy": managed_by, "template": pod_template("run")},
    });
    let uid = side.send(Method::POST, "jobs", job).await["metadata"]["uid"].take();
    let active =
        json!([{"apiVersion": "batch/v1", "kind": "Job", "namespace": side.namespace, "name": name, "uid": uid}]);
    let status = json!({"status": {"active": active, "lastScheduleTime": time}});
    side.send(Method::PATCH, &format!("cronjobs/{owner}/status"), status).await;
}

async fn end_pods(side: &Side) {
    let names = Vec::from_iter(side.pods.lock().unwrap().now.keys().cloned());
    for name in names {
        let path = format!("/api/v1/namespaces/{}/pods/{name}/status", side.namespace);
        request(&side.client, Method::PATCH, &path, &json!({"status": {"phase": "Succeeded"}})).await.unwrap();
    }
}

fn start_replica(plane: &mut ControlPlane, name: &str) -> u32 {
    let mut command = replica(&plane.admin_kubeconfig(), &OUR_FLAGS);
    plane.spawn(name, command.args(["--leader-elect=true", "--leader-elect-resource-namespace=default"]))
}

/// Replaces the leader with the process id `pid`. Returns for how long after `due` no replica started runs.
async fn fail_over(plane: &mut ControlPlane, pid: u32, leader: Leader, due: DateTime<Utc>) -> TimeDelta {
    let stop_at = match leader {
        Leader::Steady => return TimeDelta::zero(),
        Leader::Outage => due - OUTAGE,
        Leader::Rollout => {
            start_replica(plane, NEXT);
            due + TimeDelta::milliseconds(1500)
        }
    };
    wait_until(stop_at).await;
    assert!(Command::new("kill").arg(pid.to_string()).status().unwrap().success());
    if leader == Leader::Outage {
        wait_until(due).await;
        start_replica(plane, NEXT);
    }
    let leads = || std::fs::read_to_string(plane.log(NEXT)).unwrap().contains("starting workers").then_some(());
    plane.eventually(NEXT, "the next leader", leads).await;
    Clock::system().wall() - stop_at.max(due)
}
