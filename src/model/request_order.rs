//! The order of API requests. A reconcile chooses these values, and the client queues by them.

use std::ops::{Index, IndexMut};

use super::WallTime;

/// The position of a request among those of its kind, namespace and group. The lowest goes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Class {
    /// It has had its turn before, other namespaces wait for it, or it keeps a run from being repeated.
    First,
    /// It belongs to a run that should start by this time.
    Start(WallTime),
    Other,
}

/// The two groups of requests. While both wait, they share the client's permits and the scheduler equally (rule
/// `time-sensitive-first` in `docs/parity.md`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RequestGroup {
    /// The requests for a CronJob that loses a run if they wait for two minutes, and for its Jobs and Pods.
    TimeSensitive,
    #[default]
    Other,
}

impl RequestGroup {
    pub(crate) const ALL: [Self; 2] = [Self::TimeSensitive, Self::Other];
}

/// One value for each [`RequestGroup`].
#[derive(Debug, Default)]
pub(crate) struct ByGroup<T>([T; 2]);

impl<T> ByGroup<T> {
    pub(crate) fn values(&self) -> impl Iterator<Item = &T> {
        self.0.iter()
    }
}

impl<T> Index<RequestGroup> for ByGroup<T> {
    type Output = T;

    fn index(&self, group: RequestGroup) -> &T {
        &self.0[group as usize]
    }
}

impl<T> IndexMut<RequestGroup> for ByGroup<T> {
    fn index_mut(&mut self, group: RequestGroup) -> &mut T {
        &mut self.0[group as usize]
    }
}
