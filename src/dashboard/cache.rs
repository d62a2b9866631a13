//! The dashboard's cache of CronJobs, Jobs and calendar ConfigMaps, of the controller's Lease, and of the configured
//! links.
//!
//! [`Cache`] has one partition for each API (`batch/v1` or Volcano) and namespace. Each has its own watches, so it can
//! fail without affecting the others. An HTTP request reads the partitions through [`PartitionView`]s.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

use super::DashboardOptions;
use super::contact::{Contact, Watches};
use super::feed::{Feed, FeedState};
use super::losses::ProbePath;
use super::tasks::Tasks;
use crate::api::{decode_calendar, wire};
use crate::client::{Leader, find_leader};
use crate::cluster::{Cached, Phase};
use crate::mask::Mask;
use crate::model::{Adoption, Flavor, JobObject, ObjectKey, WallTime};
use crate::plan::{CALENDAR_LABEL, Calendar};
use crate::query::{AsOf, CronJobRecord, CronJobSnapshot, Links, read_settings};
use crate::util::percent;

const LEASE_INTERVAL: Duration = Duration::from_secs(10);
const LINKS_INTERVAL: Duration = Duration::from_secs(60);

pub(super) struct Cache {
    contact: Contact,
    partitions: Vec<Partition>,
    /// The state of the controller's Lease, or `None` while it cannot be read.
    leader: Mutex<Option<Leader>>,
    /// The URL templates for links to log stores and runbooks, or the error that makes them unusable.
    links: Mutex<Result<Links, String>>,
    patterns: Mutex<Patterns>,
}

/// The administrator's masking patterns.
#[derive(Clone, Default)]
pub(super) struct Patterns {
    /// No log is read for the overview until they are known.
    pub(super) mask: Option<Mask>,
    /// Why some may be missing.
    pub(super) warning: Option<String>,
}

/// The objects of one API, in one namespace or in all.
struct Partition {
    flavor: Flavor,
    namespace: Option<String>,
    cronjobs: Feed<CronJobRecord>,
    jobs: Feed<JobObject>,
    calendars: Arc<Feed<Calendar>>,
}

/// A partition, with the state of its watches, the leader and the time as they were when one HTTP request began.
pub(super) struct PartitionView<'a> {
    partition: &'a Partition,
    /// The partition of the other API in the same namespaces, if that is watched.
    sibling: Option<&'a Partition>,
    /// Whether the user has chosen one API.
    is_api_chosen: bool,
    pub(super) cronjobs: FeedState,
    pub(super) jobs: FeedState,
    pub(super) calendars: FeedState,
    leader: Option<Leader>,
    present: AsOf,
}

impl Cache {
    pub(super) fn start(options: &DashboardOptions, contact: &Contact, flavors: &[Flavor], tasks: &Tasks) -> Self {
        let selector = options
            .selector
            .as_ref()
            .map(|selector| format!("?labelSelector={}", percent::encode(selector)))
            .unwrap_or_default();
        let mut partitions = Vec::new();
        for namespace in options.scope.namespaces.iter().map(Option::as_deref) {
            let scope = namespace.map(|name| format!("/namespaces/{}", percent::encode(name))).unwrap_or_default();
            let path = format!("/api/v1{scope}/configmaps?labelSelector={CALENDAR_LABEL}%3Dtrue");
            let calendars = Arc::new(Feed::start(options, contact, tasks, &path, decode_calendar));
            for &flavor in flavors {
                let cronjobs = wire(flavor).cronjobs_path(namespace) + &selector;
                let jobs = wire(flavor).jobs_path(namespace);
                partitions.push(Partition {
                    flavor,
                    namespace: namespace.map(str::to_owned),
                    cronjobs: Feed::start(options, contact, tasks, &cronjobs, move |text| {
                        CronJobRecord::decode(flavor, text)
                    }),
                    jobs: Feed::start(options, contact, tasks, &jobs, move |text| JobObject::decode(flavor, text)),
                    calendars: calendars.clone(),
                });
            }
        }
        Self {
            contact: contact.clone(),
            partitions,
            leader: Mutex::default(),
            links: Mutex::new(Ok(Links::default())),
            patterns: Mutex::default(),
        }
    }

