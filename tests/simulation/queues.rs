//! Behind slow webhooks, and while users change their objects, no create is sent that its owner no longer asks for.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use cronjob_controller::clock::Clock;
use cronjob_controller::controllers::{Manager, Options, REGISTRY};
use cronjob_controller::jobs::Mandate;
use cronjob_controller::model::WallTime;
use cronjob_controller::sandbox::call::Verb;
use cronjob_controller::sandbox::faults::{Action, Fault};
use cronjob_controller::sandbox::resources::find;
use cronjob_controller::sandbox::runner::RunnerOptions;
use cronjob_controller::sandbox::{self, Sandbox};
use http::{Method, Request};
use kube::Client;
use kube::client::Body;
use serde_json::{Value, json};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower::ServiceExt;

use crate::engine::Dice;
use crate::neighbours::post;
use crate::setup::default_setup;

const CRONJOBS: u64 = 40;
const SECONDS: u64 = 480;
const BATCH: &str = "/apis/batch/v1/namespaces/default";
const SCHEDULED_AT: &str = "batch.kubernetes.io/cronjob-scheduled-timestamp";

#[derive(Default)]
struct Findings {
    creates: usize,
    violations: Vec<String>,
}

/// Why the owner of `new`, as it is stored now, does not ask for it.
fn objection(sandbox: &Sandbox, new: &Value, now: WallTime) -> Option<&'static str> {
    let reference = &new["metadata"]["ownerReferences"][0];
    let plural = if new["kind"] == "Job" { "cronjobs" } else { "jobs" };
    let stored = sandbox.get(find("batch", "v1", plural).unwrap(), "default", reference["name"].as_str().unwrap());
    let Some(owner) = stored.filter(|owner| owner["metadata"]["uid"] == reference["uid"]) else {
        return Some("its owner is deleted");
    };
    if owner["spec"]["suspend"] == true {
        return Some("its owner is suspended");
    }
    let due: WallTime = new["metadata"]["annotations"][SCHEDULED_AT].as_str()?.parse().unwrap();
    if new["metadata"]["labels"]["edit"] != owner["spec"]["jobTemplate"]["metadata"]["labels"]["edit"] {
        return Some("the template was edited");
    }
    // A run that has deleted a Job in time replaces it even after its deadline.
    let deadline_s = owner["spec"]["startingDeadlineSeconds"].as_i64()?;
    ((now - due).num_seconds() >= deadline_s && owner["spec"]["concurrencyPolicy"] != "Replace").then_some("it is late")
}

/// A client that judges each create of a Job or a Pod at the moment when it is sent.
fn judged_client(sandbox: &Sandbox, clock: &Clock, findings: &Arc<Mutex<Findings>>) -> Client {
    let (sandbox, clock, findings) = (sandbox.clone(), clock.clone(), findings.clone());
    let service = tower::service_fn(move |request: Request<Body>| {
        let (sandbox, now, findings) = (sandbox.clone(), clock.wall(), findings.clone());
        async move {
            let (head, body) = request.into_parts();
            let body = body.collect_bytes().await.unwrap();
            if head.method == Method::POST && ["/jobs", "/pods"].iter().any(|end| head.uri.path().ends_with(end)) {
                let new: Value = serde_json::from_slice(&body).unwrap();
                let owner = &new["metadata"]["ownerReferences"][0]["name"];
                let violation =
                    objection(&sandbox, &new, now).map(|why| format!("{now}: {} of {owner}: {why}", new["kind"]));
                let mut findings = findings.lock().unwrap();
                findings.creates += 1;
                findings.violations.extend(violation);
            }
            sandbox.service().oneshot(Request::from_parts(head, Body::from(body))).await
        }
    });
    Client::new(service, "default")
}

async fn create_cronjob(user: &Client, name: &str, dice: &mut Dice) {
    let metadata = json!({"annotations": {"sandbox.cronjob-controller.dev/duration": "15s"}});
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "work", "image": "work"}]});
    let spec = json!({
        "schedule": "* * * * *", "concurrencyPolicy": dice.pick(&["Allow", "Forbid", "Replace"]),
        "startingDeadlineSeconds": dice.pick(&[None, None, Some(10), Some(40)]),
        "jobTemplate": {"spec": {"template": {"metadata": metadata, "spec": pod}}},
    });
    let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": spec});
    post(user, &format!("{BATCH}/cronjobs"), cronjob).await;
}

