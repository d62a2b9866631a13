//! One of the two planes, with the Jobs and what the script does to them.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use cronjob_controller::clock::Clock;
use cronjob_controller::model::compare_versions;
use futures::future::join_all;
use serde_json::{Value, json};

use super::cases::{Case, shortest_run};
use super::facts;
use super::script::{Deed, Step, Which, ended};
use crate::side_by_side::plane::{Plane, Seen, path};
use crate::side_by_side::record::Record;

/// For a step; longer than the second back-off of a Job.
const PATIENCE: Duration = Duration::from_secs(45);
const LOOK_EVERY: Duration = Duration::from_millis(100);

pub(crate) struct Stage {
    pub(crate) plane: Plane,
    clock: Clock,
    jobs: Arc<Mutex<Seen>>,
    pods: Arc<Mutex<Seen>>,
}

impl Stage {
    pub(crate) fn begin(mut plane: Plane) -> Self {
        let (jobs, pods) = (plane.watch("jobs"), plane.watch("pods"));
        Self { plane, clock: Clock::system(), jobs, pods }
    }

    /// Plays the cases concurrently, and returns their records in the same order.
    pub(crate) async fn play_all(&self, cases: &[&Case]) -> Vec<Record> {
        let mut records = join_all(cases.iter().map(|case| self.play(case))).await;
        self.conclude(cases, &mut records).await;
        records
    }

    /// Plays one case to its end, or to a step that waits in vain.
    async fn play(&self, case: &Case) -> Record {
        let mut record = Record::new(&facts::REPEATED);
        for (number, step) in case.script.iter().enumerate() {
            if !self.take(case.name, step).await {
                record.fact(format!("in vain: step {number}"));
                break;
            }
        }
        record
    }

    /// Adds to the record of each case what there is in the end, when nothing happens any more.
    async fn conclude(&self, cases: &[&Case], records: &mut [Record]) {
        let events = self.plane.last_events().await;
        let pods = self.pods.lock().unwrap();
        let names = facts::names(&pods);
        for (case, record) in cases.iter().zip(records) {
            let lines = facts::job(self.job(case.name).as_ref()).into_iter().chain(facts::pods(case.name, &pods));
            lines.for_each(|line| record.fact(facts::normal(&line, &names)));
            events.iter().for_each(|event| record.event(event, "Job", case.name, |text| facts::normal(text, &names)));
        }
    }

    /// Whether what the step waits for came about.
    async fn take(&self, name: &str, step: &Step) -> bool {
        let job = format!("{}/{name}", path("jobs"));
        match step {
            Step::Create(spec) => {
                let object = json!({ "metadata": { "name": name }, "spec": spec });
                self.write("POST", &path("jobs"), &object).await;
            }
            Step::Patch(patch) => self.write("PATCH", &job, patch).await,
            Step::PatchStatus(patch) => self.write("PATCH", &format!("{job}/status"), patch).await,
            Step::Delete(policy) => self.write("DELETE", &job, &json!({ "propagationPolicy": policy })).await,
            Step::Beside(pod) => self.create_pod(pod).await,
            Step::PodsCached => return self.run_marker_job(name).await,
            Step::Pods(which, deed) => {
                let found = self.until(|| self.find(name, *which)).await;
                for pod in found.iter().flatten() {
                    self.happen(pod, *deed).await;
                }
                return found.is_some();
            }
            Step::Holds(condition) => return self.until(|| facts::holds(&self.job(name)?, condition)).await.is_some(),
            Step::Has(fields) => return self.until(|| has(&self.job(name)?["status"], fields)).await.is_some(),
            Step::Gone => return self.until(|| self.is_gone(name).then_some(())).await.is_some(),
            Step::Rest(seconds) => tokio::time::sleep(Duration::from_secs(*seconds)).await,
        }
        true
    }

    /// A watch delivers events in order: a controller that has counted this Job's Pod has seen all earlier Pods.
    async fn run_marker_job(&self, case: &str) -> bool {
        let name = format!("before-{case}");
        for step in shortest_run() {
            if !Box::pin(self.take(&name, &step)).await {
                return false;
            }
        }
        true
    }

