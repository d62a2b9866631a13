//! One cache for each kind and namespace scope, which all controllers of a process share.
//!
//! - Only the reflector writes a store. It calls the subscribers afterwards, in the order in which they subscribed.
//! - A reflector starts on the first demand.
//! - An entry has only the parts that a running controller needs.

mod kind;
mod pod;
mod view;

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::kind::Watch;
pub(crate) use self::kind::{Cache, Source, Status, SyncState, qualified};
pub(crate) use self::pod::CachedPod;
pub(crate) use self::view::View;
use crate::api::{
    Resource, decode_calendar, decode_job_object, decode_labelled_cronjob, decode_whole_job, job_name_label,
};
use crate::cluster::{Cached, Variant, cached_without_owner, identity_from_fields};
use crate::diagnosis::{Attempt, Event};
use crate::jobs::Mandate;
use crate::model::{BatchJob, Flavor, JobCondition, JobObject, LabelSelector, ObjectKey, Pod, PodTemplate, Uid};
use crate::plan::{CALENDAR_LABEL, Calendar, CronJobObject};

/// Resuming a quiet watch of Events takes a new list, which scans them all in etcd.
const EVENT_WATCH_TIMEOUT: (Duration, Duration) = (Duration::from_secs(1800), Duration::from_secs(3600));

pub(crate) type JobView = View<JobObject, BatchJob>;
pub(crate) type PodView = View<CachedPod, Pod>;

/// What the controllers of the process need of the entries.
#[derive(Clone, Default)]
pub(crate) struct Needs {
    /// The name of each alert label, and the label of a CronJob that has its value.
    pub(crate) labels: Vec<(Arc<str>, String)>,
    /// The whole of `batch/v1` Jobs.
    pub(crate) batch_jobs: bool,
    /// The scope of the Job controller, which needs all Pods.
    pub(crate) mandate: Option<Mandate>,
    pub(crate) diagnosis: bool,
}

/// The arrays are indexed by [`Flavor`].
#[derive(Clone)]
pub(crate) struct Caches {
    source: Source,
    needs: Needs,
    pub(crate) cronjobs: [Cache<CronJobObject>; 2],
    pub(crate) jobs: [Cache<JobObject>; 2],
    all_pods: Cache<CachedPod>,
    /// Without the Job controller: the Pods with the Job label of each API. A selector cannot ask for either of two labels.
    labelled_pods: [Cache<CachedPod>; 2],
    /// The Warning events that can explain a run.
    pub(crate) events: Cache<Event>,
    pub(crate) calendars: Cache<Calendar>,
}

impl Caches {
    pub(crate) fn new(source: Source, needs: Needs) -> Self {
        let clock = &source.clock;
        Self {
            cronjobs: Flavor::ALL.map(|flavor| Cache::new(Resource::CronJobs(flavor), clock)),
            jobs: Flavor::ALL.map(|flavor| Cache::new(Resource::Jobs(flavor), clock)),
            all_pods: Cache::new(Resource::Pods, clock),
            labelled_pods: Flavor::ALL.map(|_| Cache::new(Resource::Pods, clock)),
            events: Cache::new(Resource::Events, clock),
            calendars: Cache::new(Resource::ConfigMaps, clock),
            source,
            needs,
        }
    }

    pub(crate) fn batch_jobs(&self) -> JobView {
        View::new(&self.jobs[Flavor::Kubernetes as usize], |job| job.batch.as_ref())
    }

    pub(crate) fn pods(&self) -> PodView {
        View::new(&self.all_pods, CachedPod::pod)
    }

    /// The Pods of one API's Jobs, for diagnoses. It may leave out those that have succeeded.
    pub(crate) fn attempts(&self, flavor: Flavor) -> View<CachedPod, Attempt> {
        let is_shared = self.needs.mandate.is_some() && self.needs.diagnosis;
        let cache = if is_shared { &self.all_pods } else { &self.labelled_pods[flavor as usize] };
        match flavor {
            Flavor::Kubernetes => View::new(cache, |pod| pod.attempt(Flavor::Kubernetes)),
            Flavor::Volcano => View::new(cache, |pod| pod.attempt(Flavor::Volcano)),
        }
    }

