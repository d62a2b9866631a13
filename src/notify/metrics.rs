//! The Prometheus metrics of notification delivery. Every series exists from the start, so that `increase()` sees its
//! first increment.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;

use crate::telemetry::Registry;

type Labels = Vec<(&'static str, String)>;

#[derive(Default)]
pub(super) struct NotifierMetrics {
    notifications: Family<Labels, Counter>,
    errors: Family<Labels, Counter>,
    depth: Family<Labels, Gauge>,
    heartbeats: Family<Labels, Counter>,
}

#[derive(Clone)]
pub(super) struct ReceiverMetrics {
    pub(super) sent: Counter,
    pub(super) dropped: Counter,
    pub(super) errors: Counter,
    pub(super) depth: Gauge,
}

impl NotifierMetrics {
    pub(super) fn register(&self, registry: &Registry) {
        registry.register(|metrics| {
            let help = "Notifications that a receiver accepted, or that were dropped for good";
            metrics.register("cron_notifications", help, self.notifications.clone());
            metrics.register("cron_notification_errors", "Failed requests to a receiver", self.errors.clone());
            metrics.register("cron_notification_queue_depth", "Notifications waiting to be sent", self.depth.clone());
            metrics.register("cron_heartbeats", "Pings of the heartbeat URL", self.heartbeats.clone());
        });
    }

    pub(super) fn receiver(&self, name: &str) -> ReceiverMetrics {
        let receiver = vec![("receiver", name.to_owned())];
        let result = |result: &str| {
            let labels = vec![("receiver", name.to_owned()), ("result", result.to_owned())];
            self.notifications.get_or_create_owned(&labels)
        };
        ReceiverMetrics {
            sent: result("sent"),
            dropped: result("dropped"),
            errors: self.errors.get_or_create_owned(&receiver),
            depth: self.depth.get_or_create_owned(&receiver),
        }
    }

    pub(super) fn heartbeats(&self, result: &str) -> Counter {
        self.heartbeats.get_or_create_owned(&vec![("result", result.to_owned())])
    }
}
