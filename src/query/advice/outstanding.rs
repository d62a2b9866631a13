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
        if self.analysis.is_still_owed(explained.last_time()) {
            return Some(advise(
                "Start no other run for its scheduled time yet. It is owed, and becomes outstanding unless a run for it \
                 succeeds.",
            ));
        }
        if self.analysis.outstanding_of(explained) != Some(0) {
            return None;
        }
        let otherwise = match explained.request {
            Some(_) => "its backfill was called off",
            None => "it is from before the controller kept track of this CronJob's times",
        };
        Some(advise(format!(
            "Its scheduled time is not outstanding: it has succeeded since, or it was dismissed, or {otherwise}."
        )))
    }

    /// How the outstanding times get their runs. What their upstreams lack comes first.
    pub(super) fn for_outstanding(&self) -> Vec<Advice> {
        let Some(set) = self.analysis.reported_outstanding() else {
            let has_backfill = self.analysis.cronjob.open_requests().any(|request| request.range.is_some());
            return if has_backfill { self.for_outstanding_upstreams() } else { Vec::new() };
        };
        let mut advice = self.for_outstanding_upstreams();
        let mut own = if let Some(repetition) = self.for_repetition() {
            repetition
        } else if set.listed().is_empty() {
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
        if self.analysis.snapshot.after().is_empty() {
            return advice;
        }
        let times = self.analysis.times_without_success();
        for name in self.analysis.snapshot.after() {
            let Some(snapshot) = self.analysis.snapshot.upstream(neighbours, name) else { continue };
            let lacks_input = self.analysis.lacks_input(&times, &snapshot.as_upstream(self.analysis.as_of()));
            if lacks_input && visited.insert(name.clone()) {
                let upstream = Analysis::new(&snapshot, self.analysis.as_of(), self.analysis.evidence);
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
                _ => advise(format!(
                    "Once that is fixed, the next successful scheduled run of {name} releases this one."
                )),
            },
        }
    }
}
