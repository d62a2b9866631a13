//! Adds a scheduled Job to the status of its CronJob if the second write of `resume` or `release` has kept the other
//! controller from doing so. The observer does the same after its own writes (rule `lost-job-recorded`).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::{StreamExt, stream};
use serde_json::Value;
use tokio::time::sleep;

use super::managers::CONCURRENCY;
use crate::api::{decode_job_object, wire};
use crate::client::{Client, CommandReporter, CronJobRecord, is_created_by_other_controller};
use crate::model::{CronJobStatus, Flavor, JobObject, Uid};
use crate::reconcile::unrecorded::{lost_run, record_run};

/// How long the other controller gets to finish a create that it had begun at our write, and then to record the Job.
const SETTLE: Duration = Duration::from_secs(2);
/// The default timeout of an admission webhook, which can hold a create for that much longer.
const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(10);

/// A CronJob of another controller that the command has just written.
pub(super) struct Written {
    pub(super) cronjob: CronJobRecord,
    /// Whether a run was due in a time zone that the other controller may have.
    pub(super) may_be_starting: bool,
}

type JobsByOwner = BTreeMap<Uid, Vec<JobObject>>;

/// Checks all of `written`, and once more those whose Job may still be in admission.
pub(super) async fn record_lost_jobs(client: &Client, report: &dyn CommandReporter, mut written: Vec<Written>) {
    let check = Check { client, report };
    for delay in [SETTLE, WEBHOOK_TIMEOUT] {
        if written.is_empty() {
            return;
        }
        let _step = client.progress.step("Checking that the new Jobs are recorded", None);
        sleep(delay).await;
        written = check.run(written).await;
    }
}

struct Check<'a> {
    client: &'a Client,
    report: &'a dyn CommandReporter,
}

impl Check<'_> {
    /// Returns the CronJobs for which a Job may yet appear.
    async fn run(&self, written: Vec<Written>) -> Vec<Written> {
        let mut jobs = self.list_jobs(&written).await;
        let (mut with_new_jobs, mut without_new_job) = (Vec::new(), Vec::new());
        for Written { cronjob, may_be_starting } in written {
            let Some(mut own) = jobs.remove(&cronjob.uid) else { continue };
            own.retain(|job| lost_run(&cronjob, job).is_some());
            if !own.is_empty() {
                with_new_jobs.push((cronjob, own));
            } else if may_be_starting {
                without_new_job.push(Written { cronjob, may_be_starting });
            }
        }
        if !with_new_jobs.is_empty() {
            sleep(SETTLE).await;
        }
        let record = async |(cronjob, jobs): (_, Vec<_>)| self.record(cronjob, &jobs).await;
        stream::iter(with_new_jobs).for_each_concurrent(CONCURRENCY, record).await;
        without_new_job
    }

    /// The Jobs that the other controller has created for each CronJob. A CronJob is left out if they cannot be listed.
    async fn list_jobs(&self, written: &[Written]) -> JobsByOwner {
        let mut namespaces: BTreeMap<(Flavor, &str), BTreeSet<&Uid>> = BTreeMap::new();
        for Written { cronjob, .. } in written {
            namespaces.entry((cronjob.flavor, &cronjob.key.namespace)).or_default().insert(&cronjob.uid);
        }
        let lists = stream::iter(namespaces).map(async |((flavor, namespace), owners)| {
            let mut jobs = JobsByOwner::from_iter(owners.into_iter().map(|uid| (uid.clone(), Vec::new())));
            let visit = |object: &Value| add_job(&mut jobs, flavor, object);
            if let Err(error) = self.client.list(&wire(flavor).jobs_path(Some(namespace)), "", visit).await {
                self.report.warning(format!("cannot check that the new Jobs in {namespace} are recorded: {error:#}"));
                jobs.clear();
            }
            jobs
        });
        lists.buffer_unordered(CONCURRENCY).concat().await
    }

    async fn record(&self, mut cronjob: CronJobRecord, jobs: &[JobObject]) {
        // Usually the other controller has recorded them by now, and no permission to write the status is needed.
        let refreshed = cronjob.refresh(self.client).await;
        let lost = Vec::from_iter(jobs.iter().filter(|job| lost_run(&cronjob, job).is_some()));
        if lost.is_empty() {
            return;
        }
        let result = match refreshed {
            Ok(()) => cronjob.update_status(self.client, |live| status_with(live, &lost)).await,
            Err(error) => Err(error),
        };
        for job in lost {
            let name = &job.key.name;
            match &result {
                Ok(false) => {}
                Ok(true) => self.report.info(format!("{cronjob}: Job {name} is added to its status")),
                Err(error) => self.report.warning(format!(
                    "{cronjob}: its controller has not recorded Job {name}, and this command cannot: {error:#}. The \
                     next run can overlap that Job, and its run can start again if the Job is deleted"
                )),
            }
        }
    }
}

fn add_job(jobs: &mut JobsByOwner, flavor: Flavor, object: &Value) {
    if is_created_by_other_controller(object)
        && let Ok(job) = decode_job_object(flavor, &object.to_string())
        && let Some(owner) = &job.controller
        && let Some(own) = jobs.get_mut(&owner.uid)
    {
        own.push(job);
    }
}

/// The status of `cronjob` with those of `jobs` that it lacks.
fn status_with(cronjob: &CronJobRecord, jobs: &[&JobObject]) -> CronJobStatus {
    let mut status = cronjob.status.clone();
    for job in jobs {
        if let Some(at) = lost_run(cronjob, job) {
            record_run(&mut status, cronjob.flavor, job, at);
        }
    }
    status
}
