//! Selects the Jobs that this controller reconciles, by `spec.managedBy`. The field is immutable, so the result never
//! changes for a Job.

use std::sync::Arc;

use super::names::MANAGED_BY_BUILT_IN;
use crate::model::BatchJob;

/// The scope of the Job controller: which Jobs it reconciles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mandate {
    /// This controller's value of `spec.managedBy`.
    name: Arc<str>,
    /// Whether the built-in controller's Jobs are in scope too.
    unmarked: bool,
}

impl Mandate {
    /// Only the Jobs whose `spec.managedBy` is `name`. The built-in controller can keep running for its own Jobs.
    pub fn marked(name: impl Into<Arc<str>>) -> Self {
        Self { name: name.into(), unmarked: false }
    }

    /// The Jobs whose `spec.managedBy` is `name`, and also all Jobs of the built-in controller, which this one
    /// replaces.
    pub fn all(name: impl Into<Arc<str>>) -> Self {
        Self { name: name.into(), unmarked: true }
    }

    /// Whether only Jobs with `spec.managedBy` are covered.
    pub(crate) fn needs_managed_by(&self) -> bool {
        !self.unmarked
    }

    /// Whether this controller reconciles the Job.
    pub fn covers(&self, job: &BatchJob) -> bool {
        self.covers_manager(job.spec.managed_by.as_deref())
    }

    /// Whether this controller reconciles Jobs with this `spec.managedBy`.
    pub(crate) fn covers_manager(&self, managed_by: Option<&str>) -> bool {
        match managed_by {
            None | Some(MANAGED_BY_BUILT_IN) => self.unmarked,
            Some(name) => *name == *self.name,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jobs::fixtures::job;

    #[test]
    fn managed_by_selects_the_controller_and_defaults_to_the_built_in_one() {
        let managed_by = |name: Option<&str>| {
            let mut job = job();
            job.spec.managed_by = name.map(Into::into);
            job
        };
        let jobs = [None, Some(MANAGED_BY_BUILT_IN), Some("a.io/ours"), Some("a.io/theirs")].map(managed_by);
        let ours = |mandate: Mandate| jobs.each_ref().map(|job| mandate.covers(job));
        assert_eq!(ours(Mandate::marked("a.io/ours")), [false, false, true, false]);
        assert_eq!(ours(Mandate::all("a.io/ours")), [true, true, true, false]);
    }
}
