//! The leader election flags of `run`, with the names and defaults of kube-controller-manager.

use std::time::Duration;

use anyhow::Context;
use clap::parser::ValueSource;
use clap::{ArgAction, ArgMatches, Args};

use super::process::identity;
use super::run_flags::Namespaces;
use super::values::{Contradiction, parse_duration};
use crate::cluster::{Election, ElectionError, Timing};

const DEFAULT_LEASE: &str = "cronjob-controller";

/// Flags about the election of a leader.
#[derive(Debug, Args)]
#[command(next_help_heading = "Leader election")]
pub(super) struct ElectionArgs {
    /// Run the controllers only while holding the leader Lease. Disable this only with a single replica.
    #[arg(long, value_name = "BOOL", default_value_t = true, default_missing_value = "true", num_args = 0..=1, require_equals = true, action = ArgAction::Set)]
    pub(super) leader_elect: bool,

    /// How long standby replicas wait after the last observed renewal before acquiring the Lease; whole seconds.
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = parse_duration)]
    pub(super) leader_elect_lease_duration: Duration,

    /// How long the leader retries a renewal before it stops leading; less than the lease duration.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = parse_duration)]
    pub(super) leader_elect_renew_deadline: Duration,

    /// Interval between attempts to acquire or renew the Lease.
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = parse_duration)]
    pub(super) leader_elect_retry_period: Duration,

    /// Name of the Lease. With --namespaces, the default name gets a hash of the list as a suffix.
    #[arg(long, value_name = "NAME", default_value = DEFAULT_LEASE)]
    pub(super) leader_elect_resource_name: String,

    /// Namespace of the Lease. Default: the namespace of the Pod or of the kubeconfig context.
    #[arg(long, value_name = "NAMESPACE")]
    pub(super) leader_elect_resource_namespace: Option<String>,
}

impl ElectionArgs {
    /// The leader election to take part in, or `None` with `--leader-elect=false`. `namespace` is the default namespace
    /// of the Lease: that of the Pod or of the kubeconfig context.
    ///
    /// # Errors
    /// The durations are inconsistent, or a name is invalid.
    pub(super) fn election(&self, namespace: &str) -> anyhow::Result<Option<Election>> {
        if !self.leader_elect {
            return Ok(None);
        }
        let election = self.unchecked_election(namespace);
        election.check().context("invalid leader election settings (--leader-elect...)")?;
        Ok(Some(election))
    }

    /// Appends a hash of `namespaces` to the default Lease name, unless the name was given on the command line. The
    /// default name in a configuration file gets the hash too, because `config print-defaults` writes it there.
    pub(super) fn scope_to(&mut self, namespaces: &Namespaces, matches: &ArgMatches) {
        let is_flag = matches.value_source("leader_elect_resource_name") == Some(ValueSource::CommandLine);
        if !is_flag && self.leader_elect_resource_name == DEFAULT_LEASE {
            self.leader_elect_resource_name = namespaces.lease_name(DEFAULT_LEASE);
        }
    }

    /// The errors in the combination of these flags.
    pub(super) fn contradictions(&self) -> Vec<Contradiction> {
        // The real default namespace is known only after the kubeconfig is loaded. Any valid name will do for this
        // check.
        let checked = if self.leader_elect { self.unchecked_election("default").check() } else { Ok(()) };
        let flags: &'static [&'static str] = match checked {
            Ok(()) => return Vec::new(),
            Err(ElectionError::LeaseDuration) => &["leader-elect-lease-duration"],
            Err(ElectionError::RenewDeadline) => &["leader-elect-lease-duration", "leader-elect-renew-deadline"],
            Err(ElectionError::RetryPeriod) => &["leader-elect-renew-deadline", "leader-elect-retry-period"],
            Err(ElectionError::NoRetryPeriod) => &["leader-elect-retry-period"],
            Err(ElectionError::Name) => &["leader-elect-resource-name", "leader-elect-resource-namespace"],
            Err(ElectionError::Identity) => &["leader-elect"],
        };
        checked.err().map(|error| Contradiction::new(flags, error.to_string())).into_iter().collect()
    }

    fn unchecked_election(&self, namespace: &str) -> Election {
        Election {
            namespace: self.leader_elect_resource_namespace.clone().unwrap_or_else(|| namespace.to_owned()),
            name: self.leader_elect_resource_name.clone(),
            identity: identity(),
            timing: Timing {
                lease_duration: self.leader_elect_lease_duration,
                renew_deadline: self.leader_elect_renew_deadline,
                retry_period: self.leader_elect_retry_period,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct CommandLine {
        #[command(flatten)]
        election: ElectionArgs,
    }

    fn election(flags: &[&str]) -> anyhow::Result<Option<Election>> {
        let line = ["x"].iter().chain(flags);
        CommandLine::try_parse_from(line).unwrap().election.election("here")
    }

    #[test]
    fn the_defaults_match_the_upstream_controllers() {
        let election = election(&[]).unwrap().unwrap();
        assert_eq!((&*election.namespace, &*election.name), ("here", "cronjob-controller"));
        assert_eq!(election.timing, Timing::default());
        assert!(election.identity.contains('_'));
    }

    #[test]
    fn leader_elect_accepts_false_true_and_no_value() {
        assert!(election(&["--leader-elect=false"]).unwrap().is_none());
        assert!(election(&["--leader-elect=true"]).unwrap().is_some());
        assert!(election(&["--leader-elect"]).unwrap().is_some());
    }

    #[test]
    fn flags_set_the_namespace_and_name_of_the_lease() {
        let election = election(&["--leader-elect-resource-namespace=there", "--leader-elect-resource-name=l"]);
        let election = election.unwrap().unwrap();
        assert_eq!((&*election.namespace, &*election.name), ("there", "l"));
    }

    #[test]
    fn invalid_settings_are_rejected_with_the_rule_that_they_break() {
        for (flags, rule) in [
            (
                ["--leader-elect-lease-duration=10s", "--leader-elect-renew-deadline=10s"],
                "greater than the renew deadline",
            ),
            (["--leader-elect-renew-deadline=2s", "--leader-elect-retry-period=2s"], "retry period times 1.2"),
            (["--leader-elect-retry-period=18000000000000000000s", "--leader-elect"], "retry period times 1.2"),
            (["--leader-elect-lease-duration=1500ms", "--leader-elect-renew-deadline=1s"], "whole number of seconds"),
            (["--leader-elect-retry-period=0", "--leader-elect"], "greater than 0"),
            (["--leader-elect-resource-name=a/b", "--leader-elect"], "name"),
        ] {
            let error = format!("{:#}", election(&flags).unwrap_err());
            assert!(error.contains(rule), "{flags:?}: {error}");
        }
    }
}
