//! The Jobs in the store: what replicas create.

use super::Oracle;
use super::facts::{End, Job, Policy, Version, Wall, is_due, text};
use super::scene::{Cron, Key, Left, Started};
use crate::engine::{Changed, Invariant, Ms};

/// What the rule `replacement-outlasts-deadline` adds to a deadline: the Pods' grace period and five minutes.
const REPLACEMENT_EXTENSION: Wall = (30 + 5 * 60) * 1000;

impl Oracle {
    pub(super) fn on_job(&mut self, at: Ms, key: Key, changed: &Changed, gone: bool) {
        let mut job = Job::read(key.0, &changed.object);
        let known = self.scene.jobs.get(&key).and_then(|before| before.over);
        job.over = known.or((gone || job.end.is_some()).then_some(at));
        let before = if gone { self.scene.jobs.remove(&key) } else { self.scene.jobs.insert(key.clone(), job.clone()) };
        let owner = job.owner.clone();
        self.register(&key, &job);
        self.note_fate(at, &job, gone);
        match (before, changed.by) {
            (None, Some(replica)) => self.on_start(at, &key, &job, replica),
            // The replica removed its finalizer.
            (Some(before), Some(_)) if before.is_held && (gone || !job.is_held) => {
                if gone {
                    self.on_left(at, &key, &before);
                }
            }
            (Some(before), Some(replica)) if gone || (job.deleting && !before.deleting) => {
                self.on_removed(at, &key, &before, replica);
                // The answer may be lost, and the old cache count it all the same.
                if !self.scene.times.is_calm(at) {
                    self.on_left(at, &key, &before);
                }
            }
            // The replica stops the Pods of a deleted Job that its finalizer keeps.
            (Some(before), Some(_))
                if before.is_held && before.deleting && !before.is_foreground && job.is_foreground => {}
            (Some(_), Some(_)) => self.blame(Invariant::OnlyOwnJobs, at, &key, "a replica changed a Job".to_owned()),
            (Some(before), None) if gone => self.on_left(at, &key, &before),
            (_, None) => {}
        }
        // Whoever owned it, its name may be that of a run, which may start once it is free (rule `freed-name-wakes`).
        let named = key.2.rsplit_once('-').map(|(name, _)| (key.0, key.1.clone(), name.to_owned()));
        let named =
            named.and_then(|name| self.scene.uids.get(&name).cloned()).filter(|uid| owner.as_ref() != Some(uid));
        let of_owner = owner.map(|uid| (uid, true));
        for (uid, steps) in of_owner.into_iter().chain(named.map(|uid| (uid, gone))) {
            self.look(&uid, at, steps);
        }
    }

    /// A Job was deleted, by somebody else or, in a trouble, by a replica.
    fn on_left(&mut self, at: Ms, key: &Key, job: &Job) {
        let window = self.scene.times.window(at);
        let cron = job.owner.as_ref().and_then(|uid| self.scene.crons.get_mut(uid));
        if let (Some(cron), Some(end)) = (cron, job.end) {
            cron.left.retain(|left| left.at >= window);
            cron.left.push(Left { at, end, order: job.order(&key.2) });
        }
    }

    /// What a Job justifies in the status of its CronJob, for good; and whether its run is over.
    fn register(&mut self, key: &Key, job: &Job) {
        let Some(cron) = job.owner.as_ref().and_then(|uid| self.scene.crons.get_mut(uid)) else { return };
        if let Some(minutes) = cron.minutes_in(&key.2) {
            cron.named.entry(minutes).or_default().extend(job.run);
        }
        if let Some(run) = job.run.and_then(|due| cron.started.get_mut(&due)).filter(|run| run.job == job.uid) {
            run.over = job.over;
        }
        cron.completions.extend(job.completed.filter(|_| job.end == Some(End::Succeeded)));
    }

