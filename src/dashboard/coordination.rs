//! The upstreams, dependents and pool on the page of a CronJob.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Options;
use super::cache::View;
use super::html::{Tone, path_of};
use crate::api::wire;
use crate::model::Flavor;
use crate::query::{AsOf, Evidence, Health, Neighbours, Outcome, Snapshot, Subject};

/// How many links are drawn on each side of the CronJob.
const DEPTH: usize = 3;
/// How many CronJobs a level shows, and how many holders and waiters a pool.
const WIDTH: usize = 8;

/// The CronJobs in view, of one namespace or of all. A selector can hide some.
pub(super) fn snapshot(views: &[View<'_>], namespace: Option<&Arc<str>>, options: &Options) -> Arc<Snapshot> {
    let is_needed = views.iter().flat_map(|view| view.cronjobs_in(namespace)).any(|it| it.is_coordinated());
    let subjects = views.iter().filter(|_| is_needed).flat_map(|view| view.subjects_in(namespace));
    Snapshot::new(
        subjects,
        options.selector.is_none()
            && options.scope.api.is_none()
            && views.iter().all(|view| view.cronjobs.is_readable()),
    )
}

/// A CronJob in the drawing.
pub(super) struct Node {
    pub(super) name: Arc<str>,
    /// `None` for the page's own CronJob, and for one that is not in view.
    pub(super) path: Option<String>,
    pub(super) state: String,
    pub(super) tone: &'static str,
    pub(super) after: String,
}

/// Each level runs after those before it.
pub(super) struct Level {
    pub(super) nodes: Vec<Node>,
    pub(super) omitted: usize,
    pub(super) is_own: bool,
}

pub(super) struct Pool {
    pub(super) name: Arc<str>,
    pub(super) limit: u32,
    pub(super) members: usize,
    pub(super) held: usize,
    pub(super) waiting: usize,
    /// A name, the path of its CronJob and a tone.
    pub(super) holders: Vec<(Arc<str>, String, &'static str)>,
    /// A place, a name and a path. The page's own CronJob is always among them if it waits.
    pub(super) queue: Vec<(usize, Arc<str>, String)>,
}

pub(super) struct Coordination {
    /// Empty without upstreams and dependents.
    pub(super) levels: Vec<Level>,
    pub(super) pool: Option<Pool>,
}

impl Coordination {
    pub(super) fn new(subject: &Subject, snapshot: &Arc<Snapshot>, as_of: AsOf) -> Self {
        let path = |flavor: Flavor, name: &str| path_of(wire(flavor).group, &subject.cronjob.key.namespace, name);
        let node = |it: &Subject| {
            let summary = it.clone().among(snapshot).summary(as_of, &Evidence::default());
            let (state, tone) = match summary.last_run.filter(|_| summary.health == Health::Healthy) {
                Some(run) if run.outcome != Outcome::Waiting => (run.outcome_text(), run.outcome.tone()),
                _ => (summary.health.to_string(), summary.health.tone()),
            };
            let path = (it.cronjob.uid != subject.cronjob.uid).then(|| path(it.cronjob.flavor, &summary.name));
            Node { name: summary.name, path, state, tone, after: it.after().join(", ") }
        };
        let level = |all: &Vec<Subject>| Level {
            nodes: all.iter().take(WIDTH).map(node).collect(),
            omitted: all.len().saturating_sub(WIDTH),
            is_own: false,
        };
        let upstreams = |of: &Subject| of.after().iter().filter_map(|name| of.upstream(&**snapshot, name)).collect();
        let mut levels: Vec<Level> = levels_from(subject, upstreams).iter().rev().map(level).collect();
        let absent = subject.after().iter().filter(|name| subject.upstream(&**snapshot, name).is_none()).map(|name| {
            let (state, tone) = if snapshot.is_complete() { ("Missing", "bad") } else { ("Not in view", "idle") };
            Node { name: name.clone(), path: None, state: state.to_owned(), tone, after: String::new() }
        });
        let absent: Vec<_> = absent.collect();
        match levels.last_mut() {
            Some(level) => level.nodes.extend(absent),
            None => levels.extend((!absent.is_empty()).then_some(Level { nodes: absent, omitted: 0, is_own: false })),
        }
        let dependents = levels_from(subject, |of| snapshot.dependents(of).cloned().collect());
        if !levels.is_empty() || !dependents.is_empty() {
            levels.push(Level { nodes: vec![node(subject)], omitted: 0, is_own: true });
            levels.extend(dependents.iter().map(level));
        }
        let pool = subject.pool_key().and_then(|key| {
            let (pool, own) = (snapshot.pool(&key)?, &subject.cronjob.key.name);
            let holders = pool.holders.iter().take(WIDTH).map(|holder| {
                let tone = if holder.stuck.is_some() { "warn" } else { "busy" };
                (holder.job.clone(), path(holder.flavor, &holder.cronjob), tone)
            });
            let queue = (1..).zip(&pool.queue).filter(|(place, (_, name, _))| *place <= WIDTH || name == own);
            Some(Pool {
                limit: pool.limit,
                members: pool.members.len(),
                held: pool.holders.len(),
                waiting: pool.queue.len(),
                holders: holders.collect(),
                queue: queue.map(|(place, (_, name, flavor))| (place, name.clone(), path(*flavor, name))).collect(),
                name: key.name,
            })
        });
        Self { levels, pool }
    }
}

/// The CronJobs that `next` leads to from `start`, nearest first. Each is in the farthest level that reaches it, so that it
/// is drawn on the right side of all its links.
fn levels_from(start: &Subject, next: impl Fn(&Subject) -> Vec<Subject>) -> Vec<Vec<Subject>> {
    let step = |level: &Vec<Subject>| {
        let mut seen = BTreeSet::from([start.cronjob.uid.clone()]);
        Some(level.iter().take(WIDTH).flat_map(&next).filter(|it| seen.insert(it.cronjob.uid.clone())).collect())
    };
    let mut levels: Vec<Vec<Subject>> =
        std::iter::successors(Some(vec![start.clone()]), step).skip(1).take(DEPTH).collect();
    let mut farther = BTreeSet::new();
    levels.iter_mut().rev().for_each(|level| level.retain(|it| farther.insert(it.cronjob.uid.clone())));
    levels.retain(|level| !level.is_empty());
    levels
}
