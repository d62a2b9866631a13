//! Finds the open backfills that cannot start their next runs, and says why.

use super::analysis::Analysis;
use super::waiting::Waiter;
use crate::health::HeldBackfill;
use crate::model::{Reason, WallTime, later_of};
use crate::plan::{Budget, RequestKind, RunRequest};
use crate::query::{Run, RunOutcome, RunSource, text};

impl Analysis<'_> {
    pub(super) fn held_backfills(&self) -> Vec<HeldBackfill> {
        if !self.is_ours() || self.plan.errors().next().is_some() {
            return Vec::new();
        }
        self.cronjob.open_requests().filter_map(|request| self.held_backfill(request)).collect()
    }

    fn held_backfill(&self, request: &RunRequest) -> Option<HeldBackfill> {
        let open = self.history().progress(&request.id)?.open.as_deref()?;
        let rejected = open.rejected.as_ref().filter(|_| !self.awaits_next_attempt(request));
        if rejected.is_none() && self.snapshot.after().is_empty() {
            return None;
        }
        let at = self.next_time(request)?;
        let run = Run { request: Some(request.id.clone()), ..Run::new(at, RunOutcome::Waiting, RunSource::Inferred) };
        let subject = format!("The backfill run.{} cannot start {}", request.id, text::time(at, self.zone));
        if let Some((since, error)) = rejected {
            let message = Some(format!("{subject}: the Job could not be created: {error}"));
            let root_cause = Some(Reason::CreateFailed.as_str().to_owned());
            return Some(HeldBackfill { run: Run { message, root_cause, ..run }, since: *since });
        }

        let neighbours = self.snapshot.neighbours.as_deref()?;
        let obstacle = self.upstream_obstacle(neighbours, at, Some(request.kind)).filter(|it| !it.is_final)?;
        let own_runs = self.recorded.iter().filter(|run| run.request.as_ref() == Some(&request.id));
        let since = later_of(open.accepted, own_runs.map(Run::created).max());
        let run = Run { waits_for: Vec::from_iter(obstacle.cause.job_name), ..run };
        let mut run = self.with_end_of_chain(neighbours, run, &Waiter { at, request: Some(request.kind), due: since });
        run.message = run.message.map(|message| format!("{subject}: {message}"));
        Some(HeldBackfill { run, since })
    }

    /// Whether an active Job may keep the backfill `request` from trying again, and it is not reported as stuck yet. Its
    /// last rejection then says nothing about the present.
    fn awaits_next_attempt(&self, request: &RunRequest) -> bool {
        let stuck = self.history().incident().stuck.as_ref();
        let is_reported = stuck.is_some_and(|stuck| stuck.request.as_ref() == Some(&request.id));
        let blocker = self.plan.blocker(self.running().filter_map(|run| run.job_name.as_deref()));
        !is_reported && !request.force && blocker.is_some()
    }

    /// The time that the open backfill `request` starts next.
    fn next_time(&self, request: &RunRequest) -> Option<WallTime> {
        if request.kind == RequestKind::Failed {
            let prospects = self.plan.prospects(self.history());
            return self.times_left(request).into_iter().find(|at| prospects.needs_repetition(*at));
        }
        let through = self.history().progress(&request.id)?.through;
        self.plan.pending_runs().ok()?.next_backfill(request.range_of_schedule()?, through, &mut Budget::full()).ok()?
    }
}
