//! Each RBAC permission of the manifests is needed: the test removes one at a time, and a scenario must then fail.
//!
//! - The permissions are those of the controllers' service account in `deploy/install-replace.yaml` and the component
//!   `jobs`. Each must have a row in [`table::NEEDED_BY`], and each row must have its permission.
//! - Each round rewrites the roles without one permission, and waits until the API server denies it.
//! - A round counts only if the controllers were denied that very permission, so a timeout on a slow machine does not.
//!
//! The server has streaming lists turned off, because with them `list` is never sent.

mod rights;
mod table;

use std::collections::BTreeSet;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use futures::future::join_all;
use http::Method;
use serde_json::{Value, json};

use crate::e2e::api::K8S;
use crate::e2e::cluster::Cluster;
use crate::e2e::objects::cronjob;
use crate::e2e::plane::Plane;
use crate::e2e::stage::Stage;
use crate::e2e::suite::{self, named};
use crate::support::binaries::find;
use crate::support::process::{port_in, text};
use crate::support::request::request;
use crate::support::web;
use rights::{Right, Roles};
use table::{METRICS_READ, NEEDED_BY, Need, WARNING_CACHED};

/// Control planes at work at the same time; a round is mostly waiting.
const LANES: usize = 3;

/// With all rights a scenario has this long; without one it has failed after the other.
const PATIENCE: Duration = Duration::from_secs(45);
const IMPATIENCE: Duration = Duration::from_secs(6);

/// The flags that turn streaming lists off. Kubernetes 1.38 has locked the gate, so it has to emulate 1.37 for that.
fn server_flags() -> &'static [&'static str] {
    const GATE: &str = "--feature-gates=WatchList=false";
    let version = text(&Command::new(find("kube-apiserver")).arg("--version").output().unwrap().stdout);
    let minor: u32 = version.split('.').nth(1).unwrap().parse().unwrap();
    if minor < 38 { &[GATE] } else { &[GATE, "--emulated-version=1.37"] }
}

#[test]
fn every_permission_has_its_scenario() {
    let granted: BTreeSet<Right> = Roles::of_the_manifest().rights().into_iter().collect();
    let listed: BTreeSet<Right> = NEEDED_BY.iter().map(Need::right).collect();
    let (useless, missing) = (granted.difference(&listed), listed.difference(&granted));
    let (useless, missing): (Vec<_>, Vec<_>) = (useless.collect(), missing.collect());
    assert!(useless.is_empty(), "no scenario needs these rights, take them out of deploy/: {useless:#?}");
    assert!(missing.is_empty(), "these rights are not granted: {missing:#?}");
    assert_eq!(listed.len(), NEEDED_BY.len(), "a right stands twice in the table");
}

