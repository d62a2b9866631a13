//! A CronJob as the controller reads it, plus what only commands need.

use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use chrono::TimeDelta;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

use super::{FIELD_MANAGER, Marks};
use crate::api::{DecodeError, decode_cronjob_object, wire};
use crate::cluster::{Cached, cached_without_owner, identity_from_fields};
use crate::model::{Adoption, CronJobSelector, Flavor, ObjectKey, Role, StoredHistory, Uid, WallTime};
use crate::plan::CronJobObject;

/// How long a leader may write after the last renewal that its Lease shows, as during a graceful shutdown.
const LAST_WRITES: TimeDelta = TimeDelta::minutes(1);

#[derive(Clone, Debug)]
pub(crate) struct CronJobRecord {
    pub(crate) flavor: Flavor,
    object: CronJobObject,
    pub(crate) controller: Controller,
    /// The field manager that owns `spec.suspend`, if it is true.
    pub(crate) suspended_by: Option<String>,
    /// When that manager last wrote, which is no earlier than the suspension.
    pub(crate) suspended_at: Option<WallTime>,
    /// When our controller last wrote to it.
    written_by_us: Option<WallTime>,
    /// Parsed, it would take many times the memory.
    text: Option<Arc<str>>,
    marks: OnceLock<Marks>,
}

/// Which controller starts the runs, as far as the CronJob shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Controller {
    #[serde(rename = "cronjob-controller")]
    Ours,
    Other,
    Unknown,
}

impl From<Role> for Controller {
    fn from(role: Role) -> Self {
        match role {
            Role::Runs => Self::Ours,
            Role::Observes | Role::Ignores => Self::Other,
        }
    }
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
        let suspender = managers.into_iter().find(|it| object.spec.suspend && owns_suspend(it));
        let suspended_at = suspender.as_ref().and_then(|manager| manager.time);
        let suspended_by = suspender.map(|manager| manager.manager);
        Ok(Self { suspended_by, suspended_at, written_by_us, ..Self::of(flavor, object, controller) })
    }

    /// The record of a CronJob that this process runs or observes.
    pub(crate) fn of(flavor: Flavor, object: CronJobObject, controller: Controller) -> Self {
        Self {
            flavor,
            object,
            controller,
            suspended_by: None,
            suspended_at: None,
            written_by_us: None,
            text: None,
            marks: OnceLock::new(),
        }
    }

    /// Like [`Self::decode`], but keeps the text.
    pub(super) fn decode_whole(flavor: Flavor, text: &str) -> Result<Self, DecodeError> {
        Ok(Self { text: Some(text.into()), ..Self::decode(flavor, text)? })
    }

    /// The whole object. It is `null` unless the record was read for a migration, refreshed or updated.
    pub(crate) fn json(&self) -> Value {
        self.text.as_ref().and_then(|text| text.parse().ok()).unwrap_or_default()
    }

    /// Needs [`Self::json`].
    pub(crate) fn marks(&self) -> &Marks {
        self.marks.get_or_init(|| Marks::of(&self.json()))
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
    // A command does not know the controller's flags. These two show that it runs beside the built-in one.
    if cronjob.adoption == Adoption::Marked || cronjob.history.get().marked {
        return cronjob.role(CronJobSelector::MANAGED).into();
    }
    match managers.iter().find(|it| it.fields_v1.get().contains("\"f:lastScheduleTime\"")) {
        Some(scheduler) if wrote_since(scheduler) => Controller::Ours,
        Some(_) => Controller::Other,
        None if matches!(cronjob.history, StoredHistory::Valid(_) | StoredHistory::Newer) => Controller::Ours,
        None => Controller::Unknown,
    }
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

cached_without_owner!(CronJobRecord);
