//! The other owners of a CronJob's adoption marks.

use anyhow::Context;
use futures::{StreamExt, stream};

use super::objects::CronJobEntry;
use super::{CONCURRENCY, Client, DryRun, Report};
use crate::client::{Field, Owners, Rival, is_readopted};

/// Warns of the clients that would undo the adoption of `entries`.
pub(super) async fn warn_of_rivals(
    client: &Client,
    entries: impl IntoIterator<Item = &CronJobEntry>,
    report: &dyn Report,
) {
    let warnings = stream::iter(entries).map(|entry| entry.adoption_warnings(client)).buffered(CONCURRENCY);
    warnings.concat().await.into_iter().for_each(|warning| report.warning(warning));
}

impl CronJobEntry {
    async fn adoption_warnings(&self, client: &Client) -> Vec<String> {
        let rivals = Owners(&self.object()).rivals(Field::DEADLINE, &0.into());
        if rivals.is_empty() || is_readopted(client, &self.path()).await {
            return Vec::new();
        }
        let warning = |rival: &Rival| {
            let remedy = match rival {
                Rival::Terraform => "Use a kubernetes_manifest resource with the fields that `adopt -o patch` prints",
                Rival::Operator(_) => "Set the fields that `adopt -o patch` prints through that owner",
                _ => "Add the fields that `adopt -o patch` prints to the manifest",
            };
            format!(
                "{self}: {}. {remedy}",
                rival.describe(Field::DEADLINE, "returns the CronJob to the built-in controller")
            )
        };
        rivals.iter().map(warning).collect()
    }

    /// Warnings about the clients that would undo the release. Call it while the CronJob is adopted.
    pub(super) fn release_warnings(&self) -> Vec<String> {
        let object = self.object();
        let is_adopter = |rival: &Rival| !matches!(rival, Rival::Terraform | Rival::Operator(_));
        let rivals = Owners(&object).rivals(Field::LABEL, &serde_json::Value::Null).into_iter().filter(is_adopter);
        let warning = |rival: Rival| {
            let manifest = match rival {
                Rival::Applier(manager) => format!("the manifest that {manager} applies"),
                Rival::Helm => "its chart".to_owned(),
                _ => "the last applied manifest".to_owned(),
            };
            format!(
                "{self}: remove the adoption marks from {manifest}. Otherwise the next apply adopts it again or, if it \
                 restores only the deadline of 0, stops its runs"
            )
        };
        rivals.map(warning).collect()
    }

    /// After an adoption, lets an applying manager change the marks without a conflict. The label and the deadline are
    /// kept until it applies both: pruning only the label would leave the CronJob without a controller.
    pub(super) async fn share_marks(&mut self, client: &Client) -> anyhow::Result<()> {
        let object = self.object();
        let owners = Owners(&object);
        if !owners.has_applier() {
            return Ok(());
        }
        let all = [Field::ANNOTATED_DEADLINE, Field::DEADLINE, Field::LABEL];
        let is_applied = owners.is_applied(Field::DEADLINE) && owners.is_applied(Field::LABEL);
        let is_safe = is_applied || is_readopted(client, &self.path()).await;
        self.give_back(client, if is_safe { &all } else { &all[..1] }).await
    }

    pub(super) async fn give_back(&mut self, client: &Client, fields: &[Field]) -> anyhow::Result<()> {
        let plan = |entry: &Self| {
            let patch = Owners(&entry.object()).give_back(&client.field_manager, fields);
            Ok(patch.filter(|_| client.dry_run == DryRun::None).map(|patch| patch.to_string().into_bytes()))
        };
        self.update(client, "", plan)
            .await
            .map(drop)
            .context("cannot give its fields back to their managers; repeat the command")
    }
}
