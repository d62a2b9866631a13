//! Lint rules that compare several CronJobs: conflicting limits in the annotation `pool`, and missing CronJobs or
//! cycles in the annotation `after`.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::cycles::Components;
use super::finding::{Check, annotation_field};
use super::{LintFinding, LintRule};
use crate::manifest::ManifestObject;
use crate::model::{Flavor, ObjectKey};
use crate::plan::{BrokenChain, CronJobObject, Mistake, PREFIX, Pool, cycle_through, upstream_apis};

/// Among more CronJobs than this, the path of a cycle is not traced, because that takes a search for each of them.
const MAX_TRACED: usize = 100;

/// Identifies a CronJob. A `batch/v1` and a Volcano CronJob may have the same namespace and name.
type CronJobId = (ObjectKey, Flavor);

/// Returns the findings of each CronJob that has `pool` or `after`.
pub(super) fn check(objects: &[ManifestObject]) -> Vec<Check<'_>> {
    let [pool_field, after_field] = ["pool", "after"].map(|key| annotation_field(&format!("{PREFIX}{key}")));
    let decode = |object| Some((object, ManifestObject::cronjob(object).ok()??));
    let all: Vec<_> =
        objects.iter().filter_map(decode).map(|(object, decoded)| (object, decoded.flavor, decoded.cronjob)).collect();
    // The index in `all` of each CronJob. Of several copies, the others refer to the last.
    let by_id: BTreeMap<CronJobId, usize> =
        all.iter().enumerate().map(|(index, (_, api, cronjob))| ((cronjob.key.clone(), *api), index)).collect();
    let in_same_namespace = |key: &ObjectKey, name: &Arc<str>| ObjectKey::new(key.namespace.clone(), name.clone());
    // Finds the CronJob in the input that a name in `after` refers to.
    let resolve = |(key, flavor): &CronJobId, name: &Arc<str>| {
        upstream_apis(*flavor).into_iter().find_map(|api| by_id.get(&(in_same_namespace(key, name), api)).copied())
    };
    let upstreams_of = |(_, flavor, cronjob): &(_, Flavor, CronJobObject)| {
        let id = (cronjob.key.clone(), *flavor);
        cronjob.policy().after.iter().filter_map(|name| resolve(&id, name)).collect()
    };
    let graph =
        Graph::new(all.iter().map(|(.., cronjob)| &cronjob.key.name).collect(), all.iter().map(upstreams_of).collect());
    let mut pools: BTreeMap<ObjectKey, Vec<&CronJobObject>> = BTreeMap::new();
    for (cronjob, pool) in all.iter().filter_map(|(.., cronjob)| Some((cronjob, cronjob.pool()?))) {
        pools.entry(in_same_namespace(&cronjob.key, &pool.name)).or_default().push(cronjob);
    }
    // The lowest limit of each pool, and the name of the CronJob that sets it.
    let limits: BTreeMap<_, _> =
        pools.iter().filter_map(|(key, members)| Some((key, Pool::strictest(members.iter().copied())?))).collect();
    let mut checks = Vec::new();
    for (index, (object, flavor, cronjob)) in all.iter().enumerate() {
        if !cronjob.is_coordinated() {
            continue;
        }
        let (mut check, id) = (Check { findings: Vec::new(), ..Check::of(object) }, (cronjob.key.clone(), *flavor));
        let conflict = cronjob.pool().and_then(|pool| {
            // A CronJob does not conflict with its own name: a repository may have a copy of it for each cluster.
            let (limit, strictest) =
                limits.get(&in_same_namespace(&id.0, &pool.name)).filter(|entry| *entry.1 != *id.0.name)?;
            pool.conflict(strictest, *limit)
        });
        if let Some(mistake) = conflict {
            check.report(LintRule::PoolLimitConflict, &pool_field, mistake.message, mistake.fix);
        }
        for name in cronjob.policy().after.iter().filter(|name| resolve(&id, name).is_none()) {
            let message = format!("CronJob {name} is not in the input; if it does not exist, that holds all runs");
            check.add(
                &after_field,
                LintFinding::new(LintRule::NotChecked, message, "check both CronJobs in one command"),
            );
        }
        if let Some(mistake) = graph.cycle(index, by_id[&id]) {
            check.report(
                LintRule::DependencyCycle,
                &after_field,
                mistake.message + "; this holds all runs",
                mistake.fix,
            );
        }
        checks.push(check);
    }
    checks
}

/// Which CronJobs run after which. Each is known by its index.
struct Graph<'a> {
    names: Vec<&'a Arc<str>>,
    upstreams: Vec<Vec<usize>>,
    components: Components,
}

impl<'a> Graph<'a> {
    fn new(names: Vec<&'a Arc<str>>, upstreams: Vec<Vec<usize>>) -> Self {
        Self { names, components: Components::of(&upstreams), upstreams }
    }

    /// Describes the cycle that the CronJob `copy` is in. `node` is the copy of it that the others refer to, which is
    /// usually the same.
    fn cycle(&self, copy: usize, node: usize) -> Option<Mistake> {
        let own = &self.upstreams[copy];
        let upstreams = |of: &usize| if *of == node { own } else { &self.upstreams[*of] };
        let is_joined = |other: &usize| self.components.are_joined(node, *other);
        let size = self.components.size(node);
        let cycle = match own.iter().copied().find(is_joined) {
            Some(next) if size > MAX_TRACED => {
                let (name, next) = (self.names[node], self.names[next]);
                let message =
                    format!("it forms a cycle among {size} CronJobs: {name} after {next} after ... after {name}");
                return Some(Mistake::new(message, "remove one of these links"));
            }
            Some(_) => cycle_through(&node, |of| upstreams(of).iter().copied().filter(is_joined).collect())?,
            None if *own == self.upstreams[node] => return None,
            // The components do not have the links that only this copy has.
            None => cycle_through(&node, |of| upstreams(of).clone())?,
        };
        Some(BrokenChain::Cycle(cycle.into_iter().map(|index| self.names[index].clone()).collect()).mistake())
    }
}
