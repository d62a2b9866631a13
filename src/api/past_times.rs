//! The JSON of the field `past` in a CronJob's run history annotation.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::times::CompactSeries;
use crate::model::PastTimes;

/// [`PastTimes`] documents its parts.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct WirePastTimes {
    #[serde(skip_serializing_if = "CompactSeries::is_empty")]
    succeeded: CompactSeries,
    #[serde(skip_serializing_if = "CompactSeries::is_empty")]
    dismissed: CompactSeries,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    without_input: BTreeMap<Arc<str>, CompactSeries>,
}

impl WirePastTimes {
    pub(super) fn of(past: &PastTimes) -> Self {
        let without_input = past.without_input.iter().map(|(name, times)| (name.clone(), CompactSeries::of(times)));
        Self {
            succeeded: CompactSeries::of(&past.succeeded),
            dismissed: CompactSeries::of(&past.dismissed),
            without_input: without_input.collect(),
        }
    }

    /// Returns `None` if a set is inconsistent or exceeds the limits.
    pub(super) fn into_model(self) -> Option<PastTimes> {
        let mut without_input = BTreeMap::new();
        for (name, times) in self.without_input.into_iter().filter(|(_, times)| !times.is_empty()) {
            without_input.insert(name, times.into_set()?);
        }
        Some(PastTimes { succeeded: self.succeeded.into_set()?, dismissed: self.dismissed.into_set()?, without_input })
    }
}
