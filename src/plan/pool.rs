//! The annotation `pool`: CronJobs of one namespace that share a limit on their Jobs.

use std::sync::Arc;

use super::annotations::{is_name, number};
use super::moment::unquoted;
use super::{CronJobObject, Mistake};
use crate::model::WallTime;

/// The name is also the value of a label.
const LONGEST_NAME: usize = 63;

/// A pool as one of its members declares it.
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
        if !is_name(name, LONGEST_NAME) || name.trim_matches(['-', '_', '.']) != name {
            return Err(Mistake::expected(value, "a name that is a valid label value, such as db, or db=3 for 3 Jobs"));
        }
        Ok(Self { name: name.into(), limit: number(limit.trim())? })
    }

    /// The conflict with the member `strictest`, if its `limit` is smaller. The smallest limit applies.
    pub(crate) fn conflict(&self, strictest: &str, limit: u32) -> Option<Mistake> {
        let Self { name, limit: own } = self;
        (limit < *own).then(|| {
            let message = format!("pool {name} has the limit {limit}, not {own}, because CronJob {strictest} says so");
            Mistake::new(message, "give all members the same limit")
        })
    }

    /// The member whose limit applies, and that limit.
    pub(crate) fn strictest<'a>(members: impl Iterator<Item = &'a CronJobObject>) -> Option<(u32, &'a str)> {
        members.filter_map(|member| Some((member.pool()?.limit, &*member.key.name))).min()
    }
}

/// A place in the queue of a pool. The smallest gets the next slot.
///
/// It does not depend on a scheduled time: that of a frequent CronJob keeps moving, and that of a backlog is old.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Place {
    /// The run replaces a Job of its CronJob, and takes over that Job's slot.
    Inherited,
    /// The CronJob has waited since this time.
    Since(WallTime),
}

impl CronJobObject {
    /// The pool that it is a member of.
    pub(crate) fn pool(&self) -> Option<&Pool> {
        self.policy().pool.as_ref().filter(|_| !self.deleting)
    }

    /// Whether its runs depend on other CronJobs.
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
