//! Named health checks, and the bodies of `/livez`, `/readyz` and `/healthz` in the text format of Kubernetes'
//! components.
//!
//! Unlike in those components, the body includes the reason why a check failed, because the port is meant only for the
//! cluster's operators.
//!
//! Liveness fails only if a restart would help: it requires that the process responds and that its loops make progress,
//! but not that the API server is reachable. Readiness means that the controllers work on synced caches.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::clock::Clock;

/// Which probes a check belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// `/livez`, `/healthz` and also `/readyz`, because a process that is not live is not ready either.
    Live,
    /// `/readyz` only.
    Ready,
}

type CheckFn = Box<dyn Fn() -> Result<(), String> + Send + Sync>;

struct Check {
    name: &'static str,
    scope: Scope,
    run: CheckFn,
}

/// The named checks of one process. Cheap to clone; clones share the checks.
#[derive(Clone)]
pub struct Probes {
    checks: Arc<Mutex<Vec<Check>>>,
}

impl fmt::Debug for Probes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let checks = self.checks.lock();
        f.debug_list().entries(checks.iter().map(|check| check.name)).finish()
    }
}

impl Default for Probes {
    /// Starts with only the check `ping`, which always succeeds.
    fn default() -> Self {
        let health = Self { checks: Arc::default() };
        health.check("ping", Scope::Live, || Ok(()));
        health
    }
}

impl Probes {
    /// Adds a check, replacing any that has the same name. Probes list the checks in the order in which they were
    /// added. `run` must not block.
    pub fn check(
        &self,
        name: &'static str,
        scope: Scope,
        run: impl Fn() -> Result<(), String> + Send + Sync + 'static,
    ) {
        let mut checks = self.checks.lock();
        checks.retain(|check| check.name != name);
        checks.push(Check { name, scope, run: Box::new(run) });
    }

    /// Adds a check that fails if [`Heartbeat::beat`] has not been called for longer than `limit`.
    pub fn heartbeat(&self, name: &'static str, scope: Scope, clock: &Clock, limit: Duration) -> Heartbeat {
        let heartbeat = Heartbeat { clock: clock.clone(), last: Arc::new(Mutex::new(clock.mono())) };
        let watched = heartbeat.clone();
        self.check(name, scope, move || {
            let elapsed = watched.since_last_beat();
            if elapsed <= limit { Ok(()) } else { Err(format!("no heartbeat for {} s", elapsed.as_secs())) }
        });
        heartbeat
    }

    /// Runs the checks of `/livez` or `/healthz` (`Scope::Live`), or of `/readyz` (`Scope::Ready`), except those named
    /// in `exclude`. `probe` is the name of the endpoint without the slash.
    pub(super) fn probe(&self, probe: &str, scope: Scope, exclude: &BTreeSet<String>) -> ProbeReport {
        let mut lines = String::new();
        let mut failed = false;
        let mut unknown: BTreeSet<&str> = exclude.iter().map(String::as_str).collect();
        let checks = self.checks.lock();
        for check in checks.iter().filter(|check| check.is_run_by(scope)) {
            let line = if unknown.remove(check.name) {
                format!("[+]{} excluded: ok\n", check.name)
            } else {
                match (check.run)() {
                    Ok(()) => format!("[+]{} ok\n", check.name),
                    Err(reason) => {
                        failed = true;
                        format!("[-]{} failed: {reason}\n", check.name)
                    }
                }
            };
            lines.push_str(&line);
        }
        if !unknown.is_empty() {
            let names: Vec<String> = unknown.iter().map(|name| format!("{name:?}")).collect();
            lines.push_str(&format!(
                "warn: some health checks cannot be excluded: no matches for {}\n",
                names.join(", ")
            ));
        }
        let result = if failed { "failed" } else { "passed" };
        lines.push_str(&format!("{probe} check {result}\n"));
        ProbeReport { ok: !failed, verbose: lines }
    }

    /// Runs the liveness check `name`. Returns `None` if there is no such check.
    #[cfg(test)]
    pub(crate) fn one_live(&self, name: &str) -> Option<Result<(), String>> {
        self.run_check(Scope::Live, name)
    }

