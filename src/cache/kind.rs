//! The cache of one kind: its store, its subscribers and its reflector.

use std::ops::Deref;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::view::project;
use crate::api::{ACCESS_REVIEWS_PATH, DecodeError, Resource};
use crate::clock::Clock;
use crate::cluster::{
    Cached, Change, Decode, JSON, Reflector, ReflectorHealth, ReflectorMetrics, ReflectorOptions, Store, Variant,
};
use crate::latest::Latest;

const POLL: Duration = Duration::from_millis(100);
const REVIEW_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_FAILED_REVIEW: Duration = Duration::from_secs(5);
const RETRY_DENIED_REVIEW: Duration = Duration::from_secs(60);

/// What all reflectors of a scope are built from.
#[derive(Clone)]
pub(crate) struct Source {
    pub(crate) client: kube::Client,
    pub(crate) clock: Clock,
    pub(crate) seed: u64,
    pub(crate) metrics: ReflectorMetrics,
    /// `None` for the whole cluster.
    pub(crate) namespace: Option<Arc<str>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SyncState {
    Syncing,
    Synced,
    /// The API server does not serve the kind.
    Absent,
    Forbidden,
}

/// The state of a cache of any kind.
#[derive(Clone)]
pub(crate) struct Status {
    pub(crate) resource: Resource,
    pub(crate) health: ReflectorHealth,
    pub(crate) synced: Latest<bool>,
}

impl Status {
    pub(crate) fn state(&self) -> SyncState {
        if self.synced.get() {
            SyncState::Synced
        } else if self.health.is_forbidden() {
            SyncState::Forbidden
        } else if self.health.report().absent {
            SyncState::Absent
        } else {
            SyncState::Syncing
        }
    }

    /// Waits until it has synced, or the kind is absent or forbidden.
    pub(crate) async fn settled(&self) {
        while self.state() == SyncState::Syncing {
            _ = timeout(POLL, self.synced.wait_for(|synced| *synced)).await;
        }
    }
}

type Subscriber<T> = Box<dyn Fn(Change<T>) + Send + Sync>;

/// Dereferences to its store. Clones are the same cache.
pub(crate) struct Cache<T>(Arc<Inner<T>>);

struct Inner<T> {
    store: Store<T>,
    status: Status,
    /// Each with its `resource` label. The reflector takes them, so that they form no cycle with the controllers.
    subscribers: Mutex<Vec<(String, Subscriber<T>)>>,
    demanded: CancellationToken,
    demanded_at: OnceLock<Instant>,
    clock: Clock,
}

/// How a kind is watched.
pub(super) struct Watch<T> {
    pub(super) decode: Decode<T>,
    /// Added to the scope's seed, so that the watches do not reconnect together.
    pub(super) seed: u64,
    /// The query of each list and watch.
    pub(super) selector: String,
    /// The permission is checked first, so that its absence causes no failing requests.
    pub(super) is_optional: bool,
    /// The first list waits until this cache has settled.
    pub(super) after: Option<Status>,
    pub(super) timeout: Option<(Duration, Duration)>,
    pub(super) variant: Variant<T>,
}

impl<T> Watch<T> {
    pub(super) fn new(seed: u64, decode: impl Fn(&str) -> Result<T, DecodeError> + Send + Sync + 'static) -> Self {
        let decode = Box::new(move |text: &str| decode(text).map_err(|error| error.told()));
        Self {
            decode,
            seed,
            selector: String::new(),
            is_optional: false,
            after: None,
            timeout: None,
            variant: Variant::default(),
        }
    }
}

impl<T> Clone for Cache<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> Deref for Cache<T> {
    type Target = Store<T>;

    fn deref(&self) -> &Store<T> {
        &self.0.store
    }
}

impl<T: Cached> Cache<T> {
    pub(super) fn new(resource: Resource, clock: &Clock) -> Self {
        let (store, subscribers, demanded, demanded_at) = <(Store<T>, _, _, _)>::default();
        let status = Status { resource, health: ReflectorHealth::new(clock.mono()), synced: store.sync_state() };
        Self(Arc::new(Inner { store, status, subscribers, demanded, demanded_at, clock: clock.clone() }))
    }

