//! `Notifier`, the handle through which the controllers and the commands send notifications.
//!
//! The methods that the controllers call only change the in-memory queues. `Notifier::run` drives the workers that
//! send. A notification is *settled* once each of its receivers has accepted it, or it was dropped for that receiver.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join, join_all};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::client::HttpTransport;
use super::metrics::NotifierMetrics;
use super::state::{Callback, Outbox, State};
use super::text::MessageContext;
use super::worker::{self, Worker};
use super::{Alerts, DeliveryError, Directory, NotificationConfig, Request, Response, Sample, Transport};
use crate::clock::Clock;
use crate::links::Links;
use crate::mask::Mask;
use crate::model::{Flavor, Notification, NotificationRoute, ObjectKey, Subscription, WallTime};
use crate::telemetry::Registry;
use crate::util::bucket::Bucket;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the workers may keep sending during shutdown.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a process that has no successor waits for its receivers before that.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);
const DRAIN_POLL: Duration = Duration::from_millis(100);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(60);

/// Sends notifications and the heartbeat. Clones share their queues. The default has no receivers.
#[derive(Clone, Default)]
pub struct Notifier {
    directory: Arc<Directory>,
    mask: Mask,
    /// `None` if there is neither a receiver nor a heartbeat.
    shared: Option<Arc<Shared>>,
}

/// What the clones of a `Notifier` and its workers share.
pub(super) struct Shared {
    pub(super) config: NotificationConfig,
    pub(super) clock: Clock,
    pub(super) seed: u64,
    pub(super) metrics: NotifierMetrics,
    /// Signals the heartbeat loop that a ping is due.
    pub(super) heartbeat: Notify,
    /// Signals that a request to a receiver has failed.
    pub(super) has_fault: Notify,
    links: Links,
    transport: Arc<dyn Transport>,
    workers: Vec<Worker>,
    state: Mutex<State>,
}

impl Shared {
    /// Runs `update` under the lock. The progress callbacks that it has collected are called after the lock is
    /// released.
    pub(super) fn update<R>(&self, update: impl FnOnce(&mut State) -> R) -> R {
        let mut state = self.state.lock();
        let result = update(&mut state);
        let callbacks = std::mem::take(&mut state.callbacks);
        drop(state);
        callbacks.iter().for_each(|callback| callback());
        result
    }

    /// The context for a message to the receiver at `index` in the configuration.
    pub(super) fn message_context(&self, index: usize) -> MessageContext<'_> {
        let (receiver, cluster) = (&self.config.receivers[index], self.config.cluster_name.as_deref());
        MessageContext { receiver, cluster, links: &self.links, now: self.clock.wall() }
    }

    /// See [`Transport::address_hash`].
    pub(super) async fn address_hash(&self, index: usize) -> Option<u64> {
        timeout(REQUEST_TIMEOUT, self.transport.address_hash(&self.config.receivers[index].name)).await.ok()?
    }

    pub(super) async fn send(&self, request: Request) -> Result<Response, DeliveryError> {
        timeout(REQUEST_TIMEOUT, self.transport.send(request)).await.unwrap_or(Err(DeliveryError::Timeout))
    }
}

impl Notifier {
    /// A notifier that sends over HTTP. It reads no file yet. `seed` decides the jitter of retries.
    pub fn new(config: &NotificationConfig, clock: Clock, seed: u64) -> Self {
        Self::with_transport(config, clock.clone(), seed, Arc::new(HttpTransport::new(config, clock)))
    }

    /// A notifier that sends through `transport` and ignores the files in `config`.
    pub fn with_transport(config: &NotificationConfig, clock: Clock, seed: u64, transport: Arc<dyn Transport>) -> Self {
        let (mask, _) = Mask::new(&config.mask);
        if config.receivers.is_empty() && config.heartbeat.is_none() {
            return Self { mask, ..Self::default() };
        }
        let metrics = NotifierMetrics::default();
        let receivers = config.receivers.iter().enumerate().map(|(index, receiver)| {
            let (metrics, has_work) = (metrics.receiver(&receiver.name), Arc::<Notify>::default());
            let outbox = Outbox::new(receiver, metrics.clone(), Arc::clone(&has_work), &clock);
            (outbox, Worker { index, metrics, has_work, error_logs: Bucket::new(&clock, 3, Duration::from_secs(60)) })
        });
        let (outboxes, workers) = receivers.unzip();
        let state = Mutex::new(State::new(outboxes, clock.clone()));
        let (heartbeat, (links, _)) = (Notify::new(), Links::new(&config.links, config.cluster_name.as_deref()));
        let has_fault = Notify::new();
        let shared = Shared {
            config: config.clone(),
            clock,
            seed,
            metrics,
            heartbeat,
            has_fault,
            links,
            transport,
            workers,
            state,
        };
        Self { directory: Arc::new(config.directory()), mask, shared: Some(Arc::new(shared)) }
    }

    /// Adds the metrics, if there is a receiver or a heartbeat.
    pub fn register(&self, registry: &Registry) {
        if let Some(shared) = &self.shared {
            shared.metrics.register(registry);
        }
    }

