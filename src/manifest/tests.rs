//! Tests of the manifest reader's line numbers, repairs and limits. `tests/commands/manifests` compares the parsed
//! values with kubectl's and runs the commands.

use super::*;

/// Reads `text` as the manifest file `f`.
fn parse(text: &str) -> Manifests {
    let mut manifests = Manifests::default();
    manifests.add_text(Path::new("f"), text);
    manifests
}

/// Describes each object as `FILE:LINE KIND`.
fn positions(manifests: &Manifests) -> Vec<String> {
    manifests.objects.iter().map(|object| format!("{} {}", object.source, object.kind())).collect()
}

#[test]
fn objects_and_list_items_keep_their_lines_past_a_broken_document() {
    let text = "# comment\napiVersion: v1\nkind: A\n---# comment\na: *b\n---\napiVersion: v1\nkind: BList\nitems:\n- a: 1\n\n- a: 2\n";
    for text in [text.to_owned(), text.replace('\n', "\r\n")] {
        let manifests = parse(&text);
        assert_eq!(positions(&manifests), ["f:2 A", "f:10 B", "f:12 B"]);
        assert_eq!(manifests.errors.iter().map(|error| error.source.line).collect::<Vec<_>>(), [Some(5)]);
    }
}

#[test]
fn concatenated_json_keeps_its_lines_and_characters() {
    let text: String = ('\0'..'\u{2100}').chain(['\u{feff}', '\u{ffff}']).collect();
    let first = serde_json::json!({"apiVersion": "v1", "kind": "A", "text": text});
    let manifests = parse(&format!("{first}\n\n{{\n\t\"apiVersion\":\t\"v1\",\"kind\":\"\\ud83d\\ude00\\/\"}}"));
    assert_eq!(positions(&manifests), ["f:1 A", "f:3 😀/"], "{:?}", manifests.errors);
    assert_eq!(manifests.objects[0].value, first);
}

#[test]
fn directives_and_content_after_a_marker_are_read() {
    let manifests = parse("%YAML 1.1\n---\n{apiVersion: v1, kind: A}\n--- {apiVersion: v1, kind: B}\n...\n");
    assert_eq!(positions(&manifests), ["f:3 A", "f:4 B"]);
}

#[test]
fn overriding_a_merged_key_is_not_a_duplicate() {
    let manifests = parse("<<: {apiVersion: v1, kind: A}\nkind: B\nkind: C\n");
    let warnings: Vec<String> = manifests.warnings.iter().map(ToString::to_string).collect();
    assert_eq!(warnings, ["f:3: duplicate key \"kind\"; the last value is used"]);
}

#[test]
fn nesting_is_limited_also_through_aliases() {
    let nest = |depth, inner: &str| format!("{}{inner}{}", "[".repeat(depth), "]".repeat(depth));
    for text in [nest(200, ""), format!("a: &a {}\nb: {}", nest(100, ""), nest(100, "*a"))] {
        assert!(parse(&text).errors[0].to_string().ends_with("levels of nesting"));
    }
    assert!(parse("&a [*a]").errors[0].to_string().ends_with("alias of itself"));
}

#[test]
fn repairs_keep_lines_and_leave_text_alone() {
    let manifests =
        parse("apiVersion: v1\nkind: A\nä: [-]#c\nb: |#c\n  [-]#c \\'\n---\nc: {\n\td: 1\n}\napiVersion: v1\nkind: B");
    assert_eq!(positions(&manifests), ["f:1 A", "f:7 B"], "{:?}", manifests.errors);
    assert_eq!(manifests.objects[0].value["b"], "[-]#c \\'\n");
}

#[test]
fn what_kubectl_rejects_is_not_repaired() {
    for field in ["a:\n\tb: 1", "a: \"\\.\"", "a: \"\\'\\.\"", "a: 1\n|\n b", "*a: 1", "a: [-[b]]"] {
        let errors = parse(&format!("apiVersion: v1\nkind: A\n{field}\n")).errors;
        assert!(matches!(errors[..], [ManifestProblem { cause: ManifestProblemKind::Syntax { .. }, .. }]), "{field}");
    }
}

#[test]
fn repairs_are_limited() {
    let text = |count| format!("apiVersion: v1\nkind: A\na: [{}]\n#{}", "-,".repeat(count), " ".repeat(1 << 20));
    assert_eq!([10, 30].map(|count| parse(&text(count)).errors.len()), [0, 1]);
}

#[test]
fn unrelated_objects_are_not_kept() {
    let (other, cronjob) = ("{apiVersion: v1, kind: Secret, data: {a: b}}", "{apiVersion: v1, kind: Cronjob}");
    let text = format!("{other}\n---\nitems: [{other}, {cronjob}]\napiVersion: v1\nkind: List\n");
    let mut manifests = Manifests::default();
    manifests.add_documents(Path::new("f"), &text, Selection::Named, Keep::CronJobs);
    assert_eq!(positions(&manifests), ["f:3 Cronjob"]);
    let list = yaml::documents(&text, Keep::CronJobs).last().unwrap().unwrap().value;
    assert!(list["items"][0]["data"].is_null());
    assert_eq!(parse(&text).objects[1].value["data"]["a"], "b");
}
