//! Tests of the write window, which send bursts of writes to simulated admission webhooks in paused time.
//!
//! A serial webhook handles one request at a time. The window must keep its latency below the webhook timeout without
//! slowing down writes to fast webhooks.

use futures::future::join_all;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use super::*;
use crate::model::{Flavor, WallTime};

/// A kind of write, and whether its run has a deadline.
type Write = (WriteKind, bool);

const JOBS: Write = (WriteKind::CreateJob(Flavor::Kubernetes), false);
const JOBS_WITH_DEADLINE: Write = (JOBS.0, true);
const PODS: Write = (WriteKind::CreatePod, false);
const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(10);

/// A simulated webhook that handles `workers` requests at a time, in order of arrival. A request takes `each`.
struct Webhook {
    workers: Semaphore,
    each: Duration,
}

fn webhook(workers: usize, each_ms: u64) -> Webhook {
    Webhook { workers: Semaphore::new(workers), each: Duration::from_millis(each_ms) }
}

fn window() -> Arc<Window> {
    Window::new(Clock::starting_at(WallTime::UNIX_EPOCH), LaneMetrics::default())
}

/// Sends `count` writes at once, spread over `namespaces`. Returns the highest latency and the total virtual time.
async fn burst(
    window: &Arc<Window>,
    (kind, has_deadline): Write,
    webhook: &Webhook,
    count: usize,
    namespaces: impl Iterator<Item = usize> + Clone,
) -> (Duration, Duration) {
    let start = window.clock.mono();
    let namespace_count = namespaces.clone().collect::<BTreeSet<_>>().len();
    let writes = namespaces.cycle().take(count).map(async |namespace| {
        let ticket = Ticket::new("test", namespace.to_string().into(), Lane::Create);
        let ticket = Ticket { has_deadline, namespace_backlog: count / namespace_count - 1, ..ticket };
        let permit = window.enter(kind, &ticket).await;
        let sent = window.clock.mono();
        let _worker = webhook.workers.acquire().await;
        sleep(webhook.each).await;
        let latency = window.clock.mono() - sent;
        permit.finish(201, latency);
        latency
    });
    (join_all(writes).await.into_iter().max().unwrap_or_default(), window.clock.mono() - start)
}

