//! The informer cache of one kind of object, indexed by namespace and name, and by the uid of the controller owner.
//!
//! Invariants
//! - Only one reflector adds, updates and removes objects. Any task may read or [shrink](Store::shrink) them, and never
//!   sees a partial update.
//! - The owner index holds exactly the stored objects that have an owner with a non-empty uid.
//! - The other objects are indexed by namespace if the kind sets [`Cached::UNOWNED_ARE_INDEXED`].
//! - Results are sorted by namespace and name, so the same content is always read in the same order.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use super::Cached;
use crate::latest::Latest;
use crate::model::{ObjectKey, Uid, compare_versions};

/// The cached objects of one kind. Cheap to clone; clones share the cache.
pub struct Store<T> {
    shared: Arc<Shared<T>>,
}

struct Shared<T> {
    state: RwLock<State<T>>,
    synced: Latest<bool>,
}

struct State<T> {
    objects: BTreeMap<ObjectKey, Entry<T>>,
    /// Objects by the uid of their owner, sorted by key. The map is never iterated, so its order does not matter.
    children: FxHashMap<Uid, SmallVec<Arc<T>, 2>>,
    /// Objects without an owner by namespace and name, if the kind sets `UNOWNED_ARE_INDEXED`.
    unowned: BTreeMap<Arc<str>, BTreeMap<Arc<str>, Arc<T>>>,
    /// The sequence number of the current or last full list.
    list: u32,
    /// The store has all changes up to this `resourceVersion`. It is set after they have been applied.
    version: Option<Box<str>>,
    /// Whether a full list has completed and no other is in progress.
    is_listed: bool,
    /// The objects that exist but cannot be decoded, each with the value of `list` when it was last seen.
    unreadable: BTreeMap<ObjectKey, u32>,
}

struct Entry<T> {
    object: Arc<T>,
    /// The value of `State::list` when a list or watch last delivered the object. A list removes the entries with
    /// another value when it ends.
    list: u32,
}

/// The effect of storing an object.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Put<T> {
    /// The same version was there already.
    Same,
    /// There was no object of that key.
    New,
    /// Another version of the object was replaced.
    Update(Arc<T>),
    /// An object with the same name but another uid was replaced.
    OtherUid(Arc<T>),
}

impl<T> Clone for Store<T> {
    fn clone(&self) -> Self {
        Self { shared: self.shared.clone() }
    }
}

impl<T> fmt::Debug for Store<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("len", &self.len()).field("synced", &self.has_synced()).finish()
    }
}

impl<T> Default for Store<T> {
    fn default() -> Self {
        let state = State {
            objects: BTreeMap::new(),
            children: FxHashMap::default(),
            unowned: BTreeMap::new(),
            list: 0,
            version: None,
            is_listed: false,
            unreadable: BTreeMap::new(),
        };
        Self { shared: Arc::new(Shared { state: RwLock::new(state), synced: Latest::new(false) }) }
    }
}

impl<T> Store<T> {
    /// How many objects there are.
    pub fn len(&self) -> usize {
        self.read().objects.len()
    }

    /// Whether there are none.
    #[cfg(feature = "sandbox")]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The number of entries in the owner index. It must return to zero when all objects are gone, or memory leaks.
    pub fn owners(&self) -> usize {
        self.read().children.len()
    }

    /// Whether a full list has completed. It becomes false again if the API server stops serving the resource.
    pub fn has_synced(&self) -> bool {
        self.shared.synced.get()
    }

    /// Waits until a full list has completed.
    pub async fn synced(&self) {
        self.shared.synced.wait_for(|synced| *synced).await;
    }

    /// The object of that name.
    pub fn get(&self, key: &ObjectKey) -> Option<Arc<T>> {
        self.read().objects.get(key).map(|entry| entry.object.clone())
    }

    /// The objects whose controller is the object with uid `owner`, sorted by namespace and name.
    pub fn children(&self, owner: &Uid) -> Vec<Arc<T>> {
        self.read().children.get(owner).map(|children| children.to_vec()).unwrap_or_default()
    }

    /// The objects of a namespace that have no owner, sorted by name. Empty unless the kind sets
    /// [`Cached::UNOWNED_ARE_INDEXED`].
    pub fn unowned(&self, namespace: &str) -> Vec<Arc<T>> {
        self.read().unowned.get(namespace).map(|objects| objects.values().cloned().collect()).unwrap_or_default()
    }

    /// The objects of a namespace, sorted by name.
    pub fn in_namespace(&self, namespace: &Arc<str>) -> Vec<Arc<T>> {
        let first = ObjectKey { namespace: namespace.clone(), name: "".into() };
        let state = self.read();
        let objects = state.objects.range(first..).take_while(|(key, _)| key.namespace == *namespace);
        objects.map(|(_, entry)| entry.object.clone()).collect()
    }

