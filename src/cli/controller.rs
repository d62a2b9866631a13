//! The flags that configure the controllers, which `run` and `sandbox` share. A flag has the same name as in
//! kube-controller-manager if it has the same meaning.

use std::sync::Arc;
use std::time::Duration;

use clap::{Args, ValueEnum};

use super::selection::{ControllerList, FeatureGates};
use super::values::{Contradiction, parse_manager, parse_zone};
use crate::controllers::{Gate, Options, REGISTRY, Registration, Serves};
use crate::jobs::Mandate;
use crate::jobs::names::MANAGED_BY_US;
use crate::schedule::Zone;
use crate::workqueue::RateLimiterConfig;

/// Flags of the controllers.
#[derive(Debug, Args)]
#[command(next_help_heading = "Controllers")]
pub(super) struct ControllerArgs {
    /// Controllers to run: "*" enables the default ones, "NAME" enables one, "-NAME" disables one.
    ///
    /// On by default: kubernetes-cronjob (batch/v1) and volcano-cronjob (batch.volcano.sh/v1alpha1); cronjob-controller
    /// means both. Off by default: kubernetes-job (runs batch/v1 Jobs) and kubernetes-ttl-after-finished (deletes
    /// finished Jobs). The first entry for a controller wins. Without "*" only the named controllers run, so use
    /// "*,-NAME" to disable one.
    #[arg(long, value_name = "LIST", default_value = "*", allow_hyphen_values = true)]
    pub(super) controllers: ControllerList,

    /// Feature gates, as comma-separated NAME=true|false pairs.
    ///
    /// volcano-cronjob requires VolcanoJobSupport and CronVolcanoJobSupport. Both default to true.
    #[arg(long, value_name = "GATES", default_value = "")]
    pub(super) feature_gates: FeatureGates,

    /// Number of CronJobs that each controller reconciles concurrently; 1 to 4096.
    ///
    /// A CronJob stops counting once it only has results left to record. With a value of 96 or more, it usually also
    /// stops counting while the request for its Job is queued, unless it is time-sensitive, as when it runs every
    /// minute. Raising the value does not create Jobs faster. See docs/reference/load.md.
    #[arg(long, value_name = "N", default_value = "256", value_parser = parse_syncs, visible_alias = "worker-threads-for-cronjob")]
    pub(super) concurrent_cron_job_syncs: usize,

    /// IANA time zone for CronJobs without spec.timeZone. Default: the TZ environment variable if it is an IANA name,
    /// otherwise UTC.
    #[arg(long, value_name = "ZONE", value_parser = parse_zone)]
    pub(super) default_time_zone: Option<Zone>,

    /// spec.managedBy to set on the Jobs of batch/v1 CronJobs, unless the template sets it or the CronJob is left to
    /// the built-in Job controller. Default: unset, which selects that controller.
    #[arg(long, value_name = "NAME", value_parser = parse_manager)]
    pub(super) job_managed_by: Option<Arc<str>>,

    /// Which Jobs kubernetes-job manages.
    ///
    /// The flag without a value means "all", which requires the built-in Job controller to be off.
    #[arg(long, value_name = "WHICH", value_enum, num_args = 0..=1, require_equals = true, default_value = "marked", default_missing_value = "all")]
    pub(super) job_controller: Option<JobScope>,

    /// The spec.managedBy value that assigns a Job to kubernetes-job.
    #[arg(long, value_name = "NAME", default_value = MANAGED_BY_US, value_parser = parse_manager)]
    pub(super) job_controller_name: Arc<str>,

    /// Number of Jobs that kubernetes-job and kubernetes-ttl-after-finished each reconcile concurrently; 1 to 4096.
    #[arg(long, value_name = "N", default_value = "128", value_parser = parse_job_syncs)]
    pub(super) concurrent_job_syncs: usize,

    /// Backoff after a failed CronJob reconcile: up to 30 s with "default", up to 1000 s with "peers" (as upstream).
    #[arg(long, value_name = "LIMITER", value_enum, default_value_t = RateLimiterChoice::Default)]
    pub(super) queue_rate_limiter: RateLimiterChoice,
}

/// The upper bound of the `--concurrent-*-syncs` flags. Each sync is a worker, and no API server serves more requests
/// than this at once.
const MAX_SYNCS: usize = 4096;

/// Value of `--queue-rate-limiter`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum RateLimiterChoice {
    /// Per key: 5 ms, doubling to 30 s, with jitter.
    Default,
    /// As upstream: 5 ms per key, doubling to 1000 s, and 10 per second (burst 100) overall.
    Peers,
}

/// Value of `--job-controller`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum JobScope {
    /// Jobs whose spec.managedBy is --job-controller-name.
    Marked,
    /// Marked Jobs, and those that the built-in controller would manage.
    All,
}