    /// Runs a single check, as for `/livez/NAME`. Returns `None` if the probe has no such check.
    pub(super) fn run_check(&self, scope: Scope, name: &str) -> Option<Result<(), String>> {
        let checks = self.checks.lock();
        checks.iter().find(|check| check.name == name && check.is_run_by(scope)).map(|check| (check.run)())
    }
}

impl Check {
    /// Whether a probe of `scope` runs this check. A readiness probe runs all checks.
    fn is_run_by(&self, scope: Scope) -> bool {
        scope == Scope::Ready || self.scope == Scope::Live
    }
}

/// The result of running the checks of one probe.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ProbeReport {
    /// Whether every check succeeded.
    pub(super) ok: bool,
    /// One line for each check, followed by the overall result.
    pub(super) verbose: String,
}

/// The handle with which a loop shows that it makes progress; see [`Probes::heartbeat`]. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Heartbeat {
    clock: Clock,
    last: Arc<Mutex<Instant>>,
}

impl Heartbeat {
    /// Records that the loop has made progress.
    pub fn beat(&self) {
        *self.last.lock() = self.clock.mono();
    }

    fn since_last_beat(&self) -> Duration {
        self.clock.mono().saturating_duration_since(*self.last.lock())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn no_exclusions() -> BTreeSet<String> {
        BTreeSet::new()
    }

    #[test]
    fn a_fresh_process_is_live() {
        let report = Probes::default().probe("healthz", Scope::Live, &no_exclusions());
        assert_eq!(report, ProbeReport { ok: true, verbose: "[+]ping ok\nhealthz check passed\n".to_owned() });
    }

    #[test]
    fn a_failed_check_fails_its_probe_with_its_reason_and_leaves_liveness_alone() {
        let health = Probes::default();
        let state = Arc::new(Mutex::new(Err("not listed yet".to_owned())));
        let checked = state.clone();
        health.check("caches", Scope::Ready, move || checked.lock().clone());
        let report = health.probe("readyz", Scope::Ready, &no_exclusions());
        assert!(!report.ok);
        assert_eq!(report.verbose, "[+]ping ok\n[-]caches failed: not listed yet\nreadyz check failed\n");
        assert!(health.probe("livez", Scope::Live, &no_exclusions()).ok);
        *state.lock() = Ok(());
        assert!(health.probe("readyz", Scope::Ready, &no_exclusions()).ok);
        *state.lock() = Err("lost".to_owned());
        assert_eq!(health.run_check(Scope::Ready, "caches"), Some(Err("lost".to_owned())));
    }

    #[test]
    fn a_failed_liveness_check_also_fails_readiness() {
        let health = Probes::default();
        health.check("loop", Scope::Live, || Err("stuck".to_owned()));
        assert!(!health.probe("readyz", Scope::Ready, &no_exclusions()).ok);
    }

    #[test]
    fn an_excluded_check_is_not_run_and_an_unknown_name_is_reported() {
        let health = Probes::default();
        health.check("caches", Scope::Ready, || Err("not listed yet".to_owned()));
        let exclude = BTreeSet::from(["caches".to_owned(), "cashes".to_owned()]);
        let report = health.probe("readyz", Scope::Ready, &exclude);
        assert!(report.ok);
        assert_eq!(
            report.verbose,
            "[+]ping ok\n[+]caches excluded: ok\nwarn: some health checks cannot be excluded: no matches for \"cashes\"\nreadyz check passed\n"
        );
    }

    #[test]
    fn a_liveness_probe_does_not_run_readiness_checks() {
        let health = Probes::default();
        health.check("caches", Scope::Ready, || Err("not listed yet".to_owned()));
        assert_eq!(health.run_check(Scope::Live, "caches"), None);
        assert_eq!(health.run_check(Scope::Live, "ping"), Some(Ok(())));
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_loop_fails_its_heartbeat_check() {
        let health = Probes::default();
        let clock = Clock::system();
        let heartbeat = health.heartbeat("loop", Scope::Live, &clock, Duration::from_secs(30));
        tokio::time::advance(Duration::from_secs(30)).await;
        assert_eq!(health.run_check(Scope::Live, "loop"), Some(Ok(())));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(health.run_check(Scope::Live, "loop"), Some(Err("no heartbeat for 31 s".to_owned())));
        heartbeat.beat();
        assert_eq!(health.run_check(Scope::Live, "loop"), Some(Ok(())));
    }
}
