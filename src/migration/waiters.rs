//! The order in which `release` lets CronJobs go. The built-in controller knows neither `pool` nor `after`: it would
//! start all waiting runs at once, and the runs of other members beside them.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, stream};
use tokio::time::{Instant, sleep_until};

use super::release::{PAUSE, Release};
use super::{CONCURRENCY, CronJobRecord, Selection};
use crate::model::{Adoption, ObjectKey, Reason};

/// The CronJobs that are not released yet.
pub(super) struct Waiters<'a> {
    release: &'a Release<'a>,
    left: Vec<CronJobRecord>,
    /// The adopted CronJobs that are not selected, and share a pool with one that is, or run after it.
    neighbours: Vec<CronJobRecord>,
    /// `None` without `--wait`.
    deadline: Option<Instant>,
    is_announced: bool,
}

/// What a waiting run keeps adopted.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Link {
    Pool(ObjectKey),
    CronJob(ObjectKey),
}

/// Its pool and itself.
fn own_links(cronjob: &CronJobRecord) -> impl Iterator<Item = Link> {
    let pool = cronjob.pool().map(|pool| Link::Pool(ObjectKey::new(cronjob.key.namespace.clone(), pool.name.clone())));
    pool.into_iter().chain([Link::CronJob(cronjob.key.clone())]).filter(|_| cronjob.adoption == Adoption::Marked)
}

/// Also its upstreams, whose runs the controller has to see.
fn links(cronjob: &CronJobRecord) -> impl Iterator<Item = Link> {
    let upstream = |name| Link::CronJob(ObjectKey::new(cronjob.key.namespace.clone(), name));
    own_links(cronjob).chain(cronjob.policy().after.iter().cloned().map(upstream))
}

/// What the stored history says that a run of `cronjob` waits for.
fn awaited(cronjob: &CronJobRecord) -> Option<String> {
    let history = Some(cronjob.history.get()).filter(|_| cronjob.adoption == Adoption::Marked)?;
    let reason = history.blocked.as_ref().map(|blocked| blocked.cause.reason);
    if reason == Some(Reason::Dependency) {
        return Some("its upstream".to_owned());
    }
    let pool = cronjob.pool().filter(|_| reason == Some(Reason::Pool) || history.queued.is_some())?;
    Some(format!("a slot in pool {}", pool.name))
}

impl<'a> Waiters<'a> {
    /// Warns of the dependents that lose their upstream.
    pub(super) async fn new(
        release: &'a Release<'a>,
        selection: &Selection,
        left: Vec<CronJobRecord>,
        deadline: Option<Instant>,
    ) -> Self {
        let Release { client, scope, report, .. } = *release;
        let selected: BTreeSet<_> = left.iter().flat_map(own_links).collect();
        let mut neighbours = Vec::new();
        if !selected.is_empty() && !matches!(selection, Selection::All) {
            let flavors = scope.flavors(client).await.unwrap_or_default();
            let visit = |flavor, text: &str| neighbours.extend(CronJobRecord::decode(flavor, text));
            for error in scope.visit_cronjobs(client, &flavors, None, "", visit).await {
                report.warning(format!("cannot check for dependents and waiting runs: {error:#}"));
            }
        }
        neighbours.retain(|it| it.adoption == Adoption::Marked && !selected.contains(&Link::CronJob(it.key.clone())));
        neighbours.retain(|it| links(it).any(|link| selected.contains(&link)));
        for (dependent, link) in neighbours.iter().flat_map(|it| links(it).map(move |link| (it, link))) {
            if let (true, Link::CronJob(ObjectKey { name, .. })) = (selected.contains(&link), &link) {
                report.warning(format!(
                    "{dependent} stays adopted and runs after {name}; it starts no run unless {name} is observed"
                ));
            }
        }
        Self { release, left, neighbours, deadline, is_announced: false }
    }

    pub(super) fn len(&self) -> usize {
        self.left.len()
    }

    /// The CronJobs that can be released now. Those that are left at the deadline are reported, and stay adopted.
    pub(super) async fn next_batch(&mut self) -> Option<Vec<CronJobRecord>> {
        let Release { client, installation, report, .. } = *self.release;
        while !self.left.is_empty() {
            let waits = self.waits();
            let wait_of = |it: &CronJobRecord| own_links(it).find_map(|link| waits.get(&link));
            let Some(deadline) = self.deadline.filter(|_| self.left.iter().any(|it| wait_of(it).is_some())) else {
                return Some(self.take_all("pass --wait to let it go first"));
            };
            if installation.leader(client).await.is_ok_and(|leader| !leader.is_elected()) {
                return Some(
                    self.take_all(&format!("no controller holds the Lease {} to start it", installation.lease)),
                );
            }
            let free: Vec<_> = self.left.extract_if(.., |it| wait_of(it).is_none()).collect();
            if !free.is_empty() {
                return Some(free);
            }
            let now = installation.clock.mono();
            if now >= deadline {
                for (cronjob, why) in self.left.iter().filter_map(|it| Some((it, wait_of(it)?))) {
                    report.error(format!("{cronjob} is not released: {why}. Wait longer, or leave out --wait"));
                }
                break;
            }
            if !std::mem::replace(&mut self.is_announced, true) {
                report.info(format!("waiting for CronJobs in pools and chains with waiting runs: {}", self.len()));
            }
            sleep_until(deadline.min(now + PAUSE)).await;
            self.refresh().await;
        }
        None
    }

    /// For each link of a waiting run, the description of one such run.
    fn waits(&self) -> BTreeMap<Link, String> {
        let mut waits = BTreeMap::new();
        for (cronjob, what) in self.left.iter().chain(&self.neighbours).filter_map(|it| Some((it, awaited(it)?))) {
            let explain = self.release.client.invocation.own(&format!("explain {}", cronjob.arguments()));
            let why = format!("a run of {} still waits for {what}; see `{explain}`", cronjob.key.name);
            waits.extend(links(cronjob).map(|link| (link, why.clone())));
        }
        waits
    }

    fn take_all(&mut self, advice: &str) -> Vec<CronJobRecord> {
        for (cronjob, what) in self.left.iter().filter_map(|it| Some((it, awaited(it)?))) {
            let text = format!("a run waits for {what}, and the built-in controller will start it at once; {advice}");
            self.release.report.warning(format!("{cronjob}: {text}"));
        }
        std::mem::take(&mut self.left)
    }

    /// One that cannot be read any more, such as a deleted one, holds back no other.
    async fn refresh(&mut self) {
        let Release { client, report, .. } = *self.release;
        for (cronjobs, is_selected) in [(&mut self.left, true), (&mut self.neighbours, false)] {
            let refreshed = stream::iter(std::mem::take(cronjobs)).map(|mut cronjob| async move {
                match cronjob.refresh(client).await {
                    Ok(()) => return Some(cronjob),
                    Err(error) if is_selected => report.error(format!("{cronjob} is not released: {error:#}")),
                    Err(_) => {}
                }
                None
            });
            *cronjobs = refreshed.buffered(CONCURRENCY).filter_map(std::future::ready).collect().await;
        }
    }
}
