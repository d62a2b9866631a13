//! What was really wrong with one CronJob and when, from its Jobs and `spec.suspend` alone.

use std::collections::BTreeMap;

use super::Cron;
use crate::engine::{HOUR, MINUTE, Ms, SECOND};

/// The distance of two [`Moment`]s.
pub(super) const TICK: Ms = 2 * SECOND;
/// The clocks of the replicas may be off by this much.
const SKEW: Ms = 15 * SECOND;
/// No run of a healthy CronJob takes this long.
const SLOW: Ms = 14 * MINUTE;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Succeeded,
    Failed,
    /// Deleted unfinished. Only `Replace` does that here.
    Replaced,
    Missed,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Job {
    pub(super) created: Ms,
    pub(super) end: Option<(Ms, End)>,
}

#[derive(Default)]
pub(super) struct Facts {
    /// By scheduled time, or by creation if it was run by hand.
    pub(super) jobs: BTreeMap<Ms, Job>,
    /// The last one ends at `Ms::MAX` while it lasts.
    pub(super) suspensions: Vec<(Ms, Ms)>,
}

/// Between "must" and "may" lies what depends on timing, or on what a fault has hidden.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Moment {
    pub(super) is_suspended: bool,
    /// At any time until the next moment.
    pub(super) gets_suspended: bool,
    /// An incident must be open, although a suspension silences it.
    pub(super) must_alert: bool,
    pub(super) may_alert: bool,
    pub(super) must_be_behind: bool,
}

/// The outcome of a run or of a scheduled time.
#[derive(Clone, Copy)]
struct Outcome {
    at: Ms,
    known: Ms,
    end: End,
    overran: bool,
}

impl Facts {
    fn is_suspended(&self, at: Ms) -> bool {
        self.suspensions.iter().any(|(from, to)| (*from..*to).contains(&at))
    }

    fn resumed(&self, now: Ms) -> Ms {
        self.suspensions.iter().filter(|(from, _)| *from <= now).map(|(_, to)| now.min(*to)).max().unwrap_or(0)
    }

    /// In the order in which they happened.
    fn outcomes(&self, cron: &Cron, times: &[Ms]) -> Vec<Outcome> {
        let of_jobs = self.jobs.iter().filter_map(|(at, job)| {
            let (known, end) = job.end?;
            Some(Outcome { at: *at, known, end, overran: known - job.created + SKEW > cron.period })
        });
        let chance = cron.deadline_s.map_or(cron.period, |seconds| seconds * SECOND);
        let is_missed = |at: &&Ms| !self.jobs.contains_key(at) && self.resumed(**at + chance) < **at;
        let missed = |at: &Ms| Outcome { at: *at, known: at + chance, end: End::Missed, overran: false };
        let mut outcomes: Vec<_> = of_jobs.chain(times.iter().filter(is_missed).map(missed)).collect();
        outcomes.sort_by_key(|it| it.known);
        outcomes
    }

