//! The CronJobs of a test, and the check that each of their runs got one Job and one Pod.

use std::time::Duration;

use chrono::{DateTime, DurationRound, TimeDelta, Utc};
use cronjob_controller::clock::Clock;
use http::Method;
use serde_json::{Value, json};

use super::cluster::Cluster;
use crate::support::installed::pod_template;
use crate::support::request::request;

const CRONJOBS: &str = "/apis/batch/v1/namespaces/default/cronjobs";

/// Times are given in seconds after the first scheduled time.
pub(super) struct Runs {
    first: DateTime<Utc>,
    /// The name of each expected Job, and its scheduled time.
    expected: Vec<(String, i64)>,
}

impl Runs {
    /// Chooses the first scheduled time, so that there is time to create the CronJobs and no other minute begins before.
    pub(super) async fn from_next_minute() -> Self {
        let earliest = Clock::system().wall() + TimeDelta::seconds(20);
        let first = earliest.duration_round_up(TimeDelta::minutes(1)).unwrap();
        let runs = Self { first, expected: Vec::new() };
        runs.sleep_until(-59).await;
        runs
    }

    pub(super) async fn sleep_until(&self, second: i64) {
        let left = self.first + TimeDelta::seconds(second) - Clock::system().wall();
        tokio::time::sleep(left.to_std().unwrap_or(Duration::ZERO)).await;
    }

    /// Creates five CronJobs that run every minute, and expects their runs up to `last_minute`.
    pub(super) async fn add_frequent(&mut self, cluster: &Cluster, last_minute: i64) {
        let ttl = json!({"spec": {"ttlSecondsAfterFinished": 0}});
        for (name, spec) in [
            ("allow", json!({})),
            ("forbid", json!({"concurrencyPolicy": "Forbid"})),
            ("replace", json!({"concurrencyPolicy": "Replace"})),
            ("ttl", json!({"jobTemplate": ttl})),
            ("deadline", json!({"startingDeadlineSeconds": 30})),
        ] {
            self.create(cluster, name, "* * * * *", spec, 0).await;
            (0..=last_minute).for_each(|minute| self.expect(name, minute));
        }
    }

    /// Creates one daily CronJob for each of `minutes`.
    pub(super) async fn add_daily(&mut self, cluster: &Cluster, minutes: &[i64]) {
        for (index, minute) in minutes.iter().enumerate() {
            let (name, time) = (format!("daily{index}"), self.first + TimeDelta::minutes(*minute));
            self.create(cluster, &name, &time.format("%M %H * * *").to_string(), json!({}), *minute).await;
            self.expect(&name, *minute);
        }
    }

    async fn create(&self, cluster: &Cluster, name: &str, schedule: &str, mut spec: Value, first_minute: i64) {
        spec["schedule"] = schedule.into();
        spec["timeZone"] = "Etc/UTC".into();
        spec["jobTemplate"]["spec"]["template"] = pod_template("complete");
        let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": spec});
        request(&cluster.admin, Method::POST, CRONJOBS, &cronjob).await.unwrap();
        let is_in_time = self.now() < (first_minute * 60) as f64;
        assert!(is_in_time, "the machine is too slow to create {name} before its first run");
    }

    fn expect(&mut self, cronjob: &str, minute: i64) {
        self.expected.push((format!("{cronjob}-{}", self.first.timestamp() / 60 + minute), minute * 60));
    }

    /// Asserts that each run got exactly one Job and one Pod, and that nothing else was created.
    #[track_caller]
    pub(super) fn assert_each_ran_once(&self, cluster: &Cluster) {
        let counts = self.expected.iter().map(|(job, _)| (job, cluster.jobs.of(job).len(), cluster.pods.of(job).len()));
        let wrong: Vec<_> = counts.filter(|(_, jobs, pods)| (*jobs, *pods) != (1, 1)).collect();
        let total = self.expected.len();
        assert!(wrong.is_empty(), "{} of {total} runs are wrong (name, Jobs, Pods): {wrong:?}", wrong.len());
        assert_eq!([cluster.jobs.of("").len(), cluster.pods.of("").len()], [total; 2]);
    }

    /// When the last Job and the last Pod of the runs at `scheduled` were created.
    pub(super) fn last_job_and_pod(&self, cluster: &Cluster, scheduled: i64) -> [f64; 2] {
        [&cluster.jobs, &cluster.pods].map(|creations| {
            let jobs = self.expected.iter().filter(|(_, second)| *second == scheduled);
            let last = jobs.flat_map(|(job, _)| creations.of(job)).max().unwrap();
            (last - self.first).as_seconds_f64()
        })
    }

    /// The current time.
    pub(super) fn now(&self) -> f64 {
        (Clock::system().wall() - self.first).as_seconds_f64()
    }
}
