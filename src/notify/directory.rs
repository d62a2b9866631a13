//! Which receivers a CronJob may use, and what each of them gets.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::{ReceiverConfig, ReceiverType};
use crate::model::{Kinds, NotificationKind, Subscription};

/// The receivers without their files. It holds no secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Directory {
    receivers: Vec<Entry>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    namespaces: Option<BTreeSet<String>>,
    #[serde(default)]
    default: bool,
}

/// A receiver that does not exist or is reserved for other namespaces. Tenants cannot tell which.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("namespace {namespace} has no receiver named {name:?}")]
pub(crate) struct UnknownReceiver {
    pub(crate) name: Arc<str>,
    pub(crate) namespace: String,
}

impl Entry {
    fn allows(&self, namespace: &str) -> bool {
        self.namespaces.as_ref().is_none_or(|allowed| allowed.contains(namespace))
    }
}

impl Directory {
    pub(super) fn of(receivers: &[ReceiverConfig]) -> Self {
        let entry = |receiver: &ReceiverConfig| Entry {
            name: receiver.name.clone(),
            namespaces: receiver.namespaces.as_ref().map(|names| names.iter().cloned().collect()),
            default: receiver.default,
        };
        Self { receivers: receivers.iter().map(entry).collect() }
    }

    pub(crate) fn unknown(&self, namespace: &str, subscription: &Subscription) -> Vec<UnknownReceiver> {
        let is_known = |name: &str| self.receivers.iter().any(|entry| entry.name == name && entry.allows(namespace));
        let unknown = subscription.receivers.iter().flatten().filter(|name| !is_known(name));
        unknown.map(|name| UnknownReceiver { name: Arc::clone(name), namespace: namespace.to_owned() }).collect()
    }

    /// `receivers` are those that this directory was made of.
    pub(super) fn route(&self, receivers: &[ReceiverConfig], namespace: &str, subscription: &Subscription) -> Route {
        // A misspelled name must not silence a CronJob.
        let has_unknown = !self.unknown(namespace, subscription).is_empty();
        let is_chosen = |entry: &Entry| match &subscription.receivers {
            Some(names) => names.iter().any(|name| **name == *entry.name) || has_unknown && entry.default,
            None => entry.default,
        };
        let all = self.receivers.iter().zip(receivers).enumerate();
        let chosen = all.filter(|(_, (entry, _))| is_chosen(entry) && entry.allows(namespace));
        Route { receivers: chosen.map(|(index, (_, config))| (index, kinds_for(config, subscription))).collect() }
    }
}

fn kinds_for(receiver: &ReceiverConfig, subscription: &Subscription) -> Kinds {
    use NotificationKind::{Recovered, Succeeded};
    let changes_state = |kind: NotificationKind| kind.is_problem() || kind == Recovered;
    let subscribed = |kind| match subscription.kinds {
        Some(kinds) => kinds.contains(kind) || (kind == Recovered && kinds.contains(Succeeded)),
        None => changes_state(kind),
    };
    let wanted = |kind: &NotificationKind| match receiver.kind {
        ReceiverType::Slack => subscribed(*kind),
        ReceiverType::Alertmanager => subscribed(*kind) && changes_state(*kind),
        ReceiverType::Healthchecks => true,
        ReceiverType::CloudEvents => subscribed(*kind) || receiver.all_outcomes,
    };
    NotificationKind::ALL.iter().copied().filter(wanted).collect()
}

/// The receivers of one CronJob, by their index in the configuration, with the kinds that each wants.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Route {
    receivers: SmallVec<[(usize, Kinds); 2]>,
}

impl Route {
    /// The kinds that any of the receivers wants.
    pub(crate) fn kinds(&self) -> Kinds {
        NotificationKind::ALL.iter().copied().filter(|kind| self.wanting(*kind).next().is_some()).collect()
    }

    pub(super) fn wanting(&self, kind: NotificationKind) -> impl Iterator<Item = usize> {
        self.receivers.iter().filter(move |(_, kinds)| kinds.contains(kind)).map(|(index, _)| *index)
    }
}
