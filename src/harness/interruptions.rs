//! Tests that interrupt CronJob reconciles at each request, while the caches lag: the process crashes before or after
//! the request arrives, the request or its response is lost, or the API server returns 500.
//!
//! [`Server`] asserts that no run starts twice or beyond the concurrency limit. Each test then stops the faults and
//! checks that the CronJob recovers.

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::TimeDelta;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::monitored::FixedSources;
use super::server::{CacheSnapshot, Server};
use super::{failed, failure};
use crate::api::history_size;
use crate::model::{Adoption, CronJobSelector, Flavor, JobResult, MANAGED_LABEL, Policy, RunRecord, WallTime};
use crate::monitor::{Monitor, MonitorState};
use crate::plan::{MissedRuns, PREFIX};
use crate::reconcile::{Context, Failover, Memory, Protection, Reconcile, Settings};
use crate::schedule::Zone;

const FLAVORS: [Flavor; 2] = [Flavor::Kubernetes, Flavor::Volcano];
const POLICIES: [&str; 3] = ["Allow", "Forbid", "Replace"];
/// Sets of annotations, each with the number of manual runs that it requests. `managed` stands for the label and the
/// starting deadline of an adopted CronJob.
const ANNOTATIONS: [(&[(&str, &str)], usize); 7] = [
    (&[], 0),
    (&[("managed", ""), ("jitter", "20s")], 0),
    (&[("missed-runs", "all"), ("max-active", "2")], 0),
    (&[("max-duration", "90s"), ("pause-after-failures", "99")], 0),
    (&[("run.a", "now")], 1),
    (&[("run.b", "2024-03-01T08:00..2024-03-01T08:03"), ("exclude", "08:01..08:02")], 3),
    (&[("managed", ""), ("run.a", "now"), ("run.b", "2024-03-01T08:00..2024-03-01T08:01"), ("max-active", "2")], 3),
];

/// `minutes` after 2024-03-01 10:00 UTC.
fn at(minutes: i64) -> WallTime {
    WallTime::from_timestamp(1_709_287_200, 0).unwrap() + TimeDelta::minutes(minutes)
}

fn cronjob(policy: &str, history_limit: Option<i32>, annotations: &[(&str, &str)]) -> Value {
    let mut cronjob = json!({
        "metadata": {"namespace": "ns", "name": "cj", "uid": "u", "resourceVersion": "1", "creationTimestamp": at(0)},
        "spec": {"schedule": "* * * * *", "concurrencyPolicy": policy, "successfulJobsHistoryLimit": history_limit},
    });
    for (key, value) in annotations {
        if *key == "managed" {
            cronjob["metadata"]["labels"][MANAGED_LABEL] = "true".into();
            cronjob["spec"]["startingDeadlineSeconds"] = 0.into();
        } else {
            cronjob["metadata"]["annotations"][format!("{PREFIX}{key}")] = (*value).into();
        }
    }
    cronjob
}

/// What happens to one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RequestOutcome {
    Success,
    /// The process dies; the request was never sent.
    CrashBefore,
    /// The process dies; the request was applied.
    CrashAfter,
    /// The request is lost.
    LostBefore,
    /// The request is applied, and its response is lost.
    LostAfter,
    /// The API server responds with 500.
    ServerError,
}

const OUTCOMES: [RequestOutcome; 6] = [
    RequestOutcome::Success,
    RequestOutcome::CrashBefore,
    RequestOutcome::CrashAfter,
    RequestOutcome::LostBefore,
    RequestOutcome::LostAfter,
    RequestOutcome::ServerError,
];

/// One controller process and the API server, with one CronJob.
struct World {
    server: Server,
    memory: Memory,
    monitor: MonitorState,
    /// The keys of the notifications that the receiver has.
    delivered: BTreeSet<String>,
    cache: CacheSnapshot,
    failover: Option<Failover>,
    /// The second within each minute at which reconciles run.
    second: i64,
    /// The outcomes of the coming requests. Once they are used up, every request succeeds.
    outcomes: std::vec::IntoIter<RequestOutcome>,
}

