//! Tests the advice of `explain` by following it. Each row of the table brings a CronJob on the sandbox into a state
//! with a problem, does what the advice says, and counts which work has succeeded how often.
//!
//! `CRONJOB_ADVICE_BINARY` names another build whose commands to test. `CRONJOB_ADVICE_ROWS` selects the rows whose
//! description has all of its words. The rows of `periods` are a test of their own, and the other modules have
//! single stories.

mod chain;
mod cluster;
mod outage;
mod outstanding;
mod overtaken;
mod pauses;
mod periods;
mod pipelines;
mod rows;
mod states;
mod user;
mod variables;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Mutex;

use serde_json::{Value, json};

use self::cluster::{BACKFILLED, Cluster, Fault, Work, at};
use self::rows::{MissedRuns, Mode, Next, Origin, Pause, Policy, Problem, Row};
use self::user::User;

/// The rows spend most of their time waiting for a command.
const THREADS: usize = 8;

#[test]
#[ignore = "slow"]
fn following_the_advice_does_each_piece_of_work_once_and_ends_healthy() {
    play_all(Row::all(), play);
}

fn play_all<R: Copy + Debug + Send>(mut rows: Vec<R>, play: impl AsyncFn(R) -> Result<(), String> + Sync) {
    let words = std::env::var("CRONJOB_ADVICE_ROWS").unwrap_or_default();
    rows.retain(|row| words.split_whitespace().all(|word| format!("{row:?}").contains(word)));
    let count = rows.len();
    assert!(count > 0, "no row has the words {words:?}");

    let (rows, failures) = (Mutex::new(rows), Mutex::new(Vec::new()));
    let next_row = || rows.lock().unwrap().pop();
    std::thread::scope(|scope| {
        for _ in 0..THREADS {
            scope.spawn(|| {
                while let Some(row) = next_row() {
                    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build();
                    if let Err(failure) = runtime.unwrap().block_on(play(row)) {
                        failures.lock().unwrap().push(format!("{row:?}: {failure}"));
                    }
                }
            });
        }
    });
    let mut failures = failures.into_inner().unwrap();
    failures.sort();
    println!("{count} rows");
    assert!(failures.is_empty(), "{}\n{} of {count} rows failed", failures.join("\n"), failures.len());
}

/// Returns what went wrong, with all that the user has read and done.
async fn play(row: Row) -> Result<(), String> {
    let mut user = User::new(Cluster::start(row.mode, row.missed_runs, cronjob(row)).await);
    let result = match cause_problem(row, &mut user).await {
        Ok(questions) => repair(row, &mut user, &questions).await,
        Err(error) => Err(format!("the problem could not be caused: {error}")),
    };
    user.end(result).await
}

/// It succeeds at 07:50, and has its problem at 08:00. The next run is due at 08:10, and the one after it at 08:20.
fn cronjob(row: Row) -> Value {
    let schedule = if row.origin == Origin::Scheduled { "0,10,20,50 * * * *" } else { "10,20,50 * * * *" };
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "work", "image": "busybox"}]});
    let mut cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "task"}, "spec": {
        "schedule": schedule, "timeZone": "Etc/UTC", "concurrencyPolicy": format!("{:?}", row.policy),
        "jobTemplate": {"spec": {"backoffLimit": 0, "template": {"spec": pod}}},
    }});
    let has_deadline = row.problem == Problem::Missed || row.next == Next::PastDeadline;
    if row.mode == Mode::Adopted {
        cronjob["metadata"]["labels"] = json!({"cronjob-controller.dev/managed": "true"});
        cronjob["spec"]["startingDeadlineSeconds"] = 0.into();
        if has_deadline {
            cronjob["metadata"]["annotations"] = json!({"cronjob-controller.dev/starting-deadline-seconds": "120"});
        }
    } else if has_deadline {
        cronjob["spec"]["startingDeadlineSeconds"] = 120.into();
    }
    if row.missed_runs == MissedRuns::All {
        cronjob["metadata"]["annotations"]["cronjob-controller.dev/missed-runs"] = "all".into();
    }
    cronjob
}

