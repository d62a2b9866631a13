//! Tests of the order in which `Lanes` grants slots, of the reserved slots, and of cancellation.

use std::future::Future;
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use chrono::TimeZone;

use super::*;
use crate::clock::Clock;
use crate::cluster::limit::Concurrency;

const A_SECOND: Latency = Latency::Other(Duration::from_secs(1));

fn lanes(limit: usize) -> Arc<Lanes> {
    Lanes::new(Limit::fixed(limit), LaneMetrics::default())
}

fn ticket(lane: Lane, tenant: &str) -> Ticket<'static> {
    Ticket::new("test", tenant.into(), lane)
}

fn due(lane: Lane, second: i64) -> Ticket<'static> {
    Ticket { class: Class::Start(chrono::Utc.timestamp_opt(second, 0).unwrap()), ..ticket(lane, "ns") }
}

/// Polls once with a waker that does nothing.
pub(super) fn poll<F: Future + Unpin>(future: &mut F) -> Option<F::Output> {
    match std::pin::Pin::new(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => Some(output),
        Poll::Pending => None,
    }
}

/// Asserts the numbers of requests in flight and waiting, that the queue of tenants is consistent, and that no request
/// waits while a slot is free for it.
fn check(lanes: &Lanes, in_flight: usize, waiting: usize) {
    let state = lanes.lock();
    let tenants = || state.tenants.values();
    assert!(!tenants().any(Tenant::is_idle), "an idle tenant remains");
    let shared: usize = state.shared.iter().sum();
    assert_eq!((shared + state.reserved, tenants().map(|tenant| tenant.in_flight).sum()), (in_flight, in_flight));
    assert_eq!(tenants().flat_map(|tenant| &tenant.waiting).map(BTreeMap::len).sum::<usize>(), waiting);
    assert_eq!(state.crowd.creating_tenants, tenants().filter(|tenant| tenant.creates > 0).count());
    let (mut queues, mut reserve_queue) = (ByShare::<BTreeMap<_, _>>::default(), BTreeMap::new());
    for (name, tenant) in &state.tenants {
        for (share, key) in tenant.queue_keys() {
            let head = Head { tenant: name.clone(), share, ration: tenant.ration_of(share) };
            reserve_queue.insert((tenant.outstanding, key), head.clone());
            queues[head.ration as usize].insert(key, head);
        }
    }
    assert_eq!((&state.queues, &state.reserve_queue), (&queues, &reserve_queue));
    let has_few = |(_, (_, in_flight, ..)): &(usize, QueueKey)| in_flight + state.reserved < state.limit.reserved();
    assert!(reserve_queue.is_empty() || shared >= state.limit.shared(), "a shared slot is idle");
    assert!(!reserve_queue.keys().any(has_few), "a reserved slot is idle");
}

