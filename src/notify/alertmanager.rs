//! Alerts for Alertmanager's API v2, which takes state: an alert is repeated while it fires.
//!
//! The labels of an alert depend only on the CronJob's name and labels. So a new leader can resolve the alert of the old
//! one without knowing the cause.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::Request;
use super::text::{self, Audience, timestamp};
use crate::model::{AlertLabels, Flavor, Kinds, Notification, NotificationKind, ObjectKey, WallTime};

const REPEAT: Duration = Duration::from_secs(60);
/// Outlasts a failover and a few lost repeats. A resolution is repeated for as long.
const LIFETIME: TimeDelta = TimeDelta::minutes(5);
const BATCH: usize = 100;
/// The labels that tell alerts apart.
pub(super) const IDENTITY: [&str; 5] = ["alertname", "namespace", "cronjob", "api_version", "cluster"];

/// An open condition of an incident.
#[derive(Clone)]
pub(crate) struct Alert {
    pub(crate) notification: Arc<Notification>,
    /// It fires at the receivers that want one of these.
    pub(crate) kinds: Kinds,
    pub(crate) since: WallTime,
}

/// The CronJob, whether it is `CronJobBehind`, and the chosen labels.
type Key = (Flavor, ObjectKey, bool, AlertLabels);

/// An alert as it is sent.
#[derive(Clone)]
pub(super) struct Update {
    pub(super) alert: Alert,
    ended: Option<WallTime>,
    /// False for a repeat.
    pub(super) is_change: bool,
}

struct Entry {
    alert: Alert,
    ended: Option<WallTime>,
    /// Alertmanager may have it.
    is_sent: bool,
}

#[derive(Default)]
pub(super) struct Alerts {
    alerts: BTreeMap<Key, Entry>,
    /// The alerts to send, with [`Update::is_change`].
    due: BTreeMap<Key, bool>,
    repeat_at: Option<Instant>,
    last_sent: Option<Key>,
}

impl Alert {
    fn key(&self) -> Key {
        let Notification { flavor, cronjob, kind, labels, .. } = &*self.notification;
        (*flavor, cronjob.clone(), *kind == NotificationKind::Behind, labels.clone())
    }
}

impl Alerts {
    pub(super) fn due(&self) -> usize {
        self.due.len()
    }

    pub(super) fn repeat_at(&self) -> Option<Instant> {
        self.repeat_at
    }

    /// Takes over an alert that an earlier leader may have fired. Call [`Self::set`] next.
    pub(super) fn inherit(&mut self, alert: &Alert) {
        if let std::collections::btree_map::Entry::Vacant(entry) = self.alerts.entry(alert.key()) {
            entry.insert(Entry { alert: alert.clone(), ended: None, is_sent: true });
            self.due.insert(alert.key(), true);
        }
    }

    /// The keys of one CronJob's alerts that have not ended.
    fn firing(&self, (flavor, cronjob): (Flavor, &ObjectKey)) -> Vec<Key> {
        let known = self.alerts.range((flavor, cronjob.clone(), false, AlertLabels::new())..);
        let known = known.take_while(|(key, _)| (key.0, &key.1) == (flavor, cronjob));
        known.filter(|(_, entry)| entry.ended.is_none()).map(|(key, _)| key.clone()).collect()
    }

    pub(super) fn forget(&mut self, cronjob: (Flavor, &ObjectKey)) {
        for key in self.firing(cronjob) {
            self.due.remove(&key);
            self.alerts.remove(&key);
        }
    }

    /// Fires these alerts of one CronJob, and resolves its others.
    pub(super) fn set(&mut self, cronjob: (Flavor, &ObjectKey), firing: &[&Alert], now: WallTime) {
        for key in self.firing(cronjob).into_iter().filter(|key| firing.iter().all(|it| it.key() != *key)) {
            self.due.remove(&key);
            if let Some(entry) = self.alerts.remove(&key).filter(|entry| entry.is_sent) {
                self.alerts.insert(key.clone(), Entry { ended: Some(now), ..entry });
                self.due.insert(key, true);
            }
        }
        for alert in firing {
            let (old, new) = (self.alerts.remove(&alert.key()), &alert.notification);
            let is_same = |it: &Notification| (&it.id, &it.cause) == (&new.id, &new.cause);
            if old.as_ref().is_none_or(|old| old.ended.is_some() || !is_same(&old.alert.notification)) {
                self.due.insert(alert.key(), true);
            }
            let is_sent = old.is_some_and(|old| old.is_sent);
            self.alerts.insert(alert.key(), Entry { alert: Alert::clone(alert), ended: None, is_sent });
        }
    }

