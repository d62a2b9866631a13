//! Reads the upstreams of a CronJob from the API server before a backfill's first run.
//!
//! A user requests the backfill of an upstream first, and that of its dependent a moment later. If the cache lacked the
//! first request, the dependent would start without its input.

use std::sync::Arc;

use super::cronjob_of;
use super::phase::PhaseContext;
use crate::model::{Flavor, ObjectKey};
use crate::plan::{CronJobObject, RunId, stable_hash};
use crate::reconcile::call::StepError;
use crate::reconcile::request::{ReconcileRequest, ReconcileResponse};

pub(super) struct UpstreamReads {
    /// The last one is read next.
    unread: Vec<(Flavor, ObjectKey)>,
    /// The first runs of the backfills that wait for these reads.
    first_runs: Vec<RunId>,
    /// Identifies those backfills.
    digest: u32,
    /// Whether a read has failed, or has shown a request that the cache lacks.
    is_cache_doubtful: bool,
}

fn cached_upstreams(cx: &PhaseContext<'_, '_>) -> Vec<(Flavor, Arc<CronJobObject>)> {
    let coordinator = cx.drafts.coordinator.as_ref();
    coordinator.map(|coordinator| coordinator.cached_upstreams(&cx.inputs.base)).unwrap_or_default()
}

impl UpstreamReads {
    /// The reads that the `requested` runs need, if any. They are not repeated while a backfill waits.
    pub(super) fn needed_for(cx: &PhaseContext<'_, '_>, requested: &[RunId]) -> Option<Self> {
        let history = cx.drafts.history();
        let is_first_run = |run: &&RunId| match run {
            RunId::Backfill(id, _) => history.progress(id).is_none_or(|progress| progress.through.is_none()),
            RunId::Scheduled(_) | RunId::Manual(_) => false,
        };
        let first_runs = Vec::from_iter(requested.iter().filter(is_first_run).cloned());
        let digest = stable_hash(first_runs.iter().filter_map(RunId::request).map(|id| &**id));
        if first_runs.is_empty() || digest == cx.drafts.memory.upstreams_read_for {
            return None;
        }
        let unread = cached_upstreams(cx).into_iter().map(|(flavor, upstream)| (flavor, upstream.key.clone()));
        Some(Self { unread: unread.collect(), first_runs, digest, is_cache_doubtful: false })
    }

    pub(super) fn next_request(&self) -> Option<ReconcileRequest> {
        let (flavor, key) = self.unread.last().filter(|_| !self.is_cache_doubtful)?.clone();
        Some(ReconcileRequest::GetUpstream { flavor, key })
    }

    pub(super) fn on_response(&mut self, cx: &mut PhaseContext<'_, '_>, response: ReconcileResponse) {
        self.unread.pop();
        match cronjob_of(response) {
            Ok(live) => {
                let has_requests = |cached: &CronJobObject| {
                    cached.uid == live.uid
                        && live.policy().requests.iter().all(|request| cached.policy().requests.contains(request))
                };
                self.is_cache_doubtful = !cached_upstreams(cx).iter().any(|(_, cached)| has_requests(cached));
            }
            Err(failure) => {
                cx.outputs.outcome.left_over = Some(StepError::of(&failure));
                self.is_cache_doubtful = true;
            }
        }
    }

    /// Removes the runs from `requested` that have to wait for the cache. The watch event of the upstream enqueues the
    /// CronJob again.
    pub(super) fn finish(&self, cx: &mut PhaseContext<'_, '_>, requested: &mut Vec<RunId>) {
        if self.is_cache_doubtful {
            requested.retain(|run| !self.first_runs.contains(run));
        } else {
            cx.drafts.memory.upstreams_read_for = self.digest;
        }
    }
}
