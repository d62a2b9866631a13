//! Tests of the permits, which send bursts of writes to simulated admission webhooks in paused time.
//!
//! A serial webhook handles one request at a time. The permits must keep its latency below the webhook timeout without
//! slowing down writes to fast webhooks.

mod groups;

use futures::future::join_all;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use super::*;
use crate::cluster::Lane;
use crate::model::{Flavor, WallTime};

const JOBS: RequestKind = RequestKind::CreateJob(Flavor::Kubernetes);
const PODS: RequestKind = RequestKind::CreatePod;
/// The slowest serial webhook that is promised not to time out.
const SERIAL_MS: u64 = 700;
const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(10);

/// A simulated webhook that handles `workers` requests at a time, in order of arrival. A request takes `each`.
struct Webhook {
    workers: Semaphore,
    each: Duration,
}

fn webhook(workers: usize, each_ms: u64) -> Webhook {
    Webhook { workers: Semaphore::new(workers), each: Duration::from_millis(each_ms) }
}

fn permits() -> Arc<Permits> {
    Permits::new(Clock::starting_at(WallTime::UNIX_EPOCH), LaneMetrics::default())
}

/// Sends `count` writes at once, spread over `namespaces`. Returns the highest latency and the total virtual time.
async fn burst(
    permits: &Arc<Permits>,
    kind: RequestKind,
    webhook: &Webhook,
    count: usize,
    namespaces: impl Iterator<Item = usize> + Clone,
) -> (Duration, Duration) {
    burst_in(RequestGroup::Other, permits, kind, webhook, count, namespaces).await
}

async fn burst_in(
    group: RequestGroup,
    permits: &Arc<Permits>,
    kind: RequestKind,
    webhook: &Webhook,
    count: usize,
    namespaces: impl Iterator<Item = usize> + Clone,
) -> (Duration, Duration) {
    let start = permits.clock.mono();
    let writes = namespaces.cycle().take(count).map(async |namespace| {
        let ticket = Ticket::new("test", namespace.to_string().into(), Lane::Create);
        let ticket = Ticket { kind: Some(kind), group, ..ticket };
        let permit = permits.acquire(&ticket).await;
        let sent = permits.clock.mono();
        let _worker = webhook.workers.acquire().await;
        sleep(webhook.each).await;
        let latency = permits.clock.mono() - sent;
        permit.finish(201, latency);
        latency
    });
    (join_all(writes).await.into_iter().max().unwrap_or_default(), permits.clock.mono() - start)
}

