//! The rules for Pod templates.

use super::{VOLCANO, columns, expect, report, with_metadata};
use crate::manifests::{CRONJOB, with};

type Cases = Vec<(String, &'static str, &'static str)>;

fn resources(text: &str) -> String {
    with("image", &format!("resources: {{{text}}}"))
}

fn mounted(mounts: &str, volumes: &str) -> String {
    with("image", &format!("volumeMounts: [{mounts}]")) + &format!("          volumes: [{volumes}]\n")
}

/// Manifests that a cluster rejects.
pub(super) fn invalid() -> Cases {
    let (resource, volume, label) = ("invalid-resources", "invalid-volume", "invalid-label");
    vec![
        (resources("limits: {memory: 256MB}"), resource, "rejects the CronJob write a quantity such as 256Mi"),
        (resources("limits: {cpu: two}"), resource, "500m"),
        (resources("limits: {cpu: -1}"), resource, "negative"),
        (resources("limits: {memroy: 1Gi}"), resource, "write memory"),
        (resources("requests: {memory: 1Gi}, limits: {memory: 1G}"), resource, "exceeds the limit"),
        (resources("requests: {example.com/gpu: 1}"), resource, "needs a limit"),
        (resources("requests: {example.com/gpu: 1}, limits: {example.com/gpu: 2}"), resource, "needs a limit"),
        (resources("limits: {example.com/gpu: 0.5}"), resource, "whole number"),
        (mounted("", "{name: a, emptyDir: {sizeLimit: 1GB}}"), resource, "1Gi"),
        (mounted("{name: dta, mountPath: /a}", "{name: data}"), volume, "did you mean data?"),
        (
            mounted("{name: a, mountPath: /a}, {name: b, mountPath: /a}", "{name: a}, {name: b}"),
            volume,
            "[1].mountPath",
        ),
        (mounted("{name: a, mountPath: /a, subPath: b/../c}", "{name: a}"), volume, "relative path"),
        (mounted("{name: a}", "{name: a}"), "missing-field", "mountPath"),
        (mounted("", "{name: a, emptyDir: {}, configMap: {name: a}}"), volume, "both configMap and emptyDir"),
        (mounted("", "{name: a, configMap: {name: a, defaultMode: 755}}"), volume, "octal"),
        (mounted("", "{name: a}, {name: a}"), "duplicate-name", "volumes[1].name"),
        (with("containers", "initContainers: [{name: main, image: a}]"), "duplicate-name", "\"main\""),
        (with("containers", "initContainers: [{name: a}]"), "missing-field", "initContainers[0].image"),
        (with("image", "imagePullPolicy: always"), "invalid-value", "IfNotPresent"),
        (with("image", "env: [{name: A=b}]"), "invalid-name", "under `value`"),
        (
            with("image", "env: [{name: A, value: b, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]"),
            "invalid-value",
            "both",
        ),
        (with_metadata(CRONJOB, "labels: {team: a b}"), label, "not a label value"),
        (with_metadata(CRONJOB, "labels: {a/b/c: d}"), label, "key is not valid"),
        (with_metadata(CRONJOB, "annotations: {a b: $A}"), label, "key is not valid"),
        (with("containers", "nodeSelector: {pool: -a}"), label, "nodeSelector.pool"),
        (with("containers", "serviceAccountName: My_SA"), "invalid-name", "not a DNS name"),
        (with("containers", "activeDeadlineSeconds: 0"), "invalid-value", "at least 1"),
        (with("containers", "imagePullSecrets: [a]"), "invalid-value", "- name: example"),
        (with("image", "env: [{name: A, valueFrom: {secretKeyRef: {name: a}}}]"), "missing-field", "secretKeyRef.key"),
        (mounted("", "{name: a, persistentVolumeClaim: {}}"), "missing-field", "claimName"),
        (mounted("", "{name: a, configMap: {}}"), "missing-field", "configMap.name"),
        (mounted("", "{name: a, secret: {name: b}}"), "unknown-field missing-field", "rename it to secretName"),
    ]
}

/// Manifests that a cluster accepts.
pub(super) fn accepted() -> Cases {
    let job_label = CRONJOB.replace("jobTemplate:", "jobTemplate:\n    metadata: {labels: {a: b c}}");
    vec![
        (resources("limits: {memory: 256m}"), "unlikely-quantity", "write 256Mi"),
        (resources("limits: {memory: 256}"), "unlikely-quantity", "counts bytes; the API server accepts this"),
        (resources("requests: {cpu: 500}"), "unlikely-quantity", "write 500m"),
        (with("image", "env: [{name: A}, {name: A}]"), "duplicate-name", "accepts this"),
        (job_label, "invalid-label", "rejects its Jobs"),
        (CRONJOB.replace("busybox", "'busybox '"), "invalid-value", "rejects its Pods"),
        (CRONJOB.replace("busybox", "'app:'"), "invalid-value", "never starts"),
        (CRONJOB.replace("busybox", "repo/App:1"), "invalid-value", "never starts"),
        (CRONJOB.replace("busybox", "https://example.com/app"), "invalid-value", "never starts"),
        (CRONJOB.replace("busybox", "Example.com:5000/app:RC1"), "", ""),
        (with("image", "command: [echo hi]"), "invalid-value", "one item for each word"),
        (with("image", "env: [{name: A, value: a}, {name: A, value: $(A):b}]"), "", ""),
        (resources("requests: {cpu: 1000m, memory: 107374182400m}, limits: {cpu: 1, memory: 0.1Gi}"), "", ""),
        (resources("requests: {memory: 0, example.com/gpu: '1'}, limits: {example.com/gpu: 1}"), "", ""),
        (mounted("{name: a, mountPath: /a}, {name: a, mountPath: /b, subPath: ..b}", "{name: a}"), "", ""),
        (with_metadata(CRONJOB, "annotations: {Example.com/A: any text}\n  labels: {a: ''}"), "", ""),
    ]
}

#[test]
fn a_finding_says_what_the_api_server_does() {
    expect(&invalid());
    expect(&accepted());
    let volcano = VOLCANO.replace("busybox", "busybox, resources: {limits: {memory: 1 GB}}");
    expect(&[(volcano, "invalid-resources", "rejects such a Pod write a quantity such as 1Gi")]);
}

#[test]
fn placeholders_and_patches_are_not_mistakes() {
    expect(&[
        (resources("limits: {memory: $MEMORY}"), "not-checked", ""),
        (with_metadata(CRONJOB, "labels: {$KEY: $VALUE}"), "not-checked not-checked", ""),
        (mounted("{name: a, mountPath: /a}", "{name: $NAME}"), "not-checked not-checked", ""),
    ]);
    let files = [
        ("base.yaml", &*mounted("{name: a, mountPath: /a}", "{name: b}")),
        ("patch.yaml", &mounted("{name: b, mountPath: /b}", "{name: a}")),
        ("kustomization.yaml", "patches: [{path: patch.yaml}]"),
    ];
    assert_eq!(columns(&report(".", &files), &["/file", "/id"]), ["base.yaml not-checked"]);
}
