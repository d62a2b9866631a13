//! Routing: which receivers a CronJob may use, and which kinds of notifications each of them gets.
//!
//! A CronJob chooses both with its `notify` and `notify-on` annotations, which are parsed into a `Subscription`.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ReceiverConfig;
use super::protocol::is_incident_change;
use crate::model::{Kinds, NotificationKind, NotificationRoute, Recipient, Subscription};

/// The names of the configured receivers, and the namespaces that may use each. It holds no path and no secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Directory {
    receivers: Vec<DirectoryEntry>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct DirectoryEntry {
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    namespaces: Option<BTreeSet<String>>,
    /// Whether CronJobs without a `notify` annotation get this receiver.
    #[serde(default)]
    default: bool,
}

/// A receiver that does not exist or is reserved for other namespaces. The error does not reveal which of the two.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("namespace {namespace} has no receiver named {name:?}")]
pub(crate) struct UnknownReceiver {
    pub(crate) name: Arc<str>,
    pub(crate) namespace: String,
}

impl DirectoryEntry {
    fn allows(&self, namespace: &str) -> bool {
        self.namespaces.as_ref().is_none_or(|allowed| allowed.contains(namespace))
    }
}

impl Directory {
    pub(super) fn of(receivers: &[ReceiverConfig]) -> Self {
        let entry = |receiver: &ReceiverConfig| DirectoryEntry {
            name: receiver.name.clone(),
            namespaces: receiver.namespaces.as_ref().map(|names| names.iter().cloned().collect()),
            default: receiver.default,
        };
        Self { receivers: receivers.iter().map(entry).collect() }
    }

    /// Whether the CronJobs of `namespace` may use the receiver at `index`.
    pub(super) fn allows(&self, index: usize, namespace: &str) -> bool {
        self.receivers[index].allows(namespace)
    }

    /// The receivers that the subscription names but that `namespace` cannot use.
    pub(crate) fn unknown(&self, namespace: &str, subscription: &Subscription) -> Vec<UnknownReceiver> {
        let is_known = |name: &str| self.receivers.iter().any(|entry| entry.name == name && entry.allows(namespace));
        let unknown = subscription.receivers.iter().flatten().filter(|name| !is_known(name));
        unknown.map(|name| UnknownReceiver { name: Arc::clone(name), namespace: namespace.to_owned() }).collect()
    }

    /// The receivers that a CronJob notifies, as indexes into the configuration.
    fn chosen<'a>(&'a self, namespace: &'a str, subscription: &'a Subscription) -> impl Iterator<Item = usize> {
        // A misspelled name must not silence a CronJob, so the default receivers are added in that case.
        let has_unknown = !self.unknown(namespace, subscription).is_empty();
        let is_chosen = move |entry: &DirectoryEntry| match &subscription.receivers {
            Some(names) => names.iter().any(|name| **name == *entry.name) || has_unknown && entry.default,
            None => entry.default,
        };
        let all = self.receivers.iter().enumerate();
        all.filter(move |(_, entry)| is_chosen(entry) && entry.allows(namespace)).map(|(index, _)| index)
    }

    /// The receivers of a CronJob, with the kinds that each gets. `receivers` must be the list that this directory was
    /// built from.
    pub(super) fn route(
        &self,
        receivers: &[ReceiverConfig],
        namespace: &str,
        subscription: &Subscription,
    ) -> NotificationRoute {
        NotificationRoute(
            self.chosen(namespace, subscription).map(|index| recipient(&receivers[index], subscription)).collect(),
        )
    }

    /// The receivers that none of the `cronjobs` notifies, although at least one is in a namespace that may use them.
    pub(crate) fn unused<'a>(&self, cronjobs: impl Iterator<Item = (&'a str, &'a Subscription)>) -> Vec<&str> {
        let (mut usable, mut used) = (BTreeSet::new(), BTreeSet::new());
        for (namespace, subscription) in cronjobs {
            usable.extend((0..self.receivers.len()).filter(|index| self.receivers[*index].allows(namespace)));
            used.extend(self.chosen(namespace, subscription));
        }
        usable.difference(&used).map(|index| &*self.receivers[*index].name).collect()
    }
}

fn recipient(receiver: &ReceiverConfig, subscription: &Subscription) -> Recipient {
    use NotificationKind::{Recovered, Succeeded, Suspended};
    let is_subscribed = |kind: NotificationKind| match subscription.kinds {
        _ if receiver.all_outcomes => true,
        Some(kinds) => kinds.contains(kind) || (kind == Recovered && kinds.contains(Succeeded)),
        None => is_incident_change(kind) || kind == Suspended,
    };
    let subscribed: Kinds = NotificationKind::ALL.iter().copied().filter(|kind| is_subscribed(*kind)).collect();
    let recipient = receiver.kind.protocol().recipient(receiver.name.as_str().into(), subscribed);
    Recipient { gets_output: receiver.termination_messages, ..recipient }
}
