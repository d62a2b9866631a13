//! The reflector, this crate's informer: it lists and watches one resource, keeps a [`Store`] current, and reports each
//! [`Change`] to a [`Sink`].
//!
//! Start reading at [`Reflector::run`] in `run.rs`. It lists with `list.rs` or `watch.rs`, watches with `watch.rs`, and
//! updates the store with `apply.rs`.
//!
//! Invariants
//! - The sink is called after the store has been updated, in the order of the watch, from one task.
//! - An object that was deleted while no watch ran is reported as deleted when the next list ends. An object that was
//!   recreated under the same name is reported as deleted and then as new.
//! - An object that is unchanged in a relist is not reported again.
//! - A watch resumes only from a `resourceVersion` that the store has reached, and the objects of an unfinished list do
//!   not advance it. After an outage a watch resumes only if the server's `resourceVersion` has not gone back.
//! - Every failure is followed by a growing backoff, even if the list before it succeeded. After an outage, both the
//!   next request and any relist wait only a few seconds (see [`backoff`]).
//! - A [reconnect](Connection) ends the current request or backoff, and the reflector continues at once.
//! - A watch resumes on the socket that new requests use, which is the one that the leader checks. A list ends first.
//! - An object that cannot be decoded is skipped, and the watch continues.
//!
//! Responses are interpreted as in client-go's reflector. `docs/adr/0020-own-reflector.md` explains why kube's is not
//! used.

mod apply;
mod backoff;
mod health;
pub(super) mod lines;
mod list;
mod run;
pub(crate) mod store;
mod watch;
pub(super) mod wire;

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use kube::Client;
use tokio::time::Instant;

use self::backoff::Pauses;
pub use self::health::{Phase, ReflectorHealth, ReflectorReport};
use self::store::Store;
use self::wire::Requests;
use super::connection::Connection;
use super::metrics::{ReflectorMetrics, ResourceMetrics};
use crate::clock::Clock;
use crate::model::{BatchJob, CronJob, Job, JobObject, ObjectKey, Pod, Uid};
use crate::plan::CronJobObject;

/// The metadata that a [`Store`] needs from an object.
pub trait Cached: Send + Sync + 'static {
    /// Namespace and name.
    fn key(&self) -> &ObjectKey;
    /// `metadata.uid`.
    fn uid(&self) -> &Uid;
    /// `metadata.resourceVersion`.
    fn resource_version(&self) -> &str;
    /// The uid of the controller owner reference.
    fn owner(&self) -> Option<&Uid>;
    /// Whether the store keeps this object. An object that stops being kept is reported as deleted.
    fn is_kept(&self) -> bool {
        true
    }
    /// Whether objects without a controller owner are indexed by namespace, for [`Store::unowned`].
    const UNOWNED_ARE_INDEXED: bool = false;
}

/// Implements the `key`, `uid` and `resource_version` methods of `Cached` from the fields of those names, which may be
/// reached through `Deref`.
macro_rules! identity_from_fields {
    () => {
        fn key(&self) -> &ObjectKey {
            &self.key
        }
        fn uid(&self) -> &Uid {
            &self.uid
        }
        fn resource_version(&self) -> &str {
            &self.resource_version
        }
    };
}

macro_rules! cached_without_owner {
    ($($kind:ty),*) => {$(
        impl Cached for $kind {
            identity_from_fields!();
            fn owner(&self) -> Option<&Uid> {
                None
            }
        }
    )*};
}

macro_rules! cached_by_controller {
    ($($kind:ty),*) => {$(
        impl Cached for $kind {
            identity_from_fields!();
            fn owner(&self) -> Option<&Uid> {
                self.controller.as_ref().map(|owner| &owner.uid)
            }
        }
    )*};
}

pub(crate) use {cached_without_owner, identity_from_fields};

cached_without_owner!(CronJob, CronJobObject, BatchJob);
cached_by_controller!(Job, JobObject);