impl World {
    fn new(flavor: Flavor, cronjob: Value, outcomes: Vec<RequestOutcome>) -> Self {
        let server = Server::new(flavor, cronjob);
        Self {
            cache: server.cache(),
            server,
            memory: Memory::default(),
            monitor: MonitorState::default(),
            delivered: BTreeSet::new(),
            failover: None,
            second: 30,
            outcomes: outcomes.into_iter(),
        }
    }

    /// Reconciles once in `minute`, and returns the number of requests. After a crash, the actor's state is empty and
    /// the caches are synced.
    fn reconcile(&mut self, minute: i64) -> usize {
        let (now, cronjob) = (at(minute) + TimeDelta::seconds(self.second), self.cache.cronjob.clone());
        let beside_built_in = cronjob.adoption == Adoption::Marked;
        let is_protected = Protection::is_needed(&cronjob, Duration::from_secs(3600), beside_built_in);
        let context = Context {
            failover: self.failover,
            selector: if beside_built_in { CronJobSelector::MANAGED } else { CronJobSelector::default() },
            history_size: Some(history_size),
            reads_history: true,
            writes_history: true,
            protection: if is_protected { Protection::Finalizer } else { Protection::None },
            ended_jobs: self.cache.jobs.iter().filter(|job| job.deleting).map(|job| job.uid.clone()).collect(),
            ..Context::default()
        };
        let settings = Settings { flavor: self.server.flavor, local_zone: Zone::UTC };
        let (jobs, delivered) = (self.cache.jobs.clone(), self.delivered.clone());
        let sources = FixedSources { flavor: settings.flavor, selector: context.selector, jobs, delivered, now };
        let mut monitor = Monitor::begin(&sources, &mut self.monitor, &cronjob);
        let mut reconcile = Reconcile::begin(settings, context, cronjob, &self.cache, &mut self.memory, now);
        let (mut response, mut requests) = (None, 0);
        while let Some(request) = sources.next_request(&mut reconcile, &mut monitor, response.take()) {
            requests += 1;
            let outcome = self.outcomes.next().unwrap_or(RequestOutcome::Success);
            let arrives =
                matches!(outcome, RequestOutcome::Success | RequestOutcome::CrashAfter | RequestOutcome::LostAfter);
            let server_response = arrives.then(|| self.server.apply(&request, now));
            response = match outcome {
                RequestOutcome::Success => server_response,
                RequestOutcome::LostBefore | RequestOutcome::LostAfter => Some(failed(&request, failure(0, ""))),
                RequestOutcome::ServerError => Some(failed(&request, failure(500, "InternalError"))),
                RequestOutcome::CrashBefore | RequestOutcome::CrashAfter => {
                    drop((reconcile, monitor));
                    self.monitor = MonitorState::default();
                    let failover = Failover {
                        at: now,
                        previous_renewal: Some(now),
                        cache_is_current: true,
                        includes_jobs: false,
                        has_uncounted_success: false,
                    };
                    (self.memory, self.cache, self.failover) = (Memory::default(), self.server.cache(), Some(failover));
                    return requests;
                }
            };
        }
        self.delivered.extend(sources.finish(&mut reconcile, &monitor));
        requests
    }

    fn sync_caches(&mut self) {
        self.cache = self.server.cache();
    }

    /// Reconciles until no request is sent. Then asserts that `status.active` lists exactly the running Jobs.
    fn reconcile_until_idle(&mut self, minute: i64) {
        for _ in 0..60 {
            self.sync_caches();
            let delivered = self.delivered.len();
            if self.reconcile(minute) == 0 && self.delivered.len() == delivered {
                let mut active: Vec<_> = self.server.cronjob.status.active.iter().map(|entry| &entry.uid).collect();
                active.sort();
                return assert_eq!(active, self.server.running().map(|job| &job.uid).collect::<Vec<_>>());
            }
        }
        panic!("the reconciles do not end");
    }

