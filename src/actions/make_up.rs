//! Which outstanding times of one CronJob `trigger --failed` runs without a closer look by the user.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::backfill::times_to_repeat;
use super::target::Target;
use super::variables::times_with_reuse;
use crate::model::{Environment, WallTime};

/// Why a time is not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Doubt {
    MayBeDone,
    LostVariables,
    ReusedVariables,
    /// A request has one range, so it cannot pass over a doubtful time.
    BeforeDoubtful,
    NotSelected,
}

/// The outstanding times that nothing is going to start, divided into those to run and the others.
pub(crate) struct TimesToMakeUp {
    /// In order. No other such time lies between them.
    pub(crate) times: Vec<WallTime>,
    left_out: BTreeMap<Doubt, Vec<WallTime>>,
}

impl Target<'_> {
    /// Chooses among the times in `selected`. `given` has the variables of `--env`.
    pub(crate) fn times_to_make_up(&self, selected: &RangeInclusive<WallTime>, given: &Environment) -> TimesToMakeUp {
        let (plan, past) = (self.snapshot.plan(self.as_of), WallTime::MIN_UTC..=self.as_of.now);
        let all = times_to_repeat(&plan, &past);
        let may_be_done = self.snapshot.times_that_may_be_done(self.as_of, past);
        let (backfills, reusing) = (plan.started_backfills(), times_with_reuse(&plan, &all, given));
        let has_lost_variables = |at: WallTime| {
            let mut variables = backfills.variables(at);
            variables.add(given);
            variables.lost_with.is_some()
        };

        let mut chosen = TimesToMakeUp { times: Vec::new(), left_out: BTreeMap::new() };
        let mut has_ended = false;
        for &at in all.iter().rev() {
            let doubt = if !selected.contains(&at) {
                Doubt::NotSelected
            } else if may_be_done.contains(&at) {
                Doubt::MayBeDone
            } else if has_lost_variables(at) {
                Doubt::LostVariables
            } else if reusing.binary_search(&at).is_ok() {
                Doubt::ReusedVariables
            } else if has_ended {
                Doubt::BeforeDoubtful
            } else {
                chosen.times.push(at);
                continue;
            };
            has_ended = !chosen.times.is_empty();
            chosen.left_out.entry(doubt).or_default().push(at);
        }
        chosen.times.reverse();
        chosen.left_out.values_mut().for_each(|times| times.reverse());
        chosen
    }

    /// Names the times that are left out, each group with the reason and the next step.
    pub(crate) fn report_left_out(&self, chosen: &TimesToMakeUp) {
        let (explain, backfill) = (self.command("explain", ""), self.command("backfill", "--failed"));
        for (doubt, times) in &chosen.left_out {
            let why = match doubt {
                Doubt::MayBeDone => format!("the work may be done; see `{explain}`"),
                Doubt::LostVariables => format!("the variables of an earlier backfill are lost; see `{backfill}`"),
                Doubt::ReusedVariables => {
                    format!("the variables of an earlier backfill would be reused. To see them and decide: {backfill}")
                }
                Doubt::BeforeDoubtful => {
                    "a later time is left out. Repeat this command for the earlier ones".to_owned()
                }
                Doubt::NotSelected => format!("not part of this selection. To run all: {backfill}"),
            };
            let times = self.describe_times(times, "outstanding time");
            self.report.info(format!("{}: {times}, left out: {why}", self.snapshot.cronjob));
        }
    }
}
