//! A cache, as a controller sees it that needs one part of each entry.

use std::sync::Arc;

use super::{Cache, JobView, PodView};
use crate::cluster::{Cached, Change, Store};
use crate::jobs::{JobCache, PodCache};
use crate::model::{BatchJob, Labels, ObjectKey, Pod, Uid};

type Part<T, P> = fn(&T) -> Option<&Arc<P>>;

/// An entry without the part does not exist here.
pub(crate) struct View<T, P> {
    pub(crate) cache: Cache<T>,
    part: Part<T, P>,
}

impl<T, P> Clone for View<T, P> {
    fn clone(&self) -> Self {
        Self { cache: self.cache.clone(), part: self.part }
    }
}

impl<T: Cached, P: 'static> View<T, P> {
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
        self.cache.subscribe(name, move |change| project(&change, |it| part(it)).into_iter().for_each(&subscriber));
    }
}

/// What `change` does to one part of an entry.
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

/// Lets the Job controller's decisions read a view, or a plain store.
macro_rules! readable_by_the_job_controller {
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

readable_by_the_job_controller!(JobView, PodView);
readable_by_the_job_controller!(Store<BatchJob>, Store<Pod>);
