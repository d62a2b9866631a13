//! The watchdog, which tells the default receivers if the controller has no steady leader. It changes nothing.
//!
//! `lease` judges the reads of the Lease. [`check_once`] and [`watch`] are the two modes of the command `watchdog`.
//! In `deployment`, the leader watches the watchdog in turn.

mod deployment;
mod lease;
#[cfg(test)]
mod tests;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::{join, join3};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

pub(crate) use self::deployment::watch_deployment;
pub(crate) use self::lease::Finding;
use self::lease::{LeaseWatch, READ_EVERY};
use crate::client::LeaseState;
use crate::clock::Clock;
use crate::model::{ApiFailure, ObjectKey, timestamp};
use crate::notify::{Alarm, Notifier, Topic};

/// When a single check gives up if failed reads keep it from a finding.
const GIVE_UP_AFTER: Duration = Duration::from_secs(8 * 60);
/// When the continuous watchdog reports that they do.
const UNCHECKED_AFTER: Duration = Duration::from_secs(10 * 60);
/// How long a stopped watchdog waits for the end of an open alarm. The upgrade that repairs the controller often
/// replaces the watchdog too, and the new one knows of no alarm. It is below the Pod's grace period.
const LONGEST_SHUTDOWN: Duration = Duration::from_secs(110);
/// How long it then keeps sending the all-clear.
const ALL_CLEAR_WITHIN: Duration = Duration::from_secs(15);
/// Replicas that are stopped together with the watchdog may renew the Lease for this long while they finish requests.
const REPLICAS_STOP_WITHIN: Duration = Duration::from_secs(27);

/// The result of reading the Lease, which is `None` if it does not exist or has never been held.
type Read = Result<Option<LeaseState>, ApiFailure>;

/// Reads the Lease until there is a finding. Fails with the last error if the reads keep failing.
pub(crate) async fn check_once(clock: &Clock, read: impl AsyncFn() -> Read) -> Result<Finding, ApiFailure> {
    next_finding(&mut LeaseWatch::default(), clock, &read, GIVE_UP_AFTER).await
}

async fn next_finding(
    watch: &mut LeaseWatch,
    clock: &Clock,
    read: &impl AsyncFn() -> Read,
    patience: Duration,
) -> Result<Finding, ApiFailure> {
    let give_up_at = clock.mono() + patience;
    loop {
        match read().await {
            Ok(lease) => {
                if let Some(finding) = watch.on_read(lease, clock.mono()) {
                    return Ok(finding);
                }
            }
            Err(failure) if clock.mono() >= give_up_at => return Err(failure),
            Err(failure) => tracing::debug!(error = %failure, "cannot read the Lease"),
        }
        sleep(READ_EVERY).await;
    }
}

/// Watches the Lease `key` until `stop`, and keeps the default receivers informed.
pub(crate) async fn watch(
    clock: &Clock,
    key: &ObjectKey,
    read: impl AsyncFn() -> Read,
    notifier: &Notifier,
    stop: &CancellationToken,
) {
    let (down, unchecked) = (Alarm::new(Topic::ControllerDown), Alarm::new(Topic::ControllerUnchecked));
    let last_read_succeeded = AtomicBool::new(false);
    let read = async || {
        let result = read().await;
        last_read_succeeded.store(result.is_ok(), Ordering::Relaxed);
        result
    };
    let judge = async {
        let (mut watch, mut last_leader) = (LeaseWatch::default(), String::new());
        loop {
            let finding = next_finding(&mut watch, clock, &read, UNCHECKED_AFTER).await;
            if finding.is_ok() {
                unchecked.clear(&format!("It can read the Lease {key}."), clock.wall());
            }
            match finding {
                Ok(Finding::Leader(holder)) => {
                    down.clear("A replica has been the leader for a minute.", clock.wall());
                    if holder != last_leader {
                        tracing::info!(holder, "found a steady leader");
                        last_leader = holder;
                    }
                }
                Ok(Finding::Down(lease)) => down.raise(describe_outage(key, lease.as_ref()), clock.wall()),
                Err(failure) => {
                    let description = format!(
                        "For ten minutes or more it has not known whether adopted CronJobs run, because it cannot \
                         read the Lease {key}: {failure}"
                    );
                    unchecked.raise(description, clock.wall());
                }
            }
            sleep(READ_EVERY).await;
        }
    };
    let shut_down = async {
        stop.cancelled().await;
        let all_clear = async {
            while [&down, &unchecked].iter().any(|alarm| alarm.was_open_since(clock.wall() - ALL_CLEAR_WITHIN)) {
                sleep(READ_EVERY).await;
            }
        };
        let dispensable = timeout(LONGEST_SHUTDOWN, wait_until_dispensable(clock, &read));
        let (_, dispensable) = join(timeout(LONGEST_SHUTDOWN, all_clear), dispensable).await;
        dispensable.is_ok()
    };
    let is_dispensable = tokio::select! {
        biased;
        is_dispensable = shut_down => is_dispensable,
        ((), (), ()) = join3(judge, down.announce(notifier), unchecked.announce(notifier)) => true,
    };
    let mut topic = Topic::ControllerUnchecked;
    let circumstance = if down.is_open() {
        "It was stopped during an alarm, as by an upgrade or a rollback, so no all-clear will follow."
    } else if !is_dispensable {
        if last_read_succeeded.load(Ordering::Relaxed) {
            topic = Topic::ControllerDown;
        }
        "The watchdog was stopped while it could not confirm that the controller has a leader, as when all Deployments \
         of the namespace are scaled to zero. Adopted CronJobs may not run."
    } else {
        return;
    };
    let description =
        format!("{circumstance} `kubectl cron doctor --all-namespaces` shows whether the controller is running.");
    notifier.send_last_notice(topic, description, clock.wall()).await;
}

/// Returns once a stopped watchdog may exit silently: a leader has outlasted the stop, or the watchdog has lost its
/// permissions, as in an uninstall.
async fn wait_until_dispensable(clock: &Clock, read: &impl AsyncFn() -> Read) {
    let replicas_stopped_at = clock.mono() + REPLICAS_STOP_WITHIN;
    let mut last_renewal = None;
    loop {
        match read().await {
            Err(failure) if matches!(failure.code, 401 | 403) => return,
            Ok(Some(lease)) if clock.mono() >= replicas_stopped_at && !lease.holder.is_empty() => {
                if last_renewal.is_some_and(|renewed| renewed != lease.renewed) {
                    return;
                }
                last_renewal = Some(lease.renewed);
            }
            Ok(_) | Err(_) => {}
        }
        sleep(READ_EVERY).await;
    }
}

pub(crate) fn describe_outage(key: &ObjectKey, lease: Option<&LeaseState>) -> String {
    let state = match lease.map(LeaseState::last_renewal_by_controller) {
        Some(at) => format!("was last renewed at {}", timestamp(at)),
        None => "does not exist, or has never been held".to_owned(),
    };
    format!(
        "For three minutes or more no replica has stayed the leader, so adopted CronJobs may not run and no failure \
         is reported. The Lease {key} {state}."
    )
}
