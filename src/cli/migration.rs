//! The flags of `adopt`, `release` and `doctor`. Their logic is in the crate's top-level `migration` module.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};

use super::config;
use super::connection::{Connection, Targets, WriteArgs};
use super::process::identity;
use super::terminal::{self, Terminal};
use super::values::{parse_key, parse_positive_duration, parse_zone};
use crate::client::{Client, CommandReporter, CommandScope, DEFAULT_LEASE};
use crate::clock::Clock;
use crate::jobs::names::MANAGED_BY_US;
use crate::migration::{self, Installation, Receivers, ReleaseOptions, UnfinishedJobs, Workload};
use crate::model::ObjectKey;
use crate::notify::NotificationConfig;
use crate::schedule::Zone;

#[derive(Debug, Subcommand)]
pub(super) enum MigrationCommand {
    /// Move CronJobs from the built-in controller to this one.
    #[command(after_help = "Example:\n  cronjob-controller adopt -n shop --all --dry-run")]
    Adopt {
        /// Print the change instead of making it.
        #[arg(short, long, value_name = "FORMAT")]
        output: Option<Output>,
        /// Adopt even if the controller has no leader or no permission, a policy is invalid, admission rejects its
        /// Jobs or Pods, or the last run was in another time zone.
        #[arg(long)]
        force: bool,
        /// The zone in which the controller runs CronJobs without spec.timeZone.
        #[arg(long, value_name = "ZONE", default_value = "UTC", value_parser = parse_zone)]
        default_time_zone: Zone,
        #[command(flatten)]
        change: Change,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Return CronJobs to the built-in controller, record their runs and remove the finalizers of their Jobs.
    #[command(after_help = "Example, before uninstalling:\n  cronjob-controller release -A --all --wait=1h")]
    Release {
        /// Wait this long for runs that wait for a pool or an upstream, and for Jobs that only this installation's Job
        /// controller can finish. Fail if any remain.
        #[arg(long, value_name = "DURATION", value_parser = parse_positive_duration)]
        wait: Option<Duration>,
        /// While the controller is down, recreate its unfinished Jobs for the built-in Job controller. Their Pods keep
        /// running. Each Job is saved in the working directory until it exists again.
        #[arg(long, conflicts_with = "wait")]
        hand_back_jobs: bool,
        /// Release only the CronJobs that have no policy annotation. The others stay adopted, so that the built-in
        /// controller starts no run that a freeze, a pause, a pool or an upstream holds. Naming one of them is an
        /// error.
        #[arg(long)]
        without_policies: bool,
        #[command(flatten)]
        change: Change,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Check the server version, the leader, permissions, admission, half-adopted CronJobs, policies, receivers and
    /// finalizers.
    #[command(after_help = "Example:\n  cronjob-controller doctor -A")]
    Doctor {
        /// Check instead that no CronJob or Job depends on the installation.
        #[arg(long)]
        before_uninstall: bool,
        /// The controller's configuration file. The files of its receivers must be readable here. Default: the chart's
        /// copy in the leader's Pod, without checking those files.
        #[arg(long, value_name = "FILE", conflicts_with = "before_uninstall")]
        config: Option<PathBuf>,
        /// The zone in which the controller runs CronJobs without spec.timeZone.
        #[arg(long, value_name = "ZONE", default_value = "UTC", value_parser = parse_zone)]
        default_time_zone: Zone,
        #[command(flatten)]
        cluster: Cluster,
    },
}

#[derive(Debug, Args)]
pub(super) struct Change {
    #[command(flatten)]
    targets: Targets,
    #[command(flatten)]
    write: WriteArgs,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "Cluster")]
pub(super) struct Cluster {
    #[command(flatten)]
    connection: Connection,
    /// The controller's Lease.
    #[arg(long, value_name = "NAMESPACE/NAME", default_value = DEFAULT_LEASE, value_parser = parse_key)]
    lease: ObjectKey,
    /// The controller's service account. Default: that of its Pods or, if you may not read them, the Lease's name.
    #[arg(long, value_name = "NAMESPACE/NAME", value_parser = parse_key)]
    service_account: Option<ObjectKey>,
    /// The spec.managedBy that names the installation's Job controller.
    #[arg(long, value_name = "NAME", default_value = MANAGED_BY_US)]
    job_controller_name: String,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Output {
    /// A kustomize patch to keep in Git.
    Patch,
}

impl Cluster {
    /// Without `change`, the client sends no patches.
    async fn connect(
        self,
        change: Option<&Change>,
        terminal: &Terminal,
    ) -> anyhow::Result<(Client, CommandScope, Installation)> {
        let (client, scope) = self.connection.connect(change.map(|change| &change.write), terminal).await?;
        let (lease, job_controller) = (self.lease, self.job_controller_name);
        // For an installation that is limited to some namespaces, the chart names the Lease `NAME.NAMESPACE`, but the
        // service account only `NAME`.
        let name = lease.name.strip_suffix(&format!(".{}", lease.namespace)).unwrap_or(&lease.name);
        let service_account = self.service_account.unwrap_or_else(|| ObjectKey::new(lease.namespace.clone(), name));
        let installation =
            Installation { lease, service_account, job_controller, clock: Clock::system(), workload: None };
        Ok((client, scope, installation))
    }

