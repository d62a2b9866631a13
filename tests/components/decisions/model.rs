//! Objects and a Job cache for the properties.

use std::sync::Arc;

use chrono::TimeDelta;
use cronjob_controller::model::{
    ApiFailure, ClusterText, CronJob, Flavor, Job, ObjectKey, OwnerReference, Uid, WallTime,
};
use cronjob_controller::reconcile::JobCache;

/// `minutes` after 2024-03-01 10:00 UTC.
pub(crate) fn at(minutes: i64) -> WallTime {
    WallTime::from_timestamp(1_709_287_200, 0).unwrap() + TimeDelta::minutes(minutes)
}

pub(crate) fn owner(flavor: Flavor) -> OwnerReference {
    let api_version = match flavor {
        Flavor::Kubernetes => "batch/v1",
        Flavor::Volcano => "batch.volcano.sh/v1alpha1",
    };
    OwnerReference { api_version: api_version.into(), kind: "CronJob".into(), name: "cj".into(), uid: "cj-uid".into() }
}

pub(crate) fn job(flavor: Flavor, name: &str, scheduled_time: Option<WallTime>) -> Job {
    Job {
        key: ObjectKey::new("ns", name),
        uid: format!("uid-of-{name}").into(),
        resource_version: "1".into(),
        creation_time: None,
        start_time: None,
        deleting: false,
        controller: Some(owner(flavor)),
        scheduled_time,
        finish: None,
        succeeded: false,
        completion_time: None,
    }
}

pub(crate) fn failure(code: u16, reason: &str) -> ApiFailure {
    ApiFailure { code, reason: reason.into(), message: ClusterText::own_words(reason), ..ApiFailure::default() }
}

#[derive(Clone)]
pub(crate) struct Cache {
    pub cronjob: Arc<CronJob>,
    pub jobs: Vec<Arc<Job>>,
    pub version: Option<Box<str>>,
}

impl JobCache for Cache {
    fn children(&self, owner: &Uid) -> Vec<Arc<Job>> {
        let owned = |job: &&Arc<Job>| job.controller.as_ref().is_some_and(|controller| controller.uid == *owner);
        self.jobs.iter().filter(owned).cloned().collect()
    }

    fn get(&self, key: &ObjectKey) -> Option<Arc<Job>> {
        self.jobs.iter().find(|job| job.key == *key).cloned()
    }

    fn version(&self) -> Option<Box<str>> {
        self.version.clone()
    }
}
