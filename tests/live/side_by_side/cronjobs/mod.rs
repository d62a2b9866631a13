//! The CronJob controllers: the same CronJobs and the same edits. Nothing runs Jobs, the script ends them.
//!
//! Compared are the Jobs that came, went and are left, the events and the status of each CronJob, without uids and versions and
//! with minutes counted from the start. Takes some five minutes, for the schedules are real.

mod cases;
mod edits;
mod facts;
mod stage;

use std::time::Duration;

use chrono::{DurationRound, TimeDelta, Timelike};
use cronjob_controller::clock::Clock;

use crate::side_by_side::plane::{Compared, Plane};
use crate::side_by_side::verdict::Verdict;
use stage::Stage;

/// The cases that the built-in controller of 1.34 decides differently.
const CHANGED_SINCE_1_34: [&str; 3] = ["namesake", "taken-name", "early"];
const COMPARED: Compared = Compared { theirs: "cronjob-controller", ours: &["--cronjob-controller=all"] };
/// When the script ends, in seconds from the start of its first minute: in the middle of the fifth.
const END_S: u64 = 275;
/// The script begins in this part of a minute.
const BEGIN_S: std::ops::RangeInclusive<u32> = 5..=12;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn differences_to_the_real_controller_are_those_of_the_rules() {
    let [theirs, ours] = Plane::pair(&COMPARED).await;
    let cases = theirs.comparable(cases::all(), &CHANGED_SINCE_1_34).await;
    let clock = Clock::system();
    while !BEGIN_S.contains(&clock.wall().second()) {
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    let start = clock.wall().duration_trunc(TimeDelta::minutes(1)).unwrap();
    let (theirs, ours) = (Stage::begin(theirs, start), Stage::begin(ours, start));
    for (at_s, case, edit) in cases::timeline(&cases) {
        wait_until(&clock, start, at_s).await;
        tokio::join!(theirs.apply(case, edit), ours.apply(case, edit));
    }
    wait_until(&clock, start, END_S).await;
    let mut verdict = Verdict::new(facts::overlooks_own_deletion);
    for case in &cases {
        let (theirs, ours) = tokio::join!(theirs.record(case.name), ours.record(case.name));
        verdict.judge(case, &theirs, &ours);
    }
    verdict.conclude(&ours.plane);
}

async fn wait_until(clock: &Clock, start: chrono::DateTime<chrono::Utc>, at_s: u64) {
    let at = start + TimeDelta::seconds(i64::try_from(at_s).unwrap());
    if let Ok(left) = (at - clock.wall()).to_std() {
        tokio::time::sleep(left).await;
    }
}