impl Cached for Pod {
    const UNOWNED_ARE_INDEXED: bool = true;

    identity_from_fields!();
    fn owner(&self) -> Option<&Uid> {
        self.controller.as_ref().map(|owner| &owner.uid)
    }
    fn is_kept(&self) -> bool {
        self.concerns_jobs()
    }
}

/// A change of the store.
#[derive(Debug, PartialEq, Eq)]
pub enum Change<T> {
    /// An object was added or updated.
    Applied {
        /// The previous version in the store, if there was one.
        old: Option<Arc<T>>,
        /// The current version.
        new: Arc<T>,
        /// Whether the object comes from the initial list, before the store had synced.
        initial: bool,
    },
    /// An object was deleted.
    Deleted {
        /// The last known state. It may be stale if the watch missed the deletion.
        last: Arc<T>,
    },
    /// An object exists but cannot be decoded. Normally it is not in the store, and any earlier version has been
    /// removed.
    Unreadable {
        /// Namespace and name.
        key: ObjectKey,
        /// `metadata.uid`.
        uid: Uid,
        /// The decoding error.
        error: String,
    },
    /// An object that could not be decoded was deleted.
    UnreadableGone {
        /// Namespace and name.
        key: ObjectKey,
    },
    /// The first full list since startup, or since the resource appeared, is in the store.
    Synced,
    /// A later full list is in the store. Objects that were both created and deleted before it may never have been
    /// reported.
    Relisted,
}

/// Receives the changes of a store, like an informer's event handler. It must not block, because the watch waits for
/// it.
pub trait Sink<T>: Send + 'static {
    /// Handles a change that has already been applied to the store.
    fn on_change(&mut self, change: Change<T>);
}

impl<T, F: FnMut(Change<T>) + Send + 'static> Sink<T> for F {
    fn on_change(&mut self, change: Change<T>) {
        self(change);
    }
}

/// What to watch, and how.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReflectorOptions {
    /// The path of the collection, in all namespaces or in one, for example `/apis/batch/v1/cronjobs`.
    pub path: String,
    /// The resource in logs and metrics, for example `cronjobs.batch`.
    pub resource: String,
    /// Whether to try streaming lists (KEP-3157) first. If the server rejects them, paginated lists are used.
    pub streamed_lists: bool,
    /// The `limit` of a paginated list. It is raised temporarily if a continue token expires before the last page.
    pub page_size: u32,
    /// The range from which each watch's `timeoutSeconds` is drawn.
    pub watch_timeout: (Duration, Duration),
    /// The client-side timeout for response headers, between two chunks of a page, and between two objects of a
    /// streaming list. A watch that outlives its `timeoutSeconds` by this much is abandoned too.
    pub patience: Duration,
    /// How often to check for a resource that the API server does not serve.
    pub absent_recheck: Duration,
    /// The seed for the backoff's jitter and the watch timeouts.
    pub seed: u64,
}

impl ReflectorOptions {
    /// The default options for a collection.
    pub fn new(path: impl Into<String>, resource: impl Into<String>, seed: u64) -> Self {
        Self {
            path: path.into(),
            resource: resource.into(),
            streamed_lists: true,
            page_size: 500,
            watch_timeout: (Duration::from_secs(300), Duration::from_secs(600)),
            patience: Duration::from_secs(30),
            absent_recheck: Duration::from_secs(30),
            seed,
        }
    }
}

/// Decodes one object. The error is a log message that names the invalid field.
pub(crate) type Decode<T> = Box<dyn Fn(&str) -> Result<T, String> + Send + Sync>;

/// Special handling that only some kinds need.
pub(crate) struct Variant<T> {
    /// A fallback decoder for an object that `decode` rejects. The partial object is stored, and is also reported as
    /// unreadable.
    pub(crate) decode_part: Option<Decode<T>>,
    /// Report an object that the store does not keep ([`Cached::is_kept`]) as applied instead of deleted.
    pub(crate) reports_unkept: bool,
    /// The API server sends no bookmarks for this kind, so an idle watch does not indicate a fault.
    pub(crate) lacks_bookmarks: bool,
}