/// Changes one CronJob or its newest Job. That Job may not exist.
async fn act(user: &Client, dice: &mut Dice, now: WallTime) {
    let name = format!("c{}", dice.between(0, CRONJOBS - 1));
    let (cronjob, job) = (format!("{BATCH}/cronjobs/{name}"), format!("{BATCH}/jobs/{name}-{}", now.timestamp() / 60));
    let edit = json!({"spec": {"jobTemplate": {"metadata": {"labels": {"edit": now.timestamp().to_string()}}}}});
    let (method, path, body) = match dice.between(0, 5) {
        0 => (Method::PATCH, &cronjob, json!({"spec": {"suspend": dice.percent(40)}})),
        1 | 2 => (Method::PATCH, &cronjob, edit),
        3 => (Method::DELETE, &cronjob, json!({})),
        4 => (Method::PATCH, &job, json!({"spec": {"suspend": true}})),
        _ => (Method::DELETE, &job, json!({"propagationPolicy": "Background"})),
    };
    let is_recreated = method == Method::DELETE && *path == cronjob;
    let content = if method == Method::PATCH { "application/merge-patch+json" } else { "application/json" };
    let request = Request::builder().method(method).uri(path).header("content-type", content);
    let response = user.request_text(request.body(body.to_string().into_bytes()).unwrap()).await;
    assert!(response.is_ok() || *path == job, "{response:?}");
    if is_recreated {
        create_cronjob(user, &name, dice).await;
    }
}

async fn run(seed: u64) -> Findings {
    let clock = Clock::starting_at("2026-03-01T01:59:30.5Z".parse().unwrap());
    let sandbox = Sandbox::new(clock.clone(), seed, sandbox::Options::default());
    let (user, mut dice) = (Client::new(sandbox.service_without_faults("user"), "default"), Dice::new(seed, "queues"));
    for number in 0..CRONJOBS {
        create_cronjob(&user, &format!("c{number}"), &mut dice).await;
    }
    let webhook =
        Fault::new(Action::Delay(Duration::from_millis(*dice.pick(&[3_070, 6_070, 10_070])))).on(Verb::Create);
    for (group, plural) in
        [&[("batch", "jobs")][..], &[("", "pods")], &[("batch", "jobs"), ("", "pods")]][seed as usize % 3]
    {
        sandbox.faults().install(webhook.clone().resource(group, plural));
    }
    let (stop, tasks, findings) = (CancellationToken::new(), TaskTracker::new(), Arc::default());
    let (server, cancel) = (sandbox.clone(), stop.clone());
    tasks.spawn(async move {
        let nodes = RunnerOptions { job_controller: true, ..RunnerOptions::default() };
        tokio::join!(server.run_background(cancel.clone()), server.run_jobs(nodes, seed, cancel));
    });
    let setup = default_setup(judged_client(&sandbox, &clock, &findings), clock.clone(), seed);
    let options = Options { mandate: Mandate::all("acme.io/ours"), ..Options::default() };
    tasks.spawn(Manager::new(setup, options, &Vec::from_iter(&REGISTRY)).run(stop.clone()));

    // Users act at times when no request is sent, because a watch event needs a moment even here.
    sleep(Duration::from_millis(5)).await;
    for _ in 0..SECONDS {
        sleep(Duration::from_secs(1)).await;
        if dice.percent(50) {
            act(&user, &mut dice, clock.wall()).await;
        }
    }
    stop.cancel();
    tasks.close();
    tasks.wait().await;
    std::mem::take(&mut findings.lock().unwrap())
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn no_create_is_sent_that_its_owner_no_longer_asks_for() {
    for seed in 0..6 {
        let Findings { creates, violations } = run(seed).await;
        assert!(violations.is_empty(), "seed {seed}:\n{}", violations.join("\n"));
        assert!(creates > 100, "seed {seed}: only {creates} creates");
    }
}
