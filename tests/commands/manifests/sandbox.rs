//! `sandbox -f`.

use crate::manifests::{CRONJOB, accepted, check, rejected, with};

const SANDBOX: &str = "sandbox --server-only --for 1ms -R -f .";

#[test]
fn the_sandbox_accepts_and_rejects_as_a_cluster_does() {
    for manifest in accepted() {
        check(SANDBOX, &[("apps/a.yaml", &manifest)], 0, &["created 1 of 1"]);
    }
    for (manifest, message) in rejected() {
        check(SANDBOX, &[("a.yaml", &manifest)], 1, &["a.yaml:", message]);
    }
}

#[test]
fn other_kinds_are_skipped_and_namespaces_are_created_first() {
    let files = [
        ("a.yaml", &*with("name", "namespace: shop")),
        ("b.yaml", "{apiVersion: v1, kind: Service, metadata: {name: web}}"),
        ("c.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}"),
    ];
    check(SANDBOX, &files, 0, &["skipped  Service web of ./b.yaml:1", "created 2 of 3"]);
}

#[test]
fn a_broken_file_fails_the_command_after_the_rest_has_run() {
    check(SANDBOX, &[("a.yaml", "["), ("b.yaml", CRONJOB)], 1, &["a.yaml:1: invalid YAML", "created 1 of 1"]);
}

#[test]
fn an_exported_object_is_created_without_its_unknown_fields() {
    let exported = with("name", "resourceVersion: '7'\n  future: 1");
    check(SANDBOX, &[("a.yaml", &exported)], 0, &["created 1 of 1", "unknown field \"metadata.future\""]);
}

#[test]
fn a_rejected_name_is_escaped() {
    let manifest = CRONJOB.replace("export", r#""a\e[31m\nb""#);
    check(SANDBOX, &[("a.yaml", &manifest)], 1, &[r"rejected CronJob default/a\u001b[31m\nb of"]);
}
