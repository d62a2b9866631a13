//! [`Repair`]: the command `backfill --failed` that reports advise for outstanding times.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{Flavor, WallTime};

/// A command that runs outstanding times in one namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Repair {
    /// The CronJobs to name, each with its API, and the flag `--api` if it needs one.
    cronjobs: BTreeSet<(Arc<str>, Flavor, &'static str)>,
    with_dependents: bool,
    /// The oldest time that is known to need it.
    pub(crate) oldest: WallTime,
}

impl Repair {
    pub(crate) fn of(
        name: Arc<str>,
        flavor: Flavor,
        api_flag: &'static str,
        with_dependents: bool,
        oldest: WallTime,
    ) -> Self {
        Self { cronjobs: BTreeSet::from([(name, flavor, api_flag)]), with_dependents, oldest }
    }

    /// One command that does the work of both.
    pub(crate) fn joined(mut self, other: Self) -> Self {
        self.cronjobs.extend(other.cronjobs);
        self.with_dependents |= other.with_dependents;
        self.oldest = self.oldest.min(other.oldest);
        self
    }

    /// The names of the CronJobs at which it begins, each with its flag `--api`.
    pub(crate) fn cronjobs(&self) -> impl Iterator<Item = (&Arc<str>, &'static str)> {
        self.cronjobs.iter().map(|(name, _, api_flag)| (name, *api_flag))
    }

    pub(crate) fn includes_dependents(&self) -> bool {
        self.with_dependents
    }

    /// The arguments of `kubectl cron`.
    pub(crate) fn arguments(&self, namespace: &str) -> String {
        let api_flags = BTreeSet::from_iter(self.cronjobs.iter().map(|(_, _, api_flag)| *api_flag));
        let shared_flag = api_flags.first().copied().filter(|_| api_flags.len() == 1);
        let argument = |(name, flavor, _): &(Arc<str>, Flavor, &str)| match shared_flag {
            Some(_) => name.to_string(),
            None if *flavor == Flavor::Volcano => format!("cronjob.batch.volcano.sh/{name}"),
            None => format!("cronjob.batch/{name}"),
        };
        let names = Vec::from_iter(self.cronjobs.iter().map(argument)).join(" ");
        let dependents = if self.with_dependents { " --with-dependents" } else { "" };
        format!("backfill {names} -n {namespace}{} --failed{dependents}", shared_flag.unwrap_or_default())
    }
}