/// Queues `waiters` in order behind a single occupied slot, and returns their indices in the order in which they get
/// it.
async fn order_of_service(waiters: &[Ticket<'_>]) -> Vec<usize> {
    let lanes = lanes(1);
    let holder = lanes.enter(&ticket(Lane::Event, "holder")).await;
    let mut waiting: Vec<_> = waiters.iter().map(|u| Some(Box::pin(lanes.enter(u)))).collect();
    for future in waiting.iter_mut().flatten() {
        assert!(poll(future).is_none());
    }
    drop(holder);
    let mut served = Vec::new();
    while served.len() < waiters.len() {
        for (i, waiter) in waiting.iter_mut().enumerate() {
            if let Some(slot) = waiter.as_mut().and_then(poll) {
                *waiter = None;
                served.push(i);
                drop(slot);
            }
        }
    }
    served
}

#[tokio::test]
async fn a_more_urgent_lane_goes_first_and_equals_go_in_order_of_arrival() {
    let lanes = [Lane::Event, Lane::Read, Lane::Create, Lane::Delete, Lane::Status, Lane::Create];
    let waiters: Vec<_> = lanes.iter().map(|lane| ticket(*lane, "ns")).collect();
    assert_eq!(order_of_service(&waiters).await, [2, 5, 4, 3, 1, 0]);
}

#[tokio::test]
async fn within_a_lane_the_earlier_scheduled_time_goes_first_and_none_goes_last() {
    let waiters = [ticket(Lane::Create, "ns"), due(Lane::Create, 60), due(Lane::Create, 0), due(Lane::Status, 0)];
    assert_eq!(order_of_service(&waiters).await, [2, 1, 0, 3]);
}

#[tokio::test]
async fn no_more_than_the_limit_are_in_flight() {
    let lanes = lanes(2);
    let first = lanes.enter(&ticket(Lane::Create, "a")).await;
    let _second = lanes.enter(&ticket(Lane::Create, "b")).await;
    let ticket = ticket(Lane::Create, "c");
    let mut third = pin!(lanes.enter(&ticket));
    assert!(poll(&mut third).is_none());
    drop(first);
    assert!(poll(&mut third).is_some());
}

/// Lanes with 16 slots, of which the namespace `burst` holds all 14 shared ones.
async fn during_a_burst() -> (Arc<Lanes>, Vec<Slot>) {
    let lanes = lanes(16);
    let mut slots = Vec::new();
    for _ in 0..14 {
        slots.push(lanes.enter(&ticket(Lane::Create, "burst")).await);
    }
    (lanes, slots)
}

#[tokio::test]
async fn an_eighth_is_reserved_for_tenants_with_few_in_flight_in_any_lane() {
    let (lanes, mut slots) = during_a_burst().await;
    let burst = [ticket(Lane::Create, "burst"), ticket(Lane::Status, "burst")];
    let mut waiting: Vec<_> = burst.iter().map(|ticket| Box::pin(lanes.enter(ticket))).collect();
    assert!(waiting.iter_mut().all(|waiter| poll(waiter).is_none()));
    for lane in [Lane::Create, Lane::Status, Lane::Delete, Lane::Read, Lane::Event] {
        // It arrives after the whole burst and its lane is no more urgent, yet it gets a slot at once.
        let lone = ticket(lane, "lone");
        let first = poll(&mut Box::pin(lanes.enter(&lone)));
        assert!(first.is_some(), "{lane:?}");
        assert!(poll(&mut Box::pin(lanes.enter(&lone))).is_none(), "the last one is for a tenant with none in flight");
    }
    assert!(waiting.iter_mut().all(|waiter| poll(waiter).is_none()));
    drop(slots.pop());
    assert!(poll(&mut waiting[0]).is_some());
}

#[tokio::test]
async fn the_namespace_with_fewer_in_flight_goes_before_one_with_an_earlier_scheduled_time() {
    let (lanes, mut slots) = during_a_burst().await;
    let [burst, few] = [("burst", 0), ("few", 60)]
        .map(|(tenant, second)| Ticket { namespace: tenant.into(), ..due(Lane::Create, second) });
    let _reserved = lanes.enter(&few).await;
    let (mut earlier, mut later) = (pin!(lanes.enter(&burst)), pin!(lanes.enter(&few)));
    assert!(poll(&mut earlier).is_none() && poll(&mut later).is_none());
    drop(slots.pop());
    assert!(poll(&mut earlier).is_none());
    assert!(poll(&mut later).is_some());
}

#[test]
fn during_a_burst_other_namespaces_get_several_reserved_slots_but_never_all() {
    let lanes = lanes(64);
    let enter_all = |tenant| -> Vec<Slot> {
        let ticket = ticket(Lane::Create, tenant);
        std::iter::from_fn(|| poll(&mut Box::pin(lanes.enter(&ticket)))).collect()
    };
    let (burst, second, third) = (enter_all("burst"), enter_all("second"), enter_all("third"));
    assert_eq!([burst.len(), second.len(), third.len()], [56, 4, 2]);
}

#[test]
fn status_writes_overtake_a_burst_of_creates_only_in_reserved_slots() {
    let lanes = lanes(16);
    let create = ticket(Lane::Create, "burst");
    let statuses: Vec<_> = (0..100).map(|number| ticket(Lane::Status, &format!("ns-{number}"))).collect();
    let _first_create = poll(&mut Box::pin(lanes.enter(&create)));
    let mut waiting: Vec<_> = statuses.iter().map(|status| Box::pin(lanes.enter(status))).collect();
    let mut sent = Vec::new();
    waiting.retain_mut(|status| poll(status).map(|slot| sent.push(slot)).is_none());
    assert_eq!(sent.len(), 15, "nothing more urgent waited");
    let mut next_create = Box::pin(lanes.enter(&create));
    assert!(poll(&mut next_create).is_none());
    // The last two hold reserved slots, which go to other status writes when they are released.
    for _response in 0..2 {
        drop(sent.pop());
        assert!(poll(&mut next_create).is_none());
    }
    drop(sent.pop());
    assert!(poll(&mut next_create).is_some(), "the create goes before 83 status writes");
}

#[tokio::test]
async fn a_reserved_slot_goes_to_the_most_urgent_lane() {
    let (lanes, _slots) = during_a_burst().await;
    let first = lanes.enter(&ticket(Lane::Read, "a")).await;
    let _second = lanes.enter(&ticket(Lane::Read, "b")).await;
    let (status, create) = (ticket(Lane::Status, "c"), ticket(Lane::Create, "d"));
    let (mut status, mut create) = (Box::pin(lanes.enter(&status)), Box::pin(lanes.enter(&create)));
    assert!(poll(&mut status).is_none() && poll(&mut create).is_none());
    drop(first);
    assert!(poll(&mut status).is_none(), "the create goes first");
    assert!(poll(&mut create).is_some());
}

#[tokio::test]
async fn a_reserved_slot_goes_first_to_the_namespace_with_the_fewest_outstanding_requests() {
    let (lanes, _slots) = during_a_burst().await;
    let first = lanes.enter(&ticket(Lane::Read, "a")).await;
    let _second = lanes.enter(&ticket(Lane::Read, "b")).await;
    let (busy, quiet) = (ticket(Lane::Create, "busy"), ticket(Lane::Status, "quiet"));
    let _outstanding = [&busy, &busy, &quiet].map(|ticket| lanes.add_outstanding(&ticket.namespace, false));
    let (mut busy, mut quiet) = (Box::pin(lanes.enter(&busy)), Box::pin(lanes.enter(&quiet)));
    assert!(poll(&mut busy).is_none() && poll(&mut quiet).is_none());
    drop(first);
    assert!(poll(&mut busy).is_none());
    assert!(poll(&mut quiet).is_some());
}

#[tokio::test]
async fn a_burst_above_a_lowered_limit_does_not_block_other_tenants() {
    let lanes = Lanes::new(Limit::new(Concurrency { start: 32, min: 16, max: 32 }), LaneMetrics::default());
    let mut burst = Vec::new();
    for _ in 0..28 {
        burst.push(lanes.enter(&ticket(Lane::Create, "burst")).await);
    }
    burst.swap_remove(0).finish(LoadSignal::Congested, A_SECOND);
    let lone = ["a", "b", "c"].map(|tenant| ticket(Lane::Status, tenant));
    let sent = lone.each_ref().map(|lone| poll(&mut Box::pin(lanes.enter(lone))));
    assert_eq!(sent.each_ref().map(Option::is_some), [true, true, false], "an eighth of 16 is reserved");
}

#[tokio::test]
async fn a_dropped_waiter_leaks_no_queue_entry_or_slot() {
    let lanes = lanes(1);
    let ticket = ticket(Lane::Create, "ns");
    let holder = lanes.enter(&ticket).await;
    let mut waiting = Box::pin(lanes.enter(&ticket));
    assert!(poll(&mut waiting).is_none());
    drop(waiting);
    let mut granted = Box::pin(lanes.enter(&ticket));
    assert!(poll(&mut granted).is_none());
    drop(holder);
    // The slot has been sent to the waiter, which is dropped before it receives it.
    drop(granted);
    check(&lanes, 0, 0);
    assert_eq!(lanes.metrics.in_flight(Lane::Create).get(), 0);
    assert_eq!(lanes.metrics.queued(Lane::Create).get(), 0);
}

#[tokio::test]
async fn congestion_in_one_epoch_lowers_the_limit_once_and_the_excess_drains() {
    let lanes = Lanes::new(Limit::new(Concurrency { start: 4, min: 1, max: 4 }), LaneMetrics::default());
    let mut slots = Vec::new();
    for tenant in ["a", "b", "c", "d"] {
        slots.push(lanes.enter(&ticket(Lane::Create, tenant)).await);
    }
    let ticket = ticket(Lane::Create, "e");
    let mut next = Box::pin(lanes.enter(&ticket));
    assert!(poll(&mut next).is_none());
    for slot in slots.drain(..2) {
        slot.finish(LoadSignal::Congested, A_SECOND);
    }
    assert_eq!(lanes.lock().limit.current(), 2);
    assert!(poll(&mut next).is_none(), "two of two are still in flight");
    slots.clear();
    assert!(poll(&mut next).is_some());
}

/// One operation of the property test.
#[derive(Clone, Debug)]
enum Op {
    Enter(u8, i64, u8),
    Cancel(usize),
    Finish(usize, LoadSignal),
}

fn any_op() -> impl proptest::strategy::Strategy<Value = Op> {
    use proptest::prelude::*;
    let signal = prop_oneof![Just(LoadSignal::Fine), Just(LoadSignal::Congested), Just(LoadSignal::Unknown)];
    prop_oneof![
        4 => (0..5_u8, 0..3_i64, 0..3_u8).prop_map(|(lane, due, tenant)| Op::Enter(lane, due, tenant)),
        1 => (0..64_usize).prop_map(Op::Cancel),
        3 => (0..64_usize, signal).prop_map(|(index, signal)| Op::Finish(index, signal)),
    ]
}

fn any_ticket(lane: u8, second: i64, tenant: u8) -> Ticket<'static> {
    let lanes = [Lane::Create, Lane::Status, Lane::Delete, Lane::Read, Lane::Event];
    Ticket { namespace: format!("t{tenant}").into(), ..due(lanes[usize::from(lane)], second) }
}

