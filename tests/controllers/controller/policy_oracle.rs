//! Seeded combinations of policies agree with a brute-force oracle, across clock changes and an outage.

#[path = "../../support/policy_case.rs"]
mod policy_case;

use chrono::TimeDelta;
use chrono_tz::Tz;
use http::Method;
use serde_json::json;

use self::policy_case::{PolicyCase, Slot, Time};
use crate::controller::apis::APIS;
use crate::controller::world::{World, at};

const CASES_EACH: u64 = 20;
const PERIODS: [(&str, Tz); 7] = [
    ("2026-03-07T20:00:30Z", Tz::America__New_York),
    ("2026-10-31T10:00:30Z", Tz::America__New_York),
    ("2026-03-28T08:00:30Z", Tz::Europe__Berlin),
    ("2026-10-24T20:00:30Z", Tz::Europe__Berlin),
    ("2026-04-04T10:00:30Z", Tz::Australia__Lord_Howe),
    ("2026-10-03T10:00:30Z", Tz::Australia__Lord_Howe),
    ("2026-12-31T05:00:30Z", Tz::UTC),
];

/// The scheduled times that start, and when, if the controller is stopped from `down` to `up`.
fn expected(case: &PolicyCase, slots: &[Slot], [down, up, end]: [Time; 3]) -> Vec<(Time, Time)> {
    let mut ticks: Vec<Time> = slots.iter().map(|slot| slot.start).filter(|at| !(down..up).contains(at)).collect();
    ticks.push(up);
    ticks.sort();
    let mut runs: Vec<(Time, Time)> = Vec::new();
    for now in ticks.into_iter().filter(|now| *now < end) {
        let last = runs.last().map(|run| run.0);
        let mut pending: Vec<_> =
            slots.iter().filter(|slot| Some(slot.scheduled) > last && slot.start <= now).collect();
        let Some(newest) = pending.last() else { continue };
        let [_, _, not_after] = case.bounds;
        let finishes_backlog = case.missed_runs == "all" && not_after.is_some_and(|end| newest.scheduled > end);
        if !newest.is_allowed && !finishes_backlog {
            continue;
        }
        let count = match case.missed_runs {
            "all" => case.limit,
            "skip" => usize::from(now - newest.start < TimeDelta::minutes(1)),
            _ => 1,
        };
        pending.retain(|slot| slot.is_allowed);
        runs.extend(pending[pending.len().saturating_sub(count)..].iter().map(|slot| (slot.scheduled, now)));
    }
    runs
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn combinations_of_policies_start_exactly_the_runs_of_the_oracle() {
    for (period, (start, zone)) in (0..).zip(PERIODS) {
        let mut world = World::tidied_every(start, std::time::Duration::from_secs(3600));
        let mut cases = Vec::new();
        for seed in period * CASES_EACH..(period + 1) * CASES_EACH {
            let case = PolicyCase::draw(seed, at(start), zone);
            let mut cronjob = APIS[seed as usize % 2].cronjob("", "1s", json!({}));
            cronjob["metadata"]["name"] = json!(format!("s{seed}"));
            world
                .request(Method::POST, "/api/v1/namespaces/default/configmaps", &case.apply(&mut cronjob))
                .await
                .unwrap();
            world.create(&cronjob).await;
            cases.push((format!("s{seed}"), case));
        }
        let times = [14, 19, 40].map(|hours| at(start) + TimeDelta::hours(hours));
        world.start();
        world.pass_until(&times[0].to_rfc3339()).await;
        world.kill().await;
        world.pass_until(&times[1].to_rfc3339()).await;
        world.start();
        world.pass_until(&times[2].to_rfc3339()).await;
        for (name, case) in cases {
            let expected = expected(&case, &case.slots(&format!("default/{name}"), at(start), times[2]), times);
            let created: Vec<_> =
                world.said(&name).into_iter().filter(|said| said.reason == "SuccessfulCreate").collect();
            let jobs: Vec<_> = created.iter().map(|said| said.message.split(' ').nth(2).unwrap()).collect();
            let names: Vec<_> = expected.iter().map(|run| format!("{name}-{}", run.0.timestamp() / 60)).collect();
            assert_eq!(jobs, names, "{case:?}");
            for (said, (_, start)) in created.iter().zip(expected) {
                assert!((0..500).contains(&(said.at - start).num_milliseconds()), "{said:?}, not {start}: {case:?}");
            }
        }
        world.end().await;
    }
}