#[tokio::test(start_paused = true)]
async fn a_serial_webhook_for_jobs_and_pods_stays_busy_and_never_times_out() {
    for creates in [JOBS, JOBS_WITH_DEADLINE] {
        for each_ms in [100, 250, 500, 900, 1000] {
            for namespaces in [1, 3, 20, 150] {
                let (window, serial) = (window(), webhook(1, each_ms));
                let (jobs, pods) = tokio::join!(
                    burst(&window, creates, &serial, 150, 0..namespaces),
                    burst(&window, PODS, &serial, 150, 0..namespaces)
                );
                assert!(
                    jobs.0.max(pods.0) < WEBHOOK_TIMEOUT,
                    "{each_ms} ms, {namespaces} namespaces: {jobs:?} {pods:?}"
                );
                assert_eq!(jobs.1.max(pods.1), serial.each * 300);
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn responses_that_queued_do_not_raise_the_limit() {
    for creates in [JOBS, JOBS_WITH_DEADLINE] {
        for each_ms in [950, 990, 1000, 1010] {
            for writes in [1, 2] {
                let namespaces = (0..20).flat_map(|namespace| std::iter::repeat_n(namespace, writes));
                let (latency, _) = burst(&window(), creates, &webhook(1, each_ms), 20 * writes, namespaces).await;
                assert!(latency < Duration::from_secs(8), "{each_ms} ms, {writes} in each namespace: {latency:?}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn fast_writes_of_another_kind_or_namespace_do_not_raise_the_limit() {
    for creates in [JOBS, JOBS_WITH_DEADLINE] {
        for (kind, namespaces) in [(creates, 0..10), (PODS, 10..11)] {
            let (window, fast, serial) = (window(), webhook(64, 5), webhook(1, 1000));
            let (_, (latency, _)) =
                tokio::join!(burst(&window, kind, &fast, 2000, namespaces), burst(&window, PODS, &serial, 100, 0..10));
            assert!(latency < WEBHOOK_TIMEOUT, "{kind:?}: {latency:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_serial_webhook_for_some_namespaces_never_times_out() {
    for creates in [JOBS, JOBS_WITH_DEADLINE] {
        for (fast_namespaces, fast_ms, writes) in [20, 200, 2000]
            .into_iter()
            .flat_map(|count| [(count, 2, 1), (count, 20, 1), (count, 100, 1), (count, 5, 3)])
        {
            // The slow namespaces are due first, in the middle or last.
            for before in [0, fast_namespaces / 2, fast_namespaces] {
                let (window, fast, serial) = (window(), webhook(64, fast_ms), webhook(1, 1000));
                let both = async |webhook, namespaces: std::ops::Range<usize>| {
                    let [jobs, pods] = [creates, PODS]
                        .map(|kind| burst(&window, kind, webhook, writes * namespaces.len(), namespaces.clone()));
                    let (jobs, pods) = tokio::join!(biased; jobs, pods);
                    jobs.0.max(pods.0)
                };
                let (_, latency, _) = tokio::join!(
                    biased;
                    both(&fast, 0..before),
                    both(&serial, before..before + 20),
                    both(&fast, before + 20..fast_namespaces + 20)
                );
                let case =
                    format!("{fast_namespaces} namespaces at {fast_ms} ms, {before} first, {writes} writes each");
                assert!(latency < WEBHOOK_TIMEOUT, "{case}: {latency:?}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_serial_webhook_for_the_smallest_or_the_largest_namespaces_never_times_out() {
    for (fast_writes, slow_writes) in [(5, 1), (1, 5)] {
        for fast_ms in [2, 20, 100] {
            let (window, fast, serial) = (window(), webhook(64, fast_ms), webhook(1, 1000));
            let both = async |webhook, writes, namespaces: std::ops::Range<usize>| {
                let [jobs, pods] = [JOBS, PODS]
                    .map(|kind| burst(&window, kind, webhook, writes * namespaces.len(), namespaces.clone()));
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
async fn slow_namespaces_that_follow_a_burst_inherit_no_credits() {
    for creates in [JOBS, JOBS_WITH_DEADLINE] {
        let window = window();
        burst(&window, creates, &webhook(64, 5), 2000, 0..2000).await;
        assert!(burst(&window, creates, &webhook(1, 1000), 20, 2000..2020).await.0 < WEBHOOK_TIMEOUT);
    }
}

#[tokio::test(start_paused = true)]
async fn slow_namespaces_delay_the_others_only_in_the_first_burst() {
    for creates in [JOBS, JOBS_WITH_DEADLINE] {
        let (window, fast, serial) = (window(), webhook(64, 10), webhook(1, 1000));
        for limit_ms in [20_000, 100, 100] {
            let ((_, total), (latency, _)) = tokio::join!(biased; burst(&window, creates, &fast, 20, 0..20), burst(&window, creates, &serial, 20, 20..40));
            assert!(total < Duration::from_millis(limit_ms) && latency < WEBHOOK_TIMEOUT, "{total:?} {latency:?}");
            sleep(Duration::from_secs(24 * 3600)).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_burst_after_an_idle_period_starts_slowly_again() {
    for creates in [JOBS, JOBS_WITH_DEADLINE] {
        let window = window();
        burst(&window, creates, &webhook(64, 5), 1000, 0..1).await;
        sleep(Duration::from_secs(5)).await;
        assert!(burst(&window, creates, &webhook(1, 1000), 100, 0..1).await.0 < WEBHOOK_TIMEOUT);
    }
}

#[tokio::test(start_paused = true)]
async fn a_healthy_server_is_saturated_within_a_few_round_trips() {
    for creates in [JOBS, JOBS_WITH_DEADLINE] {
        for namespaces in [1, 20, 400, 3200] {
            let server = webhook(64, 20);
            let (_, total) = burst(&window(), creates, &server, 3200, 0..namespaces).await;
            // New namespaces raise the limit by an eighth in each round trip.
            let round_trips = if namespaces <= 20 { 6 } else { 18 };
            assert!(total <= server.each * (3200 / 64 + round_trips), "{namespaces} namespaces: {total:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn namespaces_that_are_known_to_hang_delay_no_other() {
    for creates in [JOBS, JOBS_WITH_DEADLINE] {
        let (window, hanging, healthy) = (window(), webhook(1000, 10_000), webhook(64, 10));
        let other = async {
            sleep(Duration::from_secs(45)).await;
            burst(&window, creates, &healthy, 1, 10..11).await
        };
        let (_, (_, total)) = tokio::join!(burst(&window, creates, &hanging, 200, 0..10), other);
        assert_eq!(total, healthy.each);
    }
}

#[tokio::test(start_paused = true)]
async fn a_single_write_does_not_wait_for_hundreds_of_busy_namespaces() {
    for busy in [JOBS, (WriteKind::DeleteJob(Flavor::Kubernetes), false)] {
        let (window, server) = (window(), webhook(1, 10));
        let single = async |after_s, namespace| {
            sleep(Duration::from_secs(after_s)).await;
            burst(&window, JOBS, &server, 1, namespace..namespace + 1).await.1
        };
        let (_, first, later) =
            tokio::join!(biased; burst(&window, busy, &server, 4000, 0..400), single(0, 400), single(10, 401));
        assert!(first.max(later) < Duration::from_secs(1), "{busy:?}: {first:?} {later:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn single_writes_that_overload_a_webhook_do_not_starve_a_busy_namespace() {
    for each_ms in [500, 1000] {
        let (window, serial) = (window(), webhook(1, each_ms));
        let single = async |namespace: usize| {
            sleep(serial.each.mul_f64(0.8) * u32::try_from(namespace).unwrap()).await;
            burst(&window, JOBS, &serial, 1, namespace..namespace + 1).await
        };
        let ((_, total), _) =
            tokio::join!(biased; burst(&window, JOBS, &serial, 10, 0..1), join_all((1..1000).map(single)));
        assert!(total < serial.each * 400, "the single writes take as long as 1,000 of {each_ms} ms: {total:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_namespace_that_was_slow_once_is_not_starved_by_hundreds_of_busy_ones() {
    let (window, server) = (window(), webhook(1, 100));
    burst(&window, PODS, &webhook(1, 6000), 1, 400..401).await;
    let steady = async |namespace: usize| {
        for _ in 0..10 {
            burst(&window, PODS, &server, 1, namespace..namespace + 1).await;
        }
    };
    let (_, (_, total)) =
        tokio::join!(biased; join_all((0..400).map(steady)), burst(&window, PODS, &server, 1, 400..401));
    assert!(total < Duration::from_secs(15), "the others go on for 400 s: {total:?}");
}

#[tokio::test(start_paused = true)]
async fn cancelled_writes_leave_no_permit_or_flow_behind() {
    for creates in [JOBS, JOBS_WITH_DEADLINE] {
        let window = window();
        timeout(Duration::from_secs(3), burst(&window, creates, &webhook(1, 100), 5000, 0..7)).await.unwrap_err();
        sleep(SLOW_FOR).await;
        let mut state = window.lock();
        state.sweep(window.clock.mono());
        let Flows { flows, waiting, with_deadline, idle_by_backlog, credits, probes, extra_probes } =
            &state.kinds[&creates.0];
        assert_eq!((with_deadline.len(), idle_by_backlog.len(), *extra_probes), (0, 0, 0));
        assert_eq!((*probes, flows.len(), waiting.len(), credits.earned.used), (0, 0, 0, 0));
        assert_eq!(window.metrics.queued(Lane::Create).get(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn jobs_with_deadlines_get_five_permits_beside_hanging_pods_and_leave_a_reserve() {
    for namespaces in [1, 2, 5] {
        let (window, hanging, healthy) = (window(), webhook(1000, 10_000), webhook(64, 10));
        let other = async {
            sleep(Duration::from_secs(45)).await;
            assert_eq!([JOBS, PODS].map(|(kind, _)| window.lock().probes_like(kind)), [5, 1], "{namespaces}");
            for write in [JOBS, PODS] {
                assert_eq!(burst(&window, write, &healthy, 1, 10..11).await.1, healthy.each);
            }
        };
        let [pods, jobs] = [PODS, JOBS_WITH_DEADLINE].map(|write| burst(&window, write, &hanging, 50, 0..namespaces));
        tokio::join!(biased; pods, jobs, other);
    }
}

#[tokio::test(start_paused = true)]
async fn the_deadlines_of_one_namespace_do_not_slow_the_jobs_of_another_behind_the_same_webhook() {
    let beside = async |write| {
        let (window, hanging) = (window(), webhook(1000, 10_000));
        let (_, (_, total)) =
            tokio::join!(biased; burst(&window, write, &hanging, 200, 0..1), burst(&window, JOBS, &hanging, 20, 1..2));
        total
    };
    assert!(beside(JOBS_WITH_DEADLINE).await <= beside(JOBS).await);
}

#[tokio::test(start_paused = true)]
async fn extra_probes_leave_the_whole_reserve_to_idle_namespaces() {
    let (window, hanging, healthy) = (window(), webhook(1000, 10_000), webhook(64, 10));
    let after = async |seconds, webhook, namespace| {
        sleep(Duration::from_secs(seconds)).await;
        burst(&window, JOBS, webhook, 1, namespace..namespace + 1).await.1
    };
    let (_, _, total) = tokio::join!(biased; burst(&window, JOBS_WITH_DEADLINE, &hanging, 50, 0..1), after(21, &hanging, 1), after(22, &healthy, 2));
    assert_eq!(total, healthy.each);
}

#[tokio::test(start_paused = true)]
async fn deadlines_do_not_overload_a_serial_webhook_that_copes_without_them() {
    for creates in [JOBS, JOBS_WITH_DEADLINE] {
        let (window, serial) = (window(), webhook(1, 1800));
        let run = async |_| {
            let (job, _) = burst(&window, creates, &serial, 1, 0..1).await;
            job.max(burst(&window, PODS, &serial, 1, 0..1).await.0)
        };
        let longest = join_all((0..24).map(run)).await.into_iter().max().unwrap();
        assert!(longest < WEBHOOK_TIMEOUT, "{creates:?}: {longest:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_write_gets_an_extra_probe_only_once_its_deadline_is_near() {
    let window = window();
    let send_by = Some(WallTime::UNIX_EPOCH + Duration::from_secs(3600));
    let ticket = Ticket { has_deadline: true, send_by, ..Ticket::new("test", "n".into(), Lane::Create) };
    let start = window.clock.mono();
    let _permits = join_all((0..DEADLINE_PROBES).map(|_| window.enter(JOBS.0, &ticket))).await;
    assert_eq!((window.clock.mono() - start).as_secs(), 3300);
}
