//! The conditions that a seed combines.

use std::collections::BTreeSet;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use self::Leader::*;
use self::Policy::*;
use self::Target::*;
use self::Webhook::*;

/// Behind a webhook that hangs, five workers request this many Jobs within [`DEADLINE_S`], and four do not.
pub(super) const CRONJOBS: usize = 14;
pub(super) const DEADLINE_S: i64 = 28;
pub(super) const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(10);

/// The creates that the webhook acts on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Jobs,
    Pods,
    Both,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Webhook {
    /// It takes a second, however many requests it has.
    Slow,
    /// The API server admits each request after [`WEBHOOK_TIMEOUT`].
    Hanging,
    /// It denies the Jobs of every third CronJob, or the Pods of another third.
    Denying,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Policy {
    Allow,
    Forbid,
    Replace,
}

/// What happens to our leader. The built-in controllers keep running.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Leader {
    Steady,
    /// It stops before the runs are due, and the next one starts when they are.
    Outage,
    /// It hands over to a standby while the runs start.
    Rollout,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Conditions {
    pub(super) target: Target,
    pub(super) webhook: Webhook,
    pub(super) policy: Policy,
    pub(super) leader: Leader,
    /// A quota admits only a quarter of the Pods.
    pub(super) has_quota: bool,
    pub(super) has_deadline: bool,
    pub(super) is_wide: bool,
}

/// The seeds 1 to 12, in the order of the fields of [`Conditions`].
const PAIRWISE: [(Target, Webhook, Policy, Leader, bool, bool, bool); 12] = [
    (Both, Hanging, Replace, Steady, false, true, false),
    (Pods, Slow, Allow, Steady, true, false, true),
    (Pods, Denying, Forbid, Steady, false, true, false),
    (Both, Denying, Allow, Rollout, true, true, true),
    (Pods, Slow, Allow, Rollout, false, true, false),
    (Pods, Slow, Replace, Rollout, false, false, false),
    (Jobs, Slow, Allow, Steady, false, false, false),
    (Pods, Hanging, Allow, Outage, false, true, false),
    (Pods, Hanging, Forbid, Outage, true, false, true),
    (Both, Slow, Forbid, Outage, false, false, true),
    (Jobs, Denying, Replace, Outage, true, false, true),
    (Jobs, Hanging, Forbid, Rollout, true, true, false),
];

impl Conditions {
    /// A seed outside [`PAIRWISE`] takes each condition from a random row.
    pub(super) fn of(seed: u64) -> Self {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut row = || match seed {
            1..=12 => PAIRWISE[seed as usize - 1],
            _ => PAIRWISE[rng.random_range(0..PAIRWISE.len())],
        };
        Self {
            target: row().0,
            webhook: row().1,
            policy: row().2,
            leader: row().3,
            has_quota: row().4,
            has_deadline: row().5,
            is_wide: row().6,
        }
    }

    /// The parallelism of the CronJob with this number.
    pub(super) fn width(self, number: usize) -> usize {
        match (self.is_wide, number) {
            (false, _) => 1,
            (true, 0) => 100,
            (true, _) => 8,
        }
    }

    fn selects(self, kind: &str) -> bool {
        matches!((self.target, kind), (Jobs | Both, "Job") | (Pods | Both, "Pod"))
    }

    /// How long the admission of an object of this kind takes.
    pub(super) fn delay(self, kind: &str) -> Duration {
        match self.webhook {
            Slow if self.selects(kind) => Duration::from_secs(1),
            Hanging if self.selects(kind) => WEBHOOK_TIMEOUT,
            _ => Duration::ZERO,
        }
    }

    pub(super) fn denies(self, kind: &str, number: usize) -> bool {
        let third = if kind == "Job" { 1 } else { 2 };
        self.webhook == Denying && self.selects(kind) && number % 3 == third
    }
}

#[test]
fn the_first_twelve_seeds_cover_every_pair_of_conditions() {
    let levels = [3, 3, 3, 3, 2, 2, 2];
    let rows = Vec::from_iter((1..=12).map(Conditions::of).map(|it| {
        [
            it.target as u8,
            it.webhook as u8,
            it.policy as u8,
            it.leader as u8,
            it.has_quota.into(),
            it.has_deadline.into(),
            it.is_wide.into(),
        ]
    }));
    for first in 0..levels.len() {
        for second in 0..first {
            let pairs = BTreeSet::from_iter(rows.iter().map(|row| (row[first], row[second])));
            assert_eq!(pairs.len(), levels[first] * levels[second], "columns {first} and {second}");
        }
    }
}
