//! Two worlds that differ only in what this controller observes, reports or replaces, and that must agree.
//!
//! They run against the real kube-controller-manager, and the first also against Volcano's. `.ci/run controlplane twins`
//! runs them. `CRONJOB_TWINS_SEED` chooses the script; without it they are skipped, because they need idle cores.

mod adopted;
mod conflicts;
mod kind;
mod midnight;
mod observed;
mod pods;
mod queues;
mod scheduler;
mod script;
mod servers;
mod world;

use crate::support::skip::skip;
use crate::support::turns::{self, Load};

/// The limits of the built-in controllers would make one twin wait for the other.
const UNTHROTTLED: [&str; 3] = ["--kube-api-qps=500", "--kube-api-burst=1000", "--concurrent-cron-job-syncs=20"];

/// The seed of the script, or `None` after `test` has reported that it is skipped.
fn seed(test: &str) -> Option<u64> {
    let Ok(seed) = std::env::var("CRONJOB_TWINS_SEED") else {
        skip(test, "no CRONJOB_TWINS_SEED: run `.ci/run controlplane twins`");
        return None;
    };
    turns::take(Load::Timed);
    Some(seed.parse().expect("CRONJOB_TWINS_SEED is a number"))
}
