//! Tests of how flags, environment variables and the configuration file combine for `run`, and of where errors in them
//! are reported.

use std::path::PathBuf;

use tempfile::TempDir;

use super::*;

const HEAD: &str = "apiVersion: cronjob-controller.config/v1alpha1\nkind: ControllerConfiguration\n";

/// Writes a configuration file that has `body` after the two lines of `apiVersion` and `kind`.
fn file(body: &str) -> (TempDir, PathBuf) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("config.yaml");
    std::fs::write(&path, format!("{HEAD}{body}")).unwrap();
    (folder, path)
}

/// Loads the configuration of `run` from this file, these environment variables and these flags. If none of them
/// names the mode, a flag for it is added.
fn loaded(file: Option<&Path>, variables: &[(&str, &str)], flags: &[&str]) -> Result<Loaded, LoadError> {
    let mut line: Vec<OsString> = vec!["cronjob-controller".into(), "run".into()];
    line.extend(flags.iter().map(Into::into));
    if let Some(file) = file {
        line.extend(["--config".into(), file.into()]);
    }
    let environment = Environment::of(variables);
    let result = load(&line, &environment);
    if !matches!(result, Err(LoadError::NoMode)) {
        return result;
    }
    line.push("--cronjob-controller=all".into());
    load(&line, &environment)
}

fn validate_file(path: &Path) -> Vec<ConfigIssue> {
    match validate(path, &read_bytes(path).unwrap()) {
        Ok(_) => Vec::new(),
        Err(LoadError::Invalid(issues)) => issues,
        Err(other) => panic!("{other:?}"),
    }
}

/// The effective value and the source of a flag.
fn flag(loaded: &Loaded, name: &str) -> (String, String) {
    let found = loaded.flags.iter().find(|flag| flag.name == name).unwrap();
    (found.value.clone(), found.source.clone())
}

