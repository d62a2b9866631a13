//! A Job gets one terminal condition, which its Pods justify and which never changes.

use std::collections::BTreeSet;

use super::Oracle;
use super::job::{Job, SuccessRule, indexes};
use super::pod::Phase;
use super::scene::{Kept, Life};
use crate::job_simulation::engine::{Invariant, Ms, SECOND, Wall};

/// What announces an end, and what makes it one.
const ENDS: [(&str, &str); 2] = [("SuccessCriteriaMet", "Complete"), ("FailureTarget", "Failed")];

impl Oracle {
    /// Invariant `OnlyOwnObjects`: whoever changed a Job had a right to.
    pub(super) fn judge_change(&mut self, at: Ms, before: &Job, now: &Job, by: Option<usize>, gone: bool) {
        let kept = &self.scene.jobs[&now.uid];
        let latest = self.scene.times.latest_wall(at);
        let wrong = if by.is_none() {
            None
        } else if gone || now.deleting && !before.deleting {
            let is_over = |job: &Job| expiry(job).is_some_and(|expiry| expiry <= latest);
            let over = kept.versions.since(self.scene.times.window(at)).any(is_over);
            (!over).then_some("a replica deleted a Job before its time was over")
        } else if !now.is_ours() {
            Some("a replica changed somebody else's Job")
        } else {
            (!now.has_spec_of(before)).then_some("a replica changed the spec of a Job")
        };
        let key = kept.key.clone();
        wrong.into_iter().for_each(|what| self.blame(Invariant::OnlyOwnObjects, at, &key, what.to_owned()));
    }

    /// Invariant `FinishesOnce`: the conditions of a Job changed.
    pub(super) fn judge_conditions(&mut self, at: Ms, before: &Job, now: &Job) {
        let (old, new) = (&before.status, &now.status);
        let mut wrongs = Vec::new();
        if old.end().is_some() && old != new {
            wrongs.push("the status of a finished Job changed".to_owned());
        }
        if ENDS.iter().all(|(_, end)| new.condition(end).is_some()) {
            wrongs.push("the Job is both Complete and Failed".to_owned());
        }
        let kept = &self.scene.jobs[&now.uid];
        for (announced, end) in ENDS {
            let reason = new.condition(announced).map(|condition| &*condition.reason);
            if let Some(reason) = reason.filter(|_| old.condition(announced).is_none())
                && !self.is_justified(at, kept, reason)
            {
                wrongs.push(format!("{announced} says {reason}, which the Pods do not bear out"));
            }
            if new.condition(end).is_some_and(|condition| Some(&*condition.reason) != reason) {
                wrongs.push(format!("{end} does not say what {announced} says"));
            }
        }
        if old.end().is_none() && new.end().is_some() {
            let left = self.scene.own(kept).find(|life| !life.pod.has_ended() && self.scene.is_known(life, at));
            wrongs.extend(left.map(|life| format!("the Job ended before its Pod {}", life.key.1)));
        }
        let key = kept.key.clone();
        wrongs.into_iter().for_each(|what| self.blame(Invariant::FinishesOnce, at, &key, what));
    }

    /// Whether the Job may end for this reason, by any version that may have been seen.
    fn is_justified(&self, at: Ms, kept: &Kept, reason: &str) -> bool {
        let mut versions = kept.versions.since(self.scene.times.window(at));
        match reason {
            "BackoffLimitExceeded" => {
                let failures = self.failures(kept).count();
                let restarts = self.restarts(at, kept);
                versions.any(|job| {
                    let limit = job.spec.backoff_limit;
                    failures > limit || job.restarts_in_place() && restarts >= limit.max(1)
                })
            }
            "DeadlineExceeded" => {
                let latest = self.scene.times.latest_wall(at);
                versions.any(|job| deadline(job).is_some_and(|deadline| deadline <= latest))
            }
            "PodFailurePolicy" => self.scene.lives(kept).any(|life| kept.job().action(&life.pod) == "FailJob"),
            "MaxFailedIndexesExceeded" => {
                let failed = kept.job().status.failed_indexes().len();
                versions.any(|job| job.spec.max_failed_indexes.is_some_and(|most| failed > most))
            }
            "FailedIndexes" => {
                let status = &kept.job().status;
                let (failed, completed) = (status.failed_indexes().len(), status.completed().len());
                failed > 0 && versions.any(|job| failed + completed >= job.spec.completions.unwrap_or(0))
            }
            "SuccessPolicy" => {
                let completed = kept.job().status.completed();
                let rules = kept.job().spec.success_policy.iter().flat_map(|policy| &policy.rules);
                rules.into_iter().any(|rule| is_met(rule, &completed))
            }
            "CompletionsReached" => {
                let succeeded = self.successes(kept);
                versions.any(|job| succeeded >= job.spec.completions.unwrap_or(1))
            }
            _ => false,
        }
    }

    /// The Pods of a Job that failed by themselves, or by a user's deletion where that is enough; not those that the controller deleted.
    pub(super) fn failures<'s>(&'s self, kept: &'s Kept) -> impl Iterator<Item = &'s Life> {
        let job = kept.job();
        self.scene.lives(kept).filter(move |life| {
            let by_replica = life.going.is_some_and(|(at, by)| by && life.ended.is_none_or(|ended| ended >= at));
            // What becomes of a Pod once it is counted, a disruption say, changes nothing.
            let counted = life.counted == Some(Phase::Failed);
            let failed = counted || life.pod.phase == Phase::Failed && job.action(&life.pod) != "Ignore";
            let counts = counted || life.pod.tracked;
            counts && !by_replica && (failed || life.going.is_some() && !job.is_patient())
        })
    }

    /// Restarts in place of the Pods that may be seen to run.
    fn restarts(&self, at: Ms, kept: &Kept) -> usize {
        let window = self.scene.times.window(at);
        let alive = self.scene.lives(kept).filter(|life| !life.ended_before(window));
        alive.map(|life| life.pod.restarts).sum()
    }
}

/// When a Job that ended is to be deleted.
pub(super) fn expiry(job: &Job) -> Option<Wall> {
    Some(job.status.ended()? + job.spec.ttl_seconds_after_finished? * SECOND as Wall)
}

/// When a Job passes its deadline.
pub(super) fn deadline(job: &Job) -> Option<Wall> {
    let seconds = job.spec.active_deadline_seconds.filter(|_| !job.spec.suspend)?;
    Some(job.status.started()? + seconds * SECOND as Wall)
}

fn is_met(rule: &SuccessRule, completed: &BTreeSet<usize>) -> bool {
    match &rule.succeeded_indexes {
        None => rule.succeeded_count.is_some_and(|count| completed.len() >= count),
        Some(text) => {
            let wanted = indexes(text);
            wanted.intersection(completed).count() >= rule.succeeded_count.unwrap_or(wanted.len())
        }
    }
}