impl<T> Default for Variant<T> {
    fn default() -> Self {
        Self { decode_part: None, reports_unkept: false, lacks_bookmarks: false }
    }
}

/// Keeps one store up to date while [`Reflector::run`] runs.
pub struct Reflector<T, S> {
    client: Client,
    connection: Connection,
    clock: Clock,
    options: ReflectorOptions,
    requests: Requests,
    decode: Decode<T>,
    store: Store<T>,
    sink: S,
    pauses: Pauses,
    health: ReflectorHealth,
    /// One entry for each `resource` label that this reflector reports under. Never empty.
    metrics: Vec<ResourceMetrics>,
    pub(crate) variant: Variant<T>,
    /// The `resourceVersion` from which a watch can resume. `None` if a full list is needed.
    version: Option<String>,
    /// Set after a failure or an idle watch. etcd may have been restored from a backup in the meantime, so the server's
    /// `resourceVersion` is checked before the watch resumes.
    must_confirm_version: bool,
    /// Since when every request has got 404.
    absent_since: Option<Instant>,
    /// Whether to keep trying streaming lists.
    streaming: bool,
    /// The number of consecutive streaming lists that got no response or did not complete.
    failed_streaming_lists: u32,
    /// The number of watches that failed to open or closed immediately since one last delivered an event.
    failed_watches: u32,
    /// The number of consecutive watches that timed out without delivering any event.
    idle_watches: u32,
    /// The `limit` of the next paginated list.
    page_size: u32,
}

impl<T: Cached, S: Sink<T>> Reflector<T, S> {
    /// Creates a reflector for one collection. `decode` converts an object's JSON to the cached value; note that the
    /// list items of built-in kinds have no `apiVersion` or `kind`. It must reject invalid JSON. `client` must have no timeout on
    /// response bodies.
    pub fn new<E: Display>(
        client: Client,
        clock: Clock,
        options: ReflectorOptions,
        decode: impl Fn(&str) -> Result<T, E> + Send + Sync + 'static,
        sink: S,
        metrics: &ReflectorMetrics,
    ) -> Self {
        let requests = Requests { path: options.path.clone() };
        Self {
            client,
            connection: Connection::default(),
            requests,
            decode: Box::new(move |text| decode(text).map_err(|e| e.to_string())),
            store: Store::default(),
            sink,
            pauses: Pauses::new(options.seed),
            health: ReflectorHealth::new(clock.mono()),
            metrics: vec![metrics.for_resource(&options.resource)],
            variant: Variant::default(),
            version: None,
            must_confirm_version: false,
            absent_since: None,
            streaming: options.streamed_lists,
            failed_streaming_lists: 0,
            failed_watches: 0,
            idle_watches: 0,
            page_size: options.page_size,
            clock,
            options,
        }
    }

    /// Uses `store` instead of a new one, for a sink that needs the store before the reflector exists. Nothing else may
    /// write to it.
    pub fn filling(mut self, store: Store<T>) -> Self {
        self.store = store;
        self
    }

    /// Reports to `health`, and also to the `metrics` of additional `resource` labels.
    pub(crate) fn reporting(mut self, health: ReflectorHealth, metrics: impl Iterator<Item = ResourceMetrics>) -> Self {
        self.metrics.extend(metrics);
        Self { health, ..self }
    }

    /// Reports its progress to `connection`, which is that of its client, and follows it to a new API server.
    pub(crate) fn on_connection(self, connection: Connection) -> Self {
        Self { connection, ..self }
    }

    /// The store that this reflector fills.
    pub fn store(&self) -> Store<T> {
        self.store.clone()
    }

    /// A handle on this reflector's state, for health checks.
    pub fn health(&self) -> ReflectorHealth {
        self.health.clone()
    }
}

#[cfg(test)]
mod tests;