    /// Records that the API server has just responded to a probe.
    pub(super) fn on_contact(&self, path: ProbePath) -> Watches {
        for partition in &self.partitions {
            partition.cronjobs.on_contact(path);
            partition.jobs.on_contact(path);
            partition.calendars.on_contact(path);
        }
        let mut phases = Vec::new();
        for Partition { cronjobs, .. } in &self.partitions {
            if cronjobs.state().is_readable() {
                phases.push(cronjobs.phase());
            }
        }
        if phases.contains(&Phase::Pausing) && !phases.contains(&Phase::Watching) { Watches::Down } else { Watches::Up }
    }

    /// Keeps `leader` up to date. It polls instead of watching, because the Lease may have to be searched for.
    pub(super) async fn poll_leader(&self, options: &DashboardOptions) {
        let DashboardOptions { client, scope, lease, .. } = options;
        loop {
            let read = find_leader(client, scope, lease.as_ref(), self.contact.now());
            if let Some(leader) = self.contact.unless_outage(read, Result::is_err).await {
                *self.leader() = leader.ok();
            }
            tokio::time::sleep(LEASE_INTERVAL).await;
        }
    }

    /// Keeps `links` and `patterns` up to date. It polls, so that the user needs only the `get` permission on the
    /// controller's ConfigMap.
    pub(super) async fn poll_links(&self, options: &DashboardOptions) {
        loop {
            let read = read_settings(&options.client, options.lease.as_ref());
            match self.contact.unless_outage(read, Result::is_err).await {
                None => {}
                Some(Ok(settings)) => {
                    let unread = settings.unread_patterns(&options.client, &options.scope, self.contact.now()).await;
                    let mistake = settings.mistake();
                    *self.patterns() = Patterns { mask: Some(settings.mask), warning: unread.or(mistake.clone()) };
                    *self.links() = mistake.map_or(Ok(settings.links), Err);
                }
                Some(Err(error)) => {
                    self.patterns().warning = Some(format!("{error:#}"));
                    *self.links() = Err(format!("{error:#}"));
                }
            }
            tokio::time::sleep(LINKS_INTERVAL).await;
        }
    }

    pub(super) fn patterns(&self) -> MutexGuard<'_, Patterns> {
        self.patterns.lock()
    }

    pub(super) fn links(&self) -> MutexGuard<'_, Result<Links, String>> {
        self.links.lock()
    }

    fn leader(&self) -> MutexGuard<'_, Option<Leader>> {
        self.leader.lock()
    }

    pub(super) fn views<'a>(&'a self, options: &DashboardOptions) -> Vec<PartitionView<'a>> {
        let view = |partition: &'a Partition| {
            let (cronjobs, jobs) = (partition.cronjobs.state(), partition.jobs.state());
            let calendars = partition.calendars.state();
            let present = AsOf { now: self.contact.now(), local: options.local };
            let is_sibling = |it: &&Partition| it.namespace == partition.namespace && it.flavor != partition.flavor;
            let (sibling, is_api_chosen) = (self.partitions.iter().find(is_sibling), options.scope.api.is_some());
            PartitionView {
                partition,
                sibling,
                is_api_chosen,
                cronjobs,
                jobs,
                calendars,
                leader: self.leader().clone(),
                present,
            }
        };
        self.partitions.iter().map(view).collect()
    }
}

