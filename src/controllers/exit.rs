//! Lets an observer announce its pending lapses before it exits, unless another replica takes over.

use std::sync::Arc;
use std::time::Duration;

use super::controller::Instances;
use crate::cluster::Elector;
use crate::notify::Notifier;

/// How long a replica on standby gets to acquire the released Lease.
const SUCCESSOR_WITHIN: Duration = Duration::from_secs(3);

/// Call it once the reconciles have ended and the Lease is released.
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
