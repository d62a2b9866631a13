//! Decides the order in which `release` returns CronJobs to the built-in controller.
//!
//! A run may be waiting for a slot in its concurrency pool (the `pool` annotation) or for another CronJob, its upstream
//! (the `after` annotation). The built-in controller knows neither annotation. It would start all waiting runs at once,
//! and the runs of the pool's other members alongside them. With `--wait`, the CronJobs that a waiting run depends on
//! are therefore released only once it no longer waits.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, stream};
use tokio::time::{Instant, sleep_until};

use super::release::{PAUSE, Release};
use super::{CONCURRENCY, CronJobRecord, Selection};
use crate::model::{Adoption, ObjectKey, Reason};

/// Yields the selected CronJobs in batches, as it becomes safe to release them.
pub(super) struct Waiters<'a> {
    release: &'a Release<'a>,
    /// The selected CronJobs that are not released yet.
    remaining: Vec<CronJobRecord>,
    /// The adopted CronJobs that are not selected, but share a pool with a selected one or run after it.
    neighbours: Vec<CronJobRecord>,
    /// `None` without `--wait`.
    deadline: Option<Instant>,
    /// Whether the message that the command is waiting has been printed.
    is_announced: bool,
}

/// A pool or a CronJob that must stay adopted while a run that depends on it is waiting.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Link {
    Pool(ObjectKey),
    CronJob(ObjectKey),
}

/// The links that can hold back the release of `cronjob`: its pool and the CronJob itself. There are none unless it is
/// adopted.
fn own_links(cronjob: &CronJobRecord) -> impl Iterator<Item = Link> {
    let pool = cronjob.pool().map(|pool| Link::Pool(ObjectKey::new(cronjob.key.namespace.clone(), pool.name.clone())));
    pool.into_iter().chain([Link::CronJob(cronjob.key.clone())]).filter(|_| cronjob.adoption == Adoption::Marked)
}

/// The links that a waiting run of `cronjob` holds back: [`own_links`], and the CronJobs in its `after` annotation,
/// whose runs the controller has to see.
fn links(cronjob: &CronJobRecord) -> impl Iterator<Item = Link> {
    let upstream = |name| Link::CronJob(ObjectKey::new(cronjob.key.namespace.clone(), name));
    own_links(cronjob).chain(cronjob.policy().after.iter().cloned().map(upstream))
}

/// Describes what a run of `cronjob` is waiting for, according to its run history. `None` if no run is waiting.
fn awaited(cronjob: &CronJobRecord) -> Option<String> {
    if cronjob.adoption != Adoption::Marked {
        return None;
    }
    let history = cronjob.history.get();
    let reason = history.scheduling.blocked.as_ref().map(|blocked| blocked.cause.reason);
    if reason == Some(Reason::Dependency) {
        return Some("its upstream".to_owned());
    }
    let pool = cronjob.pool().filter(|_| reason == Some(Reason::Pool) || history.scheduling.queued.is_some())?;
    Some(format!("a slot in pool {}", pool.name))
}

