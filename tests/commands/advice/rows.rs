//! The rows of the table: every combination that can occur.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Problem {
    Failed,
    Missed,
    /// The Job cannot start until its template is corrected.
    Stuck,
}

/// What has asked for the run with the problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Scheduled,
    /// `trigger` with a variable.
    Triggered,
    /// `backfill` of three times with a variable.
    Backfilled,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Policy {
    Allow,
    Forbid,
    Replace,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Adopted,
    Observed,
}

/// The annotation `missed-runs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MissedRuns {
    Latest,
    /// Each scheduled time has work of its own.
    All,
}

/// How a user has paused the CronJob after the problem began.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pause {
    None,
    Suspended,
    Until,
}

/// The next scheduled run, when the user asks for advice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    Later,
    /// Its time has come, and it has no Job.
    Due,
    PastDeadline,
    /// It is working, because the template was corrected in time.
    Active,
    /// Its Job cannot start either.
    Stuck,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Row {
    pub(super) problem: Problem,
    pub(super) origin: Origin,
    pub(super) policy: Policy,
    pub(super) mode: Mode,
    pub(super) missed_runs: MissedRuns,
    pub(super) pause: Pause,
    pub(super) next: Next,
}

impl Row {
    pub(super) fn all() -> Vec<Self> {
        let mut rows = Vec::new();
        for problem in [Problem::Failed, Problem::Missed, Problem::Stuck] {
            for origin in [Origin::Scheduled, Origin::Triggered, Origin::Backfilled] {
                for policy in [Policy::Allow, Policy::Forbid, Policy::Replace] {
                    for mode in [Mode::Adopted, Mode::Observed] {
                        for pause in [Pause::None, Pause::Suspended, Pause::Until] {
                            for next in [Next::Later, Next::Due, Next::PastDeadline, Next::Active, Next::Stuck] {
                                for missed_runs in [MissedRuns::Latest, MissedRuns::All] {
                                    rows.push(Self { problem, origin, policy, mode, missed_runs, pause, next });
                                }
                            }
                        }
                    }
                }
            }
        }
        rows.retain(|row| row.can_occur() && !row.repeats_another());
        rows
    }

    fn can_occur(&self) -> bool {
        let needs_adoption =
            self.origin == Origin::Backfilled || self.pause == Pause::Until || self.missed_runs == MissedRuns::All;
        if needs_adoption && self.mode == Mode::Observed {
            return false;
        }
        // A requested run has no deadline, and waits until it can start.
        if self.problem == Problem::Missed && self.origin != Origin::Scheduled {
            return false;
        }
        match self.next {
            Next::Later => true,
            Next::Due | Next::PastDeadline => self.pause != Pause::None || self.blocks_next_run(),
            Next::Active => !self.blocks_next_run(),
            Next::Stuck => self.problem == Problem::Stuck && !self.blocks_next_run(),
        }
    }

    /// The built-in controller does not count a Job that a user has created.
    fn blocks_next_run(&self) -> bool {
        let is_counted = self.mode == Mode::Adopted || self.origin == Origin::Scheduled;
        self.problem == Problem::Stuck && self.policy == Policy::Forbid && is_counted
    }

    /// `missed-runs` matters only to the work of the schedule. So do the deadline and the kind of pause, and those only
    /// if a run is due.
    fn repeats_another(&self) -> bool {
        if self.missed_runs == MissedRuns::All && self.origin != Origin::Scheduled {
            return true;
        }
        let is_about_due_run = self.origin == Origin::Scheduled && matches!(self.next, Next::Due | Next::PastDeadline);
        match (self.pause, self.next) {
            (Pause::Until, Next::PastDeadline) => true,
            (Pause::Until, _) | (_, Next::PastDeadline) => !is_about_due_run,
            _ => false,
        }
    }
}
