//! What users do to both CronJobs of a pair, drawn from a seed, and the comparison of the two after each action.

use std::time::Duration;

use chrono::{DateTime, DurationRound, TimeDelta, Timelike, Utc};
use cronjob_controller::clock::Clock;
use futures::future::join_all;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::world::{Difference, World};

pub(super) const EVERY_MINUTE: &str = "* * * * *";
pub(super) const LEAP_DAY: &str = "0 0 29 2 *";

/// The minutes with actions, counted from the one in which the CronJobs are created.
const MINUTES: std::ops::RangeInclusive<i64> = 1..=4;
/// When a CronJob is acted on, in milliseconds of a minute. Two writes in quick succession, or one at the full minute,
/// would make the built-in controller's own writes conflict.
const SLOTS_MS: [std::ops::Range<i64>; 2] = [10_000..20_000, 32_000..42_000];
/// How long the controllers get to bring the twins to the same state.
const PATIENCE: Duration = Duration::from_secs(8);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// The Jobs keep running.
    Hang,
    /// This and the next two apply to the oldest unfinished Job.
    Succeed,
    Fail,
    DeleteJob,
    ToggleSuspend,
    /// From [`EVERY_MINUTE`] to [`LEAP_DAY`], or back.
    ToggleSchedule,
    CreateJobByHand,
}

/// A CronJob that exists in both worlds.
#[derive(Debug)]
pub(super) struct Pair {
    pub(super) name: String,
    pub(super) policy: &'static str,
    pub(super) ttl_s: Option<u32>,
    /// Each with its time after the start.
    actions: Vec<(TimeDelta, Action)>,
}

/// `count` pairs. A suspension or an edit is undone in the next minute, when a run is due.
pub(super) fn draw(seed: u64, count: usize, policies: &[&'static str], choices: &[Action]) -> Vec<Pair> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut pairs = Vec::new();
    for index in 0..count {
        let mut actions = Vec::new();
        let mut to_undo = None;
        for minute in MINUTES {
            let mut undo_now = to_undo.take();
            for slot in SLOTS_MS {
                let at = TimeDelta::minutes(minute) + TimeDelta::milliseconds(random.random_range(slot));
                if let Some(action) = undo_now.take() {
                    actions.push((at, action));
                    continue;
                }
                let mut action = *choices.choose(&mut random).unwrap();
                if matches!(action, Action::ToggleSuspend | Action::ToggleSchedule) {
                    match to_undo {
                        None => to_undo = Some(action),
                        Some(_) => action = Action::Hang,
                    }
                }
                actions.push((at, action));
            }
        }
        let (policy, ttl_s) = (policies[index % policies.len()], random.random_bool(0.3).then_some(0));
        pairs.push(Pair { name: format!("pair-{index:02}"), policy, ttl_s, actions });
    }
    pairs
}

/// Waits until enough of a minute is left to create the CronJobs, and returns the start of that minute.
pub(super) async fn start() -> DateTime<Utc> {
    let clock = Clock::system();
    while !(1..=35).contains(&clock.wall().second()) {
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    clock.wall().duration_trunc(TimeDelta::minutes(1)).unwrap()
}

pub(super) async fn wait_until(at: DateTime<Utc>) {
    tokio::time::sleep((at - Clock::system().wall()).to_std().unwrap_or_default()).await;
}

/// A pair whose twins differ.
pub(super) struct Mismatch {
    pub(super) difference: Difference,
    pub(super) description: String,
}

pub(super) fn describe(mismatches: &[Mismatch]) -> String {
    Vec::from_iter(mismatches.iter().map(|mismatch| mismatch.description.as_str())).join("\n")
}

/// Plays all pairs at once, and returns those that differ. The first world is the control.
pub(super) async fn play(pairs: &[Pair], worlds: &[World; 2], start: DateTime<Utc>) -> Vec<Mismatch> {
    let results = join_all(pairs.iter().map(|pair| play_pair(pair, worlds, start))).await;
    results.into_iter().flatten().collect()
}

/// Stops at the first difference. After a late control it goes on, so that this hides no other difference.
async fn play_pair(pair: &Pair, worlds: &[World; 2], start: DateTime<Utc>) -> Option<Mismatch> {
    let end = (TimeDelta::minutes(MINUTES.end() + 1) + TimeDelta::seconds(10), Action::Hang);
    let mut done = Vec::new();
    let mut late_control = None;
    for (after, action) in pair.actions.iter().copied().chain([end]) {
        wait_until(start + after).await;
        if let Err((difference, facts)) = agree(&pair.name, worlds).await {
            let Pair { name, policy, ttl_s, .. } = pair;
            let description = format!("{name} ({policy}, TTL {ttl_s:?}) after {}:\n{facts}", done.join(", "));
            let mismatch = Mismatch { difference, description };
            match difference {
                Difference::LateControl => late_control = Some(mismatch),
                Difference::Other => return Some(mismatch),
            }
        }
        join_all(worlds.iter().map(|world| world.act(&pair.name, action))).await;
        done.push(format!("{} {action:?}", (start + after).format("%M:%S")));
    }
    late_control
}

/// Waits until the twins agree. The error has their difference, and the facts of both.
async fn agree(name: &str, [control, other]: &[World; 2]) -> Result<(), (Difference, String)> {
    let clock = Clock::system();
    let until = clock.mono() + PATIENCE;
    loop {
        let (first, second) = (control.facts(name), other.facts(name));
        let Some(difference) = second.difference_from(&first) else { return Ok(()) };
        // Waiting changes no Job's creation time, and would delay the pair's next action.
        if difference == Difference::LateControl || clock.mono() > until {
            return Err((difference, format!("  {}: {first:?}\n  {}: {second:?}", control.namespace, other.namespace)));
        }
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
}
