//! No receiver and no run history gets a secret from a container's output.

use cronjob_controller::sandbox::resources::find;

use super::logs::exited;
use super::*;
use crate::controller::causes::set_pod;

const ERROR: &str = "cat: can't open '/missing': No such file or directory";
/// Each secret has the word `made-up`. Only the Pod's spec shows that `PARTNER` is one.
const OUTPUT: &str = "+ export PGPASSWORD=made-up-1
+ : http://acme:made-up-2@partner.invalid/upload
PARTNER=made-up-3
+ cat /missing
cat: can't open '/missing': No such file or directory";

impl Scene {
    fn fill_from_secret(&self, variable: &str) {
        let pods = find("", "v1", "pods").unwrap();
        let mut pod = self.world.sandbox.get(pods, "default", "p").unwrap();
        let source = json!({"secretKeyRef": {"name": "partner", "key": "login"}});
        pod["spec"]["containers"][0]["env"] = json!([{"name": variable, "valueFrom": source}]);
        assert!(self.world.sandbox.store_unvalidated(pods, &pod));
    }

    async fn expect_only_the_error(&self) {
        self.expect("08:01:00", "Failing").await;
        assert_eq!((self.receivers_of(ERROR), self.receivers_of("made-up")), (TYPES.to_vec(), vec![]));
        assert!(self.stores(ERROR) && !self.stores("made-up"), "{}", self.api.history(&self.world));
    }

    async fn fail_with_message(&self, reason: &str, message: &str) {
        let mut state = exited(1, "08:00:05");
        (state["terminated"]["reason"], state["terminated"]["message"]) = (reason.into(), message.into());
        set_pod(&self.world, "Failed", state).await;
        self.fail_job("08:00:07").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_log_is_masked() {
    for (mode, api) in every_setting() {
        let scene = Scene::reading_logs(mode, api, Some("true")).await;
        scene.fill_from_secret("PARTNER");
        scene.world.sandbox.set_log("default", "p", "main", OUTPUT);
        scene.fail_container().await;
        scene.expect_only_the_error().await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_termination_message_is_masked() {
    for mode in MODES {
        let scene = Scene::reading_logs(mode, BATCH, Some("true")).await;
        scene.fill_from_secret("PARTNER");
        scene.fail_with_message("Error", OUTPUT).await;
        scene.expect_only_the_error().await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_line_that_the_kubelet_cut_in_a_termination_message_is_left_out() {
    let scene = Scene::reading_logs(Mode::Adopted, BATCH, Some("true")).await;
    scene.world.sandbox.set_log("default", "p", "main", "");
    let mut message = format!("ord=made-up-1: access denied\n{ERROR}\n{}", "closing\n".repeat(300));
    message.truncate(2048);
    scene.fail_with_message("Error", &message).await;
    scene.expect_only_the_error().await;
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_command_in_a_start_error_loses_its_arguments() {
    let scene = Scene::reading_logs(Mode::Adopted, BATCH, None).await;
    let message = r#"unable to start container process: exec: "mysql -pmade-up-1": executable file not found in $PATH"#;
    scene.fail_with_message("StartError", message).await;
    scene.expect("08:01:00", "Failing").await;
    assert_eq!(
        (scene.receivers_of("executable file not found"), scene.receivers_of("made-up")),
        (TYPES.into(), vec![])
    );
    assert!(scene.stores("mysql") && !scene.stores("made-up"));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_patterns_of_the_administrator_apply_to_logs_and_termination_messages() {
    let output = format!("licence made-up-4\n{ERROR}");
    for is_log in [true, false] {
        let mut scene = Scene::reading_logs(Mode::Adopted, BATCH, Some("true")).await;
        let mut config = config(&TYPES);
        config["mask"] = json!(["made-up-[0-9]"]);
        scene.restart(config).await;
        scene.world.sandbox.set_log("default", "p", "main", &output);
        scene.fail_with_message("Error", if is_log { "" } else { &output }).await;
        scene.expect_only_the_error().await;
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn output_that_was_stored_without_a_pattern_is_masked_once_the_pattern_is_added() {
    let mut scene = Scene::reading_logs(Mode::Adopted, BATCH, Some("true")).await;
    scene.fail_with_message("Error", &format!("licence ACME-4\n{ERROR}")).await;
    scene.delete_pod().await;
    scene.expect("08:01:00", "Failing").await;
    assert!(scene.firing()[0].to_string().contains("ACME-4"));

    let mut config = config(&TYPES);
    config["mask"] = json!(["ACME-[0-9]"]);
    scene.restart(config).await;
    scene.expect("08:03:00", "Failing").await;
    let alert = scene.firing()[0].to_string();
    assert!(alert.contains(ERROR) && !alert.contains("ACME-4"), "{alert}");
    assert_eq!(scene.stored_output().last(), Some(&format!("licence ***\n{ERROR}")));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn an_invalid_value_is_masked_by_the_rules_and_the_patterns_in_events_and_notifications() {
    for value in ["password=made-up-1", "licence made-up-4"] {
        let cronjob = annotated(BATCH.cronjob(DAILY, "5s", json!({})), "pause-until", value);
        let mut scene = Scene::idle(Mode::Adopted, BATCH, cronjob).await;
        let mut config = config(&TYPES);
        config["mask"] = json!(["made-up-4"]);
        scene.restart(config).await;
        scene.until("08:03:00").await;

        let events = scene.world.request(Method::GET, "/api/v1/events", &Value::Null).await.unwrap().to_string();
        assert!(events.contains("InvalidAnnotation") && !events.contains("made-up"), "{events}");
        assert!(scene.receivers_of("pause-until").contains(&"slack"));
        assert_eq!(scene.receivers_of("made-up"), [""; 0]);
        assert!(!scene.stores("made-up"), "{}", scene.api.history(&scene.world));
        scene.end().await;
    }
}
