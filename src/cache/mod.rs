//! The informer caches: one for each kind and namespace scope, shared by all controllers of a process.
//!
//! Start with [`Caches`], which holds the caches of one scope and says how each kind is watched. A [`Cache`] is the
//! store and the reflector of one kind, and a [`CacheView`] shows one part of each entry to a controller.
//!
//! - Only the reflector writes a store. It calls the subscribers afterwards, in the order in which they subscribed.
//! - A reflector starts when a controller first calls [`Cache::demand`].
//! - To save memory, an entry has only the parts that a running controller needs.

mod kind;
mod pod;
mod view;

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::kind::WatchConfig;
pub(crate) use self::kind::{Cache, CacheSource, CacheStatus, FirstList, SyncState, qualified};
pub(crate) use self::pod::CachedPod;
pub(crate) use self::view::CacheView;
use crate::api::{
    ResourceKind, decode_calendar, decode_job_object, decode_labelled_cronjob, decode_whole_job, job_name_label,
};
use crate::cluster::{Cached, Variant, cached_without_owner, identity_from_fields};
use crate::diagnosis::{PodAttempt, StoredEvent};
use crate::jobs::Mandate;
use crate::mask::Mask;
use crate::model::{BatchJob, Flavor, JobCondition, JobObject, LabelSelector, ObjectKey, Pod, PodTemplate, Uid};
use crate::plan::{CALENDAR_LABEL, Calendar, CronJobObject};

/// Watches of Events last long, because resuming an idle one takes a new list, which scans all Events in etcd.
const EVENT_WATCH_TIMEOUT: (Duration, Duration) = (Duration::from_secs(1800), Duration::from_secs(3600));

pub(crate) type JobView = CacheView<JobObject, BatchJob>;
pub(crate) type PodView = CacheView<CachedPod, Pod>;

/// Which parts of the cached objects the enabled controllers need.
#[derive(Clone, Default)]
pub(crate) struct Needs {
    /// For each alert label, its name and the CronJob label that supplies its value.
    pub(crate) labels: Vec<(Arc<str>, String)>,
    /// Whether `batch/v1` Jobs are decoded in full, as the Job and TTL controllers need them.
    pub(crate) batch_jobs: bool,
    /// Which Jobs the Job controller manages, or `None` if it is disabled. It needs all Pods in the cache.
    pub(crate) job_scope: Option<Mandate>,
    /// Whether Pods are kept for diagnosing failed runs.
    pub(crate) diagnosis: bool,
    /// Masks the messages in Pods, Jobs and events.
    pub(crate) mask: Mask,
}

/// All caches of one namespace scope. The arrays are indexed by [`Flavor`], that is by Kubernetes' or Volcano's API.
#[derive(Clone)]
pub(crate) struct Caches {
    source: CacheSource,
    needs: Needs,
    pub(crate) cronjobs: [Cache<CronJobObject>; 2],
    pub(crate) jobs: [Cache<JobObject>; 2],
    all_pods: Cache<CachedPod>,
    /// Used when the Job controller is disabled: the Pods that have the Job name label of each API. There are two
    /// caches because one label selector cannot match either of two labels.
    labelled_pods: [Cache<CachedPod>; 2],
    /// The Warning events that can explain a run.
    pub(crate) events: Cache<StoredEvent>,
    pub(crate) calendars: Cache<Calendar>,
}

impl Caches {
    pub(crate) fn new(source: CacheSource, needs: Needs) -> Self {
        let clock = &source.clock;
        Self {
            cronjobs: Flavor::ALL.map(|flavor| Cache::new(ResourceKind::CronJobs(flavor), clock)),
            jobs: Flavor::ALL.map(|flavor| Cache::new(ResourceKind::Jobs(flavor), clock)),
            all_pods: Cache::new(ResourceKind::Pods, clock),
            labelled_pods: Flavor::ALL.map(|_| Cache::new(ResourceKind::Pods, clock)),
            events: Cache::new(ResourceKind::Events, clock),
            calendars: Cache::new(ResourceKind::ConfigMaps, clock),
            source,
            needs,
        }
    }

    /// Which Jobs the Job controller manages, or `None` if it is disabled.
    pub(crate) fn job_scope(&self) -> Option<&Mandate> {
        self.needs.job_scope.as_ref()
    }

    pub(crate) fn batch_jobs(&self) -> JobView {
        CacheView::new(&self.jobs[Flavor::Kubernetes as usize], |job| job.batch.as_ref())
    }

    pub(crate) fn pods(&self) -> PodView {
        CacheView::new(&self.all_pods, CachedPod::pod)
    }

    /// The Pods of one API's Jobs, in the form that diagnosis reads. Pods that have succeeded may be missing.
    pub(crate) fn attempts(&self, flavor: Flavor) -> CacheView<CachedPod, PodAttempt> {
        let is_shared = self.needs.job_scope.is_some() && self.needs.diagnosis;
        let cache = if is_shared { &self.all_pods } else { &self.labelled_pods[flavor as usize] };
        match flavor {
            Flavor::Kubernetes => CacheView::new(cache, |pod| pod.attempt(Flavor::Kubernetes)),
            Flavor::Volcano => CacheView::new(cache, |pod| pod.attempt(Flavor::Volcano)),
        }
    }

