//! The data for `templates/coordination.html`, the part of a CronJob's page that shows how it depends on other
//! CronJobs.
//!
//! The *upstreams* of a CronJob are those that its `after` annotation makes it wait for, and its *dependents* are those
//! that wait for it. A *pool* limits the concurrent runs of its member CronJobs to a number of slots.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::DashboardOptions;
use super::cache::PartitionView;
use super::html::{Tone, path_of};
use crate::api::wire;
use crate::model::Flavor;
use crate::query::{AsOf, CronJobSnapshot, Evidence, Health, NamespaceSnapshot, Neighbours, RunOutcome};

/// How many levels of upstreams, and how many of dependents, are drawn.
const MAX_DEPTH: usize = 3;
/// How many CronJobs are shown in one level, and how many slot holders and waiting CronJobs for a pool.
const MAX_WIDTH: usize = 8;

/// Collects the cached CronJobs of one namespace or of all, among which upstreams, dependents and pool members are
/// looked up. The result is empty if none of them uses `pool` or `after`.
pub(super) fn namespace_snapshot(
    views: &[PartitionView<'_>],
    namespace: Option<&Arc<str>>,
    options: &DashboardOptions,
) -> Arc<NamespaceSnapshot> {
    let is_needed = views.iter().flat_map(|view| view.cronjobs_in(namespace)).any(|cronjob| cronjob.is_coordinated());
    let snapshots = views.iter().filter(|_| is_needed).flat_map(|view| view.snapshots_in(namespace));
    // A label selector, a restriction to one API or a failed list can hide CronJobs that exist.
    let is_complete = options.selector.is_none()
        && options.scope.api.is_none()
        && views.iter().all(|view| view.cronjobs.is_readable());
    NamespaceSnapshot::new(snapshots, is_complete)
}

/// A CronJob in the dependency graph.
pub(super) struct Node {
    pub(super) name: Arc<str>,
    /// The URL of its page. It is `None` for the page's own CronJob, and for one that is not in the cache.
    pub(super) path: Option<String>,
    pub(super) state: String,
    /// The CSS class for `state`.
    pub(super) tone: &'static str,
    /// The names of its upstreams, separated by commas.
    pub(super) after: String,
}

/// The CronJobs at one distance from the page's own CronJob. Each level runs after those before it.
pub(super) struct Level {
    pub(super) nodes: Vec<Node>,
    pub(super) omitted: usize,
    /// Whether this is the level of the page's own CronJob.
    pub(super) is_own: bool,
}

pub(super) struct PoolView {
    pub(super) name: Arc<str>,
    pub(super) limit: u32,
    pub(super) members: usize,
    pub(super) held: usize,
    pub(super) waiting: usize,
    /// For each Job that holds a slot: its name, the URL of its CronJob's page, and a CSS class.
    pub(super) holders: Vec<(Arc<str>, String, &'static str)>,
    /// For each waiting CronJob: its position in the queue, its name and the URL of its page. The page's own CronJob is
    /// always included if it waits.
    pub(super) queue: Vec<(usize, Arc<str>, String)>,
}

pub(super) struct Coordination {
    /// The dependency graph, from the farthest upstreams to the farthest dependents. It is empty if there are neither.
    pub(super) levels: Vec<Level>,
    pub(super) pool: Option<PoolView>,
}

impl Coordination {
    pub(super) fn new(snapshot: &CronJobSnapshot, neighbours: &Arc<NamespaceSnapshot>, as_of: AsOf) -> Self {
        let path = |flavor: Flavor, name: &str| path_of(wire(flavor).group, &snapshot.cronjob.key.namespace, name);
        let node = |member: &CronJobSnapshot| {
            let summary = member.clone().among(neighbours).summary(as_of, &Evidence::default());
            let (state, tone) = match summary.last_run.filter(|_| summary.health == Health::Healthy) {
                Some(run) if run.outcome != RunOutcome::Waiting => (run.outcome_text(), run.outcome.tone()),
                _ => (summary.health.to_string(), summary.health.tone()),
            };
            let path = (member.cronjob.uid != snapshot.cronjob.uid).then(|| path(member.cronjob.flavor, &summary.name));
            Node { name: summary.name, path, state, tone, after: member.after().join(", ") }
        };
        let level = |all: &Vec<CronJobSnapshot>| Level {
            nodes: all.iter().take(MAX_WIDTH).map(node).collect(),
            omitted: all.len().saturating_sub(MAX_WIDTH),
            is_own: false,
        };
        let upstreams = |dependent: &CronJobSnapshot| {
            dependent.after().iter().filter_map(|name| dependent.upstream(&**neighbours, name)).collect()
        };
        let mut levels: Vec<Level> = levels_from(snapshot, upstreams).iter().rev().map(level).collect();
        // Direct upstreams that cannot be found are drawn too, in the nearest level.
        let absent =
            snapshot.after().iter().filter(|name| snapshot.upstream(&**neighbours, name).is_none()).map(|name| {
                let (state, tone) = if neighbours.is_complete() { ("Missing", "bad") } else { ("Not in view", "idle") };
                Node { name: name.clone(), path: None, state: state.to_owned(), tone, after: String::new() }
            });
        let absent: Vec<_> = absent.collect();
        match levels.last_mut() {
            Some(level) => level.nodes.extend(absent),
            None => levels.extend((!absent.is_empty()).then_some(Level { nodes: absent, omitted: 0, is_own: false })),
        }
        let dependents = levels_from(&snapshot.clone().among(neighbours), CronJobSnapshot::dependents);
        if !levels.is_empty() || !dependents.is_empty() {
            levels.push(Level { nodes: vec![node(snapshot)], omitted: 0, is_own: true });
            levels.extend(dependents.iter().map(level));
        }
        let pool = snapshot.pool_key().and_then(|key| {
            let (pool, own_name) = (neighbours.pool(&key)?, &snapshot.cronjob.key.name);
            let holders = pool.holders.iter().take(MAX_WIDTH).map(|holder| {
                let tone = if holder.stuck.is_some() { "warn" } else { "busy" };
                (holder.job_name.clone(), path(holder.flavor, &holder.cronjob), tone)
            });
            let queue =
                (1..).zip(&pool.queue).filter(|(position, (_, name, _))| *position <= MAX_WIDTH || name == own_name);
            Some(PoolView {
                limit: pool.limit,
                members: pool.members.len(),
                held: pool.holders.len(),
                waiting: pool.queue.len(),
                holders: holders.collect(),
                queue: queue
                    .map(|(position, (_, name, flavor))| (position, name.clone(), path(*flavor, name)))
                    .collect(),
                name: key.name,
            })
        });
        Self { levels, pool }
    }
}

/// Follows `next` from `start`, and returns the CronJobs that it reaches by level, nearest first. A CronJob that is
/// reached on several levels is kept only in the farthest, so that all edges of the graph point in the same direction.
fn levels_from(
    start: &CronJobSnapshot,
    next: impl Fn(&CronJobSnapshot) -> Vec<CronJobSnapshot>,
) -> Vec<Vec<CronJobSnapshot>> {
    let next_level = |level: &Vec<CronJobSnapshot>| {
        let mut seen = BTreeSet::from([start.cronjob.uid.clone()]);
        Some(
            level
                .iter()
                .take(MAX_WIDTH)
                .flat_map(&next)
                .filter(|member| seen.insert(member.cronjob.uid.clone()))
                .collect(),
        )
    };
    let mut levels: Vec<Vec<CronJobSnapshot>> =
        std::iter::successors(Some(vec![start.clone()]), next_level).skip(1).take(MAX_DEPTH).collect();
    let mut farther = BTreeSet::new();
    levels.iter_mut().rev().for_each(|level| level.retain(|member| farther.insert(member.cronjob.uid.clone())));
    levels.retain(|level| !level.is_empty());
    levels
}
