//! `resume` and `release` of a CronJob whose run is due. Restoring the field managers must not keep the built-in
//! controller from recording the Job that it starts.

use serde_json::json;

use super::managers_of;
use crate::dashboard::served::assert_shows;
use crate::support::controlplane::{ControlPlane, Options};

/// For each command, the one that keeps the run from starting, and the field that both change.
const COMMANDS: [(&str, &str, &str); 2] =
    [("resume", "pause", "suspend"), ("release", "adopt --force", "startingDeadlineSeconds")];

/// Creates a CronJob that is due, and whose suspension and deadline Helm manages. Returns its scheduled time.
fn create_due(plane: &ControlPlane, name: &str) -> String {
    let (_, due) = plane.create_overdue_cronjob(name);
    let spec = json!({"suspend": false, "startingDeadlineSeconds": 3600, "concurrencyPolicy": "Forbid"});
    let object = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": spec});
    plane.send("apply --server-side --force-conflicts --field-manager=helm", &object);
    due
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn the_built_in_controller_records_each_job_that_it_starts() {
    let mut plane = ControlPlane::start(Options::default()).await;
    let mut cases = Vec::new();
    for (command, before, field) in COMMANDS {
        for number in 0..8 {
            let name = format!("{command}-{number}");
            create_due(&plane, &name);
            plane.command(0, &format!("{before} {name}"));
            cases.push((command, name, field));
        }
    }
    let (first_job, _) = plane.create_overdue_cronjob("first");
    plane.start_controller_manager("cronjob-controller", &[]);
    plane.eventually("kube-controller-manager", "its first Job", || plane.object(&first_job)).await;

    for (command, name, field) in cases {
        let output = plane.command(0, &format!("{command} {name}"));
        let status = || Some(plane.json(&format!("get cronjob {name}"))["status"].take());
        let recorded = || status().filter(|status| status["active"].is_array());
        let status = plane.eventually("kube-controller-manager", &format!("the Job of {name}"), recorded).await;
        assert_eq!(status["active"].as_array().unwrap().len(), 1, "{output}");
        if output.contains("not restored yet") {
            plane.command(0, &format!("{command} {name}"));
        }
        assert!(managers_of(&plane, &name, field).contains(&json!("helm")), "{name}: {output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn while_the_run_is_not_recorded_the_managers_are_left_to_the_next_command() {
    let plane = ControlPlane::start(Options::default()).await;
    for (command, before, field) in COMMANDS {
        let due = create_due(&plane, command);
        plane.command(0, &format!("{before} {command}"));
        let output = plane.command(0, &format!("{command} {command}"));
        assert_shows(&output, &[&format!("not restored yet. Another {command} restores them")]);
        assert!(!managers_of(&plane, command, field).contains(&json!("helm")), "{output}");

        plane.patch_status(&format!("cronjob/{command}"), &json!({"lastScheduleTime": due}));
        let output = plane.command(0, &format!("{command} {command}"));
        assert!(!output.contains("not restored yet"), "{output}");
        assert!(managers_of(&plane, command, field).contains(&json!("helm")), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn a_run_is_awaited_in_the_zone_that_the_last_run_shows() {
    let plane = ControlPlane::start(Options::default()).await;
    for (command, before, _) in COMMANDS {
        create_due(&plane, command);
        plane.ctl(&format!("patch cronjob {command} -p {}", json!({"spec": {"timeZone": null}})));
        plane.command(0, &format!("{before} {command}"));
        assert_shows(&plane.command(0, &format!("{command} {command}")), &["not restored yet"]);

        // No zone has a run at this time, as after an edit of the schedule.
        plane.patch_status(&format!("cronjob/{command}"), &json!({"lastScheduleTime": "2026-01-01T00:00:30Z"}));
        assert_shows(&plane.command(0, &format!("{command} {command}")), &["not restored yet"]);
    }
}
