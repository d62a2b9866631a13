//! `adopt`, `release` and `doctor`. They are not variants of [`Command`](super::Command), which programs can match
//! exhaustively.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand, ValueEnum};
use http::Uri;

use super::terminal;
use super::values::parse_positive_duration;
use crate::clock::Clock;
use crate::cluster::{ConfigSource, Protocol, Timing, connect};
use crate::jobs::names::MANAGED_BY_US;
use crate::migration::{self, Client, DryRun, Installation, Report, Scope, Selection};
use crate::model::{Flavor, ObjectKey};

/// The Lease of the shipped manifests.
const INSTALLED_AS: &str = "cronjob-controller-system/cronjob-controller";

#[derive(Debug, Subcommand)]
pub(super) enum MigrationCommand {
    /// Move CronJobs from the built-in controller to this one.
    #[command(after_help = "Example:\n  cronjob-controller adopt -n shop --all --dry-run")]
    Adopt {
        /// Print the change instead of making it.
        #[arg(short, long, value_name = "FORMAT")]
        output: Option<Output>,
        /// Adopt even if the controller has no leader or no permission, or a policy is invalid.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        change: Change,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Return CronJobs to the built-in controller, record their runs and remove the finalizers of their Jobs.
    #[command(after_help = "Example, before uninstalling:\n  cronjob-controller release -A --all --wait=1h")]
    Release {
        /// Wait this long for Jobs that only this installation's Job controller can finish, and fail if any remain.
        #[arg(long, value_name = "DURATION", value_parser = parse_positive_duration)]
        wait: Option<Duration>,
        #[command(flatten)]
        change: Change,
        #[command(flatten)]
        cluster: Cluster,
    },
    /// Check the server version, the leader, permissions, half-adopted CronJobs, policies and left-over finalizers.
    #[command(after_help = "Example:\n  cronjob-controller doctor -A")]
    Doctor {
        /// Check instead that no CronJob or Job depends on the installation.
        #[arg(long)]
        before_uninstall: bool,
        #[command(flatten)]
        cluster: Cluster,
    },
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
struct Targets {
    /// Names of CronJobs.
    #[arg(value_name = "NAME", conflicts_with = "all_namespaces")]
    names: Vec<String>,
    /// Select CronJobs by label, for example team=shop.
    #[arg(short = 'l', long, value_parser = NonEmptyStringValueParser::new())]
    selector: Option<String>,
    /// Select all CronJobs in the namespace.
    #[arg(long)]
    all: bool,
}

#[derive(Debug, Args)]
pub(super) struct Change {
    #[command(flatten)]
    targets: Targets,
    /// Change nothing. With "server", the API server validates each change.
    #[arg(long, value_name = "MODE", default_value = "none", default_missing_value = "client")]
    #[arg(num_args = 0..=1, require_equals = true)]
    dry_run: DryRunMode,
    /// The manager that owns the changed fields.
    #[arg(long, value_name = "NAME", default_value = "cronjob-controller-cli")]
    field_manager: String,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "Cluster")]
pub(super) struct Cluster {
    /// Namespaces, separated by commas. Default: that of the context.
    #[arg(short, long, value_delimiter = ',', value_parser = NonEmptyStringValueParser::new())]
    namespace: Vec<String>,
    /// Use all namespaces.
    #[arg(short = 'A', long, conflicts_with = "namespace")]
    all_namespaces: bool,
    /// Use only this API. Default: both, if Volcano is installed.
    #[arg(long)]
    api: Option<Api>,
    /// Kubeconfig file. Default: KUBECONFIG, else ~/.kube/config, else the Pod's service account.
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// Kubeconfig context. Default: current-context.
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// Address of the API server. Overrides the kubeconfig.
    #[arg(short, long, value_name = "URL")]
    server: Option<Uri>,
    /// User to impersonate.
    #[arg(long = "as", value_name = "USER")]
    impersonate: Option<String>,
    /// Timeout of each request.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = parse_positive_duration)]
    request_timeout: Duration,
    /// The controller's Lease.
    #[arg(long, value_name = "NAMESPACE/NAME", default_value = INSTALLED_AS, value_parser = parse_key)]
    lease: ObjectKey,
    /// The controller's service account. Default: named like the Lease.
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

#[derive(Clone, Copy, Debug, ValueEnum)]
enum DryRunMode {
    None,
    Client,
    Server,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Api {
    Kubernetes,
    Volcano,
}

fn parse_key(text: &str) -> Result<ObjectKey, &'static str> {
    match text.split('/').collect::<Vec<_>>()[..] {
        [namespace, name] if !namespace.is_empty() && !name.is_empty() => Ok(ObjectKey::new(namespace, name)),
        _ => Err("write NAMESPACE/NAME"),
    }
}

impl Targets {
    fn selection(self) -> Selection {
        match self.selector {
            Some(selector) => Selection::Labels(selector),
            None if self.all => Selection::All,
            None => Selection::Names(self.names),
        }
    }
}

impl Cluster {
    /// Without `change`, the client sends no patches.
    async fn connect(self, change: Option<&Change>) -> anyhow::Result<(Client, Scope, Installation)> {
        let (kubeconfig, context, server) = (self.kubeconfig.as_deref(), self.context.as_deref(), self.server.as_ref());
        let mut config = ConfigSource { kubeconfig, context, server, prefer_service_account: false }.load()?;
        config.auth_info.impersonate = self.impersonate.or(config.auth_info.impersonate);
        let namespaces = if self.namespace.is_empty() {
            vec![(!self.all_namespaces).then(|| config.default_namespace.clone())]
        } else {
            BTreeSet::from_iter(self.namespace).into_iter().map(Some).collect()
        };
        let client = Client {
            kube: connect(config, Protocol::default(), Timing::default()).await?.requests,
            timeout: self.request_timeout,
            dry_run: match change.map(|change| change.dry_run) {
                Some(DryRunMode::None) => DryRun::None,
                Some(DryRunMode::Server) => DryRun::Server,
                Some(DryRunMode::Client) | None => DryRun::Client,
            },
            field_manager: change.map(|change| change.field_manager.clone()).unwrap_or_default(),
        };
        let api = self.api.map(|api| match api {
            Api::Kubernetes => Flavor::Kubernetes,
            Api::Volcano => Flavor::Volcano,
        });
        let (lease, job_controller) = (self.lease, self.job_controller_name);
        let service_account = self.service_account.unwrap_or_else(|| lease.clone());
        let installation = Installation { lease, service_account, job_controller, clock: Clock::system() };
        Ok((client, Scope { api, namespaces }, installation))
    }
}

#[derive(Default)]
struct Terminal {
    errors: Cell<usize>,
}

impl Report for Terminal {
    fn info(&self, text: String) {
        // A closed pipe must not stop a change halfway.
        let _unwritten = terminal::line(text);
    }

