//! Reads and caches the Pods and Events that explain failed and stuck runs, which `crate::query` calls [`Evidence`].
//!
//! They are not watched, but listed for the dashboard pages that are open. Each read runs in the background, so that a
//! slow API server does not delay the page. Its result is reused, so that a page that keeps refreshing costs few
//! requests. The more lists the overview needs, the longer its result is reused. In an outage of the API server, the
//! last result stays.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::SetOnce;
use tokio::time::{Instant, timeout, timeout_at};

use super::app::App;
use super::tasks::Tasks;
use crate::client::Client;
use crate::mask::Mask;
use crate::model::{JobObject, Uid};
use crate::query::logs::Pods;
use crate::query::{AsOf, CronJobSnapshot, Evidence, Outputs, Problem};

/// For how long after the start of a read a page waits for its result.
const WAIT: Duration = Duration::from_millis(400);
/// A result is read again at this age, even if its CronJob or Job has not changed.
const REFRESH_AFTER: Duration = Duration::from_secs(10);
/// The overview sends one list in this time, on average.
const TIME_PER_LIST: Duration = Duration::from_millis(500);
/// A result that is due to be read again is removed once no page has asked for it for this long.
const FORGET_AFTER: Duration = Duration::from_secs(120);
/// The limit for reading logs, after which the next read takes the problems of that time.
const LOGS_WITHIN: Duration = Duration::from_secs(60);

pub(super) struct EvidenceCache {
    overview: Reads<(), Evidence>,
    cronjobs: Reads<Uid, Evidence>,
    jobs: Reads<Uid, JobEvidence>,
    /// The background reads that fill `outputs`.
    logs: Reads<(), ()>,
    outputs: Arc<Outputs>,
    overview_lists: Arc<OverviewLists>,
}

/// How many lists the two reads of the overview needed last time.
#[derive(Default)]
struct OverviewLists {
    for_causes: AtomicUsize,
    for_logs: AtomicUsize,
}

impl OverviewLists {
    /// How long each of the two reads waits before it is repeated.
    fn interval(&self) -> Duration {
        let lists = self.for_causes.load(Ordering::Relaxed) + self.for_logs.load(Ordering::Relaxed);
        REFRESH_AFTER.max(TIME_PER_LIST.saturating_mul(lists.try_into().unwrap_or(u32::MAX)))
    }
}

/// What is read for the Job that a CronJob's page shows.
pub(super) struct JobEvidence {
    pub(super) evidence: Evidence,
    /// The Job's Pods, from which the list of container logs is derived. `None` if they could not be read.
    pub(super) pods: Option<Pods>,
}

fn has_failures(evidence: &Evidence) -> bool {
    !evidence.failures.is_empty()
}

impl EvidenceCache {
    pub(super) fn new(tasks: &Tasks) -> Self {
        Self {
            overview: Reads::new(tasks),
            cronjobs: Reads::new(tasks),
            jobs: Reads::new(tasks),
            logs: Reads::new(tasks),
            outputs: Arc::default(),
            overview_lists: Arc::default(),
        }
    }

    /// How often the Pods and events of the overview are read.
    pub(super) fn overview_interval(&self) -> Duration {
        self.overview_lists.interval()
    }

    /// The evidence for the overview. It covers only the CronJobs whose run history does not store the causes already.
    pub(super) fn of_all(&self, app: Arc<App>) -> Arc<Read<Evidence>> {
        self.read_causes(app.options.clock.mono(), async move {
            let as_of = AsOf { now: app.contact.now(), local: app.options.local };
            let read = async { Evidence::read_many(&app.options.client, &all_snapshots(&app), as_of).await };
            app.contact.unless_outage(read, has_failures).await
        })
    }

    fn read_causes(
        &self,
        now: Instant,
        fetch: impl Future<Output = Option<Evidence>> + Send + 'static,
    ) -> Arc<Read<Evidence>> {
        let lists = self.overview_lists.clone();
        self.overview.get(now, (), "", self.overview_interval(), async move {
            let evidence = fetch.await?;
            lists.for_causes.store(evidence.lists, Ordering::Relaxed);
            Some(evidence)
        })
    }

    /// Gives `problems` the outputs that are known, and starts to read the others. No page waits for them.
    pub(super) fn add_outputs(&self, app: &App, mask: Mask, problems: Vec<&mut Problem>) {
        let options = &app.options;
        let wanted = Vec::from_iter(problems.iter().map(|problem| Problem::clone(problem)));
        problems.into_iter().for_each(|problem| self.outputs.fill(problem, &mask));
        let (outputs, client, now) =
            (self.outputs.clone(), Client { mask, ..options.client.clone() }, app.contact.now());
        self.read_logs(options.clock.mono(), async move {
            let lists = outputs.lists_needed(&wanted);
            let _late = timeout(LOGS_WITHIN, outputs.read(&client, &wanted, now)).await;
            lists
        });
    }

    /// Whether the log that explains `problem` has yet to be read.
    pub(super) fn awaits_output(&self, problem: &Problem) -> bool {
        self.outputs.counts(std::slice::from_ref(problem)).open > 0
    }

