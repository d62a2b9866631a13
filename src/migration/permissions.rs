//! A check of `doctor`: determines which RBAC permissions the controller's service account needs, and reports those
//! that it lacks.

use std::collections::BTreeSet;

use super::installation::{
    CALENDAR_RULE, DIAGNOSIS_RULES, EVENT_RULE, JOB_CONTROLLER_RULES, LOG_RULE, Rule, cronjob_rules, history_rules,
    missing_permissions, observer_rules, remedy,
};
use super::jobs::JobEntry;
use super::{Client, CommandReporter, CommandScope, CronJobRecord, Installation};
use crate::model::Flavor;

/// The RBAC permissions that an installation needs for the CronJobs and Jobs in a scope.
pub(super) struct NeededPermissions {
    required: Vec<Rule>,
    /// Groups of optional permissions, each with a description of what happens without it.
    optional: Vec<(Vec<Rule>, &'static str)>,
}

impl NeededPermissions {
    pub(super) fn of(
        scope: &CommandScope,
        installation: &Installation,
        cronjobs: &[CronJobRecord],
        jobs: &[JobEntry],
        only_observes: bool,
    ) -> Self {
        let mut flavors: BTreeSet<Flavor> = cronjobs.iter().map(|entry| entry.flavor).collect();
        flavors.insert(scope.api.unwrap_or(Flavor::Kubernetes));
        let flavors = flavors.iter().copied();
        let mut optional = vec![
            (DIAGNOSIS_RULES.to_vec(), "the causes of failures are less exact"),
            (vec![LOG_RULE], "notifications have no line from the log; see the chart value readLogs"),
        ];
        if only_observes {
            optional.push((flavors.clone().flat_map(history_rules).collect(), "those CronJobs get no run history"));
            optional.push((vec![EVENT_RULE], "no events are recorded"));
            return Self { required: flavors.flat_map(observer_rules).collect(), optional };
        }
        let mut required: Vec<Rule> = flavors.flat_map(cronjob_rules).chain([EVENT_RULE]).collect();
        if jobs.iter().any(|job| job.managed_by.as_ref() == Some(&installation.job_controller)) {
            required.extend(JOB_CONTROLLER_RULES);
        }
        if cronjobs.iter().any(|entry| entry.calendar().is_some()) {
            required.push(CALENDAR_RULE);
        }
        Self { required, optional }
    }

    pub(super) async fn check(
        &self,
        client: &Client,
        scope: &CommandScope,
        installation: &Installation,
        report: &dyn CommandReporter,
    ) {
        let account = &installation.service_account;
        for namespace in client.progress.count("Checking permissions", scope.namespaces.iter().map(Option::as_deref)) {
            let location = namespace.map_or_else(|| "all namespaces".to_owned(), |name| format!("namespace {name}"));
            match missing_permissions(client, account, namespace, &self.required).await {
                Ok(missing) if missing.is_empty() => report.info(format!("permissions: complete in {location}")),
                Ok(missing) => report.error(format!(
                    "{} lacks in {location}: {missing}{}",
                    installation.describe_account(client).await,
                    missing.remedy()
                )),
                Err(failure) => {
                    let remedy = remedy(&self.required);
                    report.warning(format!("cannot check the permissions in {location}: {failure}{remedy}"));
                    continue;
                }
            }
            for (rules, consequence) in &self.optional {
                match missing_permissions(client, account, namespace, rules).await {
                    Ok(missing) if missing.is_empty() => {}
                    Ok(missing) => {
                        report.info(format!("optional, not granted in {location}: {missing}; {consequence}"))
                    }
                    Err(failure) => report.warning(format!("cannot check the permissions in {location}: {failure}")),
                }
            }
        }
    }
}