    async fn happen(&self, pod: &str, deed: Deed) {
        let pod = format!("{}/{pod}", path("pods"));
        if let Some(status) = deed.status(self.clock.wall()) {
            self.write("PATCH", &format!("{pod}/status"), &status).await;
        }
        match deed {
            Deed::Delete => self.write("DELETE", &pod, &Value::Null).await,
            Deed::Leave => self.write("DELETE", &pod, &json!({ "gracePeriodSeconds": 0 })).await,
            Deed::Relabel => {
                let labels = json!({ "batch.kubernetes.io/controller-uid": "nobody" });
                self.write("PATCH", &pod, &json!({ "metadata": { "labels": labels } })).await;
            }
            _ => {}
        }
    }

    /// A Pod by hand; its status, which a POST would not take, is written after it.
    async fn create_pod(&self, pod: &Value) {
        self.write("POST", &path("pods"), pod).await;
        if let Some(phase) = pod["status"]["phase"].as_str() {
            let name = pod["metadata"]["name"].as_str().unwrap();
            let code = i32::from(phase == "Failed");
            let status = ended(self.clock.wall(), phase, code);
            self.write("PATCH", &format!("{}/{name}/status", path("pods")), &status).await;
        }
    }

    /// Sends a request that must succeed, and waits until the watches show what it did.
    async fn write(&self, method: &str, path: &str, body: &Value) {
        let answer =
            self.plane.send(method, path, body).await.unwrap_or_else(|error| panic!("{method} {path}: {error}"));
        let seen = if answer["kind"] == "Pod" { &self.pods } else { &self.jobs };
        let name = answer["metadata"]["name"].as_str().unwrap_or_default();
        let version = |object: &Value| object["metadata"]["resourceVersion"].as_str().unwrap_or_default().to_owned();
        let is_shown = || {
            let shown = seen.lock().unwrap().now.get(name).map(version);
            shown
                .is_none_or(|shown| compare_versions(&shown, &version(&answer)) != Some(std::cmp::Ordering::Less))
                .then_some(())
        };
        self.until(is_shown).await.unwrap_or_else(|| panic!("{method} {path} is not seen"));
    }

    fn job(&self, name: &str) -> Option<Value> {
        self.jobs.lock().unwrap().now.get(name).cloned()
    }

    /// Whether neither the Job exists nor any Pod that it owns.
    fn is_gone(&self, job: &str) -> bool {
        let owned = |pod: &Value| facts::is_of(pod, job) && !pod["metadata"]["ownerReferences"].is_null();
        self.job(job).is_none() && !self.pods.lock().unwrap().now.values().any(owned)
    }

    /// Names of the Pods, once there are enough.
    fn find(&self, job: &str, which: Which) -> Option<Vec<String>> {
        let seen = self.pods.lock().unwrap();
        let own = seen.now.values().filter(|pod| facts::is_of(pod, job));
        let mut found: Vec<&Value> = own.filter(|pod| fits(pod, which)).collect();
        found.sort_by_key(|pod| {
            let text = |field: &str| pod["metadata"][field].as_str().unwrap_or_default().to_owned();
            (facts::index(pod), text("creationTimestamp"), text("name"))
        });
        let wanted = if let Which::Living(count) = which { count } else { found.len().max(1) };
        let names = found.iter().take(wanted).map(|pod| pod["metadata"]["name"].as_str().unwrap().to_owned());
        let names: Vec<String> = names.collect();
        (names.len() == wanted).then_some(names)
    }

    /// Waits until `look` finds something; `None` after [`PATIENCE`].
    async fn until<T>(&self, look: impl Fn() -> Option<T>) -> Option<T> {
        let until = self.clock.mono() + PATIENCE;
        while self.clock.mono() < until {
            if let Some(found) = look() {
                return Some(found);
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        None
    }
}

fn fits(pod: &Value, which: Which) -> bool {
    let going = !pod["metadata"]["deletionTimestamp"].is_null();
    let lives = !going && !["Succeeded", "Failed"].iter().any(|phase| pod["status"]["phase"] == *phase);
    match which {
        Which::Living(_) => lives,
        Which::Index(index) => lives && facts::index(pod) == Some(index),
        Which::Going => going,
    }
}

/// Whether `status` has all of `fields`; a number that is absent is 0.
fn has(status: &Value, fields: &Value) -> Option<()> {
    let is = |(field, value): (&String, &Value)| status[field] == *value || (*value == 0 && status[field].is_null());
    fields.as_object().unwrap().iter().all(is).then_some(())
}
