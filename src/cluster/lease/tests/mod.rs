//! Tests of leader election in paused time, against a fake API server that stores one Lease.
//!
//! This file has the fixture, `World`, and the tests of `Timing`. `leader.rs` and `standby.rs` cover client-go's
//! scenarios, and those that client-go handles incorrectly. `connections.rs` covers the leader's check of its other
//! connections.

mod connections;
mod leader;
mod standby;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use chrono::TimeZone;
use futures::channel::mpsc::UnboundedSender;
use serde_json::{Value, json};
use tokio::time::advance;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower::BoxError;

use super::elector::Attempt;
use super::*;
use crate::cluster::testing::{
    ReceivedRequest, Server, channel_body, connection_reset, fixed_body, no_response, rejection, reply, settle,
};
use crate::cluster::{ApiClient, ApiClientOptions, EventMetrics, EventOptions, event_recorder};
use crate::telemetry::Probes;

/// The fake server's Lease, its open watches and the faults that it injects.
#[derive(Default)]
struct ServerState {
    lease: Option<Value>,
    version: u64,
    watches: Vec<UnboundedSender<Result<Bytes, BoxError>>>,
    /// Watch requests get 403.
    forbids_watches: bool,
    /// Watches open, but deliver no events.
    drops_watch_events: bool,
    /// No request gets a response.
    is_unresponsive: bool,
    /// The next write is applied, but its response is lost.
    loses_response: bool,
}

impl ServerState {
    fn store(&mut self, mut lease: Value) -> Value {
        self.version += 1;
        lease["metadata"]["resourceVersion"] = json!(self.version.to_string());
        lease["metadata"]["uid"] = json!("uid");
        self.lease = Some(lease.clone());
        if !self.drops_watch_events {
            let line = format!("{}\n", json!({"type": "MODIFIED", "object": lease}));
            self.watches.retain(|watch| watch.unbounded_send(Ok(line.clone().into())).is_ok());
        }
        lease
    }

    fn write(&mut self, request: &ReceivedRequest) -> Result<Value, (u16, &'static str)> {
        let body: Value = serde_json::from_str(&request.body).unwrap();
        let stored = self.lease.as_ref().map(|lease| lease["metadata"]["resourceVersion"].clone());
        match (&*request.method, stored) {
            ("POST", None) => Ok(self.store(body)),
            ("POST", Some(_)) => Err((409, "AlreadyExists")),
            (_, None) => Err((404, "NotFound")),
            (_, Some(version)) if version == body["metadata"]["resourceVersion"] => Ok(self.store(body)),
            (_, Some(_)) => Err((409, "Conflict")),
        }
    }
}

/// A fake API server with one Lease, and a second one that receives the Events.
#[derive(Clone)]
struct World {
    clock: Clock,
    server: Server,
    state: Arc<Mutex<ServerState>>,
    events: Server,
    tasks: TaskTracker,
    metrics: LeaderMetrics,
}

impl World {
    fn new() -> Self {
        let clock = Clock::starting_at(chrono::Utc.with_ymd_and_hms(2026, 3, 8, 12, 0, 0).unwrap());
        let (server, events, state) =
            (Server::default(), Server::default(), Arc::new(Mutex::new(ServerState::default())));
        events.respond_by_default(|_| reply(201, fixed_body(&["{}"])));
        let shared = state.clone();
        server.respond_by_default(move |request| {
            let mut state = shared.lock().unwrap();
            if state.is_unresponsive {
                return no_response();
            }
            if request.uri.contains("watch=true") {
                if state.forbids_watches {
                    return rejection(403, "Forbidden", 0);
                }
                let (send, body) = channel_body();
                state.watches.push(send);
                return reply(200, body);
            }
            if request.method == "GET" {
                return match &state.lease {
                    Some(lease) => reply(200, fixed_body(&[&lease.to_string()])),
                    None => rejection(404, "NotFound", 0),
                };
            }
            let result = state.write(request);
            match result {
                Ok(_) if std::mem::take(&mut state.loses_response) => connection_reset(),
                Ok(lease) => reply(200, fixed_body(&[&lease.to_string()])),
                Err((code, reason)) => rejection(code, reason, 0),
            }
        });
        Self { clock, server, state, events, tasks: TaskTracker::new(), metrics: LeaderMetrics::default() }
    }

