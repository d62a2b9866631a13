//! Since when a CronJob is paused, by which client and why.

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};

use crate::model::{Pause, WallTime, timestamp};
use crate::query::{AsOf, CronJobSnapshot};

/// A suspension, or a `pause-until` that is in effect.
#[derive(Clone, Debug)]
pub(crate) struct CurrentPause {
    pub(crate) origin: Pause,
    /// `None` for a suspension.
    pub(crate) until: Option<WallTime>,
}

impl Serialize for CurrentPause {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_map(None)?;
        for (name, text) in self.origin.fields().chain(self.until.map(|until| ("until", timestamp(until)))) {
            fields.serialize_entry(name, &text)?;
        }
        fields.end()
    }
}

impl CronJobSnapshot {
    pub(crate) fn current_pause(&self, as_of: AsOf) -> Option<CurrentPause> {
        let mut origin = Pause::clone(self.cronjob.pause.as_ref()?);
        let until = if self.cronjob.spec.suspend { None } else { Some(self.paused_until(as_of)?) };
        // A client's entry in `managedFields` moves on with each of its writes, but the history keeps the start.
        let recorded = self.cronjob.history.get().reports.suspension.filter(|suspension| suspension.until.is_none());
        origin.since = origin.since.into_iter().chain(recorded.map(|suspension| suspension.since)).min();
        Some(CurrentPause { origin, until })
    }

    /// The value of `pause-until`, if it has not passed and the controller in charge applies it.
    pub(crate) fn paused_until(&self, as_of: AsOf) -> Option<WallTime> {
        let until = self.plan(as_of).cronjob().policy().pause_until?.resolve(self.zone(as_of));
        (until > as_of.now).then_some(until)
    }
}
