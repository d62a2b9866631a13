//! Shell completion for `kubectl cron`, in kubectl's protocol for plugins.
//!
//! kubectl runs `kubectl_complete-cron` with the words typed so far. The output is one candidate per line, followed by
//! a line with a colon and a cobra `ShellCompDirective`.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::{Arg, Command, FromArgMatches, ValueHint};
use k8s_openapi::api::core::v1::Namespace;
use serde_json::Value;

use super::connection::{Connection, flag_with_value};
use super::terminal;
use crate::client::collection;
use crate::schedule::Zone;

/// The directive that lets the shell complete file names.
const FILES: &str = ":0";
/// The directive that turns file name completion off.
const NO_FILES: &str = ":4";
/// The time limit for reading names from the cluster, so that the shell does not hang if it is unreachable.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Prints the completions for the last of `words`.
pub(super) async fn execute(mut root: Command, mut words: Vec<String>) -> anyhow::Result<()> {
    root.build();
    let mut partial = words.pop().unwrap_or_default();
    if let Some((flag, value)) = partial.clone().split_once('=').filter(|_| partial.starts_with('-')) {
        words.push(flag.to_owned());
        value.clone_into(&mut partial);
    }
    let mut words = super::connection::command_first(&root, words);
    let command = words.first().and_then(|name| root.find_subcommand(name)).unwrap_or(&root);
    let flag = words.last().and_then(|word| flag_with_value(command, word)).inspect(|_| drop(words.pop()));
    let argument = flag.or(command.get_positionals().next().filter(|_| !partial.starts_with('-')));
    let candidates = match argument {
        Some(argument) => values(command, argument, &words).await,
        None if partial.starts_with('-') => {
            command.get_arguments().filter_map(Arg::get_long).map(|long| format!("--{long}")).collect()
        }
        None => command.get_subcommands().map(|subcommand| subcommand.get_name().to_owned()).collect(),
    };
    candidates.iter().filter(|candidate| candidate.starts_with(&partial)).try_for_each(terminal::line)?;
    let is_path = argument.is_some_and(|argument| argument.get_value_hint() == ValueHint::AnyPath);
    Ok(terminal::line(if is_path { FILES } else { NO_FILES })?)
}

/// The candidates for the value of `argument`.
async fn values(command: &Command, argument: &Arg, words: &[String]) -> BTreeSet<String> {
    let kubeconfig = || kube::config::Kubeconfig::read().unwrap_or_default();
    match argument.get_id().as_str() {
        id @ ("name" | "names" | "namespace") => {
            let names = tokio::time::timeout(TIMEOUT, names(command, words, id == "namespace")).await;
            names.ok().and_then(Result::ok).unwrap_or_default()
        }
        "context" => kubeconfig().contexts.into_iter().map(|context| context.name).collect(),
        "cluster" => kubeconfig().clusters.into_iter().map(|cluster| cluster.name).collect(),
        "user" => kubeconfig().auth_infos.into_iter().map(|user| user.name).collect(),
        "time_zone" | "default_time_zone" => Zone::names().map(str::to_owned).collect(),
        _ => argument.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect(),
    }
}

/// The names of namespaces or CronJobs in the cluster that the flags so far select.
async fn names(command: &Command, words: &[String], of_namespaces: bool) -> anyhow::Result<BTreeSet<String>> {
    let matches = command.clone().ignore_errors(true).try_get_matches_from(words)?;
    let (client, scope) = Connection::from_arg_matches(&matches)?.connect_unattended().await?;
    let mut names = BTreeSet::new();
    let mut add = |object: &Value| names.extend(object["metadata"]["name"].as_str().map(str::to_owned));
    if of_namespaces {
        client.list(&collection::<Namespace>(None), "", add).await?;
    } else {
        let visit = |_, text: &str| text.parse().iter().for_each(&mut add);
        // Errors are ignored, because the user may be allowed to list only one of the two CronJob APIs.
        let _errors = scope.visit_cronjobs(&client, &scope.flavors(&client).await?, None, "", visit).await;
    }
    Ok(names)
}
