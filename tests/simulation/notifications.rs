//! Invariants `NoLostNotification` and `NoFalseNotification`: no notification is lost or false, although the receiver
//! has faults of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cronjob_controller::clock::Clock;
use cronjob_controller::notify::{DeliveryError, Notifier, Request, Response};
use cronjob_controller::sandbox::store::Change;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::engine::{Dice, Entry, Invariant, MINUTE, Ms, Recorder, Violation, What};
use crate::transport::{Reply, mock_transport};

/// The receiver is down for the first minutes of each period.
const PERIOD: Ms = 47 * MINUTE;
const OUTAGE: Ms = 3 * MINUTE;
const WANTED_SKIPS: [&str; 9] = [
    "Paused",
    "NotBefore",
    "NotAfter",
    "Excluded",
    "Calendar",
    "NoCatchUp",
    "Failures",
    "Suspended",
    "ScheduleChanged",
];

/// The other seeds run without a receiver, as most installations do.
fn has_receiver(seed: u64) -> bool {
    seed % 5 != 1
}

fn exports_all(seed: u64) -> bool {
    seed % 8 == 2
}

pub(crate) fn notifier(seed: u64, chaos: Ms, clock: Clock, recorder: Recorder) -> Notifier {
    if !has_receiver(seed) {
        return Notifier::default();
    }
    let config = json!({"receivers": [
        {"name": "all", "type": "cloudevents", "urlFile": "unused", "default": true, "allOutcomes": exports_all(seed)},
    ]});
    let receiver = Receiver { dice: Mutex::new(Dice::new(seed ^ recorder.now(), "receiver")), chaos, recorder };
    let receiver = Arc::new(receiver);
    let transport = mock_transport(move |request| Arc::clone(&receiver).respond(request));
    Notifier::with_transport(&serde_json::from_value(config).unwrap(), clock, seed, transport)
}

struct Receiver {
    dice: Mutex<Dice>,
    chaos: Ms,
    recorder: Recorder,
}

impl Receiver {
    /// Draws the fault when the request is sent, and responds after a delay.
    fn respond(self: Arc<Self>, request: Request) -> impl Future<Output = Reply> {
        let now = self.recorder.now();
        let fault = if now < self.chaos { self.dice.lock().unwrap().between(0, 39) } else { u64::MAX };
        async move {
            tokio::time::sleep(Duration::from_millis(30)).await;
            match fault {
                _ if now < self.chaos && now % PERIOD < OUTAGE => return Ok(Response::new(503, "")),
                0 => return Ok(Response::new(429, "")),
                1 => std::future::pending().await,
                _ => {}
            }
            let event: Value = serde_json::from_str(&request.body).unwrap();
            self.recorder.note(What::Notified(event["id"].as_str().unwrap().to_owned()));
            // It was accepted, and the response is lost.
            if fault == 2 { Err(DeliveryError::Connection("reset".into())) } else { Ok(Response::new(202, "")) }
        }
    }
}

#[derive(Deserialize)]
struct Record {
    #[serde(default)]
    unsent: Vec<Vec<Value>>,
    #[serde(default, rename = "unsentDetails")]
    details: Vec<Value>,
    runs: Vec<Run>,
}

#[derive(Deserialize)]
struct Run {
    at: String,
    to: Option<String>,
    request: Option<String>,
    job: Option<String>,
    result: String,
    reason: Option<String>,
}

fn id(uid: &str, request: Option<&str>, job: Option<&str>, at: &str, kind: &str) -> String {
    let parts = [Some(uid), request, request.and(job), Some(at), Some(kind)];
    Vec::from_iter(parts.into_iter().flatten()).join("/")
}

