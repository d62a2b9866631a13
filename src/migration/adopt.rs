//! `adopt`: marks CronJobs for this controller.

use anyhow::{bail, ensure};
use futures::{StreamExt, stream};
use serde_json::Value;

use super::objects::CronJobEntry;
use super::{CONCURRENCY, Client, DryRun, Installation, Report, Scope, Selection};
use crate::api::wire;
use crate::model::Adoption;

/// Adopts the selected CronJobs. If `installation` is given, it must have a leader.
pub(crate) async fn adopt(
    client: &Client,
    scope: &Scope,
    selection: &Selection,
    installation: Option<&Installation>,
    report: &dyn Report,
) -> anyhow::Result<()> {
    let entries = candidates(client, scope, selection, report).await?;
    if let Some(installation) = installation.filter(|_| client.dry_run == DryRun::None) {
        match installation.leader(client).await {
            Ok(Some(_)) => {}
            Ok(None) => bail!(
                "no controller holds the Lease {}, so adopted CronJobs would not run; install the controller, name \
                 its Lease with --lease, or pass --force",
                installation.lease
            ),
            Err(failure) => report.warning(format!("cannot check that the controller is running: {failure}")),
        }
    }
    let total = entries.len();
    let results = stream::iter(entries).map(|mut entry| async { (mark(client, &mut entry).await, entry) });
    let mut results = results.buffered(CONCURRENCY).zip(stream::iter(1..));
    while let Some(((result, entry), count)) = results.next().await {
        match result {
            Ok(true) => report.info(format!("[{count}/{total}] {entry} adopted{}", client.suffix())),
            Ok(false) => report.info(format!("[{count}/{total}] {entry} unchanged")),
            Err(error) => report.error(format!("{entry}: {error:#}")),
        }
    }
    Ok(())
}

/// The same change as kustomize patches. CronJobs that are adopted already are included.
pub(crate) async fn adoption_patches(
    client: &Client,
    scope: &Scope,
    selection: &Selection,
    report: &dyn Report,
) -> anyhow::Result<Vec<Value>> {
    let patch = |entry: &CronJobEntry| {
        let mut patch = entry.marks.adopted().map_err(|error| report.error(format!("{entry}: {error}"))).ok()?.patch();
        patch["apiVersion"] = wire(entry.flavor).api_version.into();
        patch["kind"] = "CronJob".into();
        let metadata = patch["metadata"].as_object_mut()?;
        metadata.retain(|_, map| map.as_object().is_some_and(|map| !map.values().all(Value::is_null)));
        metadata.insert("name".to_owned(), (*entry.cronjob.key.name).into());
        metadata.insert("namespace".to_owned(), (*entry.cronjob.key.namespace).into());
        Some(patch)
    };
    Ok(candidates(client, scope, selection, report).await?.iter().filter_map(patch).collect())
}

async fn candidates(
    client: &Client,
    scope: &Scope,
    selection: &Selection,
    report: &dyn Report,
) -> anyhow::Result<Vec<CronJobEntry>> {
    let mut entries = scope.cronjobs(client, selection, report).await?;
    if !matches!(selection, Selection::Names(_)) {
        if entries.is_empty() {
            report.warning("no CronJobs found".to_owned());
        }
        entries.retain(|entry| {
            let Some(reason) = entry.marks.exclusion() else { return true };
            report.warning(format!("{entry} skipped: {reason}; to adopt it, name it"));
            false
        });
    }
    Ok(entries)
}

async fn mark(client: &Client, entry: &mut CronJobEntry) -> anyhow::Result<bool> {
    let changed = entry.update(client, "", |entry| Ok(entry.patch_to(&entry.marks.adopted()?))).await?;
    ensure!(
        client.dry_run == DryRun::Client || entry.marks.adoption() == Adoption::Marked,
        "an admission policy or webhook changed the label or spec.startingDeadlineSeconds"
    );
    Ok(changed)
}
