//! [`Burst`]: whether runs wait to start, and in which namespaces (rule `starts-before-bookkeeping` in `docs/parity.md`).

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::RequestKind;
use crate::cluster::Ticket;

/// With this many waiting runs, a namespace has a backlog of its own. One with fewer waits only for those of others.
const BACKLOG: usize = 5;
/// Starts advance while [`ADVANCING_CREATES`] have succeeded within this time.
const RECENT: Duration = Duration::from_secs(3);
/// Slower creates wait for a webhook, and would gain nothing. This is below the minimum rate of the scheduler queue,
/// because bookkeeping that floods the API server at that rate would keep the Pods there.
const ADVANCING_CREATES: usize = 15;

/// A create of a Job or a Pod that waits.
pub(super) enum Start {
    /// A run of this namespace waits for its Job, or its Job for the scheduler.
    Run(Arc<str>),
    /// The create of a Pod is queued. That shows no backlog, because one run can have many.
    Pod,
}

impl Start {
    /// The start that a queued request is, if any.
    pub(super) fn of(ticket: &Ticket<'_>) -> Option<Self> {
        match ticket.kind() {
            RequestKind::CreateJob(_) => Some(Self::Run(ticket.namespace.clone())),
            RequestKind::CreatePod => Some(Self::Pod),
            _ => None,
        }
    }
}

/// A burst lasts for as long as any [`Start`] waits.
#[derive(Default)]
pub(super) struct Burst {
    waiting_starts: usize,
    /// The number of waiting runs in each namespace that has any.
    waiting_runs: BTreeMap<Arc<str>, usize>,
    /// The namespaces that have had a backlog in this burst. They stay until its end, because the bookkeeping of the
    /// first namespaces would otherwise delay the starts of the last.
    namespaces: BTreeSet<Arc<str>>,
    /// The namespaces in which a create has been rejected in this burst. Their runs may wait for a quota, in which only
    /// the bookkeeping of earlier runs makes room.
    rejected: BTreeSet<Arc<str>>,
    /// When the last creates succeeded, oldest first.
    created: VecDeque<Instant>,
}

impl Burst {
    pub(super) fn add(&mut self, start: &Start) {
        self.waiting_starts += 1;
        let Start::Run(namespace) = start else { return };
        let runs = self.waiting_runs.entry(namespace.clone()).or_default();
        *runs += 1;
        if *runs == BACKLOG {
            self.namespaces.insert(namespace.clone());
        }
    }

    pub(super) fn remove(&mut self, start: &Start) {
        self.waiting_starts -= 1;
        if self.waiting_starts == 0 {
            self.namespaces.clear();
            self.rejected.clear();
        }
        let Start::Run(namespace) = start else { return };
        let Some(runs) = self.waiting_runs.get_mut(namespace) else { return };
        *runs -= 1;
        if *runs == 0 {
            self.waiting_runs.remove(namespace);
        }
    }

    pub(super) fn on_created(&mut self, now: Instant) {
        if self.created.len() == ADVANCING_CREATES {
            self.created.pop_front();
        }
        self.created.push_back(now);
    }

    pub(super) fn on_rejected(&mut self, namespace: &Arc<str>) {
        if self.waiting_starts > 0 {
            self.rejected.insert(namespace.clone());
        }
    }

    pub(super) fn has_rejected_create(&self, namespace: &str) -> bool {
        self.rejected.contains(namespace)
    }

    /// Whether the bookkeeping of `namespace` yields to this burst.
    pub(super) fn includes(&self, namespace: &str) -> bool {
        self.namespaces.contains(namespace) && !self.has_rejected_create(namespace)
    }

    /// Whether starts wait, and others succeed quickly.
    pub(super) fn is_advancing(&self, now: Instant) -> bool {
        if self.waiting_starts == 0 || self.created.len() < ADVANCING_CREATES {
            return false;
        }
        self.created.front().is_some_and(|oldest| now < *oldest + RECENT)
    }
}
