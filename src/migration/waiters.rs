//! The order in which `release` lets CronJobs go. The built-in controller knows neither `pool` nor `after`, and would
//! start all waiting runs at once.

use std::collections::BTreeSet;

use futures::{StreamExt, stream};
use tokio::time::{Instant, sleep_until};

use super::release::PAUSE;
use super::{CONCURRENCY, Client, CronJobRecord, Installation, Report};
use crate::model::{Adoption, ObjectKey, Reason};

/// The CronJobs that are not released yet.
pub(super) struct Waiters<'a> {
    client: &'a Client,
    installation: &'a Installation,
    report: &'a dyn Report,
    left: Vec<CronJobRecord>,
    /// `None` without `--wait`.
    deadline: Option<Instant>,
    is_announced: bool,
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
    pub(super) fn new(
        client: &'a Client,
        installation: &'a Installation,
        report: &'a dyn Report,
        left: Vec<CronJobRecord>,
        deadline: Option<Instant>,
    ) -> Self {
        Self { client, installation, report, left, deadline, is_announced: false }
    }

    pub(super) fn len(&self) -> usize {
        self.left.len()
    }

    /// The CronJobs that can be released now. Those that are left at the deadline are reported, and stay adopted.
    pub(super) async fn next_batch(&mut self) -> Option<Vec<CronJobRecord>> {
        while !self.left.is_empty() {
            let held = self.held();
            let Some(deadline) = self.deadline.filter(|_| !held.is_empty()) else {
                return Some(self.take_all("pass --wait to let it go first"));
            };
            if self.installation.leader(self.client).await.is_ok_and(|leader| !leader.is_elected()) {
                let advice = format!("no controller holds the Lease {} to start it", self.installation.lease);
                return Some(self.take_all(&advice));
            }
            let free: Vec<_> = self.left.extract_if(.., |it| !held.contains(&it.key)).collect();
            if !free.is_empty() {
                return Some(free);
            }
            let now = self.installation.clock.mono();
            if now >= deadline {
                break;
            }
            if !std::mem::replace(&mut self.is_announced, true) {
                self.report
                    .info(format!("waiting for CronJobs with waiting runs, and their upstreams: {}", self.len()));
            }
            sleep_until(deadline.min(now + PAUSE)).await;
            self.refresh().await;
        }
        for cronjob in std::mem::take(&mut self.left) {
            let why = awaited(&cronjob)
                .map_or("a dependent still waits for it".to_owned(), |what| format!("a run still waits for {what}"));
            self.report.error(format!("{cronjob} is not released: {why}; wait longer, or release it without --wait"));
        }
        None
    }

    /// The CronJobs with a waiting run, and their upstreams, whose runs the controller has to see.
    fn held(&self) -> BTreeSet<ObjectKey> {
        let waiting = self.left.iter().filter(|it| awaited(it).is_some());
        let names = |it: &'_ CronJobRecord| Vec::from_iter(it.policy().after.iter().chain([&it.key.name]).cloned());
        waiting
            .flat_map(|it| names(it).into_iter().map(|name| ObjectKey::new(it.key.namespace.clone(), name)))
            .collect()
    }

    fn take_all(&mut self, advice: &str) -> Vec<CronJobRecord> {
        for (cronjob, what) in self.left.iter().filter_map(|it| Some((it, awaited(it)?))) {
            let text = format!("a run waits for {what}, and the built-in controller will start it at once; {advice}");
            self.report.warning(format!("{cronjob}: {text}"));
        }
        std::mem::take(&mut self.left)
    }

    async fn refresh(&mut self) {
        let Self { client, report, .. } = *self;
        let refreshed = stream::iter(std::mem::take(&mut self.left)).map(|mut cronjob| async move {
            let result = cronjob.refresh(client).await;
            result.map_err(|error| report.error(format!("{cronjob} is not released: {error:#}"))).ok().map(|()| cronjob)
        });
        self.left = refreshed.buffered(CONCURRENCY).filter_map(std::future::ready).collect().await;
    }
}
