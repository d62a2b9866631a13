//! Future start times. Whether an active Job will block a run cannot be known and is not considered.

use super::{AsOf, Subject};
use crate::model::WallTime;
use crate::plan::{self, Agenda};

impl Subject {
    /// The start times after now, with jitter.
    pub(crate) fn starts(&self, as_of: AsOf) -> impl Iterator<Item = WallTime> + use<> {
        let starts = |agenda: Agenda| agenda.runs_after(agenda.passed()).map(move |at| agenda.start_time(at));
        self.running_agenda(as_of).into_iter().flat_map(starts)
    }

    fn running_agenda(&self, as_of: AsOf) -> Option<Agenda> {
        self.plan(as_of).running().filter(|_| !self.has_zero_deadline())
    }
}

/// The number of starts in each minute. Index 0 is the rest of the current minute.
pub(crate) fn starts_per_minute(subjects: &[Subject], as_of: AsOf, minutes: usize) -> Vec<u32> {
    let agendas: Vec<_> = subjects.iter().filter_map(|subject| subject.running_agenda(as_of)).collect();
    plan::starts_per_minute(agendas.iter().map(|it| (it, it.passed())), as_of.now, minutes)
}
