//! No receiver, run history or event of ours gets a secret that a message of the cluster quotes.

use cronjob_controller::sandbox::faults::Action;
use cronjob_controller::sandbox::status::Refusal;

use super::*;
use crate::controller::causes::{create_pod, set_pod};

/// Each secret has the word `made-up`. Only the administrator's pattern finds the second.
const QUOTED: &str = "DB_PASSWORD=made-up-1 and licence made-up-2";
const DENIED: &str = "admission webhook \"policy.example.com\" denied the request:";

impl Scene {
    /// The run of 08:00 is not due yet.
    async fn with_pattern(mode: Mode, api: Api) -> Self {
        let cronjob = api.cronjob("0 * * * *", "1h", json!({"startingDeadlineSeconds": 30}));
        let mut scene = Self::without_jobs(mode, api, cronjob).await;
        scene.restart_with_pattern().await;
        scene
    }

    async fn restart_with_pattern(&mut self) {
        let mut config = config(&TYPES);
        config["mask"] = json!(["licence (?<secret>made-up-[0-9])"]);
        self.restart(config).await;
    }

    fn reject_jobs(&self, code: u16, message: &str) {
        let refusal = Action::Refuse(Refusal::new(code, "", message));
        self.world.sandbox.faults().install(Fault::new(refusal).on(Verb::Create).resource(self.api.group, "jobs"));
    }

    async fn warn_about_job(&self, message: &str) {
        let job = self.newest_job().await;
        let object = json!({"kind": "Job", "namespace": "default", "name": job["name"], "uid": job["uid"]});
        self.emit(object, "Warning", "FailedCreate", message).await;
    }

    async fn warn_about_pod(&self, reason: &str, message: &str) {
        let pod = self.world.request(Method::GET, "/api/v1/namespaces/default/pods/p", &Value::Null).await.unwrap();
        let object = json!({"kind": "Pod", "namespace": "default", "name": "p", "uid": pod["metadata"]["uid"]});
        self.emit(object, "Warning", reason, message).await;
    }

