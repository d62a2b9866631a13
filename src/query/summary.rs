//! The summary of a CronJob, and the facts that its health is assessed from.

use rustc_hash::FxHashMap;

use super::analysis::Analysis;
use super::{AsOf, Controller, Evidence, Outcome, Run, Subject, Summary};
use crate::api::wire;
use crate::diagnosis::Findings;
use crate::health::{Active, Assessment, Facts, assess};
use crate::model::WallTime;

impl Subject {
    pub(crate) fn summary(&self, as_of: AsOf, evidence: &Evidence) -> Summary {
        Analysis::new(self, as_of, evidence).summary(self.starts(as_of).next())
    }
}

impl Analysis<'_> {
    pub(super) fn summary(&self, next_run: Option<WallTime>) -> Summary {
        let (cronjob, unrecorded) = (&self.cronjob, self.newest_unrecorded());
        let assessment = assess(&self.facts(unrecorded.as_ref()));
        // A pause does not hide the last result.
        let runs = || unrecorded.iter().chain(&self.recorded);
        let last_run = runs().filter(|run| !run.is_deliberate()).rev().max_by_key(|run| run.last_time());
        Summary {
            api_version: wire(self.subject.cronjob.flavor).api_version,
            namespace: cronjob.key.namespace.clone(),
            name: cronjob.key.name.clone(),
            schedule: cronjob.schedule_text().to_owned(),
            time_zone: cronjob
                .spec
                .time_zone
                .as_deref()
                .filter(|_| self.agenda.is_err())
                .unwrap_or(self.zone.name())
                .to_owned(),
            controller: self.subject.cronjob.controller,
            observed: self.subject.is_observed(),
            health: assessment.health(),
            cause: assessment.shown.as_ref().and_then(|concern| concern.cause.clone()),
            message: assessment.shown.map(|concern| concern.message),
            no_leader_since: self.subject.no_leader_since(),
            active: self.recorded.iter().filter(|run| run.outcome == Outcome::Running).count(),
            last_run: last_run.cloned(),
            last_successful_time: cronjob.status.last_successful_time,
            next_run,
            open_requests: cronjob.open_requests().map(|request| request.id.clone()).collect(),
            last_30_days: self.past_days(),
        }
    }

    pub(super) fn assess(&self) -> Assessment {
        assess(&self.facts(self.newest_unrecorded().as_ref()))
    }

    /// `pending` is the [newest unrecorded](Self::newest_unrecorded) run.
    pub(super) fn facts<'a>(&'a self, pending: Option<&'a Run>) -> Facts<'a> {
        let (subject, jobs) = (self.subject, || self.subject.jobs.iter().flatten().map(|job| &**job));
        let unfinished: FxHashMap<_, _> =
            jobs().filter(|job| job.finish.is_none()).map(|job| (&job.key.name, job)).collect();
        let active = self.recorded.iter().rev().filter(|run| run.outcome == Outcome::Running).map(|run| {
            let job = run.job.as_ref().and_then(|name| unfinished.get(name).copied());
            let pods = job.filter(|job| self.evidence.knows_pods_of(job)).map(|job| self.evidence.attempts(job));
            let findings = job.filter(|_| run.cause.is_some()).map(|job| self.evidence.findings(job, self.now));
            let Findings { held_since, expiry, .. } = findings.unwrap_or_default();
            Active { run, job, pods, held_since, expiry }
        });
        Facts {
            cronjob: &self.annotated,
            plan: &self.plan,
            agenda: self.agenda.as_ref(),
            runs: &self.recorded,
            pending,
            active: active.collect(),
            succeeded: self.history().succeeded_with(jobs()),
            is_ours: subject.cronjob.controller == Controller::Ours,
            is_observed: subject.is_observed(),
            has_other_times: self.has_other_times(),
            has_zero_deadline: subject.has_zero_deadline(),
            suspended_by: subject.cronjob.suspended_by.as_deref(),
            suspended_at: subject.cronjob.suspended_at,
            no_leader_since: subject.no_leader_since(),
            outage_end: None,
            zone: self.zone,
            now: self.now,
        }
    }
}