    /// Fills the caches that have subscribers, until `stop`.
    pub(crate) fn run(&self, tasks: &TaskTracker, stop: &CancellationToken) {
        let (source, watch) = (&self.source, (tasks, stop));
        for flavor in Flavor::ALL {
            let (index, labels) = (flavor as usize, self.needs.labels.clone());
            self.cronjobs[index].run(source, watch, Watch::new(0, move |text| decode_labelled_cronjob(text, &labels)));
            self.jobs[index].run(source, watch, self.job_watch(flavor));
            let (store, clock) = ((*self.labelled_pods[index]).clone(), source.clock.clone());
            let pods = Watch {
                selector: format!("?labelSelector={}", job_name_label(flavor)),
                is_optional: true,
                variant: Variant { reports_unkept: true, ..Variant::default() },
                ..Watch::new(5, move |text| CachedPod::decode_attempt(text, &store, clock.wall()))
            };
            self.labelled_pods[index].run(source, watch, pods);
        }
        let (store, diagnosis) = ((*self.all_pods).clone(), self.needs.diagnosis);
        let clock = source.clock.clone();
        let decode = move |text: &str| CachedPod::decode(text, diagnosis.then_some(&store), clock.wall());
        // A Pod that is listed before its finished Job is kept whole at first, and the allocator does not return that memory.
        let after = Some(self.jobs[Flavor::Kubernetes as usize].status().clone());
        self.all_pods.run(source, watch, Watch { after, ..Watch::new(3, decode) });
        let events = Watch {
            selector: "?fieldSelector=type%3DWarning".to_owned(),
            is_optional: true,
            timeout: Some(EVENT_WATCH_TIMEOUT),
            variant: Variant { lacks_bookmarks: true, ..Variant::default() },
            ..Watch::new(6, Event::decode)
        };
        self.events.run(source, watch, events);
        let selector = format!("?labelSelector={CALENDAR_LABEL}%3Dtrue");
        self.calendars.run(source, watch, Watch { selector, ..Watch::new(4, decode_calendar) });
    }

    fn job_watch(&self, flavor: Flavor) -> Watch<JobObject> {
        let summary = Watch::new(1, move |text| decode_job_object(flavor, text));
        if flavor != Flavor::Kubernetes || !self.needs.batch_jobs {
            return summary;
        }
        let (mandate, no_template) = (self.needs.mandate.clone(), Arc::new(PodTemplate::default()));
        let decode = move |text: &str| {
            let (job, mut batch) = decode_whole_job(text)?;
            if batch.finished() || !mandate.as_ref().is_some_and(|mandate| mandate.covers(&batch)) {
                batch.spec.template = no_template.clone();
            }
            if batch.finished() {
                keep_only_the_end(&mut batch);
            }
            (batch.key, batch.uid) = (job.key.clone(), job.uid.clone());
            Ok(JobObject { batch: Some(Arc::new(batch)), ..job })
        };
        // A Job that only the Job controller cannot decode stays visible to its CronJob.
        Watch { variant: Variant { decode_part: Some(summary.decode), ..Variant::default() }, ..Watch::new(1, decode) }
    }
}

/// A finished Job adopts no Pod, and its status is never written again. Only its TTL needs a condition, for the time of the end.
fn keep_only_the_end(job: &mut BatchJob) {
    let status = &mut job.status;
    let end = ["Complete", "Failed"].into_iter().find_map(|name| status.true_condition(name));
    let end = end.map(|end| JobCondition { reason: Box::default(), message: Box::default(), ..end.clone() });
    status.conditions = Vec::from_iter(end);
    (status.completed_indexes, status.failed_indexes) = (Box::default(), None);
    job.spec.selector = LabelSelector::nothing();
}

cached_without_owner!(Calendar);

impl Cached for Event {
    identity_from_fields!();
    fn owner(&self) -> Option<&Uid> {
        Some(&self.object)
    }
    fn is_kept(&self) -> bool {
        self.can_explain()
    }
}
