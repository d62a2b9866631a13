//! When a Job's status yields to the starts of a burst, and when it does not.

use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt;
use futures::future::BoxFuture;

use super::*;
use crate::cluster::Check;

const STATUS: RequestKind = RequestKind::JobStatus;
const IDLE: Duration = Duration::from_millis(10);
const BUSY: Duration = Duration::from_millis(500);
const ALWAYS: Check<'static> = &|| true;

fn ticket(kind: RequestKind, namespace: &str) -> Ticket<'static> {
    Ticket { kind: Some(kind), ..Ticket::new("test", namespace.into(), Lane::Status) }
}

fn bookkeeping<'a>(namespace: &str, holds: Check<'a>) -> Ticket<'a> {
    Ticket { is_bookkeeping: Some(holds), ..ticket(STATUS, namespace) }
}

/// A burst in the namespace `busy`, in which one status is in flight and hangs.
struct Scene {
    permits: Arc<Permits>,
    starts: Vec<WaitingStart>,
    _in_flight: Permit,
}

impl Scene {
    /// The last status of the namespaces `busy` and `quiet` has taken `latency`.
    async fn new(latency: Duration) -> Self {
        let permits = permits();
        let runs = ["busy"; 5].into_iter().chain(["quiet"; 4]);
        let starts = runs.map(|namespace| permits.add_waiting_run(&namespace.into())).collect();
        create_pods(&permits, 60).await;
        permits.acquire(&ticket(STATUS, "earlier")).await.finish(200, IDLE);
        for namespace in ["busy", "quiet"] {
            permits.acquire(&ticket(STATUS, namespace)).await.finish(200, latency);
        }
        let in_flight = permits.acquire(&bookkeeping("busy", ALWAYS)).await;
        Self { permits, starts, _in_flight: in_flight }
    }

    /// How many seconds `request` waits, while this many Pods are created each second.
    async fn wait_s(&self, mut request: BoxFuture<'_, Permit>, creates: usize) -> u64 {
        let began = self.permits.clock.mono();
        while timeout(Duration::from_secs(1), &mut request).await.is_err() {
            create_pods(&self.permits, creates).await;
        }
        (self.permits.clock.mono() - began).as_secs()
    }

    async fn wait_of(&self, ticket: Ticket<'_>, creates: usize) -> u64 {
        self.wait_s(self.permits.acquire(&ticket).boxed(), creates).await
    }
}

async fn create_pods(permits: &Arc<Permits>, count: usize) {
    for _ in 0..count {
        permits.acquire(&ticket(PODS, "busy")).await.finish(201, IDLE);
    }
}

#[tokio::test(start_paused = true)]
async fn bookkeeping_yields_for_three_minutes_at_most() {
    assert_eq!(Scene::new(BUSY).await.wait_of(bookkeeping("busy", ALWAYS), 40).await, 180);
}

#[tokio::test(start_paused = true)]
async fn only_the_bookkeeping_of_a_namespace_with_a_backlog_yields() {
    let scene = Scene::new(BUSY).await;
    assert!(scene.permits.is_yielding("busy") && !scene.permits.is_yielding("quiet"));
    let time_sensitive = Ticket { group: RequestGroup::TimeSensitive, ..bookkeeping("busy", ALWAYS) };
    for ticket in [bookkeeping("quiet", ALWAYS), bookkeeping("busy", &|| false), time_sensitive] {
        assert_eq!(scene.wait_of(ticket, 40).await, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_yields_beside_an_idle_api_server_or_to_slow_creates() {
    assert_eq!(Scene::new(IDLE).await.wait_of(bookkeeping("busy", ALWAYS), 40).await, 0);
    assert_eq!(Scene::new(BUSY).await.wait_of(bookkeeping("busy", ALWAYS), 2).await, 3);
}

#[tokio::test(start_paused = true)]
async fn a_namespace_stays_in_the_burst_until_no_start_waits() {
    let mut scene = Scene::new(BUSY).await;
    let last_start = scene.starts.pop();
    scene.starts.clear();
    let ticket = bookkeeping("busy", ALWAYS);
    let mut request = scene.permits.acquire(&ticket).boxed();
    assert!((&mut request).now_or_never().is_none());
    drop(last_start);
    assert_eq!(scene.wait_s(request, 40).await, 1);

    let _next_burst = ["other"; 5].map(|namespace| scene.permits.add_waiting_run(&namespace.into()));
    assert_eq!(scene.wait_of(bookkeeping("busy", ALWAYS), 40).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_request_stops_yielding_within_a_second_once_something_waits_for_it() {
    let scene = Scene::new(BUSY).await;
    let is_awaited = AtomicBool::new(false);
    let is_bookkeeping = || !is_awaited.load(Ordering::Relaxed);
    let ticket = bookkeeping("busy", &is_bookkeeping);
    let mut request = scene.permits.acquire(&ticket).boxed();
    assert!((&mut request).now_or_never().is_none());
    is_awaited.store(true, Ordering::Relaxed);
    assert_eq!(scene.wait_s(request, 40).await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_namespace_stops_yielding_once_a_quota_may_have_rejected_its_create() {
    let scene = Scene::new(BUSY).await;
    let status = bookkeeping("busy", ALWAYS);
    let mut request = scene.permits.acquire(&status).boxed();
    assert!((&mut request).now_or_never().is_none());
    scene.permits.acquire(&ticket(JOBS, "busy")).await.finish(403, IDLE);
    assert_eq!(scene.wait_s(request, 40).await, 1);
    assert_eq!(scene.wait_of(bookkeeping("busy", ALWAYS), 40).await, 0);
}

#[tokio::test(start_paused = true)]
async fn nothing_yields_while_time_sensitive_statuses_wait() {
    let scene = Scene::new(BUSY).await;
    let time_sensitive = Ticket { group: RequestGroup::TimeSensitive, ..ticket(STATUS, "frequent") };
    let mut requests = Vec::from_iter((0..20).map(|_| scene.permits.acquire(&time_sensitive).boxed()));
    let in_flight = Vec::from_iter(requests.iter_mut().filter_map(|request| request.now_or_never()));
    assert!(in_flight.len() < requests.len() && !scene.permits.is_yielding("busy"));
    drop(requests);
    assert!(scene.permits.is_yielding("busy"));
}
