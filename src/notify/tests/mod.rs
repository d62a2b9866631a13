//! Tests of notification delivery, and the helpers that they share.
//!
//! Most tests run a `Notifier` on tokio's paused time with a fake transport; begin with `Rig`. Those in `loopback` and
//! `real_alertmanager` use real HTTP on the loopback interface.

mod alerts;
mod configuration;
mod formats;
mod loopback;
mod outbreak_bounds;
mod outbreak_growth;
mod outbreak_suspensions;
mod outbreak_swings;
mod outbreaks;
mod outdated;
mod queues;
mod real_alertmanager;
mod rejected;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::BoxFuture;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use super::*;
use crate::clock::Clock;
use crate::model::NotificationKind::{self, Behind, Failed, Missed, Recovered, Skipped, Stuck, Succeeded};
use crate::model::{Flavor, JobSpan, Notification, NotificationRoute, ObjectKey, Subscription, WallTime};
use crate::telemetry::{Exposition, Registry};

fn start() -> WallTime {
    "2026-03-01T02:00:00Z".parse().unwrap()
}

async fn sleep_secs(seconds: u64) {
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

fn config(value: Value) -> NotificationConfig {
    serde_json::from_value(value).unwrap()
}

/// A configuration with one default receiver of each of these types, named after its type.
fn receivers(types: &[&str]) -> Value {
    let receiver = |kind| json!({"name": kind, "type": kind, "urlFile": "/unused", "default": true});
    json!({"receivers": types.iter().map(receiver).collect::<Vec<_>>()})
}

fn alert(event: Notification) -> Alert {
    Alert { kinds: [event.kind].into_iter().collect(), since: event.time, notification: Arc::new(event) }
}

/// A response, or `None` to hang.
type Reply = Option<Result<Response, DeliveryError>>;

type Script = Box<dyn FnMut(&Request) -> Reply + Send>;

fn status(status: u16) -> Reply {
    Some(Ok(Response::new(status, "")))
}

/// Records every request, and responds as the test's script decides.
struct FakeTransport {
    clock: Clock,
    reply: Mutex<Script>,
    attempts: Mutex<Vec<SentRequest>>,
    /// Stands for the URL of all receivers.
    url: AtomicUsize,
}

/// A request that the fake transport has received.
#[derive(Clone, Debug, PartialEq)]
struct SentRequest {
    at_ms: i64,
    request: Request,
    accepted: bool,
}

impl SentRequest {
    fn json(&self) -> Value {
        serde_json::from_str(&self.request.body).unwrap()
    }

    fn text(&self, pointer: &str) -> String {
        self.json().pointer(pointer).unwrap().as_str().unwrap().to_owned()
    }
}

impl Transport for FakeTransport {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, DeliveryError>> {
        let reply = self.reply.lock().unwrap()(&request);
        let accepted = matches!(&reply, Some(Ok(response)) if response.is_success());
        let at_ms = (self.clock.wall() - start()).num_milliseconds();
        self.attempts.lock().unwrap().push(SentRequest { at_ms, request, accepted });
        match reply {
            Some(result) => Box::pin(std::future::ready(result)),
            None => Box::pin(std::future::pending()),
        }
    }

    fn address_hash(&self, _receiver: &str) -> BoxFuture<'_, Option<u64>> {
        Box::pin(std::future::ready(Some(self.url.load(Ordering::Relaxed) as u64)))
    }
}

/// The test fixture: a running notifier with its clock, metrics and fake transport.
struct Rig {
    notifier: Notifier,
    fake: Arc<FakeTransport>,
    clock: Clock,
    registry: Registry,
    /// How often the progress callbacks were called.
    callbacks: Arc<AtomicUsize>,
    stop: CancellationToken,
    task: AbortOnDropHandle<()>,
}

impl Rig {
    fn new(value: Value) -> Self {
        Self::build(Clock::starting_at(start()), |clock, fake| Notifier::with_transport(&config(value), clock, 7, fake))
    }

    fn over_http(value: Value) -> Self {
        Self::build(Clock::system(), |clock, _| Notifier::new(&config(value), clock, 7))
    }

    fn build(clock: Clock, notifier: impl FnOnce(Clock, Arc<FakeTransport>) -> Notifier) -> Self {
        let fake = FakeTransport {
            clock: clock.clone(),
            reply: Mutex::new(Box::new(|_| status(200))),
            attempts: Mutex::default(),
            url: AtomicUsize::default(),
        };
        let (fake, registry, stop) = (Arc::new(fake), Registry::new(), CancellationToken::new());
        let notifier = notifier(clock.clone(), Arc::clone(&fake));
        notifier.register(&registry);
        let (running, token) = (notifier.clone(), stop.clone());
        let task = AbortOnDropHandle::new(TaskTracker::new().spawn(async move { running.run(token).await }));
        Self { notifier, fake, clock, registry, callbacks: Arc::default(), stop, task }
    }

    /// Sets how the fake transport responds to later requests.
    fn reply(&self, reply: impl FnMut(&Request) -> Reply + Send + 'static) {
        *self.fake.reply.lock().unwrap() = Box::new(reply);
    }

