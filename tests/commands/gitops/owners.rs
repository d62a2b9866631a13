//! The warnings of `pause`, `adopt` and `release` about the tool that will undo them.

use serde_json::{Value, json};

use super::{
    HELM_RELEASE, KUSTOMIZATION, UPDATING_HELM_RELEASE, adopted_task, assert_warns, managers_of, plane_with_controller,
    recreate, task,
};
use crate::support::controlplane::{ControlPlane, Options};

const BY_HELM_RELEASE: &str = "Flux's next drift correction or upgrade of the HelmRelease";

/// A manifest that sets the fields which `pause` and `adopt` change.
fn explicit_task() -> Value {
    let mut object = task();
    object["spec"]["suspend"] = false.into();
    object["spec"]["startingDeadlineSeconds"] = 300.into();
    object
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn a_helm_release_is_named_with_and_without_server_side_apply_and_gets_its_fields_back() {
    let plane = plane_with_controller().await;
    let ends_pause = format!("if the chart sets spec.suspend, {BY_HELM_RELEASE} ends the pause");
    let ends_adoption =
        format!("if the chart sets spec.startingDeadlineSeconds, {BY_HELM_RELEASE} returns the CronJob");
    for tool in [UPDATING_HELM_RELEASE, HELM_RELEASE] {
        recreate(&plane, tool, &explicit_task());
        assert_warns(&plane, "pause task", &[&ends_pause]);
        assert_warns(&plane, "resume task", &[]);
        assert_eq!(managers_of(&plane, "task", "suspend"), ["helm-controller"], "{tool}");

        assert_warns(&plane, "adopt task --force", &[&ends_adoption]);
        assert_warns(&plane, "pause task --until 2h", &[&ends_adoption]);
        assert_warns(&plane, "resume task", &[]);
        assert_warns(&plane, "release task", &[]);
        assert_eq!(managers_of(&plane, "task", "startingDeadlineSeconds"), ["helm-controller"], "{tool}");

        recreate(&plane, tool, &adopted_task());
        assert_warns(&plane, "release task", &["remove the adoption marks from its chart or its HelmRelease"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn a_helm_release_that_has_corrected_drift_is_named_once_and_only_while_it_disagrees() {
    let plane = ControlPlane::start(Options::default()).await;
    plane.send(HELM_RELEASE, &explicit_task());
    plane.command(0, "pause task");
    // A drift correction is an update, so the manager gets a second entry.
    plane
        .ctl(&format!("patch cronjob task --field-manager=helm-controller -p {}", json!({"spec": {"suspend": false}})));
    assert_warns(&plane, "pause task --dry-run", &[BY_HELM_RELEASE]);

    plane.command(0, "adopt task --force");
    assert_warns(&plane, "adopt task --force --dry-run", &[BY_HELM_RELEASE, "was adopted by a command"]);
    plane.send(HELM_RELEASE, &adopted_task());
    assert_warns(&plane, "adopt task --force --dry-run", &["was adopted by a command"]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a control plane"]
async fn a_conflict_is_predicted_only_for_appliers_other_than_flux() {
    let plane = ControlPlane::start(Options::default()).await;
    for (tool, warning) in [
        ("apply --server-side --field-manager=helm", "fails with a conflict or, if forced, ends the pause"),
        ("apply --server-side --field-manager=argocd-controller", "argocd-controller has set spec.suspend"),
        ("create --field-manager=helm", "the next helm upgrade or rollback ends the pause"),
        ("create --field-manager=HashiCorp", "Terraform restores spec.suspend"),
        (KUSTOMIZATION, "a Kustomization sets spec.suspend, so at its next interval Flux ends the pause"),
    ] {
        recreate(&plane, tool, &explicit_task());
        assert_warns(&plane, "pause task", &[warning]);
    }
    for tool in [KUSTOMIZATION, HELM_RELEASE] {
        recreate(&plane, tool, &task());
        assert_warns(&plane, "pause task", &[]);
    }
}
