//! The scenarios, written once, on the sandbox under paused time and on the real control plane.
//!
//! Each is a named row of `suite::SCENARIOS`, and has its own namespace. `CRONJOB_E2E=NAME,NAME` selects some, and
//! `CRONJOB_E2E=help` prints the names. All scenarios share one cluster and run concurrently.

mod api;
mod cluster;
mod jobs;
mod objects;
mod picture;
mod plane;
mod rbac;
mod sandbox;
mod scenarios;
mod stage;
mod suite;

use std::sync::Arc;
use std::time::Duration;

use plane::Plane;
use sandbox::InProcess;
use suite::{SCENARIOS, Scenario, play_all, selected};

#[tokio::test(start_paused = true)]
async fn every_scenario_holds_on_the_sandbox() {
    let cluster = InProcess::new("2026-03-01T10:00:20Z");
    let stages = suite::prepare(cluster.clone(), selected()).await;
    cluster.start_controllers();
    play_all(&stages).await;
    assert_eq!(cluster.refused_job_statuses(), 0);
    cluster.end().await;
}

#[tokio::test]
#[ignore = "needs a control plane"]
async fn every_scenario_holds_on_a_real_control_plane() {
    hold_on_a_real_control_plane(selected(), true, &[]).await;
    // One after the other: a machine with two cores has its hands full with one server.
    let handed_over: Vec<&Scenario> = selected().into_iter().filter(|row| row.holds_with_all_jobs_ours()).collect();
    if !handed_over.is_empty() {
        hold_on_a_real_control_plane(handed_over, false, &["--job-controller=all"]).await;
    }
}

#[tokio::test]
#[ignore = "needs a control plane"]
async fn every_policy_holds_on_a_real_control_plane_in_both_modes() {
    for (mode, built_in) in [("all", ",job-controller"), ("marked", ",job-controller,cronjob-controller")] {
        let plane = Plane::start(&[]).await;
        plane.start_built_in(built_in);
        let plane = Arc::new(plane);
        let kubelet = plane.start_kubelet();
        let stages = suite::prepare(plane.clone(), suite::POLICIES.iter().collect()).await;
        plane.start_controllers(&[&format!("--cronjob-controller={mode}")]);
        plane.until_at_work(Duration::from_secs(60)).await;
        play_all(&stages).await;
        kubelet.abort();
        assert!(!plane.log().contains("\"level\":\"ERROR\""));
    }
}

/// Plays these rows, with the built-in Job controller beside ours or without, which gets `flags`.
async fn hold_on_a_real_control_plane(rows: Vec<&'static Scenario>, built_in_jobs: bool, flags: &[&str]) {
    // A template has an image volume, which Kubernetes 1.34 drops by default.
    let plane = Plane::start(&["--feature-gates=ImageVolume=true"]).await;
    plane.start_others(built_in_jobs);
    let plane = Arc::new(plane);
    let kubelet = plane.start_kubelet();
    let stages = suite::prepare(plane.clone(), rows).await;
    plane.start_controllers(flags);
    // Some scenarios need what they change to have been seen before.
    plane.until_at_work(Duration::from_secs(60)).await;
    play_all(&stages).await;
    kubelet.abort();
    let log = plane.log();
    assert!(log.contains("\"level\":\"INFO\"") && !log.contains("\"level\":\"ERROR\""), "{log}");
    // A conflict is news; a status that can never be written is a mistake.
    let refused = |line: &&str| line.contains("tracking status") && line.contains("is invalid");
    assert_eq!(log.lines().find(refused), None);
}

#[test]
fn names_of_scenarios_are_unique_and_fit_a_namespace() {
    let mut names: Vec<String> = SCENARIOS.iter().map(Scenario::full_name).collect();
    names.sort();
    assert!(names.windows(2).all(|pair| pair[0] != pair[1]), "{names:?}");
    assert!(names.iter().all(|name| name.len() <= 50), "{names:?}");
}

/// What the two definitions must agree on: a Job is made of the template as it stands.
#[test]
fn the_template_of_volcanos_cronjob_has_the_schema_of_its_job() {
    let schema = |name: &str| -> serde_json::Value {
        let path = format!("{}/config/crd/batch.volcano.sh_{name}.yaml", env!("CARGO_MANIFEST_DIR"));
        let definition: serde_json::Value = serde_saphyr::from_str(&std::fs::read_to_string(path).unwrap()).unwrap();
        definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"].clone()
    };
    assert_eq!(schema("cronjobs")["properties"]["jobTemplate"]["properties"]["spec"], schema("jobs"));
}
