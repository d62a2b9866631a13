//! The CronJobs, Jobs and calendars in scope. Each API and namespace is watched, and can fail, by itself.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::Options;
use super::feed::{Feed, State};
use super::tasks::Tasks;
use crate::api::{decode_calendar, wire};
use crate::client::{Leader, encoded, find_leader};
use crate::cluster::Cached;
use crate::model::{Adoption, Flavor, JobObject, ObjectKey, WallTime};
use crate::plan::{CALENDAR_LABEL, Calendar};
use crate::query::{AsOf, CronJobRecord, Links, Subject, read_links};

const PROBE_INTERVAL: Duration = Duration::from_secs(2);
const LEASE_INTERVAL: Duration = Duration::from_secs(10);
const LINKS_INTERVAL: Duration = Duration::from_secs(60);

pub(super) struct Cache {
    partitions: Vec<Partition>,
    /// `None` while no Lease can be read.
    leader: Mutex<Option<Leader>>,
    /// The templates, or why they cannot be used.
    links: Mutex<Result<Links, String>>,
}

/// The objects of one API, in one namespace or in all.
struct Partition {
    flavor: Flavor,
    namespace: Option<String>,
    cronjobs: Feed<CronJobRecord>,
    jobs: Feed<JobObject>,
    calendars: Arc<Feed<Calendar>>,
}

/// A partition as one request sees it.
pub(super) struct View<'a> {
    partition: &'a Partition,
    pub(super) cronjobs: State,
    pub(super) jobs: State,
    calendars: State,
    leader: Option<Leader>,
    present: AsOf,
}

impl Cache {
    pub(super) fn start(options: &Options, flavors: &[Flavor], tasks: &Tasks) -> Self {
        let selector =
            options.selector.as_ref().map(|it| format!("?labelSelector={}", encoded(it))).unwrap_or_default();
        let mut partitions = Vec::new();
        for namespace in options.scope.namespaces.iter().map(Option::as_deref) {
            let scope = namespace.map(|name| format!("/namespaces/{}", encoded(name))).unwrap_or_default();
            let path = format!("/api/v1{scope}/configmaps?labelSelector={CALENDAR_LABEL}%3Dtrue");
            let calendars = Arc::new(Feed::start(options, tasks, &path, decode_calendar));
            for &flavor in flavors {
                let cronjobs = wire(flavor).cronjobs_path(namespace) + &selector;
                let jobs = wire(flavor).jobs_path(namespace);
                partitions.push(Partition {
                    flavor,
                    namespace: namespace.map(str::to_owned),
                    cronjobs: Feed::start(options, tasks, &cronjobs, move |text| CronJobRecord::decode(flavor, text)),
                    jobs: Feed::start(options, tasks, &jobs, move |text| JobObject::decode(flavor, text)),
                    calendars: calendars.clone(),
                });
            }
        }
        Self { partitions, leader: Mutex::default(), links: Mutex::new(Ok(Links::default())) }
    }

    /// Keeps checking that the API server responds. On a dropped network, a watch looks open for much longer.
    pub(super) async fn probe(&self, options: &Options) {
        loop {
            let response = options.client.get("/version").await;
            if response.err().is_none_or(|failure| matches!(failure.code, 400..500)) {
                let now = options.now();
                for partition in &self.partitions {
                    partition.cronjobs.on_contact(now);
                    partition.jobs.on_contact(now);
                    partition.calendars.on_contact(now);
                }
            }
            tokio::time::sleep(PROBE_INTERVAL).await;
        }
    }

    /// Polls, because the Lease may have to be searched for.
    pub(super) async fn follow_leader(&self, options: &Options) {
        let Options { client, scope, lease, .. } = options;
        loop {
            let leader = find_leader(client, scope, lease.as_ref(), options.now()).await;
            *self.leader() = leader.ok();
            tokio::time::sleep(LEASE_INTERVAL).await;
        }
    }

    /// Polls, so that `get` on the one ConfigMap is enough.
    pub(super) async fn follow_links(&self, options: &Options) {
        loop {
            let links = read_links(&options.client, options.lease.as_ref()).await;
            *self.links() = links.map_err(|error| format!("{error:#}"));
            tokio::time::sleep(LINKS_INTERVAL).await;
        }
    }

    pub(super) fn links(&self) -> MutexGuard<'_, Result<Links, String>> {
        self.links.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn leader(&self) -> MutexGuard<'_, Option<Leader>> {
        self.leader.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn views<'a>(&'a self, options: &Options) -> Vec<View<'a>> {
        let view = |partition: &'a Partition| {
            let (cronjobs, jobs) = (partition.cronjobs.state(options), partition.jobs.state(options));
            let calendars = partition.calendars.state(options);
            let present = AsOf { now: options.now(), local: options.local };
            View { partition, cronjobs, jobs, calendars, leader: self.leader().clone(), present }
        };
        self.partitions.iter().map(view).collect()
    }
}

