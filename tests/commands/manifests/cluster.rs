//! Checks the reader, and the expectations of the other tests, against kubectl and a real API server.

use cronjob_controller::manifest::Manifests;
use serde_json::Value;

use crate::manifests::{accepted, rejected};
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::process::text;

#[tokio::test]
#[ignore = "needs a control plane"]
async fn kubectl_reads_the_same_values_and_a_cluster_accepts_the_same_manifests() {
    let plane = ControlPlane::start(Options::default()).await;
    let values = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/commands/manifests/values.yaml");
    let theirs = plane.kubectl_ok(&["label", "--local", "-f", values, "a=b", "-o", "json"]);
    let theirs: Value = serde_json::from_str(&theirs).unwrap();
    assert_eq!(Manifests::read_all(&[values.into()], false).objects[0].value["spec"], theirs["spec"]);

    let file = plane.path("manifest.yaml");
    let valid = accepted().into_iter().map(|manifest| (manifest, true));
    let mut differences = Vec::new();
    for (manifest, is_valid) in valid.chain(rejected().into_iter().map(|(manifest, _)| (manifest, false))) {
        std::fs::write(&file, &manifest).unwrap();
        let output = plane.kubectl(&["apply", "--dry-run=server", "-f", file.to_str().unwrap()]);
        if output.status.success() != is_valid {
            differences.push(manifest + &text(&output.stderr));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("---\n"));
}
