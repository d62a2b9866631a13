//! The parts of a CronJob controller that live as long as the process.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use dashmap::DashSet;

use super::calls::Calls;
use super::coordination::Table;
use super::jobs::Jobs;
use super::monitor_io::MonitorIo;
use super::own_cronjobs::OwnCronJobs;
use super::permissions::Permissions;
use super::reporter::Reporter;
use crate::cache::Cache;
use crate::clock::Clock;
use crate::cluster::Leadership;
use crate::controllers::Options;
use crate::controllers::backlogs::Backlogs;
use crate::controllers::calendars::Calendars;
use crate::controllers::created_jobs::CreatedJobs;
use crate::jobs::Mandate;
use crate::model::{Job, ObjectKey, Role};
use crate::plan::CronJobObject;
use crate::reconcile::Settings;
use crate::reconcile::finalizer::owner_of;

/// The caches, clients and settings that the actors and watch handlers of one CronJob controller share.
pub(super) struct Shared {
    pub(super) settings: Settings,
    pub(super) options: Options,
    /// `None` for the whole cluster.
    pub(super) namespace: Option<Arc<str>>,
    pub(super) cronjobs: Cache<CronJobObject>,
    pub(super) own_cronjobs: OwnCronJobs,
    pub(super) jobs: Jobs,
    pub(super) monitor_io: MonitorIo,
    pub(super) created_jobs: CreatedJobs,
    /// `None` for Volcano, whose Jobs another process runs.
    pub(super) backlogs: Option<Arc<Backlogs>>,
    /// Whether a worker has taken the last probe key of the heartbeat.
    pub(super) probed: AtomicBool,
    pub(super) calendars: Calendars,
    /// The state of pools and `after` chains, shared with the controller of the other API.
    pub(super) table: Arc<Table>,
    pub(super) calls: Calls,
    pub(super) permissions: Permissions,
    pub(super) reporter: Reporter,
    pub(super) clock: Clock,
    /// `None` without leader election.
    pub(super) leadership: Option<Leadership>,
    /// Which Jobs this process's Job controller runs, or `None` if it is disabled.
    pub(super) job_scope: Option<Mandate>,
    /// The CronJobs whose run history cannot be stored, so that no finalizer waits for it.
    pub(super) without_history: DashSet<ObjectKey>,
}

impl Shared {
    /// Whether this controller runs, only observes or ignores `cronjob`.
    pub(super) fn role(&self, cronjob: &CronJobObject) -> Role {
        cronjob.role(self.options.selector())
    }

    /// The cached CronJob with the name in the controller reference of `job`. Its uid may differ.
    pub(super) fn owner(&self, job: &Job) -> Option<Arc<CronJobObject>> {
        self.cronjobs.get(&owner_of(job)?)
    }
}
