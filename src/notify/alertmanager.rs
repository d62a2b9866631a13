//! Alerts for Alertmanager's API v2, which takes state: an alert is repeated while it fires.
//!
//! A CronJob has one alert, and its labels depend only on the CronJob's name. So a new leader can resolve the alert of
//! the old one without knowing the cause.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;
use std::time::Duration;

use chrono::TimeDelta;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::Request;
use super::queue::CAPACITY;
use super::text::{self, Audience, timestamp};
use crate::model::{Flavor, Notification, NotificationKind, ObjectKey, WallTime};

const REPEAT: Duration = Duration::from_secs(60);
/// Outlasts a failover and a few lost repeats.
const LIFETIME: TimeDelta = TimeDelta::minutes(5);
/// How long an alert fires if its problem ended before it was sent: longer than the default `group_wait`.
const LATE_FIRING: Duration = Duration::from_secs(60);
const BATCH: usize = 100;

type Key = (Flavor, ObjectKey);

struct Alert {
    notification: Arc<Notification>,
    since: WallTime,
    ended: Option<Instant>,
    /// Alertmanager has been sent this alert as firing.
    shown: bool,
    fires_until: Option<Instant>,
}

/// An alert as it is sent.
pub(super) struct Update {
    pub(super) notification: Arc<Notification>,
    /// False for a repeat.
    pub(super) is_change: bool,
    since: WallTime,
    firing: bool,
    late: bool,
}

#[derive(Default)]
pub(super) struct Alerts {
    alerts: BTreeMap<Key, Alert>,
    /// The alerts to send, with [`Update::is_change`].
    due: BTreeMap<Key, bool>,
    repeat_at: Option<Instant>,
    last_sent: Option<Key>,
}

fn key_of(notification: &Notification) -> Key {
    (notification.flavor, notification.cronjob.clone())
}

impl Alerts {
    pub(super) fn due(&self) -> usize {
        self.due.len()
    }

    pub(super) fn repeat_at(&self) -> Option<Instant> {
        self.repeat_at
    }

    pub(super) fn fire(&mut self, problem: &Arc<Notification>) {
        let Some(alert) = self.alerts.get_mut(&key_of(problem)) else { return self.insert(problem, None) };
        let old = std::mem::replace(&mut alert.notification, Arc::clone(problem));
        let had_ended = alert.ended.take().is_some();
        let may_be_resolved = had_ended && alert.shown && alert.fires_until.is_none();
        alert.fires_until = None;
        alert.shown &= !had_ended || old.id == problem.id;
        if may_be_resolved || old.id != problem.id || old.cause != problem.cause {
            self.due.insert(key_of(problem), true);
        }
    }

    /// Returns the alert's notification if there was no space to keep it until it is sent.
    pub(super) fn resolve(&mut self, key: Key, now: Instant) -> Option<Arc<Notification>> {
        self.alerts.get_mut(&key).filter(|alert| alert.ended.is_none())?.ended = Some(now);
        self.due.insert(key.clone(), true);
        self.shed(&key)
    }

    /// Covers what `fire` and `resolve` cannot see: a problem that has already ended, and the recovery from a problem
    /// that an earlier leader reported. Returns what `resolve` does.
    pub(super) fn on_event(&mut self, event: &Arc<Notification>, now: Instant) -> Option<Arc<Notification>> {
        let key = key_of(event);
        let order = |notification: &Notification| (notification.time, notification.scheduled_time);
        match (self.alerts.get(&key), event.kind.is_problem()) {
            (Some(alert), false) if order(&alert.notification) <= order(event) => return self.resolve(key, now),
            (Some(_), false) => return None,
            (Some(alert), true) if alert.ended.is_none() || alert.notification.id == event.id => return None,
            _ => self.insert(event, Some(now)),
        }
        self.shed(&key)
    }

    fn insert(&mut self, notification: &Arc<Notification>, ended: Option<Instant>) {
        let (since, shown) = (notification.time, notification.kind == NotificationKind::Recovered);
        let alert = Alert { notification: Arc::clone(notification), since, ended, shown, fires_until: None };
        self.alerts.insert(key_of(notification), alert);
        self.due.insert(key_of(notification), true);
    }

    /// Firing alerts are bounded by the number of CronJobs; ended ones by this.
    fn shed(&mut self, key: &Key) -> Option<Arc<Notification>> {
        if self.alerts.len() > CAPACITY && self.due.len() > CAPACITY { self.remove(key) } else { None }
    }

    fn remove(&mut self, key: &Key) -> Option<Arc<Notification>> {
        self.due.remove(key);
        self.alerts.remove(key).map(|alert| alert.notification)
    }

    /// Removes the alerts that ended at least `age` ago.
    pub(super) fn expire(&mut self, now: Instant, age: Duration) -> Vec<Arc<Notification>> {
        let old = self.alerts.iter().filter(|(_, alert)| alert.ended.is_some_and(|ended| ended + age <= now));
        let keys: Vec<Key> = old.map(|(key, _)| key.clone()).collect();
        keys.iter().filter_map(|key| self.remove(key)).collect()
    }

    pub(super) fn next(&mut self, now: Instant) -> Vec<Update> {
        if self.repeat_at.take_if(|at| *at <= now).is_some() {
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
            let is_change = self.due.remove(&key)?;
            let alert = self.alerts.get(&key)?;
            let late = alert.ended.is_some() && !alert.shown;
            let firing = alert.ended.is_none() || late || alert.fires_until.is_some_and(|until| now < until);
            Some(Update { notification: Arc::clone(&alert.notification), is_change, since: alert.since, firing, late })
        });
        updates.collect()
    }

    pub(super) fn on_failed(&mut self, update: &Update) {
        let key = key_of(&update.notification);
        if self.alerts.contains_key(&key) {
            *self.due.entry(key).or_default() |= update.is_change;
        }
    }

    pub(super) fn on_settled(&mut self, update: &Update, now: Instant) {
        let key = key_of(&update.notification);
        let Some(alert) = self.alerts.get_mut(&key) else { return };
        if update.firing {
            alert.shown = true;
            if update.late && alert.ended.is_some() {
                alert.fires_until = Some(now + LATE_FIRING);
            }
        } else if !self.due.contains_key(&key) {
            self.alerts.remove(&key);
        }
    }
}

pub(super) fn alerts(updates: &[Update], now: WallTime, audience: Audience) -> Request {
    let alert = |update: &Update| {
        let notification = &*update.notification;
        let labels = json!({
            "alertname": "CronJobUnhealthy",
            "severity": "warning",
            "namespace": notification.cronjob.namespace,
            "cronjob": notification.cronjob.name,
            "api_version": text::api_version(notification.flavor),
        });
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
        let ends = if update.firing { after(now, LIFETIME) } else { now };
        alert(labels, annotations, update.since.min(now), ends, audience)
    };
    request(updates.iter().map(alert).collect(), audience)
}

pub(super) fn test(now: WallTime, audience: Audience) -> Request {
    let labels = json!({"alertname": "CronJobControllerTest", "severity": "info"});
    let annotations = json!({"summary": text::TEST_MESSAGE});
    request(json!([alert(labels, annotations, now, after(now, LIFETIME), audience)]), audience)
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
