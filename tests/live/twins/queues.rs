//! Adopted CronJobs beside twins of the built-in controllers, each side behind its own slow webhook.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use cronjob_controller::clock::Clock;
use futures::future::join_all;
use http::Method;
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use serde_json::{Value, json};

use super::script::{self, wait_until};
use super::servers::controller;
use super::side::{Arrival, BUILT_IN, IN_TRANSIT, MANAGED, OUR_FLAGS, OURS, Side, owner_of};
use super::{UNTHROTTLED, seed};
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::installed::pod_template;
use crate::support::turns::{self, Load};

const DEADLINE_S: i64 = 10;

fn start_ours(plane: &mut ControlPlane, name: &str) -> u32 {
    plane.spawn(name, &mut controller(&plane.admin_kubeconfig(), &OUR_FLAGS))
}

/// What a user does to a CronJob two seconds after its run is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Deed {
    Nothing,
    /// Nothing, but the CronJob has a starting deadline.
    Deadline,
    Suspend,
    Delete,
    EditTemplate,
    /// This and the next apply only to our side.
    Release,
    Trigger,
}

impl Deed {
    const ALL: [Self; 7] =
        [Self::Nothing, Self::Deadline, Self::Suspend, Self::Delete, Self::EditTemplate, Self::Release, Self::Trigger];

    async fn apply(self, side: &Side, name: &str) {
        let path = format!("cronjobs/{name}");
        let patch = match self {
            Self::Delete => return drop(side.send(Method::DELETE, &path, Value::Null).await),
            Self::Suspend => json!({"spec": {"suspend": true}}),
            Self::EditTemplate => json!({"spec": {"jobTemplate": {"metadata": {"labels": {"edited": "true"}}}}}),
            Self::Release if side.namespace == OURS => {
                json!({"metadata": {"labels": {MANAGED: null}}, "spec": {"startingDeadlineSeconds": null}})
            }
            Self::Trigger if side.namespace == OURS => {
                json!({"metadata": {"annotations": {"cronjob-controller.dev/run.once": "now"}}})
            }
            Self::Nothing | Self::Deadline | Self::Release | Self::Trigger => return,
        };
        side.send(Method::PATCH, &path, patch).await;
    }

    /// Whether the CronJob still asked for this Job when its request arrived.
    fn allows(self, arrival: &Arrival, due: DateTime<Utc>, done_at: DateTime<Utc>) -> bool {
        let is_before = arrival.at <= done_at + IN_TRANSIT;
        match self {
            Self::Nothing | Self::Trigger => true,
            Self::Deadline => arrival.at <= due + TimeDelta::seconds(DEADLINE_S) + IN_TRANSIT,
            Self::Suspend | Self::Delete => is_before,
            Self::EditTemplate => is_before || arrival.object["metadata"]["labels"]["edited"] == "true",
            // Only our Jobs have `managedBy`.
            Self::Release => is_before || arrival.object["spec"]["managedBy"].is_null(),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn behind_a_slow_webhook_on_jobs_no_run_is_lost_repeated_or_requested_against_its_cronjob() {
    const EACH: usize = 4;
    turns::take(Load::Timed);
    let seed = seed();
    let mut plane = ControlPlane::start(Options::without_accounts()).await;
    plane.start_controller_manager("cronjob-controller", &UNTHROTTLED);
    let slow = |_: &Value| (Duration::from_secs(6), Ok(json!([])));
    let sides = [Side::new(&plane, OURS, "jobs", slow).await, Side::new(&plane, BUILT_IN, "jobs", slow).await];
    let leader = start_ours(&mut plane, OURS);
    let mut deeds = Deed::ALL.repeat(EACH);
    deeds.shuffle(&mut StdRng::seed_from_u64(seed));
    let deeds = BTreeMap::from_iter(deeds.into_iter().enumerate().map(|(number, deed)| (format!("c{number}"), deed)));

    let due = script::start().await + TimeDelta::minutes(1);
    for (side, (name, deed)) in sides.iter().flat_map(|side| deeds.iter().map(move |entry| (side, entry))) {
        let deadline_s = (*deed == Deed::Deadline).then_some(DEADLINE_S);
        side.create(name, due, deadline_s, json!({"template": pod_template("run")})).await;
    }
    wait_until(due + TimeDelta::seconds(2)).await;
    join_all(sides.iter().flat_map(|side| deeds.iter().map(move |(name, deed)| deed.apply(side, name)))).await;
    let done_at = Clock::system().wall();
    wait_until(due + TimeDelta::seconds(20)).await;
    assert!(Command::new("kill").arg(leader.to_string()).status().unwrap().success());
    let stopped_at = Clock::system().wall();
    while !plane.has_ended(leader) {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let ended_at = Clock::system().wall();
    start_ours(&mut plane, "next");
    wait_until(due + TimeDelta::seconds(100)).await;

    let [ours, built_in] = sides.each_ref().map(Side::runs);
    let mut faults = Vec::new();
    for arrival in sides[0].arrivals.lock().unwrap().iter() {
        let (name, after) = (owner_of(&arrival.object), (arrival.at - due).num_seconds());
        let is_by_stopped_leader = arrival.object["spec"]["managedBy"].is_string()
            && (stopped_at + IN_TRANSIT..ended_at).contains(&arrival.at);
        if !deeds[name].allows(arrival, due, done_at) {
            faults.push(format!("{name}: a Job was requested after {after} s, despite {:?}", deeds[name]));
        } else if is_by_stopped_leader {
            faults.push(format!("{name}: a Job was requested after {after} s, by a leader that was stopping"));
        }
    }
    for (name, deed) in &deeds {
        let count = |runs: &BTreeMap<String, usize>| runs.get(name).copied().unwrap_or(0);
        let expected = match deed {
            Deed::Nothing | Deed::EditTemplate | Deed::Release => 1..=1,
            Deed::Trigger => 2..=2,
            Deed::Deadline => count(&built_in)..=1,
            Deed::Suspend | Deed::Delete => 0..=1,
        };
        if !expected.contains(&count(&ours)) {
            faults.push(format!("{name} ({deed:?}): {} Jobs, and its twin has {}", count(&ours), count(&built_in)));
        }
    }
    println!("slow Jobs, seed {seed}: {} faults; {} and {} CronJobs ran", faults.len(), ours.len(), built_in.len());
    assert!(faults.is_empty(), "{}\n{}", faults.join("\n"), plane.logged(OURS));
    assert!(built_in.len() >= 4 * EACH, "too little has happened: {built_in:?}");
}
