//! Questions about all the owed times of a run history, whether they are outstanding, scheduled or part of a backfill.

use super::History;
use crate::model::WallTime;

impl History {
    /// Whether it has owed times, or keeps track of times that can become owed.
    pub(crate) fn may_have_debts(&self) -> bool {
        let mut requests = self.scheduling.requests.iter();
        self.log.owed.is_some()
            || self.log.outstanding.as_ref().is_some_and(|set| !set.is_empty())
            || requests.any(|progress| progress.open.is_some() || progress.owed_times().next().is_some())
    }

    /// Whether this stored history may lack debts that `known` has, because it is older or damaged.
    pub(crate) fn lacks_debts_of(&self, known: &Self) -> bool {
        let mut open_backfills = known.scheduling.requests.iter().filter(|progress| progress.open.is_some());
        self.log.unreadable_field.is_some()
            || self.precedes(known)
            || open_backfills.any(|progress| self.progress(&progress.id).is_none())
    }

    /// Records that the work of the owed `times` may be done.
    pub(crate) fn mark_as_maybe_done(&mut self, times: impl IntoIterator<Item = WallTime>) {
        let mut times = Vec::from_iter(times);
        if let Some(&(first, last)) = self.log.may_be_done.as_deref() {
            times.extend([first, last]);
        }
        let bounds = times.iter().copied().min().zip(times.iter().copied().max());
        self.log.may_be_done = bounds.map(Box::new);
    }
}