    /// All objects, sorted by namespace and name.
    pub fn list(&self) -> Vec<Arc<T>> {
        self.read().objects.values().map(|entry| entry.object.clone()).collect()
    }

    /// The number of objects that exist but cannot be decoded.
    pub(crate) fn unreadable(&self) -> usize {
        self.read().unreadable.len()
    }

    pub(crate) fn unreadable_keys(&self) -> Vec<ObjectKey> {
        self.read().unreadable.keys().cloned().collect()
    }

    /// The `resourceVersion` up to which the store has all changes. `None` until a full list has completed.
    pub fn version(&self) -> Option<Box<str>> {
        self.read().version.clone()
    }

    pub(crate) fn set_version(&self, version: &str) {
        self.write().version = Some(version.into());
    }

    pub(crate) fn sync_state(&self) -> Latest<bool> {
        self.shared.synced.clone()
    }

    pub(crate) fn set_synced(&self, synced: bool) {
        self.shared.synced.set(synced);
    }

    fn read(&self) -> RwLockReadGuard<'_, State<T>> {
        self.shared.state.read()
    }

    fn write(&self) -> RwLockWriteGuard<'_, State<T>> {
        self.shared.state.write()
    }
}

impl<T: Cached> Store<T> {
    /// Starts a full list. The objects that it does not contain are removed by [`Self::end_list`].
    pub(crate) fn begin_list(&self) {
        let mut state = self.write();
        state.list = state.list.wrapping_add(1);
        state.is_listed = false;
    }

    /// Completes a list at `version`. Removes and returns the objects that it did not contain, sorted by key.
    pub(crate) fn end_list(&self, version: &str) -> Vec<Arc<T>> {
        let mut state = self.write();
        state.version = Some(version.into());
        state.is_listed = true;
        let list = state.list;
        state.unreadable.retain(|_, seen_in| *seen_in == list);
        state.take_unlisted()
    }

    /// Removes and returns all objects, sorted by key.
    pub(crate) fn clear(&self) -> Vec<Arc<T>> {
        self.begin_list();
        let mut state = self.write();
        state.version = None;
        state.unreadable.clear();
        state.take_unlisted()
    }

    /// Records that an object exists but cannot be decoded, and removes and returns its stored version.
    /// [`Self::knows_gone`] is false for it until it is deleted or decodes again.
    pub(crate) fn on_unreadable(&self, key: &ObjectKey) -> Option<Arc<T>> {
        let mut state = self.write();
        let (last, list) = (state.remove(key), state.list);
        state.unreadable.insert(key.clone(), list);
        last
    }

    /// Records that the stored object could be decoded only in part.
    pub(crate) fn mark_unreadable(&self, key: &ObjectKey) {
        let mut state = self.write();
        let list = state.list;
        state.unreadable.insert(key.clone(), list);
    }

    /// Forgets a deleted object that could not be decoded, and returns whether there was one.
    pub(crate) fn remove_unreadable(&self, key: &ObjectKey) -> bool {
        self.write().unreadable.remove(key).is_some()
    }

    /// Whether the cache proves that the object with this uid, which existed at `version`, has been deleted.
    pub fn knows_gone(&self, key: &ObjectKey, uid: &Uid, version: &str) -> bool {
        let state = self.read();
        let order = state.version.as_deref().and_then(|current| compare_versions(current, version));
        let is_here = || state.objects.get(key).is_some_and(|entry| entry.object.uid() == uid);
        // An object with invalid metadata is recorded under the empty key, and could be any object.
        let is_unreadable = || [key, &ObjectKey::new("", "")].iter().any(|key| state.unreadable.contains_key(key));
        state.is_listed
            && (state.unreadable.is_empty() || !is_unreadable())
            && order.is_some_and(Ordering::is_ge)
            && !is_here()
    }

    pub(crate) fn put(&self, new: &Arc<T>) -> Put<T> {
        self.write().put(new)
    }

    /// Replaces an object by a smaller form of the same version, if `smaller` returns one. No change is reported.
    pub(crate) fn shrink(&self, key: &ObjectKey, smaller: impl FnOnce(&T) -> Option<T>) {
        let mut state = self.write();
        let Some(entry) = state.objects.get_mut(key) else { return };
        let Some(object) = smaller(&entry.object).map(Arc::new) else { return };
        entry.object = object.clone();
        state.index(&object);
    }

    pub(crate) fn remove(&self, key: &ObjectKey) -> Option<Arc<T>> {
        self.write().remove(key)
    }
}

impl<T: Cached> State<T> {
    fn take_unlisted(&mut self) -> Vec<Arc<T>> {
        let gone = |entry: &Entry<T>| entry.list != self.list;
        let keys: Vec<_> = self.objects.iter().filter(|(_, e)| gone(e)).map(|(key, _)| key.clone()).collect();
        keys.iter().filter_map(|key| self.remove(key)).collect()
    }

