//! What was really wrong with one CronJob and when, from its Jobs, their Pods and `spec.suspend` alone.

use std::collections::BTreeMap;

use super::Cron;
use crate::engine::{HOUR, MINUTE, Ms, SECOND};

/// The distance of two [`Moment`]s.
pub(super) const TICK: Ms = 2 * SECOND;
/// The clocks of the replicas may be off by this much.
const SKEW: Ms = 15 * SECOND;
/// No run of a healthy CronJob takes this long.
const SLOW: Ms = 14 * MINUTE;
/// A Pod that fails to pull its image for this long is stuck.
const PULL_LIMIT: Ms = 45 * SECOND;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Succeeded,
    Failed,
    /// Deleted unfinished: by `Replace`, or by a user because it was stuck.
    Deleted,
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
    /// The keys in `jobs` of those that were run by hand.
    pub(super) manual: BTreeMap<String, Ms>,
    /// When the Pod of a Job began to wait for a node, began to fail to pull, and started or was deleted.
    pub(super) obstacles: Vec<[Ms; 3]>,
}

/// Between "must" and "may" lies what depends on timing, or on what a fault has hidden.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Moment {
    pub(super) is_suspended: bool,
    /// It is suspended, and nothing has gone wrong since.
    pub(super) must_be_silent: bool,
    /// It is suspended at some time until the next moment, and its problem may be older than that.
    pub(super) may_be_silent: bool,
    /// A run has failed, was missed or is stuck, although a suspension may silence that.
    pub(super) must_have_problem: bool,
    pub(super) may_alert: bool,
    pub(super) must_be_behind: bool,
    pub(super) may_be_behind: bool,
}

impl Moment {
    pub(super) fn must_alert(&self) -> bool {
        self.must_have_problem || self.must_be_behind
    }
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

    fn suspended_between(&self, from: Ms, to: Ms) -> Ms {
        self.suspensions.iter().map(|(begin, end)| to.min(*end).saturating_sub(from.max(*begin))).sum()
    }