impl<'a> Waiters<'a> {
    /// Reads the related CronJobs that are not selected, and warns about each one that runs after a selected CronJob.
    pub(super) async fn new(
        release: &'a Release<'a>,
        selection: &Selection,
        remaining: Vec<CronJobRecord>,
        deadline: Option<Instant>,
    ) -> Self {
        let Release { client, scope, report, .. } = *release;
        let selected: BTreeSet<_> = remaining.iter().flat_map(own_links).collect();
        let mut neighbours = Vec::new();
        if !selected.is_empty() && !matches!(selection, Selection::All) {
            let flavors = scope.flavors(client).await.unwrap_or_default();
            let visit = |flavor, text: &str| neighbours.extend(CronJobRecord::decode(flavor, text));
            for error in scope.visit_cronjobs(client, &flavors, None, "", visit).await {
                report.warning(format!("cannot check for dependents and waiting runs: {error:#}"));
            }
        }
        neighbours.retain(|cronjob| {
            cronjob.adoption == Adoption::Marked && !selected.contains(&Link::CronJob(cronjob.key.clone()))
        });
        neighbours.retain(|cronjob| links(cronjob).any(|link| selected.contains(&link)));
        for (dependent, link) in neighbours.iter().flat_map(|cronjob| links(cronjob).map(move |link| (cronjob, link))) {
            if let (true, Link::CronJob(ObjectKey { name, .. })) = (selected.contains(&link), &link) {
                let mut text = format!(
                    "{dependent} stays adopted and runs after {name}; it starts no run unless {name} is observed"
                );
                let upstream = remaining.iter().find(|cronjob| Link::CronJob(cronjob.key.clone()) == link);
                let debts = upstream.map_or(0, |upstream| upstream.count_debts(release.installation.clock.wall()));
                if debts > 0 {
                    text += &format!(
                        ". {name} has had no success for {debts} time{}. The runs that need those wait or become outstanding, \
                         until you adopt {name} again and run or dismiss them",
                        if debts == 1 { "" } else { "s" }
                    );
                }
                report.warning(text);
            }
        }
        Self { release, remaining, neighbours, deadline, is_announced: false }
    }

    pub(super) fn len(&self) -> usize {
        self.remaining.len()
    }

    /// Waits until some CronJobs can be released, and returns them. Returns `None` when there are no more. The CronJobs
    /// that are still held back at the deadline are reported, and stay adopted.
    pub(super) async fn next_batch(&mut self) -> Option<Vec<CronJobRecord>> {
        let Release { client, installation, report, .. } = *self.release;
        while !self.remaining.is_empty() {
            let waits = self.waits();
            let wait_of = |cronjob: &CronJobRecord| own_links(cronjob).find_map(|link| waits.get(&link));
            let Some(deadline) =
                self.deadline.filter(|_| self.remaining.iter().any(|cronjob| wait_of(cronjob).is_some()))
            else {
                return Some(self.take_all("pass --wait to let it go first"));
            };
            if installation.leader(client).await.is_ok_and(|leader| !leader.is_elected()) {
                return Some(
                    self.take_all(&format!("no controller holds the Lease {} to start it", installation.lease)),
                );
            }
            let free: Vec<_> = self.remaining.extract_if(.., |cronjob| wait_of(cronjob).is_none()).collect();
            if !free.is_empty() {
                return Some(free);
            }
            let now = installation.clock.mono();
            if now >= deadline {
                for (cronjob, why) in self.remaining.iter().filter_map(|cronjob| Some((cronjob, wait_of(cronjob)?))) {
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

    /// Maps each link that is held back to a description of one run that holds it.
    fn waits(&self) -> BTreeMap<Link, String> {
        let mut waits = BTreeMap::new();
        for (cronjob, what) in
            self.remaining.iter().chain(&self.neighbours).filter_map(|cronjob| Some((cronjob, awaited(cronjob)?)))
        {
            let explain = self.release.client.invocation.own(&format!("explain {}", cronjob.arguments()));
            let why = format!("a run of {} still waits for {what}; see `{explain}`", cronjob.key.name);
            waits.extend(links(cronjob).map(|link| (link, why.clone())));
        }
        waits
    }

    /// Returns all remaining CronJobs without waiting, and warns about each one that has a waiting run.
    fn take_all(&mut self, advice: &str) -> Vec<CronJobRecord> {
        for (cronjob, what) in self.remaining.iter().filter_map(|cronjob| Some((cronjob, awaited(cronjob)?))) {
            let text = format!("a run waits for {what}, and the built-in controller will start it at once; {advice}");
            self.release.report.warning(format!("{cronjob}: {text}"));
        }
        std::mem::take(&mut self.remaining)
    }

    /// Rereads the CronJobs. One that cannot be read, for example because it was deleted, is dropped so that it does
    /// not hold back the others.
    async fn refresh(&mut self) {
        let Release { client, report, .. } = *self.release;
        for (cronjobs, is_selected) in [(&mut self.remaining, true), (&mut self.neighbours, false)] {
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