    /// Stops the faults, and asserts that the newest scheduled run and all `requested` manual runs start, and that
    /// their notifications are delivered.
    fn assert_recovers(&mut self, minute: i64, requested: usize) {
        // A failed write of the history is retried after a few seconds.
        (self.outcomes, self.second) = (Vec::new().into_iter(), 40);
        self.reconcile_until_idle(minute);
        let (cronjob, policy) = (&self.server.cronjob, self.server.cronjob.policy());
        if cronjob.spec.policy != Policy::Forbid
            && policy.max_active.is_none()
            && policy.missed_runs == MissedRuns::Latest
        {
            assert_eq!(cronjob.status.last_schedule_time, Some(at(minute)));
        }
        while self.server.running().next().is_some() {
            self.server.finish_one(at(minute) + TimeDelta::seconds(30));
            self.reconcile_until_idle(minute);
        }
        assert_eq!(self.server.cronjob.status.last_schedule_time, Some(at(minute)));
        assert_eq!(self.server.created.iter().filter(|name| name.contains(['m', 'b'])).count(), requested);
        let (cronjob, history) = (&self.server.cronjob, self.server.cronjob.history.get());
        // A crash can leave no record of a success: before Volcano's first history is written, or between the
        // deletion of a Job under a history limit of 0 and the write of its result.
        let is_success =
            |run: &RunRecord| matches!(run, RunRecord::Finished(run) if run.result == JobResult::Succeeded);
        let has_success = history.log.runs.iter().any(is_success);
        let is_delivered = self.delivered.iter().any(|key| key.contains("succeeded") || key.contains("recovered"));
        assert!(is_delivered || !has_success, "{history:?}");
        assert!(history.reports.unsent.is_empty(), "{cronjob:?}");
    }
}

#[test]
#[ignore = "slow"]
fn recovers_from_any_single_interruption_in_three_runs() {
    for (flavor, policy) in FLAVORS.into_iter().flat_map(|flavor| POLICIES.map(|policy| (flavor, policy))) {
        for ((annotations, requested), outcome) in
            ANNOTATIONS.into_iter().flat_map(|set| OUTCOMES.map(|outcome| (set, outcome)))
        {
            for successes in 0..20 {
                let outcomes = [vec![RequestOutcome::Success; successes], vec![outcome]].concat();
                let mut world = World::new(flavor, cronjob(policy, Some(0), annotations), outcomes);
                for minute in 1..=3 {
                    world.reconcile(minute);
                    world.reconcile(minute);
                    world.sync_caches();
                    if minute == 2 {
                        world.server.finish_one(at(2) + TimeDelta::seconds(30));
                    }
                }
                world.assert_recovers(3, requested);
            }
        }
    }
}

/// One action in a generated scenario.
#[derive(Clone, Debug)]
enum Action {
    Reconcile,
    /// The caches catch up with the API server. They do not change otherwise.
    Sync,
    /// The clock advances by one minute.
    Minute,
    /// One running Job completes.
    Finish,
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let one = prop_oneof![
        5 => Just(Action::Reconcile),
        2 => Just(Action::Sync),
        2 => Just(Action::Minute),
        1 => Just(Action::Finish),
    ];
    prop::collection::vec(one, 1..40)
}

fn outcomes() -> impl Strategy<Value = Vec<RequestOutcome>> {
    let one = prop_oneof![6 => Just(RequestOutcome::Success), 4 => prop::sample::select(&OUTCOMES[1..])];
    prop::collection::vec(one, 0..60)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4_000))]

    #[test]
    #[ignore = "slow"]
    fn recovers_from_any_number_of_interruptions_with_lagging_caches(
        flavor in prop::sample::select(&FLAVORS[..]),
        policy in prop::sample::select(&POLICIES[..]),
        (annotations, requested) in prop::sample::select(&ANNOTATIONS[..]),
        actions in actions(),
        history_limit in prop::sample::select(&[None, Some(0), Some(1)][..]),
        outcomes in outcomes(),
    ) {
        let mut world = World::new(flavor, cronjob(policy, history_limit, annotations), outcomes);
        let mut minute = 1;
        for action in actions {
            match action {
                Action::Reconcile => { world.reconcile(minute); }
                Action::Sync => world.sync_caches(),
                Action::Minute => minute += 1,
                Action::Finish => world.server.finish_one(at(minute) + TimeDelta::seconds(30)),
            }
        }
        world.assert_recovers(minute, requested);
    }
}
