//! The Pods that replicas create.

use super::Oracle;
use super::job::Job;
use super::pod::Phase;
use super::scene::{Kept, Life};
use crate::job_simulation::engine::{Invariant, Ms};

impl Oracle {
    /// Invariants `PodLimit` and `Indexes`: a replica made a Pod.
    pub(super) fn judge_creation(&mut self, at: Ms, made: &Life) {
        let job = made.pod.job().and_then(|job| self.scene.jobs.get(job));
        let Some(kept) = job.filter(|kept| kept.job().is_ours()) else {
            let what = "a replica made a Pod for nobody it looks after".to_owned();
            return self.blame(Invariant::OnlyOwnObjects, at, &made.key, what);
        };
        let window = self.scene.times.window(at);
        let mut wrongs: Vec<(Invariant, String)> = Vec::new();
        if kept.gone.is_some_and(|gone| gone < window) {
            wrongs.push((Invariant::PodLimit, "its Job is gone".to_owned()));
        }
        if !made.pod.tracked {
            wrongs.push((Invariant::CountedOnce, "it has no finalizer".to_owned()));
        }
        wrongs.extend(self.too_many(at, kept).map(|what| (Invariant::PodLimit, what)));
        if kept.job().is_indexed() {
            wrongs.extend(self.wrong_index(at, kept, made).map(|what| (Invariant::Indexes, what)));
        }
        for (invariant, what) in wrongs {
            self.blame(invariant, at, &made.key, what);
        }
    }

    /// Why the Job has no room for one more.
    fn too_many(&self, at: Ms, kept: &Kept) -> Option<String> {
        let window = self.scene.times.window(at);
        let known: Vec<&Life> = self.scene.own(kept).filter(|life| self.scene.is_known(life, at)).collect();
        let succeeded = self.successes_before(kept, window);
        let has_room = |job: &Job| {
            let holds = |life: &&&Life| life.pod.is_active() || job.is_patient() && !life.pod.has_ended();
            known.iter().filter(holds).count() < job.room(succeeded)
        };
        let fits = kept.versions.since(window).any(has_room);
        (!fits).then(|| format!("{} Pods run, {succeeded} succeeded, and one more is made", known.len()))
    }

    /// How many successes everybody knows of.
    fn successes_before(&self, kept: &Kept, window: Ms) -> usize {
        let before =
            self.scene.lives(kept).filter(|life| life.pod.phase == Phase::Succeeded && life.ended_before(window));
        if kept.job().is_indexed() {
            return kept.versions.since(window).map(|job| job.status.completed().len()).min().unwrap_or(0);
        }
        before.filter(|life| life.pod.tracked || life.counted == Some(Phase::Succeeded)).count()
    }

    /// Why no Pod of this index may be made.
    fn wrong_index(&self, at: Ms, kept: &Kept, made: &Life) -> Option<String> {
        let window = self.scene.times.window(at);
        let Some(index) = made.pod.index else { return Some("it has no index".to_owned()) };
        let all = |wrong: &dyn Fn(&Job) -> bool| kept.versions.since(window).all(wrong);
        if all(&|job| !job.has_index(Some(index))) {
            return Some(format!("the Job has no index {index}"));
        }
        if all(&|job| job.status.completed().contains(&index)) {
            return Some(format!("index {index} is completed"));
        }
        if all(&|job| job.status.failed_indexes().contains(&index)) {
            return Some(format!("index {index} has failed"));
        }
        let mut twins =
            self.scene.own(kept).filter(|life| life.pod.index == Some(index) && self.scene.is_known(life, at));
        let twin = twins.find(|life| life.pod.is_active() || all(&Job::is_patient) && !life.pod.has_ended());
        twin.map(|twin| format!("{} of index {index} has not ended", twin.key.1))
    }
}
