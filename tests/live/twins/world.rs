//! One namespace with one CronJob of each pair.

use std::sync::{Arc, Mutex};

use chrono::{DateTime, SecondsFormat, TimeDelta, Utc};
use cronjob_controller::clock::Clock;
use http::Method;
use kube::Client;
use serde_json::{Value, json};
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use super::kind::Kind;
use super::script::{Action, EVERY_MINUTE, LEAP_DAY, Pair};
use crate::support::request::request;
use crate::support::watch::{Seen, follow};

/// Twin Jobs are created in the same burst, which takes a few seconds on a busy machine.
const SAME_TIME: TimeDelta = TimeDelta::seconds(10);

pub(super) struct World {
    pub(super) namespace: &'static str,
    kind: Kind,
    client: Client,
    cronjobs: Arc<Mutex<Seen>>,
    jobs: Arc<Mutex<Seen>>,
    _watches: Vec<AbortOnDropHandle<()>>,
}

/// What twins must agree on.
#[derive(Debug)]
pub(super) struct Facts {
    /// Each Job that was created, with its time. A repeated run occurs twice.
    created: Vec<(String, DateTime<Utc>)>,
    active: Vec<String>,
    last_schedule_time: Option<String>,
}

/// How a CronJob differs from its twin in the control, the world that is left alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Difference {
    /// They agree in everything, except that the control got one or more of its Jobs later.
    LateControl,
    Other,
}

impl Facts {
    pub(super) fn difference_from(&self, control: &Self) -> Option<Difference> {
        let has_same_status = self.active == control.active && self.last_schedule_time == control.last_schedule_time;
        if !has_same_status || self.created.len() != control.created.len() {
            return Some(Difference::Other);
        }
        let mut difference = None;
        for ((job, at), (control_job, control_at)) in self.created.iter().zip(&control.created) {
            if job != control_job || *at - *control_at > SAME_TIME {
                return Some(Difference::Other);
            }
            if *control_at - *at > SAME_TIME {
                difference = Some(Difference::LateControl);
            }
        }
        difference
    }
}

impl World {
    pub(super) async fn new(client: &Client, kind: Kind, namespace: &'static str) -> Self {
        request(client, Method::POST, "/api/v1/namespaces", &json!({"metadata": {"name": namespace}})).await.unwrap();
        let (cronjobs, jobs, client) = (Arc::default(), Arc::default(), client.clone());
        let mut world = Self { namespace, kind, client, cronjobs, jobs, _watches: Vec::new() };
        for (plural, seen) in [("cronjobs", world.cronjobs.clone()), ("jobs", world.jobs.clone())] {
            let watch = follow(world.client.clone(), world.path(plural), seen);
            world._watches.push(AbortOnDropHandle::new(TaskTracker::new().spawn(watch)));
        }
        world
    }

    fn path(&self, rest: &str) -> String {
        format!("/apis/{}/namespaces/{}/{rest}", self.kind.api_version(), self.namespace)
    }

    async fn send(&self, method: Method, rest: &str, body: Value) {
        request(&self.client, method, &self.path(rest), &body).await.unwrap();
    }

    /// `customize` changes each manifest before it is sent.
    pub(super) async fn create(&self, pairs: &[Pair], customize: impl Fn(&mut Value)) {
        for pair in pairs {
            let spec = json!({
                "schedule": EVERY_MINUTE, "timeZone": "Etc/UTC", "concurrencyPolicy": pair.policy,
                "jobTemplate": {"spec": self.kind.job_spec(pair.ttl_s)},
            });
            let (api_version, metadata) = (self.kind.api_version(), json!({"name": pair.name}));
            let mut cronjob = json!({"apiVersion": api_version, "kind": "CronJob", "metadata": metadata, "spec": spec});
            customize(&mut cronjob);
            self.send(Method::POST, "cronjobs", cronjob).await;
        }
    }

    fn cronjob(&self, name: &str) -> Value {
        self.cronjobs.lock().unwrap().now[name].clone()
    }

    /// The stored run histories.
    pub(super) fn histories(&self) -> Vec<Value> {
        let seen = self.cronjobs.lock().unwrap();
        let annotations = seen.now.values().map(|cronjob| &cronjob["metadata"]["annotations"]);
        let texts = annotations.filter_map(|annotations| annotations["cronjob-controller.dev/history"].as_str());
        texts.map(|text| text.parse().unwrap()).collect()
    }

    pub(super) fn created_jobs(&self) -> usize {
        self.jobs.lock().unwrap().changes.iter().filter(|(change, _)| *change == "came").count()
    }

