//! Which receivers a CronJob may use, and what each of them gets.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{ReceiverConfig, ReceiverType};
use crate::model::{Kinds, NotificationKind, Recipient, Route, Subscription};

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

    /// The receivers that a CronJob has, by their index in the configuration.
    fn chosen<'a>(&'a self, namespace: &'a str, subscription: &'a Subscription) -> impl Iterator<Item = usize> {
        // A misspelled name must not silence a CronJob.
        let has_unknown = !self.unknown(namespace, subscription).is_empty();
        let is_chosen = move |entry: &Entry| match &subscription.receivers {
            Some(names) => names.iter().any(|name| **name == *entry.name) || has_unknown && entry.default,
            None => entry.default,
        };
        let all = self.receivers.iter().enumerate();
        all.filter(move |(_, entry)| is_chosen(entry) && entry.allows(namespace)).map(|(index, _)| index)
    }

    /// `receivers` are those that this directory was made of.
    pub(super) fn route(&self, receivers: &[ReceiverConfig], namespace: &str, subscription: &Subscription) -> Route {
        Route(self.chosen(namespace, subscription).map(|index| recipient(&receivers[index], subscription)).collect())
    }

    /// The receivers that none of the `cronjobs` has, although one of their namespaces may use them.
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
    use NotificationKind::{Recovered, Succeeded};
    let is_change = |kind: NotificationKind| kind.is_problem() || kind == Recovered;
    let is_wanted = |kind| match subscription.kinds {
        _ if receiver.all_outcomes => true,
        // Without its successes, a check would go down.
        _ if receiver.kind == ReceiverType::Healthchecks && !NotificationKind::is_problem(kind) => true,
        Some(kinds) => kinds.contains(kind) || (kind == Recovered && kinds.contains(Succeeded)),
        None => is_change(kind),
    };
    let wanted = |test: &dyn Fn(NotificationKind) -> bool| -> Kinds {
        NotificationKind::ALL.iter().copied().filter(|kind| is_wanted(*kind) && test(*kind)).collect()
    };
    let (none, changes) = (Kinds::default(), wanted(&is_change));
    let (runs, changes, alerts) = match receiver.kind {
        ReceiverType::Slack => (wanted(&|kind| !is_change(kind)), changes, none),
        ReceiverType::Alertmanager => (none, none, changes),
        ReceiverType::Healthchecks | ReceiverType::CloudEvents => (wanted(&|_| true), changes, none),
    };
    Recipient { name: receiver.name.as_str().into(), runs, changes, alerts }
}