impl PartitionView<'_> {
    /// Whether a CronJob with this API group and key would belong to this partition.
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
        [&self.cronjobs, &self.jobs, &self.calendars].contains(&&FeedState::Loading)
    }

    pub(super) fn is_stale(&self) -> bool {
        self.stale_since().is_some()
    }

    fn stale_since(&self) -> Option<WallTime> {
        [&self.cronjobs, &self.jobs, &self.calendars].into_iter().filter_map(FeedState::stale_since).min()
    }

    /// The time and the default time zone with which to evaluate this CronJob. See [`known_until`].
    pub(super) fn as_of(&self, snapshot: &CronJobSnapshot) -> AsOf {
        let now = known_until(self.present.now, self.stale_since(), snapshot.cronjob.status.last_schedule_time);
        AsOf { now, ..self.present }
    }

    /// Since when the controller has had no leader, if that affects a CronJob in this partition.
    pub(super) fn no_leader_since(&self) -> Option<WallTime> {
        let since = self.leader.as_ref()?.absent_since()?;
        self.partition.cronjobs.store.list().iter().any(|cronjob| cronjob.is_unattended_since(since)).then_some(since)
    }

    /// Whether this partition has an adopted CronJob although the controller's Lease was not found.
    pub(super) fn lacks_installation(&self) -> bool {
        let is_adopted = |cronjob: &Arc<CronJobRecord>| cronjob.adoption == Adoption::Marked;
        self.leader == Some(Leader::NoLease) && self.partition.cronjobs.store.list().iter().any(is_adopted)
    }

    /// The number of CronJobs and Jobs received so far, which the loading page shows.
    pub(super) fn received(&self) -> usize {
        self.partition.cronjobs.store.len() + self.partition.jobs.store.len()
    }

    /// The kind and name of each CronJob and Job that cannot be decoded.
    pub(super) fn undecodable(&self) -> impl Iterator<Item = String> {
        let cronjobs = self.partition.cronjobs.store.unreadable_keys().into_iter().map(|key| format!("CronJob {key}"));
        cronjobs.chain(self.partition.jobs.store.unreadable_keys().into_iter().map(|key| format!("Job {key}")))
    }

    pub(super) fn snapshots(&self) -> impl Iterator<Item = CronJobSnapshot> {
        self.snapshots_in(None)
    }

    pub(super) fn cronjobs_in(&self, namespace: Option<&Arc<str>>) -> Vec<Arc<CronJobRecord>> {
        let store = &self.partition.cronjobs.store;
        namespace.map_or_else(|| store.list(), |namespace| store.in_namespace(namespace))
    }

    pub(super) fn snapshots_in(&self, namespace: Option<&Arc<str>>) -> impl Iterator<Item = CronJobSnapshot> {
        self.cronjobs_in(namespace).into_iter().filter_map(|cronjob| self.snapshot(cronjob))
    }

    pub(super) fn find(&self, key: &ObjectKey) -> Option<CronJobSnapshot> {
        self.snapshot(self.partition.cronjobs.store.get(key)?)
    }

    /// Combines `cronjob` with its Jobs and its calendar. Returns `None` while CronJobs cannot be read.
    fn snapshot(&self, mut cronjob: Arc<CronJobRecord>) -> Option<CronJobSnapshot> {
        if self.is_api_chosen || self.sibling.is_some_and(|sibling| sibling.cronjobs.store.get(&cronjob.key).is_some())
        {
            Arc::make_mut(&mut cronjob).may_have_namesake = true;
        }
        let Partition { jobs, calendars, .. } = self.partition;
        let calendar = |key| calendars.store.get(&key).unwrap_or_else(|| Arc::new(Calendar::missing(key)));
        let mut children = jobs.store.children(&cronjob.uid);
        // An owner reference is valid only within one namespace.
        children.retain(|job| job.key().namespace == cronjob.key.namespace);
        self.cronjobs.is_readable().then(|| CronJobSnapshot {
            jobs: self.jobs.is_readable().then_some(children),
            calendar: cronjob.calendar().filter(|_| self.calendars.is_readable()).map(calendar),
            cronjob,
            leader: self.leader.clone(),
            neighbours: None,
        })
    }
}

/// The time at which to evaluate a CronJob's health.
///
/// While the cache is stale, this is the last contact with the API server, so that runs which the cache has not seen do
/// not count as overdue. After an outage, the CronJob may be up to date while other objects are still being listed. The
/// time is therefore advanced to its `status.lastScheduleTime`, though never beyond `now`.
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
