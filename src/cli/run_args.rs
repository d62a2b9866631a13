//! The arguments of `run`, and the conflicts between them.

use std::ffi::OsStr;
use std::path::PathBuf;

use clap::Args;
use clap::builder::TypedValueParser;
use kube::Config;

use super::controller::ControllerArgs;
use super::election::ElectionArgs;
use super::logging::LogArgs;
use super::run_flags::RunFlags;
use super::serving::ServingArgs;
use super::shadow::{Destination, ShadowArgs};
use super::values::Contradiction;
use crate::cluster::{ConfigSource, RateLimit, StackError};

/// Arguments of `run`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  In place of the built-in controller, as deploy/install-replace.yaml starts it:
    cronjob-controller run --cronjob-controller=all --logging-format json
  From a workstation, with the current context of ~/.kube/config, changing nothing in the cluster:
    cronjob-controller run --shadow --kubeconfig ~/.kube/config --log-level debug
  Only Volcano CronJobs, with a default time zone:
    cronjob-controller run --cronjob-controller=all --controllers volcano-cronjob --default-time-zone Asia/Shanghai
  With a configuration file (cronjob-controller config print-defaults writes one):
    cronjob-controller run --cronjob-controller=marked --config config.yaml
  Record the runs of the built-in controller, and start none (docs/start/install.md):
    cronjob-controller run --cronjob-controller=none --observe=all
  Read-only, reporting differences from the active controller (docs/start/replace.md):
    cronjob-controller run --shadow --shadow-report differences.jsonl

Each flag can also be set by an environment variable, CRONJOB_CONTROLLER_ and the flag in capitals
with _ for - (CRONJOB_CONTROLLER_KUBE_API_QPS), and by the configuration file. Flags override
variables, which override the file. RUST_LOG is used if CRONJOB_CONTROLLER_LOG_LEVEL is
not set.

With --cronjob-controller=all, disable the built-in controller (kube-controller-manager
--controllers=*,-cronjob-controller). Otherwise both controllers start each CronJob's runs.

Exit codes: 0 after SIGTERM or SIGINT, once running reconciles finish; 1 on a fatal error;
2 for invalid flags or a missing mode.")]
pub(super) struct RunArgs {
    /// Configuration file (apiVersion cronjob-controller.config/v1alpha1, kind ControllerConfiguration). Default: none.
    #[arg(long, value_name = "FILE", help_heading = "Configuration")]
    pub(super) config: Option<PathBuf>,
    /// The connection to the API server.
    #[command(flatten)]
    pub(super) cluster: ClusterArgs,
    /// Which controllers run, and their settings.
    #[command(flatten)]
    pub(super) controller: ControllerArgs,
    /// Leader election.
    #[command(flatten)]
    pub(super) election: ElectionArgs,
    /// The ports for metrics and probes, and the graceful shutdown.
    #[command(flatten)]
    pub(super) serving: ServingArgs,
    /// Shadow mode, which writes nothing to the cluster.
    #[command(flatten)]
    pub(super) shadow: ShadowArgs,
    /// The log level and format.
    #[command(flatten)]
    pub(super) log: LogArgs,
    #[command(flatten)]
    pub(super) runs: RunFlags,
}

/// Flags about the API server.
#[derive(Debug, Args)]
#[command(next_help_heading = "Cluster")]
pub(super) struct ClusterArgs {
    /// Kubeconfig file. Default: the Pod's service account, then KUBECONFIG, then ~/.kube/config.
    #[arg(long, value_name = "FILE")]
    pub(super) kubeconfig: Option<PathBuf>,

    /// API server URL ("https://10.0.0.1:6443"); overrides the kubeconfig. Without a kubeconfig, requests are
    /// anonymous.
    #[arg(long, value_name = "URL", value_parser = ServerParser)]
    pub(super) master: Option<http::Uri>,

    /// Maximum requests per second to the API server, excluding watches. 0 leaves throttling to API Priority and
    /// Fairness and its 429 responses.
    #[arg(long, value_name = "QPS", default_value = "0", value_parser = parse_qps)]
    pub(super) kube_api_qps: f32,

    /// Burst allowed above --kube-api-qps; at least 1. Ignored if --kube-api-qps is 0.
    #[arg(long, value_name = "N", default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) kube_api_burst: u32,
}

impl RunArgs {
    /// The conflicts between flags that are each valid by themselves.
    pub(super) fn contradictions(&self) -> Vec<Contradiction> {
        let mut found =
            [self.controller.contradictions(), self.election.contradictions(), self.serving.contradictions()].concat();
        if self.shadow.shadow && self.controller.runs_more_than_cronjobs() {
            let message = "supports CronJobs only: --controllers must not include a Job controller";
            found.push(Contradiction::new(&["shadow", "controllers"], message));
        }
        if !self.shadow.shadow && self.shadow.shadow_report != Destination::Stdout {
            // A user who asks for a shadow report but forgets `--shadow` does not expect writes to the cluster.
            found.push(Contradiction::new(&["shadow-report"], "requires --shadow"));
        }
        found.extend(self.runs.contradictions(&self.controller, &self.shadow));
        found
    }

