//! CronJobs and Jobs as the controller reads them, plus the fields that only explanations need.

use std::fmt;
use std::ops::Deref;

use chrono::TimeDelta;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use super::Controller;
use crate::api::{DecodeError, decode_cronjob_object, decode_job_object, wire};
use crate::client::FIELD_MANAGER;
use crate::cluster::{Cached, cached_as_target};
use crate::model::{Adoption, Finish, Flavor, JobObject, ObjectKey, StoredHistory, Uid, WallTime, shortened};
use crate::plan::CronJobObject;

/// The reason of an unfinished Job that has made no progress and has no ready Pod.
pub(super) const NOT_READY: &str = "NoReadyPod";
pub(super) const LONGEST_MESSAGE_BYTES: usize = 600;
/// How long a leader may write after the last renewal that its Lease shows, as during a graceful shutdown.
const LAST_WRITES: TimeDelta = TimeDelta::minutes(1);

#[derive(Debug)]
pub(crate) struct CronJobRecord {
    pub(crate) flavor: Flavor,
    object: CronJobObject,
    pub(crate) controller: Controller,
    /// The field manager that owns `spec.suspend`, if it is true.
    pub(super) suspended_by: Option<String>,
    /// When our controller last wrote to it.
    written_by_us: Option<WallTime>,
}

#[derive(Debug)]
pub(crate) struct JobRecord {
    object: JobObject,
    /// The reason and the message, if it has failed, is held or is [`NOT_READY`].
    pub(super) condition: Option<Box<(String, String)>>,
}

#[derive(Deserialize)]
struct Managed<'a> {
    #[serde(borrow)]
    metadata: ManagedMetadata<'a>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ManagedMetadata<'a> {
    #[serde(borrow)]
    managed_fields: Vec<Manager<'a>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Manager<'a> {
    #[serde(default)]
    manager: String,
    time: Option<WallTime>,
    #[serde(borrow)]
    fields_v1: &'a RawValue,
}

impl CronJobRecord {
    pub(crate) fn decode(flavor: Flavor, text: &str) -> Result<Self, DecodeError> {
        let object = decode_cronjob_object(text)?;
        let managers = serde_json::from_str(text).map(|it: Managed<'_>| it.metadata.managed_fields).unwrap_or_default();
        let controller = controller(&object, &managers);
        let owns_suspend = |manager: &Manager<'_>| {
            serde_json::from_str(manager.fields_v1.get()).is_ok_and(|it: Value| it["f:spec"]["f:suspend"].is_object())
        };
        let written_by_us = managers.iter().filter(|it| it.manager == FIELD_MANAGER).filter_map(|it| it.time).max();
        let suspended_by = managers.into_iter().find(|it| object.spec.suspend && owns_suspend(it)).map(|it| it.manager);
        Ok(Self { flavor, object, controller, suspended_by, written_by_us })
    }

    /// Whether an outage since then affects this CronJob. A later write shows that another installation runs it, or one
    /// without leader election.
    pub(crate) fn is_unattended_since(&self, since: WallTime) -> bool {
        self.controller == Controller::Ours && self.written_by_us.is_none_or(|at| at <= since + LAST_WRITES)
    }

    pub(crate) fn path(&self) -> String {
        wire(self.flavor).cronjob_path(&self.key.namespace, &self.key.name)
    }
}

fn controller(cronjob: &CronJobObject, managers: &[Manager<'_>]) -> Controller {
    let wrote_since =
        |other: &Manager<'_>| managers.iter().any(|it| it.manager == FIELD_MANAGER && it.time >= other.time);
    match managers.iter().find(|it| it.fields_v1.get().contains("\"f:lastScheduleTime\"")) {
        _ if cronjob.adoption == Adoption::Marked => Controller::Ours,
        _ if cronjob.history.get().marked => Controller::Other,
        Some(scheduler) if wrote_since(scheduler) => Controller::Ours,
        Some(_) => Controller::Other,
        None if matches!(cronjob.history, StoredHistory::Valid(_) | StoredHistory::Newer) => Controller::Ours,
        None => Controller::Unknown,
    }
}

impl JobRecord {
    pub(crate) fn decode(flavor: Flavor, text: &str) -> Result<Self, DecodeError> {
        let object = decode_job_object(flavor, text)?;
        let condition = (object.finish != Some(Finish::Complete)).then(|| condition(flavor, text)).flatten();
        Ok(Self { object, condition: condition.map(Box::new) })
    }
}

fn condition(flavor: Flavor, job: &str) -> Option<(String, String)> {
    #[derive(Deserialize)]
    struct Job {
        #[serde(default)]
        status: Value,
    }
    let Job { status } = serde_json::from_str(job).ok()?;
    let (condition, kind) = match flavor {
        Flavor::Kubernetes => {
            let conditions = status["conditions"].as_array().map_or(&[][..], Vec::as_slice);
            let holding = |kind| conditions.iter().find(|it| it["type"] == kind && it["status"] == "True");
            match ["Failed", "FailureTarget", "Suspended"].into_iter().find_map(holding) {
                Some(condition) => (condition, "type"),
                None => return not_ready(&status, "active", "ready"),
            }
        }
        Flavor::Volcano => match status["state"]["phase"].as_str() {
            None | Some("Pending") => return not_ready(&status, "pending", "running"),
            Some("Running") => return None,
            Some(_) => (&status["state"], "phase"),
        },
    };
    let text = |field: &str| {
        condition[field].as_str().filter(|it| !it.is_empty()).map(|it| shortened(it.to_owned(), LONGEST_MESSAGE_BYTES))
    };
    let kind = text(kind)?;
    let message = text("message").unwrap_or_else(|| format!("The Job is {kind}"));
    Some((text("reason").unwrap_or(kind), message))
}

/// `existing` and `ready` name the API's counts of Pods.
fn not_ready(status: &Value, existing: &str, ready: &str) -> Option<(String, String)> {
    let has = |count: &str| status[count].as_u64() > Some(0);
    let message = if has(existing) { "None of the Job's Pods is ready" } else { "The Job has no active Pod" };
    (!has(ready) && !has("succeeded")).then(|| (NOT_READY.to_owned(), message.to_owned()))
}

impl fmt::Display for CronJobRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cronjob.{} {}", wire(self.flavor).group, self.key)
    }
}

impl Deref for CronJobRecord {
    type Target = CronJobObject;

    fn deref(&self) -> &CronJobObject {
        &self.object
    }
}

impl Deref for JobRecord {
    type Target = JobObject;

    fn deref(&self) -> &JobObject {
        &self.object
    }
}

cached_as_target!(CronJobRecord, JobRecord);
