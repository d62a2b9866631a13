//! The handle that the controllers and the commands use.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::future::{join, join_all};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::client::Http;
use super::metrics::Metrics;
use super::state::{Callback, Outbox, State};
use super::text::Audience;
use super::worker::{self, Worker};
use super::{Alert, DeliveryError, Directory, NotificationConfig, ReceiverType, Request, Response, Sample, Transport};
use super::{alertmanager, cloudevents, healthchecks, slack};
use crate::bucket::Bucket;
use crate::clock::Clock;
use crate::links::Links;
use crate::model::{Flavor, Notification, ObjectKey, Route, Subscription, WallTime};
use crate::telemetry::Registry;

const TIMEOUT: Duration = Duration::from_secs(10);
const FLUSH: Duration = Duration::from_secs(2);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(60);

/// Sends notifications and the heartbeat. Clones share their queues. The default has no receivers.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Notifier {
    directory: Arc<Directory>,
    shared: Option<Arc<Shared>>,
}

pub(super) struct Shared {
    pub(super) config: NotificationConfig,
    pub(super) clock: Clock,
    pub(super) seed: u64,
    pub(super) metrics: Metrics,
    pub(super) heartbeat: Notify,
    links: Links,
    transport: Arc<dyn Transport>,
    workers: Vec<Worker>,
    state: Mutex<State>,
}

impl Shared {
    pub(super) fn update<R>(&self, update: impl FnOnce(&mut State) -> R) -> R {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let result = update(&mut state);
        let callbacks = std::mem::take(&mut state.callbacks);
        drop(state);
        callbacks.iter().for_each(|callback| callback());
        result
    }

    pub(super) fn audience(&self, index: usize) -> Audience<'_> {
        let (receiver, cluster) = (&self.config.receivers[index], self.config.cluster_name.as_deref());
        Audience { receiver, cluster, links: &self.links, now: self.clock.wall() }
    }

    pub(super) async fn send(&self, request: Request) -> Result<Response, DeliveryError> {
        timeout(TIMEOUT, self.transport.send(request)).await.unwrap_or(Err(DeliveryError::Timeout))
    }
}

impl Notifier {
    /// A notifier that sends over HTTP. It reads no file yet. `seed` decides the jitter of retries.
    pub fn new(config: &NotificationConfig, clock: Clock, seed: u64) -> Self {
        Self::with_transport(config, clock.clone(), seed, Arc::new(Http::new(config, clock)))
    }

    /// A notifier that sends through `transport` and ignores the files in `config`.
    pub fn with_transport(config: &NotificationConfig, clock: Clock, seed: u64, transport: Arc<dyn Transport>) -> Self {
        if config.receivers.is_empty() && config.heartbeat.is_none() {
            return Self::default();
        }
        let metrics = Metrics::default();
        let receivers = config.receivers.iter().enumerate().map(|(index, receiver)| {
            let (metrics, wake) = (metrics.receiver(&receiver.name), Arc::<Notify>::default());
            let outbox = Outbox::new(receiver, metrics.clone(), Arc::clone(&wake), &clock);
            (outbox, Worker { index, metrics, wake, error_logs: Bucket::new(&clock, 3, Duration::from_secs(60)) })
        });
        let (outboxes, workers) = receivers.unzip();
        let state = Mutex::new(State::new(outboxes, clock.clone()));
        let (heartbeat, (links, _)) = (Notify::new(), Links::new(&config.links, config.cluster_name.as_deref()));
        let shared =
            Shared { config: config.clone(), clock, seed, metrics, heartbeat, links, transport, workers, state };
        Self { directory: Arc::new(config.directory()), shared: Some(Arc::new(shared)) }
    }

    /// Adds the metrics, if there is a receiver or a heartbeat.
    pub fn register(&self, registry: &Registry) {
        if let Some(shared) = &self.shared {
            shared.metrics.register(registry);
        }
    }

    /// Sends until `stop` is cancelled, and for up to two more seconds what is queued. Run it once for all clones.
    /// It spawns nothing, so dropping the future stops all sending.
    pub async fn run(&self, stop: CancellationToken) {
        let Some(shared) = &self.shared else { return stop.cancelled().await };
        let workers = join_all(shared.workers.iter().map(|worker| worker.run(shared, &stop)));
        let heartbeat = async {
            stop.run_until_cancelled(worker::heartbeat(shared)).await;
            stop.cancelled().await;
        };
        tokio::select! {
            biased;
            _ = join(workers, heartbeat) => {}
            () = async { stop.cancelled().await; sleep(FLUSH).await } => {}
        }
    }

    pub(crate) fn directory(&self) -> &Directory {
        &self.directory
    }

    pub(crate) fn route(&self, namespace: &str, subscription: &Subscription) -> Route {
        let route = |shared: &Arc<Shared>| self.directory.route(&shared.config.receivers, namespace, subscription);
        self.shared.as_ref().map(route).unwrap_or_default()
    }

    /// The name of each alert label, and the label of the CronJob that has its value.
    pub(crate) fn labels(&self) -> Vec<(Arc<str>, String)> {
        let labels = self.shared.iter().flat_map(|shared| &shared.config.labels);
        labels.map(|(name, key)| (name.as_str().into(), key.clone())).collect()
    }