    fn warning(&self, text: String) {
        terminal::warning(text);
    }

    fn error(&self, text: String) {
        self.errors.set(self.errors.get() + 1);
        terminal::error(text);
    }
}

pub(super) async fn execute(command: MigrationCommand) -> anyhow::Result<()> {
    let report = &Terminal::default();
    match command {
        MigrationCommand::Adopt { output: Some(Output::Patch), change, cluster, .. } => {
            let (client, scope, _) = cluster.connect(None).await?;
            for patch in migration::adoption_patches(&client, &scope, &change.targets.selection(), report).await? {
                terminal::print(format!("---\n{}", serde_saphyr::to_string(&patch)?).as_bytes())?;
            }
        }
        MigrationCommand::Adopt { output: None, force, change, cluster } => {
            let (client, scope, installation) = cluster.connect(Some(&change)).await?;
            let required = (!force).then_some(&installation);
            migration::adopt(&client, &scope, &change.targets.selection(), required, report).await?;
        }
        MigrationCommand::Release { wait, change, cluster } => {
            let (client, scope, installation) = cluster.connect(Some(&change)).await?;
            migration::release(&client, &scope, &change.targets.selection(), &installation, wait, report).await?;
        }
        MigrationCommand::Doctor { before_uninstall, cluster } => {
            let (client, scope, installation) = cluster.connect(None).await?;
            if before_uninstall {
                migration::check_uninstall(&client, &scope, &installation, report).await?;
            } else {
                migration::check_installation(&client, &scope, &installation, report).await?;
            }
            if report.errors.get() == 0 {
                report.info(format!("no problems found in {scope}"));
            }
        }
    }
    match report.errors.get() {
        0 => Ok(()),
        1 => anyhow::bail!("1 problem remains"),
        count => anyhow::bail!("{count} problems remain"),
    }
}