impl View<'_> {
    pub(super) fn covers(&self, group: &str, key: &ObjectKey) -> bool {
        self.group() == group && self.namespace().is_none_or(|name| *name == *key.namespace)
    }

    pub(super) fn group(&self) -> &'static str {
        wire(self.partition.flavor).group
    }

    pub(super) fn namespace(&self) -> Option<&str> {
        self.partition.namespace.as_deref()
    }

    pub(super) fn is_loading(&self) -> bool {
        [&self.cronjobs, &self.jobs, &self.calendars].contains(&&State::Loading)
    }

    pub(super) fn is_stale(&self) -> bool {
        self.stale_since().is_some()
    }

    fn stale_since(&self) -> Option<WallTime> {
        self.cronjobs.stale_since().into_iter().chain(self.jobs.stale_since()).min()
    }

    pub(super) fn as_of(&self, subject: &Subject) -> AsOf {
        let now = known_until(self.present.now, self.stale_since(), subject.cronjob.status.last_schedule_time);
        AsOf { now, ..self.present }
    }

    /// When the outage began, if it affects a CronJob here.
    pub(super) fn no_leader_since(&self) -> Option<WallTime> {
        let since = self.leader.as_ref()?.absent_since()?;
        self.partition.cronjobs.store.list().iter().any(|cronjob| cronjob.is_unattended_since(since)).then_some(since)
    }

    pub(super) fn lacks_installation(&self) -> bool {
        let is_adopted = |cronjob: &Arc<CronJobRecord>| cronjob.adoption == Adoption::Marked;
        self.leader == Some(Leader::NoLease) && self.partition.cronjobs.store.list().iter().any(is_adopted)
    }

    /// The number of CronJobs and Jobs received.
    pub(super) fn received(&self) -> usize {
        self.partition.cronjobs.store.len() + self.partition.jobs.store.len()
    }

    /// The CronJobs and Jobs that cannot be decoded.
    pub(super) fn undecodable(&self) -> impl Iterator<Item = String> {
        let cronjobs = self.partition.cronjobs.store.unreadable_keys().into_iter().map(|key| format!("CronJob {key}"));
        cronjobs.chain(self.partition.jobs.store.unreadable_keys().into_iter().map(|key| format!("Job {key}")))
    }

    pub(super) fn subjects(&self) -> impl Iterator<Item = Subject> {
        self.subjects_in(None)
    }

    pub(super) fn cronjobs_in(&self, namespace: Option<&Arc<str>>) -> Vec<Arc<CronJobRecord>> {
        let store = &self.partition.cronjobs.store;
        namespace.map_or_else(|| store.list(), |namespace| store.in_namespace(namespace))
    }

    pub(super) fn subjects_in(&self, namespace: Option<&Arc<str>>) -> impl Iterator<Item = Subject> {
        self.cronjobs_in(namespace).into_iter().filter_map(|cronjob| self.subject(cronjob))
    }

    pub(super) fn find(&self, key: &ObjectKey) -> Option<Subject> {
        self.subject(self.partition.cronjobs.store.get(key)?)
    }

    fn subject(&self, cronjob: Arc<CronJobRecord>) -> Option<Subject> {
        let Partition { jobs, calendars, .. } = self.partition;
        let calendar = |key| calendars.store.get(&key).unwrap_or_else(|| Arc::new(Calendar::missing(key)));
        let mut children = jobs.store.children(&cronjob.uid);
        // An owner reference holds only within a namespace.
        children.retain(|job| job.key().namespace == cronjob.key.namespace);
        self.cronjobs.is_readable().then(|| Subject {
            jobs: self.jobs.is_readable().then_some(children),
            calendar: cronjob.calendar().filter(|_| self.calendars.is_readable()).map(calendar),
            cronjob,
            leader: self.leader.clone(),
            neighbours: None,
        })
    }
}

/// The time at which to judge a CronJob. It stays at the last contact, so that unseen runs do not count as overdue. After
/// an outage, a CronJob can be newer than that while other objects are still being listed.
fn known_until(now: WallTime, stale_since: Option<WallTime>, last_scheduled: Option<WallTime>) -> WallTime {
    stale_since.map_or(now, |since| since.max(last_scheduled.unwrap_or(since)).min(now))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_seen_after_the_last_contact_is_not_in_the_future() {
        let at = |seconds| WallTime::from_timestamp(seconds, 0);
        let until = |since, scheduled| known_until(at(900).unwrap(), since, scheduled).timestamp();
        assert_eq!([None, at(60), at(600), at(1200)].map(|run| until(at(300), run)), [300, 300, 600, 900]);
        assert_eq!(until(None, at(60)), 900);
    }
}
