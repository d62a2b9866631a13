//! [`Step`], the public interface to one reconcile of a CronJob. It wraps the crate's `Reconcile` state machine and
//! offers the decisions that need none of this project's annotations.

use std::sync::Arc;

use super::cache::JobCache;
use super::call::{Answer, Next};
use super::memory::Memory;
use super::request::{Context, ReconcileRequest};
use super::step::{Reconcile, Settings};
use crate::model::{CronJob, EventContent, WallTime};
use crate::plan::CronJobObject;

/// One reconcile of one CronJob. Create it with [`begin`](Self::begin), then call [`advance`](Self::advance) until it
/// returns [`Next::Done`].
pub struct Step<'a>(Reconcile<'a>);

impl<'a> Step<'a> {
    /// Begins to reconcile `cronjob`, the copy from the watch cache. Keep `memory` for the next reconcile of the same
    /// CronJob.
    pub fn begin(
        settings: Settings,
        cronjob: Arc<CronJob>,
        cache: &'a dyn JobCache,
        memory: &'a mut Memory,
        now: WallTime,
    ) -> Self {
        // After a conflict, the caller's watch delivers the newer CronJob.
        memory.conflicted = None;
        let cronjob = Arc::new(CronJobObject::plain(cronjob));
        Self(Reconcile::begin(settings, Context::default(), cronjob, cache, memory, now))
    }

    /// Returns the next request, or the outcome. `answer` is the response to the previous request, and `None` only in
    /// the first call. A response of the wrong type counts as a failed request.
    pub fn advance(&mut self, answer: Option<Answer>) -> Next {
        match self.0.next_request(answer.map(Into::into)).and_then(ReconcileRequest::into_call) {
            Some(call) => Next::Call(call),
            None => Next::Done(Box::new(self.0.finish().outcome)),
        }
    }

    /// Takes the events so far, so that they can be emitted before the reconcile ends.
    pub fn take_events(&mut self) -> Vec<EventContent> {
        self.0.take_events()
    }

    /// The scheduled time for which this reconcile may still create a Job.
    pub fn pending_run(&self) -> Option<WallTime> {
        self.0.pending_run()
    }
}
