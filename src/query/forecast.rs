//! Future start times. Whether an active Job will block a run cannot be known and is not considered.

use super::{AsOf, Subject};
use crate::model::WallTime;
use crate::reconcile::{self, Agenda};

impl Subject {
    /// The start times after now, with jitter.
    pub(crate) fn starts(&self, as_of: AsOf) -> impl Iterator<Item = WallTime> + use<> {
        let mut agenda = self.running_agenda(as_of);
        let mut after = agenda.as_ref().map(|agenda| passed(agenda, as_of));
        std::iter::from_fn(move || {
            let current = agenda.take()?;
            let at = current.runs_after(after?).next()?;
            after = Some(at);
            Some(agenda.insert(current.after_run(after)).start_time(at))
        })
    }

    /// `None` while all runs are held.
    fn running_agenda(&self, as_of: AsOf) -> Option<Agenda> {
        let cronjob = self.effective();
        let is_held = cronjob.spec.suspend || cronjob.deleting || cronjob.is_paused_after_failures();
        self.agenda(as_of).ok().filter(|_| !is_held && !self.has_zero_deadline() && self.annotation_error().is_none())
    }
}

/// The number of starts in each minute. Index 0 is the rest of the current minute.
pub(crate) fn starts_per_minute(subjects: &[Subject], as_of: AsOf, minutes: usize) -> Vec<u32> {
    let agendas: Vec<_> = subjects.iter().filter_map(|subject| subject.running_agenda(as_of)).collect();
    reconcile::starts_per_minute(agendas.iter().map(|it| (it, passed(it, as_of))), as_of.now, minutes)
}

/// The runs scheduled after this time are still to come.
fn passed(agenda: &Agenda, as_of: AsOf) -> WallTime {
    agenda.since(Some(agenda.scheduled_by(as_of.now)))
}
