//! The metrics about the secure metrics port: access reviews and the TLS certificate.
//!
//! They are exported as zero even if that port is disabled, so that the set of metrics does not depend on flags.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::model::WallTime;

type Label = (&'static str, &'static str);

/// The metrics about the secure port. Cheap to clone; clones share the metrics.
#[derive(Clone, Debug)]
pub struct PortMetrics {
    reviews: Family<[Label; 2], Counter>,
    loads: Family<[Label; 1], Counter>,
    expiry_s: Gauge,
}

impl PortMetrics {
    /// Registers the metrics.
    pub fn register(registry: &mut Registry) -> Self {
        let metrics = Self { reviews: Family::default(), loads: Family::default(), expiry_s: Gauge::default() };
        for review in ["token", "access"] {
            for result in ["yes", "no", "error"] {
                let _at_zero = metrics.reviews.get_or_create(&[("review", review), ("result", result)]);
            }
        }
        for result in ["loaded", "broken"] {
            let _at_zero = metrics.loads.get_or_create(&[("result", result)]);
        }
        let all = metrics.clone();
        let help = "TokenReviews and SubjectAccessReviews for the metrics port, by result";
        registry.register("cronjob_controller_access_reviews", help, all.reviews);
        let help = "Certificate reloads of the metrics port, by result";
        registry.register("cronjob_controller_tls_certificate_loads", help, all.loads);
        let help = "Expiry of the metrics certificate in seconds since the Unix epoch; 0 without one";
        registry.register("cronjob_controller_tls_certificate_expiry_timestamp_seconds", help, all.expiry_s);
        metrics
    }

    /// Counts a TokenReview (`review` is `token`) or a SubjectAccessReview (`access`).
    pub(super) fn on_review(&self, review: &'static str, result: &'static str) {
        self.reviews.get_or_create(&[("review", review), ("result", result)]).inc();
    }

    /// Counts an attempt to load the certificate files. A successful load at startup is not counted.
    pub(super) fn on_load(&self, usable: bool) {
        self.loads.get_or_create(&[("result", if usable { "loaded" } else { "broken" })]).inc();
    }

    /// Sets the expiry time of the certificate in use.
    pub(super) fn on_expiry(&self, at: Option<WallTime>) {
        self.expiry_s.set(at.map_or(0, |at| at.timestamp()));
    }
}