    pub(super) fn next(&mut self, now: Instant, wall: WallTime) -> Vec<Update> {
        if self.repeat_at.take_if(|at| *at <= now).is_some() {
            // By then the alert has expired even if no resolution has arrived.
            self.alerts.retain(|_, entry| entry.ended.is_none_or(|ended| (wall - ended).abs() < LIFETIME));
            self.due.retain(|key, _| self.alerts.contains_key(key));
            for key in self.alerts.keys() {
                self.due.entry(key.clone()).or_default();
            }
        }
        if !self.alerts.is_empty() {
            self.repeat_at.get_or_insert(now + REPEAT);
        }
        // Each batch goes on where the last one ended, so that a slow Alertmanager gets every namespace's alerts.
        let later = self.due.range((self.last_sent.as_ref().map_or(Unbounded, Excluded), Unbounded));
        let turn = later.chain(&self.due).take(BATCH.min(self.due.len()));
        let keys: Vec<Key> = turn.map(|(key, _)| key.clone()).collect();
        self.last_sent = keys.last().cloned();
        let updates = keys.into_iter().filter_map(|key| {
            let (is_change, entry) = (self.due.remove(&key)?, self.alerts.get_mut(&key)?);
            entry.is_sent = true;
            Some(Update { alert: entry.alert.clone(), ended: entry.ended, is_change })
        });
        updates.collect()
    }

    pub(super) fn on_failed(&mut self, update: &Update) {
        let key = update.alert.key();
        if self.alerts.contains_key(&key) {
            *self.due.entry(key).or_default() |= update.is_change;
        }
    }
}

pub(super) fn alerts(updates: &[Update], now: WallTime, audience: Audience) -> Request {
    request(updates.iter().map(|update| alert_of(update, now, audience)).collect(), audience)
}

fn alert_of(update: &Update, now: WallTime, audience: Audience) -> Value {
    let notification = &*update.alert.notification;
    let mut labels = json!({
        "alertname": if notification.kind == NotificationKind::Behind { "CronJobBehind" } else { "CronJobUnhealthy" },
        "severity": "warning",
        "namespace": notification.cronjob.namespace,
        "cronjob": notification.cronjob.name,
        "api_version": text::api_version(notification.flavor),
    });
    notification.labels.iter().for_each(|(name, value)| labels[&**name] = (**value).into());
    let mut annotations = json!({
        "summary": text::summary(notification),
        "description": text::description(notification, audience),
        "kind": notification.kind.as_str(),
        "scheduled_time": timestamp(notification.scheduled_time),
        "outcome": notification.outcome,
        "failures_in_a_row": notification.failures_in_a_row.to_string(),
        "command": notification.command,
        "id": notification.id,
    });
    if let Some(cause) = &notification.cause {
        annotations["cause"] = cause.as_str().into();
    }
    let ends = update.ended.map_or(after(now, LIFETIME), |ended| ended.min(now));
    let links = audience.links(notification);
    links.iter().for_each(|link| annotations[link.name.replace('-', "_") + "_url"] = link.url.as_str().into());
    let mut alert = alert(labels, annotations, update.alert.since.min(now).min(ends), ends, audience);
    // Alertmanager rejects the whole request for one URL that it cannot parse.
    if let Some(link) = links.first().filter(|link| link.has_valid_port()) {
        alert["generatorURL"] = link.url.as_str().into();
    }
    alert
}

/// `sample` takes the route of a real alert. The other alert has a name that a program can look for.
pub(super) fn test(sample: Notification, audience: Audience) -> Request {
    let now = sample.time;
    let labels = json!({"alertname": "CronJobControllerTest", "severity": "info"});
    let annotations = json!({"summary": text::TEST_MESSAGE});
    let named = alert(labels, annotations, now, after(now, LIFETIME), audience);
    let alert = Alert { kinds: sample.open_problems, since: now, notification: Arc::new(sample) };
    request(json!([named, alert_of(&Update { alert, ended: None, is_change: true }, now, audience)]), audience)
}

fn after(now: WallTime, delay: TimeDelta) -> WallTime {
    now.checked_add_signed(delay).unwrap_or(now)
}

fn alert(mut labels: Value, annotations: Value, starts: WallTime, ends: WallTime, audience: Audience) -> Value {
    if let Some(cluster) = audience.cluster {
        labels["cluster"] = cluster.into();
    }
    json!({"labels": labels, "annotations": annotations, "startsAt": timestamp(starts), "endsAt": timestamp(ends)})
}

fn request(alerts: Value, audience: Audience) -> Request {
    Request::new(&audience.receiver.name, "/api/v2/alerts", text::JSON, alerts.to_string())
}
