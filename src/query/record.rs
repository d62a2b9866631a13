//! A Job as the controller reads it, plus the fields that only explanations need.

use std::ops::Deref;

use serde::Deserialize;
use serde_json::Value;

use crate::api::{DecodeError, decode_job_object};
use crate::cluster::{Cached, cached_as_target};
use crate::model::{Finish, Flavor, JobObject, ObjectKey, Uid, shortened};

/// The reason of an unfinished Job that has made no progress and has no ready Pod.
pub(super) const NOT_READY: &str = "NoReadyPod";
pub(super) const LONGEST_MESSAGE_BYTES: usize = 600;

#[derive(Debug)]
pub(crate) struct JobRecord {
    object: JobObject,
    /// The reason and the message, if it has failed, is held or is [`NOT_READY`].
    pub(super) condition: Option<Box<(String, String)>>,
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

impl Deref for JobRecord {
    type Target = JobObject;

    fn deref(&self) -> &JobObject {
        &self.object
    }
}

cached_as_target!(JobRecord);