    /// A replica created a Job.
    fn on_start(&mut self, at: Ms, key: &Key, job: &Job, replica: usize) {
        let Some(uid) = job.owner.clone() else {
            return self.blame(Invariant::OnlyOwnJobs, at, key, "a replica created a Job without an owner".to_owned());
        };
        let Some(due) = job.run else {
            let what = "a replica created a Job without the name of its run".to_owned();
            return self.blame(Invariant::AtMostOneJob, at, key, what);
        };
        let (window, term) = (self.scene.times.window(at), self.scene.times.term);
        let Some(cron) = self.scene.crons.get(&uid) else {
            return self.blame(Invariant::OnlyOwnJobs, at, key, "a replica created a Job for nobody".to_owned());
        };
        let mut wrongs: Vec<(Invariant, String)> = Vec::new();
        let text = text(due);
        if cron.gone.is_some_and(|gone| gone < window) {
            wrongs.push((Invariant::OnlyDueRuns, "its CronJob is gone".to_owned()));
        }
        // The Job before had this name, so it is gone. Nobody can know of it once the term of whoever made it is over, nor if it came
        // without an answer and went while no watch may have shown it. That excuses only a Job that a user deleted: one with a TTL is held.
        let unseen = |first: &Started| self.scene.may_hide(first.at, first.over.unwrap_or(at));
        let is_forgotten = |first: &Started| !job.has_ttl && (first.term != term || !first.answered && unseen(first));
        let first = cron.run_in(due / 60_000).and_then(|first| cron.started.get(&first));
        if let Some(first) = first.filter(|first| !is_forgotten(first)) {
            wrongs.push((
                Invariant::AtMostOneJob,
                format!("the run of {text} was started before, by r{}: {}", first.by, first.job),
            ));
        }
        if cron.version().last_schedule >= Some(due) {
            wrongs.push((Invariant::AtMostOneJob, format!("the run of {text} is in lastScheduleTime already")));
        }
        self.check_due(at, cron, due, &text, &mut wrongs);
        self.check_policy(at, cron, job, &mut wrongs);
        if let Some(cron) = self.scene.crons.get_mut(&uid) {
            let started = Started { job: job.uid.clone(), by: replica, at, term, answered: false, over: None };
            self.tally.again += u64::from(cron.started.insert(due, started).is_some());
        }
        for (invariant, what) in wrongs {
            self.blame(invariant, at, key, what);
        }
    }

    /// Invariant `OnlyDueRuns`.
    fn check_due(&self, at: Ms, cron: &Cron, due: Wall, text: &str, wrongs: &mut Vec<(Invariant, String)>) {
        let scene = &self.scene;
        // A step reads the time once, at its begin, and may take long while answers are slow.
        let (latest, earliest) = (scene.times.latest_wall(at), scene.times.earliest_wall(at));
        if due > latest {
            wrongs.push((Invariant::OnlyDueRuns, format!("the run of {text} is not due yet on any clock")));
        }
        let started = cron.started.keys().rev().take(5).copied();
        let has_replaced_a_job = cron.replaced.is_some_and(|replaced| replaced >= due);
        let extension = if has_replaced_a_job { REPLACEMENT_EXTENSION } else { 0 };
        let fits = |version: &Version| {
            let Some(schedule) = &version.schedule else { return false };
            // The chain may begin at an edit, or with a deadline at the start of its window, which matters where the clock goes back by
            // half an hour.
            let window = version.deadline_s.map(|deadline_s| due - deadline_s.saturating_mul(1000));
            let mut bases = started.clone().chain([version.base(), version.created]).chain(cron.floor).chain(window);
            let in_time = version.deadline_s.is_none_or(|s| due + extension > earliest - s.saturating_mul(1000));
            !version.suspend && !version.deleting && in_time && bases.any(|base| is_due(schedule, base, due))
        };
        let window = scene.times.window(at);
        if !cron.versions.since(window).any(fits) {
            wrongs.push((Invariant::OnlyDueRuns, format!("the run of {text} is not due")));
        }
        // Who acts in the moment of the edit may not have seen it.
        let calm_since_edit = cron.calm_edit.filter(|(edit, _)| (scene.times.calm_from..at).contains(edit));
        if calm_since_edit.is_some_and(|(_, floor)| due <= floor) && cron.kept != Some(due) {
            wrongs.push((Invariant::OnlyDueRuns, format!("the run of {text} lies before the edit of the schedule")));
        }
    }

    /// Invariants `Forbid` and `Replace`.
    fn check_policy(&self, at: Ms, cron: &Cron, job: &Job, wrongs: &mut Vec<(Invariant, String)>) {
        let window = self.scene.times.window(at);
        let always = |policy: Policy| cron.versions.since(window).all(|version| version.policy == policy);
        let others = self.scene.unfinished(cron).filter(|(_, other)| other.uid != job.uid);
        let others: Vec<&str> = others.map(|(key, _)| &*key.2).collect();
        if others.is_empty() {
            return;
        }
        if always(Policy::Forbid) {
            wrongs.push((Invariant::Forbid, format!("Forbid, and unfinished already: {others:?}")));
        }
        if always(Policy::Replace) {
            wrongs.push((Invariant::Replace, format!("Replace, and not replaced: {others:?}")));
        }
    }
}