#[tokio::test]
#[ignore = "needs a control plane"]
async fn without_any_one_permission_a_scenario_fails() {
    let lanes = (0..LANES).map(async |lane| {
        let needs: Vec<&Need> = NEEDED_BY.iter().skip(lane).step_by(LANES).collect();
        let plane = Plane::start(server_flags()).await;
        let lane = Lane { plane: Arc::new(plane), roles: Roles::of_the_manifest(), round: 0.into() };
        lane.run(&needs).await
    });
    let wrong: Vec<String> = join_all(lanes).await.into_iter().flatten().collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// One control plane with its controllers.
struct Lane {
    plane: Arc<Plane>,
    roles: Roles,
    round: std::cell::Cell<usize>,
}

impl Lane {
    /// What is wrong with these needs.
    async fn run(&self, needs: &[&Need]) -> Vec<String> {
        let mut wrong = Vec::new();
        let mut played = BTreeSet::new();
        for need in needs {
            if played.insert((need.scenario, need.start))
                && let Err(error) = self.holds_with_all_rights(need).await
            {
                wrong.push(format!("{} with all rights: {error:#}", need.scenario));
            }
        }
        for need in needs {
            match self.fails_without(need).await {
                Ok(why) => println!("without {}: {} fails: {why}", need.right(), need.scenario),
                Err(error) => wrong.push(format!("without {}: {error:#}", need.right())),
            }
        }
        // The roles were whole but for one right to the end.
        if let Some(last) = needs.last()
            && let Err(error) = self.holds_with_all_rights(last).await
        {
            wrong.push(format!("{} with all rights again: {error:#}", last.scenario));
        }
        wrong
    }

    async fn holds_with_all_rights(&self, need: &Need) -> anyhow::Result<()> {
        self.plane.set_patience(PATIENCE);
        self.roles.grant_all_but(&self.plane, None).await?;
        let outcome = self.play(need).await?;
        outcome.with_context(|| self.plane.log())
    }

    /// Why the scenario fails; an error if it does not, or not for the right.
    async fn fails_without(&self, need: &Need) -> anyhow::Result<String> {
        self.plane.set_patience(IMPATIENCE);
        self.roles.grant_all_but(&self.plane, Some(&need.right())).await?;
        let outcome = self.play(need).await?;
        let Err(failure) = outcome else { bail!("{} holds all the same: is the right needed?", need.scenario) };
        let (told, refusal) = (self.told().await?, need.right().refusal());
        ensure!(
            told.contains(&refusal),
            "{} fails, but nobody was told {refusal:?}: {failure:#}\n{told}",
            need.scenario
        );
        Ok(failure.to_string().lines().next().unwrap_or_default().to_owned())
    }

    /// What the controllers have said of their troubles, in the log and in events.
    async fn told(&self) -> anyhow::Result<String> {
        let events = request(&self.plane.client(), Method::GET, "/api/v1/events", &Value::Null).await;
        let events = events.map_err(|status| anyhow::anyhow!("events: {status}"))?;
        Ok(format!("{}{events}", self.plane.log()))
    }

    /// One round with fresh controllers. An error is one of the test's own.
    async fn play(&self, need: &Need) -> anyhow::Result<anyhow::Result<()>> {
        self.round.set(self.round.get() + 1);
        let scenario = (![METRICS_READ, WARNING_CACHED].contains(&need.scenario)).then(|| named(need.scenario));
        let namespace = format!("{}-{}", need.scenario, self.round.get());
        let stage = Stage::open(self.plane.clone(), scenario.map_or(&K8S, |scenario| scenario.api), namespace).await?;
        need.start.set_up(&stage).await?;
        let controllers = self.plane.start_controllers(need.start.flags());
        need.start.hand_over(&stage).await?;
        self.plane.until_at_work(Duration::from_secs(4)).await;
        let outcome = match scenario {
            Some(scenario) => suite::play(scenario, &stage).await,
            None if need.scenario == WARNING_CACHED => self.warning_is_cached(&stage).await,
            None => self.metrics_are_read(&stage).await,
        };
        Plane::kill(controllers)?;
        Ok(outcome)
    }

    async fn warning_is_cached(&self, stage: &Stage) -> anyhow::Result<()> {
        let created = stage.create_cronjob(&cronjob(stage.api, "c", "@yearly", &json!({"suspend": true}))).await?;
        let about =
            json!({"kind": "CronJob", "namespace": stage.namespace, "name": "c", "uid": created["metadata"]["uid"]});
        let event = json!({
            "metadata": {"name": "c"}, "involvedObject": about,
            "type": "Warning", "reason": "FailedCreate", "message": "exceeded quota",
        });
        stage.post(&format!("/api/v1/namespaces/{}/events", stage.namespace), &event).await?;
        let token = self.plane.metrics_readers_token(&stage.namespace);
        let is_filled =
            |line: &str| line.starts_with("reflector_objects{resource=\"events of ") && !line.ends_with(" 0");
        let is_cached = async || {
            let Some(port) = port_in(&self.plane.log(), "metrics-bind-address") else { return Ok(false) };
            Ok(web::get_secure(port, "/metrics", Some(&token)).await?.1.lines().any(is_filled))
        };
        stage.until_true("the Warning is cached", is_cached).await
    }

    async fn metrics_are_read(&self, stage: &Stage) -> anyhow::Result<()> {
        let token = self.plane.metrics_readers_token(&stage.namespace);
        stage.until_true("metrics are read", async || Ok(self.plane.read_metrics(&token).await == Some(200))).await
    }
}
