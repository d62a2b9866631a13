//! Predicts what the upstream controller would write if it reconciled a CronJob, so that our writes to an observed
//! CronJob can avoid conflicts with it. The prediction is a dry run: a reconcile of the CronJob without our
//! annotations, whose requests are served from the cache and never sent.

use std::sync::Arc;

use super::{Reconcile, Settings};
use crate::model::{ApiFailure, CronJob, Finish, Job, ObjectKey, Uid, WallTime};
use crate::plan::CronJobObject;
use crate::reconcile::cache::JobCache;
use crate::reconcile::memory::Memory;
use crate::reconcile::request::{Context, ReconcileRequest, ReconcileResponse};

/// What the upstream controller is about to write, in ascending order of the harm that a conflict would do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum UpstreamWrite {
    Nothing,
    /// It writes the status or deletes a Job.
    Upkeep,
    /// It creates a Job.
    Run,
}

/// The most costly write of the upstream controller from `now` to `until`, if neither the CronJob nor its Jobs change.
pub(super) fn upstream_write(
    settings: Settings,
    cronjob: &Arc<CronJob>,
    cache: &dyn JobCache,
    now: WallTime,
    until: WallTime,
) -> UpstreamWrite {
    let dry_run = DryRun { settings, cronjob: Arc::new(CronJobObject::plain(cronjob.clone())), cache };
    let (mut write, next_due) = dry_run.reconcile_at(now);
    if let Some(due) = next_due.filter(|due| *due <= until) {
        write = write.max(dry_run.reconcile_at(due).0);
    }
    // A run that a terminating Job blocks starts as soon as that Job is gone.
    if cache.children(&cronjob.uid).iter().any(|job| job.deleting && dry_run.is_active(job)) {
        write = write.max(UpstreamWrite::Upkeep);
    }
    write
}

struct DryRun<'a> {
    settings: Settings,
    cronjob: Arc<CronJobObject>,
    cache: &'a dyn JobCache,
}

impl DryRun<'_> {
    /// Simulates a reconcile at `now`. Returns its most costly write and the next scheduled time.
    fn reconcile_at(&self, now: WallTime) -> (UpstreamWrite, Option<WallTime>) {
        let mut memory = Memory::default();
        let mut reconcile =
            Reconcile::begin(self.settings, Context::default(), self.cronjob.clone(), self, &mut memory, now);
        let (mut write, mut response) = (UpstreamWrite::Nothing, None);
        while let Some(request) = reconcile.next_request(response.take()) {
            response = Some(match request {
                ReconcileRequest::GetCronJob { .. } => ReconcileResponse::CronJob(Ok(self.cronjob.clone())),
                ReconcileRequest::GetJob { key } => ReconcileResponse::Job(self.get(&key).ok_or_else(not_found)),
                ReconcileRequest::CreateJob(new) => {
                    let key = ObjectKey::new(self.cronjob.key.namespace.clone(), &*new.name);
                    if self.get(&key).is_none() {
                        return (UpstreamWrite::Run, None);
                    }
                    // The Job has just been created and is about to be recorded, or another object has its name.
                    write = UpstreamWrite::Upkeep;
                    break;
                }
                ReconcileRequest::DeleteJob { .. } => {
                    write = UpstreamWrite::Upkeep;
                    ReconcileResponse::Deleted(Ok(()))
                }
                ReconcileRequest::PatchStatus { status, .. } if status != self.cronjob.status => {
                    write = UpstreamWrite::Upkeep;
                    break;
                }
                ReconcileRequest::PatchStatus { .. } | ReconcileRequest::PatchHistory { .. } => break,
            });
        }
        (write, reconcile.finish().outcome.next_due)
    }

    fn is_active(&self, job: &Job) -> bool {
        self.cronjob.status.active.iter().any(|entry| entry.uid == job.uid)
    }
}

impl JobCache for DryRun<'_> {
    /// Leaves out the Jobs that only our rules `own-run-readopted` and `terminated-is-failed` would act on.
    fn children(&self, owner: &Uid) -> Vec<Arc<Job>> {
        let mut jobs = self.cache.children(owner);
        jobs.retain(|job| matches!(job.finish, Some(Finish::Complete | Finish::Failed)) || self.is_active(job));
        jobs
    }

    fn get(&self, key: &ObjectKey) -> Option<Arc<Job>> {
        self.cache.get(key)
    }
}

fn not_found() -> ApiFailure {
    ApiFailure { code: 404, reason: "NotFound".into(), ..ApiFailure::default() }
}