/// Lets time pass until the user looks at the problem. Returns the flags of each `explain` that they then run.
async fn cause_problem(row: Row, user: &mut User) -> Result<Vec<String>, String> {
    user.cluster.pass_until("07:59:30").await;
    match row.problem {
        Problem::Failed => user.cluster.set_fault(Fault::Exits).await,
        Problem::Stuck => user.cluster.set_fault(Fault::CannotStart).await,
        Problem::Missed => user.cluster.stop_scheduling().await,
    }
    user.cluster.pass_until("08:00:05").await;
    let [first, middle, last] = BACKFILLED.map(|time| at(time).format("%FT%TZ").to_string());
    let time = match row.origin {
        Origin::Scheduled => at("08:00:00").format("%FT%TZ").to_string(),
        Origin::Triggered => {
            user.request("trigger task --env MODE=trial".to_owned()).await?;
            user.cluster.newest_job_creation()
        }
        Origin::Backfilled => {
            user.request(format!("backfill task --from {first} --to {last} --env MODE=trial")).await?;
            if row.problem == Problem::Failed { middle } else { first }
        }
    };
    if row.problem == Problem::Missed {
        user.cluster.pass_until("08:02:30").await;
        user.cluster.start_scheduling();
    }
    user.cluster.pass_until("08:04:00").await;

    match row.next {
        Next::Later | Next::Due | Next::PastDeadline => {}
        Next::Active => {
            user.cluster.set_fault(Fault::None).await;
            user.cluster.pass_until("08:10:10").await;
        }
        Next::Stuck => user.cluster.pass_until("08:11:30").await,
    }
    match row.pause {
        Pause::None => {}
        Pause::Suspended => user.cluster.patch(json!({"spec": {"suspend": true}})).await,
        Pause::Until => user.run("pause task --until 2h").await.map(drop)?,
    }
    match row.next {
        Next::Later | Next::Active | Next::Stuck => user.cluster.pass(5).await,
        Next::Due => user.cluster.pass_until("08:10:30").await,
        Next::PastDeadline => user.cluster.pass_until("08:13:30").await,
    }

    // The alert of a stuck Job has no `--at`, and that of a failed or missed run has.
    let about_run = format!(" --at {time}");
    let has_own_work = row.origin != Origin::Scheduled || row.missed_runs == MissedRuns::All;
    let may_be_replaced = row.policy == Policy::Replace && has_own_work;
    Ok(match (row.problem, row.origin) {
        (Problem::Stuck, _) if !may_be_replaced => vec![String::new()],
        (Problem::Stuck, _) | (Problem::Failed, Origin::Scheduled) => vec![String::new(), about_run],
        _ => vec![about_run],
    })
}

async fn repair(row: Row, user: &mut User, questions: &[String]) -> Result<(), String> {
    for flags in questions {
        user.follow_advice(flags).await?;
    }
    user.finish().await?;
    // A time that the suspension has missed is outstanding only once `resume` has run, which warns of it.
    if row.missed_runs == MissedRuns::All && row.pause == Pause::Suspended && row.next == Next::PastDeadline {
        user.follow_advice("").await?;
        user.finish().await?;
    }
    // A colleague who finds the alert later must not start anything.
    let explanation = user.follow_advice(questions.last().unwrap()).await?;
    user.finish().await?;

    let (succeeded, expected) = (user.cluster.successes(), expected_successes(row));
    if succeeded != expected {
        return Err(format!("{succeeded:?} succeeded instead of {expected:?}"));
    }
    if user.cluster.now() >= at("08:20:00") {
        return Err("only a further scheduled run has repaired it".to_owned());
    }
    let summary = &explanation["cronJob"];
    if summary["health"] != "Healthy" || summary["active"] != 0 {
        return Err(format!("it ends {} with {} active: {}", summary["health"], summary["active"], summary["message"]));
    }
    user.raise_deadline_if_advised(row.mode).await
}

fn expected_successes(row: Row) -> BTreeMap<Work, usize> {
    let mut expected = BTreeMap::new();
    let has_next_run = match row.next {
        Next::Later | Next::PastDeadline => false,
        Next::Due => row.pause != Pause::Until,
        Next::Active | Next::Stuck => true,
    };
    if row.missed_runs == MissedRuns::All {
        expected.insert(Work::Period(at("08:00:00")), 1);
        // A run that `pause --until` has skipped is not wanted.
        let was_next_run_missed = row.next == Next::PastDeadline && row.pause != Pause::Until;
        if has_next_run || was_next_run_missed {
            expected.insert(Work::Period(at("08:10:00")), 1);
        }
        return expected;
    }
    // One run does the scheduled work, whether it is the next one or a triggered one.
    if row.origin == Origin::Scheduled || has_next_run {
        expected.insert(Work::Scheduled, 1);
    }
    match row.origin {
        Origin::Scheduled => {}
        Origin::Triggered => _ = expected.insert(Work::Trial, 1),
        Origin::Backfilled => expected.extend(BACKFILLED.map(|time| (Work::Backfill(at(time)), 1))),
    }
    expected
}