impl ControllerArgs {
    /// The conflicts between these flags for `run`: no controller is left to run, or a flag needs the Job controller
    /// although it is disabled.
    pub(super) fn contradictions(&self) -> Vec<Contradiction> {
        let enabled: Vec<_> = REGISTRY.iter().filter(|controller| self.controllers.enables(controller)).collect();
        if enabled.is_empty() {
            let message = format!("no controller runs with {}: write \"*,-NAME\" to run all but one", self.controllers);
            return vec![Contradiction::new(&["controllers"], message)];
        }
        if enabled.iter().any(|controller| self.disabled_gate(controller).is_none()) {
            return self.job_contradictions();
        }
        let names = enabled.iter().map(|controller| controller.name).collect::<Vec<_>>().join(", ");
        let message =
            format!("no controller runs: the feature gates disable every controller in --controllers ({names})");
        vec![Contradiction::new(&["feature-gates", "controllers"], message)]
    }

    fn job_contradictions(&self) -> Vec<Contradiction> {
        if self.runs_jobs() {
            return Vec::new();
        }
        if self.assigns_jobs_to_own_controller() {
            let message = "assigns Jobs to kubernetes-job, which is disabled: add it to --controllers";
            return vec![Contradiction::new(&["job-managed-by", "controllers"], message.to_owned())];
        }
        if self.job_controller != Some(JobScope::All) {
            return Vec::new();
        }
        let message = "has no effect unless --controllers includes kubernetes-job".to_owned();
        vec![Contradiction::new(&["job-controller", "controllers"], message)]
    }

    /// Whether `--job-managed-by` assigns the Jobs of CronJobs to this process's own Job controller.
    fn assigns_jobs_to_own_controller(&self) -> bool {
        self.job_managed_by.as_ref() == Some(&self.job_controller_name)
    }

    /// A feature gate that `controller` needs and that is turned off, if there is one.
    fn disabled_gate(&self, controller: &Registration) -> Option<Gate> {
        controller.gates.iter().copied().find(|gate| !self.feature_gates.enabled(*gate))
    }

