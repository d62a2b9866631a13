//! The flags and the output of `watchdog`. Its logic is in the crate's top-level `watchdog` module.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, anyhow, ensure};
use clap::Subcommand;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::connection::Connection;
use super::logging::LogArgs;
use super::process::{random_seed, stop_on_signals};
use super::values::{BindAddress, parse_key};
use super::{config, terminal};
use crate::client::{DEFAULT_LEASE, LeaseState, read_lease};
use crate::clock::Clock;
use crate::model::ObjectKey;
use crate::notify::{ControllerNotice, NoticeDelivery, Notifier, Topic};
use crate::telemetry::{Probes, health_router, serve};
use crate::watchdog::{self, Finding};

#[derive(Debug, Subcommand)]
pub(super) enum WatchdogCommand {
    /// Watch the controller's Lease, and tell the default receivers if there is no steady leader.
    #[command(after_help = "\
One check takes up to a few minutes. The chart runs this with --continuous, as a Deployment.

Exit codes: 0 a leader or a delivered alarm, 1 no response from the API server or no delivery, \
2 invalid configuration.")]
    Watchdog {
        /// The controller's Lease.
        #[arg(long, value_name = "NAMESPACE/NAME", default_value = DEFAULT_LEASE, value_parser = parse_key)]
        lease: ObjectKey,
        /// The controller's configuration file. The default is where the chart mounts it.
        #[arg(long, value_name = "FILE", env = "CRONJOB_CONTROLLER_CONFIG", default_value = config::IN_POD)]
        config: PathBuf,
        /// Keep watching until SIGTERM, and also send reminders and the all-clear.
        #[arg(long)]
        continuous: bool,
        /// With --continuous, the address for /livez and /readyz; 0 disables it.
        #[arg(long, value_name = "ADDRESS", default_value = "0", requires = "continuous")]
        health_probe_bind_address: BindAddress,
        #[command(flatten)]
        connection: Connection,
        #[command(flatten)]
        log: LogArgs,
    },
}

pub(super) async fn execute(command: WatchdogCommand) -> anyhow::Result<ExitCode> {
    let WatchdogCommand::Watchdog { lease: key, config: path, continuous, health_probe_bind_address, connection, log } =
        command;
    let config = match config::notifications(&path) {
        Ok(config) => config,
        Err(error) => return Ok(error.report()),
    };
    let clock = Clock::system();
    log.init(&clock)?;
    let (client, _) = connection.connect_unattended().await?;
    let notifier = Notifier::new(&config, clock.clone(), random_seed());
    let read = async || Ok(read_lease(&client, &key).await?.as_ref().and_then(LeaseState::of));
    if !continuous {
        let finding = watchdog::check_once(&clock, read).await;
        let finding = finding.map_err(|failure| anyhow!("cannot read the Lease {key}: {failure}"))?;
        return report(finding, &key, &notifier, &clock).await;
    }

    let stop = stop_on_signals()?;
    for error in config.check_files() {
        tracing::warn!(%error, "a receiver's file cannot be used; it is read again for each message");
    }
    serve_probes(health_probe_bind_address).await?;
    tracing::info!(version = env!("CARGO_PKG_VERSION"), lease = %key, "watching");
    watchdog::watch(&clock, &key, read, &notifier, &stop).await;
    Ok(ExitCode::SUCCESS)
}

/// The probes have no checks, because a restart would help neither with the Lease nor with a receiver.
async fn serve_probes(address: BindAddress) -> anyhow::Result<()> {
    let listener = address.bind().await;
    let listener = listener.with_context(|| format!("cannot listen on {address} (--health-probe-bind-address)"))?;
    if let Some(listener) = listener {
        TaskTracker::new().spawn(serve(listener, None, health_router(Probes::default()), CancellationToken::new()));
    }
    Ok(())
}

/// Prints the finding of a single check, and sends the alarm if there is no leader.
async fn report(finding: Finding, key: &ObjectKey, notifier: &Notifier, clock: &Clock) -> anyhow::Result<ExitCode> {
    let lease = match finding {
        Finding::Leader(holder) => {
            terminal::line(format!("leader: {holder}"))?;
            return Ok(ExitCode::SUCCESS);
        }
        Finding::Down(lease) => lease,
    };

    let description = watchdog::describe_outage(key, lease.as_ref());
    let notice =
        ControllerNotice { topic: Topic::ControllerDown, description, time: clock.wall(), is_all_clear: false };
    terminal::line(&notice.description)?;
    let deliveries = notifier.send_notice(&notice).await;
    for NoticeDelivery { receiver, error } in &deliveries {
        match error {
            None => terminal::line(format!("{receiver} accepted the alarm"))?,
            Some(error) => terminal::warning(format!("cannot send the alarm to {receiver}: {error}")),
        }
    }
    let is_delivered = deliveries.iter().any(|delivery| delivery.error.is_none());
    ensure!(is_delivered, "no default receiver has accepted the alarm");
    Ok(ExitCode::SUCCESS)
}
