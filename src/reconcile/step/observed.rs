//! The reconcile of a CronJob that another controller runs.

use chrono::SubsecRound;

use super::{ActiveList, Reconcile, Task};
use crate::reconcile::request::Validity;

impl Reconcile<'_> {
    /// There is nothing to decide. The only write is that of the history.
    pub(super) fn observe_only(&mut self) {
        self.report_problems();
        self.memory.runs.forget_open();
        self.validity = Validity::Valid;
        self.active = ActiveList::new(self.base.status.active.clone());
        let journal = &mut self.memory.runs.journal;
        if journal.history().observed.is_none_or(|since| since > self.now) {
            let history = journal.change();
            (history.observed, history.paused) = (Some(self.now.trunc_subsecs(0)), None);
        }
        self.todo = [Task::Assess, Task::WriteHistory].into();
    }
}
