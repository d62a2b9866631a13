//! Holds the controller's Lease during `release --hand-back-jobs`, so that no replica becomes the leader while Jobs are
//! missing.

use std::time::Duration;

use anyhow::{Context, bail};
use k8s_openapi::api::coordination::v1::Lease;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::{Client, CommandReporter, CommandScope, DryRun, Installation};
use crate::client::{HAND_BACK_SUFFIX, Leader, LeaseState, collection, find_leader, lease_path, read_lease};
use crate::model::{ApiFailure, WallTime, micro_timestamp};

const LEASE_DURATION_S: u32 = 15;
const RENEW_EVERY: Duration = Duration::from_secs(2);
/// Another hand-back that has not renewed the Lease for this long was interrupted.
const INTERRUPTED_AFTER: Duration = Duration::from_secs(6);

pub(super) struct LeaseHold<'a> {
    client: &'a Client,
    installation: &'a Installation,
    identity: String,
    /// When a controller last renewed the Lease. The next leader reports the runs that were missed since.
    vacant_since: WallTime,
    /// Whether the Lease did not exist before.
    is_created: bool,
    /// Keeps two renewals from conflicting with each other.
    renewing: Mutex<()>,
}

impl<'a> LeaseHold<'a> {
    /// Acquires the Lease, and fails if the controller has a leader. Returns `None` in a dry run, if the installation's
    /// namespace is gone, and if the user may not write the Lease.
    pub(super) async fn acquire(
        client: &'a Client,
        scope: &CommandScope,
        installation: &'a Installation,
        identity: &str,
        report: &dyn CommandReporter,
    ) -> anyhow::Result<Option<Self>> {
        let lease = read_without_hand_back(client, installation).await?;
        let now = installation.clock.wall();
        let leader = match lease.as_ref().map_or(Leader::NoLease, |lease| Leader::of(lease, now)) {
            Leader::NoLease => find_leader(client, scope, None, now).await.unwrap_or(Leader::NoLease),
            leader => leader,
        };
        if let Leader::Elected { holder, .. } = leader {
            bail!(
                "--hand-back-jobs needs the controller to be down, but {holder} holds its Lease. Let it finish the \
                 Jobs with --wait, or scale it to 0. If its Job controller is off, turn that on instead, with the chart's \
                 rbac.jobs=true. Nothing was changed"
            );
        }
        if client.dry_run != DryRun::None {
            return Ok(None);
        }
        let state = lease.as_ref().and_then(LeaseState::of);
        let hold = Self {
            client,
            installation,
            identity: format!("{identity}{HAND_BACK_SUFFIX}"),
            vacant_since: state.map_or(now, |state| state.last_renewal_by_controller()),
            is_created: lease.is_none(),
            renewing: Mutex::default(),
        };
        match hold.claim(lease).await {
            Ok(()) => Ok(Some(hold)),
            Err(failure) if failure.is_not_found() || failure.namespace_terminating => Ok(None),
            Err(failure) if failure.code == 403 => {
                report.warning(format!("keep the controller down until this command has ended: {failure}"));
                Ok(None)
            }
            Err(failure) => bail!("cannot hold the Lease {}: {failure}. Nothing was changed", installation.lease),
        }
    }

    async fn claim(&self, lease: Option<Lease>) -> Result<(), ApiFailure> {
        let key = &self.installation.lease;
        let transitions = lease.as_ref().and_then(|lease| lease.spec.as_ref()?.lease_transitions);
        let spec = json!({
            "holderIdentity": self.identity,
            "leaseDurationSeconds": LEASE_DURATION_S,
            "acquireTime": micro_timestamp(self.vacant_since),
            "renewTime": micro_timestamp(self.installation.clock.wall()),
            "leaseTransitions": transitions.map_or(0, |count| count.saturating_add(1)),
        });
        if let Some(lease) = lease {
            return self.write(&lease, spec).await;
        }
        let metadata = json!({"name": key.name});
        let lease =
            json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec});
        self.client.create(&collection::<Lease>(Some(&key.namespace)), lease.to_string().into_bytes()).await.map(drop)
    }

    /// Sets the `fields` in the spec of `lease`, unless it has changed since it was read.
    async fn write(&self, lease: &Lease, fields: Value) -> Result<(), ApiFailure> {
        let mut lease = json!(lease);
        for (name, value) in fields.as_object().into_iter().flatten() {
            lease["spec"][name] = value.clone();
        }
        self.client.replace(&lease_path(&self.installation.lease), lease.to_string().into_bytes()).await.map(drop)
    }

    /// Reads the Lease, and fails unless this command still holds it.
    async fn read_own(&self) -> anyhow::Result<Lease> {
        let lease = read_lease(self.client, &self.installation.lease).await?;
        let is_own = |lease: &Lease| LeaseState::of(lease).is_some_and(|state| state.holder == self.identity);
        lease.filter(is_own).context("it has expired, and a replica or another command has acquired it")
    }

    /// Renews the Lease. Success shows that no leader can be at work for the next seconds.
    pub(super) async fn renew(&self) -> anyhow::Result<()> {
        let _renewing = self.renewing.lock().await;
        let renewal = async {
            let lease = self.read_own().await?;
            anyhow::Ok(self.write(&lease, json!({"renewTime": micro_timestamp(self.installation.clock.wall())})).await?)
        };
        renewal.await.with_context(|| format!("cannot renew the Lease {}", self.installation.lease))
    }

    /// Renews the Lease until `work` has ended, and then gives it up.
    pub(super) async fn during<T>(&self, work: impl Future<Output = T>) -> T {
        let keep = async {
            loop {
                tokio::time::sleep(RENEW_EVERY).await;
                // The work renews it too before each step that needs it, and reports the error.
                let _reported_by_work = self.renew().await;
            }
        };
        let result = tokio::select! {
            biased;
            result = work => result,
            never = keep => never,
        };
        // A renewal that was in flight can make the first attempt conflict. If both fail, the Lease expires.
        if self.give_up().await.is_err() {
            let _expires = self.give_up().await;
        }
        result
    }

    /// Leaves the Lease as a leader does that has shut down when the outage began.
    async fn give_up(&self) -> anyhow::Result<()> {
        let lease = self.read_own().await?;
        if self.is_created {
            let uid = lease.metadata.uid.unwrap_or_default();
            self.client.delete(&lease_path(&self.installation.lease), &uid.as_str().into(), "Background").await?;
            return Ok(());
        }
        let released =
            json!({"holderIdentity": "", "leaseDurationSeconds": 1, "renewTime": micro_timestamp(self.vacant_since)});
        Ok(self.write(&lease, released).await?)
    }
}

/// Reads the Lease, and fails if another hand-back is at work.
async fn read_without_hand_back(client: &Client, installation: &Installation) -> anyhow::Result<Option<Lease>> {
    let read =
        async || read_lease(client, &installation.lease).await.context("cannot check that the controller is down");
    let hand_back = |lease: &Option<Lease>| LeaseState::of(lease.as_ref()?).filter(LeaseState::is_held_for_hand_back);
    let lease = read().await?;
    let Some(before) = hand_back(&lease) else { return Ok(lease) };
    tokio::time::sleep(INTERRUPTED_AFTER).await;
    let lease = read().await?;
    if let Some(after) = hand_back(&lease).filter(|after| *after != before) {
        bail!("another hand-back holds the Lease {} as {}. Nothing was changed", installation.lease, after.holder);
    }
    Ok(lease)
}
