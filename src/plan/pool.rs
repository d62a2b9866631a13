//! The annotation `pool`, with which CronJobs of one namespace share a limit on their active Jobs. This file parses it
//! and defines the order in which waiting CronJobs get a free slot.

use std::sync::Arc;

use super::annotations::{is_name, number};
use super::user_time::unquoted;
use super::{CronJobObject, Mistake};
use crate::model::WallTime;

/// The name of a pool is also used as a label value, which has at most 63 characters.
const MAX_NAME_LEN: usize = 63;

/// A pool as one of its member CronJobs declares it. Members can disagree about the limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Pool {
    pub(crate) name: Arc<str>,
    pub(crate) limit: u32,
}

impl Pool {
    /// Parses `NAME` or `NAME=LIMIT`.
    pub(super) fn parse(value: &str) -> Result<Self, Mistake> {
        if value.contains([';', ',', '\n']) {
            return Err(Mistake::new("it names several pools", "choose one, because a CronJob can be in only one"));
        }
        let (name, limit) = unquoted(value).split_once('=').unwrap_or((unquoted(value), "1"));
        let name = name.trim();
        if !is_name(name, MAX_NAME_LEN) || name.trim_matches(['-', '_', '.']) != name {
            return Err(Mistake::expected(value, "a name that is a valid label value, such as db, or db=3 for 3 Jobs"));
        }
        Ok(Self { name: name.into(), limit: number(limit.trim())? })
    }

    /// A warning if the member CronJob named `strictest` declares a smaller `limit`, because the smallest one applies.
    pub(crate) fn conflict(&self, strictest: &str, limit: u32) -> Option<Mistake> {
        let Self { name, limit: own } = self;
        (limit < *own).then(|| {
            let message = format!("pool {name} has the limit {limit}, not {own}, because CronJob {strictest} says so");
            Mistake::new(message, "give all members the same limit")
        })
    }

    /// The smallest limit that one of `members` declares, and the name of that CronJob.
    pub(crate) fn strictest<'a>(members: impl Iterator<Item = &'a CronJobObject>) -> Option<(u32, &'a str)> {
        members.filter_map(|member| Some((member.pool()?.limit, &*member.key.name))).min()
    }
}

/// The position of a CronJob in the queue of a pool. The smallest value gets the next free slot.
///
/// It does not depend on the scheduled time of the run. That time keeps advancing for a frequent CronJob, which would
/// stay at the back, and it is old for a CronJob with a backlog, which would stay at the front.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum QueuePosition {
    /// The run replaces a Job of its own CronJob, and gets the slot of that Job.
    Inherited,
    /// The CronJob has waited since this time.
    Since(WallTime),
}

impl CronJobObject {
    /// The pool that the CronJob is a member of. A CronJob that is being deleted is in none.
    pub(crate) fn pool(&self) -> Option<&Pool> {
        self.policy().pool.as_ref().filter(|_| !self.deleting)
    }

    /// Whether its runs depend on other CronJobs, through `pool` or `after`.
    pub(crate) fn is_coordinated(&self) -> bool {
        self.policy.as_ref().is_some_and(|policy| policy.pool.is_some() || !policy.after.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pool_has_a_label_value_as_its_name_and_one_slot_by_default() {
        for (value, name, limit) in [("db", "db", 1), ("db=3", "db", 3), ("\"My_db.1 = 1000\"", "My_db.1", 1000)] {
            assert_eq!(Pool::parse(value), Ok(Pool { name: name.into(), limit }));
        }
        for value in ["", "=3", "db=", "db=0", "db=1001", "db=3=4", "-db", "a b", "a/b", "a; b", &"a".repeat(64)] {
            assert!(Pool::parse(value).is_err(), "{value}");
        }
    }
}
