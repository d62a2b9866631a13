//! The default controllers, as the tests of this binary run them.

use cronjob_controller::clock::Clock;
use cronjob_controller::cluster::{ApiClientOptions, Clients};
use cronjob_controller::controllers::{Manager, Options, Registration, Setup};
use cronjob_controller::telemetry::{Health, Registry};

pub(crate) const START: &str = "2026-03-01T10:00:30Z";

pub(crate) fn manager(client: kube::Client, clock: Clock) -> Manager {
    let setup = Setup {
        clients: Clients {
            requests: client.clone(),
            watches: client.clone(),
            leases: client,
            host: "in-process".into(),
        },
        client_options: ApiClientOptions::default(),
        clock,
        seed: 11,
        registry: Registry::new(),
        health: Health::default(),
        observer: None,
        election: None,
    };
    Manager::new(setup, Options::default(), &Registration::by_default())
}
