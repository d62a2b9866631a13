//! Flags of `run` that are not fields of [`RunArgs`](super::run::RunArgs). Programs can construct that struct, so a new
//! field would break them.

mod namespaces;

use std::time::Duration;

use clap::{Arg, ArgAction, Args, Command, ValueEnum};

pub(super) use self::namespaces::Namespaces;
use super::values::parse_duration;
use crate::controllers::{CronJobScope, MetricsSelection, RunOptions};

#[derive(Debug, Args)]
pub(crate) struct RunFlags {
    /// Kubeconfig context to use, even in a Pod. Default: the kubeconfig's current-context.
    #[arg(long, value_name = "NAME", help_heading = "Cluster")]
    pub(super) context: Option<String>,

    /// Namespaces to watch, comma-separated. Roles in these namespaces are sufficient. Default: all namespaces.
    #[arg(long, value_name = "LIST", help_heading = "Controllers")]
    pub(super) namespaces: Option<Namespaces>,

    /// Which CronJobs to run.
    #[arg(long, value_name = "WHICH", value_enum, default_value = "all", help_heading = "Controllers")]
    cronjob_controller: Scope,

    /// Store the recent outcomes of each CronJob in its annotation cronjob-controller.dev/history.
    #[arg(long, value_name = "BOOL", default_value = "true", default_missing_value = "true", num_args = 0..=1)]
    #[arg(require_equals = true, action = ArgAction::Set, help_heading = "Runs")]
    run_history: bool,

    /// Jobs with a shorter ttlSecondsAfterFinished get a finalizer until their run is recorded; "0s" turns this off.
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = parse_duration, help_heading = "Runs")]
    hold_jobs_below_ttl: Duration,

    /// Which CronJobs have metrics of their own.
    #[arg(long, value_name = "WHICH", value_enum, default_value = "all", help_heading = "Runs")]
    per_cronjob_metrics: Selection,

    /// Maximum number of CronJobs with metrics of their own. Unhealthy ones are exported first.
    #[arg(long, value_name = "N", default_value = "1000", help_heading = "Runs")]
    per_cronjob_metrics_limit: usize,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Scope {
    /// Every CronJob. The built-in controller must be off.
    All,
    /// Those with the label cronjob-controller.dev/managed=true and startingDeadlineSeconds 0. The built-in controller
    /// runs the others.
    Marked,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Selection {
    /// All, except those with the label cronjob-controller.dev/metrics=false.
    All,
    /// Only those with the label cronjob-controller.dev/metrics=true.
    Labelled,
    /// No CronJob.
    None,
}

impl RunFlags {
    pub(super) fn definitions() -> Vec<Arg> {
        Self::augment_args(Command::default()).get_arguments().cloned().collect()
    }

    pub(super) fn options(&self, own_namespace: Option<&str>) -> RunOptions {
        RunOptions {
            own_namespace: own_namespace.map(Into::into),
            scope: match self.cronjob_controller {
                Scope::All => CronJobScope::All,
                Scope::Marked => CronJobScope::Marked,
            },
            namespaces: self.namespaces.clone().map(|it| it.0).unwrap_or_default(),
            history: self.run_history,
            hold_jobs_below_ttl: self.hold_jobs_below_ttl,
            metrics: match self.per_cronjob_metrics {
                Selection::All => MetricsSelection::All,
                Selection::Labelled => MetricsSelection::Labelled,
                Selection::None => MetricsSelection::None,
            },
            metrics_limit: self.per_cronjob_metrics_limit,
            ..RunOptions::default()
        }
    }
}
