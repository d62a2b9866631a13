//! The Jobs that replicas delete.

use super::Oracle;
use super::facts::{End, Job, Policy, Wall};
use super::scene::Key;
use crate::engine::{Invariant, Ms};

impl Oracle {
    /// A replica deleted a Job.
    pub(super) fn on_removed(&mut self, at: Ms, key: &Key, job: &Job, replica: usize) {
        let cron = job.owner.as_ref().and_then(|uid| self.scene.crons.get(uid));
        let Some(cron) = cron else {
            return self.blame(Invariant::OnlyOwnJobs, at, key, "a replica deleted somebody else's Job".to_owned());
        };
        let window = self.scene.times.window(at);
        let mut wrongs = Vec::new();
        // Replace may meet a run in the moment of its end.
        let unfinished_seen = job.over.is_none_or(|over| over >= window);
        let may_replace =
            unfinished_seen && cron.versions.since(window).any(|version| version.policy == Policy::Replace);
        match job.end {
            None if !may_replace => {
                wrongs.push((Invariant::OnlyOwnJobs, "a replica deleted an unfinished Job".to_owned()))
            }
            Some(end) if !may_replace => {
                // History keeps the newest. One that is gone may still be seen.
                let order = job.order(&key.2);
                let left = cron.left.iter().filter(|left| left.at >= window && left.end == end && left.order > order);
                let newer = self.scene.finished(cron, end).filter(|(key, job)| job.order(&key.2) > order);
                let newer = newer.count() + left.count();
                if !cron.versions.since(window).any(|version| version.limit(end).is_some_and(|limit| newer >= limit)) {
                    wrongs.push((
                        Invariant::HistoryLimits,
                        format!("deleted although only {newer} newer ones of its kind stood"),
                    ));
                }
                // Only the newest run would start again for want of a record.
                let newest = cron.version().last_schedule.max(cron.started.keys().next_back().copied());
                let recorded = |due: &Wall| cron.version().last_schedule >= Some(*due) || newest > Some(*due);
                if job.run.is_some_and(|due| !recorded(&due)) {
                    wrongs.push((Invariant::HistoryLimits, "deleted before its run was recorded".to_owned()));
                }
            }
            _ => {}
        }
        // Who cleans up a success has seen it.
        let is_seen = job.end == Some(End::Succeeded) && !may_replace && self.scene.times.leader() == Some(replica);
        let success = job.completed.filter(|_| is_seen).map(|completed| (completed, self.scene.times.term));
        if let Some(cron) = job.owner.as_ref().and_then(|uid| self.scene.crons.get_mut(uid)) {
            cron.cleaned = cron.cleaned.max(success);
            if may_replace {
                cron.replaced = Some(self.scene.times.latest_wall(at));
            }
        }
        for (invariant, what) in wrongs {
            self.blame(invariant, at, key, what);
        }
    }
}
