//! The object store, and the semantics of each API verb. It is synchronous and does no I/O; the caller passes in the
//! time and the random number generator.
//!
//! Begin with [`Store::apply`]. A [`Store`] has one [`Collection`] for each resource, which holds its [`Object`]s and a
//! [`Log`] of their changes. As in etcd, the revision of a write becomes the object's `resourceVersion`.
//!
//! Invariants
//! - There is one revision counter for all resources. Each write takes the next revision. A write that changes nothing
//!   takes none and causes no watch event.
//! - A request is atomic: all checks come before the write, and nothing else runs in between. The exception is
//!   `deletecollection`, which deletes one object at a time.
//! - Watches read their changes only from the collections' logs. [`Store::take_touched`] returns which logs have new
//!   entries.

mod binding;
mod collection;
mod delete;
mod deletion;
mod gc;
mod log;
mod meta;
mod object;
mod quota;
mod read;
mod write;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use serde_json::Value;

pub use collection::Collection;
pub use gc::OwnerIndex;
pub use log::{Change, Entry, Expired, Log};
pub use object::{Object, encode, key_of, prefix};
pub use read::{ListSource, revision_of};

use object::metadata_mut;

use super::call::{Call, Subresource, Verb};
use super::ids::Ids;
use super::resources::{self, RESOURCES, Resource};
use super::status::Refusal;
use crate::model::WallTime;

/// A successful response.
#[derive(Debug, Clone, PartialEq)]
pub struct Answer {
    /// HTTP status code.
    pub code: u16,
    /// The body.
    pub body: Bytes,
    /// Its media type.
    pub content_type: &'static str,
    /// Texts for `Warning` headers.
    pub warnings: Vec<String>,
}

impl Answer {
    fn json(code: u16, body: impl Into<Bytes>) -> Self {
        Self { code, body: body.into(), content_type: "application/json", warnings: Vec::new() }
    }
}

/// The time and the source of random ids with which a request is applied.
#[derive(Debug)]
pub struct Moment<'a> {
    /// Wall time of the request.
    pub now: WallTime,
    /// The generator of uids and name suffixes.
    pub ids: &'a mut Ids,
}

/// All objects, with their change logs and indexes.
#[derive(Debug)]
pub struct Store {
    /// One for each entry of [`RESOURCES`]. That of `events.k8s.io` stays empty, because its objects are stored under
    /// core `events`.
    collections: Vec<Collection>,
    /// Revision of the last write.
    revision: u64,
    owners: OwnerIndex,
    /// Collections with changes since the last [`Store::take_touched`].
    touched: BTreeSet<usize>,
    /// Container logs, keyed by `namespace/pod` and then by container name. They have no revision and cannot be
    /// watched.
    pod_logs: BTreeMap<String, BTreeMap<String, String>>,
    /// The time, key and revision of each write of an Event, oldest first. Used to expire Events.
    event_writes: VecDeque<(WallTime, Arc<str>, u64)>,
}

impl Store {
    /// Creates an empty store whose logs keep `log_limit` changes each. Revisions before `first_revision` count as
    /// compacted.
    pub fn new(log_limit: usize, first_revision: u64) -> Self {
        let mut store = Self {
            collections: RESOURCES.iter().map(|resource| Collection::new(resource, log_limit)).collect(),
            // Never 0: clients use that resource version to mean "any", and a real etcd has already been written to.
            revision: first_revision.max(1),
            owners: OwnerIndex::default(),
            touched: BTreeSet::new(),
            pod_logs: BTreeMap::new(),
            event_writes: VecDeque::new(),
        };
        store.compact(first_revision.saturating_sub(1));
        store
    }

    /// Applies one request. Watches are not handled here; they read the logs.
    ///
    /// # Errors
    /// The API error to send. The store is then unchanged, unless a `deletecollection` failed partway.
    pub fn apply(&mut self, call: &Call, moment: &mut Moment<'_>) -> Result<Answer, Refusal> {
        let before = self.revision;
        let answer = self.dispatch(call, moment)?;
        if self.revision > before && call.resource.plural == "events" {
            self.note_event_writes(before, moment.now);
        }
        Ok(answer)
    }

    fn dispatch(&mut self, call: &Call, moment: &mut Moment<'_>) -> Result<Answer, Refusal> {
        match call.verb {
            Verb::Get if call.subresource == Subresource::Log => self.read_pod_log(call),
            Verb::Get => self.read(call, moment.now),
            Verb::List => self.list(call, ListSource::Current, moment.now),
            Verb::Watch => Err(Refusal::method_not_allowed()),
            Verb::Create => self.create(call, moment),
            Verb::Update => self.update(call, moment),
            Verb::Patch => self.patch(call, moment),
            Verb::Delete => self.delete(call, moment.now),
            Verb::DeleteCollection => self.delete_collection(call, moment.now),
        }
    }

    /// Revision of the last write.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Returns the collection of a resource. Both Event APIs share one.
    pub fn collection(&self, resource: &Resource) -> Option<&Collection> {
        self.collections.get(collection_index(resource)?)
    }