    /// Whether `run` would start CronJobs without having been told which. No default is safe: `all` can repeat runs
    /// beside the built-in controller, and the other modes stop CronJobs where that controller is off.
    pub(super) fn lacks_mode(&self) -> bool {
        !self.runs.has_mode() && !self.shadow.shadow && self.controller.runs_cronjobs()
    }
}

impl ClusterArgs {
    /// Loads the client configuration, in the order that the help of `--kubeconfig` describes.
    pub(super) fn config(&self, context: Option<&str>) -> Result<Config, StackError> {
        let (kubeconfig, server) = (self.kubeconfig.as_deref(), self.master.as_ref());
        ConfigSource { kubeconfig, context, server, prefer_service_account: true, ..ConfigSource::default() }.load()
    }

    pub(super) fn rate(&self) -> Option<RateLimit> {
        (self.kube_api_qps > 0.0).then(|| RateLimit { qps: self.kube_api_qps.into(), burst: self.kube_api_burst })
    }
}

/// Parses `--master`. clap quotes a rejected value in its error message, so any user name and password are masked
/// first.
#[derive(Clone)]
struct ServerParser;

impl TypedValueParser for ServerParser {
    type Value = http::Uri;

    fn parse_ref(
        &self,
        command: &clap::Command,
        arg: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<http::Uri, clap::Error> {
        // The `@` is kept, so that the masked value is rejected for the same reason as the original.
        let shown = value.to_string_lossy().rsplit_once('@').map(|(_secret, address)| format!("...@{address}"));
        parse_server.parse_ref(command, arg, shown.as_deref().map_or(value, OsStr::new))
    }
}

fn parse_server(text: &str) -> Result<http::Uri, String> {
    // Flags are shown on `/flagz`, so they must not contain a secret. The error must not repeat the secret either.
    if text.contains('@') {
        return Err("must not contain a user or password: put credentials in the kubeconfig".to_owned());
    }
    let invalid = || format!("{text:?} is not an address such as https://10.0.0.1:6443");
    let uri: http::Uri = text.parse().map_err(|_| invalid())?;
    let is_valid =
        matches!(uri.scheme_str(), Some("http" | "https")) && uri.host().is_some_and(|host| !host.is_empty());
    is_valid.then_some(uri).ok_or_else(invalid)
}

/// The lowest accepted rate, about one request per 17 minutes. At a lower rate practically nothing would be sent.
const MIN_QPS: f64 = 0.001;

fn parse_qps(text: &str) -> Result<f32, String> {
    // Parse as `f64`: an `f32` would round a tiny rate to 0, which means no limit.
    let qps: f64 = text.parse().map_err(|_| format!("{text:?} is not a number"))?;
    let is_rate = qps == 0.0 || qps >= MIN_QPS && qps <= f32::MAX.into();
    is_rate.then_some(qps as f32).ok_or_else(|| format!("must be 0 or at least {MIN_QPS}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::values::BindAddress;
    use crate::cli::{Args as CommandLine, Command};
    use crate::controllers::{Gate, REGISTRY};
    use clap::Parser;
    use std::time::Duration;

    fn parse(flags: &[&str]) -> Result<RunArgs, clap::Error> {
        let line = ["cronjob-controller", "run"].iter().chain(flags);
        match CommandLine::try_parse_from(line)?.command {
            Command::Run(args) => Ok(*args),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn without_flags_the_defaults_are_those_of_the_help() {
        let args = parse(&[]).unwrap();
        assert_eq!(args.controller.concurrent_cron_job_syncs, 256);
        assert_eq!(args.controller.controllers.to_string(), "*");
        assert_eq!(args.cluster.kube_api_qps, 0.0);
        assert_eq!(args.serving.metrics_bind_address.to_string(), ":8443");
        assert!(args.serving.metrics_secure);
        assert_eq!(args.serving.health_probe_bind_address.to_string(), ":8081");
        assert_eq!(args.serving.shutdown_budget, Duration::from_secs(25));
        assert!(args.controller.feature_gates.enabled(Gate::VolcanoJobSupport));
    }

    #[test]
    fn flags_are_read_into_their_types() {
        let args = parse(&[
            "--controllers=-volcano-cronjob,*",
            "--feature-gates=CronVolcanoJobSupport=false",
            "--worker-threads-for-cronjob=7",
            "--default-time-zone=Asia/Shanghai",
            "--kube-api-qps=20.5",
            "--master=http://127.0.0.1:8001",
            "--metrics-bind-address=0",
            "--shutdown-budget=1m30s",
        ])
        .unwrap();
        assert!(!args.controller.controllers.enables(&REGISTRY[1]));
        assert!(!args.controller.feature_gates.enabled(Gate::CronVolcanoJobSupport));
        assert_eq!(args.controller.concurrent_cron_job_syncs, 7);
        assert_eq!(args.controller.local_zone(Some("Europe/Berlin")).name(), "Asia/Shanghai");
        assert_eq!(args.cluster.master.unwrap().host(), Some("127.0.0.1"));
        assert_eq!(args.serving.metrics_bind_address, BindAddress::Off);
        assert_eq!(args.serving.shutdown_budget, Duration::from_secs(90));
    }

    #[test]
    fn the_tz_variable_is_used_only_if_it_is_an_iana_name() {
        let args = parse(&[]).unwrap();
        assert_eq!(args.controller.local_zone(Some("Europe/Berlin")).name(), "Europe/Berlin");
        assert_eq!(args.controller.local_zone(Some(":/etc/localtime")).name(), "UTC");
        assert_eq!(args.controller.local_zone(None).name(), "UTC");
    }

    #[test]
    fn invalid_values_are_usage_errors() {
        for flag in [
            "--concurrent-cron-job-syncs=0",
            "--default-time-zone=Mars/Olympus",
            "--kube-api-qps=-1",
            "--kube-api-qps=1e-11",
            "--kube-api-qps=1e-300",
            "--kube-api-burst=0",
            "--master=10.0.0.1",
            "--master=https://admin:secret@10.0.0.1:6443",
            "--metrics-secure=maybe",
            "--shutdown-budget=5",
            "--controllers=gardener",
            "--logging-format=xml",
        ] {
            assert_eq!(parse(&[flag]).unwrap_err().exit_code(), 2, "{flag}");
        }
    }

    #[test]
    fn a_password_in_the_server_url_is_rejected_and_not_shown() {
        let message = parse(&["--master=https://admin:secret@10.0.0.1:6443"]).unwrap_err().to_string();
        assert!(message.contains("...@10.0.0.1:6443") && message.contains("kubeconfig"), "{message}");
        assert!(!message.contains("admin") && !message.contains("secret"), "{message}");
    }

    #[test]
    fn conflicting_flags_are_reported() {
        let conflicts = |flags: &[&str]| {
            let found = parse(flags).unwrap().contradictions();
            found.into_iter().map(|found| found.flags[0]).collect::<Vec<_>>()
        };
        assert_eq!(conflicts(&[]), [""; 0]);
        assert_eq!(conflicts(&["--tls-cert-file=x"]), ["tls-cert-file"]);
        assert_eq!(conflicts(&["--tls-private-key-file=x"]), ["tls-private-key-file"]);
        assert_eq!(conflicts(&["--tls-cert-file=x", "--tls-private-key-file=y"]), [""; 0]);
        assert_eq!(conflicts(&["--health-probe-bind-address=:8443"]), ["metrics-bind-address"]);
        assert_eq!(conflicts(&["--health-probe-bind-address=:8443", "--metrics-secure=false"]), [""; 0]);
        assert_eq!(conflicts(&["--leader-elect-retry-period=10s"]), ["leader-elect-renew-deadline"]);
        assert_eq!(conflicts(&["--leader-elect-retry-period=10s", "--leader-elect=false"]), [""; 0]);
        assert_eq!(conflicts(&["--health-probe-bind-address=0", "--metrics-bind-address=0"]), [""; 0]);
        assert_eq!(conflicts(&["--controllers=-volcano-cronjob"]), ["controllers"]);
        assert_eq!(conflicts(&["--controllers=*,-cronjob-controller"]), ["controllers"]);
        assert_eq!(conflicts(&["--controllers=*,-volcano-cronjob"]), [""; 0]);
        assert_eq!(conflicts(&["--job-controller=all"]), ["job-controller"]);
        assert_eq!(conflicts(&["--job-managed-by=cronjob-controller.dev/job-controller"]), ["job-managed-by"]);
        assert_eq!(conflicts(&["--job-managed-by=example.com/other"]), [""; 0]);
        assert_eq!(conflicts(&["--job-controller", "--controllers=kubernetes-job"]), [""; 0]);
        assert_eq!(conflicts(&["--controllers=*,kubernetes-job", "--shadow"]), ["shadow"]);
        assert_eq!(conflicts(&["--shadow-report=x"]), ["shadow-report"]);
        assert_eq!(conflicts(&["--shadow-report=x", "--shadow"]), [""; 0]);
        assert_eq!(
            conflicts(&["--metrics-secure=false", "--tls-cert-file=x", "--tls-private-key-file=y"]),
            ["metrics-secure"]
        );
        assert_eq!(conflicts(&["--feature-gates=VolcanoJobSupport=false"]), [""; 0]);
        let gated = ["--controllers=volcano-cronjob", "--feature-gates=CronVolcanoJobSupport=false"];
        assert_eq!(conflicts(&gated), ["feature-gates"]);
    }
}
