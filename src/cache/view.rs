//! A read-only view of a cache that shows one part of each entry, such as the `BatchJob` in a cached Job.

use std::sync::Arc;

use super::{Cache, JobView, PodView};
use crate::cluster::{Cached, Change, Store};
use crate::jobs::{JobCache, PodCache};
use crate::model::{BatchJob, Labels, ObjectKey, Pod, Uid};

type Part<T, P> = fn(&T) -> Option<&Arc<P>>;

/// Shows the part `P` of each cached `T`. Entries that lack the part are treated as if they did not exist.
pub(crate) struct CacheView<T, P> {
    pub(crate) cache: Cache<T>,
    part: Part<T, P>,
}

impl<T, P> Clone for CacheView<T, P> {
    fn clone(&self) -> Self {
        Self { cache: self.cache.clone(), part: self.part }
    }
}

impl<T: Cached, P: 'static> CacheView<T, P> {
    pub(crate) fn new(cache: &Cache<T>, part: Part<T, P>) -> Self {
        Self { cache: cache.clone(), part }
    }

    fn parts(&self, entries: &[Arc<T>]) -> Vec<Arc<P>> {
        entries.iter().filter_map(|entry| (self.part)(entry).cloned()).collect()
    }

    pub(crate) fn get(&self, key: &ObjectKey) -> Option<Arc<P>> {
        (self.part)(&*self.cache.get(key)?).cloned()
    }

    pub(crate) fn children(&self, owner: &Uid) -> Vec<Arc<P>> {
        self.parts(&self.cache.children(owner))
    }

    pub(crate) fn unowned(&self, namespace: &str) -> Vec<Arc<P>> {
        self.parts(&self.cache.unowned(namespace))
    }

    pub(crate) fn in_namespace(&self, namespace: &Arc<str>) -> Vec<Arc<P>> {
        self.parts(&self.cache.in_namespace(namespace))
    }

    pub(crate) fn list(&self) -> Vec<Arc<P>> {
        self.parts(&self.cache.list())
    }

    pub(crate) fn version(&self) -> Option<Box<str>> {
        self.cache.version()
    }

    /// See [`Cache::subscribe`].
    pub(crate) fn subscribe(&self, name: String, subscriber: impl Fn(Change<P>) + Send + Sync + 'static) {
        let part = self.part;
        self.cache
            .subscribe(name, move |change| project(&change, |entry| part(entry)).into_iter().for_each(&subscriber));
    }

    /// What a change of an entry means for the part, for a subscriber that needs the whole entry too.
    pub(crate) fn change_of_part(&self, change: &Change<T>) -> Option<Change<P>> {
        project(change, |entry| (self.part)(entry))
    }
}

/// Translates a change of an entry into the change of one of its parts. An update that removes the part becomes a
/// deletion.
pub(super) fn project<T, P>(change: &Change<T>, part: impl Fn(&Arc<T>) -> Option<&Arc<P>>) -> Option<Change<P>> {
    Some(match change {
        Change::Applied { old, new, initial } => match (old.as_ref().and_then(&part).cloned(), part(new)) {
            (old, Some(new)) => Change::Applied { old, new: new.clone(), initial: *initial },
            (old, None) => Change::Deleted { last: old? },
        },
        Change::Deleted { last } => Change::Deleted { last: part(last)?.clone() },
        Change::Unreadable { key, uid, error } => {
            Change::Unreadable { key: key.clone(), uid: uid.clone(), error: error.clone() }
        }
        Change::UnreadableGone { key } => Change::UnreadableGone { key: key.clone() },
        Change::Synced => Change::Synced,
        Change::Relisted => Change::Relisted,
    })
}

/// Implements the traits through which `jobs` reads Jobs and Pods, for a view or for a plain store.
macro_rules! impl_job_controller_caches {
    ($jobs:ty, $pods:ty) => {
        impl JobCache for $jobs {
            fn get(&self, key: &ObjectKey) -> Option<Arc<BatchJob>> {
                Self::get(self, key)
            }

            fn selecting(&self, namespace: &str, labels: &Labels) -> Vec<ObjectKey> {
                let all = self.in_namespace(&namespace.into());
                all.iter().filter(|job| job.spec.selector.matches(labels)).map(|job| job.key.clone()).collect()
            }
        }

        impl PodCache for $pods {
            fn owned(&self, job: &Uid) -> Vec<Arc<Pod>> {
                self.children(job)
            }

            fn unowned(&self, namespace: &str) -> Vec<Arc<Pod>> {
                Self::unowned(self, namespace)
            }

            fn version(&self) -> Option<Box<str>> {
                Self::version(self)
            }
        }
    };
}

impl_job_controller_caches!(JobView, PodView);
impl_job_controller_caches!(Store<BatchJob>, Store<Pod>);
