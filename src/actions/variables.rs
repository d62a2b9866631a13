//! The variables with which `backfill --failed` repeats a time.
//!
//! A time is repeated with the variables of its last backfill. That may have been a trial against other data, whose
//! success would settle the time without doing its work. So a user has to agree to each variable that is *reused*:
//! one that the backfill had, and that `--env` does not set.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use anyhow::bail;

use super::backfill::{times_to_backfill, times_to_repeat};
use super::target::Target;
use crate::mask::Mask;
use crate::model::{Environment, WallTime};
use crate::plan::{PREFIX, Plan};
use crate::query::RunBy;

/// Variables as the flags that set them, with secrets masked.
fn describe(variables: &Environment) -> String {
    if variables.is_empty() {
        return "no --env".to_owned();
    }
    let flag = |(name, value)| format!("--env {}", Mask::default().apply(&format!("{name}={value}"), &[]));
    Vec::from_iter(variables.iter().map(flag)).join(" ")
}

/// Those of `times` that would be repeated with a variable that is not among those `given`.
pub(super) fn times_with_reuse(plan: &Plan, times: &[WallTime], given: &Environment) -> Vec<WallTime> {
    let backfills = plan.started_backfills();
    let is_reusing = |at: &WallTime| backfills.variables(*at).known.keys().any(|name| !given.contains_key(name));
    times.iter().copied().filter(is_reusing).collect()
}

impl Target<'_> {
    /// Whether `backfill --failed` for `range`, with the variables `given`, would reuse one.
    pub(crate) fn reuses_variables(&self, range: &RangeInclusive<WallTime>, given: &Environment) -> bool {
        let plan = self.snapshot.plan(self.as_of);
        !times_with_reuse(&plan, &times_to_repeat(&plan, range), given).is_empty()
    }

    /// Prints the variables of `backfill --failed` for `range`, and returns whether the user has to agree to them.
    pub(crate) fn show_variables(&self, range: &RangeInclusive<WallTime>, given: &Environment) -> anyhow::Result<bool> {
        if self.snapshot.cronjob.controller != RunBy::Ours {
            return Ok(false);
        }
        let plan = self.snapshot.plan(self.as_of);
        let times = times_to_repeat(&plan, range);
        let reusing = self.check_variables(&plan, &times, given)?;

        let backfills = plan.started_backfills();
        let mut groups: BTreeMap<Environment, Vec<WallTime>> = BTreeMap::new();
        for at in times {
            let mut variables = backfills.variables(at);
            variables.add(given);
            groups.entry(variables.known).or_default().push(at);
        }
        if groups.keys().any(|variables| !variables.is_empty()) {
            for (variables, times) in &groups {
                self.announce(&format!("repeats {}, with {}", self.describe_times(times, "run"), describe(variables)));
            }
        }
        if !reusing.is_empty() {
            self.warn(&format!("it reuses the variables of an earlier backfill. {}", self.without_variables(&reusing)));
        }
        Ok(!reusing.is_empty())
    }

    /// Returns those of `times` that reuse a variable. It fails if only `--env` can say what the variables of a time are.
    pub(super) fn check_variables(
        &self,
        plan: &Plan,
        times: &[WallTime],
        given: &Environment,
    ) -> anyhow::Result<Vec<WallTime>> {
        let backfills = plan.started_backfills();
        for &at in times {
            let mut variables = backfills.variables(at);
            variables.add(given);
            if let Some(id) = variables.lost_with {
                bail!(
                    "the run for {} had variables that are no longer known, because the annotation {PREFIX}run.{id} was \
                     removed. Pass them again with --env, and limit that with --from and --to. To run a time without \
                     variables, leave out --failed",
                    self.time(at)
                );
            }
        }
        let reusing = times_with_reuse(plan, times, given);
        let ambiguous = self.snapshot.times_with_failed_scheduled_run(self.as_of, &reusing);
        if let Some(&at) = ambiguous.first() {
            bail!(
                "the time {} was last backfilled with {}, and its scheduled run has failed too. A success with those \
                 variables would count for both, so nothing was started. Set each of them with --env, and limit that \
                 with --from and --to. {}",
                self.time(at),
                describe(&backfills.variables(at).known),
                self.without_variables(&ambiguous)
            );
        }
        Ok(reusing)
    }

    /// A sentence with the command that runs `times`, of which there is at least one, as the schedule would.
    fn without_variables(&self, times: &[WallTime]) -> String {
        let (first, last) = (times[0], times[times.len() - 1]);
        let has_no_gap = times_to_backfill(self, &(first..=last)).is_ok_and(|scheduled| scheduled == times);
        let (what, to) = match times {
            [_] => ("that time", first),
            _ if has_no_gap => ("those times", last),
            _ => ("such a time, here the first,", first),
        };
        let command = self.command("backfill", &self.range_flags(first, to));
        format!("To run {what} with the template's values: {command}")
    }
}
