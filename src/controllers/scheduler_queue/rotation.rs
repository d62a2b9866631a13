//! The order of the Jobs that wait for one scheduler.
//!
//! 1. A namespace that has had no recent turn goes first, so that a single run does not wait for hundreds of others.
//! 2. The two [`RequestGroup`]s get equally many Pods.
//! 3. Within a group, namespaces take turns. One sits out a round for each Pod of its last turn, so all get equally many.
//! 4. Within a namespace and group, the Job that has waited longest goes first.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::model::{ByGroup, ObjectKey, RequestGroup, WallTime};

/// What a Job asks for.
#[derive(Clone, Copy)]
pub(super) struct Demand {
    pub(super) group: RequestGroup,
    pub(super) pods: usize,
    /// Whether this is the first turn of a Job without a status. A Job that was suspended already has one.
    pub(super) is_first: bool,
}

/// Identifies a waiting Job. It keeps the group, which an edit of the CronJob can change meanwhile.
#[derive(Clone, Copy)]
pub(super) struct WaitingJob {
    group: RequestGroup,
    arrival: Arrival,
}

/// Since when a Job waits, and a sequence number.
type Arrival = (WallTime, u64);

/// The order of the namespaces within a group. The lowest goes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    has_had_turn: bool,
    next_round: u64,
    oldest: Arrival,
}

#[derive(Default)]
pub(super) struct Rotation {
    namespaces: BTreeMap<Arc<str>, Namespace>,
    groups: ByGroup<Group>,
    arrivals: u64,
}

#[derive(Default)]
struct Group {
    /// The namespaces with a waiting Job of this group.
    order: BTreeMap<Position, Arc<str>>,
    /// The round of the last turn.
    round: u64,
    /// The Pods of the turns for which it was preferred to the other group.
    pods: u64,
}

#[derive(Default)]
struct Namespace {
    /// In either group.
    has_had_turn: bool,
    lists: ByGroup<List>,
}

/// The waiting Jobs of one namespace and group.
#[derive(Default)]
struct List {
    next_round: u64,
    jobs: BTreeMap<Arrival, (ObjectKey, Demand)>,
}

impl Namespace {
    fn position(&self, group: RequestGroup) -> Option<Position> {
        let list = &self.lists[group];
        let (&oldest, _) = list.jobs.first_key_value()?;
        Some(Position { has_had_turn: self.has_had_turn, next_round: list.next_round, oldest })
    }
}

impl Rotation {
    pub(super) fn is_empty(&self) -> bool {
        self.groups.values().all(|group| group.order.is_empty())
    }

    pub(super) fn push(&mut self, key: &ObjectKey, demand: Demand, since: WallTime) -> WaitingJob {
        self.arrivals += 1;
        let (arrival, round) = ((since, self.arrivals), self.groups[demand.group].round);
        self.update(&key.namespace, |namespace| {
            let list = &mut namespace.lists[demand.group];
            if list.jobs.is_empty() {
                list.next_round = list.next_round.max(round.saturating_sub(1));
            }
            list.jobs.insert(arrival, (key.clone(), demand));
        });
        WaitingJob { group: demand.group, arrival }
    }

    pub(super) fn remove(&mut self, key: &ObjectKey, ticket: WaitingJob) {
        self.update(&key.namespace, |namespace| namespace.lists[ticket.group].jobs.remove(&ticket.arrival));
    }

    /// Removes the next Job of a namespace and group that `is_served`. Returns it with its demand, cut to `most_pods`.
    pub(super) fn pop(
        &mut self,
        most_pods: usize,
        is_served: impl Fn(&str, RequestGroup) -> bool,
    ) -> Option<(ObjectKey, Demand)> {
        let firsts = RequestGroup::ALL.map(|group| {
            let (position, name) = self.groups[group].order.iter().find(|(_, name)| is_served(name, group))?;
            Some((group, *position, name.clone()))
        });
        // Only such turns count, so a group saves up no claim while it is idle or new namespaces overtake it.
        let is_contested =
            matches!(&firsts, [Some((_, one, _)), Some((_, other, _))] if one.has_had_turn == other.has_had_turn);
        let firsts = firsts.into_iter().flatten();
        let (group, position, name) =
            firsts.min_by_key(|(group, position, _)| (position.has_had_turn, self.groups[*group].pods))?;

        let round = position.next_round.max(self.groups[group].round);
        self.groups[group].round = round;
        let (key, demand) = self.update(&name, |namespace| {
            namespace.has_had_turn = true;
            let list = &mut namespace.lists[group];
            let (_, (key, mut demand)) = list.jobs.pop_first()?;
            demand.pods = demand.pods.min(most_pods);
            list.next_round = round + demand.pods as u64;
            Some((key, demand))
        })?;
        if is_contested {
            self.groups[group].pods += demand.pods as u64;
        }
        Some((key, demand))
    }

    pub(super) fn forget_idle_namespaces(&mut self) {
        self.namespaces.retain(|_, namespace| namespace.lists.values().any(|list| !list.jobs.is_empty()));
    }

    /// Changes a namespace, and keeps its positions current.
    fn update<T>(&mut self, name: &Arc<str>, change: impl FnOnce(&mut Namespace) -> T) -> T {
        let namespace = self.namespaces.entry(name.clone()).or_default();
        for group in RequestGroup::ALL {
            if let Some(position) = namespace.position(group) {
                self.groups[group].order.remove(&position);
            }
        }
        let result = change(namespace);
        for group in RequestGroup::ALL {
            if let Some(position) = namespace.position(group) {
                self.groups[group].order.insert(position, name.clone());
            }
        }
        result
    }
}