    /// The notification for run number `run` of `cronjob`, which is given as `namespace/name`.
    fn event(&self, cronjob: &str, run: u32, kind: NotificationKind) -> Notification {
        let (namespace, name) = cronjob.split_once('/').unwrap();
        let problem = kind.is_problem();
        let id: Arc<str> = format!("{cronjob}/{run}/{}", kind.as_str()).into();
        let route = self.notifier.route(namespace, &Subscription::default());
        let to =
            route.0.iter().filter(|recipient| recipient.changes.contains(kind)).map(|recipient| recipient.name.clone());
        Notification {
            key: id.clone(),
            id,
            // Each problem and recovery is a change of the incident.
            to: (problem || kind == Recovered).then(|| to.collect()),
            settled: Vec::new(),
            open_problems: problem.then_some(kind).into_iter().collect(),
            may_check_in: true,
            is_incomplete: false,
            outstanding: None,
            repair: None,
            pause: None,
            labels: Vec::new(),
            kind,
            flavor: Flavor::Kubernetes,
            cronjob: ObjectKey::new(namespace, name),
            uid: format!("uid-{namespace}-{name}").into(),
            scheduled_time: start(),
            utc_offset_s: 0,
            api_flag: "",
            time: self.clock.wall(),
            request: None,
            job: Some(JobSpan {
                name: format!("{name}-{run}").into(),
                pod_prefix_len: name.len(),
                created: start(),
                ended: None,
            }),
            blocker: None,
            is_about_run: true,
            lapse: None,
            is_pending: false,
            shares_output: false,
            is_follow_up: false,
            is_deletion: false,
            last_success: None,
            outcome: if problem { "Failed" } else { "Succeeded" }.to_owned(),
            cause: problem.then(|| "OOMKilled".to_owned()),
            message: problem.then(|| "container main ran out of memory".to_owned()),
            exit_code: problem.then_some(137),
            termination_message: problem.then(|| "password=hunter2".to_owned()),
            duration_s: Some(12),
            failures_in_a_row: if problem { run } else { 0 },
            command: format!("kubectl cron logs {name} -n {namespace}"),
        }
    }

    fn route(&self, notification: &Notification) -> NotificationRoute {
        self.notifier.route(&notification.cronjob.namespace, &Subscription::default())
    }

    fn submit(&self, notification: Notification) -> bool {
        let callbacks = Arc::clone(&self.callbacks);
        let on_settled = Arc::new(move || _ = callbacks.fetch_add(1, Ordering::Relaxed));
        self.notifier.submit(&self.route(&notification), &[Arc::new(notification)], on_settled)
    }

    /// Submits a notification, and returns whether it is already settled.
    fn send(&self, cronjob: &str, run: u32, kind: NotificationKind) -> bool {
        self.submit(self.event(cronjob, run, kind))
    }

    /// Fires an alert for the CronJob, or resolves it if `problem` is `None`.
    fn set_alert(&self, cronjob: &str, problem: Option<NotificationKind>) {
        let event = self.event(cronjob, 1, problem.unwrap_or(Recovered));
        let alerts = Vec::from_iter(problem.map(|_| alert(event.clone())));
        self.notifier.set_alerts(
            &self.route(&event),
            &Alerts { firing: &alerts, ..Alerts::none((event.flavor, &event.cronjob)) },
        );
    }

    /// Resolves a failure that an earlier leader has reported.
    fn resolve_inherited(&self, cronjob: &str) {
        let event = self.event(cronjob, 1, Failed);
        self.notifier.set_alerts(
            &self.route(&event),
            &Alerts { inherited: &[alert(event.clone())], ..Alerts::none((event.flavor, &event.cronjob)) },
        );
    }

    fn callbacks(&self) -> usize {
        self.callbacks.load(Ordering::Relaxed)
    }

    fn attempts(&self) -> Vec<SentRequest> {
        self.fake.attempts.lock().unwrap().clone()
    }

    fn accepted(&self, receiver: &str) -> Vec<SentRequest> {
        self.attempts().into_iter().filter(|attempt| attempt.accepted && attempt.request.receiver == receiver).collect()
    }

    fn metric(&self, series: &str) -> usize {
        let text = self.registry.encode(Exposition::OpenMetrics).unwrap();
        let value = text.lines().find_map(|line| line.strip_prefix(series));
        value.unwrap_or_else(|| panic!("no {series} in {text}")).trim().parse().unwrap()
    }

    /// How many notifications the metrics show as sent, dropped and queued.
    fn counts(&self, receiver: &str) -> [usize; 3] {
        let total =
            |result| self.metric(&format!(r#"cron_notifications_total{{receiver="{receiver}",result="{result}"}}"#));
        let depth = self.metric(&format!(r#"cron_notification_queue_depth{{receiver="{receiver}"}}"#));
        [total("sent"), total("dropped"), depth]
    }

    fn errors(&self, receiver: &str) -> usize {
        self.metric(&format!(r#"cron_notification_errors_total{{receiver="{receiver}"}}"#))
    }
}

/// Polls in real time until the condition holds. This is for tests that use sockets.
async fn eventually(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    for _ in 0..6000 {
        if holds().await {
            return;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    panic!("waited in vain until {what}");
}
