//! Which notifications the controller sends, and that a restart loses none.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use cronjob_controller::controllers::{CronJobScope, Observe};
use cronjob_controller::notify::{HEARTBEAT, Notifier, Request};
use serde_json::{Value, json};

use crate::controller::apis::{APIS, Api, today};
use crate::controller::causes::{create_pod, no_image};
use crate::controller::world::{Silent, World};
use crate::transport::status_transport;

#[derive(Default)]
pub(crate) struct Receivers {
    hang: AtomicBool,
    accepted: Mutex<Vec<Request>>,
}

impl Receivers {
    /// The HTTP status, or `None` while the receivers hang.
    fn respond(&self, request: Request) -> Option<u16> {
        if self.hang.load(Ordering::Relaxed) {
            return None;
        }
        self.accepted.lock().unwrap().push(request);
        Some(200)
    }

    /// Starts a process with a notifier of its own.
    pub(crate) fn start(self: &Arc<Self>, world: &mut World) {
        let config = json!({"heartbeat": {"urlFile": "unused"}, "receivers": [
            {"name": "team", "type": "cloudevents", "urlFile": "unused", "default": true},
            {"name": "alerts", "type": "alertmanager", "urlFile": "unused", "default": true},
            {"name": "other", "type": "cloudevents", "urlFile": "unused", "namespaces": ["other"]},
        ]});
        let config = serde_json::from_value(config).unwrap();
        let receivers = Arc::clone(self);
        let transport = status_transport(move |request| receivers.respond(request));
        world.options.notifier = Notifier::with_transport(&config, world.clock.clone(), 1, transport);
        world.start();
    }

    pub(crate) fn bodies(&self, receiver: &str) -> Vec<Value> {
        let accepted = self.accepted.lock().unwrap();
        accepted.iter().filter(|it| it.receiver == receiver).map(|it| it.body.parse().unwrap_or_default()).collect()
    }

    /// Like `08:00 failed Error`.
    fn events(&self) -> Vec<String> {
        let line = |event: Value| {
            let text = |field: &str| event["data"][field].as_str().unwrap_or("-").to_owned();
            format!("{} {} {}", &text("scheduledTime")[11..16], text("kind"), text("cause"))
        };
        self.bodies("team").into_iter().map(line).collect()
    }
}

/// The sandbox creates no Pods for Volcano's Jobs.
fn failed(api: Api, time: &str) -> String {
    format!("{time} failed {}", if api.group == "batch" { "Error" } else { "Failed" })
}