    /// A new candidate and its write gate.
    fn candidate(&self, identity: &str) -> (Elector, Validity) {
        let options = ApiClientOptions::default();
        let api = ApiClient::new(self.events.client(), self.clock.clone(), options, RequestMetrics::default());
        let (recorder, task) = event_recorder(api, self.clock.clone(), EventOptions::new(1), EventMetrics::default());
        self.tasks.spawn(task.run(CancellationToken::new()));
        let validity = Validity::new(self.clock.clone());
        let elector = Elector::new(ElectorSetup {
            client: self.server.client(),
            host: "host".into(),
            clock: self.clock.clone(),
            seed: identity.len() as u64,
            election: Election {
                namespace: "n".into(),
                name: "l".into(),
                identity: identity.into(),
                timing: Timing::default(),
            },
            validity: validity.clone(),
            recorder,
            requests: RequestMetrics::default(),
            metrics: self.metrics.clone(),
        });
        (elector, validity)
    }

    /// Overwrites the Lease's spec, as another client would.
    fn write(&self, spec: Value) {
        let metadata = json!({"name": "l", "namespace": "n"});
        self.state.lock().unwrap().store(json!({"metadata": metadata, "spec": spec}));
    }

    /// Makes `holder` acquire or renew the Lease now.
    fn held_by(&self, holder: &str, duration_s: u64) {
        let now = self.clock.wall().to_rfc3339();
        self.write(json!({"holderIdentity": holder, "leaseDurationSeconds": duration_s, "renewTime": now,
            "leaseTransitions": 4}));
    }

    fn set(&self, change: impl FnOnce(&mut ServerState)) {
        change(&mut self.state.lock().unwrap());
    }

    fn spec(&self, field: &str) -> Value {
        self.state.lock().unwrap().lease.as_ref().map(|lease| lease["spec"][field].clone()).unwrap_or_default()
    }

    /// The verbs of the requests so far, such as `get create update`.
    fn requests(&self) -> String {
        let verbs = self.server.requests().into_iter().map(|request| match &*request.method {
            "GET" if request.uri.contains("watch=true") => "watch",
            "GET" => "get",
            "POST" => "create",
            _ => "update",
        });
        verbs.collect::<Vec<_>>().join(" ")
    }

    /// The messages of the Events written so far.
    async fn event_messages(&self) -> Vec<String> {
        settle().await;
        let message = |request: ReceivedRequest| {
            serde_json::from_str::<Value>(&request.body).unwrap()["message"].as_str().unwrap().to_owned()
        };
        self.events.requests().into_iter().map(message).collect()
    }
}

fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Runs `future` for at most `time`, and returns whether it completed.
async fn run_for(time: Duration, future: impl Future<Output = ()>) -> bool {
    tokio::time::timeout(time, future).await.is_ok()
}

#[test]
fn durations_are_validated_as_in_client_go() {
    let timing = |lease: u64, renew: u64, retry_ms: u64| Timing {
        lease_duration: secs(lease),
        renew_deadline: secs(renew),
        retry_period: Duration::from_millis(retry_ms),
    };
    assert_eq!(timing(15, 10, 2000).check(), Ok(()));
    assert_eq!(timing(3, 2, 500).check(), Ok(()));
    assert_eq!(timing(10, 10, 2000).check(), Err(ElectionError::RenewDeadline));
    assert_eq!(timing(15, 10, 0).check(), Err(ElectionError::NoRetryPeriod));
    assert_eq!(timing(15, 12, 10_000).check(), Err(ElectionError::RetryPeriod));
    assert_eq!(timing(0, 0, 0).check(), Err(ElectionError::LeaseDuration));
    let of_s = |s| Timing { lease_duration: Duration::from_secs(s), ..Timing::default() };
    assert_eq!(of_s(2_147_483_648).check(), Err(ElectionError::LeaseDuration));
    assert_eq!(of_s(2_147_483_647).check(), Ok(()));
    let odd = Timing { lease_duration: Duration::from_millis(15_500), ..Timing::default() };
    assert_eq!(odd.check(), Err(ElectionError::LeaseDuration));
    let without_identity =
        Election { namespace: "n".into(), name: "l".into(), identity: String::new(), timing: Timing::default() };
    assert_eq!(without_identity.check(), Err(ElectionError::Identity));
}

#[test]
fn a_leader_gives_up_before_its_validity_ends_and_that_ends_before_the_lease_expires() {
    for timing in [
        Timing::default(),
        Timing { lease_duration: secs(3), renew_deadline: secs(2), retry_period: Duration::from_millis(500) },
        Timing { lease_duration: secs(60), renew_deadline: secs(59), retry_period: secs(40) },
    ] {
        assert!(timing.patience() <= timing.validity() && timing.validity() < timing.lease_duration, "{timing:?}");
    }
    assert_eq!(Timing::default().patience(), secs(12));
    assert_eq!(Timing::default().request_deadline(), secs(5));
}
