//! An adopted CronJob is no less safe than before: beside webhooks and other owners, and while the controller is down.

mod admission;
mod installed;
mod namespaces;
mod outage;
mod owners;
mod release_name;
mod status_writer;
mod stopping;

/// The installation of these tests has no receiver, and so no watchdog.
#[track_caller]
fn assert_only_lacks_watchdog(findings: &str) {
    let warnings = Vec::from_iter(findings.lines().filter(|line| line.starts_with("warning: ")));
    assert!(matches!(warnings[..], [only] if only.contains("there is no watchdog")), "{findings}");
}
