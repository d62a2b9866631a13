//! The invariants of alerts: no alert is false or missing, `list` agrees with the receivers, chat is not flooded, and
//! each run is counted once.

use std::collections::{BTreeMap, BTreeSet};

use cronjob_controller::sandbox::store::Change;

use super::truth::{End, Facts, Job, Moment, TICK};
use super::{Alerts, Cron, Habit, crons, receivers, upheavals};
use crate::engine::{
    Changed, Entry, HOUR, Invariant, MINUTE, Ms, Plan, SECOND, Subject, Tally, Times, Violation, What,
};

/// How long a change may take to reach a receiver that is up, with a few of its requests failing.
const DELIVERY: Ms = 100 * SECOND;
const ALERT_LIFETIME: Ms = 5 * MINUTE;
/// After the API server has rejected a history, the controller has it only in memory for this long.
const UNSTORED_FOR: Ms = 10 * MINUTE;
const UNHEALTHY: [&str; 6] = ["Invalid", "Behind", "Overdue", "Blocked", "Failing", "Missed"];

/// Periods of faults, in order and without overlaps.
struct Faults(Vec<(Ms, Ms)>);

impl Faults {
    fn of(mut periods: Vec<(Ms, Ms)>) -> Self {
        periods.sort_unstable();
        let mut merged: Vec<(Ms, Ms)> = Vec::new();
        for (from, to) in periods {
            match merged.last_mut().filter(|last| from <= last.1 + DELIVERY) {
                Some(last) => last.1 = last.1.max(to),
                None => merged.push((from, to)),
            }
        }
        Self(merged)
    }

    fn first_within(&self, from: Ms, to: Ms) -> Option<Ms> {
        self.0.get(self.0.partition_point(|it| it.1 < from)).map(|it| it.0).filter(|begin| *begin <= to)
    }

    /// What is said at `at` may be about the state at any time since then.
    fn said_since(&self, at: Ms) -> Ms {
        let from = at.saturating_sub(DELIVERY);
        self.first_within(from, at).map_or(from, |begin| begin.saturating_sub(DELIVERY).min(from))
    }
}

/// What one CronJob's receivers accepted and `list` showed: the time, the channel and the word.
type Said<'a> = Vec<(Ms, &'a str, &'a str)>;

