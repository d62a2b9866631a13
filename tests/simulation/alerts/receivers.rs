//! Alertmanager, Healthchecks, Slack and a CloudEvents sink. Each records what it accepted as `CHANNEL NAMESPACE/NAME WORD`.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use cronjob_controller::clock::Clock;
use cronjob_controller::model::WallTime;
use cronjob_controller::notify::{Notifier, Request, Response};
use serde_json::{Value, json};

use crate::engine::{Dice, MINUTE, Ms, Recorder, What};
use crate::transport::{Reply, mock_transport};

/// Stands in place of a CronJob in a notice that alerts are held.
pub(super) const CONTROLLER: &str = "cronjob-controller";

/// The receivers are down for the last minutes of each period.
const PERIOD: Ms = 97 * MINUTE;
const OUTAGE: Ms = 7 * MINUTE;

/// The outages before `until`.
pub(super) fn outages(until: Ms) -> impl Iterator<Item = (Ms, Ms)> {
    (1..).map(|count| (count * PERIOD - OUTAGE, count * PERIOD)).take_while(move |(from, _)| *from < until)
}

/// The sink alone is also down for the last minutes of each of these periods.
const EVENT_PERIOD: Ms = 80 * MINUTE;
const EVENT_OUTAGE: Ms = 40 * MINUTE;

pub(super) fn event_outages(until: Ms) -> impl Iterator<Item = (Ms, Ms)> {
    let ends = (1..).map(|count| count * EVENT_PERIOD).take_while(move |end| *end < until);
    ends.step_by(3).map(|end| (end - EVENT_OUTAGE, end))
}

pub(super) fn notifier(seed: u64, chaos: Ms, clock: Clock, recorder: Recorder) -> Notifier {
    let receiver = |kind| json!({"name": kind, "type": kind, "urlFile": "unused", "default": true});
    let config = json!({"receivers": (["alertmanager", "healthchecks", "slack", "cloudevents"].map(receiver))});
    let dice = Mutex::new(Dice::new(seed ^ recorder.now(), "receivers"));
    let receivers = Arc::new(Receivers { dice, chaos, recorder, clock: clock.clone() });
    let transport = mock_transport(move |request| Arc::clone(&receivers).respond(request));
    Notifier::with_transport(&serde_json::from_value(config).unwrap(), clock, seed, transport)
}

struct Receivers {
    dice: Mutex<Dice>,
    chaos: Ms,
    recorder: Recorder,
    clock: Clock,
}

impl Receivers {
    /// A notice about a receiver is true only during or just after an outage of it.
    fn assert_was_down(&self, receiver: &Value) {
        let now = self.recorder.now();
        let own = event_outages(self.chaos).filter(|_| receiver == "cloudevents");
        let was_down =
            outages(self.chaos).chain(own).any(|(from, to)| (from + 4 * MINUTE..to + 5 * MINUTE).contains(&now));
        assert!(was_down, "{receiver} is said to fail at {now} ms");
    }

    fn accept(&self, request: &Request) -> Vec<String> {
        let json = || serde_json::from_str::<Value>(&request.body).unwrap();
        match &*request.receiver {
            "alertmanager" if json()[0]["labels"]["alertname"] == "CronJobNotificationsFailing" => {
                self.assert_was_down(&json()[0]["labels"]["receiver"]);
                Vec::new()
            }
            "cloudevents" if json()["type"] == "dev.cronjob-controller.receiver.failing" => {
                self.assert_was_down(&json()["data"]["receiver"]);
                Vec::new()
            }
            "alertmanager" if json()[0]["labels"]["alertname"] == "CronJobAlertsHeld" => Vec::new(),
            "cloudevents" if json()["type"] == "dev.cronjob-controller.alerts.held" => {
                vec![format!("event {CONTROLLER} held")]
            }
            "cloudevents" if json()["type"] == "dev.cronjob-controller.alerts.resumed" => Vec::new(),
            "alertmanager" => Vec::from_iter(json().as_array().unwrap().iter().map(|alert| {
                let [name, namespace, cronjob] =
                    ["alertname", "namespace", "cronjob"].map(|label| alert["labels"][label].as_str().unwrap());
                let ends: WallTime = alert["endsAt"].as_str().unwrap().parse().unwrap();
                let state = if ends > self.clock.wall() { "firing" } else { "resolved" };
                format!("{name} {namespace}/{cronjob} {state}")
            })),
            "healthchecks" => {
                let (cronjob, _) = request.suffix[1..].rsplit_once('-').unwrap();
                let state = if request.suffix.ends_with("/fail") { "down" } else { "up" };
                vec![format!("check {} {state}", cronjob.replace('_', "/"))]
            }
            "cloudevents" => {
                let event = json();
                let [kind, outcome] = ["kind", "outcome"].map(|field| event["data"][field].as_str().unwrap());
                vec![format!("event {} {kind}/{outcome}", event["subject"].as_str().unwrap())]
            }
            _ => chat_words(json()["text"].as_str().unwrap()),
        }
    }

    /// Draws the fault when the request is sent, and responds after a delay.
    fn respond(self: Arc<Self>, request: Request) -> impl Future<Output = Reply> {
        let now = self.recorder.now();
        let fault = if now < self.chaos { self.dice.lock().unwrap().between(0, 59) } else { u64::MAX };
        async move {
            tokio::time::sleep(Duration::from_millis(30)).await;
            let is_sink_down = event_outages(self.chaos).any(|(from, to)| (from..to).contains(&now));
            match fault {
                _ if is_sink_down && request.receiver == "cloudevents" => return Ok(Response::new(503, "")),
                _ if now < self.chaos && now % PERIOD >= PERIOD - OUTAGE => return Ok(Response::new(503, "")),
                0 => return Ok(Response::new(429, "")),
                1 => std::future::pending().await,
                _ => {}
            }
            self.accept(&request).into_iter().for_each(|what| self.recorder.note(What::Notified(what)));
            Ok(Response::new(200, ""))
        }
    }
}

/// What a post in Slack says about each CronJob that it names.
fn chat_words(post: &str) -> Vec<String> {
    let word = |predicate: &str| predicate.split(' ').find(|it| !["is", "are", "was"].contains(it)).unwrap().to_owned();
    let names = |list: &str| Vec::from_iter(list.split('`').skip(1).step_by(2).map(str::to_owned));
    let (mut said, mut shared) = (Vec::new(), String::new());
    for line in post.lines() {
        let (cronjobs, word) = if let Some(list) = line.strip_prefix("Latest: ") {
            (names(list), shared.clone())
        } else if let Some(list) = line.strip_prefix("Latest recoveries: ") {
            (names(list), "recovered".to_owned())
        } else if let Some((cronjob, rest)) = line.split_once("CronJob `").and_then(|it| it.1.split_once("` *")) {
            (vec![cronjob.to_owned()], word(rest.split_once('*').unwrap().0))
        } else {
            if let Some((heading, _)) = line.strip_prefix('*').and_then(|line| line.split_once('*'))
                && let Some(predicate) = heading.splitn(3, ' ').nth(2)
            {
                shared = word(predicate);
            }
            continue;
        };
        said.extend(cronjobs.iter().map(|cronjob| format!("chat {cronjob} {word}")));
    }
    said
}