/// Whatever a stored history has shown is owed, unless its CronJob was deleted while the notification was unsent.
pub(crate) fn judge(seed: u64, entries: &[Entry]) -> Vec<Violation> {
    let (mut sent, mut owed) = (BTreeSet::new(), BTreeMap::new());
    let (mut failed_jobs, mut sent_failures, mut deleted) = (BTreeSet::new(), Vec::new(), BTreeSet::new());
    let mut is_over = false;
    for entry in entries.iter().filter(|_| has_receiver(seed)) {
        let changed = match &entry.what {
            What::Notified(id) => {
                sent_failures.extend(id.strip_suffix("/failed").map(|run| (entry.at, run)));
                sent.insert(id.as_str());
                continue;
            }
            What::Note(note) if note == "empty" => {
                is_over = true;
                continue;
            }
            What::Changed(changed) if ["cronjobs", "jobs"].contains(&changed.resource.plural) => changed,
            _ => continue,
        };
        let object = changed.object.value();
        let metadata = &object["metadata"];
        let is_deleted = matches!(changed.change, Change::Deleted) || metadata["deletionTimestamp"].is_string();
        if changed.resource.plural == "jobs" {
            let has_failed = ["Failed", "Terminated"].iter().any(|word| object["status"].to_string().contains(word));
            let owner = metadata["ownerReferences"][0]["uid"].as_str().filter(|_| has_failed || is_deleted);
            failed_jobs.extend(owner.map(str::to_owned));
            continue;
        }
        let uid = metadata["uid"].as_str().unwrap();
        let Some(text) = metadata["annotations"]["cronjob-controller.dev/history"].as_str() else { continue };
        let Some(record) = serde_json::from_str::<Record>(text).ok().filter(|_| text.contains(uid)) else { continue };
        let unsent = record.unsent.iter().enumerate().map(|(index, it)| {
            let job = record.details.get(index).and_then(|details| details["job"].as_str());
            id(uid, it.get(3).and_then(Value::as_str), job, it[1].as_str().unwrap(), it[0].as_str().unwrap())
        });
        if is_deleted {
            // At the end, only what has just happened may still be on its way.
            deleted
                .extend(unsent.filter(|id| {
                    !is_over || owed.get(id).is_some_and(|(at, _): &(Ms, String)| at + MINUTE > entry.at)
                }));
            continue;
        }
        let recorded = record.runs.iter().filter_map(|run| {
            let kind = match &*run.result {
                "failed" | "timedOut" | "replaced" => "failed",
                "skipped" if !WANTED_SKIPS.contains(&run.reason.as_deref()?) => "missed",
                _ => return None,
            };
            Some(id(uid, run.request.as_deref(), run.job.as_deref(), run.to.as_ref().unwrap_or(&run.at), kind))
        });
        for id in unsent.chain(recorded) {
            let about = || format!("{}/{}", changed.object.namespace(), changed.object.name());
            owed.entry(id).or_insert_with(|| (entry.at, about()));
        }
    }
    // A range of skips is announced by its last time, and is split if one of its runs starts after all.
    let is_covered = |id: &str| {
        let (uid, _) = id.split_once('/').unwrap();
        let mut later = sent.range(id..).take_while(|it| it.starts_with(uid));
        // A run has one event, so an unsent success can still become the recovery.
        let has_recovered =
            id.strip_suffix("/succeeded").is_some_and(|run| sent.contains(&*format!("{run}/recovered")));
        sent.contains(id) || has_recovered || id.ends_with("/missed") && later.any(|it| it.ends_with("/missed"))
    };
    let lost = owed.into_iter().filter(|(id, _)| !is_covered(id) && !deleted.contains(id));
    let lost = lost.map(|(id, (at, about))| Violation {
        invariant: Invariant::NoLostNotification,
        at,
        about,
        what: format!("{id} was never delivered"),
    });
    sent_failures.retain(|(_, run)| !failed_jobs.contains(run.split_once('/').unwrap().0));
    let invented = sent_failures.into_iter().map(|(at, run)| Violation {
        invariant: Invariant::NoFalseNotification,
        at,
        about: run.to_owned(),
        what: "a failure was announced, but no Job of the CronJob failed or was deleted".to_owned(),
    });
    lost.chain(invented).collect()
}
