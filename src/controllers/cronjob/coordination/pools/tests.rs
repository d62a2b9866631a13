//! Tests of how a pool grants its slots. All CronJobs here are members of the pool `db`.

use std::time::Duration;

use super::*;
use crate::clock::Clock;
use crate::model::WallTime;

fn id(name: impl ToString) -> Id {
    Id::new(Flavor::Kubernetes, &ObjectKey::new("ns", name.to_string()))
}

fn db() -> ObjectKey {
    id("db").key
}

fn declare(pools: &mut Pools, member: impl ToString, limit: u32) {
    pools.set_member(&id(member), Some(&Pool { name: "db".into(), limit }));
}

fn since(second: i64) -> QueuePosition {
    QueuePosition::Since(WallTime::from_timestamp(second, 0).unwrap())
}

fn set_running(pools: &mut Pools, job: &str, is_running: bool) {
    pools.update(&id(job), Some(db()), |evidence| evidence.is_cached = is_running);
}

/// Takes the CronJobs that were granted a slot since the last call.
fn take_granted(pools: &mut Pools) -> Vec<Id> {
    std::mem::take(&mut pools.granted)
}

#[test]
fn a_free_slot_is_granted_only_to_the_first_waiter() {
    let mut pools = Pools::default();
    set_running(&mut pools, "holder", true);
    for member in 0..2000 {
        declare(&mut pools, member, 1);
        pools.join_queue(&id(member), since(2000 - member));
    }
    pools.open();
    assert_eq!(take_granted(&mut pools), []);
    set_running(&mut pools, "holder", false);
    assert_eq!(take_granted(&mut pools), [id(1999)]);
    pools.join_queue(&id(7), QueuePosition::Inherited);
    pools.join_queue(&id(7), since(5000));
    pools.leave_queue(&id(1999));
    assert_eq!(take_granted(&mut pools), [id(7)]);
    pools.set_member(&id(7), None);
    assert_eq!(take_granted(&mut pools), [id(1998)]);
}

#[tokio::test(start_paused = true)]
async fn the_smallest_limit_applies_also_to_a_slot_that_was_granted() {
    let (mut pools, now) = (Pools::default(), Clock::system().mono());
    let request_slot = |pools: &mut Pools| pools.request_slot(&id("a"), &db(), &id("a-1"), since(0), now);
    declare(&mut pools, "a", 2);
    set_running(&mut pools, "holder", true);
    assert!(request_slot(&mut pools).is_err(), "not all holders are known yet");
    pools.open();
    assert_eq!((take_granted(&mut pools), request_slot(&mut pools)), (vec![id("a")], Ok(())));
    declare(&mut pools, "b", 1);
    assert_eq!(request_slot(&mut pools), Err(PoolFull { holder: Some("holder".into()) }));
    declare(&mut pools, "b", 3);
    assert_eq!((take_granted(&mut pools), pools.strictest(&id("b"))), (vec![id("a")], Some((2, "a".into()))));
    ["a", "b"].into_iter().for_each(|member| _ = pools.set_member(&id(member), None));
    set_running(&mut pools, "holder", false);
    assert!(pools.is_unused() && pools.members.is_empty() && pools.holders.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_create_with_an_unknown_result_is_retried_in_its_slot_for_a_limited_time() {
    let (mut pools, now) = (Pools::default(), Clock::system().mono());
    let later = now + Duration::from_secs(60);
    ["a", "b"].into_iter().for_each(|member| declare(&mut pools, member, 1));
    pools.open();
    let unseen = Unseen { identity: None, check_at: later, retry_until: later };
    pools.update(&id("a-1"), Some(db()), |evidence| evidence.unseen = Some(unseen));
    let mut request_slot = |member, job, now| pools.request_slot(&id(member), &db(), &id(job), since(0), now).is_ok();
    assert!(request_slot("a", "a-1", later), "no other CronJob waits");
    assert_eq!(
        [request_slot("b", "b-1", now), request_slot("a", "a-1", now), request_slot("a", "a-1", later)],
        [false, true, false]
    );
    pools.close();
    assert_eq!(pools.holders.len() + pools.pools[&db()].queue.len(), 0);
}