    /// Spawns the reflector of each cache that has subscribers. The reflectors run until `stop` is cancelled.
    pub(crate) fn run(&self, tasks: &TaskTracker, stop: &CancellationToken) {
        let (source, watch) = (&self.source, (tasks, stop));
        for flavor in Flavor::ALL {
            let (index, labels) = (flavor as usize, self.needs.labels.clone());
            self.cronjobs[index].run(
                source,
                watch,
                WatchConfig::new(0, move |text| decode_labelled_cronjob(text, &labels)),
            );
            self.jobs[index].run(source, watch, self.job_watch(flavor));
            let (store, clock) = ((*self.labelled_pods[index]).clone(), source.clock.clone());
            let mask = self.needs.mask.clone();
            let pods = WatchConfig {
                selector: format!("?labelSelector={}", job_name_label(flavor)),
                is_optional: true,
                variant: Variant { reports_unkept: true, ..Variant::default() },
                ..WatchConfig::new(5, move |text| CachedPod::decode_attempt(text, &store, clock.wall(), &mask))
            };
            self.labelled_pods[index].run(source, watch, pods);
        }
        let (store, diagnosis) = ((*self.all_pods).clone(), self.needs.diagnosis);
        let (clock, mask) = (source.clock.clone(), self.needs.mask.clone());
        let decode = move |text: &str| CachedPod::decode(text, diagnosis.then_some(&store), clock.wall(), &mask);
        // Jobs are listed first. A Pod that is listed before its finished Job is stored in full at first, and the
        // allocator does not return that memory.
        let after = Some(self.jobs[Flavor::Kubernetes as usize].status().clone());
        self.all_pods.run(source, watch, WatchConfig { after, ..WatchConfig::new(3, decode) });
        let mask = self.needs.mask.clone();
        let events = WatchConfig {
            selector: "?fieldSelector=type%3DWarning".to_owned(),
            is_optional: true,
            timeout: Some(EVENT_WATCH_TIMEOUT),
            variant: Variant { lacks_bookmarks: true, ..Variant::default() },
            ..WatchConfig::new(6, move |text| StoredEvent::decode(text, &mask))
        };
        self.events.run(source, watch, events);
        let selector = format!("?labelSelector={CALENDAR_LABEL}%3Dtrue");
        self.calendars.run(source, watch, WatchConfig { selector, ..WatchConfig::new(4, decode_calendar) });
    }

    fn job_watch(&self, flavor: Flavor) -> WatchConfig<JobObject> {
        let mask = self.needs.mask.clone();
        let summary = WatchConfig::new(1, move |text| Ok(decode_job_object(flavor, text)?.masked_by(&mask)));
        if flavor != Flavor::Kubernetes || !self.needs.batch_jobs {
            return summary;
        }
        let (job_scope, no_template) = (self.needs.job_scope.clone(), Arc::new(PodTemplate::default()));
        let mask = self.needs.mask.clone();
        let decode = move |text: &str| {
            let (job, mut batch) = decode_whole_job(text)?;
            if batch.finished() || !job_scope.as_ref().is_some_and(|job_scope| job_scope.covers(&batch)) {
                batch.spec.template = no_template.clone();
            }
            if batch.finished() {
                strip_finished_job(&mut batch);
            }
            (batch.key, batch.uid) = (job.key.clone(), job.uid.clone());
            Ok(JobObject { batch: Some(Arc::new(batch)), ..job.masked_by(&mask) })
        };
        // If the full decoding fails, the summary is still stored, so that the Job stays visible to its CronJob.
        WatchConfig {
            variant: Variant { decode_part: Some(summary.decode), ..Variant::default() },
            ..WatchConfig::new(1, decode)
        }
    }
}

/// Drops the fields that no controller reads once a Job has finished. Such a Job adopts no Pod, and its status is never
/// written again. Only the final condition is kept, because the TTL counts from its time.
fn strip_finished_job(job: &mut BatchJob) {
    let status = &mut job.status;
    let end = ["Complete", "Failed"].into_iter().find_map(|name| status.true_condition(name));
    let end = end.map(|end| JobCondition { reason: Box::default(), message: Box::default(), ..end.clone() });
    status.conditions = Vec::from_iter(end);
    (status.completed_indexes, status.failed_indexes) = (Box::default(), None);
    job.spec.selector = LabelSelector::nothing();
}

cached_without_owner!(Calendar);

impl Cached for StoredEvent {
    identity_from_fields!();
    fn owner(&self) -> Option<&Uid> {
        Some(&self.object)
    }
    fn is_kept(&self) -> bool {
        self.can_explain()
    }
}