proptest::proptest! {
    #[test]
    fn no_slot_is_lost_or_idle_and_shared_slots_are_granted_by_lane(
        ops in proptest::collection::vec(any_op(), 1..200)
    ) {
        let lanes = Lanes::new(Limit::new(Concurrency { start: 8, min: 2, max: 16 }), LaneMetrics::default());
        let mut waiting = Vec::new();
        let mut held = Vec::new();
        for op in ops {
            match op {
                Op::Enter(lane, second, tenant) => {
                    let (lanes, ticket) = (lanes.clone(), any_ticket(lane, second, tenant));
                    waiting.push(Box::pin(async move {
                        let _outstanding = lanes.add_outstanding(&ticket.namespace, false);
                        lanes.enter_as(&ticket, Share::of(&ticket, &Clock::system())).await
                    }));
                }
                Op::Cancel(index) if !waiting.is_empty() => drop(waiting.swap_remove(index % waiting.len())),
                Op::Finish(index, signal) if !held.is_empty() => {
                    let slot: Slot = held.swap_remove(index % held.len());
                    slot.finish(signal, A_SECOND);
                }
                _ => {}
            }
            let before = held.len();
            waiting.retain_mut(|waiter| poll(waiter).map(|slot| held.push(slot)).is_none());
            check(&lanes, held.len(), waiting.len());
            let first = lanes.lock().reserve_queue.keys().map(|(_, (lane, ..))| *lane).min();
            let in_turn = |slot: &Slot| slot.reserved || first.is_none_or(|lane| slot.lane <= lane);
            assert!(held[before..].iter().all(in_turn), "something more urgent waits");
        }
        waiting.clear();
        held.clear();
        check(&lanes, 0, 0);
    }
}
