//! Tests of the order in which `Slots` grants slots, of the reserved slots, and of cancellation.

use std::future::Future;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use super::*;
use crate::cluster::limit::Concurrency;

fn slots(limit: usize) -> Arc<Slots> {
    Slots::new(Limit::fixed(limit), LaneMetrics::default())
}

fn ticket(lane: Lane, tenant: &str) -> Ticket<'static> {
    Ticket::new("test", tenant.into(), lane)
}

/// Polls once with a waker that does nothing.
fn poll<F: Future + Unpin>(future: &mut F) -> Option<F::Output> {
    match std::pin::Pin::new(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => Some(output),
        Poll::Pending => None,
    }
}

/// Asserts the numbers of requests in flight and waiting, that the queue of tenants is consistent, and that no request
/// waits while a slot is free for it.
fn check(slots: &Slots, in_flight: usize, waiting: usize) {
    let state = slots.state.lock();
    let tenants = || state.tenants.values();
    assert!(!tenants().any(Tenant::is_idle), "an idle tenant remains");
    let shared: usize = state.shared;
    assert_eq!((shared + state.reserved, tenants().map(|tenant| tenant.in_flight).sum()), (in_flight, in_flight));
    assert_eq!(tenants().map(|tenant| tenant.waiting.len()).sum::<usize>(), waiting);
    let (mut queue, mut reserve_queue) = (BTreeMap::new(), BTreeMap::new());
    for (name, tenant) in &state.tenants {
        if let Some(key) = tenant.queue_key() {
            reserve_queue.insert((tenant.open_requests, key), name.clone());
            queue.insert(key, name.clone());
        }
    }
    assert_eq!((&state.queue, &state.reserve_queue), (&queue, &reserve_queue));
    let has_few = |(_, (in_flight, _)): &(usize, QueueKey)| in_flight + state.reserved < state.limit.reserved();
    assert!(reserve_queue.is_empty() || shared >= state.limit.shared(), "a shared slot is idle");
    assert!(!reserve_queue.keys().any(has_few), "a reserved slot is idle");
}

#[tokio::test]
async fn no_more_than_the_limit_are_in_flight() {
    let slots = slots(2);
    let first = slots.enter(&ticket(Lane::Create, "a")).await;
    let _second = slots.enter(&ticket(Lane::Create, "b")).await;
    let ticket = ticket(Lane::Create, "c");
    let mut third = pin!(slots.enter(&ticket));
    assert!(poll(&mut third).is_none());
    drop(first);
    assert!(poll(&mut third).is_some());
}

/// 16 slots, of which the namespace `burst` holds all 14 shared ones.
async fn during_a_burst() -> (Arc<Slots>, Vec<Slot>) {
    let slots = slots(16);
    let mut held = Vec::new();
    for _ in 0..14 {
        held.push(slots.enter(&ticket(Lane::Create, "burst")).await);
    }
    (slots, held)
}

#[tokio::test]
async fn an_eighth_is_reserved_for_tenants_with_few_in_flight_in_any_lane() {
    let (slots, mut held) = during_a_burst().await;
    let burst = [ticket(Lane::Create, "burst"), ticket(Lane::Status, "burst")];
    let mut waiting: Vec<_> = burst.iter().map(|ticket| Box::pin(slots.enter(ticket))).collect();
    assert!(waiting.iter_mut().all(|waiter| poll(waiter).is_none()));
    for lane in [Lane::Create, Lane::Status, Lane::Delete, Lane::Read, Lane::Event] {
        // It arrives after the whole burst and its lane is no more urgent, yet it gets a slot at once.
        let lone = ticket(lane, "lone");
        let first = poll(&mut Box::pin(slots.enter(&lone)));
        assert!(first.is_some(), "{lane:?}");
        assert!(poll(&mut Box::pin(slots.enter(&lone))).is_none(), "the last one is for a tenant with none in flight");
    }
    assert!(waiting.iter_mut().all(|waiter| poll(waiter).is_none()));
    drop(held.pop());
    assert!(poll(&mut waiting[0]).is_some());
}

#[tokio::test]
async fn the_namespace_with_fewer_in_flight_goes_before_one_that_arrived_earlier() {
    let (slots, mut held) = during_a_burst().await;
    let [burst, few] = ["burst", "few"].map(|tenant| ticket(Lane::Create, tenant));
    let _reserved = slots.enter(&few).await;
    let (mut earlier, mut later) = (pin!(slots.enter(&burst)), pin!(slots.enter(&few)));
    assert!(poll(&mut earlier).is_none() && poll(&mut later).is_none());
    drop(held.pop());
    assert!(poll(&mut earlier).is_none());
    assert!(poll(&mut later).is_some());
}

#[test]
fn during_a_burst_other_namespaces_get_several_reserved_slots_but_never_all() {
    let slots = slots(64);
    let enter_all = |tenant| -> Vec<Slot> {
        let ticket = ticket(Lane::Create, tenant);
        std::iter::from_fn(|| poll(&mut Box::pin(slots.enter(&ticket)))).collect()
    };
    let (burst, second, third) = (enter_all("burst"), enter_all("second"), enter_all("third"));
    assert_eq!([burst.len(), second.len(), third.len()], [56, 4, 2]);
}

