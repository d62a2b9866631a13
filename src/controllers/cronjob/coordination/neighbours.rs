//! The cached CronJobs of both APIs as queries see them, so that a notification can follow a chain.

use std::fmt;
use std::sync::Arc;

use super::{Shared, Table};
use crate::controllers::CronJobScope;
use crate::model::{Adoption, Flavor, ObjectKey};
use crate::plan::CronJobObject;
use crate::query::{Controller, CronJobRecord, Neighbours, Subject};

struct Caches {
    table: Arc<Table>,
    runs_all: bool,
}

impl Shared {
    /// `None` for a CronJob without upstreams.
    pub(in crate::controllers::cronjob) fn neighbours(&self, cronjob: &CronJobObject) -> Option<Arc<dyn Neighbours>> {
        let caches = || Caches { table: self.table.clone(), runs_all: self.options.scope == CronJobScope::All };
        (!cronjob.policy().after.is_empty()).then(|| Arc::new(caches()) as _)
    }
}

impl Neighbours for Caches {
    fn find(&self, flavor: Flavor, key: &ObjectKey) -> Option<Subject> {
        let api = self.table.api(flavor)?;
        let cronjob = CronJobObject::clone(&*api.cronjobs.get(key)?);
        let is_ours = self.runs_all || cronjob.adoption == Adoption::Marked;
        let (jobs, controller) =
            (api.jobs.children(&cronjob.uid), if is_ours { Controller::Ours } else { Controller::Other });
        let cronjob = Arc::new(CronJobRecord::of(flavor, cronjob, controller));
        Some(Subject { cronjob, jobs: Some(jobs), calendar: None, leader: None, neighbours: None })
    }

    fn is_complete(&self) -> bool {
        self.table.knows_all_cronjobs()
    }
}

impl fmt::Debug for Caches {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the caches of both APIs")
    }
}
