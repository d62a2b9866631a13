//! What must hold once a Job has been unchanged for a while in a fault-free period.

use super::PATIENCE;
use super::ends::{deadline, expiry};
use super::job::Job;
use super::pod::Phase;
use super::scene::{Kept, Life, Scene};
use crate::job_simulation::engine::{Invariant, MINUTE, Ms, SECOND, Wall};

/// What is wrong, by invariant, and when something else will be owed.
#[derive(Default)]
pub(super) struct Owed {
    pub(super) wrongs: Vec<(Invariant, String)>,
    pub(super) next: Option<Ms>,
}

impl Owed {
    /// Owes `what` from a wall time on.
    fn from(&mut self, now: (Ms, Wall), due: Option<Wall>, invariant: Invariant, what: &str) {
        let Some(due) = due else { return };
        let late = now.1 - due;
        if late >= PATIENCE as Wall {
            self.wrongs.push((invariant, what.to_owned()));
        } else {
            let next = now.0 + Ms::try_from(PATIENCE as Wall - late).unwrap();
            self.next = Some(self.next.map_or(next, |sooner| sooner.min(next)));
        }
    }
}

/// What a Job is owed at `at`.
pub(super) fn owed(scene: &Scene, kept: &Kept, at: Ms) -> Owed {
    let mut owed = Owed::default();
    let Some(leader) = scene.times.leader() else {
        owed.wrongs.push((Invariant::JobProgress, "nobody leads".to_owned()));
        return owed;
    };
    let (job, now) = (kept.job(), (at, scene.times.wall(leader, at)));
    if kept.gone.is_none() && !job.deleting && !kept.may_stand {
        owed.from(now, expiry(job), Invariant::JobProgress, "it stands after its time");
    }
    if !job.is_ours() && kept.gone.is_none() {
        return owed;
    }
    let is_over = kept.gone.is_some() || job.deleting || job.status.end().is_some();
    let is_held = |life: &&Life| life.gone.is_none() && life.pod.tracked && (is_over || life.pod.has_ended());
    // The last failure of an index stays until it is replaced, for it tells how many there were.
    let waits =
        |life: &&Life| !is_over && job.spec.backoff_limit_per_index.is_some() && life.pod.phase == Phase::Failed;
    if let Some(life) = scene.own(kept).filter(is_held).find(|life| !waits(life)) {
        owed.wrongs.push((Invariant::FinalizerRemoved, format!("{} keeps its finalizer", life.key.1)));
    }
    if is_over {
        return owed;
    }
    numbers(scene, kept, &mut owed);
    if job.status.condition("FailureTarget").is_none() {
        owed.from(now, deadline(job), Invariant::JobProgress, "it runs beyond its deadline");
    }
    // Whose end is decided, but waits for a start, says nothing of it any more.
    if !is_decided(job) && job.spec.suspend != job.status.condition("Suspended").is_some() {
        owed.wrongs.push((Invariant::JobProgress, "its condition Suspended does not follow its spec".to_owned()));
    }
    pods(scene, kept, now, &mut owed);
    owed
}

fn is_decided(job: &Job) -> bool {
    ["FailureTarget", "SuccessCriteriaMet"].iter().any(|name| job.status.condition(name).is_some())
}

/// What the status says of the Pods.
fn numbers(scene: &Scene, kept: &Kept, owed: &mut Owed) {
    let status = &kept.job().status;
    let count = |wanted: &dyn Fn(&Life) -> bool| scene.own(kept).filter(|life| wanted(life)).count();
    for (name, says, is) in [
        ("active", status.active, count(&|life| life.pod.is_active())),
        ("ready", status.ready, count(&|life| life.pod.is_active() && life.pod.has("Ready", "True"))),
        ("terminating", status.terminating, count(&|life| !life.pod.has_ended() && life.pod.deleting)),
        (
            "uncounted",
            status.uncounted_terminated_pods.succeeded.len() + status.uncounted_terminated_pods.failed.len(),
            0,
        ),
    ] {
        if says != is {
            owed.wrongs.push((Invariant::JobProgress, format!("{name} is {says} with {is} Pods")));
        }
    }
}

