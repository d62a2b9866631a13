//! Predicts what the upstream controller would write if it reconciled a CronJob, so that our writes to a CronJob
//! that it runs can avoid conflicts with it. The prediction is a dry run: a reconcile of the CronJob without our
//! annotations, whose requests are served from the cache and never sent.

use std::sync::Arc;

use super::{Reconcile, Settings};
use crate::model::{ApiFailure, Finish, Job, ObjectKey, Uid, WallTime};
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
    cronjob: &CronJobObject,
    cache: &dyn JobCache,
    now: WallTime,
    until: WallTime,
) -> UpstreamWrite {
    let dry_run = DryRun { settings, cronjob: Arc::new(as_upstream_sees_it(cronjob)), cache };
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

/// Whether the upstream controller starts a run by `until`, or has started one that the status does not show yet.
/// `jobs` are the Jobs of the CronJob, and may lack the newest.
pub(crate) fn has_unrecorded_run(
    settings: Settings,
    cronjob: &CronJobObject,
    jobs: &[Arc<Job>],
    now: WallTime,
    until: WallTime,
) -> bool {
    // With the Job of an unrecorded run left out, the dry run creates it.
    let recorded = jobs.iter().filter(|job| cronjob.status.active.iter().any(|entry| entry.uid == job.uid));
    upstream_write(settings, cronjob, &OwnJobs(recorded.cloned().collect()), now, until) == UpstreamWrite::Run
}

/// The CronJob without our annotations. With a deadline of 0 the upstream controller does only its upkeep, as for a
/// suspended CronJob. The spec does not have that 0 if the CronJob has a real deadline too.
fn as_upstream_sees_it(object: &CronJobObject) -> CronJobObject {
    let mut cronjob = object.cronjob.clone();
    if object.has_zero_deadline() {
        Arc::make_mut(&mut cronjob).spec.suspend = true;
    }
    CronJobObject::plain(cronjob)
}

/// The Jobs of one CronJob.
struct OwnJobs(Vec<Arc<Job>>);

impl JobCache for OwnJobs {
    fn children(&self, _owner: &Uid) -> Vec<Arc<Job>> {
        self.0.clone()
    }

    fn get(&self, key: &ObjectKey) -> Option<Arc<Job>> {
        self.0.iter().find(|job| job.key == *key).cloned()
    }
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
                ReconcileRequest::GetCronJob { .. } | ReconcileRequest::GetUpstream { .. } => {
                    ReconcileResponse::CronJob(Ok(self.cronjob.clone()))
                }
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
