//! Lists, reads and patches CronJobs, of both the Kubernetes API (`batch/v1`) and Volcano's.

use anyhow::{Context, anyhow, bail, ensure};
use kube::api::ListParams;
use serde_json::Value;

use super::{
    Client, CommandReporter, CommandScope, CronJobRecord, DryRun, FieldOwners, FieldPath, MERGE_PATCH, Selection,
};
use crate::api::{status_patch, wire};
use crate::model::{ApiFailure, CronJobStatus, Flavor};

const CONFLICT_RETRIES: usize = 8;

/// Why a command reads CronJobs. It determines how missing permissions and unmatched names are handled.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// A 403 for some of the APIs or namespaces is only a warning. Each of [`Selection::Names`] must match exactly one
    /// CronJob.
    Query,
    /// For `adopt`, `release` and `doctor`, which must not overlook a CronJob, so any failed request is an error. A
    /// name selects all of its matches. A name without a match is reported, and does not stop the others.
    Migration,
}

impl CommandScope {
    /// Reads the selected CronJobs, sorted by namespace and name.
    pub(crate) async fn cronjobs(
        &self,
        client: &Client,
        selection: &Selection,
        purpose: Purpose,
        report: &dyn CommandReporter,
    ) -> anyhow::Result<Vec<CronJobRecord>> {
        let flavors = self.flavors(client).await?;
        let (requests, labels) = match selection {
            Selection::All => (vec![(&*flavors, None)], ""),
            Selection::Labels(labels) => (vec![(&*flavors, None)], &**labels),
            Selection::Names(names) | Selection::EarlierNames(names) => {
                (names.iter().map(|name| parse_reference(&flavors, name)).collect::<Result<_, _>>()?, "")
            }
        };
        let is_query = purpose == Purpose::Query;
        let needs_all_names = is_query && !matches!(selection, Selection::EarlierNames(_));
        let decode = if is_query { CronJobRecord::decode } else { CronJobRecord::decode_whole };
        let mut cronjobs = Vec::new();
        let served = flavors.len();
        for (flavors, name) in requests {
            let mut found: Vec<CronJobRecord> = Vec::new();
            let visit =
                |flavor, text: &str| found.extend(decode(flavor, text).map_err(|error| report.error(error.told())));
            let errors = self.visit_cronjobs(client, flavors, name, labels, visit).await;
            let may_be_partial = is_query && errors.len() < flavors.len() * self.namespaces.len();
            for error in errors {
                match error.downcast_ref::<ApiFailure>().filter(|failure| failure.code == 403 && may_be_partial) {
                    Some(_) if name.is_some() && !found.is_empty() => {}
                    Some(failure) => report.warning(format!("some CronJobs are left out: {failure}")),
                    None => return Err(error),
                }
            }
            // The user has chosen one API, so the other was not read.
            let is_api_chosen = self.api.is_some() || flavors.len() < served;
            found.iter_mut().for_each(|cronjob| cronjob.may_have_namesake = is_api_chosen);
            match (name, &found[..]) {
                (Some(name), []) if needs_all_names => bail!("CronJob {name:?} not found in {self}"),
                (Some(name), []) => report.error(format!("CronJob {name:?} not found in {self}")),
                (Some(name), [one, other, ..]) if is_query => {
                    bail!("{name:?} matches both {one} and {other}; choose with -n or --api")
                }
                _ => cronjobs.extend(found),
            }
        }
        cronjobs.sort_by(|one, other| (&one.key, one.flavor).cmp(&(&other.key, other.flavor)));
        cronjobs.dedup_by(|one, other| one.uid == other.uid);
        for namesakes in cronjobs.chunk_by_mut(|one, other| one.key == other.key).filter(|group| group.len() > 1) {
            namesakes.iter_mut().for_each(|cronjob| cronjob.may_have_namesake = true);
        }
        Ok(cronjobs)
    }

    /// Calls `visit` with the JSON text of each CronJob that matches `name` and the selector `labels`. Returns an error
    /// for each API and namespace that could not be read.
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

/// Parses a CronJob argument, `NAME` or `TYPE/NAME` as kubectl prints it, into the APIs to search and the name.
fn parse_reference<'a>(served: &'a [Flavor], reference: &'a str) -> anyhow::Result<(&'a [Flavor], Option<&'a str>)> {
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
    /// The argument `TYPE/NAME` that selects this CronJob in its namespace.
    pub(crate) fn reference(&self) -> String {
        format!("cronjob.{}/{}", wire(self.flavor).group, self.key.name)
    }

    pub(crate) async fn refresh(&mut self, client: &Client) -> anyhow::Result<()> {
        self.replace(&client.get(&self.path()).await?)
    }

    /// Sends the merge patch that `make_patch` builds, with the `resourceVersion` as a precondition. After a 409
    /// Conflict, it rereads the CronJob and builds the patch again. Returns whether there was anything to patch.
    pub(crate) async fn update(
        &mut self,
        client: &Client,
        subresource: &str,
        make_patch: impl Fn(&Self) -> anyhow::Result<Option<Value>>,
    ) -> anyhow::Result<bool> {
        for _ in 0..CONFLICT_RETRIES {
            let Some(mut patch) = make_patch(self)? else { return Ok(false) };
            patch["metadata"]["resourceVersion"] = (*self.resource_version).into();
            match client.patch(&(self.path() + subresource), MERGE_PATCH, patch.to_string().into_bytes()).await {
                Ok(patched) => return patched.map_or(Ok(()), |object| self.replace(&object)).map(|()| true),
                Err(failure) if failure.is_conflict() => self.refresh(client).await?,
                Err(failure) => return Err(failure.into()),
            }
        }
        bail!("another client keeps changing it; repeat the command")
    }

    /// Like [`Self::update`], for the status that `make_status` computes from the CronJob.
    pub(crate) async fn update_status(
        &mut self,
        client: &Client,
        make_status: impl Fn(&Self) -> CronJobStatus,
    ) -> anyhow::Result<bool> {
        let make_patch = |live: &Self| {
            let status = make_status(live);
            if status == live.status {
                return Ok(None);
            }
            Ok(Some(serde_json::from_slice(&status_patch(&live.status, &status, &live.resource_version))?))
        };
        self.update(client, "/status", make_patch).await
    }

    /// Returns the ownership of `fields` to the field managers that had it before a command changed them. The record
    /// must hold the whole object; see [`Self::json`]. Call it only if no other controller can be starting a run.
    pub(crate) async fn restore_managers(&mut self, client: &Client, fields: &[FieldPath]) -> anyhow::Result<()> {
        let result = self.update(client, "", |live| Ok(live.managers_patch(client, fields))).await;
        result.map(drop).context("cannot give its fields back to their managers; repeat the command")
    }

    /// The patch of [`Self::restore_managers`], if one is needed.
    pub(crate) fn managers_patch(&self, client: &Client, fields: &[FieldPath]) -> Option<Value> {
        let patch = FieldOwners(&self.json()).restore_managers(&client.field_manager, fields);
        patch.filter(|_| client.dry_run == DryRun::None)
    }

    fn replace(&mut self, object: &Value) -> anyhow::Result<()> {
        let mut live = Self::decode_whole(self.flavor, &object.to_string())?;
        ensure!(live.uid == self.uid, "it was recreated meanwhile; repeat the command");
        live.may_have_namesake = self.may_have_namesake;
        *self = live;
        Ok(())
    }
}
