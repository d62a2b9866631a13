//! Prometheus metrics of API requests, lanes, reflectors and the event recorder.
//!
//! The `rest_client_*` metrics have the same names and meanings as client-go's. The others are specific to this
//! controller.

use std::time::Duration;

use prometheus_client::encoding::{EncodeLabelSet, EncodeLabelValue};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use super::ticket::Lane;
use crate::waits::Stage;

/// client-go's buckets of request durations, in seconds.
const DURATION_BUCKETS_S: [f64; 12] = [0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0, 60.0];

/// A wait in a queue can be much longer than a request.
const WAIT_BUCKETS_S: [f64; 10] = [0.01, 0.1, 0.5, 1.0, 2.5, 10.0, 30.0, 60.0, 180.0, 600.0];

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StageLabels {
    stage: &'static str,
}

/// The labels of the request and retry counters.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct ResponseLabels {
    /// The HTTP status code, or `<error>` if no response arrived.
    code: String,
    method: String,
    host: String,
}

/// The labels of the latency histogram.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct LatencyLabels {
    verb: String,
    host: String,
}

/// Labels of a lane's gauges.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct LaneLabels {
    lane: &'static str,
}

/// The metrics of API requests. `default()` does not register them. Clones share their values.
#[derive(Clone, Debug)]
pub struct RequestMetrics {
    requests: Family<ResponseLabels, Counter>,
    durations: Family<LatencyLabels, Histogram, fn() -> Histogram>,
    retries: Family<ResponseLabels, Counter>,
    waits: Family<StageLabels, Histogram, fn() -> Histogram>,
    pub(crate) lanes: LaneMetrics,
}

impl Default for RequestMetrics {
    fn default() -> Self {
        Self {
            requests: Family::default(),
            durations: Family::new_with_constructor(|| Histogram::new(DURATION_BUCKETS_S)),
            retries: Family::default(),
            waits: Family::new_with_constructor(|| Histogram::new(WAIT_BUCKETS_S)),
            lanes: LaneMetrics::default(),
        }
    }
}

impl RequestMetrics {
    /// For an additional client: shares the request metrics, but has its own lane gauges, which are not exported.
    pub(crate) fn without_lanes(&self) -> Self {
        Self { lanes: LaneMetrics::default(), ..self.clone() }
    }

    /// Creates the metrics and adds them to `registry`.
    pub fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register(
            "rest_client_requests",
            "Number of HTTP requests, partitioned by status code, method, and host",
            metrics.requests.clone(),
        );
        registry.register(
            "rest_client_request_duration_seconds",
            "Request latency in seconds, by verb and host",
            metrics.durations.clone(),
        );
        registry.register(
            "rest_client_request_retries",
            "Number of request retries, by the status code that led to them, method, and host",
            metrics.retries.clone(),
        );
        registry.register(
            "api_request_wait_seconds",
            "How long requests other than events waited, by stage",
            metrics.waits.clone(),
        );
        for stage in Stage::ALL {
            drop(metrics.waits.get_or_create(&StageLabels { stage: stage.as_str() }));
        }
        metrics.lanes.register(registry);
        metrics
    }

    /// Records one attempt. A `code` of 0 means that no response arrived.
    pub(crate) fn on_attempt(&self, code: u16, method: &http::Method, host: &str, took: Duration) {
        self.requests.get_or_create(&response_labels(code, method, host)).inc();
        let labels = LatencyLabels { verb: method.to_string(), host: host.to_owned() };
        self.durations.get_or_create(&labels).observe(took.as_secs_f64());
    }

    pub(super) fn on_wait(&self, stage: Stage, waited: Duration) {
        self.waits.get_or_create(&StageLabels { stage: stage.as_str() }).observe(waited.as_secs_f64());
    }

    /// Records a retry after a response with status `code`.
    pub(crate) fn on_retry(&self, code: u16, method: &http::Method, host: &str) {
        self.retries.get_or_create(&response_labels(code, method, host)).inc();
    }

    #[cfg(test)]
    pub(crate) fn retries(&self, code: u16, method: &http::Method) -> u64 {
        self.retries.get_or_create(&response_labels(code, method, "")).get()
    }
}

