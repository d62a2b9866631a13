//! Reads and patches the CronJobs of both APIs.

use anyhow::{Context, anyhow, bail, ensure};
use kube::api::ListParams;
use serde_json::Value;

use super::{Client, CronJobRecord, DryRun, Field, MERGE_PATCH, Owners, Report, Scope, Selection};
use crate::api::wire;
use crate::model::{ApiFailure, Flavor};

const CONFLICT_RETRIES: usize = 8;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The user may lack permissions for some APIs or namespaces. Each name must match exactly one CronJob.
    Query,
    /// No CronJob may be overlooked. A name selects all its matches, and one without any does not stop the others.
    Migration,
}

impl Scope {
    /// Sorted by namespace and name.
    pub(crate) async fn cronjobs(
        &self,
        client: &Client,
        selection: &Selection,
        purpose: Purpose,
        report: &dyn Report,
    ) -> anyhow::Result<Vec<CronJobRecord>> {
        let flavors = self.flavors(client).await?;
        let (requests, labels) = match selection {
            Selection::All => (vec![(&*flavors, None)], ""),
            Selection::Labels(labels) => (vec![(&*flavors, None)], &**labels),
            Selection::Names(names) => (names.iter().map(|it| named(&flavors, it)).collect::<Result<_, _>>()?, ""),
        };
        let is_query = purpose == Purpose::Query;
        let decode = if is_query { CronJobRecord::decode } else { CronJobRecord::decode_whole };
        let mut cronjobs = Vec::new();
        for (flavors, name) in requests {
            let mut found = Vec::new();
            let visit = |flavor, text: &str| found.extend(decode(flavor, text).map_err(|it| report.error(it.told())));
            let errors = self.visit_cronjobs(client, flavors, name, labels, visit).await;
            let may_be_partial = is_query && errors.len() < flavors.len() * self.namespaces.len();
            for error in errors {
                match error.downcast_ref::<ApiFailure>().filter(|failure| failure.code == 403 && may_be_partial) {
                    Some(_) if name.is_some() && !found.is_empty() => {}
                    Some(failure) => report.warning(format!("some CronJobs are left out: {failure}")),
                    None => return Err(error),
                }
            }
            match (name, &found[..]) {
                (Some(name), []) if is_query => bail!("CronJob {name:?} not found in {self}"),
                (Some(name), []) => report.error(format!("CronJob {name:?} not found in {self}")),
                (Some(name), [one, other, ..]) if is_query => {
                    bail!("{name:?} matches both {one} and {other}; choose with -n or --api")
                }
                _ => cronjobs.extend(found),
            }
        }
        cronjobs.sort_by(|one, other| (&one.key, one.flavor).cmp(&(&other.key, other.flavor)));
        cronjobs.dedup_by(|one, other| one.uid == other.uid);
        Ok(cronjobs)
    }

    /// Visits the JSON text of each CronJob. Returns an error for each API and namespace that could not be read.
    pub(crate) async fn visit_cronjobs(
        &self,
        client: &Client,
        flavors: &[Flavor],
        name: Option<&str>,
        labels: &str,
        mut visit: impl FnMut(Flavor, &str),
    ) -> Vec<anyhow::Error> {
        let fields = name.map(|name| format!("metadata.name={name}")).unwrap_or_default();
        let (selectors, mut errors) = (ListParams::default().labels(labels).fields(&fields), Vec::new());
        for &flavor in flavors {
            for namespace in self.namespaces.iter().map(Option::as_deref) {
                let (api, mut visit) = (wire(flavor), |text: &str| visit(flavor, text));
                let path = api.cronjobs_path(namespace);
                let response = match namespace.zip(name) {
                    None => client.list_text(&path, &selectors, visit).await,
                    Some((namespace, name)) => match client.find(&api.cronjob_path(namespace, name)).await {
                        // The user may have `list` without `get`.
                        Err(failure) if failure.code == 403 => {
                            client.list_text(&path, &selectors, visit).await.map_err(|_list| failure)
                        }
                        object => object.map(|object| object.iter().for_each(|object| visit(&object.to_string()))),
                    },
                };
                errors.extend(response.err().map(|failure| match failure.code {
                    404 => anyhow!("the server has no CronJobs of {}", api.api_version),
                    _ => anyhow!(failure).context(format!("cannot read the CronJobs of {}", api.api_version)),
                }));
            }
        }
        errors
    }
}

/// The APIs and the name of `reference`, which is a name, or `TYPE/NAME` as kubectl prints it.
fn named<'a>(served: &'a [Flavor], reference: &'a str) -> anyhow::Result<(&'a [Flavor], Option<&'a str>)> {
    let (kind, name) = reference.split_once('/').unwrap_or(("cronjob", reference));
    let flavors = match &*kind.to_ascii_lowercase() {
        _ if name.is_empty() => bail!("the name of the CronJob is empty"),
        "cronjob" | "cronjobs" | "cj" => served,
        "cronjob.batch" | "cronjobs.batch" => &[Flavor::Kubernetes],
        "cronjob.batch.volcano.sh" | "cronjobs.batch.volcano.sh" | "cronvcjob" => &[Flavor::Volcano],
        _ => bail!("{kind:?} is not a CronJob type; write NAME or cronjob/NAME, and give the namespace with -n"),
    };
    Ok((flavors, Some(name)))
}

impl CronJobRecord {
    pub(crate) async fn refresh(&mut self, client: &Client) -> anyhow::Result<()> {
        self.replace(&client.get(&self.path()).await?)
    }

    /// Sends the merge patch that `plan` returns, and plans again after a conflict. Returns whether there was a patch.
    pub(crate) async fn update(
        &mut self,
        client: &Client,
        subresource: &str,
        plan: impl Fn(&Self) -> anyhow::Result<Option<Value>>,
    ) -> anyhow::Result<bool> {
        for _ in 0..CONFLICT_RETRIES {
            let Some(mut patch) = plan(self)? else { return Ok(false) };
            patch["metadata"]["resourceVersion"] = (*self.resource_version).into();
            match client.patch(&(self.path() + subresource), MERGE_PATCH, patch.to_string().into_bytes()).await {
                Ok(patched) => return patched.map_or(Ok(()), |object| self.replace(&object)).map(|()| true),
                Err(failure) if failure.is_conflict() => self.refresh(client).await?,
                Err(failure) => return Err(failure.into()),
            }
        }
        bail!("another client keeps changing it; repeat the command")
    }

    /// Returns `fields` to the field managers that a command took them from. Needs [`Self::json`].
    pub(crate) async fn give_back(&mut self, client: &Client, fields: &[Field]) -> anyhow::Result<()> {
        let plan = |live: &Self| {
            Ok(Owners(&live.json()).give_back(&client.field_manager, fields).filter(|_| client.dry_run == DryRun::None))
        };
        let result = self.update(client, "", plan).await;
        result.map(drop).context("cannot give its fields back to their managers; repeat the command")
    }

    fn replace(&mut self, object: &Value) -> anyhow::Result<()> {
        let live = Self::decode_whole(self.flavor, &object.to_string())?;
        ensure!(live.uid == self.uid, "it was recreated meanwhile; repeat the command");
        *self = live;
        Ok(())
    }
}
