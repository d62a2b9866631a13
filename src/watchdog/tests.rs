//! The watchdog on paused time, against a Lease that is a function of the seconds since the start.

use super::*;
use crate::client::HAND_BACK_SUFFIX;

type Read = Result<Option<LeaseState>, ApiFailure>;

fn at(second: i64) -> WallTime {
    "2026-03-01T08:20:00Z".parse::<WallTime>().unwrap() + TimeDelta::seconds(second)
}

fn lease(holder: &str, acquired: i64, renewed: i64) -> LeaseState {
    LeaseState {
        holder: holder.to_owned(),
        acquired: at(acquired),
        renewed: at(renewed),
        duration: TimeDelta::seconds(15),
    }
}

fn held(holder: &str, acquired: i64, renewed: i64) -> Read {
    Ok(Some(lease(holder, acquired, renewed)))
}

/// The result in one word, and after how many seconds it came.
async fn run(read: impl Fn(i64) -> Read) -> (String, i64) {
    let clock = Clock::starting_at(at(0));
    let elapsed = || (clock.wall() - at(0)).num_seconds();
    let result = match watch(&clock, async || read(elapsed())).await {
        Ok(Finding::Leader(holder)) => holder,
        Ok(Finding::Down(_)) => "down".to_owned(),
        Err(_) => "error".to_owned(),
    };
    (result, elapsed())
}

#[tokio::test(start_paused = true)]
async fn a_steady_leader_ends_the_run_at_its_first_renewal() {
    assert_eq!(run(|now| held("a", -3600, now)).await, ("a".into(), 3));
}

#[tokio::test(start_paused = true)]
async fn a_lease_that_no_controller_renews_raises_the_alarm_after_three_minutes() {
    let down = ("down".to_owned(), 180);
    assert_eq!(run(|_| held("a", -3600, -1)).await, down);
    assert_eq!(run(|_| held("", -1, -1)).await, down);
    assert_eq!(run(|_| Ok(None)).await, down);
    assert_eq!(run(|now| held(&format!("laptop{HAND_BACK_SUFFIX}"), -3600, now)).await, down);
}

#[tokio::test(start_paused = true)]
async fn a_crash_loop_raises_the_alarm_although_the_lease_is_always_fresh() {
    let crashing = |now: i64| held(&format!("process-{}", now / 50), now / 50 * 50, now);
    assert_eq!(run(crashing).await, ("down".into(), 201));
}

#[tokio::test(start_paused = true)]
async fn a_new_holder_may_complete_its_minute() {
    let late = |now| if now < 177 { held("a", -3600, -1) } else { held("b", 177, now) };
    assert_eq!(run(late).await, ("b".into(), 237));
    let dies_at_once = |now| if now < 177 { held("a", -3600, -1) } else { held("b", 177, 177) };
    assert_eq!(run(dies_at_once).await, ("down".into(), 249));
}

#[tokio::test(start_paused = true)]
async fn an_outage_of_the_api_server_restarts_the_count() {
    let outage = |now| match now {
        ..170 => held("a", -3600, -600),
        170..200 => Err(ApiFailure::no_answer()),
        200..300 => held("a", -3600, -600),
        _ => held("a", -3600, now),
    };
    assert_eq!(run(outage).await, ("a".into(), 300));
    assert_eq!(run(|_| Err(ApiFailure::no_answer())).await, ("error".into(), 480));
}

#[test]
fn chat_gets_the_alarm_for_ten_minutes_and_then_hourly() {
    let (key, lease) = (ObjectKey::new("system", "lease"), lease("a", -3600, -10));
    let notice = |start| alarm(&key, Some(&lease), at(start), at(start + 180));
    let for_chat: Vec<i64> = (0..36).map(|run| run * 5).filter(|minute| !notice(minute * 60).is_repetition).collect();
    assert_eq!(for_chat, [0, 5, 40, 100, 160]);
    assert!(notice(0).description.ends_with("The Lease system/lease was last renewed at 2026-03-01T08:19:50Z."));
}
