//! Chooses `spec.managedBy` for the Jobs that a CronJob controller creates (rule `job-controller-choice` in
//! `docs/parity.md`).

use std::sync::Arc;

use crate::controllers::Options;
use crate::model::{Flavor, JobController, NewJob};

#[derive(Clone, Default)]
pub(in crate::controllers) struct ManagedBy {
    /// The value of `--job-managed-by`.
    name: Option<Arc<str>>,
    /// Whether this installation's Job controller runs the Jobs by default.
    pub(super) is_own: bool,
    /// The namespace of the controller's own Pod.
    own_namespace: Option<Arc<str>>,
}

impl ManagedBy {
    /// Volcano's Jobs have no `spec.managedBy`, so nothing is set for them.
    pub(in crate::controllers) fn new(flavor: Flavor, options: &Options) -> Self {
        if flavor != Flavor::Kubernetes {
            return Self::default();
        }
        let name = options.job_managed_by.clone();
        let is_own = options.mandate.covers_manager(name.as_deref());
        Self { name, is_own, own_namespace: options.own_namespace.clone() }
    }

    /// The value to set on `job` if its template has none. `None` leaves the field unset.
    pub(super) fn of(&self, job: &NewJob) -> Option<&str> {
        let is_own_namespace = self.own_namespace.as_ref() == Some(&job.cronjob.key.namespace);
        let default = || self.is_own.then(|| JobController::default_for(&job.cronjob.spec.template, is_own_namespace));
        self.name.as_deref().filter(|_| job.job_controller.or_else(default) != Some(JobController::BuiltIn))
    }
}
