//! The flags and the output of `watchdog`. Its logic is in the crate's top-level `watchdog` module.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{anyhow, ensure};
use clap::Subcommand;

use super::connection::Connection;
use super::process::random_seed;
use super::values::parse_key;
use super::{config, terminal};
use crate::client::{DEFAULT_LEASE, LeaseState, read_lease};
use crate::clock::Clock;
use crate::model::ObjectKey;
use crate::notify::{NoticeDelivery, Notifier};
use crate::watchdog::{self, Finding};

#[derive(Debug, Subcommand)]
pub(super) enum WatchdogCommand {
    /// Watch the controller's Lease for up to a few minutes, and tell the default receivers if there is no steady
    /// leader.
    #[command(after_help = "\
The chart runs this every five minutes, as a CronJob of the built-in controllers.

Exit codes: 0 a leader or a delivered alarm, 1 no response from the API server or no delivery, \
2 invalid configuration.")]
    Watchdog {
        /// The controller's Lease.
        #[arg(long, value_name = "NAMESPACE/NAME", default_value = DEFAULT_LEASE, value_parser = parse_key)]
        lease: ObjectKey,
        /// The controller's configuration file. The default is where the chart mounts it.
        #[arg(long, value_name = "FILE", env = "CRONJOB_CONTROLLER_CONFIG", default_value = config::IN_POD)]
        config: PathBuf,
        #[command(flatten)]
        connection: Connection,
    },
}

pub(super) async fn execute(command: WatchdogCommand) -> anyhow::Result<ExitCode> {
    let WatchdogCommand::Watchdog { lease: key, config: path, connection } = command;
    let config = match config::notifications(&path) {
        Ok(config) => config,
        Err(error) => return Ok(error.report()),
    };
    let ((client, _), clock) = (connection.connect(None).await?, Clock::system());
    let started = clock.wall();
    let read = async || Ok(read_lease(&client, &key).await?.as_ref().and_then(LeaseState::of));
    let finding = watchdog::watch(&clock, read).await;
    let lease = match finding.map_err(|failure| anyhow!("cannot read the Lease {key}: {failure}"))? {
        Finding::Leader(holder) => {
            terminal::line(format!("leader: {holder}"))?;
            return Ok(ExitCode::SUCCESS);
        }
        Finding::Down(lease) => lease,
    };

    let notice = watchdog::alarm(&key, lease.as_ref(), started, clock.wall());
    terminal::line(&notice.description)?;
    let deliveries = Notifier::new(&config, clock, random_seed()).send_notice(&notice).await;
    for NoticeDelivery { receiver, error } in &deliveries {
        match error {
            None => terminal::line(format!("{receiver} accepted the alarm"))?,
            Some(error) => terminal::warning(format!("cannot send the alarm to {receiver}: {error}")),
        }
    }
    let needs_no_delivery = deliveries.is_empty() && notice.is_repetition;
    let is_delivered = deliveries.iter().any(|delivery| delivery.error.is_none());
    ensure!(is_delivered || needs_no_delivery, "no default receiver has accepted the alarm");
    Ok(ExitCode::SUCCESS)
}