    /// Sends notifications until `stop` is cancelled, and then flushes the queues for up to two seconds. Run it once
    /// for all clones. It spawns no task, so dropping the future stops all sending.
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
            () = async { stop.cancelled().await; sleep(FLUSH_TIMEOUT).await } => {}
        }
    }

    /// Sends what is queued without waiting for the next update of a group, and waits up to ten seconds for the
    /// receivers. It is for a process that exits without a successor.
    pub(crate) async fn drain(&self) {
        self.update(State::stop_holding);
        let drained = async {
            while self.update(|state| state.has_pending()) == Some(true) {
                sleep(DRAIN_POLL).await;
            }
        };
        _ = timeout(DRAIN_TIMEOUT, drained).await;
    }

    pub(super) fn shared(&self) -> Option<&Shared> {
        self.shared.as_deref()
    }

    pub(crate) fn has_receivers(&self) -> bool {
        self.shared().is_some()
    }

    pub(crate) fn directory(&self) -> &Directory {
        &self.directory
    }

    /// The patterns of `notifications.mask`. They apply to stored output too, so also without a receiver.
    pub(crate) fn mask(&self) -> &Mask {
        &self.mask
    }

    /// The receivers of a CronJob in `namespace` with this subscription, and the kinds that each of them gets.
    pub(crate) fn route(&self, namespace: &str, subscription: &Subscription) -> NotificationRoute {
        let route = |shared: &Arc<Shared>| self.directory.route(&shared.config.receivers, namespace, subscription);
        self.shared.as_ref().map(route).unwrap_or_default()
    }

    /// The name of each alert label, with the key of the CronJob label that supplies its value.
    pub(crate) fn labels(&self) -> Vec<(Arc<str>, String)> {
        let labels = self.shared.iter().flat_map(|shared| &shared.config.labels);
        labels.map(|(name, key)| (name.as_str().into(), key.clone())).collect()
    }

    /// Queues the notifications of one CronJob, except those whose keys are already queued or settled. They are queued
    /// under one lock, so that a later one can replace an earlier one before either is sent. Returns true if at least
    /// one of them is already settled.
    ///
    /// For the others, the most recently passed `on_progress` is called each time a receiver is done with one, until
    /// the leadership term ends. It may be called from within another call of `submit`, so it must not take a lock that
    /// callers of `submit` hold.
    pub(crate) fn submit(
        &self,
        route: &NotificationRoute,
        notifications: &[Arc<Notification>],
        on_progress: Callback,
    ) -> bool {
        let submit_all = |state: &mut State| {
            let mut has_settled = false;
            for notification in notifications {
                has_settled |= state.submit(route, notification, on_progress.clone());
            }
            has_settled
        };
        self.update(submit_all).unwrap_or(!notifications.is_empty())
    }

    /// The receivers that are already done with a notification that others still have queued.
    pub(crate) fn settled_receivers(&self, key: &str) -> Vec<Arc<str>> {
        self.update(|state| state.settled_receivers(key)).unwrap_or_default()
    }

    /// Whether all receivers are done with the notification. Only the most recently settled keys are remembered.
    pub(crate) fn is_settled(&self, key: &str) -> bool {
        self.update(|state| state.is_settled(&key.into())).unwrap_or(true)
    }

    /// Reports a scheduled time that passed while the CronJob was suspended to the receivers that expect a check-in for
    /// every run, so that their checks stay up. Only the first call for a `skip` has an effect.
    pub(crate) fn keep_up(&self, route: &NotificationRoute, skip: &Notification) {
        self.update(|state| state.keep_up(route, skip));
    }

    /// Fires the `firing` alerts of one CronJob and resolves its other alerts, including those `inherited` from the
    /// previous leader.
    pub(crate) fn set_alerts(&self, route: &NotificationRoute, alerts: &Alerts<'_>) {
        self.update(|state| state.set_alerts(route, alerts));
    }

    /// Stops repeating the alerts of one CronJob, without resolving them.
    pub(crate) fn forget_alerts(&self, key: (Flavor, &ObjectKey)) {
        self.update(|state| state.forget_alerts(key));
    }

    /// Ends the leadership term. It discards the queues, and the alerts without resolving them, because the next leader
    /// sends them.
    pub(crate) fn end_term(&self) {
        self.update(State::end_term);
    }

    pub(crate) fn has_heartbeat(&self) -> bool {
        self.shared.as_ref().is_some_and(|shared| shared.config.heartbeat.is_some())
    }

    /// Reports that the leader is reconciling. This pings the heartbeat URL, at most once a minute.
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

    /// Makes one attempt to send a test message, with the namespace and the labels of `sample`. `heartbeat` names the
    /// heartbeat, unless a receiver has that name. Control characters in the response's body are escaped, except line
    /// feeds and tabs.
    pub(crate) async fn send_sample(
        &self,
        receiver: &str,
        sample: &Sample,
        now: WallTime,
    ) -> Result<Response, DeliveryError> {
        let unknown = || DeliveryError::UnknownReceiver(receiver.to_owned());
        let shared = self.shared.as_ref().ok_or_else(unknown)?;
        let index = shared.config.receivers.iter().position(|config| config.name == receiver);
        let request = match index.map(|index| shared.message_context(index)) {
            Some(context) => {
                let namespaces = context.receiver.namespaces.as_deref();
                let sample = sample.notification(namespaces, shared.config.labels.keys(), now);
                context.receiver.kind.protocol().test_request(sample, context)
            }
            None if receiver == "heartbeat" && shared.config.heartbeat.is_some() => worker::heartbeat_request(),
            None => return Err(unknown()),
        };
        let response = shared.send(request).await?;
        Ok(Response { body: crate::util::escape::lines(&response.body).into_owned(), ..response })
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
