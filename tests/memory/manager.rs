//! The default controllers, as the tests of this binary run them.

use cronjob_controller::clock::Clock;
use cronjob_controller::controllers::{Manager, Options, Registration};

use crate::setup::default_setup;

pub(crate) const START: &str = "2026-03-01T10:00:30Z";

pub(crate) fn manager(client: kube::Client, clock: Clock) -> Manager {
    let setup = default_setup(client, clock, 11);
    Manager::new(setup, Options::default(), &Registration::by_default())
}
