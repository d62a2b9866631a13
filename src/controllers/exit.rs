//! The last messages of a process, about the CronJobs that it leaves without a controller.

use std::sync::Arc;
use std::time::Duration;

use super::controller::Instances;
use crate::cluster::Elector;
use crate::model::WallTime;
use crate::notify::{Notifier, Topic};

/// How long a replica on standby gets to acquire the released Lease.
const SUCCESSOR_WITHIN: Duration = Duration::from_secs(3);
/// A replica that is only replaced waits no longer than this to find that out.
const READ_WITHIN: Duration = Duration::from_secs(1);

/// Tells the default receivers of an uninstall that no hook has stopped, as during a rollback to the observer.
pub(super) async fn announce_uninstall(
    controllers: &[Arc<Instances>],
    elector: &Elector,
    notifier: &Notifier,
    now: WallTime,
) {
    if !notifier.has_receivers() {
        return;
    }
    let instances = controllers.iter().flat_map(|controller| &controller.all);
    let dependent: usize = instances.map(|instance| instance.dependent_cronjobs()).sum();
    if dependent == 0 || !elector.has_lost_access(READ_WITHIN).await {
        return;
    }
    let description = format!(
        "A replica has stopped and lost its permissions, as in an uninstall, so no further message may follow. \
         CronJobs that still need it: at least {dependent}. `kubectl cron doctor --all-namespaces` shows whether they \
         run, and how to release them."
    );
    notifier.send_last_notice(Topic::ControllerDown, description, now).await;
}

/// Lets an observer announce its pending lapses, unless another replica takes over. Call it once the reconciles have
/// ended and the Lease is released.
pub(super) async fn announce_lapses(controllers: &[Arc<Instances>], elector: Option<Elector>, notifier: &Notifier) {
    let instances = || controllers.iter().flat_map(|controller| &controller.all);
    if !instances().any(|instance| instance.has_lapses()) {
        return;
    }
    // A successor either announces them in time or, after an upgrade, repairs them.
    if let Some(elector) = elector {
        tokio::time::sleep(SUCCESSOR_WITHIN).await;
        if elector.has_successor().await {
            return;
        }
    }
    instances().for_each(|instance| instance.announce_lapses());
    notifier.drain().await;
}