    fn put(&mut self, new: &Arc<T>) -> Put<T> {
        self.unreadable.remove(new.key());
        let entry = Entry { object: new.clone(), list: self.list };
        let Some(old) = self.objects.get_mut(new.key()) else {
            self.objects.insert(new.key().clone(), entry);
            self.index(new);
            return Put::New;
        };
        let same_uid = old.object.uid() == new.uid();
        if same_uid && old.object.resource_version() == new.resource_version() {
            old.list = self.list;
            return Put::Same;
        }
        let old = std::mem::replace(old, entry).object;
        if old.owner() != new.owner() {
            self.unindex(&old);
        }
        self.index(new);
        if same_uid { Put::Update(old) } else { Put::OtherUid(old) }
    }

    fn remove(&mut self, key: &ObjectKey) -> Option<Arc<T>> {
        self.unreadable.remove(key);
        let old = self.objects.remove(key)?.object;
        self.unindex(&old);
        Some(old)
    }

    fn index(&mut self, object: &Arc<T>) {
        let Some(owner) = object.owner().filter(|uid| !uid.is_empty()) else {
            if T::UNOWNED_ARE_INDEXED {
                let ObjectKey { namespace, name } = object.key().clone();
                self.unowned.entry(namespace).or_default().insert(name, object.clone());
            }
            return;
        };
        let siblings = self.children.entry(owner.clone()).or_default();
        match siblings.binary_search_by(|sibling| sibling.key().cmp(object.key())) {
            Ok(at) => siblings[at] = object.clone(),
            Err(at) => siblings.insert(at, object.clone()),
        }
    }