    /// Returns one object as JSON, in its stored form.
    pub fn get(&self, resource: &Resource, namespace: &str, name: &str) -> Option<Value> {
        self.collection(resource)?.get(&key_of(namespace, name)).map(|object| object.value())
    }

    /// Discards every change at or before `revision`. Watches and continue tokens from an older revision then get 410
    /// Gone.
    pub fn compact(&mut self, revision: u64) {
        for collection in &mut self.collections {
            collection.compact(revision.min(self.revision));
        }
    }

    /// Sets the text that `GET pods/NAME/log` returns for a container.
    pub fn set_log(&mut self, namespace: &str, pod: &str, container: &str, text: &str) {
        let containers = self.pod_logs.entry(key_of(namespace, pod)).or_default();
        containers.insert(container.to_owned(), text.to_owned());
    }

    fn note_event_writes(&mut self, since: u64, now: WallTime) {
        let Some(events) = resources::find("", "v1", "events").and_then(collection_index) else { return };
        let log = self.collections.get(events).map(Collection::log);
        for entry in log.and_then(|log| log.since(since).ok()).into_iter().flatten() {
            if entry.change != Change::Deleted {
                self.event_writes.push_back((now, entry.object.key.clone(), entry.revision));
            }
        }
    }

    /// Removes the Events whose last write is older than `ttl`, and returns their number.
    pub fn expire_events(&mut self, now: WallTime, ttl: chrono::TimeDelta) -> usize {
        let Some(events) = resources::find("", "v1", "events") else { return 0 };
        let mut removed = 0;
        while let Some((written, _, _)) = self.event_writes.front()
            && now.signed_duration_since(*written) >= ttl
            && let Some((_, key, revision)) = self.event_writes.pop_front()
        {
            let current = self.collection(events).and_then(|collection| collection.get(&key));
            if current.is_some_and(|object| object.revision == revision) {
                self.remove(events, &key);
                removed += 1;
            }
        }
        removed
    }

    /// Creates a namespace, unless it exists.
    pub fn ensure_namespace(&mut self, name: &str, moment: &mut Moment<'_>) {
        let Some(namespaces) = resources::find("", "v1", "namespaces") else { return };
        if self.get(namespaces, "", name).is_none() {
            let mut value = Value::Object(serde_json::Map::new());
            meta::on_create(namespaces, &mut value, "", name, moment.ids.uid(), moment.now);
            self.put(namespaces, name.into(), &value);
        }
    }

    /// Stores `value` under its namespace and name, without defaulting or validation. Returns true if it replaced an
    /// object.
    pub fn overwrite(&mut self, resource: &Resource, value: &Value) -> bool {
        let name_of = |field: &str| value["metadata"][field].as_str().unwrap_or_default();
        let key = key_of(name_of("namespace"), name_of("name"));
        let existed = self.collection(resource).is_some_and(|collection| collection.get(&key).is_some());
        let mut value = value.clone();
        metadata_mut(&mut value).remove("resourceVersion");
        self.put(resource, key.into(), &value);
        existed
    }

    /// Returns the indexes into [`RESOURCES`] of the collections that have changed since the last call.
    pub fn take_touched(&mut self) -> BTreeSet<usize> {
        std::mem::take(&mut self.touched)
    }

    /// Returns the object that a request names, or a 404 error.
    fn find(&self, call: &Call) -> Result<Arc<Object>, Refusal> {
        self.collection(call.resource)
            .and_then(|collection| collection.get(&key_of(&call.namespace, &call.name)))
            .cloned()
            .ok_or_else(|| Refusal::not_found(call.resource, &call.name))
    }

    /// Stores a new version of an object under the next revision.
    fn put(&mut self, resource: &Resource, key: Arc<str>, value: &Value) -> Option<Arc<Object>> {
        let index = collection_index(resource)?;
        let collection = self.collections.get_mut(index)?;
        self.revision += 1;
        let object = Arc::new(Object::new(collection.resource, key, self.revision, value));
        let previous = collection.put(object.clone());
        self.owners.on_put(index, &object, previous.as_deref());
        self.touched.insert(index);
        Some(object)
    }

    /// Removes an object under the next revision, and returns its last version.
    fn remove(&mut self, resource: &Resource, key: &str) -> Option<Arc<Object>> {
        let index = collection_index(resource)?;
        let collection = self.collections.get_mut(index)?;
        collection.get(key)?;
        self.revision += 1;
        let gone = collection.remove(key, self.revision)?;
        self.owners.on_remove(index, &gone);
        self.touched.insert(index);
        if resource.plural == "pods" {
            self.pod_logs.remove(key);
        }
        Some(gone)
    }
}

/// Returns the index of the [`RESOURCES`] entry under which a resource's objects are stored.
pub fn collection_index(resource: &Resource) -> Option<usize> {
    let stored = resources::stored_as(resource);
    RESOURCES.iter().position(|row| std::ptr::eq(row, stored))
}
