//! `notify test`: sends a sample notification to one of the receivers in the configuration file, and prints the
//! response.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, ensure};
use clap::Subcommand;

use super::exit::INVALID_INPUT;
use super::process::random_seed;
use super::{config, terminal};
use crate::clock::Clock;
use crate::notify::{DeliveryError, Notifier, Sample};
use crate::plan::PREFIX;
use crate::schema::names;

#[derive(Debug, Subcommand)]
pub(super) enum NotifyCommand {
    /// Send a test alert to a receiver: Slack, Alertmanager, Healthchecks or CloudEvents.
    #[command(subcommand)]
    Notify(Action),
}

#[derive(Debug, Subcommand)]
pub(super) enum Action {
    /// Report a failure of the CronJob cronjob-controller-test to a receiver, and print its response.
    #[command(after_help = "\
Examples:
  cronjob-controller notify test team --config config.yaml
  cronjob-controller notify test alerts --namespace shop --label team=shop
  kubectl -n cronjob-controller-system exec deploy/cronjob-controller -- /cronjob-controller notify test team

Exit codes: 0 accepted, 1 not accepted or not sent, 2 unknown receiver or invalid configuration.")]
    Test {
        /// The receiver's name, or heartbeat.
        receiver: String,
        /// The namespace of the test CronJob. Default: the receiver's first, else "default".
        #[arg(short, long, value_parser = parse_namespace)]
        namespace: Option<String>,
        /// The value of a label in notifications.labels; may be repeated. Default: "test".
        #[arg(long, value_name = "NAME=VALUE", value_parser = parse_label)]
        label: Vec<(String, String)>,
        /// The controller's configuration file. The default is where the chart mounts it.
        #[arg(long, value_name = "FILE", env = "CRONJOB_CONTROLLER_CONFIG", default_value = config::IN_POD)]
        config: PathBuf,
    },
}

fn parse_namespace(text: &str) -> Result<String, String> {
    if names::dns_label(text).is_empty() { Ok(text.to_owned()) } else { Err("not the name of a namespace".to_owned()) }
}

fn parse_label(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

pub(super) async fn execute(command: NotifyCommand) -> anyhow::Result<ExitCode> {
    let NotifyCommand::Notify(Action::Test { receiver, namespace, label: labels, config: path }) = command;
    let config = match config::notifications(&path) {
        Ok(config) => config,
        Err(error) => return Ok(error.report()),
    };
    if let Some((name, _)) = labels.iter().find(|(name, _)| !config.labels.contains_key(name)) {
        terminal::error(format!("--label {name}: notifications.labels in {} has no such label", path.display()));
        return Ok(ExitCode::from(INVALID_INPUT));
    }
    let (clock, sample) = (Clock::system(), Sample { namespace, labels });
    let sent = Notifier::new(&config, clock.clone(), random_seed()).send_sample(&receiver, &sample, clock.wall()).await;
    if let Err(error @ DeliveryError::UnknownReceiver(_)) = &sent {
        let names = config
            .receivers
            .iter()
            .map(|configured| &*configured.name)
            .chain(config.heartbeat.as_ref().map(|_| "heartbeat"));
        let names = names.collect::<Vec<_>>().join(", ");
        terminal::error(format!("{error}; {} has {}", path.display(), if names.is_empty() { "none" } else { &names }));
        return Ok(ExitCode::from(INVALID_INPUT));
    }
    let response = sent.with_context(|| format!("cannot send to {receiver}"))?;
    let printed = format!("HTTP {}\n{}", response.status, response.body);
    terminal::print(format!("{}\n", printed.trim_end()).as_bytes())?;
    ensure!(response.is_accepted(), "{receiver} did not accept the test message");
    terminal::note(format!("{receiver} accepted the test message"));
    if config.receivers.iter().any(|configured| configured.name == receiver && !configured.default) {
        terminal::note(format!(
            "No CronJob reaches {receiver} unless it has the annotation {PREFIX}notify: {receiver}. To reach it \
             without one, set default: true on the receiver. `doctor -A` says whether any CronJob does"
        ));
    }
    Ok(ExitCode::SUCCESS)
}