    /// Whether a Pod may be stuck at `now`, and whether it must be. A fault can hide the end of any obstacle.
    fn is_obstructed(&self, now: Ms, is_calm: bool) -> (bool, bool) {
        let Some([_, pulling, _]) = self.obstacles.iter().find(|[from, _, to]| (*from..*to).contains(&now)) else {
            return (false, false);
        };
        let limit = pulling.saturating_add(PULL_LIMIT);
        (!is_calm || limit <= now + SKEW, limit.saturating_add(SKEW) < now)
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
        let outcomes = self.outcomes(cron, times);
        let mut coming = outcomes.iter().copied().peekable();
        let (mut known, mut incident) = (BTreeMap::<Ms, Outcome>::new(), Incident::default());
        let mut last_slow = None;
        let (mut last_problem, mut last_fault, mut may_be_behind) = (0, 0, false);
        let moment = |now: Ms| {
            while let Some(outcome) = coming.next_if(|it| it.known <= now) {
                known.insert(outcome.at, outcome);
                if outcome.end != End::Succeeded {
                    last_problem = now;
                }
            }
            let (is_suspended, is_calm) = (self.is_suspended(now), is_calm(now));
            if !is_calm {
                last_fault = now;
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
            // A fault can make a suspension seem shorter or longer than it was.
            let deadlines = owed.zip(cron.succeed_within).map(|(at, within)| {
                let exact = at + within + self.suspended_between(*at, now);
                let is_blurred = last_fault >= *at && resumed > *at;
                if is_blurred { (at + within, resumed + within) } else { (exact, exact) }
            });

            let slow = oldest.filter(|(_, age)| *age > SLOW).map(|(at, _)| at);
            // When one hung run ends while the next is not yet at its limit, the problem ends and returns.
            incident.may_flap |= std::mem::replace(&mut last_slow, slow).zip(slow).is_some_and(|(old, new)| old != new);
            let (may_be_stuck, must_be_stuck) = self.is_obstructed(now, is_calm);
            let signs = [
                bad.is_some(),
                slow.is_some(),
                waiting.is_some_and(|since| since + MINUTE <= now + SKEW),
                deadlines.is_some_and(|(earliest, _)| earliest <= now + SKEW),
                may_be_stuck,
            ];
            let streak = known.values().rev().take_while(|it| it.end == End::Succeeded);
            incident.advance(now, signs, is_calm && !is_suspended, streak.take(3).copied().collect());
            may_be_behind = incident.is_open && (may_be_behind || signs[3]);
            // Only a failed Job stays to be seen after a fault.
            let is_seen = bad.is_some_and(|it| match it.end {
                // Creation times have whole seconds, so a Job of the same second may be the newer one.
                End::Failed => successes().next().is_none_or(|success| success.at + SECOND <= it.at),
                _ if cron.is_scheduled() => incident.calm_since + cron.period < it.at,
                _ => incident.calm_since < it.at,
            });
            let must_flap = incident.must_flap && cron.policy == "Allow";

            // A leader whose clock is ahead sees a deadline pass early.
            let may_see_miss = coming.clone().take_while(|it| it.known <= now + SKEW).any(|it| it.end == End::Missed);

            let suspension = self.suspensions.iter().find(|(from, to)| *from < now + TICK && now < *to);
            let is_news = |(from, _): &(Ms, Ms)| {
                bad.is_some_and(|it| it.end == End::Failed && it.known > from + SKEW) && last_fault + SKEW < *from
            };
            Moment {
                is_suspended,
                must_be_silent: is_suspended && suspension.is_some_and(|(from, _)| last_problem + SKEW < *from),
                may_be_silent: suspension.is_some_and(|it| !is_news(it)),
                must_have_problem: is_seen || is_hung || must_flap || must_be_stuck,
                may_alert: incident.is_open || may_see_miss,
                must_be_behind: !is_suspended && deadlines.is_some_and(|(_, latest)| latest + SKEW < now),
                may_be_behind,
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
    signs: [bool; 5],
    last_sign: Ms,
    closed: Option<Ms>,
    /// When a failure began, and when one was repaired with nothing else wrong. Neither across a fault.
    failed: Option<Ms>,
    repaired: Option<Ms>,
    calm_since: Ms,
}

impl Incident {
    /// The first of the `signs` is a failed or missed run. `streak` has the newest successes in a row.
    fn advance(&mut self, now: Ms, signs: [bool; 5], is_calm: bool, streak: Vec<Outcome>) {
        let (before, has_sign) = (std::mem::replace(&mut self.signs, signs), signs.contains(&true));
        if has_sign {
            let returns = self.closed.is_some_and(|at| now < at + HOUR + MINUTE);
            let begins = signs.iter().zip(before).any(|(is, was)| *is && !was);
            self.may_flap |= returns || self.is_open && begins || signs[2];
            (self.is_open, self.last_sign) = (true, now);
        }
        self.may_flap |= self.is_open && !is_calm;
        let is_clean = |it: &&Outcome| !it.overran && it.at > self.last_sign && it.at > self.calm_since;
        let has_rested =
            streak.first().is_some_and(|it| !it.overran && it.known.max(self.last_sign) + HOUR + SKEW < now);
        let has_settled = !self.may_flap || streak.iter().filter(is_clean).count() == 3 || has_rested;
        if self.is_open && !has_sign && is_calm && has_settled {
            (self.is_open, self.may_flap, self.closed) = (false, false, Some(now));
        }

        if signs[0] && !before[0] {
            self.must_flap |= self.repaired.is_some_and(|at| at + SKEW < now && now + MINUTE < at + HOUR);
            self.failed = Some(now);
        } else if before[0] && !signs[0] {
            self.repaired = self.failed.filter(|at| at + SKEW < now && !has_sign).map(|_| now);
        }
        self.must_flap &= streak.len() < 3 && streak.iter().all(|it| now + SKEW < it.known + HOUR);
        if !is_calm {
            (self.must_flap, self.failed, self.repaired, self.calm_since) = (false, None, None, now);
        }
    }
}
