//! The rows in which a CronJob with `missed-runs: all` has lost several times. The user takes one step of the advice at
//! a time, and asks again after each.

use std::collections::BTreeMap;

use super::cluster::{Cluster, Fault, Work, at};
use super::rows::{MissedRuns, Mode, Next, Origin, Pause, Policy, Problem, Row};
use super::user::User;
use super::{cronjob, play_all};

/// No row needs more commands.
const MOST_STEPS: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Loss {
    ThreeFailures,
    FailuresAroundSuccess,
    /// The user has already backfilled the middle of a missed range.
    PartlyDoneRange,
    RangeLongerThanHistory,
    /// Of three failed times, a backfill is running the first, and has yet to start the second under `Forbid`.
    RunningBackfill,
    /// Six times have failed, and so has their backfill, which pushes some of them out of the history.
    FailedBackfill,
}

#[derive(Clone, Copy, Debug)]
struct PeriodRow {
    loss: Loss,
    policy: Policy,
    /// Whether the user names the last time with `--at`, as its alert does.
    follows_alert: bool,
    /// Whether the user lets the Jobs end before they ask again.
    waits: bool,
}

impl Loss {
    /// The scheduled minutes after 08:00.
    fn minutes(self) -> Vec<u32> {
        match self {
            Self::ThreeFailures | Self::FailuresAroundSuccess | Self::RunningBackfill => vec![0, 2, 4],
            Self::PartlyDoneRange => vec![0, 2, 4, 6, 8],
            Self::FailedBackfill => Vec::from_iter(0..6),
            Self::RangeLongerThanHistory => Vec::from_iter(0..15),
        }
    }

    fn problem(self) -> Problem {
        match self {
            Self::PartlyDoneRange | Self::RangeLongerThanHistory => Problem::Missed,
            _ => Problem::Failed,
        }
    }
}

fn time(minute: u32) -> String {
    format!("08:{minute:02}:00")
}

fn timestamp(minute: u32) -> String {
    at(&time(minute)).format("%FT%TZ").to_string()
}

fn backfill(from_minute: u32, to_minute: u32) -> String {
    format!("backfill task --from {} --to {}", timestamp(from_minute), timestamp(to_minute))
}

#[test]
#[ignore = "slow"]
fn with_missed_runs_all_following_the_advice_runs_each_lost_time_once() {
    use Loss::*;
    let mut rows = Vec::new();
    for loss in
        [ThreeFailures, FailuresAroundSuccess, PartlyDoneRange, RangeLongerThanHistory, RunningBackfill, FailedBackfill]
    {
        for policy in [Policy::Allow, Policy::Forbid] {
            for (follows_alert, waits) in [(false, false), (false, true), (true, false), (true, true)] {
                rows.push(PeriodRow { loss, policy, follows_alert, waits });
            }
        }
    }
    play_all(rows, play);
}

async fn play(row: PeriodRow) -> Result<(), String> {
    let mut cronjob = cronjob(Row {
        problem: row.loss.problem(),
        origin: Origin::Scheduled,
        policy: row.policy,
        mode: Mode::Adopted,
        missed_runs: MissedRuns::All,
        pause: Pause::None,
        next: Next::Later,
    });
    let minutes = Vec::from_iter(row.loss.minutes().iter().map(u32::to_string));
    cronjob["spec"]["schedule"] = format!("{},50 * * * *", minutes.join(",")).into();
    let mut user = User::new(Cluster::start(Mode::Adopted, MissedRuns::All, cronjob).await);
    let result = match lose_times(row.loss, &mut user).await {
        Ok(()) => repair(row, &mut user).await,
        Err(error) => Err(format!("the problem could not be caused: {error}")),
    };
    user.end(result).await
}

async fn lose_times(loss: Loss, user: &mut User) -> Result<(), String> {
    user.cluster.pass_until("07:59:30").await;
    if loss.problem() == Problem::Missed {
        user.cluster.stop_scheduling().await;
        user.cluster.pass_until("08:17:00").await;
        user.cluster.start_scheduling();
        user.cluster.pass(30).await;
    } else {
        user.cluster.set_fault(Fault::Exits).await;
        if loss == Loss::FailuresAroundSuccess {
            user.cluster.pass_until("08:01:30").await;
            user.cluster.set_fault(Fault::None).await;
            user.cluster.pass_until("08:03:30").await;
            user.cluster.set_fault(Fault::Exits).await;
        }
        user.cluster.pass_until("08:05:30").await;
        if loss == Loss::FailedBackfill {
            user.run(&backfill(0, 5)).await?;
            user.cluster.pass_until_idle().await;
        }
        user.cluster.set_fault(Fault::None).await;
    }

    if loss == Loss::PartlyDoneRange {
        user.run(&backfill(2, 4)).await?;
        user.cluster.pass_until_idle().await;
    } else if loss == Loss::RunningBackfill {
        user.run(&backfill(0, 2)).await?;
        user.cluster.pass(5).await;
    }
    Ok(())
}

async fn repair(row: PeriodRow, user: &mut User) -> Result<(), String> {
    let minutes = row.loss.minutes();
    let flags =
        if row.follows_alert { format!(" --at {}", timestamp(*minutes.last().unwrap())) } else { String::new() };
    if !row.follows_alert {
        user.run("trigger --failed --yes").await?;
    }
    for _ in 0..MOST_STEPS {
        user.follow_first_backfill(&flags).await?;
        if row.waits {
            user.cluster.pass_until_idle().await;
        }
    }
    user.cluster.pass_until_idle().await;
    // A colleague who finds the alert later must not start anything.
    let explanation = user.follow_advice(&flags).await?;
    user.finish().await?;

    let expected = BTreeMap::from_iter(minutes.iter().map(|minute| (Work::Period(at(&time(*minute))), 1)));
    let succeeded = user.cluster.successes();
    if succeeded != expected {
        return Err(format!("{succeeded:?} succeeded instead of {expected:?}"));
    }
    // A failure that returns after a success flaps, and only further scheduled runs end that.
    let summary = &explanation["cronJob"];
    let has_expected_health = match row.loss {
        Loss::FailuresAroundSuccess => summary["message"].to_string().contains("It flaps"),
        _ => summary["health"] == "Healthy",
    };
    if !has_expected_health {
        return Err(format!("it ends {}: {}", summary["health"], summary["message"]));
    }
    Ok(())
}
