//! The Pods in the store: what replicas do to them.

use super::Oracle;
use super::job::Job;
use super::pod::{Phase, Pod};
use super::scene::{Kept, Life};
use crate::job_simulation::engine::{Changed, Invariant, Ms};

impl Oracle {
    /// A Pod has another version, or is gone.
    pub(super) fn on_pod(&mut self, at: Ms, changed: &Changed, gone: bool) {
        let pod = Pod::read(&changed.object);
        let uid = pod.uid.clone();
        let owner = pod.job().map(str::to_owned);
        if let Some(kept) = owner.as_ref().and_then(|job| self.scene.jobs.get_mut(job)) {
            kept.pods.insert(uid.clone());
        }
        let Some(life) = self.scene.pods.get_mut(&uid) else {
            let term = changed.by.map(|_| self.scene.times.term);
            let key = (changed.object.namespace().to_owned(), changed.object.name().to_owned());
            let life =
                Life { key, pod, made: at, term, ended: None, going: None, gone: None, freed: None, counted: None };
            if changed.by.is_some() {
                self.judge_creation(at, &life);
            }
            self.scene.pods.insert(uid, life);
            return owner.iter().for_each(|job| self.touch(at, job));
        };
        let before = std::mem::replace(&mut life.pod, pod);
        if life.pod.has_ended() && !before.has_ended() {
            life.ended = Some(at);
        }
        // One that had ended may be adopted later, and counts then.
        let was_due = before.has_ended() && before.job().is_some();
        self.tally.due += u64::from(life.pod.has_ended() && owner.is_some() && !was_due);
        if life.pod.deleting && !before.deleting {
            life.going = Some((at, changed.by.is_some()));
        }
        life.gone = gone.then_some(at);
        if before.tracked && !life.pod.tracked {
            life.freed = Some(at);
        }
        if changed.by.is_some() {
            self.judge_touch(at, &uid, &before);
        }
        for job in owner.iter().map(String::as_str).chain(before.job()) {
            self.touch(at, job);
        }
    }

    /// A replica changed a Pod that was as `before`.
    fn judge_touch(&mut self, at: Ms, uid: &str, before: &Pod) {
        let life = &self.scene.pods[uid];
        let (now, key) = (&life.pod, life.key.clone());
        let job = before.job().or(now.job()).and_then(|job| self.scene.jobs.get(job));
        let is_theirs = before.owner.as_ref().is_some_and(|owner| !owner.is_job());
        let wrong = match job {
            _ if is_theirs => {
                Some((Invariant::OnlyOwnObjects, "a replica touched the Pod of another controller".to_owned()))
            }
            Some(kept) if !kept.job().is_ours() && kept.gone.is_none() => {
                Some((Invariant::OnlyOwnObjects, "a replica touched a Pod of somebody else's Job".to_owned()))
            }
            _ if !now.has_spec_of(before) => {
                Some((Invariant::OnlyOwnObjects, "a replica changed the spec of a Pod".to_owned()))
            }
            Some(kept) if before.tracked && !now.tracked => {
                self.wrong_release(at, kept, life).map(|what| (Invariant::CountedOnce, what))
            }
            _ => None,
        };
        let counts = before.tracked && !now.tracked && wrong.is_none() && life.ended.is_some();
        let by_index = || job.is_some_and(|kept| is_completed(kept.job(), life));
        self.tally.done += u64::from(counts && (life.counted.is_some() || by_index()));
        if let Some((invariant, what)) = wrong {
            self.blame(invariant, at, &key, what);
        }
    }

    /// Why a Pod must not lose its finalizer yet.
    fn wrong_release(&self, at: Ms, kept: &Kept, life: &Life) -> Option<String> {
        let window = self.scene.times.window(at);
        let pod = &life.pod;
        let over = |job: &Job| job.deleting || job.status.end().is_some();
        let is_its_own = pod.job() == Some(&kept.job().uid);
        if life.counted.is_some()
            || is_completed(kept.job(), life)
            || kept.gone.is_some()
            || kept.versions.since(window).any(over)
        {
            return None;
        }
        if !is_its_own {
            return (pod.label.as_ref() == Some(&kept.job().uid))
                .then(|| "a replica gave up a Pod of the Job".to_owned());
        }
        let useless = |job: &Job| job.is_indexed() && !job.has_index(pod.index);
        let ignored = pod.phase == Phase::Failed && kept.job().action(pod) == "Ignore";
        if ignored || kept.versions.since(window).any(useless) {
            return None;
        }
        if life.ended_before(window) {
            return Some(format!("{:?}, and freed without having been counted", pod.phase));
        }
        (!self.is_surplus(kept, life, window)).then(|| "freed uncounted, and the Job has not too many Pods".to_owned())
    }

    /// Whether a Job had more Pods than it needs at some time since `window`.
    fn is_surplus(&self, kept: &Kept, life: &Life, window: Ms) -> bool {
        let active: Vec<&Life> = self.scene.lives(kept).filter(|it| it.was_active_since(window)).collect();
        let twins = active.iter().filter(|it| it.pod.index == life.pod.index).count();
        let met = kept.job().status.condition("SuccessCriteriaMet").is_some();
        let crowded = |job: &Job| {
            // A work queue keeps what runs.
            let room = if job.spec.completions.is_none() { job.room(0) } else { job.room(self.successes(kept)) };
            active.len() > room || job.is_indexed() && twins > 1
        };
        met || kept.versions.since(window).any(crowded)
    }

    /// How many Pods of a Job succeeded, or indexes of an Indexed one.
    pub(super) fn successes(&self, kept: &Kept) -> usize {
        let succeeded = self.scene.lives(kept).filter(|life| life.pod.phase == Phase::Succeeded);
        if kept.job().is_indexed() {
            let indexes =
                succeeded.filter(|life| kept.job().has_index(life.pod.index)).filter_map(|life| life.pod.index);
            return indexes.collect::<std::collections::BTreeSet<_>>().len();
        }
        succeeded.filter(|life| life.pod.tracked || life.counted == Some(Phase::Succeeded)).count()
    }
}

/// Whether the success of a Pod stands among the completed indexes of its Job.
fn is_completed(job: &Job, life: &Life) -> bool {
    let index = life.pod.index.filter(|_| life.pod.phase == Phase::Succeeded && job.is_indexed());
    index.is_some_and(|index| job.status.completed().contains(&index))
}