    pub(crate) fn status(&self) -> &Status {
        &self.0.status
    }

    /// Starts the reflector.
    pub(crate) fn demand(&self) -> &Status {
        self.0.demanded_at.get_or_init(|| self.0.clock.mono());
        self.0.demanded.cancel();
        self.status()
    }

    /// Until when its first list is worth waiting for, if the caller has so much `patience` from the first demand on.
    pub(crate) fn expected_until(&self, patience: Duration) -> Option<Instant> {
        let until = *self.0.demanded_at.get()? + patience;
        (self.0.clock.mono() < until && self.status().state() == SyncState::Syncing).then_some(until)
    }

    /// Call it before the caches run. The reflector's metrics are exported under each subscriber's `name`.
    pub(crate) fn subscribe(&self, name: String, subscriber: impl Fn(Change<T>) + Send + Sync + 'static) {
        self.0.subscribers.lock().unwrap_or_else(PoisonError::into_inner).push((name, Box::new(subscriber)));
    }

    pub(super) fn run(&self, source: &Source, (tasks, stop): (&TaskTracker, &CancellationToken), watch: Watch<T>) {
        let (Inner { status, subscribers, demanded, .. }, namespace) = (&*self.0, source.namespace.as_deref());
        let subscribers = std::mem::take(&mut *subscribers.lock().unwrap_or_else(PoisonError::into_inner));
        let (names, subscribers): (Vec<_>, Vec<_>) = subscribers.into_iter().unzip();
        let mut names = names.into_iter().map(|name| qualified(&name, namespace));
        let Some(name) = names.next() else { return };
        let path = status.resource.collection(namespace) + &watch.selector;
        let mut options = ReflectorOptions::new(path, name, source.seed.wrapping_add(watch.seed));
        options.watch_timeout = watch.timeout.unwrap_or(options.watch_timeout);
        let sink = move |change: Change<T>| {
            subscribers.iter().for_each(|call| project(&change, |it| Some(it)).into_iter().for_each(call));
        };
        let mut reflector = Reflector::of_text(
            source.client.clone(),
            source.clock.clone(),
            options,
            watch.decode,
            sink,
            &source.metrics,
        )
        .filling(self.0.store.clone())
        .reporting(status.health.clone(), names.map(|name| source.metrics.of(&name)));
        reflector.variant = watch.variant;
        let (source, status, demanded, stop) = (source.clone(), status.clone(), demanded.clone(), stop.clone());
        tasks.spawn(stop.clone().run_until_cancelled_owned(async move {
            demanded.cancelled().await;
            if watch.is_optional {
                await_permission(&source, &status).await;
            }
            if let Some(first) = watch.after {
                first.settled().await;
            }
            reflector.run(stop).await;
        }));
    }
}

/// The name of a scope's cache or supervisor in logs and metrics.
pub(crate) fn qualified(name: &str, namespace: Option<&str>) -> String {
    namespace.map_or_else(|| name.to_owned(), |namespace| format!("{name} in {namespace}"))
}

/// Returns once the kind may be watched. It uses the client of watches, because a standby replica needs it too.
async fn await_permission(source: &Source, Status { resource, health, .. }: &Status) {
    let namespace = source.namespace.as_deref();
    loop {
        let request = http::Request::post(ACCESS_REVIEWS_PATH).header(http::header::CONTENT_TYPE, JSON);
        let Ok(request) = request.body(resource.access_review("watch", namespace)) else { return };
        let response = timeout(REVIEW_TIMEOUT, source.client.request_text(request)).await.ok().and_then(Result::ok);
        match response.and_then(|text| text.parse::<Value>().ok()?["status"]["allowed"].as_bool()) {
            Some(true) => return,
            Some(false) => {
                if !health.is_forbidden() {
                    tracing::warn!(
                        namespace,
                        "no permission to watch {resource}: the causes of failures are less specific"
                    );
                }
                health.on_response(403);
                sleep(RETRY_DENIED_REVIEW).await;
            }
            None => sleep(RETRY_FAILED_REVIEW).await,
        }
    }
}