    /// One moment for each [`TICK`] up to `until`. `times` are the scheduled times.
    pub(super) fn timeline(&self, cron: &Cron, times: &[Ms], until: Ms, is_calm: impl Fn(Ms) -> bool) -> Vec<Moment> {
        let mut coming = self.outcomes(cron, times).into_iter().peekable();
        let (mut known, mut incident) = (BTreeMap::<Ms, Outcome>::new(), Incident::default());
        let mut last_slow = None;
        let moment = |now: Ms| {
            while let Some(outcome) = coming.next_if(|it| it.known <= now) {
                known.insert(outcome.at, outcome);
            }
            let newest = known.values().next_back();
            let bad = newest.filter(|it| it.end != End::Succeeded);
            let successes = || known.values().rev().filter(|it| it.end == End::Succeeded);
            let recent = self.jobs.range(now.saturating_sub(3 * HOUR)..=now);
            let is_active = |job: &Job| job.created <= now && job.end.is_none_or(|(end, _)| end > now);
            let oldest = recent.filter(|(_, job)| is_active(job)).map(|(at, job)| (*at, now - job.created)).next();
            let is_hung = oldest.is_some_and(|(_, age)| age > HOUR + SKEW)
                && successes().take_while(|it| it.at + 8 * cron.period > now).count() >= 3;

            let resumed = self.resumed(now);
            let due = &times[..times.partition_point(|at| *at <= now)];
            let has_started = |at: &&Ms| self.jobs.get(at).is_some_and(|job| job.created <= now);
            let waiting = due.iter().rev().take_while(|at| !has_started(at)).last().map(|at| resumed.max(*at));
            let could_start = |at: &Ms| cron.deadline_s.is_none() || !self.is_suspended(*at);
            let waiting = waiting.filter(|_| due.last().is_some_and(could_start));
            let succeeded = successes().next().map(|it| it.at);
            let owed = due.iter().rev().take_while(|at| Some(**at) > succeeded);
            let owed = owed.filter(|at| !self.is_suspended(**at) || has_started(at)).last();
            let deadline = owed.zip(cron.succeed_within).map(|(at, within)| resumed.max(*at) + within);

            let slow = oldest.filter(|(_, age)| *age > SLOW).map(|(at, _)| at);
            // When one hung run ends while the next is not yet at its limit, the problem ends and returns.
            incident.may_flap |= std::mem::replace(&mut last_slow, slow).zip(slow).is_some_and(|(old, new)| old != new);
            let signs = [
                bad.is_some(),
                slow.is_some(),
                waiting.is_some_and(|since| since + MINUTE <= now + SKEW),
                deadline.is_some_and(|deadline| deadline <= now + SKEW),
            ];
            let (is_suspended, is_calm) = (self.is_suspended(now), is_calm(now));
            let streak = known.values().rev().take_while(|it| it.end == End::Succeeded);
            incident.advance(now, signs, is_calm && !is_suspended, streak.take(3).copied().collect());
            // Only a failed Job stays to be seen after a fault.
            let is_seen = bad.is_some_and(|it| it.end == End::Failed || incident.calm_since + cron.period < it.at);
            let must_be_behind = deadline.is_some_and(|deadline| deadline + SKEW < now);
            let must_flap = incident.must_flap && cron.policy == "Allow";
            Moment {
                is_suspended,
                gets_suspended: self.suspensions.iter().any(|(from, to)| *from < now + TICK && now < *to),
                must_alert: is_seen || is_hung || must_be_behind || must_flap,
                may_alert: incident.is_open,
                must_be_behind,
            }
        };
        (0..=until).step_by(TICK as usize).map(moment).collect()
    }
}

/// Bounds for rule 9 of the incidents: the longest that one may stay open, and when it must stay open because it flaps.
#[derive(Default)]
struct Incident {
    is_open: bool,
    may_flap: bool,
    must_flap: bool,
    signs: [bool; 4],
    last_sign: Ms,
    closed: Option<Ms>,
    /// When a failure began, and when one was repaired with nothing else wrong. Neither across a fault.
    failed: Option<Ms>,
    repaired: Option<Ms>,
    calm_since: Ms,
}

impl Incident {
    /// The first of the `signs` is a failed or missed run. `streak` has the newest successes in a row.
    fn advance(&mut self, now: Ms, signs: [bool; 4], is_calm: bool, streak: Vec<Outcome>) {
        let (before, has_sign) = (std::mem::replace(&mut self.signs, signs), signs.contains(&true));
        if has_sign {
            let returns = self.closed.is_some_and(|at| now < at + HOUR + MINUTE);
            let begins = signs.iter().zip(before).any(|(is, was)| *is && !was);
            self.may_flap |= returns || self.is_open && begins || signs[2];
            (self.is_open, self.last_sign) = (true, now);
        }
        self.may_flap |= self.is_open && !is_calm;
        let is_clean = |it: &&Outcome| !it.overran && it.at > self.last_sign && it.at > self.calm_since;
        if self.is_open && !has_sign && is_calm && (!self.may_flap || streak.iter().filter(is_clean).count() == 3) {
            (self.is_open, self.may_flap, self.closed) = (false, false, Some(now));
        }

        if signs[0] && !before[0] {
            self.must_flap |= self.repaired.is_some_and(|at| at + SKEW < now && now + MINUTE < at + HOUR);
            self.failed = Some(now);
        } else if before[0] && !signs[0] {
            self.repaired = self.failed.filter(|at| at + SKEW < now && !has_sign).map(|_| now);
        }
        self.must_flap &= streak.len() < 3;
        if !is_calm {
            (self.must_flap, self.failed, self.repaired, self.calm_since) = (false, None, None, now);
        }
    }
}
