//! Finds the one command that runs the outstanding times of a CronJob, and those of the upstreams that it waits for.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::analysis::Analysis;
use super::waiting::LONGEST_CHAIN;
use crate::model::{ALL_TIME, Repair, Uid, WallTime};
use crate::query::{AsOf, CronJobSnapshot, Evidence, Neighbours, text};

/// What a CronJob and the chain above it need.
#[derive(Default)]
pub(in crate::query) struct ChainRepair {
    /// `None` if nothing is to be repeated, or nothing without a check by the user.
    pub(in crate::query) command: Option<Repair>,
    /// The upstreams with outstanding times that the command runs, the furthest first.
    pub(in crate::query) upstreams: Vec<Arc<str>>,
    /// The arguments that dismiss the times instead: the CronJob's own, or else those of the nearest upstream with any.
    pub(in crate::query) dismissal: Option<String>,
    /// The CronJobs that it leaves out.
    pub(in crate::query) doubts: Vec<Doubt>,
    /// The arguments of the upstreams with outstanding times that another controller runs.
    pub(in crate::query) released: Vec<String>,
    /// For each visited CronJob, whether its dependents are repaired together with it.
    visited: BTreeMap<Uid, bool>,
}

/// A run that may have done its work.
pub(in crate::query) struct Doubt {
    pub(in crate::query) cronjob: Arc<str>,
    pub(in crate::query) sentence: String,
    /// The arguments that dismiss its time.
    pub(in crate::query) dismissal: String,
}

impl ChainRepair {
    /// Returns whether the CronJob of `analysis`, or one that it waits for, needs a repair.
    ///
    /// The snapshots of the upstreams have no neighbours of their own, or the analysis of each would follow the chain again.
    fn visit(&mut self, analysis: &Analysis<'_>, neighbours: Option<&dyn Neighbours>) -> bool {
        let (cronjob, is_upstream) = (&analysis.snapshot.cronjob, !self.visited.is_empty());
        self.visited.insert(cronjob.uid.clone(), false);
        let follows_repair = neighbours.is_some_and(|neighbours| self.visit_upstreams(analysis, neighbours));
        if is_upstream && !analysis.is_ours() {
            self.released.push(cronjob.arguments());
        }
        let oldest = analysis.oldest_to_repeat();
        if let Some(at) = analysis.time_that_may_be_done(ALL_TIME).filter(|_| oldest.is_some()) {
            let (sentence, dismissal) = (analysis.describe_doubt(at), analysis.dismissal(at, at));
            self.doubts.push(Doubt { cronjob: cronjob.key.name.clone(), sentence, dismissal });
        } else if let Some(oldest) = oldest {
            self.dismissal = Some(analysis.dismissal(oldest, analysis.outstanding.listed().newest().unwrap_or(oldest)));
            // `--with-dependents` leaves out a paused CronJob. It is named if the advice is for its own user.
            let is_own_pause = !is_upstream && analysis.snapshot.current_pause(analysis.as_of()).is_some();
            if !follows_repair || is_own_pause {
                let has_dependents = is_upstream || !analysis.snapshot.dependents().is_empty();
                let root =
                    Repair::of(cronjob.key.name.clone(), cronjob.flavor, cronjob.api_flag(), has_dependents, oldest);
                self.command = Some(self.command.take().into_iter().fold(root, Repair::joined));
            }
            if let Some(command) = &mut self.command {
                command.oldest = command.oldest.min(oldest);
                self.upstreams.extend(is_upstream.then(|| cronjob.key.name.clone()));
            }
        }
        let needs_repair = follows_repair || oldest.is_some();
        self.visited.insert(cronjob.uid.clone(), needs_repair);
        needs_repair
    }

    fn visit_upstreams(&mut self, analysis: &Analysis<'_>, neighbours: &dyn Neighbours) -> bool {
        let snapshot = analysis.snapshot;
        let upstreams = Vec::from_iter(snapshot.after().iter().filter_map(|name| snapshot.upstream(neighbours, name)));
        if upstreams.is_empty() || self.visited.len() > LONGEST_CHAIN {
            return false;
        }
        let (times, as_of) = (analysis.times_without_success(), analysis.as_of());
        let mut needs_repair = false;
        for upstream in upstreams.iter().filter(|upstream| analysis.lacks_input(&times, &upstream.as_upstream(as_of))) {
            needs_repair |= match self.visited.get(&upstream.cronjob.uid) {
                Some(&needs_repair) => needs_repair,
                None => self.visit(&Analysis::new(upstream, as_of, analysis.evidence), Some(neighbours)),
            };
        }
        needs_repair
    }
}

impl CronJobSnapshot {
    /// See [`Analysis::repair`].
    pub(crate) fn repair(&self, as_of: AsOf) -> Option<Repair> {
        Analysis::new(self, as_of, &Evidence::default()).repair()
    }
}

impl Analysis<'_> {
    /// The oldest outstanding time that nothing is going to start.
    pub(in crate::query) fn oldest_to_repeat(&self) -> Option<WallTime> {
        let prospects = self.plan.prospects(self.history());
        self.reported_outstanding()?.times().find(|at| prospects.of(*at).is_none())
    }

    /// The arguments of the command that dismisses the times from `first` to `last`.
    pub(in crate::query) fn dismissal(&self, first: WallTime, last: WallTime) -> String {
        format!("{} {}", self.command("dismiss"), text::range_flags(first, last, self.zone))
    }

    pub(in crate::query) fn chain_repair(&self) -> ChainRepair {
        let mut repair = ChainRepair::default();
        repair.visit(self, self.snapshot.neighbours.as_deref());
        repair
    }

    /// The command that a notification names for the outstanding times. If there is none, `explain` says why.
    pub(crate) fn repair(&self) -> Option<Repair> {
        self.reported_outstanding()?;
        self.chain_repair().command
    }
}
