//! Containers that the kubelet stopped because a probe or the postStart hook failed. Only events show that.

use std::sync::Arc;

use chrono::TimeDelta;

use super::attempt::Problem;
use super::status::{SIGNALLED, SKEW};
use super::text;
use crate::api::pod::{Container, WirePod};
use crate::model::{Circumstance, Diagnosis, Event, FailureKind, Uid};

const DEFAULT_THRESHOLD: u32 = 3;
const DEFAULT_GRACE_S: i64 = 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Liveness,
    Startup,
    PostStart,
}

impl Kind {
    /// The result, if `event` is the kubelet's Warning of this kind.
    fn result(self, event: &Event) -> Option<&str> {
        match (self, &*event.reason) {
            (Self::Liveness, "Unhealthy") => event.message.strip_prefix("Liveness probe failed:"),
            (Self::Startup, "Unhealthy") => event.message.strip_prefix("Startup probe failed:"),
            (Self::PostStart, "FailedPostStartHook") => Some(""),
            _ => None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Probe {
    kind: Kind,
    threshold: u32,
    grace_s: i64,
    /// Its output is then the container's, and may hold secrets.
    runs_command: bool,
}

impl Probe {
    pub(super) fn all(pod: &WirePod, container: &Container) -> Vec<Self> {
        let probes = [
            (Kind::Liveness, &container.liveness_probe, DEFAULT_THRESHOLD),
            (Kind::Startup, &container.startup_probe, DEFAULT_THRESHOLD),
            (Kind::PostStart, &container.lifecycle.post_start, 1),
        ];
        let probes = probes.into_iter().filter_map(|(kind, probe, threshold)| {
            let probe = probe.as_ref()?;
            let grace_s = probe.termination_grace_period_seconds.or(pod.spec.termination_grace_period_seconds);
            Some(Self {
                kind,
                threshold: probe.failure_threshold.map_or(threshold, i32::unsigned_abs),
                grace_s: grace_s.unwrap_or(DEFAULT_GRACE_S),
                runs_command: probe.exec.is_some(),
            })
        });
        probes.collect()
    }

    /// The cause, if a probe failed just before the container of `problem` exited. Unless a signal ended the container, the
    /// probe must also have reached its threshold: a startup probe fails in most starts.
    pub(super) fn kill(pod: &Uid, problem: &Problem, events: &[Arc<Event>]) -> Option<Diagnosis> {
        let (exit, ended) = (&problem.diagnosis, problem.at);
        let is_about_it = |it: &&Arc<Event>| {
            it.object == *pod && (it.container.is_none() || it.container == exit.container) && it.first - ended <= SKEW
        };
        problem.probes.iter().find_map(|probe| {
            let failures = || events.iter().filter(is_about_it).filter_map(|it| Some((it, probe.kind.result(it)?)));
            let stop = TimeDelta::try_seconds(probe.grace_s)?.checked_add(&SKEW)?;
            let (_, result) = failures().next().filter(|(it, _)| ended - it.last <= stop)?;
            let count = failures().map(|(it, _)| it.count).fold(0, u32::saturating_add);
            let is_signalled = exit.exit_code.is_some_and(|code| SIGNALLED.contains(&code));
            (count >= probe.threshold || is_signalled).then(|| probe.diagnosis(exit.clone(), result))
        })
    }

    fn diagnosis(&self, exit: Diagnosis, result: &str) -> Diagnosis {
        let message = Some(text::tail(result)).filter(|it| !it.is_empty() && !self.runs_command);
        let (kind, object, circumstance) = match self.kind {
            Kind::Liveness => (FailureKind::ProbeFailed, Some("liveness".into()), None),
            Kind::Startup => (FailureKind::ProbeFailed, Some("startup".into()), None),
            Kind::PostStart => (FailureKind::StartError, None, Some(Circumstance::PostStartHook)),
        };
        Diagnosis { kind, object, circumstance, message, ..exit }
    }
}
