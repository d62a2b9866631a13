//! Lint rules that compare several CronJobs: conflicting limits in the annotation `pool`, and missing CronJobs or
//! cycles in the annotation `after`.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::finding::{Check, annotation_field};
use super::{LintFinding, LintRule};
use crate::manifest::ManifestObject;
use crate::model::{Flavor, ObjectKey};
use crate::plan::{BrokenChain, CronJobObject, PREFIX, Pool, cycle_through, upstream_apis};

/// Identifies a CronJob. A `batch/v1` and a Volcano CronJob may have the same namespace and name.
type CronJobId = (ObjectKey, Flavor);

/// Returns the findings of each CronJob that has `pool` or `after`.
pub(super) fn check(objects: &[ManifestObject]) -> Vec<Check<'_>> {
    let [pool_field, after_field] = ["pool", "after"].map(|key| annotation_field(&format!("{PREFIX}{key}")));
    let decode = |object| Some((object, ManifestObject::cronjob(object).ok()??));
    let all: Vec<_> =
        objects.iter().filter_map(decode).map(|(object, decoded)| (object, decoded.flavor, decoded.cronjob)).collect();
    let by_id: BTreeMap<CronJobId, &CronJobObject> =
        all.iter().map(|(_, api, cronjob)| ((cronjob.key.clone(), *api), cronjob)).collect();
    let in_same_namespace = |key: &ObjectKey, name: &Arc<str>| ObjectKey::new(key.namespace.clone(), name.clone());
    // Finds the CronJob in the input that a name in `after` refers to.
    let resolve = |(key, flavor): &CronJobId, name: &Arc<str>| {
        upstream_apis(*flavor)
            .map(|api| (in_same_namespace(key, name), api))
            .into_iter()
            .find(|id| by_id.contains_key(id))
    };
    let mut pools: BTreeMap<ObjectKey, Vec<&CronJobObject>> = BTreeMap::new();
    for (cronjob, pool) in all.iter().filter_map(|(.., cronjob)| Some((cronjob, cronjob.pool()?))) {
        pools.entry(in_same_namespace(&cronjob.key, &pool.name)).or_default().push(cronjob);
    }
    // The lowest limit of each pool, and the name of the CronJob that sets it.
    let limits: BTreeMap<_, _> =
        pools.iter().filter_map(|(key, members)| Some((key, Pool::strictest(members.iter().copied())?))).collect();
    let mut checks = Vec::new();
    for (object, flavor, cronjob) in all.iter().filter(|(.., cronjob)| cronjob.is_coordinated()) {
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
        // The CronJobs that `of` runs after. For `id` this copy counts, since `by_id` may hold another one.
        let upstreams = |of: &CronJobId| {
            let dependent = if *of == id { Some(&cronjob) } else { by_id.get(of) };
            dependent.iter().flat_map(|cronjob| &cronjob.policy().after).filter_map(|name| resolve(of, name)).collect()
        };
        if let Some(cycle) = cycle_through(&id, upstreams) {
            let mistake = BrokenChain::Cycle(cycle.into_iter().map(|(key, _)| key.name).collect()).mistake();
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