    /// `fetch` returns the number of its lists.
    fn read_logs(&self, now: Instant, fetch: impl Future<Output = usize> + Send + 'static) {
        let lists = self.overview_lists.clone();
        let read = async move {
            lists.for_logs.store(fetch.await, Ordering::Relaxed);
            Some(())
        };
        self.logs.get(now, (), "", self.overview_interval(), read);
    }

    pub(super) fn of_cronjob(&self, app: &Arc<App>, snapshot: &CronJobSnapshot) -> Arc<Read<Evidence>> {
        let (options, app) = (&app.options, app.clone());
        let (client, owned_snapshot, cronjob) = (options.client.clone(), snapshot.clone(), &snapshot.cronjob);
        let (now, contact) = (app.contact.now(), app.contact.clone());
        let read = async move {
            let mut evidence = Evidence::read(&client, &owned_snapshot).await;
            evidence.add_queues(&all_snapshots(&app));
            evidence.find_outdated_jobs(&client, &owned_snapshot, now).await;
            evidence
        };
        let read = async move { contact.unless_outage(read, has_failures).await };
        self.cronjobs.get(options.clock.mono(), cronjob.uid.clone(), &cronjob.resource_version, REFRESH_AFTER, read)
    }

    pub(super) fn of_job(&self, app: &App, snapshot: &CronJobSnapshot, job: &Arc<JobObject>) -> Arc<Read<JobEvidence>> {
        let options = &app.options;
        let (client, cronjob, owned_job) = (options.client.clone(), snapshot.cronjob.clone(), job.clone());
        let (now, contact) = (app.contact.now(), app.contact.clone());
        let read = async move {
            let (evidence, pods) = futures::join!(
                Evidence::read_job(&client, &cronjob, &owned_job, now),
                Pods::read(&client, &cronjob, &owned_job)
            );
            JobEvidence { evidence, pods: pods.ok() }
        };
        let has_failed = |job: &JobEvidence| job.pods.is_none() || has_failures(&job.evidence);
        let read = async move { contact.unless_outage(read, has_failed).await };
        self.jobs.get(options.clock.mono(), job.uid.clone(), &job.resource_version, REFRESH_AFTER, read)
    }
}

fn all_snapshots(app: &App) -> Vec<CronJobSnapshot> {
    app.cache.views(&app.options).iter().flat_map(|view| view.snapshots()).collect()
}

/// The latest read for each key.
struct Reads<K, T> {
    by_key: Mutex<HashMap<K, Entry<T>>>,
    tasks: Tasks,
}

struct Entry<T> {
    read: Arc<Read<T>>,
    /// When a page last asked for it.
    asked: Instant,
}

/// One background read, which is in flight or has finished.
pub(super) struct Read<T> {
    started: Instant,
    /// The resource version of the CronJob or Job when the read started.
    version: Box<str>,
    /// The result of the previous read, which pages show until this one has finished.
    previous: Option<Arc<T>>,
    /// After an outage this is `previous` again.
    result: SetOnce<Option<Arc<T>>>,
}

impl<K: Eq + Hash, T: Send + Sync + 'static> Reads<K, T> {
    fn new(tasks: &Tasks) -> Self {
        Self { by_key: Mutex::default(), tasks: tasks.clone() }
    }

    /// Returns the read for `key` if it is in flight, or if it began less than `interval` ago and at this resource
    /// `version`. Otherwise it spawns `fetch` and returns that new read. `fetch` returns `None` in an outage.
    fn get(
        &self,
        now: Instant,
        key: K,
        version: &str,
        interval: Duration,
        fetch: impl Future<Output = Option<T>> + Send + 'static,
    ) -> Arc<Read<T>> {
        let is_in_flight = |read: &Read<T>| read.result.get().is_none();
        let is_recent = |read: &Read<T>| now < read.started + interval;
        let mut entries = self.by_key.lock();
        entries.retain(|_, Entry { read, asked }| is_in_flight(read) || is_recent(read) || now < *asked + FORGET_AFTER);
        let mut previous = None;
        if let Some(Entry { read, asked }) = entries.get_mut(&key) {
            *asked = now;
            if is_in_flight(read) || *read.version == *version && is_recent(read) {
                return read.clone();
            }
            previous = read.result.get().cloned().flatten();
        }
        let read = Arc::new(Read { started: now, version: version.into(), previous, result: SetOnce::new() });
        entries.insert(key, Entry { read: read.clone(), asked: now });
        let pending = read.clone();
        self.tasks.spawn(async move {
            let result = fetch.await.map(Arc::new);
            pending.result.set(result.or_else(|| pending.previous.clone()))
        });
        read
    }
}

impl<T> Read<T> {
    /// Waits briefly for the result, and falls back to the previous one. Returns `None` until a read has
    /// had a result.
    pub(super) async fn latest(&self) -> Option<Arc<T>> {
        let result = timeout_at(self.started + WAIT, self.result.wait()).await;
        result.unwrap_or(&self.previous).clone()
    }

    pub(super) async fn finished(&self) -> Option<Arc<T>> {
        self.result.wait().await.clone()
    }
}

#[cfg(test)]
mod tests;