#[tokio::test]
async fn a_reserved_slot_goes_first_to_the_namespace_with_the_fewest_open_requests() {
    let (slots, _held) = during_a_burst().await;
    let first = slots.enter(&ticket(Lane::Read, "a")).await;
    let _second = slots.enter(&ticket(Lane::Read, "b")).await;
    let (busy, quiet) = (ticket(Lane::Create, "busy"), ticket(Lane::Status, "quiet"));
    let _open = [&busy, &busy, &quiet].map(|ticket| slots.open_request(&ticket.namespace));
    let (mut busy, mut quiet) = (Box::pin(slots.enter(&busy)), Box::pin(slots.enter(&quiet)));
    assert!(poll(&mut busy).is_none() && poll(&mut quiet).is_none());
    drop(first);
    assert!(poll(&mut busy).is_none());
    assert!(poll(&mut quiet).is_some());
}

#[tokio::test]
async fn a_burst_above_a_lowered_limit_does_not_block_other_tenants() {
    let slots = Slots::new(Limit::new(Concurrency { start: 32, min: 16, max: 32 }), LaneMetrics::default());
    let mut burst = Vec::new();
    for _ in 0..28 {
        burst.push(slots.enter(&ticket(Lane::Create, "burst")).await);
    }
    burst.swap_remove(0).finish(LoadSignal::Congested);
    let lone = ["a", "b", "c"].map(|tenant| ticket(Lane::Status, tenant));
    let sent = lone.each_ref().map(|lone| poll(&mut Box::pin(slots.enter(lone))));
    assert_eq!(sent.each_ref().map(Option::is_some), [true, true, false], "an eighth of 16 is reserved");
}

#[tokio::test]
async fn a_dropped_waiter_leaks_no_queue_entry_or_slot() {
    let slots = slots(1);
    let ticket = ticket(Lane::Create, "ns");
    let holder = slots.enter(&ticket).await;
    let mut waiting = Box::pin(slots.enter(&ticket));
    assert!(poll(&mut waiting).is_none());
    drop(waiting);
    let mut granted = Box::pin(slots.enter(&ticket));
    assert!(poll(&mut granted).is_none());
    drop(holder);
    // The slot has been sent to the waiter, which is dropped before it receives it.
    drop(granted);
    check(&slots, 0, 0);
    assert_eq!(slots.metrics.in_flight(Lane::Create).get(), 0);
    assert_eq!(slots.metrics.queued(Lane::Create).get(), 0);
}

#[tokio::test]
async fn congestion_in_one_epoch_lowers_the_limit_once_and_the_excess_drains() {
    let slots = Slots::new(Limit::new(Concurrency { start: 4, min: 1, max: 4 }), LaneMetrics::default());
    let mut held = Vec::new();
    for tenant in ["a", "b", "c", "d"] {
        held.push(slots.enter(&ticket(Lane::Create, tenant)).await);
    }
    let ticket = ticket(Lane::Create, "e");
    let mut next = Box::pin(slots.enter(&ticket));
    assert!(poll(&mut next).is_none());
    for slot in held.drain(..2) {
        slot.finish(LoadSignal::Congested);
    }
    assert_eq!(slots.state.lock().limit.current(), 2);
    assert!(poll(&mut next).is_none(), "two of two are still in flight");
    held.clear();
    assert!(poll(&mut next).is_some());
}

/// One operation of the property test.
#[derive(Clone, Debug)]
enum Op {
    Enter(u8),
    Cancel(usize),
    Finish(usize, LoadSignal),
}

fn any_op() -> impl proptest::strategy::Strategy<Value = Op> {
    use proptest::prelude::*;
    let signal = prop_oneof![Just(LoadSignal::Fine), Just(LoadSignal::Congested), Just(LoadSignal::Unknown)];
    prop_oneof![
        4 => (0..3_u8).prop_map(Op::Enter),
        1 => (0..64_usize).prop_map(Op::Cancel),
        3 => (0..64_usize, signal).prop_map(|(index, signal)| Op::Finish(index, signal)),
    ]
}

proptest::proptest! {
    #[test]
    fn no_slot_is_lost_or_idle(
        ops in proptest::collection::vec(any_op(), 1..200)
    ) {
        let slots = Slots::new(Limit::new(Concurrency { start: 8, min: 2, max: 16 }), LaneMetrics::default());
        let mut waiting = Vec::new();
        let mut held = Vec::new();
        for op in ops {
            match op {
                Op::Enter(tenant) => {
                    let (slots, ticket) = (slots.clone(), ticket(Lane::Create, &format!("t{tenant}")));
                    waiting.push(Box::pin(async move {
                        let _open = slots.open_request(&ticket.namespace);
                        slots.enter(&ticket).await
                    }));
                }
                Op::Cancel(index) if !waiting.is_empty() => drop(waiting.swap_remove(index % waiting.len())),
                Op::Finish(index, signal) if !held.is_empty() => {
                    let slot: Slot = held.swap_remove(index % held.len());
                    slot.finish(signal);
                }
                _ => {}
            }
            waiting.retain_mut(|waiter| poll(waiter).map(|slot| held.push(slot)).is_none());
            check(&slots, held.len(), waiting.len());
        }
        waiting.clear();
        held.clear();
        check(&slots, 0, 0);
    }
}
