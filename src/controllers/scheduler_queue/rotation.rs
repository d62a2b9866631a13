//! The order of the Jobs that wait for one scheduler. Namespaces take turns, and in each the Job that has waited
//! longest goes first. A namespace sits out one round for each Pod of its last turn, so all get equally many Pods.
//! One that has had no recent turn joins the previous round, so that a single run does not wait for hundreds of others.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::model::{ObjectKey, WallTime};

/// Identifies a waiting Job: since when it waits, and a sequence number.
pub(super) type Ticket = (WallTime, u64);

#[derive(Default)]
pub(super) struct Rotation {
    namespaces: BTreeMap<Arc<str>, Namespace>,
    /// The namespaces with a waiting Job, by their next round and their oldest ticket.
    order: BTreeMap<(u64, Ticket), Arc<str>>,
    /// The round of the last turn.
    round: u64,
    arrivals: u64,
}

#[derive(Default)]
struct Namespace {
    next_round: u64,
    /// Each Job with the number of Pods that it wants.
    jobs: BTreeMap<Ticket, (ObjectKey, usize)>,
}

impl Namespace {
    fn position(&self) -> Option<(u64, Ticket)> {
        self.jobs.first_key_value().map(|(ticket, _)| (self.next_round, *ticket))
    }
}

impl Rotation {
    pub(super) fn is_empty(&self) -> bool {
        self.order.is_empty()
    }

    pub(super) fn push(&mut self, key: &ObjectKey, wanted: usize, since: WallTime) -> Ticket {
        self.arrivals += 1;
        let (ticket, round) = ((since, self.arrivals), self.round);
        self.update(&key.namespace, |namespace| {
            if namespace.jobs.is_empty() {
                namespace.next_round = namespace.next_round.max(round.saturating_sub(1));
            }
            namespace.jobs.insert(ticket, (key.clone(), wanted));
        });
        ticket
    }

    pub(super) fn remove(&mut self, key: &ObjectKey, ticket: Ticket) {
        self.update(&key.namespace, |namespace| namespace.jobs.remove(&ticket));
    }

    /// Removes the next Job of a namespace that `is_served`, and returns it with the size of its turn, which is
    /// `most_pods` at most.
    pub(super) fn pop(&mut self, most_pods: usize, is_served: impl Fn(&str) -> bool) -> Option<(ObjectKey, usize)> {
        let (&(round, _), name) = self.order.iter().find(|(_, name)| is_served(name))?;
        let (name, round) = (name.clone(), round.max(self.round));
        self.round = round;
        self.update(&name, |namespace| {
            let (_, (key, wanted)) = namespace.jobs.pop_first()?;
            let pods = wanted.min(most_pods);
            namespace.next_round = round + pods as u64;
            Some((key, pods))
        })
    }

    pub(super) fn forget_idle_namespaces(&mut self) {
        self.namespaces.retain(|_, namespace| !namespace.jobs.is_empty());
    }

    /// Changes a namespace, and keeps its position current.
    fn update<T>(&mut self, name: &Arc<str>, change: impl FnOnce(&mut Namespace) -> T) -> T {
        let namespace = self.namespaces.entry(name.clone()).or_default();
        if let Some(position) = namespace.position() {
            self.order.remove(&position);
        }
        let result = change(namespace);
        if let Some(position) = namespace.position() {
            self.order.insert(position, name.clone());
        }
        result
    }
}
