//! The versions of a CronJob: what users may change, and what of it replicas may.

use std::collections::{BTreeMap, BTreeSet};

use super::Oracle;
use super::facts::{Version, Wall, newest, text};
use super::outcomes::Fates;
use super::owed::CONDITIONS;
use super::scene::{Cron, Key};
use crate::engine::{Changed, Invariant, Ms, Versions};

impl Oracle {
    pub(super) fn on_cron(&mut self, at: Ms, key: Key, changed: &Changed, gone: bool) {
        let version = Version::read(&changed.object);
        let uid = version.uid.clone();
        if gone {
            self.scene.uids.remove(&key);
            if let Some(cron) = self.scene.crons.get_mut(&uid) {
                cron.gone = Some(at);
            }
            return;
        }
        let (calm, window, latest) =
            (self.scene.times.is_calm(at), self.scene.times.window(at), self.scene.times.latest_wall(at));
        let (calm_from, slowest) = (self.scene.times.calm_from, self.scene.times.slowest_wall(at));
        self.scene.uids.insert(key.clone(), uid.clone());
        let Some(cron) = self.scene.crons.get_mut(&uid) else {
            // What an actor knows of edits it knows of the name: an edit is a moment, whoever was edited.
            let floor = self.scene.crons.values().filter(|cron| cron.key == key).filter_map(|cron| cron.floor).max();
            let counted = floor.map_or(version.created, |floor| floor.max(version.created));
            let cron = Cron {
                key,
                versions: Versions::new(at, version),
                gone: None,
                replaced: None,
                started: BTreeMap::new(),
                named: BTreeMap::new(),
                taken: BTreeSet::new(),
                completions: BTreeSet::new(),
                fates: Fates::default(),
                kept: None,
                cleaned: None,
                floor,
                edited: None,
                calm_edit: None,
                left: Vec::new(),
                wrong_since: [None; CONDITIONS],
                hint: at,
                may_wait: false,
                said: BTreeSet::new(),
                unknown_said: BTreeSet::new(),
                reported: BTreeSet::new(),
                came: BTreeSet::new(),
                counted,
            };
            self.scene.crons.insert(uid.clone(), cron);
            return self.look(&uid, at, true);
        };
        let before = cron.version().clone();
        // An edit of schedule or zone only sets the timer anew.
        let stepped = before.timetable == version.timetable;
        if !stepped && !before.is_due_like(&version) {
            let pending = before.schedule.and_then(|schedule| newest(&schedule, before.base(), latest));
            cron.kept = pending.filter(|due| cron.calm_edit.is_none_or(|(_, floor)| *due > floor)).or(cron.kept);
            cron.edited = Some(at);
            cron.calm_edit = calm.then_some((at, slowest));
            // Seen at once when all is calm, and at any time until it is otherwise.
            let seen_late = i64::try_from(calm_from.saturating_sub(at)).unwrap();
            let floor = latest + if calm { 0 } else { seen_late };
            cron.floor = cron.floor.max(Some(floor));
            cron.counted = cron.counted.max(floor);
        }
        if let Some(recorded) = version.last_schedule.filter(|_| version.last_schedule != before.last_schedule) {
            // What lies before it does not come any more.
            cron.come_until(recorded);
        }
        cron.versions.push(at, version.clone(), window);
        cron.may_wait |= cron.versions.since(window).any(|seen| seen.timetable != version.timetable);
        self.judge_edit(at, &key, (&before, &version), changed.by.is_some());
        if version.history != before.history {
            self.judge_history(at, &uid);
        }
        self.look(&uid, at, stepped);
    }

    /// Another version took the place of the one before; `by_replica` if a replica's request made it.
    fn judge_edit(&mut self, at: Ms, key: &Key, (before, version): (&Version, &Version), by_replica: bool) {
        let times = [
            ("lastScheduleTime", before.last_schedule, version.last_schedule),
            ("lastSuccessfulTime", before.last_success, version.last_success),
        ];
        for (name, old, new) in times {
            if new < old {
                self.blame(Invariant::CronJobStatus, at, key, format!("{name} went back from {old:?} to {new:?}"));
            }
        }
        if !by_replica {
            return;
        }
        if !version.has_spec_of(before) {
            self.blame(Invariant::OnlyOwnJobs, at, key, "a replica changed the spec".to_owned());
        }
        let Some(cron) = self.scene.crons.get(&version.uid) else { return };
        let moved = |old: Option<Wall>, new: Option<Wall>| new.filter(|_| new != old);
        let run = moved(before.last_schedule, version.last_schedule).filter(|run| !cron.had_job(*run));
        let success = moved(before.last_success, version.last_success).filter(|time| !cron.completions.contains(time));
        // Who takes over asks for a run that the status does not list before it lists it: an old cache may show it still.
        let taken_over = self.scene.times.passed_on;
        let was_over = |uid: &&String| {
            let run = cron.started.iter().rev().find(|(_, run)| run.job == **uid);
            run.is_some_and(|(due, run)| {
                run.over.is_some() && run.over < taken_over && !cron.taken.contains(&(due / 60_000))
            })
        };
        let mut listed = version.active.iter().filter(|uid| !before.active.contains(uid));
        let ghost = listed.find(was_over).cloned();
        if let Some(job) = ghost {
            let what = format!("status.active lists {job} anew, which was over before its leader came");
            self.blame(Invariant::CronJobStatus, at, key, what);
        }
        if let Some(run) = run {
            let what = format!("lastScheduleTime is {}, an instant that never had a Job", text(run));
            self.blame(Invariant::CronJobStatus, at, key, what);
        }
        if let Some(time) = success {
            let what = format!("lastSuccessfulTime is {}, when no Job of its own succeeded", text(time));
            self.blame(Invariant::CronJobStatus, at, key, what);
        }
    }
}
