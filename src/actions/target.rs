//! [`Target`]: the CronJob that `trigger`, `backfill`, `dismiss`, `pause` or `resume` acts on, with helpers that read
//! and patch it and print messages about it.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::OnceCell;

use crate::api::wire;
use crate::client::{Client, CommandReporter, DryRun, FieldPath, Leader};
use crate::model::WallTime;
use crate::plan::PREFIX;
use crate::query::{AsOf, CronJobRecord, CronJobSnapshot, text};

const FIRST_POLL: Duration = Duration::from_millis(50);
pub(super) const POLL: Duration = Duration::from_secs(1);

/// One CronJob, and the context of the command that changes it.
pub(crate) struct Target<'a> {
    pub(crate) client: &'a Client,
    pub(crate) report: &'a dyn CommandReporter,
    /// The CronJob and its Jobs. The CronJob is replaced whenever it is reread or patched.
    pub(crate) snapshot: CronJobSnapshot,
    /// When the command began.
    pub(crate) as_of: AsOf,
    /// A random string that is unique to this command. It is part of the ID of the command's run request, and is the
    /// value that it writes to the `ping` and `resume` annotations.
    pub(crate) token: &'a str,
    /// Whether the cluster has no Lease of this project's controller. It is looked up once for all CronJobs of the
    /// command.
    pub(crate) has_no_lease: &'a OnceCell<bool>,
    /// The controller's leader, which is looked up once too. `None` if the user may not read its Lease.
    pub(crate) leader: &'a OnceCell<Option<Leader>>,
}

/// A merge patch that sets the annotation `cronjob-controller.dev/KEY`, or removes it if `value` is `None`.
pub(super) fn annotation(key: &str, value: Option<&str>) -> Value {
    json!({"metadata": {"annotations": {format!("{PREFIX}{key}"): value}}})
}

/// The kubectl command that withdraws the manual run `id` of `cronjob` by removing its annotation.
pub(crate) fn stop_command(client: &Client, cronjob: &CronJobRecord, id: &str) -> String {
    let (group, key) = (wire(cronjob.flavor).group, &cronjob.key);
    client.invocation.kubectl(&format!("annotate cronjob.{group} {} -n {} {PREFIX}run.{id}-", key.name, key.namespace))
}

impl Target<'_> {
    pub(super) fn cronjob(&self) -> Arc<CronJobRecord> {
        self.snapshot.cronjob.clone()
    }

    pub(crate) fn is_dry_run(&self) -> bool {
        self.client.dry_run != DryRun::None
    }

    /// Prints a result line: the CronJob's name, `text`, and the dry run suffix if there is one.
    pub(crate) fn announce(&self, text: &str) {
        self.report.info(format!("{} {text}{}", self.snapshot.cronjob, self.client.suffix()));
    }

    pub(super) fn announce_job(&self, name: &str) {
        let group = wire(self.snapshot.cronjob.flavor).group;
        self.report.info(format!("job.{group}/{name} created{}", self.client.suffix()));
    }

    pub(crate) fn warn(&self, text: &str) {
        self.report.warning(format!("{}: {text}", self.snapshot.cronjob));
    }

    /// Warns that a requested run starts although a change freeze is in effect.
    pub(super) fn warn_of_freeze(&self) {
        if let Some(freeze) = self.snapshot.current_freeze(self.as_of) {
            self.warn(&format!("{freeze}. It does not stop the runs that you request"));
        }
    }

    /// The scheduled time of the oldest run that is due and that nothing blocks, as text.
    pub(super) fn startable_run(&self) -> Option<String> {
        Some(text::time(self.snapshot.startable_run(self.as_of)?, self.snapshot.zone(self.as_of)))
    }

    pub(super) fn stop_command(&self, id: &str) -> String {
        stop_command(self.client, &self.snapshot.cronjob, id)
    }

    /// This program's command `verb` for the CronJob, with `flags`.
    pub(crate) fn command(&self, verb: &str, flags: &str) -> String {
        self.client.invocation.own(format!("{verb} {} {flags}", self.snapshot.cronjob.arguments()).trim_end())
    }

    pub(crate) fn range_flags(&self, first: WallTime, last: WallTime) -> String {
        text::range_flags(first, last, self.snapshot.zone(self.as_of))
    }

    /// The command that withdraws the open backfill `id`, and no other.
    pub(super) fn stop_backfill_command(&self, id: &str) -> String {
        let has_other = self.snapshot.unfinished_backfills().iter().any(|request| *request.id != *id);
        self.command("backfill", &if has_other { format!("--cancel={id}") } else { "--cancel".to_owned() })
    }

    /// Rereads the CronJob from the API server and returns its JSON.
    pub(super) async fn refresh(&mut self) -> anyhow::Result<Value> {
        Arc::make_mut(&mut self.snapshot.cronjob).refresh(self.client).await.map(|()| self.snapshot.cronjob.json())
    }

    pub(super) async fn patch(&mut self, patch: Value) -> anyhow::Result<()> {
        self.update(|_| patch.clone()).await
    }

    /// Sends the merge patch that `make_patch` builds from the CronJob. After a 409 Conflict, it rereads the CronJob
    /// and builds the patch again.
    pub(super) async fn update(&mut self, make_patch: impl Fn(&CronJobRecord) -> Value) -> anyhow::Result<()> {
        Arc::make_mut(&mut self.snapshot.cronjob)
            .update(self.client, "", |live| Ok(Some(make_patch(live))))
            .await
            .map(drop)
    }

    /// Returns the ownership of `fields` to the field managers that had it before a command changed them.
    pub(super) async fn restore_managers(&mut self, fields: &[FieldPath]) -> anyhow::Result<()> {
        Arc::make_mut(&mut self.snapshot.cronjob).restore_managers(self.client, fields).await
    }

    /// Rereads the CronJob until `is_done` accepts it, or returns false after `timeout`. Polling needs no `watch`
    /// permission.
    pub(super) async fn poll(
        &mut self,
        timeout: Duration,
        is_done: impl Fn(&CronJobRecord) -> bool,
    ) -> anyhow::Result<bool> {
        let mut waited = Duration::ZERO;
        while !is_done(&self.snapshot.cronjob) {
            if waited >= timeout {
                return Ok(false);
            }
            let delay = waited.clamp(FIRST_POLL, POLL);
            tokio::time::sleep(delay).await;
            waited += delay;
            self.refresh().await?;
        }
        Ok(true)
    }
}
