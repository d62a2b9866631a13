//! Reads the settings of `run` from environment variables.
//!
//! The variable for a flag is `CRONJOB_CONTROLLER_` followed by the flag's name in upper case, with `_` for each dash.
//! An empty variable counts as unset.
//!
//! The kubelet adds variables for each Service in the Pod's namespace. The controller's own Service is named
//! `cronjob-controller-metrics`, so its variables have the same prefix. They are recognized by their suffixes and cause
//! no warning. A test ensures that no flag's variable has such a suffix.

use std::collections::BTreeMap;
use std::ffi::OsString;

use clap::{Arg, Command};

use super::{Origin, Setting};

/// The prefix of every variable that sets a flag.
const PREFIX: &str = "CRONJOB_CONTROLLER_";

/// A conventional variable without the prefix, and the flag that it sets unless the flag's own variable is set.
const FALLBACK: (&str, &str) = ("RUST_LOG", "log-level");

/// A set of environment variables.
#[derive(Clone, Debug, Default)]
pub(crate) struct Environment(BTreeMap<String, OsString>);

impl Environment {
    /// The variables of this process.
    pub(crate) fn of_process() -> Self {
        // A name that is not valid Unicode cannot match a flag, so it is skipped.
        Self(std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value))).collect())
    }

    /// An environment with exactly these variables.
    #[cfg(test)]
    pub(super) fn of(variables: &[(&str, &str)]) -> Self {
        Self(variables.iter().map(|(name, value)| ((*name).to_owned(), value.into())).collect())
    }

    /// The values that the variables set for the flags of `run`.
    pub(super) fn settings(&self, run: &Command) -> Vec<Setting> {
        let flags = run.get_arguments().filter_map(Arg::get_long);
        let setting = |flag: &str| {
            let fallback = (flag == FALLBACK.1).then(|| FALLBACK.0.to_owned());
            let mut names = [variable(flag)].into_iter().chain(fallback);
            let (name, value) = names.find_map(|name| self.non_empty(&name).cloned().map(|value| (name, value)))?;
            Some(Setting { flag: flag.to_owned(), value, origin: Origin::Environment(name) })
        };
        flags.filter_map(setting).collect()
    }

    /// The variables that have the prefix but match no flag of `run`.
    pub(super) fn unknown(&self, run: &Command) -> Vec<String> {
        let known: Vec<String> = run.get_arguments().filter_map(Arg::get_long).map(variable).collect();
        let ours = self.0.keys().filter(|name| name.starts_with(PREFIX));
        ours.filter(|name| !known.contains(name) && !self.is_service_variable(name)).cloned().collect()
    }

    fn non_empty(&self, name: &str) -> Option<&OsString> {
        self.0.get(name).filter(|value| !value.is_empty())
    }

    /// Whether the kubelet set this variable for a Service. For a Service `a-b`, it sets `A_B_SERVICE_HOST`,
    /// `A_B_SERVICE_PORT…` and `A_B_PORT…`.
    fn is_service_variable(&self, name: &str) -> bool {
        let services = self.0.keys().filter_map(|name| name.strip_suffix("_SERVICE_HOST"));
        services.filter_map(|service| name.strip_prefix(service)).any(is_service_suffix)
    }
}

fn is_service_suffix(suffix: &str) -> bool {
    ["_SERVICE_HOST", "_SERVICE_PORT", "_PORT"]
        .iter()
        .any(|part| suffix.strip_prefix(part).is_some_and(|rest| rest.is_empty() || rest.starts_with('_')))
}

/// The name of the variable that sets `flag`.
pub(super) fn variable(flag: &str) -> String {
    format!("{PREFIX}{}", flag.to_uppercase().replace('-', "_"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Args;
    use clap::CommandFactory;

    fn run() -> Command {
        Args::command().find_subcommand("run").unwrap().clone()
    }

    #[test]
    fn a_variable_sets_its_flag_and_an_empty_one_does_not() {
        let environment = Environment::of(&[
            ("CRONJOB_CONTROLLER_KUBE_API_QPS", "7"),
            ("CRONJOB_CONTROLLER_MASTER", ""),
            ("RUST_LOG", "debug"),
            ("HOME", "/root"),
        ]);
        let settings = environment.settings(&run());
        let actual: Vec<_> =
            settings.iter().map(|s| (s.flag.as_str(), s.value.to_str().unwrap(), s.origin.to_string())).collect();
        assert_eq!(
            actual,
            [
                ("kube-api-qps", "7", "environment variable CRONJOB_CONTROLLER_KUBE_API_QPS".to_owned()),
                ("log-level", "debug", "environment variable RUST_LOG".to_owned())
            ]
        );
    }

    #[test]
    fn the_prefixed_variable_takes_precedence_over_rust_log() {
        let environment = Environment::of(&[("CRONJOB_CONTROLLER_LOG_LEVEL", "warn"), ("RUST_LOG", "debug")]);
        assert_eq!(environment.settings(&run())[0].value, "warn");
        assert_eq!(environment.settings(&run()).len(), 1);
    }

    #[test]
    fn unknown_variables_are_reported_except_those_of_services() {
        let environment = Environment::of(&[
            ("CRONJOB_CONTROLLER_METRICS_SERVICE_HOST", "10.0.0.7"),
            ("CRONJOB_CONTROLLER_METRICS_SERVICE_PORT", "8443"),
            ("CRONJOB_CONTROLLER_METRICS_SERVICE_PORT_METRICS", "8443"),
            ("CRONJOB_CONTROLLER_METRICS_PORT", "tcp://10.0.0.7:8443"),
            ("CRONJOB_CONTROLLER_METRICS_PORT_8443_TCP_ADDR", "10.0.0.7"),
            ("CRONJOB_CONTROLLER_METRIC_PORT", "9"),
            ("CRONJOB_CONTROLLER_KUBE_API_QPS", "7"),
            ("CRONJOB_CONTROLLER_KUBE_API_QSP", "7"),
            ("CRONJOB", "7"),
        ]);
        let unknown = ["CRONJOB_CONTROLLER_KUBE_API_QSP", "CRONJOB_CONTROLLER_METRIC_PORT"];
        assert_eq!(environment.unknown(&run()), unknown);
    }

    #[test]
    fn no_flag_has_a_variable_that_looks_like_a_service_variable() {
        let run = run();
        for flag in run.get_arguments().filter_map(Arg::get_long) {
            let name = variable(flag);
            for (at, _) in name.match_indices('_') {
                assert!(!is_service_suffix(&name[at..]), "--{flag}");
            }
        }
    }
}