    pub(super) fn facts(&self, name: &str) -> Facts {
        let mut created = Vec::new();
        for (change, job) in &self.jobs.lock().unwrap().changes {
            if *change == "came" && is_child(job, name) {
                created.push((name_of(job).to_owned(), creation_time(job)));
            }
        }
        created.sort();
        let status = self.cronjob(name)["status"].take();
        let entries = status["active"].as_array().into_iter().flatten();
        let mut active: Vec<String> = entries.map(|entry| entry["name"].as_str().unwrap().to_owned()).collect();
        active.sort();
        Facts { created, active, last_schedule_time: status["lastScheduleTime"].as_str().map(str::to_owned) }
    }

    fn oldest_unfinished_job(&self, name: &str) -> Option<Value> {
        let seen = self.jobs.lock().unwrap();
        let unfinished = seen.now.values().filter(|job| is_child(job, name) && !self.kind.has_finished(job));
        unfinished.min_by_key(|job| creation_time(job)).cloned()
    }

    pub(super) async fn act(&self, name: &str, action: Action) {
        let cronjob = self.cronjob(name);
        match (action, self.oldest_unfinished_job(name)) {
            (Action::Hang, _) | (Action::Succeed | Action::Fail | Action::DeleteJob, None) => {}
            (Action::Succeed | Action::Fail, Some(job)) => {
                let now = Clock::system().wall().to_rfc3339_opts(SecondsFormat::Secs, true);
                let status = self.kind.final_status(&job, action == Action::Succeed, &now);
                self.send(Method::PATCH, &format!("jobs/{}/status", name_of(&job)), json!({"status": status})).await;
            }
            (Action::DeleteJob, Some(job)) => {
                let options = json!({"propagationPolicy": "Background"});
                self.send(Method::DELETE, &format!("jobs/{}", name_of(&job)), options).await;
            }
            (Action::ToggleSuspend, _) => self.edit(name, json!({"suspend": cronjob["spec"]["suspend"] != true})).await,
            (Action::ToggleSchedule, _) => {
                let schedule = if cronjob["spec"]["schedule"] == EVERY_MINUTE { LEAP_DAY } else { EVERY_MINUTE };
                self.edit(name, json!({"schedule": schedule})).await;
            }
            (Action::CreateJobByHand, _) => self.create_job_by_hand(&cronjob).await,
        }
    }

    async fn edit(&self, name: &str, spec: Value) {
        self.send(Method::PATCH, &format!("cronjobs/{name}"), json!({"spec": spec})).await;
    }

    /// As `kubectl create job --from` does.
    async fn create_job_by_hand(&self, cronjob: &Value) {
        let (name, api_version) = (name_of(cronjob), self.kind.api_version());
        let owner = json!({
            "apiVersion": api_version, "kind": "CronJob", "name": name, "uid": cronjob["metadata"]["uid"], "controller": true,
        });
        let number = self.facts(name).created.len();
        let metadata = json!({"name": format!("{name}-by-hand-{number}"), "ownerReferences": [owner]});
        let spec = &cronjob["spec"]["jobTemplate"]["spec"];
        let job = json!({"apiVersion": api_version, "kind": "Job", "metadata": metadata, "spec": spec});
        self.send(Method::POST, "jobs", job).await;
    }
}

fn name_of(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap()
}

fn creation_time(object: &Value) -> DateTime<Utc> {
    object["metadata"]["creationTimestamp"].as_str().unwrap().parse().unwrap()
}

fn is_child(job: &Value, cronjob: &str) -> bool {
    job["metadata"]["ownerReferences"][0]["name"] == cronjob
}

#[test]
fn a_late_control_is_told_from_every_other_difference() {
    // Each Job with its delay in seconds.
    let facts = |jobs: &[(&str, i64)]| {
        let created =
            jobs.iter().map(|(name, delay_s)| (name.to_string(), DateTime::UNIX_EPOCH + TimeDelta::seconds(*delay_s)));
        Facts { created: created.collect(), active: Vec::new(), last_schedule_time: None }
    };
    let punctual = facts(&[("a", 0), ("b", 0)]);
    let nearly_late = facts(&[("a", 10), ("b", 0)]);
    let late = facts(&[("a", 11), ("b", 0)]);
    assert_eq!(punctual.difference_from(&nearly_late), None);
    assert_eq!(nearly_late.difference_from(&punctual), None);
    assert_eq!(punctual.difference_from(&late), Some(Difference::LateControl));
    assert_eq!(late.difference_from(&punctual), Some(Difference::Other));

    for twin in [
        facts(&[("a", 0), ("b", 11)]),
        facts(&[("a", 0), ("c", 0)]),
        facts(&[("a", 0)]),
        Facts { active: vec!["b".to_owned()], ..facts(&[("a", 0), ("b", 0)]) },
        Facts { last_schedule_time: Some("b".to_owned()), ..facts(&[("a", 0), ("b", 0)]) },
    ] {
        assert_eq!(twin.difference_from(&late), Some(Difference::Other), "{twin:?}");
    }
}