/// The errors of a failed load as text, with `path` replaced by `FILE`.
fn error_messages(result: Result<Loaded, LoadError>, path: &Path) -> Vec<String> {
    match result {
        Err(LoadError::Invalid(issues)) => {
            issues.iter().map(|issue| issue.to_string().replace(path.to_str().unwrap(), "FILE")).collect()
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_precedence_is_flag_then_variable_then_file_then_default() {
    let (_folder, path) = file("controllers:\n  concurrentCronJobSyncs: 3\n");
    let variable = [("CRONJOB_CONTROLLER_CONCURRENT_CRON_JOB_SYNCS", "2")];
    let syncs = |file, variables: &[_], flags: &[_]| {
        let loaded = loaded(file, variables, flags).unwrap();
        let shown = flag(&loaded, "concurrent-cron-job-syncs");
        assert_eq!(loaded.args.controller.concurrent_cron_job_syncs.to_string(), shown.0);
        shown
    };
    let path = path.as_path();
    let set = |value: &str, source: String| (value.to_owned(), source);
    assert_eq!(syncs(Some(path), &variable, &["--concurrent-cron-job-syncs=1"]), set("1", "flag".into()));
    let from_variable = format!("environment variable {}", variable[0].0);
    assert_eq!(syncs(Some(path), &variable, &[]), set("2", from_variable));
    let from_file = format!("{}:4: controllers.concurrentCronJobSyncs", path.display());
    assert_eq!(syncs(Some(path), &[], &[]), set("3", from_file));
    assert_eq!(syncs(None, &[], &[]), set("256", "default".into()));
    // The alias of the flag has the same precedence.
    assert_eq!(syncs(Some(path), &variable, &["--worker-threads-for-cronjob=1"]), set("1", "flag".into()));
}

#[test]
fn every_flag_can_be_set_in_the_file_and_by_its_variable() {
    let values = [
        ("clientConnection: {kubeconfig: /k}", "kubeconfig", "/k"),
        ("clientConnection: {context: prod}", "context", "prod"),
        ("clientConnection: {master: 'https://m'}", "master", "https://m"),
        ("clientConnection: {qps: 5}", "kube-api-qps", "5"),
        ("clientConnection: {burst: 6}", "kube-api-burst", "6"),
        ("controllers: {enabled: [volcano-cronjob]}", "controllers", "volcano-cronjob"),
        ("controllers: {concurrentCronJobSyncs: 7}", "concurrent-cron-job-syncs", "7"),
        ("controllers: {defaultTimeZone: Asia/Tokyo}", "default-time-zone", "Asia/Tokyo"),
        ("controllers: {concurrentJobSyncs: 8}", "concurrent-job-syncs", "8"),
        ("controllers: {jobController: marked}", "job-controller", "marked"),
        ("controllers: {jobControllerName: acme.io/x}", "job-controller-name", "acme.io/x"),
        ("controllers: {jobManagedBy: acme.io/y}", "job-managed-by", "acme.io/y"),
        ("controllers: {namespaces: [a, b]}", "namespaces", "a,b"),
        ("controllers: {queueRateLimiter: peers}", "queue-rate-limiter", "peers"),
        ("controllers: {cronJobController: marked}", "cronjob-controller", "marked"),
        ("controllers: {runHistory: false}", "run-history", "false"),
        ("controllers: {observe: all}", "observe", "all"),
        ("controllers: {diagnose: false}", "diagnose", "false"),
        ("controllers: {waitForScheduler: false}", "wait-for-scheduler", "false"),
        ("health: {watchdog: guard}", "watchdog", "guard"),
        ("controllers: {readLogs: true}", "read-logs", "true"),
        ("controllers: {storeTerminationMessages: true}", "store-termination-messages", "true"),
        ("controllers: {holdJobsBelowTtl: 5m}", "hold-jobs-below-ttl", "5m"),
        ("metrics: {perCronJob: labelled}", "per-cronjob-metrics", "labelled"),
        ("metrics: {perCronJobLimit: 5}", "per-cronjob-metrics-limit", "5"),
        ("featureGates: {VolcanoJobSupport: false}", "feature-gates", "VolcanoJobSupport=false"),
        ("health: {bindAddress: ':1'}", "health-probe-bind-address", ":1"),
        ("leaderElection: {leaderElect: false}", "leader-elect", "false"),
        ("leaderElection: {leaseDuration: 1m}", "leader-elect-lease-duration", "1m"),
        ("leaderElection: {renewDeadline: 9s}", "leader-elect-renew-deadline", "9s"),
        ("leaderElection: {resourceName: l}", "leader-elect-resource-name", "l"),
        ("leaderElection: {resourceNamespace: n}", "leader-elect-resource-namespace", "n"),
        ("leaderElection: {retryPeriod: 1s}", "leader-elect-retry-period", "1s"),
        ("logging: {level: debug}", "log-level", "debug"),
        ("logging: {format: json}", "logging-format", "json"),
        ("metrics: {bindAddress: ':2'}", "metrics-bind-address", ":2"),
        ("metrics: {secure: false}", "metrics-secure", "false"),
        ("metrics: {tlsCertFile: /c, tlsPrivateKeyFile: /p}", "tls-cert-file", "/c"),
        ("metrics: {tlsCertFile: /c, tlsPrivateKeyFile: /p}", "tls-private-key-file", "/p"),
        ("shadow: {enabled: true}", "shadow", "true"),
        ("shadow: {enabled: true, report: /r}", "shadow-report", "/r"),
        ("shutdownBudget: 1m", "shutdown-budget", "1m"),
    ];
    let mut missing: Vec<String> = loaded(None, &[], &[]).unwrap().flags.into_iter().map(|flag| flag.name).collect();
    missing.retain(|name| name != "config");
    for (body, name, value) in values {
        let (_folder, path) = file(body);
        let from_file = loaded(Some(&path), &[], &[]).unwrap();
        assert_eq!(flag(&from_file, name).0, value, "{body}");
        let variable = super::super::environment::variable(name);
        let mut variables = vec![(variable.as_str(), value)];
        // These flags are rejected unless their companion flag is set too.
        variables.extend(match name {
            "tls-cert-file" => Some(("CRONJOB_CONTROLLER_TLS_PRIVATE_KEY_FILE", "/p")),
            "tls-private-key-file" => Some(("CRONJOB_CONTROLLER_TLS_CERT_FILE", "/c")),
            "shadow-report" => Some(("CRONJOB_CONTROLLER_SHADOW", "true")),
            _ => None,
        });
        let from_variable = loaded(None, &variables, &[]).unwrap();
        assert_eq!(flag(&from_variable, name), (value.to_owned(), format!("environment variable {variable}")));
        missing.retain(|known| known != name);
    }
    assert_eq!(missing, [""; 0], "flags that this test forgets");
}

#[test]
fn all_errors_are_reported_with_their_origins() {
    let (_folder, path) = file(
        "metrics:\n  bindAdress: x\nlogging:\n  format: xml\ncontrollers:\n  queueRateLimiter: none\n  concurrentCronJobSyncs: 0\n\
         featureGates: {Other: true}\n",
    );
    let variables = [("CRONJOB_CONTROLLER_SHUTDOWN_BUDGET", "soon")];
    let messages = error_messages(loaded(Some(&path), &variables, &[]), &path);
    assert_eq!(
        messages,
        [
            "FILE:4: metrics.bindAdress: unknown field; the fields here are bindAddress, perCronJob, perCronJobLimit, secure, tlsCertFile, tlsPrivateKeyFile",
            "FILE:6: logging.format: \"xml\" is not a log format: text or json",
            "FILE:8: controllers.queueRateLimiter: invalid value 'none' for '--queue-rate-limiter <LIMITER>' [possible values: default, peers]",
            "FILE:9: controllers.concurrentCronJobSyncs: concurrent-cron-job-syncs must be greater than 0, but got 0",
            "FILE:10: featureGates: unrecognized feature gate: Other",
            "environment variable CRONJOB_CONTROLLER_SHUTDOWN_BUDGET: \"soon\" is not a duration such as 90s, 1h30m or 500ms",
        ]
    );
    let without_variable = validate_file(&path);
    assert_eq!(without_variable.len(), messages.len() - 1);
}

#[test]
fn a_file_that_leaves_no_controller_to_run_is_rejected() {
    for (body, expected) in [
        (
            "controllers:\n  enabled: [-volcano-cronjob]\n",
            "FILE:4: controllers.enabled: no controller runs with -volcano-cronjob: write \"*,-NAME\" to run all but one",
        ),
        (
            "controllers:\n  enabled: [volcano-cronjob]\nfeatureGates: {VolcanoJobSupport: false}\n",
            "FILE:5: featureGates: no controller runs: the feature gates disable every controller in --controllers (volcano-cronjob)",
        ),
    ] {
        let (_folder, path) = file(body);
        assert_eq!(error_messages(loaded(Some(&path), &[], &[]), &path), [expected]);
        assert_eq!(validate_file(&path).len(), 1);
    }
    let messages =
        error_messages(loaded(None, &[("CRONJOB_CONTROLLER_CONTROLLERS", "-volcano-cronjob")], &[]), Path::new("FILE"));
    assert_eq!(messages.len(), 1);
    assert!(
        messages[0].starts_with("environment variable CRONJOB_CONTROLLER_CONTROLLERS: no controller runs"),
        "{messages:?}"
    );
}

#[test]
fn a_conflict_between_settings_is_reported_at_one_of_them() {
    let (_folder, path) =
        file("metrics:\n  tlsCertFile: /c\nhealth: {bindAddress: ':8443'}\nleaderElection:\n  renewDeadline: 20s\n");
    let messages = error_messages(loaded(Some(&path), &[], &[]), &path);
    assert_eq!(
        messages,
        [
            "FILE:4: metrics.tlsCertFile: requires --tls-private-key-file",
            "FILE:5: health.bindAddress: :8443 cannot serve both secure metrics and probes, which send no token: use two ports",
            "FILE:7: leaderElection.renewDeadline: the lease duration must be greater than the renew deadline",
        ]
    );
    let messages = error_messages(loaded(None, &[], &["--leader-elect-lease-duration=5s"]), Path::new("FILE"));
    let both = "--leader-elect-lease-duration, --leader-elect-renew-deadline";
    assert_eq!(messages, [format!("{both}: the lease duration must be greater than the renew deadline")]);
    // The error is not attributed to a value in the file that a flag overrides.
    let (_folder, path) = file("leaderElection: {leaseDuration: 30s}\n");
    let overridden = error_messages(loaded(Some(&path), &[], &["--leader-elect-lease-duration=5s"]), &path);
    assert_eq!(overridden, messages);
}

#[test]
fn the_file_may_be_named_by_a_variable_and_must_exist() {
    let (_folder, path) = file("logging: {level: debug}\n");
    let variables = [("CRONJOB_CONTROLLER_CONFIG", path.to_str().unwrap())];
    let from_variable = loaded(None, &variables, &[]).unwrap();
    assert_eq!(flag(&from_variable, "log-level").0, "debug");
    let gone = loaded(None, &[("CRONJOB_CONTROLLER_CONFIG", "no/such/file")], &[]).unwrap_err();
    assert!(matches!(&gone, LoadError::Unreadable(error) if error.to_string().contains("no/such/file")), "{gone:?}");
}

#[test]
fn a_variable_that_matches_no_flag_causes_a_warning() {
    let loaded = loaded(None, &[("CRONJOB_CONTROLLER_KUBE_API_QSP", "1")], &[]).unwrap();
    assert_eq!(loaded.warnings, ["environment variable CRONJOB_CONTROLLER_KUBE_API_QSP does not match any flag"]);
}