fn response_labels(code: u16, method: &http::Method, host: &str) -> ResponseLabels {
    let code = if code == 0 { "<error>".to_owned() } else { code.to_string() };
    ResponseLabels { code, method: method.to_string(), host: host.to_owned() }
}

/// Gauges of the lanes.
#[derive(Clone, Debug, Default)]
pub(crate) struct LaneMetrics {
    in_flight: Family<LaneLabels, Gauge>,
    queued: Family<LaneLabels, Gauge>,
    /// The current limit on requests in flight.
    pub(crate) limit: Gauge,
}

impl LaneMetrics {
    fn register(&self, registry: &mut Registry) {
        registry.register(
            "api_requests_in_flight",
            "Requests that are in flight or wait for --kube-api-qps, by lane",
            self.in_flight.clone(),
        );
        registry.register("api_requests_queued", "Queued requests, by lane", self.queued.clone());
        registry.register("api_requests_limit", "Current limit on requests in flight", self.limit.clone());
    }

    pub(crate) fn in_flight(&self, lane: Lane) -> Gauge {
        self.in_flight.get_or_create_owned(&LaneLabels { lane: lane.as_str() })
    }

    pub(crate) fn queued(&self, lane: Lane) -> Gauge {
        self.queued.get_or_create_owned(&LaneLabels { lane: lane.as_str() })
    }
}

/// Labels of a reflector's metrics.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct ResourceLabels {
    resource: String,
}

/// Why a list or watch ended other than by its regular timeout. The variants are the values of the `reason` label.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelValue)]
#[expect(non_camel_case_types, reason = "the names are the label's values")]
pub(crate) enum Interruption {
    /// The API server does not serve the resource (404).
    absent,
    /// The `resourceVersion` or the continue token is too old (410).
    expired,
    /// Streaming lists do not work with this API server.
    no_streaming,
    /// The response was unusable, so a relist is needed.
    invalid,
    /// The connection failed, or the API server returned an error that needs no relist.
    connection,
    /// The API server responded with 429.
    throttled,
    /// The watch delivered nothing, but a later list showed that objects had changed.
    silent,
}

impl Interruption {
    const ALL: [Self; 7] = [
        Self::absent,
        Self::expired,
        Self::no_streaming,
        Self::invalid,
        Self::connection,
        Self::throttled,
        Self::silent,
    ];
}

/// The labels of the counter of interruptions.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct InterruptionLabels {
    resource: String,
    reason: Interruption,
}

/// The metrics of all reflectors of a process. `default()` does not register them. Clones share their values.
#[derive(Clone, Debug, Default)]
pub struct ReflectorMetrics {
    lists: Family<ResourceLabels, Counter>,
    interruptions: Family<InterruptionLabels, Counter>,
    undecodable: Family<ResourceLabels, Counter>,
    unreadable: Family<ResourceLabels, Gauge>,
    objects: Family<ResourceLabels, Gauge>,
    /// Lists and watches are also counted in these metrics, as requests to `host`.
    requests: RequestMetrics,
    host: String,
}

