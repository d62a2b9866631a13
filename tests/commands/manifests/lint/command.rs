//! Arguments, exit codes and output formats.

use serde_json::{Value, json};

use super::{annotated, report, scheduled};
use crate::manifests::{CRONJOB, check, with};
use crate::support::process::{binary, text};

#[test]
fn the_input_is_either_files_or_a_cluster() {
    check("lint", &[], 2, &["required"]);
    for flag in ["-A", "-n a", "-l a", "--context a", "--api volcano"] {
        check(&format!("lint . {flag}"), &[], 2, &["cannot be used with"]);
    }
    check("lint -A --kubeconfig missing", &[], 2, &["0 CronJobs in the cluster", "incomplete"]);
    check("lint a missing --fail-on never", &[("a", CRONJOB)], 2, &["missing: error", "1 CronJob in 1 file"]);
    check("lint -", &[], 1, &["Checked 0 CronJobs in standard input"]);
    check("lint . --ignore no-cronjobs", &[], 0, &["Checked 0 CronJobs in 0 files"]);
}

#[test]
fn findings_are_silenced_by_known_ids_only() {
    let manifest = scheduled("*/7 * 31 * *");
    let files = [("a", &*manifest), ("b", &annotated(&manifest, "@/lint-ignore: 'short-month, uneven-steps # why'"))];
    check("lint a", &files, 1, &["2 warnings"]);
    check("lint a --fail-on error", &files, 0, &["2 warnings"]);
    check("lint a --ignore uneven-step,short-month", &files, 0, &["no findings, 2 ignored"]);
    check("lint a --ignore uneven-steps", &files, 2, &["did you mean uneven-step?"]);
    check("lint a --ignore unreadable", &files, 2, &["cannot be ignored"]);
    check("lint a b", &files, 1, &["b:4: warning: unknown rule \"uneven-steps\"", "4 warnings, 1 ignored"]);
}

#[test]
fn every_format_has_the_whole_finding_and_keeps_text_as_text() {
    let files = [("a,b", &*with("schedule", r#""%\e\n::x": 1"#))];
    let message = "unknown field; API servers up to Kubernetes 1.38 reject or drop it, and this version of lint knows no newer ones";
    let expected = json!({
        "source": {"type": "files", "files": 1, "stdin": false},
        "summary": {"cronjobs": 1, "patches": 0, "calendars": 0, "errors": 1, "warnings": 0, "notes": 0, "ignored": 0},
        "findings": [{
            "file": "a,b", "line": 6, "field": "spec.%\x1b\n::x",
            "object": {"apiVersion": "batch/v1", "kind": "CronJob", "namespace": null, "name": "export"},
            "id": "unknown-field", "severity": "error", "message": message, "fix": "remove it",
        }],
    });
    assert_eq!(report("a,b", &files), expected);
    assert_eq!(serde_saphyr::from_str::<Value>(&check("lint a,b -o yaml", &files, 1, &[])).unwrap(), expected);
    let head = format!("a,b:6: error: {message} [unknown-field]\n");
    check("lint a,b", &files, 1, &[&head, "  CronJob export, spec.%\\u001b\\n::x\n  fix: remove it\n"]);
    let head = format!("::error file=a%2Cb,line=6,title=unknown-field::a,b:6: {message}%0A");
    check("lint a,b -o github", &files, 1, &[&head, "spec.%25\\u001b\\n::x%0Afix: remove it\n"]);
}

#[test]
fn the_manual_lists_every_rule_and_the_policy_samples_have_no_errors() {
    let help = text(&binary().args(["lint", "--help"]).env("COLUMNS", "120").output().unwrap().stdout);
    for rule in help.split_once("Rules:\n").unwrap().1.lines().take_while(|line| !line.is_empty()) {
        let words: Vec<&str> = rule.split_whitespace().collect();
        assert!(
            include_str!("../../../../docs/reference/lint.md").contains(&format!("| `{}` | {} |", words[0], words[1])),
            "{rule}"
        );
    }
    let output = binary()
        .args(["lint", "--fail-on=error", concat!(env!("CARGO_MANIFEST_DIR"), "/config/policies")])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", text(&output.stdout));
}
