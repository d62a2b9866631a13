//! The cache of one kind of object: its store, the subscribers to its changes, and the reflector that fills it.

use std::ops::Deref;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::view::project;
use crate::api::{ACCESS_REVIEWS_PATH, DecodeError, ResourceKind};
use crate::clock::Clock;
use crate::cluster::{
    Cached, Change, Connection, Decode, JSON, Phase, Reflector, ReflectorHealth, ReflectorMetrics, ReflectorOptions,
    Store, Variant,
};
use crate::latest::Latest;

const POLL: Duration = Duration::from_millis(100);
const REVIEW_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_FAILED_REVIEW: Duration = Duration::from_secs(5);
const RETRY_DENIED_REVIEW: Duration = Duration::from_secs(60);

/// The client, clock and settings from which all reflectors of one namespace scope are built.
#[derive(Clone)]
pub(crate) struct CacheSource {
    pub(crate) client: kube::Client,
    /// The connection of `client`.
    pub(crate) connection: Connection,
    pub(crate) clock: Clock,
    pub(crate) seed: u64,
    pub(crate) metrics: ReflectorMetrics,
    /// The namespace to watch, or `None` for the whole cluster.
    pub(crate) namespace: Option<Arc<str>>,
}

/// Whether the initial list of a cache is complete, or why it cannot complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SyncState {
    Syncing,
    Synced,
    /// The API server does not serve the kind.
    Absent,
    /// The controller lacks the RBAC permission to list or watch the kind.
    Forbidden,
}

/// The sync state and watch health of a cache, independent of the type of its objects.
#[derive(Clone)]
pub(crate) struct CacheStatus {
    pub(crate) resource: ResourceKind,
    pub(crate) health: ReflectorHealth,
    pub(crate) synced: Latest<bool>,
}

impl CacheStatus {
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

    /// Waits until the cache has synced, or the kind has turned out to be absent or forbidden.
    pub(crate) async fn settled(&self) {
        while self.state() == SyncState::Syncing {
            _ = timeout(POLL, self.synced.wait_for(|synced| *synced)).await;
        }
    }
}

/// The first list of a cache, while it is under way or waits for another one.
#[derive(Clone, Copy)]
pub(crate) struct FirstList {
    pub(crate) demanded_at: Instant,
    /// When this list, or the one that it waits for, last received an object. No earlier than `demanded_at`.
    pub(crate) progress_at: Instant,
}

type Subscriber<T> = Box<dyn Fn(Change<T>) + Send + Sync>;

/// The shared cache of one kind. It dereferences to its store, and clones refer to the same cache.
pub(crate) struct Cache<T>(Arc<Inner<T>>);

struct Inner<T> {
    store: Store<T>,
    status: CacheStatus,
    /// Each subscriber with the value of its `resource` metric label. [`Cache::run`] moves them to the reflector, so
    /// that they form no reference cycle with the controllers.
    subscribers: Mutex<Vec<(String, Subscriber<T>)>>,
    /// Cancelled when a controller first needs the cache, which starts the reflector.
    demanded: CancellationToken,
    demanded_at: OnceLock<Instant>,
    /// The cache of [`WatchConfig::after`], until this one begins its first list.
    waits_for: Mutex<Option<CacheStatus>>,
    clock: Clock,
}

/// How the reflector of one kind lists, watches and decodes its objects.
pub(super) struct WatchConfig<T> {
    pub(super) decode: Decode<T>,
    /// Added to the scope's seed, so that the watches do not reconnect together.
    pub(super) seed: u64,
    /// The query string of each list and watch request, including the `?`. Empty for all objects.
    pub(super) selector: String,
    /// Whether the controller works without the RBAC permission. If so, the permission is checked before the first
    /// list, so that its absence causes no failing requests.
    pub(super) is_optional: bool,
    /// The first list waits until this other cache has synced, or its kind is absent or forbidden.
    pub(super) after: Option<CacheStatus>,
    /// The shortest and longest timeout of a watch request, if they differ from the reflector's default.
    pub(super) timeout: Option<(Duration, Duration)>,
    pub(super) variant: Variant<T>,
}

impl<T> WatchConfig<T> {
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
    pub(crate) fn new(resource: ResourceKind, clock: &Clock) -> Self {
        let (store, subscribers, demanded, demanded_at, waits_for) = <(Store<T>, _, _, _, _)>::default();
        let status = CacheStatus { resource, health: ReflectorHealth::new(clock.mono()), synced: store.sync_state() };
        Self(Arc::new(Inner { store, status, subscribers, demanded, demanded_at, waits_for, clock: clock.clone() }))
    }

