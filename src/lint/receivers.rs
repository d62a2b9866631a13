//! The lint rule `unknown-receiver`: each notification receiver that a CronJob names in its annotation `notify` must be
//! configured for the CronJob's namespace.

use super::LintRule;
use super::finding::{Check, annotation_field};
use crate::manifest::has_placeholder;
use crate::notify::{Directory, NotificationConfig};
use crate::plan::{CronJobObject, PREFIX};

/// The notification receivers of the controller's configuration.
pub(crate) struct Receivers {
    configured: Directory,
    /// The same receivers without their restrictions to namespaces, for manifests that get their namespace only when
    /// they are applied.
    in_any_namespace: Directory,
}

impl Receivers {
    pub(crate) fn of(mut config: NotificationConfig) -> Self {
        let configured = config.directory();
        config.receivers.iter_mut().for_each(|receiver| receiver.namespaces = None);
        Self { configured, in_any_namespace: config.directory() }
    }

    pub(super) fn check(&self, check: &mut Check<'_>, cronjob: &CronJobObject) {
        let field = annotation_field(&format!("{PREFIX}notify"));
        let namespace = check.text("metadata.namespace").filter(|namespace| !has_placeholder(namespace));
        let directory = if namespace.is_some() { &self.configured } else { &self.in_any_namespace };
        for unknown in directory.unknown(namespace.unwrap_or_default(), cronjob.subscription()) {
            let message = namespace.map_or(format!("no receiver is named {:?}", unknown.name), |_| unknown.to_string());
            check.report(
                LintRule::UnknownReceiver,
                &field,
                message,
                "name a receiver of notifications.receivers in --config",
            );
        }
    }
}
