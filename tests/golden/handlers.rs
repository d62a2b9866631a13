//! The handler vectors: what the watch handlers of each upstream controller enqueue and emit, compared with ours. For
//! an update of a CronJob only the events are compared, because our controller enqueues every one at once.

use std::collections::BTreeMap;

use cronjob_controller::api;
use cronjob_controller::model::{CronJob, Flavor, Job, ObjectKey, Uid};
use cronjob_controller::reconcile::{Settings, edit_warning, on_job_updated, owner_of};
use cronjob_controller::schedule::Zone;
use serde::Deserialize;
use serde_json::Value;

use crate::compare::Event;
use crate::loader::load;
use crate::peers::{effective, panics};
use crate::server::text;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Vector {
    id: String,
    kind: String,
    process_time_zone: String,
    old: Option<Value>,
    new: Value,
    cached_cron_jobs: Vec<Value>,
    expect: Expect,
}

#[derive(Deserialize)]
struct Expect {
    queue: Vec<Queued>,
    events: Vec<Event>,
    panic: Option<String>,
}

#[derive(Deserialize)]
struct Queued {
    op: String,
    key: String,
}

impl Vector {
    fn local(&self) -> Zone {
        Zone::load(&self.process_time_zone, Zone::UTC).unwrap()
    }

    fn cronjob(object: &Value) -> CronJob {
        api::decode_cronjob(&object.to_string()).unwrap()
    }

    fn job(flavor: Flavor, object: Option<&Value>) -> Job {
        api::decode_job(flavor, &object.unwrap().to_string()).unwrap()
    }

    /// The CronJobs that an event of a Job enqueues.
    fn enqueued(&self, flavor: Flavor) -> Vec<ObjectKey> {
        let cached: BTreeMap<ObjectKey, Uid> =
            self.cached_cron_jobs.iter().map(Self::cronjob).map(|c| (c.key, c.uid)).collect();
        let owners = |key: &ObjectKey| cached.get(key).cloned();
        let new = Self::job(flavor, Some(&self.new));
        match self.kind.as_str() {
            "updateJob" => on_job_updated(flavor, &Self::job(flavor, self.old.as_ref()), &new, &owners),
            "addJob" | "deleteJob" | "deleteJobTombstone" => Vec::from_iter(owner_of(flavor, &new, &owners)),
            other => panic!("unknown kind {other}"),
        }
    }

    fn schedule(&self, object: &Value) -> String {
        effective(text(object, "/spec/schedule"), object["spec"]["timeZone"].as_str(), self.local())
    }

    /// The events that the record of a CronJob's update demands of us.
    fn wanted_events(&self, flavor: Flavor) -> Vec<Event> {
        // Volcano parses the schedule only if it or the zone changed, and never on a resync.
        let changed = |field| self.old.as_ref().is_some_and(|old| old.pointer(field) != self.new.pointer(field));
        let edited = changed("/metadata/resourceVersion") && (changed("/spec/schedule") || changed("/spec/timeZone"));
        // Rule `no-parser-panic`.
        if flavor == Flavor::Volcano && edited && panics(&self.schedule(&self.new)) {
            assert!(self.expect.panic.is_some(), "{}: the parser of the peer panics", self.id);
            let message = format!("unparseable schedule for cronjob: {}", text(&self.new, "/spec/schedule"));
            return vec![Event { kind: "Warning".into(), reason: "UnParseableCronJobSchedule".into(), message }];
        }
        assert_eq!(self.expect.panic, None, "{}", self.id);
        self.expect.events.clone()
    }
}

fn check_file(name: &str, total: usize, flavor: Flavor) {
    for vector in load::<Vector>(name, total) {
        if vector.kind == "updateCronJob" {
            let settings = Settings { flavor, local_zone: vector.local() };
            let [old, new] = [vector.old.as_ref().unwrap(), &vector.new].map(Vector::cronjob);
            let events = Vec::from_iter(edit_warning(settings, &old, &new).iter().map(Event::of));
            assert_eq!(events, vector.wanted_events(flavor), "{}", vector.id);
            continue;
        }
        let ours = Vec::from_iter(vector.enqueued(flavor).iter().map(|key| format!("add {key}")));
        let theirs = Vec::from_iter(vector.expect.queue.iter().map(|Queued { op, key }| format!("{op} {key}")));
        assert_eq!((ours, vector.wanted_events(flavor)), (theirs, Vec::new()), "{}", vector.id);
    }
}

#[test]
fn kubernetes_watch_events_agree_on_every_vector() {
    check_file("k8s-handlers", 500, Flavor::Kubernetes);
}

#[test]
fn volcano_watch_events_agree_on_every_vector() {
    check_file("volcano-handlers", 300, Flavor::Volcano);
}