/// Whether there are as many Pods as the Job needs, or it ends.
fn pods(scene: &Scene, kept: &Kept, now: (Ms, Wall), owed: &mut Owed) {
    let job = kept.job();
    let (active, terminating) = (job.status.active, job.status.terminating);
    // An index that failed needs no Pod.
    let succeeded = job.successes();
    let decided = succeeded + job.status.failed_indexes().len();
    let room = job.room(succeeded).min(job.spec.completions.unwrap_or(usize::MAX).saturating_sub(decided));
    let is_queue_ending = job.spec.completions.is_none() && succeeded > 0;
    let needs = if is_queue_ending { active } else { room };
    let ends = is_decided(job);
    let is_done = succeeded >= job.spec.completions.unwrap_or(1) && active == 0;
    if (ends || is_done) && terminating == 0 && (job.status.started().is_some() || !job.spec.suspend) {
        owed.wrongs.push((Invariant::JobProgress, "it does not end".to_owned()));
    } else if ends {
        // Its Pods are on their way out.
    } else if active > needs {
        owed.wrongs.push((Invariant::JobProgress, format!("{active} Pods run, {needs} are needed")));
    } else if active + if job.is_patient() { terminating } else { 0 } < needs && !scene.narrow.contains(&kept.key.0) {
        let what = format!("{active} Pods run, {needs} are needed");
        owed.from(now, Some(back_off(scene, kept)), Invariant::JobProgress, &what);
    }
}

/// When a Job may make Pods again after failures, at the latest.
fn back_off(scene: &Scene, kept: &Kept) -> Wall {
    let job = kept.job();
    // Not those that were too many, which were freed before they ended.
    let Some(leader) = scene.times.leader() else { return 0 };
    let is_result =
        |life: &&Life| life.counted.is_some() || life.freed.is_none_or(|freed| life.ended_before(freed + 1));
    let over = scene.lives(kept).filter(|life| life.ended.is_some() || life.going.is_some()).filter(is_result);
    let (succeeded, failed): (Vec<&Life>, Vec<&Life>) = over.partition(|life| life.pod.phase == Phase::Succeeded);
    let by_index = job.spec.backoff_limit_per_index.is_some();
    // An adopted Pod without an index of the Job is no result of it, nor is one that was freed before anybody saw how it ended.
    let is_valid = |life: &Life| {
        if job.is_indexed() { job.has_index(life.pod.index) } else { life.counted.is_some() || life.freed.is_none() }
    };
    let own = |life: &&&Life| !by_index && life.pod.job() == Some(&job.uid) && is_valid(life);
    // A success that bears a time to come, of a wrong clock, has nothing ahead of it that failed later.
    let seen = |life: &&Life| scene.times.wall(leader, life.ended.unwrap_or_default());
    let success = succeeded.iter().filter(own).map(|life| life.pod.finish.min(seen(life))).max();
    // Times are whole seconds: of the same one, either may have come first.
    let since: Vec<&Life> = failed.into_iter().filter(|life| success.is_none_or(|at| life.pod.finish >= at)).collect();
    let end = |life: &&Life| {
        let of_same = since.iter().filter(|other| !by_index || other.pod.index == life.pod.index).count();
        // Where the Pod's clock is ahead, it counts from when it was seen, and anew after the leader's clock was set back.
        let over = life.ended.or(life.going.map(|(at, _)| at)).unwrap_or_default();
        let seen = scene.times.wall(leader, over.max(scene.times.steady_from()));
        (life.pod.finish + delay(of_same)).min(seen + 2 * delay(of_same))
    };
    since.iter().map(end).max().unwrap_or(0)
}

/// The wait after so many failures.
fn delay(failures: usize) -> Wall {
    ((10 * SECOND as Wall) << failures.saturating_sub(1).min(6)).min(10 * MINUTE as Wall)
}
