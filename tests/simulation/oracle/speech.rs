//! The events that replicas emit about CronJobs, and those that reach the API server.

use std::collections::{BTreeMap, VecDeque};

use serde::Deserialize;

use super::Oracle;
use super::facts::{Policy, Version, Wall};
use super::scene::Key;
use crate::deeds::Api;
use crate::engine::{Changed, Invariant, Ms, Said};

/// An event must be in the store this long after it was said, where all was calm meanwhile.
const PATIENCE: Ms = 30_000;
/// So much of what a process says about a CronJob is followed into the store: what it says later may be combined, or dropped as spam.
const FOLLOWED: u32 = 9;

/// Of which CronJob, with which reason and message.
type Words = (Key, String, String);

/// An event as stored.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Event {
    involved_object: About,
    reason: String,
    message: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct About {
    api_version: String,
    namespace: String,
    name: String,
}

#[derive(Default)]
pub(super) struct Speech {
    /// When each process last said what: CronJob (uid), reason, minutes.
    said: BTreeMap<(usize, u32, String, &'static str, i64), Ms>,
    /// How much each process has said of a CronJob.
    counts: BTreeMap<(usize, u32, Key), u32>,
    /// When each event was last written.
    written: BTreeMap<Words, Ms>,
    /// What was said while all was calm, and when; whether an event of an instant, which others may have written before.
    awaited: VecDeque<(Ms, bool, Words)>,
}

impl Oracle {
    pub(super) fn on_said(&mut self, at: Ms, said: &Said) {
        let api = if said.controller == "kubernetes-cronjob" { Api::Kubernetes } else { Api::Volcano };
        let key = (api, said.about.namespace.to_string(), said.about.name.to_string());
        self.follow(at, &key, said);
        let Some(uid) = self.scene.uids.get(&key).cloned() else { return };
        if let Some(minutes) = said.minutes {
            self.on_said_of_run(at, &key, &uid, said, minutes);
        } else if let Some(cron) = self.scene.crons.get_mut(&uid) {
            let mut words = said.message.split_whitespace();
            match said.reason {
                "UnexpectedJob" | "OrphanedJob" => cron.unknown_said.extend(words.map(str::to_owned)),
                "SuccessfulCreate" => {
                    let run = words.find_map(|word| cron.minutes_in(word)).and_then(|minutes| cron.run_in(minutes));
                    if let Some(run) = run.and_then(|run| cron.started.get_mut(&run)) {
                        run.answered = true;
                    }
                }
                _ => {}
            }
        }
        self.look(&uid, at, true);
    }

    fn on_said_of_run(&mut self, at: Ms, key: &Key, uid: &str, said: &Said, minutes: i64) {
        let Said { replica, process, reason, .. } = *said;
        // A process that lost the lead and won it again begins anew, and may say it again.
        let before = self.speech.said.insert((replica, process, uid.to_owned(), reason, minutes), at);
        if before.is_some_and(|before| before >= self.scene.times.calm_from && self.scene.times.is_calm(at)) {
            self.blame(Invariant::EventsReported, at, key, format!("{reason} was said twice of minute {minutes}"));
        }
        if reason == "MissSchedule" && self.is_no_miss(at, uid, minutes) {
            let what = format!("minute {minutes} was called missed, and had its run or was held back");
            self.blame(Invariant::EventsReported, at, key, what);
        }
        if let Some(cron) = self.scene.crons.get_mut(uid) {
            cron.said.insert((reason, minutes));
        }
    }

    /// Whether whoever speaks at `at` must have seen that the run of a minute had started, or that Forbid held it back.
    fn is_no_miss(&self, at: Ms, uid: &str, minutes: i64) -> bool {
        let window = self.scene.times.window(at);
        let Some(cron) = self.scene.crons.get(uid) else { return false };
        let has_run = |version: &Version| version.last_schedule.is_some_and(|last| last / 60_000 >= minutes);
        let is_old = |due: Wall| cron.started.get(&due).is_some_and(|run| run.at < window);
        let runs_on = self.scene.unfinished(cron).any(|(_, job)| job.run.is_some_and(is_old));
        let forbids = |version: &Version| version.policy == Policy::Forbid;
        // A run that was scheduled during an outage counts as missed, whatever was active.
        let is_in_outage = [0, 59_999].iter().any(|ms| self.scene.times.is_in_outage(minutes * 60_000 + ms));
        cron.versions.since(window).all(has_run) || runs_on && !is_in_outage && cron.versions.since(window).all(forbids)
    }

    /// Sees to it that what was said comes to the server.
    fn follow(&mut self, at: Ms, key: &Key, said: &Said) {
        let count = self.speech.counts.entry((said.replica, said.process, key.clone())).or_default();
        *count += 1;
        if *count <= FOLLOWED && self.scene.times.is_calm(at) {
            let words = (key.clone(), said.reason.to_owned(), said.message.clone());
            self.speech.awaited.push_back((at, said.minutes.is_some(), words));
        }
    }

    /// An event was written.
    pub(super) fn on_event(&mut self, at: Ms, changed: &Changed) {
        let Event { involved_object: about, reason, message } = serde_json::from_slice(&changed.object.bytes).unwrap();
        let api = if about.api_version == "batch/v1" { Api::Kubernetes } else { Api::Volcano };
        self.speech.written.insert(((api, about.namespace, about.name), reason, message), at);
    }

    /// Looks for the events that must have come by `at`.
    pub(super) fn miss_events(&mut self, at: Ms) {
        while let Some((said, _, _)) = self.speech.awaited.front()
            && said + PATIENCE < at
        {
            let Some((said, once, words)) = self.speech.awaited.pop_front() else { return };
            let written = self.speech.written.get(&words).copied();
            let came = written.is_some_and(|written| once || written >= said);
            let (key, reason, _) = words;
            if !came && self.scene.times.calm_from <= said && !self.scene.closed.contains(&key.1) {
                let what = format!("{reason} was said at {said} ms and no event came");
                self.blame(Invariant::EventsReported, said + PATIENCE, &key, what);
            }
        }
    }
}
