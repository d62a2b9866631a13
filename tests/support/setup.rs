//! The `Setup` from which tests and benchmarks build controllers in their own process.

use cronjob_controller::clock::Clock;
use cronjob_controller::cluster::{ApiClientOptions, Clients};
use cronjob_controller::controllers::Setup;
use cronjob_controller::telemetry::{Probes, Registry};

/// A setup that sends all requests through `client`, with the default limits. It has new metrics and health checks, and
/// neither an observer nor leader election. The caller assigns the fields that it needs to be different.
pub(crate) fn default_setup(client: kube::Client, clock: Clock, seed: u64) -> Setup {
    Setup {
        clients: Clients::in_process(client, "sandbox".into()),
        client_options: ApiClientOptions::default(),
        clock,
        seed,
        registry: Registry::new(),
        health: Probes::default(),
        observer: None,
        election: None,
    }
}
