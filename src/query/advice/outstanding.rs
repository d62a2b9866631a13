//! Advice on the outstanding times of a CronJob, and on those of its upstreams.

use super::{Advisor, advise, suggest};
use crate::model::{ALL_TIME, WallTime};
use crate::plan::Prospect;
use crate::query::{Advice, Analysis, Run, text};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Advisor<'_> {
    /// For an `explained` run that has failed or was missed, and whose time was wanted.
    pub(super) fn for_settled_time(&self, explained: &Run) -> Option<Advice> {
        let is_outstanding = self.analysis.outstanding.may_contain(explained.last_time())
            || self
                .analysis
                .outstanding
                .times_within(explained.scheduled_time..=explained.last_time())
                .next()
                .is_some();
        if is_outstanding || !self.analysis.is_ours() {
            return None;
        }
        Some(advise(
            "Its scheduled time is not outstanding, so backfill --failed does not run it again. If it has had no success \
             and needs one, backfill it with --from and --to.",
        ))
    }

    /// How the outstanding times get their runs. What their upstreams lack comes first.
    pub(super) fn for_outstanding(&self) -> Vec<Advice> {
        let Some(set) = self.analysis.reported_outstanding() else { return Vec::new() };
        let mut advice = self.for_outstanding_upstreams();
        let mut own = if let Some(repetition) = self.for_repetition() {
            repetition
        } else if set.series().is_empty() {
            advise("Backfill those that you need with --from and --to. Then clear them all with the command dismiss.")
        } else {
            advise("Start no other run. Each of the listed times has one that is active or has yet to start.")
        };
        own.text = format!("{}. {}", text::outstanding(set, self.analysis.zone), own.text);
        advice.push(own);
        advice
    }

    /// For the outstanding times that nothing is going to start. Returns `None` if there are none.
    fn for_repetition(&self) -> Option<Advice> {
        let prospects = self.analysis.plan.prospects(self.analysis.history());
        self.analysis.outstanding.times().find(|at| prospects.of(*at).is_none())?;
        if let Some(at) = self.analysis.time_that_may_be_done(ALL_TIME) {
            return Some(advise(format!(
                "{}. Check that before you repeat anything, and give up such a time with the command dismiss, --from and \
                 --to.",
                self.analysis.describe_doubt(at)
            )));
        }
        let them = if self.analysis.outstanding.count() == 1 { "it" } else { "them" };
        let text = format!("The command dismiss gives {them} up. To run {them} once the cause is fixed");
        Some(suggest(text, self.analysis.backfill_failed()))
    }

    /// [`Self::for_repetition`], as a CronJob that runs after this one shows it.
    fn for_repetition_as_upstream(&self) -> Option<Advice> {
        let (name, mut advice) = (&self.analysis.cronjob.key.name, self.for_repetition()?);
        let times = if self.analysis.outstanding.count() == 1 { "an outstanding time" } else { "outstanding times" };
        advice.text = format!("The upstream {name} has {times} that this CronJob needs. {}", advice.text);
        Some(advice)
    }

    /// For the upstreams whose outstanding times this CronJob waits for, the furthest first.
    pub(super) fn for_outstanding_upstreams(&self) -> Vec<Advice> {
        self.for_unvisited_upstreams(&mut BTreeSet::from([self.analysis.cronjob.key.name.clone()]))
    }

    fn for_unvisited_upstreams(&self, visited: &mut BTreeSet<Arc<str>>) -> Vec<Advice> {
        let mut advice = Vec::new();
        let Some(neighbours) = self.analysis.snapshot.neighbours.as_deref() else { return advice };
        if !self.analysis.needs_every_time() || self.analysis.snapshot.after().is_empty() {
            return advice;
        }
        let times = self.analysis.times_without_success();
        for name in self.analysis.snapshot.after() {
            let Some(snapshot) = self.analysis.snapshot.upstream(neighbours, name) else { continue };
            let upstream = Analysis::new(&snapshot, self.analysis.as_of(), self.analysis.evidence);
            if upstream.needs_every_time() && upstream.lacks_time_for(&times) && visited.insert(name.clone()) {
                let upstream = Advisor { analysis: &upstream };
                advice.extend(upstream.for_unvisited_upstreams(visited));
                advice.extend(upstream.for_repetition_as_upstream());
            }
        }
        advice
    }

    /// How this CronJob, which has `missed-runs: all`, gets a success for the time `at`, for which another one waits.
    pub(super) fn for_awaited_time(&self, at: WallTime, needs_resume: bool) -> Advice {
        let name = &self.analysis.cronjob.key.name;
        match self.analysis.plan.prospects(self.analysis.history()).of(at) {
            Some(Prospect::Scheduled) if needs_resume => {
                suggest(format!("To let {name} catch up, which releases this run"), self.analysis.command("resume"))
            }
            Some(_) => {
                let time = text::time(at, self.analysis.zone);
                advise(format!("Start no other run. A success of {name} for {time} releases this one."))
            }
            None => match self.for_repetition_as_upstream() {
                Some(repetition) if self.analysis.outstanding.contains(at) => repetition,
                _ if self.analysis.outstanding.may_contain(at) => {
                    advise(format!("Backfill that time of {name}, and then dismiss its times that are not listed."))
                }
                _ => advise(format!("Once that is fixed, the next successful run of {name} releases this one.")),
            },
        }
    }
}
