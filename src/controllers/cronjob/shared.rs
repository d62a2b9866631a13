//! The parts of a CronJob controller that live as long as the process.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use super::calls::Calls;
use super::coordination::Table;
use super::jobs::Jobs;
use super::notifications::Enqueue;
use super::permissions::Permissions;
use super::pods::Pods;
use super::reporter::Reporter;
use crate::cache::Cache;
use crate::clock::Clock;
use crate::cluster::Leadership;
use crate::controllers::calendars::Calendars;
use crate::controllers::created_jobs::CreatedJobs;
use crate::controllers::{CronJobScope, RunOptions};
use crate::model::{Adoption, Job};
use crate::plan::CronJobObject;
use crate::reconcile::Settings;
use crate::reconcile::finalizer::owner_of;

pub(super) struct Shared {
    pub(super) settings: Settings,
    pub(super) options: RunOptions,
    /// `None` for the whole cluster.
    pub(super) namespace: Option<Arc<str>>,
    pub(super) cronjobs: Cache<CronJobObject>,
    pub(super) jobs: Jobs,
    pub(super) pods: Pods,
    pub(super) created_jobs: CreatedJobs,
    pub(super) enqueue: Enqueue,
    /// A worker has taken the last probe.
    pub(super) probed: AtomicBool,
    pub(super) calendars: Calendars,
    /// Shared with the controller of the other API.
    pub(super) table: Arc<Table>,
    pub(super) calls: Calls,
    pub(super) permissions: Permissions,
    pub(super) reporter: Reporter,
    pub(super) clock: Clock,
    /// `None` without leader election.
    pub(super) leadership: Option<Leadership>,
}

impl Shared {
    pub(super) fn beside_built_in(&self) -> bool {
        self.options.scope != CronJobScope::All
    }

    /// Whether this controller starts the runs of `cronjob`.
    pub(super) fn runs(&self, cronjob: &CronJobObject) -> bool {
        !self.beside_built_in() || self.options.scope == CronJobScope::Marked && cronjob.adoption == Adoption::Marked
    }

    /// Whether it records the runs that another controller starts. With a deadline of 0, the built-in one starts none.
    pub(super) fn observes(&self, cronjob: &CronJobObject) -> bool {
        self.beside_built_in()
            && matches!(cronjob.adoption, Adoption::Unmarked | Adoption::LabelOnly)
            && self.options.observe.selects(cronjob.observed)
    }

    /// The cached CronJob with the name in the controller reference of `job`. Its uid may differ.
    pub(super) fn owner(&self, job: &Job) -> Option<Arc<CronJobObject>> {
        self.cronjobs.get(&owner_of(job)?)
    }
}
