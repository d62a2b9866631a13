//! The CronJob that an action reads and patches.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::OnceCell;

use crate::api::wire;
use crate::client::{Client, DryRun, Field, Report};
use crate::plan::PREFIX;
use crate::query::{AsOf, CronJobRecord, Evidence, Outcome, Subject, text};

const FIRST_POLL: Duration = Duration::from_millis(50);
pub(super) const POLL: Duration = Duration::from_secs(1);

pub(crate) struct Target<'a> {
    pub(crate) client: &'a Client,
    pub(crate) report: &'a dyn Report,
    pub(crate) subject: Subject,
    /// When the command began.
    pub(crate) as_of: AsOf,
    /// Unique to the command. It names its request and is the value of its ping.
    pub(crate) token: &'a str,
    /// Looked up once for all CronJobs of the command.
    pub(crate) has_no_lease: &'a OnceCell<bool>,
}

/// A merge patch that sets or removes one of our annotations.
pub(super) fn annotation(key: &str, value: Option<&str>) -> Value {
    json!({"metadata": {"annotations": {format!("{PREFIX}{key}"): value}}})
}

impl Target<'_> {
    pub(super) fn cronjob(&self) -> Arc<CronJobRecord> {
        self.subject.cronjob.clone()
    }

    pub(crate) fn is_dry_run(&self) -> bool {
        self.client.dry_run != DryRun::None
    }

    pub(super) fn announce(&self, text: &str) {
        self.report.info(format!("{} {text}{}", self.subject.cronjob, self.client.suffix()));
    }

    pub(super) fn warn(&self, text: &str) {
        self.report.warning(format!("{}: {text}", self.subject.cronjob));
    }

    /// The scheduled time of the oldest run that is due and that nothing blocks, as text.
    pub(super) fn startable_run(&self) -> Option<String> {
        let runs = self.subject.runs(self.as_of, &Evidence::default());
        let run = runs.iter().rfind(|run| run.outcome == Outcome::Waiting && run.reason.is_none())?;
        Some(text::time(run.scheduled_time, self.subject.zone(self.as_of)))
    }

    /// The command that stops a request.
    pub(super) fn stop_command(&self, id: &str) -> String {
        let (group, key) = (wire(self.subject.cronjob.flavor).group, &self.subject.cronjob.key);
        let arguments = format!("annotate cronjob.{group} {} -n {} {PREFIX}run.{id}-", key.name, key.namespace);
        self.client.invocation.kubectl(&arguments)
    }

    /// Returns the live object.
    pub(super) async fn refresh(&mut self) -> anyhow::Result<Value> {
        Arc::make_mut(&mut self.subject.cronjob).refresh(self.client).await.map(|()| self.subject.cronjob.json())
    }

    pub(super) async fn patch(&mut self, patch: Value) -> anyhow::Result<()> {
        self.update(|_| patch.clone()).await
    }

    /// Sends the merge patch that `plan` makes, and plans again after a conflict.
    pub(super) async fn update(&mut self, plan: impl Fn(&CronJobRecord) -> Value) -> anyhow::Result<()> {
        Arc::make_mut(&mut self.subject.cronjob).update(self.client, "", |live| Ok(Some(plan(live)))).await.map(drop)
    }

    pub(super) async fn give_back(&mut self, fields: &[Field]) -> anyhow::Result<()> {
        Arc::make_mut(&mut self.subject.cronjob).give_back(self.client, fields).await
    }

    /// Rereads the CronJob until `is_done`, or returns false after `patience`. This needs no `watch` permission.
    pub(super) async fn poll(
        &mut self,
        patience: Duration,
        is_done: impl Fn(&CronJobRecord) -> bool,
    ) -> anyhow::Result<bool> {
        let mut waited = Duration::ZERO;
        while !is_done(&self.subject.cronjob) {
            if waited >= patience {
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
