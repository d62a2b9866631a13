//! Tests of the rations, through `Lanes`.

use std::sync::Arc;

use chrono::TimeDelta;

use super::super::tests::poll;
use super::super::{Lanes, LoadSignal, Outstanding, Slot};
use super::*;
use crate::cluster::limit::Limit;
use crate::cluster::metrics::LaneMetrics;
use crate::model::Flavor;

const IDLE: Duration = Duration::from_millis(10);
const FAST: Duration = Duration::from_millis(100);
const SLOW: Duration = Duration::from_millis(400);
/// The namespaces `0` and so on, which send the requests of a [`flood`].
const BUSY: usize = 100;

/// 96 slots. The first status write has taken `fastest`, and then two of each busy namespace have taken `latency`. The
/// first `creating` of those namespaces have a create outstanding, and the others another request.
fn beside(creating: usize, fastest: Duration, latency: Duration) -> (Arc<Lanes>, Vec<Outstanding>) {
    let lanes = Lanes::new(Limit::fixed(96), LaneMetrics::default());
    respond(&lanes, "first", Latency::OfStatusWrite(fastest));
    let requests = Vec::from_iter((0..BUSY).map(|number| lanes.add_outstanding(&name(number), number < creating)));
    for number in (0..BUSY).chain(0..BUSY) {
        respond(&lanes, &name(number), Latency::OfStatusWrite(latency));
    }
    (lanes, requests)
}

fn name(number: usize) -> Arc<str> {
    number.to_string().into()
}

fn respond(lanes: &Arc<Lanes>, namespace: &str, latency: Latency) {
    try_enter(lanes, namespace, Share::Pressing).unwrap().finish(LoadSignal::Fine, latency);
}

fn try_enter(lanes: &Arc<Lanes>, namespace: &str, share: Share) -> Option<Slot> {
    poll(&mut Box::pin(lanes.enter_as(&Ticket::new("test", namespace.into(), Lane::Create), share)))
}

/// The slots that one request from each busy namespace gets at once.
fn flood(lanes: &Arc<Lanes>, share: Share) -> Vec<Slot> {
    (0..BUSY).filter_map(|number| try_enter(lanes, &name(number), share)).collect()
}

#[test]
fn slots_are_rationed_only_beside_a_crowd_on_a_server_that_has_become_slow() {
    let hardly_rationed = [96, 96, 96, 96, 32 + 12];
    for (creating, fastest, latency, expected) in [
        (65, IDLE, SLOW, [84 + 3, 9 + 3, 4 + 3, 3 + 3, 1 + 3]),
        (64, IDLE, SLOW, [96, 96, 96, 3 + 12, 1 + 12]),
        (13, IDLE, SLOW, [96, 96, 96, 3 + 12, 1 + 12]),
        (12, IDLE, SLOW, [96; 5]),
        (BUSY, IDLE, FAST, hardly_rationed),
        (BUSY, SLOW, SLOW + FAST, hardly_rationed),
    ] {
        let (lanes, _requests) = beside(creating, fastest, latency);
        let slots = Share::ALL.map(|share| flood(&lanes, share).len());
        assert_eq!(slots, expected, "{creating} namespaces, {fastest:?} and then {latency:?}");
    }
}

#[test]
fn a_crowd_creates_few_pods_until_their_watch_has_caught_up() {
    for (creating, expected) in [(65, 1 + 3), (13, 1 + 3), (12, 96)] {
        let (lanes, _requests) = beside(creating, IDLE, FAST);
        lanes.set_pod_watch_behind(true);
        assert_eq!(flood(&lanes, Share::Pod).len(), expected, "{creating} namespaces");
    }

    let (lanes, _requests) = beside(BUSY, IDLE, FAST);
    lanes.set_pod_watch_behind(true);
    let _ration = flood(&lanes, Share::Pod);
    let create = Ticket::new("test", name(99), Lane::Create);
    let mut create = Box::pin(lanes.enter_as(&create, Share::Pod));
    assert!(poll(&mut create).is_none());
    lanes.set_pod_watch_behind(false);
    assert!(poll(&mut create).is_some());
}

#[test]
fn only_status_writes_change_the_rations() {
    let (lanes, _requests) = beside(BUSY, IDLE, SLOW);
    (0..32).for_each(|_| respond(&lanes, "0", Latency::OfStatusWrite(FAST)));
    (0..200).for_each(|_| respond(&lanes, "0", Latency::Other(SLOW)));
    assert_eq!(flood(&lanes, Share::Deferrable).len(), 6 + 6);
}

#[test]
fn a_namespace_is_rationed_only_after_a_response_that_was_not_prompt() {
    let (lanes, _requests) = beside(BUSY, IDLE, SLOW);
    let _ration = flood(&lanes, Share::Deferrable);
    let _outstanding = lanes.add_outstanding(&"healthy".into(), false);
    let is_rationed = || try_enter(&lanes, "healthy", Share::Deferrable).is_none();
    assert!(!is_rationed());
    respond(&lanes, "healthy", Latency::Other(SLOW));
    assert!(is_rationed());
    respond(&lanes, "healthy", Latency::Other(IDLE));
    assert!(!is_rationed());
}

#[test]
fn a_waiting_request_starts_when_the_crowd_has_gone() {
    let (lanes, mut requests) = beside(13, IDLE, SLOW);
    let _ration = flood(&lanes, Share::Deferrable);
    let status = Ticket::new("test", name(99), Lane::Status);
    let mut status = Box::pin(lanes.enter_as(&status, Share::Deferrable));
    assert!(poll(&mut status).is_none());
    requests.remove(0);
    assert!(poll(&mut status).is_some());
}

#[test]
fn a_pressing_request_passes_the_rationed_create_of_its_own_namespace() {
    let (lanes, _requests) = beside(BUSY, IDLE, SLOW);
    let _ration = flood(&lanes, Share::Pod);
    let create = Ticket { class: Class::Pod, ..Ticket::new("test", name(99), Lane::Create) };
    let mut create = Box::pin(lanes.enter_as(&create, Share::Pod));
    assert!(poll(&mut create).is_none());
    assert!(try_enter(&lanes, &name(99), Share::Pressing).is_some());
}

#[test]
fn the_create_of_a_job_is_not_rationed_within_five_minutes_of_its_deadline() {
    let clock = Clock::system();
    let share_with = |deadline_s: Option<i64>| {
        let ticket = Ticket {
            class: Class::Start(clock.wall()),
            window: Some(WindowUse::Own(WriteKind::CreateJob(Flavor::Kubernetes))),
            has_deadline: deadline_s.is_some(),
            send_by: deadline_s.map(|seconds| clock.wall() + TimeDelta::seconds(seconds)),
            ..Ticket::new("test", "ns".into(), Lane::Create)
        };
        Share::of(&ticket, &clock)
    };
    assert_eq!([Some(299), Some(3600), None].map(share_with), [Share::Pressing, Share::Job, Share::Job]);
}