    /// Queues the notifications of one CronJob whose keys are not known. They enter together, so that a later one can
    /// replace an earlier one. True if one of them is settled: each of its receivers has accepted it, or it was dropped.
    ///
    /// For the others, the latest `on_progress` is called whenever a receiver is done, until the term ends. Another
    /// call of `submit` may make that call, so `on_progress` must not take a lock that callers of `submit` hold.
    pub(crate) fn submit(&self, route: &Route, notifications: &[Arc<Notification>], on_progress: Callback) -> bool {
        let submit_all = |state: &mut State| {
            let mut has_settled = false;
            for notification in notifications {
                has_settled |= state.submit(route, notification, on_progress.clone());
            }
            has_settled
        };
        self.update(submit_all).unwrap_or(!notifications.is_empty())
    }

    /// The receivers that are done with a notification that is not settled.
    pub(crate) fn settled_receivers(&self, key: &str) -> Vec<Arc<str>> {
        self.update(|state| state.settled_receivers(key)).unwrap_or_default()
    }

    /// Only the most recently settled keys are remembered.
    pub(crate) fn is_settled(&self, key: &str) -> bool {
        self.update(|state| state.is_settled(&key.into())).unwrap_or(true)
    }

    /// Keeps the Healthchecks check of a suspended CronJob up. Only the first call for a `skip` has an effect.
    pub(crate) fn keep_up(&self, route: &Route, skip: &Notification) {
        self.update(|state| state.keep_up(route, skip));
    }

    /// Sets the alerts of one CronJob, and resolves its others, including those `inherited` from an earlier leader.
    pub(crate) fn set_alerts(&self, route: &Route, key: (Flavor, &ObjectKey), firing: &[Alert], inherited: &[Alert]) {
        self.update(|state| state.set_alerts(route, key, firing, inherited));
    }

    /// Stops repeating the alerts of one CronJob, without resolving them.
    pub(crate) fn forget_alerts(&self, key: (Flavor, &ObjectKey)) {
        self.update(|state| state.forget_alerts(key));
    }

    /// Forgets what is queued, and the alerts without resolving them: the next leader takes them over.
    pub(crate) fn end_term(&self) {
        self.update(State::end_term);
    }

    pub(crate) fn has_heartbeat(&self) -> bool {
        self.shared.as_ref().is_some_and(|shared| shared.config.heartbeat.is_some())
    }

    /// Reports that the leader is reconciling. This pings the heartbeat URL if the last ping is a minute old.
    pub(crate) fn beat(&self) {
        let Some(shared) = &self.shared else { return };
        let now = shared.clock.mono();
        shared.update(|state| {
            if state.last_heartbeat.is_none_or(|last| now >= last + HEARTBEAT_INTERVAL) {
                (state.last_heartbeat, state.heartbeat_due) = (Some(now), true);
                shared.heartbeat.notify_one();
            }
        });
    }

    /// Makes one attempt to send a test message. `heartbeat` names the heartbeat, unless a receiver has that name.
    /// Control characters in the response's body are escaped.
    ///
    /// # Errors
    /// There is no such receiver, one of its files cannot be used, or it did not respond.
    pub async fn send_test(&self, receiver: &str, now: WallTime) -> Result<Response, DeliveryError> {
        self.send_sample(receiver, &Sample::default(), now).await
    }

    /// Like [`Self::send_test`], with the namespace and the labels of `sample`.
    pub(crate) async fn send_sample(
        &self,
        receiver: &str,
        sample: &Sample,
        now: WallTime,
    ) -> Result<Response, DeliveryError> {
        let unknown = || DeliveryError::UnknownReceiver(receiver.to_owned());
        let shared = self.shared.as_ref().ok_or_else(unknown)?;
        let index = shared.config.receivers.iter().position(|config| config.name == receiver);
        let request = match index.map(|index| shared.audience(index)) {
            Some(audience) => {
                let namespaces = audience.receiver.namespaces.as_deref();
                let sample = sample.notification(namespaces, shared.config.labels.keys(), now);
                match audience.receiver.kind {
                    ReceiverType::Slack => slack::test(&sample, audience),
                    ReceiverType::Alertmanager => alertmanager::test(sample, audience),
                    ReceiverType::Healthchecks => healthchecks::test(&sample, audience),
                    ReceiverType::CloudEvents => cloudevents::test(&sample, audience),
                }
            }
            None if receiver == "heartbeat" && shared.config.heartbeat.is_some() => worker::ping(),
            None => return Err(unknown()),
        };
        let response = shared.send(request).await?;
        Ok(Response { body: crate::escape::lines(&response.body).into_owned(), ..response })
    }

    fn update<R>(&self, update: impl FnOnce(&mut State) -> R) -> Option<R> {
        self.shared.as_ref().map(|shared| shared.update(update))
    }
}

impl fmt::Debug for Notifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Notifier").field("directory", &self.directory).finish_non_exhaustive()
    }
}

// `RunOptions` holds a notifier and must keep these traits. The state is behind a lock whose poison is ignored.
impl std::panic::UnwindSafe for Notifier {}
impl std::panic::RefUnwindSafe for Notifier {}
