//! Logs that cannot be read at the first attempt, or that belong to another container than the cause names.

use cronjob_controller::sandbox::faults::Action;

use super::logs::{LINE, LOG, exited, on_log_reads};
use super::*;
use crate::controller::causes::set_pod;

impl Scene {
    /// For each message in Slack, whether it has the error line.
    fn lines_in_chat(&self) -> Vec<bool> {
        self.requests("slack").iter().map(|request| request.body.contains(LINE)).collect()
    }

    fn reject_log_reads(&self, code: u16) {
        self.world.sandbox.faults().install(on_log_reads(Fault::refuse(code, None)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_that_fails_once_is_repeated_before_the_alert_is_sent() {
    for mode in MODES {
        let scene = Scene::reading_logs(mode, BATCH, None).await;
        scene.world.sandbox.faults().install(on_log_reads(Fault::refuse(500, None)).times(1));
        scene.fail_container().await;
        scene.expect("08:10:00", "Failing").await;
        assert_eq!((scene.receivers_of(LINE), scene.lines_in_chat()), (TYPES.to_vec(), vec![true]), "{mode:?}");
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_line_that_is_found_after_the_alert_reaches_slack_once_and_the_alert_and_the_history() {
    for (mode, api) in every_setting() {
        let mut scene = Scene::reading_logs(mode, api, Some("true")).await;
        scene.reject_log_reads(500);
        scene.fail_container().await;
        scene.until("08:00:25").await;
        assert_eq!(scene.lines_in_chat(), [false], "{mode:?} {}", api.group);
        scene.world.sandbox.heal();

        scene.expect("08:02:00", "Failing").await;
        assert_eq!(scene.lines_in_chat(), [false, true], "{mode:?} {}", api.group);
        assert!(scene.firing()[0].to_string().contains(LINE));
        assert!(scene.stores(LINE) && !scene.stores("unreadLog"), "{}", api.history(&scene.world));

        scene.restart(config(&TYPES)).await;
        scene.expect("08:10:00", "Failing").await;
        assert_eq!(scene.lines_in_chat(), [false, true]);
        assert_eq!((scene.events(), scene.pings()), (vec!["08:00 failed".to_owned()], vec!["down"]));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_log_that_always_takes_longer_than_the_alert_waits_is_still_read() {
    let scene = Scene::reading_logs(Mode::Adopted, BATCH, None).await;
    scene.world.sandbox.faults().install(on_log_reads(Fault::new(Action::Delay(Duration::from_secs(6)))));
    scene.fail_container().await;
    scene.expect("08:02:00", "Failing").await;
    assert_eq!(scene.lines_in_chat(), [false, true]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_line_that_only_the_next_leader_can_read_reaches_slack_and_the_history() {
    for mode in MODES {
        let mut scene = Scene::reading_logs(mode, BATCH, Some("true")).await;
        scene.reject_log_reads(403);
        scene.fail_container().await;
        scene.expect("08:05:00", "Failing").await;
        scene.world.sandbox.heal();
        scene.restart(config(&TYPES)).await;
        scene.expect("08:10:00", "Failing").await;
        assert_eq!(scene.lines_in_chat(), [false, true], "{mode:?}");
        assert!(scene.stores(LINE) && !scene.stores("unreadLog"), "{}", BATCH.history(&scene.world));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_slack_has_not_accepted_yet_is_sent_once_with_the_late_line() {
    let scene = Scene::reading_logs(Mode::Adopted, BATCH, None).await;
    scene.take_down("slack");
    scene.reject_log_reads(500);
    scene.fail_container().await;
    scene.until("08:00:25").await;
    scene.world.sandbox.heal();
    scene.until("08:01:00").await;
    scene.bring_up();
    scene.expect("08:10:00", "Failing").await;
    assert_eq!((scene.lines_in_chat(), scene.chat()), (vec![true], vec!["failed".to_owned()]));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_receiver_that_gets_no_output_gets_no_second_message() {
    let mut scene = Scene::reading_logs(Mode::Adopted, BATCH, Some("true")).await;
    scene.reject_log_reads(403);
    scene.fail_container().await;
    scene.until("08:01:00").await;
    scene.world.options.read_logs = false;
    scene.restart(config(&TYPES)).await;
    let mut state = exited(1, "08:00:10");
    state["terminated"]["message"] = LINE.into();
    set_pod(&scene.world, "Failed", state).await;
    scene.expect("08:10:00", "Failing").await;
    assert_eq!(scene.lines_in_chat(), [false]);
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_log_of_a_container_that_fails_beside_a_sidecar_is_read() {
    for mode in MODES {
        let scene = Scene::reading_logs(mode, BATCH, Some("true")).await;
        scene.world.sandbox.set_log("default", "p", "istio-proxy", "error: a line of the sidecar");
        scene.until("08:00:10").await;
        let container = |name, state| json!({"name": name, "image": "i", "imageID": "", "ready": false, "restartCount": 0, "state": state});
        let running = json!({"running": {"startedAt": today("08:00:03")}});
        let containers = [container("istio-proxy", running), container("main", exited(1, "08:00:10"))];
        let status = json!({"status": {"phase": "Running", "containerStatuses": containers}});
        scene.world.request(Method::PATCH, "/api/v1/namespaces/default/pods/p/status", &status).await.unwrap();
        scene.expect("08:20:00", "Blocked").await;
        assert_eq!(
            (scene.receivers_of("keeps the Pod running"), scene.receivers_of(LINE)),
            (TYPES.into(), TYPES.into())
        );
        assert!(scene.stores(LINE) && !scene.stores("of the sidecar"), "{}", BATCH.history(&scene.world));
        scene.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_error_of_the_kubelet_in_place_of_the_termination_message_is_not_the_output() {
    let scene = Scene::reading_logs(Mode::Adopted, BATCH, None).await;
    let mut state = exited(1, "08:00:05");
    state["terminated"]["message"] = "Error on reading termination message from logs: failed to open log file".into();
    set_pod(&scene.world, "Failed", state).await;
    scene.fail_job("08:00:07").await;
    scene.expect("08:01:00", "Failing").await;
    assert_eq!((scene.receivers_of("Error on reading"), scene.receivers_of(LINE)), (vec![], TYPES.to_vec()));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_log_that_the_kubelet_ends_with_its_own_error_is_read_again() {
    let scene = Scene::reading_logs(Mode::Adopted, BATCH, None).await;
    let broken = "starting\nfailed to read log file \"/var/log/pods/default_p_1/main/0.log\": input/output error";
    scene.world.sandbox.set_log("default", "p", "main", broken);
    scene.fail_container().await;
    scene.world.sandbox.set_log("default", "p", "main", LOG);
    scene.expect("08:01:00", "Failing").await;
    assert_eq!((scene.receivers_of("/var/log/pods"), scene.receivers_of(LINE)), (vec![], TYPES.to_vec()));
    scene.end().await;
}

#[tokio::test(start_paused = true)]
async fn the_history_of_a_failure_says_whether_the_controller_reads_logs() {
    for mode in MODES {
        let mut scene = Scene::reading_logs(mode, BATCH, None).await;
        scene.fail_container().await;
        for (time, reads_logs) in [("08:02:00", true), ("08:04:00", false), ("08:06:00", true)] {
            scene.world.options.read_logs = reads_logs;
            scene.restart(config(&TYPES)).await;
            scene.expect(time, "Failing").await;
            assert_eq!(scene.stores("readsLogs"), reads_logs, "{mode:?} {time}");
        }
        scene.end().await;
    }
}
