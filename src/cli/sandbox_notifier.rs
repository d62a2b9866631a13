//! The notifier of the `sandbox` command. It prints each notification in the sandbox's timeline on standard output, and
//! sends nothing.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::{BoxFuture, ready};

use super::timeline::Timeline;
use crate::clock::Clock;
use crate::manifest::ManifestObject;
use crate::notify::{
    DeliveryError, NotificationConfig, Notifier, ReceiverConfig, ReceiverType, Request, Response, Transport,
};

/// If `config` has no receivers, adds a CloudEvents receiver for each receiver name that the CronJobs among `objects`
/// use.
pub(super) fn with_receivers_of(objects: &[ManifestObject], mut config: NotificationConfig) -> NotificationConfig {
    if config.receivers.is_empty() {
        let cronjobs = objects.iter().filter_map(|object| object.cronjob().ok().flatten());
        let names: BTreeSet<_> =
            cronjobs.filter_map(|decoded| decoded.cronjob.subscription().receivers.clone()).flatten().collect();
        config.receivers =
            names.iter().map(|name| ReceiverConfig::new(&**name, ReceiverType::CloudEvents, "")).collect();
    }
    config
}

pub(super) fn notifier(config: &NotificationConfig, timeline: Timeline, clock: Clock, seed: u64) -> Notifier {
    Notifier::with_transport(config, clock.clone(), seed, Arc::new(Printer { timeline, clock }))
}

/// A transport that prints each request and responds with HTTP 200.
struct Printer {
    timeline: Timeline,
    clock: Clock,
}

impl Transport for Printer {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, DeliveryError>> {
        let message = format!("{} {}", request.suffix, request.body);
        self.timeline.on_message(&request.receiver, self.clock.wall(), message.trim());
        Box::pin(ready(Ok(Response::new(200, ""))))
    }
}