    /// By 08:20, every receiver has got `reason`, and no secret has been sent or stored.
    async fn expect_reason(self, reason: &str) {
        self.until("08:20:00").await;
        let history = self.api.history(&self.world);
        assert_eq!(self.receivers_of("made-up"), NOTHING, "{history}");
        assert!(!self.stores("made-up"), "{history}");
        assert_eq!(self.receivers_of(reason), TYPES, "{:?}", self.bodies("cloudevents"));
        self.world.sandbox.faults().clear();
        self.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn messages_masked_whatever_the_status_code() {
    for (code, api) in [400, 403, 422, 500].into_iter().flat_map(|code| APIS.map(|api| (code, api))) {
        let scene = Scene::with_pattern(Mode::Adopted, api).await;
        scene.reject_jobs(code, &format!("{DENIED} use a Secret for {QUOTED}"));
        scene.until("08:00:20").await;
        let events = scene.world.request(Method::GET, "/api/v1/events", &Value::Null).await.unwrap().to_string();
        assert!(events.contains("use a Secret") && !events.contains("made-up"), "{code}: {events}");
        scene.expect_reason("webhook policy.example.com: use a Secret for DB_PASSWORD=").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_kyverno_denies_keeps_the_whole_reason() {
    let reason = "Give each Pod the label owner, with the name of the team that is on call for it. rule \
                  autogen-has-owner-label failed at path /spec/template/metadata/labels/owner/";
    for mode in MODES {
        let scene = Scene::with_pattern(mode, BATCH).await;
        let message = format!(
            "admission webhook \"validate.kyverno.svc-fail\" denied the request: \n\nresource \
             Job/warehouse-production/nightly-stock-report-29984736 was blocked due to the following policies \n\n\
             needs-owner:\n  autogen-has-owner-label: 'validation error: {reason}'\n"
        );
        scene.reject_jobs(400, &message);
        scene.until("08:20:00").await;
        assert!(scene.stores("webhook validate.kyverno.svc-fail: needs-owner: autogen-has-owner-label: "));
        scene.expect_reason(reason).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_event_about_a_rejected_pod_is_masked() {
    for mode in MODES {
        let scene = Scene::with_pattern(mode, BATCH).await;
        scene.until("08:00:05").await;
        scene.warn_about_job(&format!("Error creating: pods \"p\" is forbidden: use a Secret for {QUOTED}")).await;
        scene.expect_reason("use a Secret").await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_options_of_a_mount_are_masked() {
    let scene = Scene::with_pattern(Mode::Observed, BATCH).await;
    scene.until("08:00:05").await;
    create_pod(&scene.world, BATCH, "Pending", json!({"waiting": {"reason": "ContainerCreating"}})).await;
    scene.until("08:15:00").await;
    scene.warn_about_pod("FailedMount", &format!("mount failed with {QUOTED}: Permission denied")).await;
    scene.expect_reason("Permission denied").await;
}

#[tokio::test(start_paused = true)]
async fn a_password_in_the_name_of_an_image_is_masked() {
    let image = "https://bot:made-up-1@registry.example/app:1";
    let scene = Scene::with_pattern(Mode::Adopted, BATCH).await;
    scene.until("08:00:05").await;
    let message = format!("Failed to apply default image tag \"{image}\": couldn't parse image name \"{image}\"");
    let waiting = json!({"waiting": {"reason": "InvalidImageName", "message": message}});
    create_pod(&scene.world, BATCH, "Pending", waiting).await;
    let pods = cronjob_controller::sandbox::resources::find("", "v1", "pods").unwrap();
    let mut pod = scene.world.sandbox.get(pods, "default", "p").unwrap();
    pod["spec"]["containers"][0]["image"] = image.into();
    assert!(scene.world.sandbox.store_unvalidated(pods, &pod));
    scene.expect_reason("@registry.example/app:1").await;
}

#[tokio::test(start_paused = true)]
async fn the_status_of_a_pod_is_masked() {
    for reason in ["CreateContainerError", "ErrImagePull"] {
        let scene = Scene::with_pattern(Mode::Adopted, BATCH).await;
        scene.until("08:00:05").await;
        let state = json!({"waiting": {"reason": reason, "message": format!("with {QUOTED}: no access")}});
        create_pod(&scene.world, BATCH, "Pending", state).await;
        scene.expect_reason("no access").await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_url_of_a_probe_is_masked() {
    let scene = Scene::with_pattern(Mode::Adopted, BATCH).await;
    scene.until("08:00:05").await;
    create_pod(&scene.world, BATCH, "Running", json!({"running": {"startedAt": today("08:00:03")}})).await;
    let pods = cronjob_controller::sandbox::resources::find("", "v1", "pods").unwrap();
    let mut pod = scene.world.sandbox.get(pods, "default", "p").unwrap();
    pod["spec"]["containers"][0]["livenessProbe"] = json!({"httpGet": {"port": 80}});
    assert!(scene.world.sandbox.store_unvalidated(pods, &pod));
    let message = "Liveness probe failed: Get \"http://10.0.0.7/health?key=made-up-1\": connection refused";
    scene.warn_about_pod("Unhealthy", message).await;
    set_pod(&scene.world, "Failed", super::logs::exited(137, "08:00:06")).await;
    scene.fail_job("08:00:08").await;
    scene.expect_reason("connection refused").await;
}

#[tokio::test(start_paused = true)]
async fn the_condition_that_another_client_gives_a_job_is_masked() {
    let scene = Scene::with_pattern(Mode::Adopted, BATCH).await;
    scene.until("08:00:05").await;
    let condition = |kind| {
        json!({"type": kind, "status": "True", "reason": "Stopped", "lastTransitionTime": today("08:00:05"),
            "message": format!("The operator found {QUOTED}")})
    };
    let conditions = [condition("FailureTarget"), condition("Failed")];
    scene.set_job_status(json!({"startTime": today("08:00:01"), "conditions": conditions})).await;
    scene.expect_reason("The operator found").await;
}

#[tokio::test(start_paused = true)]
async fn a_message_that_was_stored_with_a_secret_is_masked_by_the_next_leader() {
    let mut scene = Scene::with_pattern(Mode::Adopted, BATCH).await;
    scene.reject_jobs(403, "use a Secret for PLACEHOLDER");
    scene.until("08:05:00").await;
    scene.world.kill().await;
    let history = BATCH.history(&scene.world).to_string().replace("PLACEHOLDER", QUOTED);
    BATCH.annotate(&scene.world, json!({"cronjob-controller.dev/history": history})).await;
    assert!(scene.stores("made-up-1"));
    scene.restart_with_pattern().await;
    scene.expect_reason("use a Secret for").await;
}
