//! Detects that the kubelet stopped a container because a probe or the postStart hook failed. The Pod's status shows
//! only the exit code, so this needs the events.

use std::sync::Arc;

use chrono::TimeDelta;

use super::attempt::PodProblem;
use super::status::{SIGNALLED, SKEW};
use super::text;
use crate::api::pod::{Container, WirePod};
use crate::model::{CauseDetail, Diagnosis, FailureKind, StoredEvent, Uid};

/// Kubernetes' default for `failureThreshold`.
const DEFAULT_THRESHOLD: u32 = 3;
/// Kubernetes' default for `terminationGracePeriodSeconds`.
const DEFAULT_GRACE_S: i64 = 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Liveness,
    Startup,
    PostStart,
}

impl Kind {
    /// The probe's output, if `event` is the kubelet's Warning that a probe of this kind failed.
    fn result(self, event: &StoredEvent) -> Option<&str> {
        let prefix = match (self, &*event.reason) {
            (Self::Liveness, "Unhealthy") => "Liveness probe failed:",
            (Self::Startup, "Unhealthy") => "Startup probe failed:",
            (Self::PostStart, "FailedPostStartHook") => return Some(""),
            _ => return None,
        };
        event.message.unmasked().starts_with(prefix).then(|| event.message.trim_start_matches(prefix))
    }
}

/// A probe or hook whose failure makes the kubelet stop the container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Probe {
    kind: Kind,
    threshold: u32,
    grace_s: i64,
    /// Whether it is an `exec` probe. Its output then comes from the container, and may hold secrets.
    runs_command: bool,
}

impl Probe {
    /// The liveness probe, the startup probe and the postStart hook of `container`, as far as it has them.
    pub(super) fn all(pod: &WirePod, container: &Container) -> Vec<Self> {
        let specs = [
            (Kind::Liveness, &container.liveness_probe, DEFAULT_THRESHOLD),
            (Kind::Startup, &container.startup_probe, DEFAULT_THRESHOLD),
            (Kind::PostStart, &container.lifecycle.post_start, 1),
        ];
        let mut probes = Vec::new();
        for (kind, spec, default_threshold) in specs {
            let Some(spec) = spec else { continue };
            let grace_s = spec.termination_grace_period_seconds.or(pod.spec.termination_grace_period_seconds);
            probes.push(Self {
                kind,
                threshold: spec.failure_threshold.map_or(default_threshold, i32::unsigned_abs),
                grace_s: grace_s.unwrap_or(DEFAULT_GRACE_S),
                runs_command: spec.exec.is_some(),
            });
        }
        probes
    }

    /// The cause, if one of its probes made the kubelet stop the container of `problem`. `events` must be newest first.
    pub(super) fn kill(pod: &Uid, problem: &PodProblem, events: &[Arc<StoredEvent>]) -> Option<Diagnosis> {
        problem.probes.iter().find_map(|probe| probe.as_cause(pod, problem, events))
    }

    /// The cause, if this probe failed just before the container exited.
    fn as_cause(&self, pod: &Uid, problem: &PodProblem, events: &[Arc<StoredEvent>]) -> Option<Diagnosis> {
        let exit = &problem.diagnosis;
        let mut failures = Vec::new();
        for event in events {
            let is_about_container =
                event.object == *pod && (event.container.is_none() || event.container == exit.container);
            if is_about_container
                && event.first - problem.at <= SKEW
                && let Some(result) = self.kind.result(event)
            {
                failures.push((event, result));
            }
        }
        let (newest, result) = failures.first().copied()?;
        let longest_shutdown = TimeDelta::try_seconds(self.grace_s)?.checked_add(&SKEW)?;
        if problem.at - newest.last > longest_shutdown {
            return None;
        }
        // A startup probe fails a few times in most starts. So unless a signal ended the container, the probe must have
        // reached its threshold.
        let count = failures.iter().map(|(event, _)| event.count).fold(0, u32::saturating_add);
        let is_signalled = exit.exit_code.is_some_and(|code| SIGNALLED.contains(&code));
        if count < self.threshold && !is_signalled {
            return None;
        }
        Some(self.diagnosis(exit.clone(), result))
    }

    fn diagnosis(&self, exit: Diagnosis, result: &str) -> Diagnosis {
        let output = text::tail(result);
        let message = if output.is_empty() || self.runs_command { None } else { Some(output) };
        let (kind, object, detail) = match self.kind {
            Kind::Liveness => (FailureKind::ProbeFailed, Some("liveness".into()), None),
            Kind::Startup => (FailureKind::ProbeFailed, Some("startup".into()), None),
            Kind::PostStart => (FailureKind::StartError, None, Some(CauseDetail::PostStartHook)),
        };
        Diagnosis { kind, object, detail, message, ..exit }
    }
}
