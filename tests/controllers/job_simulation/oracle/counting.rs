//! The status of a Job: every Pod that ended is counted once, and only such Pods are.

use std::collections::BTreeSet;

use super::Oracle;
use super::job::Job;
use super::pod::Phase;
use super::scene::{Kept, Life};
use crate::job_simulation::engine::{Invariant, Ms};

/// What of the second list is not in the first.
fn beyond<'a>(before: &[String], now: &'a [String]) -> Vec<&'a String> {
    now.iter().filter(|uid| !before.contains(uid)).collect()
}

impl Oracle {
    /// Invariants `CountedOnce` and `Indexes`: another status took the place of the one before.
    pub(super) fn judge_counts(&mut self, at: Ms, before: &Job, now: &Job) {
        if before.status == now.status {
            return;
        }
        let (old, new) = (&before.status, &now.status);
        let (old_lists, new_lists) = (&old.uncounted_terminated_pods, &new.uncounted_terminated_pods);
        let mut wrongs: Vec<(Invariant, String)> = Vec::new();
        let newcomers = [
            (Phase::Succeeded, beyond(&old_lists.succeeded, &new_lists.succeeded)),
            (Phase::Failed, beyond(&old_lists.failed, &new_lists.failed)),
        ];
        for (list, uids) in newcomers {
            for uid in uids {
                wrongs.extend(self.wrong_entry(at, now, uid, list).map(|what| (Invariant::CountedOnce, what)));
                if let Some(life) = self.scene.pods.get_mut(uid) {
                    life.counted = Some(list);
                }
            }
        }
        if let Some(uid) = new_lists.succeeded.iter().find(|uid| new_lists.failed.contains(uid)) {
            wrongs.push((Invariant::CountedOnce, format!("Pod {uid} stands in both lists")));
        }
        let settled =
            [beyond(&new_lists.succeeded, &old_lists.succeeded), beyond(&new_lists.failed, &old_lists.failed)];
        let held =
            |uid: &&&String| self.scene.pods.get(**uid).is_some_and(|life| life.gone.is_none() && life.pod.tracked);
        let finishes = old.end().is_none() && new.end().is_some();
        if let Some(uid) = settled.iter().flatten().find(held).filter(|_| !finishes) {
            wrongs.push((Invariant::CountedOnce, format!("Pod {uid} is settled while it has its finalizer")));
        }
        let [succeeded, failed] = settled.map(|uids| uids.len());
        let counters = [
            (Phase::Failed, old.failed, new.failed, failed),
            (Phase::Succeeded, old.succeeded, new.succeeded, succeeded),
        ];
        for (list, from, to, settled) in counters {
            let (surely, possibly) = if finishes { self.count_last_pods(at, now, list) } else { (0, 0) };
            let is_by_index = list == Phase::Succeeded && now.is_indexed();
            if !is_by_index && !(from + settled + surely..=from + settled + possibly).contains(&to) {
                let what = format!(
                    "{list:?} went from {from} to {to} with {settled} Pods and {surely} to {possibly} last ones"
                );
                wrongs.push((Invariant::CountedOnce, what));
            }
        }
        if now.is_indexed() {
            wrongs.extend(self.wrong_indexes(at, before, now).map(|what| (Invariant::Indexes, what)));
        }
        let key = self.scene.jobs[&now.uid].key.clone();
        for (invariant, what) in wrongs {
            self.blame(invariant, at, &key, what);
        }
    }

    /// The write that finishes a Job counts the Pods that have ended and still have their finalizer. Returns how many of
    /// them everybody knows of, and how many there are.
    fn count_last_pods(&mut self, at: Ms, job: &Job, list: Phase) -> (usize, usize) {
        let kept = &self.scene.jobs[&job.uid];
        let is_last = |life: &Life| {
            let is_ignored = list == Phase::Failed && job.action(&life.pod) == "Ignore";
            life.counted.is_none() && life.pod.tracked && life.pod.phase == list && !is_ignored
        };
        let last = kept.pods.iter().filter(|uid| is_last(&self.scene.pods[*uid])).cloned().collect::<Vec<_>>();
        let is_owed = |life: &Life| {
            let counts = !job.is_indexed() || job.has_index(life.pod.index);
            counts
                && life.pod.job() == Some(&job.uid)
                && life.pod.label.as_ref() == Some(&job.uid)
                && self.scene.is_known(life, at)
        };
        let surely = last.iter().filter(|uid| is_owed(&self.scene.pods[*uid])).count();
        for uid in &last {
            self.scene.pods.get_mut(uid).unwrap().counted = Some(list);
        }
        (surely, last.len())
    }

    /// Why the Pod of this uid must not have come into a list of its Job.
    fn wrong_entry(&self, at: Ms, job: &Job, uid: &str, list: Phase) -> Option<String> {
        let Some(life) = self.scene.pods.get(uid) else { return Some(format!("no Pod {uid} ever was")) };
        let (name, window) = (&life.key.1, self.scene.times.window(at));
        let kept = &self.scene.jobs[&job.uid];
        if !kept.pods.contains(uid) {
            return Some(format!("{name} is another's Pod"));
        }
        if let Some(before) = life.counted {
            return Some(format!("{name} is counted as {list:?}, and was as {before:?}"));
        }
        let fits = match list {
            Phase::Succeeded => life.pod.phase == Phase::Succeeded && !job.is_indexed(),
            _ => self.is_failure(kept, life, window) || job.status.condition("FailureTarget").is_some(),
        };
        (!fits).then(|| format!("{name} is counted as {list:?} and is {:?}", life.pod.phase))
    }

    /// Whether a Pod failed, or goes where that is enough, by any version of its Job since `window`.
    fn is_failure(&self, kept: &Kept, life: &Life, window: Ms) -> bool {
        let going = life.going.is_some() && kept.versions.since(window).any(|job| !job.is_patient());
        let failed = life.pod.phase == Phase::Failed && kept.job().action(&life.pod) != "Ignore";
        going || failed
    }

    /// What is wrong with the sets of indexes.
    fn wrong_indexes(&self, at: Ms, before: &Job, now: &Job) -> Option<String> {
        let (completed, failed) = (now.status.completed(), now.status.failed_indexes());
        // The server lets the number fall only where completions and parallelism are the same.
        let stays =
            now.spec.completions != Some(now.spec.parallelism) && now.status.succeeded == before.status.succeeded;
        if now.status.succeeded != completed.len() && !(stays && now.status.succeeded > completed.len()) {
            return Some(format!("succeeded is {} with the indexes {completed:?}", now.status.succeeded));
        }
        let kept = &self.scene.jobs[&now.uid];
        let window = self.scene.times.window(at);
        let succeeded: BTreeSet<usize> = self
            .scene
            .lives(kept)
            .filter(|life| life.pod.phase == Phase::Succeeded)
            .filter_map(|life| life.pod.index)
            .collect();
        let untrue = completed.difference(&succeeded).next();
        if let Some(index) = untrue {
            return Some(format!("index {index} is completed, and no Pod of it succeeded"));
        }
        let old = before.status.completed();
        let lost = old
            .difference(&completed)
            .find(|index| kept.versions.since(window).all(|job| job.has_index(Some(**index))));
        if let Some(index) = lost {
            return Some(format!("index {index} is not completed any more"));
        }
        failed.intersection(&completed).next().map(|index| format!("index {index} failed and is completed"))
    }
}