#[tokio::test(start_paused = true)]
async fn a_serial_webhook_for_jobs_and_pods_stays_busy_and_never_times_out() {
    for each_ms in (50..=SERIAL_MS).step_by(50) {
        for namespaces in [1, 3, 8, 20, 50, 150] {
            let (permits, serial) = (permits(), webhook(1, each_ms));
            let (jobs, pods) = tokio::join!(
                burst(&permits, JOBS, &serial, 150, 0..namespaces),
                burst(&permits, PODS, &serial, 150, 0..namespaces)
            );
            assert!(jobs.0.max(pods.0) < WEBHOOK_TIMEOUT, "{each_ms} ms, {namespaces} namespaces: {jobs:?} {pods:?}");
            assert_eq!(jobs.1.max(pods.1), serial.each * 300);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn responses_that_queued_do_not_raise_the_limit() {
    for each_ms in [950, 990, 1000, 1010] {
        for writes in [1, 2] {
            let namespaces = (0..20).flat_map(|namespace| std::iter::repeat_n(namespace, writes));
            let (latency, _) = burst(&permits(), JOBS, &webhook(1, each_ms), 20 * writes, namespaces).await;
            assert!(latency < Duration::from_secs(8), "{each_ms} ms, {writes} in each namespace: {latency:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn fast_writes_of_another_kind_or_namespace_do_not_raise_the_limit() {
    for (kind, namespaces) in [(JOBS, 0..10), (PODS, 10..11)] {
        let (permits, fast, serial) = (permits(), webhook(64, 5), webhook(1, SERIAL_MS));
        let (_, (latency, _)) =
            tokio::join!(burst(&permits, kind, &fast, 2000, namespaces), burst(&permits, PODS, &serial, 100, 0..10));
        assert!(latency < WEBHOOK_TIMEOUT, "{kind:?}: {latency:?}");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_serial_webhook_for_some_namespaces_never_times_out() {
    for (fast_namespaces, fast_ms, writes) in
        [20, 200, 2000].into_iter().flat_map(|count| [(count, 2, 1), (count, 20, 1), (count, 100, 1), (count, 5, 3)])
    {
        // The slow namespaces are due first, in the middle or last.
        for before in [0, fast_namespaces / 2, fast_namespaces] {
            let (permits, fast, serial) = (permits(), webhook(64, fast_ms), webhook(1, SERIAL_MS));
            let both = async |webhook, namespaces: std::ops::Range<usize>| {
                let [jobs, pods] = [JOBS, PODS]
                    .map(|kind| burst(&permits, kind, webhook, writes * namespaces.len(), namespaces.clone()));
                let (jobs, pods) = tokio::join!(biased; jobs, pods);
                jobs.0.max(pods.0)
            };
            let (_, latency, _) = tokio::join!(
                biased;
                both(&fast, 0..before),
                both(&serial, before..before + 20),
                both(&fast, before + 20..fast_namespaces + 20)
            );
            let case = format!("{fast_namespaces} namespaces at {fast_ms} ms, {before} first, {writes} writes each");
            assert!(latency < WEBHOOK_TIMEOUT, "{case}: {latency:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_serial_webhook_for_the_smallest_or_the_largest_namespaces_never_times_out() {
    for (fast_writes, slow_writes) in [(5, 1), (1, 5)] {
        for fast_ms in [2, 20, 100] {
            let (permits, fast, serial) = (permits(), webhook(64, fast_ms), webhook(1, SERIAL_MS));
            let both = async |webhook, writes, namespaces: std::ops::Range<usize>| {
                let [jobs, pods] = [JOBS, PODS]
                    .map(|kind| burst(&permits, kind, webhook, writes * namespaces.len(), namespaces.clone()));
                let (jobs, pods) = tokio::join!(biased; jobs, pods);
                jobs.0.max(pods.0)
            };
            let (_, latency) =
                tokio::join!(biased; both(&fast, fast_writes, 0..400), both(&serial, slow_writes, 400..420));
            assert!(latency < WEBHOOK_TIMEOUT, "{slow_writes} writes each, beside {fast_ms} ms: {latency:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn slow_namespaces_that_follow_a_burst_inherit_no_permits() {
    let permits = permits();
    burst(&permits, JOBS, &webhook(64, 5), 2000, 0..2000).await;
    assert!(burst(&permits, JOBS, &webhook(1, SERIAL_MS), 20, 2000..2020).await.0 < WEBHOOK_TIMEOUT);
}

#[tokio::test(start_paused = true)]
async fn a_burst_after_an_idle_period_starts_slowly_again() {
    let permits = permits();
    burst(&permits, JOBS, &webhook(64, 5), 1000, 0..1).await;
    sleep(Duration::from_secs(5)).await;
    assert!(burst(&permits, JOBS, &webhook(1, SERIAL_MS), 100, 0..1).await.0 < WEBHOOK_TIMEOUT);
}

#[tokio::test(start_paused = true)]
async fn a_healthy_server_gets_all_earned_permits_within_a_few_round_trips() {
    // A namespace with a single write has no use for what it earns.
    for (namespaces, in_flight) in [(1, 13), (20, 14), (400, 14), (3200, 6)] {
        let server = webhook(64, 20);
        let (_, total) = burst(&permits(), JOBS, &server, 3200, 0..namespaces).await;
        assert!(total <= server.each * (3200 / in_flight + 6), "{namespaces} namespaces: {total:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn namespaces_that_are_known_to_hang_delay_no_other() {
    let (permits, hanging, healthy) = (permits(), webhook(1000, 10_000), webhook(64, 10));
    let other = async {
        sleep(Duration::from_secs(45)).await;
        burst(&permits, JOBS, &healthy, 1, 10..11).await
    };
    let (_, (_, total)) = tokio::join!(burst(&permits, JOBS, &hanging, 200, 0..10), other);
    assert_eq!(total, healthy.each);
}

#[tokio::test(start_paused = true)]
async fn a_single_write_does_not_wait_for_hundreds_of_busy_namespaces() {
    for busy in [JOBS, RequestKind::DeleteJob(Flavor::Kubernetes)] {
        let (permits, server) = (permits(), webhook(1, 10));
        let single = async |after_s, namespace| {
            sleep(Duration::from_secs(after_s)).await;
            burst(&permits, JOBS, &server, 1, namespace..namespace + 1).await.1
        };
        let (_, first, later) =
            tokio::join!(biased; burst(&permits, busy, &server, 4000, 0..400), single(0, 400), single(10, 401));
        assert!(first.max(later) < Duration::from_secs(1), "{busy:?}: {first:?} {later:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn single_writes_that_overload_a_webhook_do_not_starve_a_busy_namespace() {
    for each_ms in [500, 1000] {
        let (permits, serial) = (permits(), webhook(1, each_ms));
        let single = async |namespace: usize| {
            sleep(serial.each.mul_f64(0.8) * u32::try_from(namespace).unwrap()).await;
            burst(&permits, JOBS, &serial, 1, namespace..namespace + 1).await
        };
        let ((_, total), _) =
            tokio::join!(biased; burst(&permits, JOBS, &serial, 10, 0..1), join_all((1..1000).map(single)));
        assert!(total < serial.each * 400, "the single writes take as long as 1,000 of {each_ms} ms: {total:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_namespace_that_was_slow_once_is_not_starved_by_hundreds_of_busy_ones() {
    let (permits, server) = (permits(), webhook(1, 100));
    burst(&permits, PODS, &webhook(1, 6000), 1, 400..401).await;
    let steady = async |namespace: usize| {
        for _ in 0..10 {
            burst(&permits, PODS, &server, 1, namespace..namespace + 1).await;
        }
    };
    let (_, (_, total)) =
        tokio::join!(biased; join_all((0..400).map(steady)), burst(&permits, PODS, &server, 1, 400..401));
    assert!(total < Duration::from_secs(15), "the others go on for 400 s: {total:?}");
}

#[tokio::test(start_paused = true)]
async fn cancelled_writes_leave_no_permit_or_flow_behind() {
    let permits = permits();
    timeout(Duration::from_secs(3), burst(&permits, JOBS, &webhook(1, 100), 5000, 0..7)).await.unwrap_err();
    sleep(FORGET_AFTER).await;
    let mut state = permits.state.lock();
    state.sweep(permits.clock.mono());
    assert!(state.namespaces.is_empty());
    assert!(state.pools.values().all(|pool| pool.in_use.values().all(|permits| *permits == 0)));
    assert!(state.pools.values().all(|pool| pool.waiting.values().all(BTreeMap::is_empty)));
    assert_eq!(permits.metrics.queued(Lane::Create).get(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_hanging_webhook_holds_up_no_other_kind_of_its_row() {
    let volcano = RequestKind::CreateJob(Flavor::Volcano);
    for (hanging_kind, other_kind) in [(volcano, JOBS), (RequestKind::DeletePod, RequestKind::PatchPod)] {
        let (permits, hanging, healthy) = (permits(), webhook(1000, 10_000), webhook(64, 10));
        let other = async {
            sleep(Duration::from_secs(15)).await;
            burst(&permits, other_kind, &healthy, 20, 0..1).await
        };
        let (_, (_, total)) = tokio::join!(burst(&permits, hanging_kind, &hanging, 50, 0..1), other);
        assert!(total < Duration::from_millis(100), "{other_kind:?}: {total:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_serial_webhook_that_also_sees_the_finalizer_patches_of_pods_never_times_out() {
    for each_ms in (100..=SERIAL_MS).step_by(100) {
        for namespaces in [1, 3, 8, 20, 150] {
            let (permits, serial) = (permits(), webhook(1, each_ms));
            let run = async |number: usize| {
                let (namespace, mut longest) = (number % namespaces, Duration::ZERO);
                for kind in [JOBS, PODS, RequestKind::PatchPod] {
                    longest = longest.max(burst(&permits, kind, &serial, 1, namespace..namespace + 1).await.0);
                }
                longest
            };
            let longest = join_all((0..150).map(run)).await.into_iter().max().unwrap();
            assert!(longest < WEBHOOK_TIMEOUT, "{each_ms} ms, {namespaces} namespaces: {longest:?}");
        }
    }
}
