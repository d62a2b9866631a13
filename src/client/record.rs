//! [`CronJobRecord`]: a decoded CronJob, plus what the commands infer from its `metadata.managedFields`, such as which
//! controller runs it. "Our controller" is this project's, as opposed to the built-in one or Volcano's.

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

/// How long a leader may still write after the `renewTime` of its Lease, for example during a graceful shutdown.
const LAST_WRITES: TimeDelta = TimeDelta::minutes(1);

/// A CronJob as the commands see it. It dereferences to the [`CronJobObject`] that the controller works with.
#[derive(Clone, Debug)]
pub(crate) struct CronJobRecord {
    pub(crate) flavor: Flavor,
    object: CronJobObject,
    pub(crate) controller: RunBy,
    /// The field manager that owns `spec.suspend`, if it is true.
    pub(crate) suspended_by: Option<String>,
    /// A time at which it was already true.
    pub(crate) suspended_at: Option<WallTime>,
    /// When a manager of any field of the spec last wrote.
    pub(crate) spec_written_at: Option<WallTime>,
    /// Whether the other API may have a CronJob of this name, so that a command must say which one it means.
    pub(crate) may_have_namesake: bool,
    /// When our controller last wrote to the CronJob.
    written_by_us: Option<WallTime>,
    /// The whole object as JSON text, if the command needs it. A parsed `Value` would take many times the memory.
    text: Option<Arc<str>>,
    marks: OnceLock<Marks>,
}

/// Which controller starts the runs, as far as that can be inferred from the CronJob.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum RunBy {
    #[serde(rename = "cronjob-controller")]
    Ours,
    Other,
    Unknown,
}

impl From<Role> for RunBy {
    fn from(role: Role) -> Self {
        match role {
            Role::Runs => Self::Ours,
            Role::Observes | Role::Unattended | Role::Ignores => Self::Other,
        }
    }
}

/// The part of an object that holds `metadata.managedFields`.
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

/// An entry of `metadata.managedFields`.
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
        let managers =
            serde_json::from_str(text).map(|parsed: Managed<'_>| parsed.metadata.managed_fields).unwrap_or_default();
        let controller = controller(&object, &managers);
        let written_by_us =
            managers.iter().filter(|entry| entry.manager == FIELD_MANAGER).filter_map(|entry| entry.time).max();
        let spec_managers = managers.iter().filter(|entry| entry.fields_v1.get().contains(r#""f:spec""#));
        let spec_written_at = spec_managers.filter_map(|entry| entry.time).max();
        let suspension = object.pause.as_deref().filter(|_| object.spec.suspend).cloned().unwrap_or_default();
        let (suspended_at, suspended_by) = (suspension.since, suspension.by.as_deref().map(str::to_owned));
        Ok(Self { suspended_by, suspended_at, spec_written_at, written_by_us, ..Self::of(flavor, object, controller) })
    }

    /// A record without any information from `managedFields`, for a CronJob whose controller is already known.
    pub(crate) fn of(flavor: Flavor, object: CronJobObject, controller: RunBy) -> Self {
        Self {
            flavor,
            object,
            controller,
            suspended_by: None,
            suspended_at: None,
            spec_written_at: None,
            may_have_namesake: false,
            written_by_us: None,
            text: None,
            marks: OnceLock::new(),
        }
    }

    /// Like [`Self::decode`], but keeps the text for [`Self::json`].
    pub(super) fn decode_whole(flavor: Flavor, text: &str) -> Result<Self, DecodeError> {
        Ok(Self { text: Some(text.into()), ..Self::decode(flavor, text)? })
    }

    /// The whole object. It is `null` unless the record was read for a migration, refreshed or updated.
    pub(crate) fn json(&self) -> Value {
        self.text.as_ref().and_then(|text| text.parse().ok()).unwrap_or_default()
    }

    /// The label, deadline and annotations that adopt the CronJob. They are read from [`Self::json`], so the record
    /// must hold the whole object.
    pub(crate) fn marks(&self) -> &Marks {
        self.marks.get_or_init(|| Marks::of(&self.json(), self.half_adoption(self.history.get())))
    }

    /// Whether this CronJob is affected by our controller's Lease having had no leader since `since`. A later write by
    /// our controller shows that it is not: another installation runs it, or one without leader election. A write that
    /// notes a lapse comes from an installation that only observes.
    pub(crate) fn is_unattended_since(&self, since: WallTime) -> bool {
        let has_later_write = self.written_by_us.is_some_and(|at| at > since + LAST_WRITES);
        self.controller == RunBy::Ours && (!has_later_write || self.history.get().scheduling.lapsed.is_some())
    }

    /// Whether our controller has run this CronJob since `time` although it is not adopted, as it does with
    /// `--cronjob-controller=all`. Unlike [`Self::controller`], it does not depend on who wrote last.
    pub(super) fn is_run_unadopted_since(&self, time: WallTime) -> bool {
        let StoredHistory::Valid(history) = &self.history else { return false };
        self.adoption != Adoption::Marked && !history.scheduling.marked && self.written_by_us >= Some(time)
    }

    pub(crate) fn path(&self) -> String {
        wire(self.flavor).cronjob_path(&self.key.namespace, &self.key.name)
    }
}

/// Infers which controller starts the runs, mainly from the field manager that owns `status.lastScheduleTime`.
fn controller(cronjob: &CronJobObject, managers: &[Manager<'_>]) -> RunBy {
    let we_wrote_since =
        |other: &Manager<'_>| managers.iter().any(|entry| entry.manager == FIELD_MANAGER && entry.time >= other.time);
    // A command does not know the controller's flags. An adopted CronJob, or a history that was written with
    // `--cronjob-controller=marked`, shows that our controller runs alongside the built-in one.
    if cronjob.adoption == Adoption::Marked || cronjob.history.get().scheduling.marked {
        return cronjob.role(CronJobSelector::MANAGED).into();
    }
    match managers.iter().find(|entry| entry.fields_v1.get().contains("\"f:lastScheduleTime\"")) {
        Some(scheduler) if we_wrote_since(scheduler) => RunBy::Ours,
        Some(_) => RunBy::Other,
        None if matches!(cronjob.history, StoredHistory::Valid(_) | StoredHistory::Newer) => RunBy::Ours,
        None => RunBy::Unknown,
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
