//! Finds the leader election Lease of this project's controller, and reads from it whether there is a leader.

use chrono::TimeDelta;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::api::ListParams;

use super::{Client, CommandScope, collection};
use crate::model::{ApiFailure, ObjectKey, WallTime};
use crate::util::percent;

/// The controller's name in `metadata.managedFields`. The API server derives it from the controller's User-Agent.
pub(crate) const FIELD_MANAGER: &str = "cronjob-controller";
/// The Lease of the shipped manifests, as `NAMESPACE/NAME`.
pub(crate) const DEFAULT_LEASE: &str = "cronjob-controller-system/cronjob-controller";
/// The suffix of the `holderIdentity` of a replica that runs with `--cronjob-controller=none`, and so starts no runs.
/// An annotation on the Lease could become stale, whereas every next holder replaces the identity, whatever its
/// version.
pub(crate) const OBSERVER_SUFFIX: &str = "_observer";
/// The suffix of the `holderIdentity` of `release --hand-back-jobs`. It ends like that of an observer, so that the
/// commands of releases up to 0.5.0 do not take it for a leader.
pub(crate) const HAND_BACK_SUFFIX: &str = "_hand-back_observer";

/// How far the caller's clock may be ahead of the leader's.
const CLOCK_SKEW: TimeDelta = TimeDelta::seconds(30);
/// The maximum number of namespaces to search one by one if the user may not list Leases cluster-wide.
const MAX_NAMESPACES: usize = 8;

/// The state of the controller's Lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Leader {
    /// The replica with this `holderIdentity` is the leader, in a term that began at `since`.
    Elected { holder: String, since: WallTime },
    /// The holder only observes, so adopted CronJobs have had no controller since it acquired the Lease.
    Observer { holder: String, since: WallTime },
    /// The Lease was released or has expired, or `release --hand-back-jobs` holds it.
    Absent { since: WallTime },
    /// No Lease was found. The controller is not installed, or runs without leader election.
    NoLease,
}

/// The fields of a Lease that has been held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LeaseState {
    /// Empty if the Lease was released.
    pub(crate) holder: String,
    pub(crate) acquired: WallTime,
    pub(crate) renewed: WallTime,
    pub(crate) duration: TimeDelta,
}

impl LeaseState {
    pub(crate) fn of(lease: &Lease) -> Option<Self> {
        let spec = lease.spec.as_ref()?;
        let wall = |MicroTime(at): &MicroTime| WallTime::from_timestamp(at.as_second(), 0);
        let renewed = wall(spec.renew_time.as_ref()?)?;
        Some(Self {
            holder: spec.holder_identity.clone().unwrap_or_default(),
            acquired: spec.acquire_time.as_ref().and_then(wall).unwrap_or(renewed),
            renewed,
            duration: TimeDelta::seconds(spec.lease_duration_seconds.unwrap_or(0).into()),
        })
    }

    pub(crate) fn is_held_for_hand_back(&self) -> bool {
        self.holder.ends_with(HAND_BACK_SUFFIX)
    }

    /// The last renewal by a controller. `release --hand-back-jobs` keeps that time in `acquireTime`.
    pub(crate) fn last_renewal_by_controller(&self) -> WallTime {
        if self.is_held_for_hand_back() { self.acquired } else { self.renewed }
    }
}

impl Leader {
    pub(crate) fn of(lease: &Lease, now: WallTime) -> Self {
        let Some(state) = LeaseState::of(lease) else { return Self::NoLease };
        let has_expired = now - state.renewed > state.duration + CLOCK_SKEW;
        if state.holder.is_empty() || has_expired || state.is_held_for_hand_back() {
            Self::Absent { since: state.last_renewal_by_controller() }
        } else if state.holder.ends_with(OBSERVER_SUFFIX) {
            Self::Observer { holder: state.holder, since: state.acquired }
        } else {
            Self::Elected { holder: state.holder, since: state.acquired }
        }
    }

    /// The time since which no controller has run the adopted CronJobs, if the Lease shows such an outage.
    pub(crate) fn absent_since(&self) -> Option<WallTime> {
        if let Self::Absent { since } | Self::Observer { since, .. } = self { Some(*since) } else { None }
    }

    pub(crate) fn is_elected(&self) -> bool {
        matches!(self, Self::Elected { .. })
    }
}

pub(crate) fn lease_path(lease: &ObjectKey) -> String {
    format!("{}/{}", collection::<Lease>(Some(&lease.namespace)), percent::encode(&lease.name))
}

/// Returns `None` if the Lease does not exist.
pub(crate) async fn read_lease(client: &Client, lease: &ObjectKey) -> Result<Option<Lease>, ApiFailure> {
    let Some(lease) = client.find(&lease_path(lease)).await? else { return Ok(None) };
    serde_json::from_value(lease).map_err(|error| ApiFailure::unreadable(error.to_string()))
}

pub(crate) async fn read_leader(client: &Client, lease: &ObjectKey, now: WallTime) -> Result<Leader, ApiFailure> {
    Ok(read_lease(client, lease).await?.map_or(Leader::NoLease, |lease| Leader::of(&lease, now)))
}

/// Reads `lease` if it is given. Otherwise it tries the default Lease, and then searches the cluster, or failing that
/// the namespaces of `scope`, for Leases that the controller has written.
///
/// A Lease does not say which CronJobs its holder runs, so any leader counts. Fails if the default Lease cannot be read
/// and the search finds no other.
pub(crate) async fn find_leader(
    client: &Client,
    scope: &CommandScope,
    lease: Option<&ObjectKey>,
    now: WallTime,
) -> Result<Leader, ApiFailure> {
    if let Some(lease) = lease {
        return read_leader(client, lease, now).await;
    }
    let (namespace, name) = DEFAULT_LEASE.split_once('/').unwrap_or_default();
    let default = read_leader(client, &ObjectKey::new(namespace, name), now).await;
    if default.as_ref().is_ok_and(Leader::is_elected) {
        return default;
    }
    let mut leases = Vec::new();
    match list_leases(client, None).await {
        Ok(all) => leases = all,
        Err(_) => {
            for namespace in scope.namespaces.iter().flatten().take(MAX_NAMESPACES) {
                leases.extend(list_leases(client, Some(namespace)).await.unwrap_or_default());
            }
        }
    }
    let leaders = leases.iter().map(|lease| Leader::of(lease, now)).chain(default.clone());
    leaders.max_by_key(|leader| (leader.is_elected(), leader.absent_since())).map_or(default, Ok)
}

/// The Leases that the controller has written, in one namespace or in all.
pub(crate) async fn list_leases(client: &Client, namespace: Option<&str>) -> Result<Vec<Lease>, ApiFailure> {
    let selectors = ListParams::default().fields("metadata.namespace!=kube-node-lease");
    let is_ours = |lease: &Lease| {
        lease.metadata.managed_fields.iter().flatten().any(|entry| entry.manager.as_deref() == Some(FIELD_MANAGER))
    };
    let mut leases = Vec::new();
    let visit = |text: &str| leases.extend(serde_json::from_str(text).ok().filter(is_ours));
    client.list_text(&collection::<Lease>(namespace), &selectors, visit).await?;
    Ok(leases)
}
