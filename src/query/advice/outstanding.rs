//! Advice on the outstanding times of a CronJob, and on those of its upstreams.

use super::{Advisor, advise, suggest};
use crate::model::WallTime;
use crate::plan::Prospect;
use crate::query::runs::repair::{ChainRepair, Doubt};
use crate::query::{Advice, Analysis, Run, text};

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

    /// How the outstanding times get their runs, together with those of the upstreams that this CronJob waits for.
    pub(super) fn for_outstanding(&self) -> Vec<Advice> {
        let (repair, set) = (self.analysis.chain_repair(), self.analysis.reported_outstanding());
        let mut advice = self.for_repair(&repair);
        let Some(set) = set else { return advice };
        let summary = text::outstanding(set, self.analysis.zone);
        if self.analysis.oldest_to_repeat().is_none() {
            advice.push(match set.remainder().filter(|_| set.listed().is_empty()) {
                Some(rest) => suggest(
                    format!("{summary}. Backfill those that you need with --from and --to. Then clear them all"),
                    self.analysis.dismissal(rest.first, rest.last),
                ),
                None => advise(format!(
                    "{summary}. Start no other run for them. Each of the listed times has one that is active or has yet \
                     to start."
                )),
            });
        } else if let Some(first) = advice.first_mut() {
            first.text = format!("{summary}. {}", first.text);
        }
        advice
    }

    /// The command of `repair`, and after it what needs a decision by the user.
    fn for_repair(&self, repair: &ChainRepair) -> Vec<Advice> {
        let (key, mut advice) = (&self.analysis.cronjob.key, Vec::new());
        for upstream in &repair.released {
            let text =
                "This CronJob needs outstanding times of an upstream that is released. To run or dismiss them, first";
            advice.push(suggest(text, format!("adopt {upstream}")));
        }
        if let Some(command) = &repair.command {
            let lack = match &repair.upstreams[..] {
                [] => String::new(),
                [name] => format!("This CronJob needs an outstanding time of the upstream {name}. "),
                [root, ..] => format!("This CronJob needs outstanding times of its upstreams, beginning with {root}. "),
            };
            let times = if command.includes_dependents() {
                "the outstanding times of the whole chain"
            } else if self.analysis.outstanding.count() == 1 {
                "it"
            } else {
                "them"
            };
            advice.push(suggest(
                format!("{lack}To run {times} once the cause is fixed"),
                command.arguments(&key.namespace),
            ));
            let text = "To give up times instead, narrow the range to those that need no run";
            advice.extend(repair.dismissal.clone().map(|dismissal| suggest(text, dismissal)));
        }
        for Doubt { cronjob, sentence, dismissal } in &repair.doubts {
            let place =
                if *cronjob == key.name { String::new() } else { format!("The upstream {cronjob} needs a check. ") };
            let text = format!("{place}{sentence}. Check that before you repeat anything. If the work is done");
            advice.push(suggest(text, dismissal.clone()));
        }
        advice
    }

    /// Whether only a repair or a dismissal can release the runs that wait for this CronJob's time `at`.
    pub(super) fn needs_repair_for(&self, at: WallTime) -> bool {
        let Analysis { plan, outstanding, .. } = self.analysis;
        self.analysis.needs_every_time()
            && outstanding.contains(at)
            && plan.prospects(self.analysis.history()).of(at).is_none()
    }

    /// The repair of this CronJob, as one that waits for it shows it.
    pub(super) fn for_repair_as_upstream(&self) -> Vec<Advice> {
        let mut advice = self.for_outstanding();
        if let Some(first) = advice.first_mut() {
            first.text = format!("For the upstream {}: {}", self.analysis.cronjob.key.name, first.text);
        }
        advice
    }

    /// How this CronJob, which has `missed-runs: all`, gets a success for the time `at`, for which another one waits.
    pub(super) fn for_awaited_time(&self, at: WallTime, needs_resume: bool) -> Advice {
        let name = &self.analysis.cronjob.key.name;
        let remainder = self.analysis.outstanding.remainder().filter(|rest| rest.overlaps(&(at..=at)));
        match self.analysis.plan.prospects(self.analysis.history()).of(at) {
            Some(Prospect::Scheduled) if needs_resume => {
                suggest(format!("To let {name} catch up, which releases this run"), self.analysis.command("resume"))
            }
            Some(_) => {
                let time = text::time(at, self.analysis.zone);
                advise(format!("Start no other run. A success of {name} for {time} releases this one."))
            }
            None if let Some(rest) = remainder => suggest(
                format!("Backfill that time of {name}, and then clear its times that are not listed"),
                self.analysis.dismissal(rest.first, rest.last),
            ),
            None => {
                advise(format!("Once that is fixed, the next successful scheduled run of {name} releases this one."))
            }
        }
    }
}
