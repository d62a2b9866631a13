//! The metrics registry, and its encoding as OpenMetrics or as Prometheus text.

use std::fmt;
use std::sync::Arc;

use parking_lot::RwLock;
use prometheus_client::encoding::{prometheus_text, text};
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry as PrometheusRegistry;

use super::process::Process;
use crate::clock::Clock;

/// The `Content-Type` of OpenMetrics 1.0. Prometheus 3 rejects a response that does not name its format.
const OPENMETRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// An exposition format for metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposition {
    /// OpenMetrics 1.0, which Prometheus prefers.
    OpenMetrics,
    /// Prometheus text 0.0.4, for people and for clients that do not request OpenMetrics.
    PrometheusText,
}

impl Exposition {
    /// Chooses the format for a request with this `Accept` header.
    pub fn for_accept(accept: Option<&str>) -> Self {
        match accept {
            Some(accept) if accept.contains("application/openmetrics-text") => Self::OpenMetrics,
            _ => Self::PrometheusText,
        }
    }

    /// The `Content-Type` of a response in this format.
    pub fn content_type(self) -> &'static str {
        match self {
            Self::OpenMetrics => OPENMETRICS,
            Self::PrometheusText => prometheus_text::CONTENT_TYPE,
        }
    }
}

/// All metrics of one process. Cheap to clone; clones share the metrics.
#[derive(Clone, Debug, Default)]
pub struct Registry {
    metrics: Arc<RwLock<PrometheusRegistry>>,
}

impl Registry {
    /// Creates an empty registry.
    pub fn new() -> Self {
        Self::default()
    }

    /// Calls `register` with the underlying registry, so that it can add metrics. Register counters without the suffix
    /// `_total`, which the encoder appends.
    pub fn register<T>(&self, register: impl FnOnce(&mut PrometheusRegistry) -> T) -> T {
        register(&mut self.metrics.write())
    }

    /// Adds `cronjob_controller_build_info{version, tzdb}` and the `process_*` metrics; `clock` gives the start time.
    pub fn register_process(&self, clock: &Clock, tzdb: &'static str) {
        let build = Info::new([("version", env!("CARGO_PKG_VERSION")), ("tzdb", tzdb)]);
        self.register(|metrics| {
            metrics.register("cronjob_controller_build", "Version of the binary and of its time zone data", build);
            metrics.register_collector(Box::new(Process::started_at(clock.wall())));
        });
    }

    /// Encodes all metrics in the format `form`.
    ///
    /// # Errors
    /// A metric failed to encode itself.
    pub fn encode(&self, form: Exposition) -> Result<String, fmt::Error> {
        let metrics = self.metrics.read();
        let mut out = String::new();
        match form {
            Exposition::OpenMetrics => text::encode(&mut out, &metrics)?,
            Exposition::PrometheusText => prometheus_text::encode(&mut out, &metrics)?,
        }
        Ok(out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use prometheus_client::metrics::counter::Counter;

    fn registry_with_a_counter() -> Registry {
        let registry = Registry::new();
        let counter: Counter = Counter::default();
        counter.inc();
        registry.register(|metrics| metrics.register("things", "Things seen", counter));
        registry
    }

    #[test]
    fn openmetrics_ends_with_its_marker_and_names_the_family_without_suffix() {
        let text = registry_with_a_counter().encode(Exposition::OpenMetrics).unwrap();
        assert_eq!(text, "# HELP things Things seen.\n# TYPE things counter\nthings_total 1\n# EOF\n");
    }

    #[test]
    fn prometheus_text_names_the_family_as_the_sample() {
        let text = registry_with_a_counter().encode(Exposition::PrometheusText).unwrap();
        assert_eq!(text, "# HELP things_total Things seen.\n# TYPE things_total counter\nthings_total 1\n");
    }

    #[test]
    fn the_format_follows_the_accept_header() {
        let prometheus_3 = "application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.6,text/plain;version=0.0.4;q=0.3,*/*;q=0.1";
        assert_eq!(Exposition::for_accept(Some(prometheus_3)), Exposition::OpenMetrics);
        assert_eq!(Exposition::for_accept(Some("*/*")), Exposition::PrometheusText);
        assert_eq!(Exposition::for_accept(None), Exposition::PrometheusText);
    }

    #[tokio::test]
    async fn the_process_exports_its_version_and_start_time() {
        let registry = Registry::new();
        registry.register_process(&Clock::system(), "2025b");
        let text = registry.encode(Exposition::PrometheusText).unwrap();
        let build =
            format!("cronjob_controller_build_info{{version=\"{}\",tzdb=\"2025b\"}} 1\n", env!("CARGO_PKG_VERSION"));
        assert!(text.contains(&build), "{text}");
        assert!(text.contains("\nprocess_start_time_seconds "), "{text}");
    }
}
