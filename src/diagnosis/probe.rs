//! Containers that the kubelet stopped because of a probe. Only events show that.

use std::sync::Arc;

use chrono::TimeDelta;

use super::attempt::Problem;
use super::status::{SIGNALLED, SKEW};
use super::text;
use crate::api::pod::{Container, WirePod};
use crate::model::{Diagnosis, Event, FailureKind, Uid};

/// The name of each probe that can stop a container, and how the kubelet's Warning begins.
const PROBES: [(&str, &str); 2] = [("liveness", "Liveness probe failed:"), ("startup", "Startup probe failed:")];
const DEFAULT_THRESHOLD: u32 = 3;
const DEFAULT_GRACE_S: i64 = 30;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Probe {
    /// The index in [`PROBES`].
    kind: usize,
    threshold: u32,
    grace_s: i64,
    /// Its output is then the container's, and may hold secrets.
    runs_command: bool,
}

impl Probe {
    pub(super) fn all(pod: &WirePod, container: &Container) -> Vec<Self> {
        let probes = [&container.liveness_probe, &container.startup_probe].into_iter().enumerate();
        let probes = probes.filter_map(|(kind, probe)| Some((kind, probe.as_ref()?))).map(|(kind, probe)| Self {
            kind,
            threshold: probe.failure_threshold.map_or(DEFAULT_THRESHOLD, i32::unsigned_abs),
            grace_s: (probe.termination_grace_period_seconds.or(pod.spec.termination_grace_period_seconds))
                .unwrap_or(DEFAULT_GRACE_S),
            runs_command: probe.exec.is_some(),
        });
        probes.collect()
    }

    pub(super) fn is_reported_by(event: &Event) -> bool {
        event.reason == "Unhealthy" && PROBES.iter().any(|(_, start)| event.message.starts_with(start))
    }

    /// The cause, if a probe failed just before the container of `problem` exited. Unless a signal ended the container, the
    /// probe must also have reached its threshold: a startup probe fails in most starts.
    pub(super) fn kill(pod: &Uid, problem: &Problem, events: &[Arc<Event>]) -> Option<Diagnosis> {
        let (exit, ended) = (&problem.diagnosis, problem.failed_at?);
        problem.probes.iter().find_map(|probe| {
            let (name, start) = PROBES[probe.kind];
            let is_about_it = |it: &&Arc<Event>| {
                it.object == *pod
                    && it.message.starts_with(start)
                    && (it.container.is_none() || it.container == exit.container)
                    && it.first <= ended
            };
            let failures = || events.iter().filter(is_about_it);
            let stop = TimeDelta::try_seconds(probe.grace_s)?.checked_add(&SKEW)?;
            let newest = failures().next().filter(|it| ended - it.last <= stop)?;
            let count = failures().map(|it| it.count).fold(0, u32::saturating_add);
            let output = Some(text::tail(&newest.message[start.len()..])).filter(|it| !it.is_empty());
            (count >= probe.threshold || exit.exit_code.is_some_and(|code| SIGNALLED.contains(&code))).then(|| {
                Diagnosis {
                    kind: FailureKind::ProbeFailed,
                    object: Some(name.into()),
                    message: output.filter(|_| !probe.runs_command),
                    ..exit.clone()
                }
            })
        })
    }
}