impl ReflectorMetrics {
    /// Creates the metrics and adds them to `registry`.
    pub fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register("reflector_lists", "Full lists started, by resource", metrics.lists.clone());
        registry.register(
            "reflector_interruptions",
            "Lists and watches that were interrupted, by resource and reason",
            metrics.interruptions.clone(),
        );
        registry.register(
            "reflector_undecodable_objects",
            "Failures to decode an object, by resource",
            metrics.undecodable.clone(),
        );
        registry.register(
            "reflector_unreadable_objects",
            "Objects missing from the cache because they cannot be decoded, by resource",
            metrics.unreadable.clone(),
        );
        registry.register("reflector_objects", "Objects in the cache, by resource", metrics.objects.clone());
        metrics
    }

    /// Returns a copy that also counts lists and watches in `requests`, as requests to `host`.
    pub(crate) fn with_request_metrics(&self, requests: &RequestMetrics, host: &str) -> Self {
        Self { requests: requests.clone(), host: host.to_owned(), ..self.clone() }
    }

    /// The metrics of one reflector. This creates its counters at zero, so that `increase()` sees their first
    /// increment.
    pub(crate) fn for_resource(&self, resource: &str) -> ResourceMetrics {
        let labels = ResourceLabels { resource: resource.to_owned() };
        for reason in Interruption::ALL {
            drop(self.interruptions.get_or_create(&InterruptionLabels { resource: resource.to_owned(), reason }));
        }
        ResourceMetrics {
            lists: self.lists.get_or_create_owned(&labels),
            undecodable: self.undecodable.get_or_create_owned(&labels),
            unreadable: self.unreadable.get_or_create_owned(&labels),
            objects: self.objects.get_or_create_owned(&labels),
            interruptions: self.interruptions.clone(),
            requests: self.requests.clone(),
            host: self.host.clone(),
            resource: labels.resource,
        }
    }
}

/// The metrics of one reflector.
#[derive(Clone, Debug)]
pub(crate) struct ResourceMetrics {
    resource: String,
    interruptions: Family<InterruptionLabels, Counter>,
    requests: RequestMetrics,
    host: String,
    pub(crate) lists: Counter,
    /// How often an object failed to decode.
    pub(crate) undecodable: Counter,
    /// The number of existing objects that cannot be decoded.
    pub(crate) unreadable: Gauge,
    pub(crate) objects: Gauge,
}

impl ResourceMetrics {
    /// Records a list or watch request, like [`RequestMetrics::on_attempt`].
    pub(crate) fn on_attempt(&self, code: u16, took: Duration) {
        self.requests.on_attempt(code, &http::Method::GET, &self.host, took);
    }

    pub(crate) fn on_interruption(&self, reason: Interruption) {
        self.interruptions.get_or_create(&InterruptionLabels { resource: self.resource.clone(), reason }).inc();
    }

    #[cfg(test)]
    pub(crate) fn attempts(&self, code: u16) -> u64 {
        self.requests.requests.get_or_create(&response_labels(code, &http::Method::GET, &self.host)).get()
    }

    #[cfg(test)]
    pub(crate) fn interruptions(&self) -> u64 {
        let labels = |reason| InterruptionLabels { resource: self.resource.clone(), reason };
        Interruption::ALL.into_iter().map(|reason| self.interruptions.get_or_create(&labels(reason)).get()).sum()
    }
}

/// The metrics of the event recorder. `default()` does not register them. Clones share their values.
#[derive(Clone, Debug, Default)]
pub struct EventMetrics {
    pub(crate) recorded: Counter,
    pub(crate) dropped_full: Counter,
    pub(crate) dropped_spam: Counter,
    pub(crate) dropped_budget: Counter,
    pub(crate) failed: Counter,
}

impl EventMetrics {
    /// Creates the metrics and adds them to `registry`.
    pub fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register("events_recorded", "Events submitted to the recorder", metrics.recorded.clone());
        registry.register(
            "events_dropped_queue_full",
            "Events dropped because the queue was full, or after ten minutes in it",
            metrics.dropped_full.clone(),
        );
        registry.register("events_dropped_spam", "Events dropped by the spam filter", metrics.dropped_spam.clone());
        registry.register(
            "events_dropped_budget",
            "Normal events dropped because their budget was used up",
            metrics.dropped_budget.clone(),
        );
        registry.register(
            "events_failed",
            "Events that could not be written to the API server",
            metrics.failed.clone(),
        );
        metrics
    }
}