pub(super) fn judge(plan: &Plan<Alerts>, entries: &[Entry]) -> (Vec<Violation>, Tally) {
    let (mut facts, mut said) = (BTreeMap::<String, Facts>::new(), BTreeMap::<&str, Said<'_>>::new());
    let (mut periods, mut clock, mut violations) = (Vec::new(), Times::new(plan), Vec::new());
    let start = Ms::try_from(plan.start.timestamp_millis()).unwrap();
    let mut rejections = BTreeMap::<String, Vec<Ms>>::new();
    let mut end = 0;
    for entry in entries.iter().take_while(|it| !matches!(&it.what, What::Note(note) if note == "empty")) {
        clock.take_in(entry);
        end = entry.at;
        match &entry.what {
            What::Changed(changed) if changed.resource.plural != "leases" => note(&mut facts, changed, entry.at, start),
            What::Unsettled { until } => periods.push((entry.at, *until)),
            What::Notified(what) => {
                let words: Vec<&str> = what.splitn(4, ' ').collect();
                if words[0] == "pod" {
                    note_pod(facts.entry(words[1].to_owned()).or_default(), words[2], entry.at);
                } else {
                    said.entry(words[1]).or_default().push((entry.at, words[0], words[2]));
                }
            }
            What::Said(event) if event.reason == "HistoryNotStored" => {
                rejections.entry(event.about.to_string()).or_default().push(entry.at);
            }
            What::Breach(what) => {
                violations.push(Violation {
                    invariant: Invariant::NoInternalError,
                    at: entry.at,
                    about: String::new(),
                    what: what.clone(),
                });
            }
            _ => {}
        }
    }
    let of_cluster = Faults::of(periods.clone());
    // The backoff of a receiver ends within a minute.
    let outages: Vec<_> = receivers::outages(plan.chaos).map(|(from, to)| (from, to + MINUTE)).collect();
    periods.extend(&outages);
    let of_receivers = Faults::of(outages);
    let faults = Faults::of(periods);
    let mut tally = Tally { calm: clock.calm, length: end, ..Tally::default() };
    for cron in crons(plan.seed) {
        let about = format!("{}/{}", cron.named.namespace, cron.named.name);
        let mut times: Vec<Ms> = (cron.period - start % cron.period..end).step_by(cron.period as usize).collect();
        let mut facts = facts.remove(&about).unwrap();
        if !cron.is_scheduled() {
            // The suspension of a template is older than all its runs, so it acknowledges none.
            times.clear();
            facts.suspensions.clear();
        }
        let timeline = facts.timeline(&cron, &times, end, |at| of_cluster.first_within(at, at).is_none());
        let said = &said[&*about];
        let rejections = rejections.remove(&about).unwrap_or_default();
        let (faults, of_receivers) = (&faults, &of_receivers);
        let judge = Judge { cron: &cron, facts: &facts, timeline, faults, of_receivers, said, rejections };
        let found = judge.messages().chain(judge.chat()).chain(judge.counts()).chain(judge.states(&mut tally));
        violations.extend(found.map(|(invariant, at, what)| Violation { invariant, at, about: about.clone(), what }));
    }
    // Only a fault of the cluster holds alerts. The notice can wait for the sink, and the alarm outlasts the hold.
    let sink_faults = Faults::of(receivers::event_outages(plan.chaos).chain(faults.0.iter().copied()).collect());
    for &(at, _, _) in said.get(receivers::CONTROLLER).into_iter().flatten() {
        if of_cluster.first_within(sink_faults.said_since(at).saturating_sub(ALERT_LIFETIME), at).is_none() {
            let (about, what) = (receivers::CONTROLLER.to_owned(), "alerts are said to be held".to_owned());
            violations.push(Violation { invariant: Invariant::NoFalseAlert, at, about, what });
        }
    }
    for episode in upheavals::episodes(plan.seed, plan.chaos) {
        let (from, to) = (episode.from, episode.from + upheavals::LENGTH);
        if faults.first_within(from.saturating_sub(DELIVERY), to).is_some() {
            continue;
        }
        let about = format!("{}/{}", episode.cron.named.namespace, episode.cron.named.name);
        let wrong = episode.judge(said.get(&*about).map_or(&[], Vec::as_slice));
        violations.extend(wrong.map(|what| Violation { invariant: Invariant::Upheavals, at: to, about, what }));
    }
    violations.sort_by_key(|it| it.at);
    (violations, tally)
}

fn note(all: &mut BTreeMap<String, Facts>, changed: &Changed, now: Ms, start: Ms) {
    let (name, object) = (changed.object.name(), changed.object.value());
    let facts = all.entry(format!("{}/{}", changed.object.namespace(), Alerts::root(name))).or_default();
    if changed.resource.plural == "cronjobs" {
        match (facts.suspensions.last_mut().filter(|it| it.1 == Ms::MAX), object["spec"]["suspend"] == true) {
            (Some(open), false) => open.1 = now,
            (None, true) => facts.suspensions.push((now, Ms::MAX)),
            _ => {}
        }
        return;
    }
    let minute = name.rsplit('-').next().unwrap().parse::<Ms>().ok().filter(|_| !name.contains("by-hand"));
    let at = match minute {
        Some(minute) => minute * MINUTE - start,
        None => {
            // After a freeze, several are created in the same millisecond.
            let free = (now..).find(|at| !facts.jobs.contains_key(at)).unwrap();
            *facts.manual.entry(name.to_owned()).or_insert(free)
        }
    };
    let job = facts.jobs.entry(at).or_insert(Job { created: now, end: None });
    let conditions = object["status"]["conditions"].as_array().into_iter().flatten().map(|it| &it["type"]);
    let end = conditions.chain([&object["status"]["state"]["phase"]]).find_map(|word| match word.as_str()? {
        "Complete" | "Completed" => Some(End::Succeeded),
        "Failed" => Some(End::Failed),
        _ => None,
    });
    let is_deleted = matches!(changed.change, Change::Deleted) || object["metadata"]["deletionTimestamp"].is_string();
    job.end = job.end.or(end.or(is_deleted.then_some(End::Deleted)).map(|end| (now, end)));
}

fn note_pod(facts: &mut Facts, word: &str, now: Ms) {
    match (word, facts.obstacles.last_mut()) {
        ("fails", Some([_, pulling, _])) => *pulling = now,
        ("starts" | "gone", Some([_, _, end])) => *end = now,
        _ => facts.obstacles.push([now, Ms::MAX, Ms::MAX]),
    }
}

struct Judge<'a> {
    cron: &'a Cron,
    facts: &'a Facts,
    timeline: Vec<Moment>,
    /// Of the cluster and of the receivers.
    faults: &'a Faults,
    of_receivers: &'a Faults,
    said: &'a Said<'a>,
    /// When its history could not be stored.
    rejections: Vec<Ms>,
}

