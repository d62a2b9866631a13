//! Positions, and repositories with more than plain manifests.

use std::io::{Seek, Write};

use serde_json::Value;

use super::{columns, expect, report, scheduled};
use crate::manifests::{CRONJOB, check, with};
use crate::support::process::{binary, text};

const LIST: &str = r#"{apiVersion: v1, kind: Namespace}
---
apiVersion: batch/v1
kind: CronJobList
items:
- metadata: {name: a}
  spec: &spec
    schedule: &uneven
      "*/7 * * * *"
    jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [
      {name: a, image: a},
      {name: b, image: b,
       comand: [a]}]}}}}
- metadata:
    name: b
    labels:
      a.b: a
      a.b/c.d: 1
      a.b: b
  spec:
    <<: *spec
    schedule: *uneven
"#;

#[test]
fn a_finding_has_the_line_of_its_field_in_every_encoding() {
    let windows = format!("\u{feff}{}", LIST.replace('\n', "\r\n"));
    for bytes in [LIST.into(), windows.encode_utf16().flat_map(u16::to_le_bytes).collect(), windows.into_bytes()] {
        let mut input = tempfile::tempfile().unwrap();
        input.write_all(&bytes).and_then(|()| input.rewind()).unwrap();
        let output = binary().args(["lint", "-", "-ojson"]).stdin(input).output().unwrap();
        let report: Value = serde_json::from_str(&text(&output.stdout)).unwrap();
        let expected = [
            "8 a uneven-step",
            "13 a unknown-field",
            "13 b unknown-field",
            "18 b invalid-value",
            "19 b duplicate-key",
            "22 b uneven-step",
        ];
        assert_eq!(columns(&report, &["/line", "/object/name", "/id"]), expected);
    }
    let json = format!("{{}}\n{:#}", serde_saphyr::from_str::<Value>(&scheduled("x")).unwrap());
    let line = json.lines().position(|line| line.contains("schedule")).unwrap() + 1;
    check("lint a", &[("a", &json)], 1, &[&format!("a:{line}: error")]);
    check("lint a", &[("a", &CRONJOB.replace("image: busybox", ""))], 1, &["a:13: error"]);
}

#[test]
fn a_repository_passes_whether_its_files_are_named_or_found() {
    let patch =
        "{apiVersion: batch/v1, kind: CronJob, metadata: {name: export}, spec: {$patch: merge, schedule: '@daily'}}";
    let mut files = [
        ("overlay/patches/a.yaml", patch),
        ("overlay/kustomization.yaml", "patches: [{path: patches/a.yaml}, {target: {kind: CronJob}, patch: '[]'}]"),
        (".k8s/a.yaml", CRONJOB),
        ("base/a.yaml", &scheduled("")),
        ("chart/Chart.yaml", "apiVersion: v2\nname: chart"),
        ("chart/values.yaml", "kind: CronJob\nschedule: x"),
        ("chart/templates/a.yaml", &format!("{{{{- if .Values.a }}}}\n{CRONJOB}")),
        ("chart/templates/b.yaml", "kind: Service\n{{- end }}"),
        ("openshift.yaml", "{apiVersion: v1, kind: Template, objects: [{kind: CronJob, spec: {}}]}"),
        ("tsconfig.json", "{ // comment\n[}"),
        ("velero.yaml", "{apiVersion: velero.io/v1, kind: Schedule, spec: {schedule: x}}"),
    ];
    let found = report(". .k8s", &files);
    let notes = ["base/a.yaml", "chart/templates/a.yaml", "openshift.yaml", "overlay/kustomization.yaml"];
    assert_eq!(columns(&found, &["/id", "/file"]), notes.map(|file| format!("not-checked {file}")));
    assert_eq!(report(&files.map(|(name, _)| name).join(" "), &files), found);
    check("lint -R -f .", &files, 0, &["Checked 2 CronJobs, 1 Kustomize patch in 11 files: 4 not checked."]);
    check("lint . --fail-on note", &files, 1, &[]);
    let broken = patch.replace("@daily", "@dayly");
    files[0].1 = &broken;
    check("lint overlay/patches/a.yaml", &files, 1, &["[invalid-schedule]", ": 1 error."]);
}

#[test]
fn templates_are_noted_but_do_not_excuse_other_mistakes() {
    let script = with("image", "args:\n            - |\n              ${RUN} a\n              {{ .b }}");
    expect(&[
        (scheduled("${SCHEDULE}"), "not-checked", "placeholder"),
        (with("schedule", "timezone: ${ZONE}"), "unknown-field", ""),
        (scheduled("x").replace("export", "'{{ name }}'"), "not-checked invalid-schedule", ""),
        (CRONJOB.replace("busybox", "{{ image }}"), "no-cronjobs not-checked", "not rendered"),
        (format!("{{% if a %}}\n{CRONJOB}"), "no-cronjobs not-checked", "not rendered"),
        (script.replace("  jobTemplate", "   jobTemplate"), "invalid-yaml", ""),
        ("apiVersion: batch/v1\nkin".to_owned(), "no-cronjobs not-checked", "invalid YAML"),
        (scheduled("<no value>"), "invalid-schedule", ""),
        (format!("{CRONJOB}apiVersion: v1\nkind: Service\nspec: {{}}\n"), "invalid-yaml", "`---`"),
        (CRONJOB.replace("batch/", "example.com/"), "no-cronjobs not-checked", "custom resource"),
    ]);
}

#[test]
fn a_wrong_type_is_an_error_at_every_level() {
    let pointer = "/spec/jobTemplate/spec/template/spec/containers/0/image/";
    for pointer in pointer.match_indices('/').skip(1).map(|(end, _)| &pointer[..end]).chain(["/metadata", "/kind"]) {
        let mut cronjob: Value = serde_saphyr::from_str(CRONJOB).unwrap();
        *cronjob.pointer_mut(pointer).unwrap() = [1].into();
        check("lint a", &[("a", &cronjob.to_string())], 1, &["a:1: error", "Checked 1 CronJob"]);
    }
}

#[test]
#[ignore = "slow"]
fn unrelated_objects_do_not_fill_the_memory() {
    let data: String = (0..100).map(|index| format!("k{index}: v, ")).collect();
    let other = format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: a}}, data: {{{data}}}}}\n");
    let (documents, items) = (format!("---\n{other}").repeat(3000), format!("- {other}").repeat(3000));
    let mut file = tempfile::NamedTempFile::new().unwrap();
    write!(file, "{CRONJOB}{documents}---\napiVersion: v1\nkind: List\nitems:\n{items}").unwrap();
    for command in ["lint", "next"] {
        let mut shell = std::process::Command::new("/bin/sh");
        shell.args(["-c", "ulimit -c 0; ulimit -d 40000; exec \"$@\"", "-"]).arg(binary().get_program());
        let output = shell.args([command, "-f"]).arg(file.path()).output().unwrap();
        assert!(output.status.success(), "{command}: {}", text(&output.stderr));
    }
}