    pub(crate) fn status(&self) -> &CacheStatus {
        &self.0.status
    }

    /// Marks the cache as needed, which lets its reflector start. Later calls have no further effect.
    pub(crate) fn demand(&self) -> &CacheStatus {
        self.0.demanded_at.get_or_init(|| self.0.clock.mono());
        self.0.demanded.cancel();
        self.status()
    }

    /// Until when a caller should wait for the first list, if it allows `max_wait` from the first [`Self::demand`].
    /// Returns `None` if that time has passed or the cache is not syncing.
    pub(crate) fn expected_until(&self, max_wait: Duration) -> Option<Instant> {
        let until = *self.0.demanded_at.get()? + max_wait;
        (self.0.clock.mono() < until && self.status().state() == SyncState::Syncing).then_some(until)
    }

    /// Returns `None` if the cache is not demanded, or is not syncing.
    pub(crate) fn first_list(&self) -> Option<FirstList> {
        let demanded_at = *self.0.demanded_at.get()?;
        if self.status().state() != SyncState::Syncing {
            return None;
        }
        let waits_for = self.0.waits_for.lock();
        let listing = waits_for.as_ref().unwrap_or(self.status());
        Some(FirstList { demanded_at, progress_at: listing.health.report().last_progress.max(demanded_at) })
    }

    /// Registers a handler for every change. Call it before the caches run. The reflector's metrics are exported under
    /// each subscriber's `name`.
    pub(crate) fn subscribe(&self, name: String, subscriber: impl Fn(Change<T>) + Send + Sync + 'static) {
        self.0.subscribers.lock().push((name, Box::new(subscriber)));
    }

    /// Spawns the reflector, which waits for [`Self::demand`]. Does nothing if the cache has no subscribers.
    pub(super) fn run(
        &self,
        source: &CacheSource,
        (tasks, stop): (&TaskTracker, &CancellationToken),
        watch: WatchConfig<T>,
    ) {
        let (Inner { status, subscribers, demanded, .. }, namespace) = (&*self.0, source.namespace.as_deref());
        let subscribers = std::mem::take(&mut *subscribers.lock());
        let (names, subscribers): (Vec<_>, Vec<_>) = subscribers.into_iter().unzip();
        let mut names = names.into_iter().map(|name| qualified(&name, namespace));
        let Some(name) = names.next() else { return };
        let path = status.resource.collection(namespace) + &watch.selector;
        let mut options = ReflectorOptions::new(path, name, source.seed.wrapping_add(watch.seed));
        options.watch_timeout = watch.timeout.unwrap_or(options.watch_timeout);
        let sink = move |change: Change<T>| {
            subscribers.iter().for_each(|call| project(&change, |entry| Some(entry)).into_iter().for_each(call));
        };
        let mut reflector =
            Reflector::new(source.client.clone(), source.clock.clone(), options, watch.decode, sink, &source.metrics)
                .on_connection(source.connection.clone())
                .filling(self.0.store.clone())
                .reporting(status.health.clone(), names.map(|name| source.metrics.for_resource(&name)));
        reflector.variant = watch.variant;
        let (source, status, demanded, stop) = (source.clone(), status.clone(), demanded.clone(), stop.clone());
        self.0.waits_for.lock().clone_from(&watch.after);
        let cache = self.clone();
        tasks.spawn(stop.clone().run_until_cancelled_owned(async move {
            demanded.cancelled().await;
            if watch.is_optional {
                await_permission(&source, &status).await;
            }
            if let Some(first) = watch.after {
                first.settled().await;
                status.health.on_progress(Phase::Listing, source.clock.mono());
                *cache.0.waits_for.lock() = None;
            }
            reflector.run(stop).await;
        }));
    }
}

/// The name of a cache or supervisor in logs and metrics: `name`, followed by the namespace if there is one.
pub(crate) fn qualified(name: &str, namespace: Option<&str>) -> String {
    namespace.map_or_else(|| name.to_owned(), |namespace| format!("{name} in {namespace}"))
}

/// Repeats a SelfSubjectAccessReview until it allows watching the kind. The request uses the client for watches,
/// because a standby replica has to send it too.
async fn await_permission(source: &CacheSource, CacheStatus { resource, health, .. }: &CacheStatus) {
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