    /// Like [`Self::connect`], and looks up the installation's Pods and their service account.
    async fn inspect(
        self,
        change: Option<&Change>,
        terminal: &Terminal,
    ) -> anyhow::Result<(Client, CommandScope, Installation)> {
        let is_account_given = self.service_account.is_some();
        let (client, scope, mut installation) = self.connect(change, terminal).await?;
        installation.workload = Workload::find(&client, &installation).await;
        if !is_account_given && let Some(name) = installation.workload.as_ref().and_then(Workload::service_account) {
            installation.service_account.name = name.into();
        }
        Ok((client, scope, installation))
    }
}

pub(super) async fn execute(command: MigrationCommand) -> anyhow::Result<()> {
    let report = &Terminal::with_progress();
    match command {
        MigrationCommand::Adopt { output: Some(Output::Patch), force, default_time_zone, change, cluster } => {
            let (client, scope, _) = cluster.connect(None, report).await?;
            let (selection, required_zone) = (change.targets.selection(), (!force).then_some(default_time_zone));
            for patch in migration::adoption_patches(&client, &scope, &selection, required_zone, report).await? {
                terminal::print(format!("---\n{}", serde_saphyr::to_string(&patch)?).as_bytes())?;
            }
        }
        MigrationCommand::Adopt { output: None, force, default_time_zone, change, cluster } => {
            let (client, scope, installation) = cluster.inspect(Some(&change), report).await?;
            let required = (!force).then_some(&installation);
            migration::adopt(&client, &scope, &change.targets.selection(), required, default_time_zone, report).await?;
        }
        MigrationCommand::Release { wait, hand_back_jobs, without_policies, change, cluster } => {
            let unfinished = match wait {
                Some(wait) => UnfinishedJobs::Wait(wait),
                None if hand_back_jobs => UnfinishedJobs::HandBack { identity: identity() },
                None => UnfinishedJobs::Report,
            };
            let options = ReleaseOptions { unfinished, without_policies };
            let (client, scope, installation) = cluster.connect(Some(&change), report).await?;
            migration::release(&client, &scope, &change.targets.selection(), &installation, &options, report).await?;
        }
        MigrationCommand::Doctor { before_uninstall, config, default_time_zone, cluster } => {
            let given = config.as_deref().map(config::notifications).transpose()?;
            let (client, scope, installation) = if before_uninstall {
                cluster.connect(None, report).await?
            } else {
                cluster.inspect(None, report).await?
            };
            if before_uninstall {
                migration::check_uninstall(&client, &scope, &installation, report).await?;
            } else {
                let receivers = receivers(&client, &installation, given, report).await;
                migration::check_installation(&client, &scope, &installation, &receivers, default_time_zone, report)
                    .await?;
            }
            if report.finish().is_ok() {
                report.info(match report.warnings() {
                    0 => format!("no problems found in {scope}"),
                    _ => format!("no errors found in {scope}; see the warnings above"),
                });
            }
        }
    }
    report.finish()
}

/// The notification receivers for `doctor` to check. They come from `--config` (`given`), in which case the files that
/// they name are checked too, or else from the leader's configuration.
async fn receivers(
    client: &Client,
    installation: &Installation,
    given: Option<NotificationConfig>,
    report: &dyn CommandReporter,
) -> anyhow::Result<Receivers> {
    if let Some(given) = given {
        given.check_files().iter().for_each(|error| report.error(error.to_string()));
        return Ok(Receivers::of(&given));
    }
    let Some(text) = migration::leader_config(client, installation).await? else { return Ok(Receivers::default()) };
    let running = config::notifications_in(Path::new(config::IN_POD), text.as_bytes())?;
    if !running.receivers.is_empty() {
        let pod = installation.workload.as_ref().and_then(Workload::pod_name).unwrap_or("POD");
        let exec = client.invocation.kubectl(&format!("exec {pod} -n {}", installation.service_account.namespace));
        let (count, path) = (running.receivers.len(), config::IN_POD);
        report.info(format!(
            "receivers: {count}; to check their files, run `{exec} -- /cronjob-controller config validate {path}`"
        ));
    }
    Ok(Receivers::of(&running))
}
