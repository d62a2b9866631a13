//! The recipes of the guides for GitOps, as far as Helm, kustomize and an API server can check them.

use std::fs;

use serde_json::{Value, json};

use crate::deployment::objects::{NAMESPACE, charted_text, files, kustomized, names, object, parse, read};
use crate::support::controlplane::{ControlPlane, Options};

/// The guides' YAML block that has this top-level field with this value, or with any if it is null.
fn example(field: &str, value: &Value) -> Value {
    let guides = ["gitops", "argo-cd", "flux"].map(|name| read(&format!("docs/guides/{name}.md"))).concat();
    let mut blocks = guides.split("```yaml\n").skip(1).flat_map(|rest| parse(rest.split("```").next().unwrap()));
    blocks.find(|block| block.get(field).is_some_and(|found| value.is_null() || found == value)).unwrap()
}

fn charted_with(values: &Value) -> String {
    let values = Vec::from_iter(values.as_object().unwrap().iter().map(|(key, value)| format!("{key}={value}")));
    charted_text("cronjob-controller", &Vec::from_iter(values.iter().map(String::as_str)))
}

#[test]
#[ignore = "needs Helm"]
fn the_helm_release_has_a_watchdog_and_keeps_the_hook() {
    let text = charted_with(&example("kind", &json!("HelmRelease"))["spec"]["values"]);
    assert!(text.contains("helm.sh/hook"));
    assert!(names(&parse(&text)).contains("Deployment/cronjob-controller-watchdog"));
}

#[test]
fn the_helm_release_takes_its_chart_from_one_commit() {
    let (release, source) = (example("kind", &json!("HelmRelease")), example("kind", &json!("GitRepository")));
    let reference = &release["spec"]["chart"]["spec"]["sourceRef"];
    for field in ["name", "namespace"] {
        assert_eq!(reference[field], source["metadata"][field]);
    }
    assert_eq!(source["spec"]["ref"], json!({"commit": "COMMIT"}));
}

#[test]
#[ignore = "needs Helm"]
fn the_application_has_a_watchdog_and_asks_for_confirmation_instead_of_a_hook() {
    let application = example("kind", &json!("Application"));
    assert_eq!(application["metadata"]["finalizers"], json!(["resources-finalizer.argocd.argoproj.io"]));
    let text = charted_with(&application["spec"]["source"]["helm"]["valuesObject"]);
    assert!(!text.contains("helm.sh/hook"));
    let objects = parse(&text);
    assert!(names(&objects).contains("Deployment/cronjob-controller-watchdog"));
    let annotations = &object(&objects, "Deployment/cronjob-controller")["metadata"]["annotations"];
    assert_eq!(*annotations, json!({"argocd.argoproj.io/sync-options": "Delete=confirm,Prune=confirm"}));
}

#[test]
#[ignore = "needs kubectl"]
fn the_patch_applies_to_a_base_with_and_without_a_namespace() {
    for metadata in [json!({"name": "cleanup"}), json!({"name": "cleanup", "namespace": "etl"})] {
        let mut kustomization = example("patches", &Value::Null);
        kustomization["resources"] = json!(["base.yaml"]);
        let spec = json!({"startingDeadlineSeconds": 300});
        let base = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": metadata, "spec": spec});
        let patch = example("kind", &json!("CronJob"));
        let directory = tempfile::tempdir().unwrap();
        for (name, content) in
            [("kustomization.yaml", kustomization), ("base.yaml", base), ("adopt-cleanup.yaml", patch)]
        {
            fs::write(directory.path().join(name), content.to_string()).unwrap();
        }
        let built = kustomized(directory.path().to_str().unwrap()).remove(0);
        assert_eq!(built["spec"]["startingDeadlineSeconds"], 0);
        assert_eq!(built["metadata"]["namespace"], metadata["namespace"]);
    }
}

/// A `fieldRef` is atomic. If the API server has defaulted part of it, it differs from the manifest, so the apply of
/// another field manager conflicts, as in a `helm rollback` under Flux.
#[test]
fn every_field_ref_sets_its_api_version() {
    for file in files("deploy", "yaml") {
        let text = fs::read_to_string(&file).unwrap();
        for rest in text.split("fieldRef:").skip(1) {
            assert!(rest.trim_start().starts_with("apiVersion: v1\n"), "{}", file.display());
        }
    }
}

#[tokio::test]
#[ignore = "needs a control plane and Helm"]
async fn helm_applies_what_flux_has_installed_without_a_conflict() {
    let plane = ControlPlane::start(Options::default()).await;
    plane.ctl(&format!("create namespace {NAMESPACE}"));
    let objects = parse(&charted_with(&example("kind", &json!("HelmRelease"))["spec"]["values"]));
    for name in ["Deployment/cronjob-controller", "Deployment/cronjob-controller-watchdog"] {
        plane.send("apply --server-side --field-manager=helm-controller", object(&objects, name));
        let applied = plane.send("apply --server-side --field-manager=helm", object(&objects, name));
        assert_eq!(applied["metadata"]["generation"], 1);
    }
}
