//! Requests the outstanding times of several CronJobs, upstreams first, for `backfill --failed` and `trigger --failed`.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use super::backfill::wait::{self, Times};
use super::batch::{Batch, DoneLines};
use super::session::Session;
use crate::actions::{self, BackfillOptions, RunParameters};
use crate::model::{Uid, WallTime};
use crate::plan::Prospect;
use crate::query::{CronJobSnapshot, levels};

/// What a command has found.
#[derive(Default)]
pub(super) struct Repetitions {
    pub(super) chosen: Vec<CronJobSnapshot>,
    /// Those whose outstanding times get no request.
    pub(super) left_out: Vec<CronJobSnapshot>,
    /// The dependents that have no time to run. Their scheduled runs may be waiting for the repair.
    pub(super) following: Vec<CronJobSnapshot>,
    pub(super) times: Times,
    /// The chosen ones whose times are repeated with variables of earlier backfills.
    pub(super) reusing: BTreeSet<Uid>,
}

impl Repetitions {
    /// Adds the scheduled runs that wait for a time of the chosen CronJobs, directly or through others, so that
    /// [`Self::wait`] covers them. Keeps only the following CronJobs that have such runs.
    pub(super) fn add_waiting_runs(&mut self, session: &Session) {
        let (as_of, members) = (session.as_of, [&self.chosen[..], &self.following].concat());
        for dependent in levels(members).into_iter().flatten() {
            let plan = dependent.plan(as_of);
            let prospects = plan.prospects(plan.cronjob().history.get());
            let mut waiting = Vec::new();
            for upstream in dependent.upstreams() {
                let Some(inputs) = self.times.get(&upstream.cronjob.uid) else { continue };
                waiting.extend(dependent.times_needing(as_of, &upstream, inputs));
            }
            waiting.retain(|at| *at <= as_of.now && prospects.of(*at) == Some(Prospect::Scheduled));
            if !waiting.is_empty() {
                let own = self.times.entry(dependent.cronjob.uid.clone()).or_default();
                *own = Vec::from_iter(BTreeSet::from_iter(own.iter().copied().chain(waiting)));
            }
        }
        self.following.retain(|snapshot| self.times.contains_key(&snapshot.cronjob.uid));
    }

    /// Requests the outstanding times of each chosen CronJob within its `range`. One for which that fails is left out.
    pub(super) async fn request(
        &mut self,
        session: &Session,
        parameters: RunParameters,
        range: impl Fn(&CronJobSnapshot) -> anyhow::Result<RangeInclusive<WallTime>>,
    ) -> anyhow::Result<()> {
        let chosen = std::mem::take(&mut self.chosen);
        let together = chosen.iter().map(|snapshot| snapshot.cronjob.uid.clone()).collect();
        let options = BackfillOptions { parameters, together, may_reuse_variables: self.reusing.clone() };
        let batch = Batch::of_backfills(session, chosen.len(), DoneLines::Hidden);
        for level in levels(chosen) {
            let results = batch.run(level, async |target| {
                let range = range(&target.snapshot)?;
                actions::backfill_failed(target, range, &options).await
            });
            for (snapshot, result) in results.await? {
                if result.is_some() { self.chosen.push(snapshot) } else { self.left_out.push(snapshot) }
            }
        }
        Ok(())
    }

    /// Waits until the requested times have succeeded, or cannot.
    pub(super) async fn wait(self, session: &Session) -> anyhow::Result<()> {
        wait::for_all(session, [self.chosen, self.following].concat(), self.left_out, &self.times).await
    }
}