#[tokio::test(start_paused = true)]
async fn failures_and_the_recovery_are_sent_for_adopted_and_observed_cronjobs() {
    for (api, is_observed) in APIS.into_iter().flat_map(|api| [(api, false), (api, true)]) {
        let (mut world, receivers) = (World::new(&today("07:59:30")), Arc::new(Receivers::default()));
        world.create(&api.cronjob("* * * * *", "5s", json!({}))).await;
        world.run_jobs_with_pods();
        if is_observed {
            (world.options.scope, world.options.observe) = (CronJobScope::None, Observe::All);
            world.start_built_in();
        }
        receivers.start(&mut world);
        for (time, outcome) in [("08:00:30", "fail"), ("08:02:30", "complete")] {
            world.pass_until(&today(time)).await;
            api.set_job_outcome(&world, outcome).await;
        }
        world.pass_until(&today("08:05:30")).await;
        assert_eq!(receivers.events(), [failed(api, "08:01"), failed(api, "08:02"), "08:03 recovered -".into()]);
        let second = &receivers.bodies("team")[1]["data"];
        assert_eq!((&second["failuresInARow"], second["exitCode"] == 1), (&json!(2), api.group == "batch"));
        assert!(second["command"].as_str().unwrap().ends_with("--at 2026-03-01T08:02:00Z"), "{second}");
        let resolved = receivers.bodies("alerts").pop().unwrap();
        assert!(resolved[0]["endsAt"].as_str().unwrap() < today("08:03:30").as_str(), "{resolved}");
        let history = api.history(&world);
        assert_eq!(history["unsent"], Value::Null);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_hanging_receiver_delays_no_run_and_the_next_process_sends_what_was_left() {
    for api in APIS {
        let (mut world, receivers) = (World::new(&today("07:59:30")), Arc::new(Receivers::default()));
        world.create(&api.cronjob("* * * * *", "5s", json!({"failedJobsHistoryLimit": 0}))).await;
        api.set_job_outcome(&world, "fail").await;
        world.run_jobs_with_pods();
        receivers.hang.store(true, Ordering::Relaxed);
        receivers.start(&mut world);
        world.pass_until(&today("08:01:30")).await;
        world.kill().await;
        assert_eq!((&api.history(&world)["runs"][1]["delay"], receivers.events().len()), (&json!(0), 0));
        receivers.hang.store(false, Ordering::Relaxed);
        receivers.start(&mut world);
        world.pass_until(&today("08:01:40")).await;
        assert_eq!(receivers.events(), [failed(api, "08:00"), failed(api, "08:01")]);
        assert_eq!(api.history(&world)["unsent"], Value::Null);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_stuck_run_is_sent_once_with_its_cause_and_the_runs_behind_it_as_missed() {
    let (mut world, receivers, api) = (World::new(&today("07:59:30")), Arc::new(Receivers::default()), APIS[0]);
    world.create(&api.cronjob("*/5 * * * *", "1h", json!({"concurrencyPolicy": "Forbid"}))).await;
    receivers.start(&mut world);
    world.pass_until(&today("08:00:02")).await;
    create_pod(&world, api, "Pending", no_image()).await;
    world.pass_until(&today("08:01:00")).await;
    assert_eq!(receivers.events(), ["08:00 stuck ImagePull"]);
    world.pass_until(&today("08:12:00")).await;
    assert_eq!(receivers.events(), ["08:00 stuck ImagePull", "08:05 missed ImagePull"]);
    assert_eq!(receivers.bodies("alerts").pop().unwrap()[0]["annotations"]["cause"], "ImagePull");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_run_is_stuck_once_it_has_waited_a_minute() {
    for (duration, expected) in [("3630s", &[][..]), ("3700s", &["08:00 stuck Forbid", "09:00 recovered -"])] {
        let (mut world, receivers) = (World::new(&today("07:59:30")), Arc::new(Receivers::default()));
        world.create(&APIS[0].cronjob("0 * * * *", duration, json!({"concurrencyPolicy": "Forbid"}))).await;
        world.run_jobs_with_pods();
        receivers.start(&mut world);
        world.pass_until(&today("08:30:00")).await;
        let short = json!({"annotations": {"sandbox.cronjob-controller.dev/duration": "5s"}});
        APIS[0].edit(&world, json!({"jobTemplate": {"metadata": short}})).await;
        world.pass_until(&today("09:05:00")).await;
        assert_eq!(receivers.events(), expected);
        world.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_receiver_of_another_namespace_gets_nothing_and_holds_no_run() {
    let (mut world, receivers, api) = (World::new(&today("07:59:30")), Arc::new(Receivers::default()), APIS[0]);
    world.create(&api.cronjob("* * * * *", "5s", json!({}))).await;
    api.set_job_outcome(&world, "fail").await;
    api.annotate(&world, json!({"cronjob-controller.dev/notify": "other; https://example.com/x"})).await;
    world.run_jobs();
    receivers.start(&mut world);
    world.pass_until(&today("08:00:30")).await;
    assert_eq!(api.outcomes(&world), ["08:00 failed"]);
    assert_eq!((world.times_said("c", "UnknownReceiver"), world.times_said("c", "AmbiguousAnnotation")), (1, 1));
    assert_eq!((receivers.bodies("other").len(), receivers.events().len()), (0, 1), "only the default receivers");
    world.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_heartbeat_stops_when_the_api_server_is_out_of_reach() {
    let (mut world, receivers) = (World::new(&today("08:00:00")), Arc::new(Receivers::default()));
    receivers.start(&mut world);
    world.pass_until(&today("08:05:00")).await;
    assert_eq!(receivers.bodies(HEARTBEAT).len(), 5);
    world.silence(Silent::Everything);
    world.pass_until(&today("08:20:00")).await;
    let pings = receivers.bodies(HEARTBEAT).len();
    world.pass_until(&today("08:40:00")).await;
    assert_eq!(receivers.bodies(HEARTBEAT).len(), pings);
    world.kill().await;
    world.end().await;
}