    /// The controllers to start. One that `--controllers` enables but a feature gate disables is left out, with a
    /// warning in the log.
    ///
    /// The result may be empty, which is valid for a caller that runs more than the controllers, such as the sandbox.
    pub(super) fn selected(&self) -> Vec<&'static Registration> {
        let enabled = REGISTRY.iter().filter(|controller| self.controllers.enables(controller));
        let may_start = |controller: &&'static Registration| {
            let disabled = self.disabled_gate(controller);
            if let Some(gate) = disabled {
                let (controller, gate) = (controller.name, gate.name());
                tracing::warn!(controller, gate, "not started: its feature gate is off");
            }
            disabled.is_none()
        };
        let selected: Vec<_> = enabled.filter(may_start).collect();
        if selected.is_empty() {
            let controllers = self.controllers.to_string();
            tracing::warn!(controllers, "no controller runs: write \"*,-NAME\" to run all but one");
        }
        selected
    }

    /// The options for the controllers. It also logs the time zone that applies to CronJobs without `spec.timeZone`.
    pub(super) fn options(&self, shutdown_budget: Duration) -> Options {
        let local_zone = self.local_zone(std::env::var("TZ").ok().as_deref());
        tracing::info!(zone = local_zone.name(), "default time zone for CronJobs without spec.timeZone");
        let options = Options {
            concurrent_syncs: self.concurrent_cron_job_syncs,
            local_zone,
            shutdown_budget,
            job_managed_by: self.job_managed_by.clone(),
            mandate: self.managed_jobs(),
            concurrent_job_syncs: self.concurrent_job_syncs,
            ..Options::default()
        };
        match self.queue_rate_limiter {
            RateLimiterChoice::Default => options,
            // The upstream controllers have one token bucket for all keys, so the queue must not be sharded.
            RateLimiterChoice::Peers => Options { rate_limiter: RateLimiterConfig::Peers, shards: 1, ..options },
        }
    }

    /// Which Jobs the Job controller manages.
    fn managed_jobs(&self) -> Mandate {
        let name = self.job_controller_name.clone();
        match self.job_controller {
            None | Some(JobScope::Marked) => Mandate::marked(name),
            Some(JobScope::All) => Mandate::all(name),
        }
    }

    /// Whether a CronJob controller starts: `--controllers` enables it, and no feature gate disables it.
    pub(super) fn runs_cronjobs(&self) -> bool {
        let mut of_cronjobs = REGISTRY.iter().filter(|controller| matches!(controller.serves, Serves::CronJobs(_)));
        of_cronjobs.any(|controller| self.controllers.enables(controller) && self.disabled_gate(controller).is_none())
    }

    /// Whether `--controllers` enables the Job controller.
    pub(super) fn runs_jobs(&self) -> bool {
        self.enables_any(Serves::Jobs)
    }

    /// Whether the sandbox runs the Job controller. There, `--job-controller` has no default and enables it with any
    /// value, because the sandbox has no built-in Job controller to share the Jobs with.
    #[cfg(feature = "sandbox")]
    pub(super) fn runs_jobs_in_sandbox(&self) -> bool {
        self.runs_jobs() || self.job_controller.is_some()
    }

    /// The conflicts between these flags for `sandbox`. Unlike `run`, it may run no controller, because its API server
    /// is useful by itself.
    #[cfg(feature = "sandbox")]
    pub(super) fn contradictions_in_sandbox(&self) -> Vec<Contradiction> {
        let is_off = |controller: &Registration| {
            controller.serves == Serves::Jobs && self.controllers.explicit_setting(controller) == Some(false)
        };
        if self.job_controller.is_some() && REGISTRY.iter().any(is_off) {
            let message = "one flag enables kubernetes-job and the other disables it";
            return vec![Contradiction::new(&["job-controller", "controllers"], message)];
        }
        if !self.runs_jobs_in_sandbox() && self.assigns_jobs_to_own_controller() {
            let message = "assigns Jobs to kubernetes-job, which is disabled: add --job-controller";
            return vec![Contradiction::new(&["job-managed-by"], message)];
        }
        Vec::new()
    }

    /// The options for the controllers in the sandbox. The Job controller also manages the Jobs without
    /// `spec.managedBy`, because no other controller would run them.
    #[cfg(feature = "sandbox")]
    pub(super) fn options_in_sandbox(&self, shutdown_budget: Duration) -> Options {
        Options { mandate: Mandate::all(self.job_controller_name.clone()), ..self.options(shutdown_budget) }
    }

    /// The controllers to start in the sandbox.
    #[cfg(feature = "sandbox")]
    pub(super) fn selected_in_sandbox(&self) -> Vec<&'static Registration> {
        let mut selected = self.selected();
        if self.runs_jobs_in_sandbox() {
            let serves_jobs =
                |controller: &&Registration| matches!(controller.serves, Serves::Jobs | Serves::ExpiredJobs);
            selected.retain(|controller| !serves_jobs(controller));
            let is_off = |controller: &Registration| self.controllers.explicit_setting(controller) == Some(false);
            selected.extend(REGISTRY.iter().filter(serves_jobs).filter(|controller| !is_off(controller)));
        }
        selected
    }

    /// Whether `--controllers` enables the Job controller or the TTL controller.
    pub(super) fn runs_more_than_cronjobs(&self) -> bool {
        self.enables_any(Serves::Jobs) || self.enables_any(Serves::ExpiredJobs)
    }

    /// Whether `--controllers` enables a controller of this kind.
    fn enables_any(&self, serves: Serves) -> bool {
        REGISTRY.iter().any(|controller| controller.serves == serves && self.controllers.enables(controller))
    }

    /// The time zone of CronJobs without `spec.timeZone`: `--default-time-zone`, or else `tz` (the value of the
    /// variable `TZ`) if it is an IANA name, or else UTC.
    pub(super) fn local_zone(&self, tz: Option<&str>) -> Zone {
        let from_environment = || tz.filter(|name| !name.is_empty()).and_then(|name| parse_zone(name).ok());
        self.default_time_zone.or_else(from_environment).unwrap_or(Zone::UTC)
    }
}

fn parse_syncs(text: &str) -> Result<usize, String> {
    parse_count("concurrent-cron-job-syncs", text)
}

fn parse_job_syncs(text: &str) -> Result<usize, String> {
    parse_count("concurrent-job-syncs", text)
}

fn parse_count(flag: &str, text: &str) -> Result<usize, String> {
    let count: i64 = text.parse().map_err(|_| format!("{text:?} is not a whole number"))?;
    // This message is the same as in the upstream controllers.
    let not_positive = || format!("{flag} must be greater than 0, but got {count}");
    let syncs = usize::try_from(count).ok().filter(|count| *count > 0).ok_or_else(not_positive)?;
    if syncs > MAX_SYNCS { Err(format!("at most {MAX_SYNCS}, but got {count}")) } else { Ok(syncs) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn less_than_one_sync_is_rejected_with_the_upstream_message() {
        assert_eq!(parse_syncs("0"), Err("concurrent-cron-job-syncs must be greater than 0, but got 0".to_owned()));
        assert_eq!(parse_syncs("-3"), Err("concurrent-cron-job-syncs must be greater than 0, but got -3".to_owned()));
        assert_eq!(parse_syncs("1"), Ok(1));
        assert_eq!(parse_syncs("99999999999"), Err("at most 4096, but got 99999999999".to_owned()));
    }
}
