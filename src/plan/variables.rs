//! Finds the environment variables with which a scheduled time last ran, so that `backfill --failed` can repeat it with
//! them. Their values are stored only in the annotation that requested the run.

use std::ops::RangeInclusive;
use std::sync::Arc;

use super::{PendingRuns, Plan, RequestKind, RunRequest};
use crate::model::{Environment, RunRequestProgress, WallTime};
use crate::schedule::Zone;

/// The variables of the last run for a scheduled time.
#[derive(Default, PartialEq, Eq)]
pub(crate) struct Variables {
    pub(crate) known: Environment,
    /// The id of a request that has set others, and whose annotation is gone.
    pub(crate) lost_with: Option<Arc<str>>,
}

/// The backfills that decide the variables of their times, in the order in which they began.
#[derive(Clone)]
pub(crate) struct StartedBackfills<'a>(Vec<Started<'a>>);

#[derive(Clone)]
struct Started<'a> {
    progress: &'a RunRequestProgress,
    /// `None` if its annotation is gone.
    request: Option<&'a RunRequest>,
    /// The part of its range that it has started.
    times: RangeInclusive<WallTime>,
}

impl<'a> Started<'a> {
    /// What is known of a backfill without its annotation. It matters only if it had variables.
    fn without_request(progress: &'a RunRequestProgress) -> Option<Self> {
        Some(Self { progress, request: None, times: progress.variables_from?..=progress.through? })
    }

    fn of(progress: &'a RunRequestProgress, request: &'a RunRequest, zone: Zone) -> Option<Self> {
        let times = *request.resolved_range(zone)?.start()..=progress.through?;
        Some(Self { progress, request: Some(request), times })
    }
}

impl StartedBackfills<'_> {
    pub(crate) fn variables(&self, at: WallTime) -> Variables {
        let mut variables = Variables::default();
        for backfill in self.0.iter().filter(|backfill| backfill.times.contains(&at)) {
            match backfill.request {
                None => variables.lost_with = Some(backfill.progress.id.clone()),
                Some(request) if request.kind == RequestKind::Failed => variables.add(&request.env),
                Some(request) => variables = Variables { known: request.env.clone(), lost_with: None },
            }
        }
        variables
    }

    /// These backfills as they would be once the annotation of the request `id` is removed.
    fn without(&self, id: &str) -> Self {
        let backfills = self.0.iter().filter_map(|backfill| {
            if *backfill.progress.id == *id {
                Started::without_request(backfill.progress)
            } else {
                Some(backfill.clone())
            }
        });
        Self(backfills.collect())
    }
}

impl Variables {
    /// Adds the variables that a user has `given` to a repetition. They stand in for any that are lost.
    pub(crate) fn add(&mut self, given: &Environment) {
        if !given.is_empty() {
            self.known.extend(given.clone());
            self.lost_with = None;
        }
    }
}

impl Plan {
    pub(crate) fn started_backfills(&self) -> StartedBackfills<'_> {
        // The commands write their ranges with an offset, so those need no zone.
        let zone = self.pending_runs().map_or(Zone::UTC, PendingRuns::zone);
        let mut backfills = Vec::new();
        for progress in &self.cronjob.history.get().scheduling.requests {
            backfills.extend(match self.cronjob.policy().requests.iter().find(|request| request.id == progress.id) {
                Some(request) => Started::of(progress, request, zone),
                None => Started::without_request(progress),
            });
        }
        StartedBackfills(backfills)
    }

    /// Those of `requests` that must stay, because a time that is outstanding or active would be repeated with other
    /// variables without them. All others can be removed together.
    pub(crate) fn needed_for_variables<'a>(&self, requests: &[&'a RunRequest]) -> Vec<&'a RunRequest> {
        let all = self.started_backfills();
        let progress = &self.cronjob.history.get().scheduling.requests;
        let mut times = Vec::from_iter(self.outstanding().times());
        times.extend(progress.iter().flat_map(|progress| &progress.active));

        let (mut kept, mut needed) = (all.clone(), Vec::new());
        for backfill in &all.0 {
            let Some(request) = requests.iter().find(|request| request.id == backfill.progress.id) else { continue };
            let without = kept.without(&request.id);
            let mut affected = times.iter().filter(|at| backfill.times.contains(at));
            if affected.all(|at| without.variables(*at) == kept.variables(*at)) {
                kept = without;
            } else {
                needed.push(*request);
            }
        }
        needed
    }
}
