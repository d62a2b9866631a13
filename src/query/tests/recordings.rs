//! Replays the watch events of failing runs from a real kubelet, Job controller and Volcano, and checks their
//! diagnoses. `tests/live` makes the recordings. Each recorded CronJob has the expected results in its annotations.

use std::collections::{BTreeMap, HashMap};
use std::io::{BufRead, BufReader};

use flate2::read::GzDecoder;

use super::*;
use crate::api::pod::WirePod;
use crate::diagnosis::FormerPods;
use crate::model::{ObjectKey, Uid};

/// What a controller would know after watching from the start. The CronJobs have no run history.
#[derive(Default)]
struct Replay {
    cronjobs: Vec<Value>,
    /// The last state of each Job, and whether it has been deleted.
    jobs: BTreeMap<ObjectKey, (Arc<JobObject>, bool)>,
    pods: BTreeMap<ObjectKey, Arc<PodAttempt>>,
    /// The last version of each Pod.
    objects: BTreeMap<ObjectKey, Value>,
    former: HashMap<Uid, FormerPods>,
    events: BTreeMap<ObjectKey, Arc<StoredEvent>>,
    now: WallTime,
}

impl Replay {
    fn read(name: &str, flavor: Flavor) -> Self {
        let path = format!("{}/tests/fixtures/causes/{name}.jsonl.gz", env!("CARGO_MANIFEST_DIR"));
        let mut replay = Self::default();
        for line in BufReader::new(GzDecoder::new(std::fs::File::open(path).unwrap())).lines() {
            let event: Value = serde_json::from_str(&line.unwrap()).unwrap();
            replay.apply(flavor, &event["object"], event["type"] == "DELETED");
        }
        replay
    }

    fn apply(&mut self, flavor: Flavor, object: &Value, is_gone: bool) {
        let text = object.to_string();
        match object["kind"].as_str().unwrap() {
            "CronJob" => self.cronjobs.push(object.clone()),
            "Job" => {
                let job = JobObject::decode(flavor, &text).unwrap();
                self.jobs.insert(job.key.clone(), (job.into(), is_gone));
            }
            "Pod" => {
                let wire = WirePod::decode(&text).unwrap();
                let pod = Arc::new(PodAttempt::of(
                    &wire,
                    self.pods.remove(&wire.metadata.key()).as_deref(),
                    WallTime::UNIX_EPOCH,
                    &Default::default(),
                ));
                self.objects.insert(pod.pod.clone(), object.clone());
                match is_gone {
                    true => self.former.entry(pod.job_uid.clone()).or_default().remember(pod),
                    false => _ = self.pods.insert(pod.pod.clone(), pod),
                }
            }
            _ => {
                let event = StoredEvent::decode(&text, &Default::default()).unwrap();
                self.now = self.now.max(event.last);
                if event.can_explain() || &*event.object_kind == "PodGroup" {
                    self.events.insert(event.key.clone(), event.into());
                }
            }
        }
    }

    fn check(&self, flavor: Flavor, cronjob: &Value) {
        let record = Arc::new(CronJobRecord::decode(flavor, &cronjob.to_string()).unwrap());
        let is_own = |job: &JobObject| job.controller.as_ref().is_some_and(|owner| owner.uid == record.uid);
        let (job, is_gone) = self.jobs.values().find(|(job, _)| is_own(job)).unwrap();
        let mut evidence = Evidence::default();
        let current = self.pods.values().filter(|pod| pod.job_uid == job.uid).cloned().collect();
        evidence.add_pods(&job.uid, self.former.get(&job.uid).cloned().unwrap_or_default().with(current));
        evidence.add_events(self.events.values().cloned().collect());
        let snapshot = CronJobSnapshot {
            cronjob: record,
            jobs: Some(vec![job.clone()]),
            calendar: None,
            leader: None,
            neighbours: None,
        };
        // The last event may be older than the end of the recording.
        let now = self.now + TimeDelta::seconds(30);
        let explanation = snapshot.explain(AsOf { now, local: Zone::UTC }, None, &evidence);
        let (run, context) = (explanation.run.as_ref().unwrap(), format!("{explanation:#?}"));
        let expected = |what| cronjob["metadata"]["annotations"][format!("expected/{what}")].as_str().unwrap();
        assert_eq!(run.cause_kind().unwrap_or_default(), expected("cause"), "{context}");
        assert!(run.message.as_ref().unwrap().contains(expected("message")), "{context}");
        assert!(json!(explanation.advice).to_string().contains(expected("advice")), "{context}");
        // Only the run history has the outcome of a deleted Job.
        assert!(*is_gone || explanation.cron_job.health.as_str() == expected("health"), "{context}");
    }
}

#[test]
fn each_recorded_run_has_the_cause_that_its_cronjob_expects() {
    for (name, flavor, count) in [("kubernetes", Flavor::Kubernetes, 20), ("volcano", Flavor::Volcano, 8)] {
        let replay = Replay::read(name, flavor);
        assert_eq!(replay.cronjobs.len(), count);
        replay.cronjobs.iter().for_each(|cronjob| replay.check(flavor, cronjob));
    }
}

#[test]
fn the_log_of_the_index_that_failed_first_is_the_default() {
    let replay = Replay::read("kubernetes", Flavor::Kubernetes);
    for prefix in ["corrupt-shard-observed", "peer-gone-adopted"] {
        let (job, _) = replay.jobs.values().find(|(job, _)| job.key.name.starts_with(prefix)).unwrap();
        let own = replay.objects.values().filter(|pod| pod["metadata"]["labels"]["job-name"] == *job.key.name);
        let mut pods = logs::Pods(own.map(|pod| serde_json::from_value(pod.clone()).unwrap()).collect());
        let log = pods.default_log(job).unwrap();
        assert!(pods.0.len() == 3 && log.pod.starts_with(&format!("{}-1-", job.key.name)), "{log:?}");
        assert_eq!(pods.narrow(job).unwrap().index, Some(1));
        assert_eq!(pods.logs(&logs::Containers::Default), [log]);
    }
}
