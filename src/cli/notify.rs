//! `notify test`: sends a test message to a receiver.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, ensure};
use clap::Subcommand;

use super::process::any_seed;
use super::{INVALID_INPUT, config, terminal};
use crate::clock::Clock;
use crate::notify::{DeliveryError, Notifier};
use crate::plan::PREFIX;

#[derive(Debug, Subcommand)]
pub(super) enum NotifyCommand {
    /// Check the receivers of notifications.
    #[command(subcommand)]
    Notify(Action),
}

#[derive(Debug, Subcommand)]
pub(super) enum Action {
    /// Send a test message to a receiver and print its response.
    #[command(after_help = "\
Examples:
  cronjob-controller notify test team --config config.yaml
  kubectl -n cronjob-controller-system exec deploy/cronjob-controller -- /cronjob-controller notify test team

Exit codes: 0 accepted, 1 not accepted or not sent, 2 unknown receiver or invalid configuration.")]
    Test {
        /// The receiver's name, or heartbeat.
        receiver: String,
        /// The controller's configuration file. The default is where the chart mounts it.
        #[arg(long, value_name = "FILE", env = "CRONJOB_CONTROLLER_CONFIG", default_value = config::IN_POD)]
        config: PathBuf,
    },
}

pub(super) async fn execute(command: NotifyCommand) -> anyhow::Result<ExitCode> {
    let NotifyCommand::Notify(Action::Test { receiver, config: path }) = command;
    let config = match config::notifications(&path) {
        Ok(config) => config,
        Err(error) => return Ok(error.tell()),
    };
    let clock = Clock::system();
    let sent = Notifier::new(&config, clock.clone(), any_seed()).send_test(&receiver, clock.wall()).await;
    if let Err(error @ DeliveryError::UnknownReceiver(_)) = &sent {
        let names = config.receivers.iter().map(|it| &*it.name).chain(config.heartbeat.as_ref().map(|_| "heartbeat"));
        let names = names.collect::<Vec<_>>().join(", ");
        terminal::error(format!("{error}; {} has {}", path.display(), if names.is_empty() { "none" } else { &names }));
        return Ok(ExitCode::from(INVALID_INPUT));
    }
    let response = sent.with_context(|| format!("cannot send to {receiver}"))?;
    let printed = format!("HTTP {}\n{}", response.status, response.body);
    terminal::print(format!("{}\n", printed.trim_end()).as_bytes())?;
    ensure!(response.is_success(), "{receiver} did not accept the test message");
    terminal::note(format!("{receiver} accepted the test message"));
    if config.receivers.iter().any(|it| it.name == receiver && !it.default) {
        terminal::note(format!(
            "No CronJob reaches {receiver} unless it has the annotation {PREFIX}notify: {receiver}. To reach it without \
             one, set default: true on the receiver. `doctor -A` says whether any CronJob does"
        ));
    }
    Ok(ExitCode::SUCCESS)
}
