//! Changes a CronJob's adoption marks, with regard to their other owners.

use futures::{StreamExt, stream};

use super::{CONCURRENCY, Client, CronJobRecord, Report};
use crate::client::{Field, Marks, Owners, Rival, is_readopted};
use crate::plan::PREFIX;

/// Warns of the clients that would undo the adoption of `entries`.
pub(super) async fn warn_of_rivals(
    client: &Client,
    entries: impl IntoIterator<Item = &CronJobRecord>,
    report: &dyn Report,
) {
    let warnings = stream::iter(entries).map(|entry| entry.adoption_warnings(client)).buffered(CONCURRENCY);
    warnings.concat().await.into_iter().for_each(|warning| report.warning(warning));
}

impl CronJobRecord {
    async fn adoption_warnings(&self, client: &Client) -> Vec<String> {
        let rivals = Owners(&self.json()).rivals(Field::DEADLINE, &0.into());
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
        let object = self.json();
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
        let object = self.json();
        let owners = Owners(&object);
        if !owners.has_applier() {
            return Ok(());
        }
        let all = [Field::ANNOTATED_DEADLINE, Field::DEADLINE, Field::LABEL];
        let is_applied = owners.is_applied(Field::DEADLINE) && owners.is_applied(Field::LABEL);
        let is_safe = is_applied || is_readopted(client, &self.path()).await;
        self.give_back(client, if is_safe { &all } else { &all[..1] }).await
    }

    /// The keys of its policies and open requests, which only this controller acts on.
    pub(super) fn policy_keys(&self) -> Option<String> {
        let requests = self.open_requests().map(|request| format!("{PREFIX}run.{}", request.id));
        let keys: Vec<_> = self.marks().policies.iter().cloned().chain(requests).collect();
        (!keys.is_empty()).then(|| keys.join(", "))
    }

    /// Changes its marks to what `change` makes of them. Returns whether they differed.
    pub(super) async fn set_marks(
        &mut self,
        client: &Client,
        change: fn(&Marks) -> anyhow::Result<Marks>,
    ) -> anyhow::Result<bool> {
        let plan = |live: &Self| {
            let target = Some(change(live.marks())?).filter(|target| target != live.marks());
            Ok(target.map(|target| Owners(&live.json()).remember(&[Field::DEADLINE], target.patch())))
        };
        self.update(client, "", plan).await
    }
}