/// The invariant, the time and what is wrong.
type Finding = (Invariant, Ms, String);

impl Judge<'_> {
    fn between(&self, from: Ms, to: Ms) -> impl Iterator<Item = &Moment> {
        let index = |at: Ms| ((at / TICK) as usize).min(self.timeline.len() - 1);
        self.timeline[index(from)..=index(to + TICK)].iter()
    }

    fn last(&self, channel: &str, at: Ms) -> Option<(Ms, &str)> {
        let before = &self.said[..self.said.partition_point(|it| it.0 <= at)];
        before.iter().rfind(|it| it.1 == channel).map(|(at, _, word)| (*at, *word))
    }

    fn is_unstored(&self, at: Ms) -> bool {
        self.rejections.iter().any(|from| (*from..from + UNSTORED_FOR + DELIVERY).contains(&at))
    }

    /// Whether a fault may have cost the leader its term while only its memory knew what chat was last told.
    fn may_have_forgotten_chat(&self, at: Ms) -> bool {
        let Some((told, _)) = self.last("chat", at) else { return false };
        self.is_unstored(told) && self.faults.first_within(told, told + UNSTORED_FOR).is_some()
    }

    fn fires(&self, alert: &str, at: Ms) -> bool {
        self.last(alert, at).is_some_and(|(sent, word)| word == "firing" && at < sent + ALERT_LIFETIME)
    }

    fn alerts(&self, at: Ms) -> bool {
        self.fires("CronJobUnhealthy", at) || self.fires("CronJobBehind", at)
    }

    fn is_down(&self, at: Ms) -> bool {
        self.last("check", at).is_some_and(|(_, word)| word == "down")
    }

    /// Each message must be true of some time that it can be about. This also holds during faults.
    fn messages(&self) -> impl Iterator<Item = Finding> {
        self.said.iter().filter_map(|&(at, channel, word)| {
            let mut moments = self.between(self.faults.said_since(at), at);
            let is_true = match (channel, word) {
                // None of these CronJobs has a backfill or `missed-runs: all`.
                ("CronJobIncomplete", _) | ("list", "Incomplete") => false,
                ("list" | "counts", _) => true,
                // An event is about its own run, however late it arrives.
                ("event", _) => !matches!(word, "failed/Running" | "failed/Succeeded"),
                ("CronJobBehind", "resolved") => moments.any(|it| !it.must_be_behind || it.may_be_silent),
                ("CronJobBehind", _) => moments.any(|it| it.may_be_behind && !it.is_suspended),
                (_, "resolved") => moments.any(|it| !it.must_have_problem || it.may_be_silent),
                (_, "up" | "recovered") => moments.any(|it| !it.must_alert()),
                ("check", _) => moments.any(|it| it.may_alert),
                _ => moments.any(|it| it.may_alert && !it.must_be_silent),
            };
            (!is_true).then(|| (Invariant::NoFalseAlert, at, format!("{channel} was told {word}, which is false")))
        })
    }

    /// After the start of an incident, chat gets one reminder an hour, and hears once that the CronJob is behind. If it
    /// has only heard of stuck Jobs, it may hear of the first failure at once.
    fn chat(&self) -> impl Iterator<Item = Finding> {
        let (mut problem, mut behind, mut recovery) = (None, None, Some(0));
        let mut problems_told = BTreeSet::new();
        self.said.iter().filter(|it| it.1 == "chat").filter_map(move |&(at, _, word)| {
            let before = match word {
                "recovered" => {
                    (problem, behind) = (None, None);
                    problems_told.clear();
                    recovery.replace(at)
                }
                "behind" => behind.replace(at),
                _ => {
                    let is_first_failure = word == "failed" && problems_told == BTreeSet::from(["stuck"]);
                    problems_told.insert(word);
                    problem.replace(at).filter(|_| !is_first_failure)
                }
            };
            recovery.take_if(|_| word != "recovered");
            // A failover repeats what was sent but not recorded yet. An outage of chat delays or replaces messages.
            let is_calm = |before: &Ms| {
                self.faults.first_within(before.saturating_sub(DELIVERY), before + DELIVERY).is_none()
                    && self.of_receivers.first_within(*before, at).is_none()
            };
            // The CronJob can catch up and fall behind again while its runs still fail.
            let is_surplus = |before: &Ms| word == "recovered" || at + DELIVERY < before + HOUR;
            let before = before.filter(is_calm).filter(is_surplus)?;
            Some((
                Invariant::ChatNotFlooded,
                at,
                format!("chat was told {word} only {} s after a post of its kind", (at - before) / SECOND),
            ))
        })
    }

    /// The past 30 days have no run twice, and every run that no fault has hidden.
    fn counts(&self) -> Vec<Finding> {
        let mut found = Vec::new();
        for &(at, _, word) in self.said.iter().filter(|it| it.1 == "counts") {
            let (mut least, mut most) = ([0, 0], [0, 0]);
            let is_calm = self.faults.first_within(at.saturating_sub(DELIVERY), at).is_none() && !self.is_unstored(at);
            for job in self.facts.jobs.values() {
                let Some((ended, end)) = job.end.filter(|(ended, _)| *ended <= at) else { continue };
                let index = usize::from(end != End::Succeeded);
                most[index] += 1;
                let was_seen = self.faults.first_within(job.created, ended + DELIVERY).is_none();
                least[index] += u64::from(is_calm && was_seen && ended + DELIVERY <= at);
            }
            let (succeeded, failed) = word.split_once('/').unwrap();
            let counted = [succeeded, failed].map(|count| count.parse::<u64>().unwrap());
            if (0..2).any(|index| !(least[index]..=most[index]).contains(&counted[index])) {
                found.push((
                    Invariant::DailyCounts,
                    at,
                    format!("the successes and failures are {counted:?}, not from {least:?} to {most:?}"),
                ));
            }
        }
        found
    }

    /// Compares the receivers with the truth and with `list`, at each `list` in a fault-free period.
    fn states(&self, tally: &mut Tally) -> Vec<Finding> {
        let mut found = Vec::new();
        for &(at, _, health) in self.said.iter().filter(|it| it.1 == "list") {
            let from = at.saturating_sub(DELIVERY);
            if self.faults.first_within(from, at + DELIVERY).is_some() {
                continue;
            }
            let always = |holds: fn(&Moment) -> bool| self.between(from, at).all(holds);
            let soon = |holds: &dyn Fn(Ms) -> bool| (at - 5 * SECOND..at + DELIVERY).step_by(100).any(holds);
            let mut expect = |invariant, holds: bool, what: &str| {
                found.extend((!holds).then(|| (invariant, at, format!("{what}; list says {health}"))));
            };
            let is_unhealthy = UNHEALTHY.contains(&health);
            let chat_is_open = self.last("chat", at).is_some_and(|(_, word)| word != "recovered");
            expect(Invariant::ListAgrees, soon(&|at| self.alerts(at) == is_unhealthy), "Alertmanager disagrees");
            if always(|it| it.must_be_silent) {
                expect(
                    Invariant::NoFalseAlert,
                    health == "Suspended" && !self.alerts(at),
                    "a suspended CronJob is not silent",
                );
                let is_recent = |(ping, _): (Ms, &str)| ping + self.cron.period + DELIVERY > at;
                let long_ago = at.saturating_sub(3 * self.cron.period);
                let is_due = self.between(long_ago, at).all(|it| it.is_suspended && !it.may_alert)
                    && self.faults.first_within(long_ago, at).is_none();
                expect(
                    Invariant::NoFalseAlert,
                    !is_due || self.last("check", at).is_none_or(is_recent),
                    "its check is not kept up",
                );
            } else if health != "Unknown" && (health != "Suspended" || self.cron.habit == Habit::IsTemplate) {
                expect(Invariant::ListAgrees, soon(&|at| self.is_down(at) == is_unhealthy), "Healthchecks disagrees");
            }
            if always(|it| it.must_alert() && !it.may_be_silent) {
                (tally.due, tally.done) = (tally.due + 1, tally.done + 1);
                expect(Invariant::NoMissingAlert, is_unhealthy && self.alerts(at), "no alert fires for a problem");
                expect(Invariant::NoMissingAlert, self.is_down(at), "the check is up during a problem");
                expect(Invariant::NoMissingAlert, chat_is_open, "chat does not know of a problem");
            } else if always(|it| !it.may_alert && !it.is_suspended) {
                tally.due += 1;
                expect(Invariant::NoFalseAlert, !is_unhealthy && !self.alerts(at), "an alert fires without a problem");
                expect(Invariant::NoFalseAlert, !self.is_down(at), "the check is down without a problem");
                let is_closed = !chat_is_open || self.may_have_forgotten_chat(at);
                expect(Invariant::NoMissingAlert, is_closed, "chat does not know that a problem has ended");
            }
            if always(|it| it.must_be_behind && !it.may_be_silent) {
                expect(
                    Invariant::NoMissingAlert,
                    health == "Behind" && self.fires("CronJobBehind", at),
                    "CronJobBehind does not fire",
                );
            }
        }
        found
    }
}