    fn unindex(&mut self, object: &Arc<T>) {
        let Some(owner) = object.owner().filter(|uid| !uid.is_empty()) else {
            if let Some(objects) = self.unowned.get_mut(&object.key().namespace) {
                objects.remove(&object.key().name);
                if objects.is_empty() {
                    self.unowned.remove(&object.key().namespace);
                }
            }
            return;
        };
        let Some(siblings) = self.children.get_mut(owner) else { return };
        if let Ok(at) = siblings.binary_search_by(|sibling| sibling.key().cmp(object.key())) {
            siblings.remove(at);
        }
        if siblings.is_empty() {
            self.children.remove(owner);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::testing::Thing;

    fn put(store: &Store<Thing>, thing: Thing) -> Put<Thing> {
        store.put(&Arc::new(thing))
    }

    #[test]
    fn children_follow_their_owner_and_are_sorted_by_name() {
        let store = Store::default();
        for (name, version) in [("c", "1"), ("a", "2"), ("b", "3")] {
            put(&store, Thing::new("ns", name, version).owned_by("o1"));
        }
        let names = |owner: &str| -> Vec<String> {
            store.children(&owner.to_owned().into()).iter().map(|t| t.key.name.to_string()).collect()
        };
        assert_eq!(names("o1"), ["a", "b", "c"]);
        put(&store, Thing::new("ns", "b", "4").owned_by("o2"));
        assert_eq!((names("o1"), names("o2")), (vec!["a".into(), "c".into()], vec!["b".into()]));
        store.clear();
        assert_eq!((store.len(), store.owners()), (0, 0));
    }

    #[test]
    fn unowned_objects_are_indexed_by_namespace_if_the_kind_asks_for_it() {
        let store = Store::default();
        let put = |name: &str, owned: bool| {
            let thing = Thing::new("ns", name, if owned { "2" } else { "1" });
            store.put(&Arc::new(if owned { thing.owned_by("o") } else { thing }));
        };
        let names = |things: Vec<Arc<Thing>>| things.iter().map(|t| t.key.name.to_string()).collect::<Vec<_>>();
        put("b", false);
        put("a", false);
        store.put(&Arc::new(Thing::new("other", "c", "1")));
        assert_eq!(names(store.unowned("ns")), ["a", "b"]);
        put("a", true);
        assert_eq!(names(store.unowned("ns")), ["b"]);
        assert_eq!(
            (names(store.in_namespace(&"ns".into())), names(store.unowned("none"))),
            (vec!["a".into(), "b".into()], vec![])
        );
        store.clear();
        assert_eq!((store.unowned("ns").len(), store.read().unowned.len()), (0, 0));
    }

    thread_local! {
        static ACCESSES: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
    }

    /// An object that counts the calls of its accessors.
    struct Counting(Thing);

    impl Counting {
        fn access(&self) -> &Thing {
            ACCESSES.set(ACCESSES.get() + 1);
            &self.0
        }
    }

    impl Cached for Counting {
        fn key(&self) -> &ObjectKey {
            self.access().key()
        }
        fn uid(&self) -> &Uid {
            self.access().uid()
        }
        fn resource_version(&self) -> &str {
            self.access().resource_version()
        }
        fn owner(&self) -> Option<&Uid> {
            self.access().owner()
        }
    }

    #[test]
    fn the_owner_index_does_not_scan_unrelated_objects() {
        let store = Store::default();
        for number in 0..10_000 {
            let owner = if number % 5_000 == 0 { "ours" } else { "theirs" };
            store.put(&Arc::new(Counting(Thing::new("ns", &format!("t{number}"), "1").owned_by(owner))));
        }
        ACCESSES.set(0);
        assert_eq!(store.children(&"ours".to_owned().into()).len(), 2);
        assert!(ACCESSES.get() <= 2, "{} accesses", ACCESSES.get());
        // Adding a child does not scan the children of other owners either.
        store.put(&Arc::new(Counting(Thing::new("ns", "u", "1").owned_by("ours"))));
        assert!(ACCESSES.get() <= 40, "{} accesses", ACCESSES.get());
        // Updating or removing one of thousands of children does not scan its siblings.
        ACCESSES.set(0);
        store.put(&Arc::new(Counting(Thing::new("ns", "t1", "2").owned_by("theirs"))));
        assert!(store.remove(&ObjectKey::new("ns", "t2")).is_some());
        assert!(ACCESSES.get() <= 80, "{} accesses", ACCESSES.get());
    }

    #[test]
    fn a_child_that_is_updated_stays_one_child() {
        let store = Store::default();
        put(&store, Thing::new("ns", "a", "1").owned_by("o"));
        put(&store, Thing::new("ns", "a", "2").owned_by("o"));
        let children = store.children(&"o".to_owned().into());
        assert_eq!(children.iter().map(|t| &*t.version).collect::<Vec<_>>(), ["2"]);
    }

    #[test]
    fn put_distinguishes_new_unchanged_updated_and_recreated_objects() {
        let store = Store::default();
        let first = Thing::new("ns", "a", "1");
        assert_eq!(put(&store, first.clone()), Put::New);
        assert_eq!(put(&store, first.clone()), Put::Same);
        let second = Thing::new("ns", "a", "2");
        assert_eq!(put(&store, second.clone()), Put::Update(Arc::new(first)));
        let other = Thing { uid: "other".to_owned().into(), ..Thing::new("ns", "a", "3") };
        assert_eq!(put(&store, other), Put::OtherUid(Arc::new(second)));
        assert_eq!(store.len(), 1);
    }

    #[test]
    fn a_list_removes_exactly_the_objects_that_it_does_not_contain() {
        let store = Store::default();
        for name in ["a", "b", "c", "d"] {
            put(&store, Thing::new("ns", name, "1"));
        }
        store.begin_list();
        put(&store, Thing::new("ns", "b", "1"));
        put(&store, Thing::new("ns", "c", "2"));
        let gone: Vec<_> = store.end_list("3").iter().map(|t| t.key.name.to_string()).collect();
        assert_eq!(gone, ["a", "d"]);
        assert_eq!(store.list().iter().map(|t| &*t.version).collect::<Vec<_>>(), ["1", "2"]);
    }

    #[test]
    fn an_object_is_known_to_be_gone_only_if_the_cache_is_complete_and_current() {
        let store = Store::default();
        let thing = Thing::new("ns", "a", "5");
        let gone = |version: &str| store.knows_gone(&thing.key, &thing.uid, version);
        assert!(!gone("5"), "before the first list");
        let list = |version: &str| {
            store.begin_list();
            assert!(!gone("5"), "during a list");
            store.end_list(version);
        };
        list("4");
        assert_eq!((gone("4"), gone("5"), gone("")), (true, false, false), "not beyond the store's version");
        put(&store, thing.clone());
        store.set_version("5");
        assert!(!gone("5"), "it is here");
        store.remove(&thing.key);
        assert!(gone("5"));
        store.on_unreadable(&thing.key);
        assert!(!gone("5"), "perhaps it is the one that cannot be read");
        store.remove(&thing.key);
        assert!(gone("5"), "that one is gone as well");
        store.on_unreadable(&thing.key);
        put(&store, Thing { uid: "other".to_owned().into(), ..thing.clone() });
        assert!(gone("5"), "it can be read again, and is another");
        store.on_unreadable(&thing.key);
        list("6");
        assert!(gone("5"));
        store.clear();
        assert!(!gone("5"), "the kind has vanished");
    }

    #[tokio::test(start_paused = true)]
    async fn synced_returns_after_the_first_list() {
        let store = Store::<Thing>::default();
        assert!(!store.has_synced());
        let waiting = store.clone();
        let (_, ()) = tokio::join!(waiting.synced(), async { store.set_synced(true) });
        assert!(store.has_synced());
    }
}
