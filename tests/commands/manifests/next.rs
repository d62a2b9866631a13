//! `next -f`.

use serde_json::Value;

use crate::manifests::{CRONJOB, accepted, check, rejected, with};

const LISTED: &str = "CronJob:   default/export";

#[test]
fn next_accepts_and_rejects_as_a_cluster_does() {
    for manifest in accepted() {
        check("next -f a", &[("a", &manifest)], 0, &[LISTED]);
    }
    for (manifest, message) in rejected() {
        check("next -f a -f b", &[("a", &manifest), ("b", CRONJOB)], 2, &["error: a:", message, LISTED]);
    }
}

#[test]
fn a_field_that_only_some_supported_versions_have_is_no_error() {
    for field in ["volumes: [{name: a, emptyDir: {mode: 448}}]", "resourceClaims: [{name: a, source: {}}]"] {
        let manifest = with("containers", field);
        check("next -f a", &[("a", &manifest)], 0, &[LISTED]);
        assert!(!check("lint a", &[("a", &manifest)], 0, &[]).contains("unknown"), "{field}");
    }
    let misplaced = with("containers", "volumes: [{name: a, emptyDir: {}, mode: 448}]");
    check("next -f a", &[("a", &misplaced)], 2, &["volumes[0].mode"]);
}

#[test]
fn unknown_fields_of_volcano_are_named_and_other_custom_cronjobs_are_skipped() {
    let volcano = "{apiVersion: batch.volcano.sh/v1alpha1, kind: CronJob, metadata: {name: v}, spec: {schedule: '@daily', \
                   timezone: UTC, jobTemplate: {spec: {tasks: [{template: {spec: {container: []}}}]}}}}";
    check("next -f a", &[("a", volcano)], 2, &["\"spec.timezone\"", "tasks[0].template.spec.container\""]);
    check("next -f a", &[("a", &volcano.replace("volcano.sh", "example.com"))], 2, &["a holds no CronJob"]);
}

#[test]
fn a_cronjob_inside_another_document_is_named_as_by_lint() {
    let inner = "{apiVersion: batch/v1, kind: CronJob, metadata: {name: a}, spec: {schedule: '@daily'}}";
    let template = format!("{{apiVersion: template.openshift.io/v1, kind: Template, objects: [{inner}]}}");
    let values = format!("extraObjects: [{inner}]");
    let skipped = ["skipped a CronJob inside another document", "render it first"];
    for document in [&template, &values] {
        check("lint a.yaml", &[("a.yaml", document)], 1, &skipped);
        check("next -f a.yaml", &[("a.yaml", document)], 2, &skipped);
        check("next -f .", &[("a.yaml", document), ("b.yaml", CRONJOB)], 0, &[skipped[0], LISTED]);
    }
}

#[test]
fn an_unknown_field_of_an_exported_object_is_a_warning() {
    let exported = with("name", "resourceVersion: '7'\n  future: 1");
    check("next -f a", &[("a", &exported)], 0, &[LISTED, "warning: a:1: CronJob default/export: unknown field"]);
}

#[test]
fn a_repository_is_read_without_its_other_files() {
    let files = [
        (".github/a.yaml", "["),
        ("chart/Chart.yaml", "apiVersion: v2\nname: chart"),
        ("chart/templates/a.yaml", "{{- if .Values.a }}"),
        ("overlay/kustomization.yaml", "patches: [{path: ../overlay/patch.yaml}]"),
        ("overlay/patch.yaml", "{apiVersion: batch/v1, kind: CronJob, metadata: {name: export}}"),
        ("package.json", "{}"),
        ("services/templates/cronjob.yml", CRONJOB),
    ];
    check("next -R -f .", &files, 0, &[LISTED, "chart/templates: skipped Helm", "patch.yaml: skipped a Kustomize"]);
    check("next -f .", &files, 2, &["-R reads subdirectories"]);
    check("next -f services", &files, 2, &["-R reads subdirectories"]);
    check("next -f package.json", &files, 2, &["package.json:1: not an object"]);
}

#[test]
fn broken_files_are_named_and_hide_no_others() {
    let files = [("a.yaml", "items: [a"), ("b.yaml", &CRONJOB.replace("kind", "Kind")), ("c.yaml", CRONJOB)];
    check("next -f .", &files, 2, &[LISTED, "a.yaml:1: invalid YAML", "b.yaml:1: not an object"]);
}

#[test]
fn the_default_zone_applies_only_without_a_zone_in_the_spec() {
    let files = [("a.yaml", CRONJOB), ("b.yaml", &with("schedule", "timeZone: Asia/Tokyo"))];
    for flag in ["-z", "--default-time-zone"] {
        let arguments = format!("next -f . --from 2026-03-01 {flag} Europe/Berlin");
        check(&arguments, &files, 0, &["2026-03-01T02:15:00Z", "here Europe/Berlin", "2026-03-01T18:15:00Z"]);
    }
    check("next -f . -z Mars", &files, 2, &["unknown time zone Mars"]);
}

#[test]
fn an_active_job_is_named_once_it_has_blocked_a_run() {
    let forbid = with("schedule", "concurrencyPolicy: Forbid")
        + "status: {lastScheduleTime: 2026-02-20T03:15:00Z, active: [{name: old}]}";
    let shown =
        |manifest: &str, from: &str| check(&format!("next -f a --from {from}"), &[("a", manifest)], 0, &[LISTED]);
    assert!(shown(&forbid, "2026-03-01").contains("active Job old has blocked all runs since 2026-02-20 03:15"));
    assert!(!shown(&forbid, "2026-02-21").contains("blocked"));
    for (old, new) in [("Forbid", "Allow"), ("{name: old}", ""), ("Forbid", "Forbid\n  suspend: true")] {
        assert!(!shown(&forbid.replace(old, new), "2026-03-01").contains("blocked"), "{new}");
    }
}

#[test]
fn control_characters_are_escaped_in_every_format_and_in_errors() {
    let manifest = CRONJOB.replace("export", r#""a\e[31m\nb\x9b""#).replace("15 3", r"*-\e[31m\t3");
    let files = [("a", &*manifest)];
    check("next -f a", &files, 0, &[r"a\u001b[31m\nb\u009b", r"*-\u001b[31m\t3"]);
    for format in ["json", "yaml"] {
        let output: Value = serde_saphyr::from_str(&check(&format!("next -f a -o {format}"), &files, 0, &[])).unwrap();
        assert_eq!(output[0]["name"], "a\x1b[31m\nb\u{9b}");
    }
    for arguments in ["next -f ", "next -s @daily -z ", "next -s @daily --count=", ""] {
        check(&format!("{arguments}a\x1b[31m\nb"), &[], 2, &[r"a\u001b[31m\nb"]);
    }
}
