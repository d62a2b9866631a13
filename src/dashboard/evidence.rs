//! Events and Pods for the pages that are open. They are read in the background, so a slow API server does not hold up
//! a page, and reused, so an open page costs few requests.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::SetOnce;
use tokio::time::{Instant, timeout_at};

use super::Options;
use super::app::App;
use super::tasks::Tasks;
use crate::model::{JobObject, Uid};
use crate::query::logs::Pods;
use crate::query::{AsOf, Evidence, Subject};

/// How long pages wait for a read.
const WAIT: Duration = Duration::from_millis(400);
const REFRESH_AFTER: Duration = Duration::from_secs(10);
const FORGET_AFTER: Duration = Duration::from_secs(120);

pub(super) struct EvidenceCache {
    overview: Reads<(), Evidence>,
    cronjobs: Reads<Uid, Evidence>,
    jobs: Reads<Uid, JobFacts>,
}

pub(super) struct JobFacts {
    pub(super) evidence: Evidence,
    pub(super) pods: Pods,
}

impl EvidenceCache {
    pub(super) fn new(tasks: &Tasks) -> Self {
        Self { overview: Reads::new(tasks), cronjobs: Reads::new(tasks), jobs: Reads::new(tasks) }
    }

    /// For the CronJobs whose history does not store causes.
    pub(super) fn of_all(&self, app: Arc<App>) -> Arc<Read<Evidence>> {
        self.overview.get(app.options.clock.mono(), (), "", async move {
            let as_of = AsOf { now: app.options.now(), local: app.options.local };
            let subjects: Vec<_> = (app.cache.views(&app.options).iter())
                .flat_map(|view| view.subjects())
                .filter(|subject| subject.needs_evidence(as_of))
                .collect();
            Evidence::read_many(&app.options.client, &subjects, as_of).await
        })
    }

    pub(super) fn of_cronjob(&self, options: &Options, subject: &Subject) -> Arc<Read<Evidence>> {
        let (client, own, cronjob) = (options.client.clone(), subject.clone(), &subject.cronjob);
        let now = options.now();
        let read = async move {
            let mut evidence = Evidence::read(&client, &own).await;
            evidence.find_outdated_jobs(&client, &own, now).await;
            evidence
        };
        self.cronjobs.get(options.clock.mono(), cronjob.uid.clone(), &cronjob.resource_version, read)
    }

    pub(super) fn of_job(&self, options: &Options, subject: &Subject, job: &Arc<JobObject>) -> Arc<Read<JobFacts>> {
        let (client, cronjob, own) = (options.client.clone(), subject.cronjob.clone(), job.clone());
        let now = options.now();
        self.jobs.get(options.clock.mono(), job.uid.clone(), &job.resource_version, async move {
            let (evidence, pods) =
                futures::join!(Evidence::read_job(&client, &cronjob, &own, now), Pods::read(&client, &cronjob, &own));
            JobFacts { evidence, pods: pods.unwrap_or_default() }
        })
    }
}

struct Reads<K, T> {
    by_key: Mutex<HashMap<K, Arc<Read<T>>>>,
    tasks: Tasks,
}

pub(super) struct Read<T> {
    started: Instant,
    /// The object's resource version at that time.
    version: Box<str>,
    previous: Option<Arc<T>>,
    result: SetOnce<Arc<T>>,
}

impl<K: Eq + Hash, T: Send + Sync + 'static> Reads<K, T> {
    fn new(tasks: &Tasks) -> Self {
        Self { by_key: Mutex::default(), tasks: tasks.clone() }
    }

    /// Starts `fetch`, unless a read is in flight or current.
    fn get(
        &self,
        now: Instant,
        key: K,
        version: &str,
        fetch: impl Future<Output = T> + Send + 'static,
    ) -> Arc<Read<T>> {
        let mut reads = self.by_key.lock().unwrap_or_else(PoisonError::into_inner);
        reads.retain(|_, read| now < read.started + FORGET_AFTER);
        let last = reads.get(&key);
        let previous = last.and_then(|read| read.result.get().cloned());
        if let Some(read) = last
            && (previous.is_none() || (*read.version == *version && now < read.started + REFRESH_AFTER))
        {
            return read.clone();
        }
        let read = Arc::new(Read { started: now, version: version.into(), previous, result: SetOnce::new() });
        reads.insert(key, read.clone());
        let pending = read.clone();
        self.tasks.spawn(async move { pending.result.set(Arc::new(fetch.await)) });
        read
    }
}

impl<T> Read<T> {
    /// The newest result after a short wait; `None` while the first read is in flight.
    pub(super) async fn latest(&self) -> Option<Arc<T>> {
        let result = timeout_at(self.started + WAIT, self.result.wait()).await;
        result.ok().or(self.previous.as_ref()).cloned()
    }

    pub(super) async fn finished(&self) -> Arc<T> {
        self.result.wait().await.clone()
    }
}
