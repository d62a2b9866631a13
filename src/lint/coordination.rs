//! Rules for `pool` and `after` that compare several CronJobs.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::finding::{Check, annotation_field};
use super::{Finding, Rule};
use crate::manifest::Object;
use crate::model::{Flavor, ObjectKey};
use crate::plan::{BrokenChain, CronJobObject, PREFIX, Pool, cycle_through, upstream_apis};

type Id = (ObjectKey, Flavor);

/// The findings of each CronJob that has one of the annotations.
pub(super) fn check(objects: &[Object]) -> Vec<Check<'_>> {
    let [pool_field, after_field] = ["pool", "after"].map(|key| annotation_field(&format!("{PREFIX}{key}")));
    let decode = |object| Some((object, Object::cronjob(object).ok()??));
    let all: Vec<_> = objects.iter().filter_map(decode).map(|(object, it)| (object, it.flavor, it.cronjob)).collect();
    let by_id: BTreeMap<Id, &CronJobObject> = all.iter().map(|(_, api, it)| ((it.key.clone(), *api), it)).collect();
    let sibling = |key: &ObjectKey, name: &Arc<str>| ObjectKey::new(key.namespace.clone(), name.clone());
    let resolve = |(key, flavor): &Id, name: &Arc<str>| {
        upstream_apis(*flavor).map(|api| (sibling(key, name), api)).into_iter().find(|id| by_id.contains_key(id))
    };
    let mut pools: BTreeMap<ObjectKey, Vec<&CronJobObject>> = BTreeMap::new();
    for (cronjob, pool) in all.iter().filter_map(|(.., it)| Some((it, it.pool()?))) {
        pools.entry(sibling(&cronjob.key, &pool.name)).or_default().push(cronjob);
    }
    let limits: BTreeMap<_, _> =
        pools.iter().filter_map(|(key, members)| Some((key, Pool::strictest(members.iter().copied())?))).collect();
    let mut checks = Vec::new();
    for (object, flavor, cronjob) in all.iter().filter(|(.., it)| it.is_coordinated()) {
        let (mut check, id) = (Check { findings: Vec::new(), ..Check::of(object) }, (cronjob.key.clone(), *flavor));
        let conflict = cronjob.pool().and_then(|pool| {
            // A repository may have a copy of a CronJob for each cluster.
            let (limit, strictest) = limits.get(&sibling(&id.0, &pool.name)).filter(|it| *it.1 != *id.0.name)?;
            pool.conflict(strictest, *limit)
        });
        if let Some(mistake) = conflict {
            check.report(Rule::PoolLimitConflict, &pool_field, mistake.message, mistake.fix);
        }
        for name in cronjob.policy().after.iter().filter(|name| resolve(&id, name).is_none()) {
            let message = format!("CronJob {name} is not in the input; if it does not exist, that holds all runs");
            check.add(&after_field, Finding::new(Rule::NotChecked, message, "check both CronJobs in one command"));
        }
        let upstreams = |of: &Id| {
            let dependent = if *of == id { Some(&cronjob) } else { by_id.get(of) };
            dependent.iter().flat_map(|it| &it.policy().after).filter_map(|name| resolve(of, name)).collect()
        };
        if let Some(cycle) = cycle_through(&id, upstreams) {
            let mistake = BrokenChain::Cycle(cycle.into_iter().map(|(key, _)| key.name).collect()).mistake();
            check.report(Rule::DependencyCycle, &after_field, mistake.message + "; this holds all runs", mistake.fix);
        }
        checks.push(check);
    }
    checks
}
