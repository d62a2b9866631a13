//! The queue of the reads that only reports need. It stores what it has read and enqueues the CronJob, so no reconcile
//! waits for a response.

use std::sync::{Arc, Weak};

use futures::future::join3;
use tokio::sync::Semaphore;

use crate::controllers::cronjob::shared::Shared;
use crate::controllers::term::Renewable;
use crate::engine::{Next, Reconciler, StepContext, Wake, stable_hash};
use crate::model::{JobObject, ObjectKey, WallTime};
use crate::monitor::{Confirmation, LogRead, Reading};

/// Of the whole process. Reads that hang must leave the client's request slots to the runs, even at its lowest limit.
const MOST_IN_FLIGHT: usize = 4;

/// Limits the reads of all controllers and namespaces together.
#[derive(Clone)]
pub(in crate::controllers) struct ReadPermits(Arc<Semaphore>);

impl Default for ReadPermits {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(MOST_IN_FLIGHT)))
    }
}

impl ReadPermits {
    pub(super) async fn during<T>(&self, read: impl Future<Output = T>) -> T {
        let _permit = self.0.acquire().await;
        read.await
    }
}

pub(in crate::controllers::cronjob) struct Reads(pub(in crate::controllers::cronjob) Arc<Shared>);

impl Reads {
    /// Further keys wait in the queue, where namespaces take turns.
    pub(in crate::controllers::cronjob) const CONCURRENCY: usize = MOST_IN_FLIGHT;
}

pub(in crate::controllers::cronjob) enum Read {
    /// It is dropped once the monitor no longer needs it.
    Confirmation(Weak<Confirmation>),
    /// The events that say why these Volcano Jobs are not admitted.
    Admissions(Vec<Arc<JobObject>>),
    Log(Weak<LogRead>),
}

/// The reads for one CronJob: the latest of each kind, and every log.
#[derive(Clone, Default)]
pub(in crate::controllers::cronjob) struct Wanted {
    confirmation: Weak<Confirmation>,
    admissions: Vec<Arc<JobObject>>,
    logs: Vec<Weak<LogRead>>,
}

impl Reads {
    async fn confirm(&self, key: &ObjectKey, confirmation: &Weak<Confirmation>) {
        let Shared { calls, monitoring, .. } = &*self.0;
        let Some(confirmation) = confirmation.upgrade().filter(|confirmation| !confirmation.is_read()) else { return };
        let cronjob = monitoring.permits.during(calls.read_cronjob(key)).await;
        let mut reading = Reading { version: cronjob.map(|live| live.resource_version.clone()), jobs: Vec::new() };
        if reading.version.is_ok() {
            for key in &confirmation.jobs {
                let job = monitoring.permits.during(calls.read_job(key)).await;
                reading.jobs.push(job.map(|live| live.job));
            }
        }
        confirmation.store(reading);
        monitoring.enqueue(key);
    }
}

/// A standby replica reconciles nothing, so it queues nothing.
impl Renewable for Reads {
    fn renewed(&self) -> Self {
        Self(self.0.clone())
    }
}

impl Reconciler for Reads {
    type Key = ObjectKey;
    type Message = Read;
    type Mailbox = Wanted;
    type Mail = Wanted;
    type State = ();

    fn tenant(key: &ObjectKey) -> u64 {
        stable_hash(&*key.namespace)
    }

    fn fold(&self, _key: &ObjectKey, wanted: &mut Wanted, read: Read, _now: WallTime) -> Wake {
        match read {
            Read::Confirmation(confirmation) => wanted.confirmation = confirmation,
            Read::Admissions(jobs) => wanted.admissions = jobs,
            Read::Log(read) => {
                wanted.logs.retain(|read| read.strong_count() > 0);
                wanted.logs.push(read);
            }
        }
        Wake::Now
    }

    fn collect(&self, _key: &ObjectKey, wanted: &Wanted) -> Wanted {
        wanted.clone()
    }

    fn due(&self, _key: &ObjectKey, _wanted: &Wanted, _now: WallTime) -> Option<WallTime> {
        None
    }

    fn new_state(&self, _key: &ObjectKey) {}

    async fn step(&self, key: &ObjectKey, _state: &mut (), wanted: Wanted, _step: &StepContext) -> Next {
        let admissions = self.0.read_admissions(key, &wanted.admissions);
        join3(admissions, self.confirm(key, &wanted.confirmation), self.0.read_logs(key, &wanted.logs)).await;
        Next::gone()
    }
}
