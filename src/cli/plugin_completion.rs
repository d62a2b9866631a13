//! kubectl's completion protocol for plugins: one candidate a line, then a colon and a directive.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::{Arg, Command, FromArgMatches, ValueHint};
use k8s_openapi::api::core::v1::Namespace;
use serde_json::Value;

use super::connection::{Connection, flag_with_value};
use super::terminal;
use crate::client::collection;
use crate::schedule::Zone;

const FILES: &str = ":0";
const NO_FILES: &str = ":4";
/// A shell must not hang on an unreachable cluster.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The last of `words` is the one to complete.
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
        None => command.get_subcommands().map(|it| it.get_name().to_owned()).collect(),
    };
    candidates.iter().filter(|candidate| candidate.starts_with(&partial)).try_for_each(terminal::line)?;
    let is_path = argument.is_some_and(|argument| argument.get_value_hint() == ValueHint::AnyPath);
    Ok(terminal::line(if is_path { FILES } else { NO_FILES })?)
}

async fn values(command: &Command, argument: &Arg, words: &[String]) -> BTreeSet<String> {
    let kubeconfig = || kube::config::Kubeconfig::read().unwrap_or_default();
    match argument.get_id().as_str() {
        id @ ("name" | "names" | "namespace") => {
            let names = tokio::time::timeout(TIMEOUT, names(command, words, id == "namespace")).await;
            names.ok().and_then(Result::ok).unwrap_or_default()
        }
        "context" => kubeconfig().contexts.into_iter().map(|it| it.name).collect(),
        "cluster" => kubeconfig().clusters.into_iter().map(|it| it.name).collect(),
        "user" => kubeconfig().auth_infos.into_iter().map(|it| it.name).collect(),
        "time_zone" | "default_time_zone" => Zone::names().map(str::to_owned).collect(),
        _ => argument.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect(),
    }
}

/// The names of namespaces or CronJobs in the cluster that the flags so far select.
async fn names(command: &Command, words: &[String], of_namespaces: bool) -> anyhow::Result<BTreeSet<String>> {
    let matches = command.clone().ignore_errors(true).try_get_matches_from(words)?;
    let (client, scope) = Connection::from_arg_matches(&matches)?.connect(None).await?;
    let mut names = BTreeSet::new();
    let mut add = |object: &Value| names.extend(object["metadata"]["name"].as_str().map(str::to_owned));
    if of_namespaces {
        client.list(&collection::<Namespace>(None), "", add).await?;
    } else {
        let visit = |_, text: &str| text.parse().iter().for_each(&mut add);
        // One of the APIs may be forbidden.
        let _errors = scope.visit_cronjobs(&client, &scope.flavors(&client).await?, None, "", visit).await;
    }
    Ok(names)
}
