//! The JSON of the field `requests` in a CronJob's run history annotation.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::api::decode::Time;
use crate::model::{OpenBackfill, RunRequestProgress};

/// The progress of a request for a manual run or a backfill.
#[derive(Serialize, Deserialize)]
pub(super) struct WireProgress {
    id: Arc<str>,
    #[serde(default)]
    hash: u32,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    backfill: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    open: Option<WireOpen>,
    #[serde(skip_serializing_if = "Option::is_none")]
    through: Option<Time>,
    #[serde(rename = "variablesFrom", skip_serializing_if = "Option::is_none")]
    variables_from: Option<Time>,
    done: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    active: Vec<Time>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    settled: Vec<Time>,
    #[serde(rename = "leftOut", skip_serializing_if = "Option::is_none")]
    left_out: Option<u32>,
}

/// [`OpenBackfill`] documents its parts.
#[derive(Serialize, Deserialize)]
struct WireOpen {
    accepted: Time,
    #[serde(skip_serializing_if = "Option::is_none")]
    range: Option<(Time, Time)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rejected: Option<(Time, String)>,
}

impl WireOpen {
    fn of(open: &OpenBackfill) -> Self {
        Self {
            accepted: Time(open.accepted),
            range: open.range.map(|(first, last)| (Time(first), Time(last))),
            rejected: open.rejected.clone().map(|(since, message)| (Time(since), message)),
        }
    }

    fn into_model(self) -> OpenBackfill {
        OpenBackfill {
            accepted: self.accepted.0,
            range: self.range.map(|(first, last)| (first.0, last.0)),
            rejected: self.rejected.map(|(since, message)| (since.0, message)),
        }
    }
}

impl WireProgress {
    pub(super) fn of(progress: &RunRequestProgress) -> Self {
        let RunRequestProgress {
            id,
            hash,
            is_backfill,
            open,
            through,
            variables_from,
            done,
            active,
            settled,
            left_out,
        } = progress;
        Self {
            id: id.clone(),
            hash: *hash,
            backfill: *is_backfill,
            open: open.as_deref().map(WireOpen::of),
            through: through.map(Time),
            variables_from: variables_from.map(Time),
            done: *done,
            active: active.iter().copied().map(Time).collect(),
            settled: settled.iter().copied().map(Time).collect(),
            left_out: Some(*left_out).filter(|count| *count > 0),
        }
    }

    pub(super) fn into_model(self) -> RunRequestProgress {
        RunRequestProgress {
            id: self.id,
            hash: self.hash,
            is_backfill: self.backfill,
            open: self.open.map(|open| Box::new(open.into_model())),
            through: self.through.map(|time| time.0),
            variables_from: self.variables_from.map(|time| time.0),
            done: self.done,
            active: self.active.into_iter().map(|time| time.0).collect(),
            settled: self.settled.into_iter().map(|time| time.0).collect(),
            left_out: self.left_out.unwrap_or(0),
        }
    }
}
