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

fn names_of(manifests: &Manifests) -> Vec<String> {
    assert!(manifests.errors.is_empty(), "{:?}", manifests.errors);
    manifests.objects.iter().map(|object| object.value["metadata"]["name"].as_str().unwrap().to_owned()).collect()
}

fn names(text: &str) -> Vec<String> {
    names_of(&parse(text))
}

#[test]
fn one_file_can_hold_thousands_of_cronjobs() {
    let item =
        "{apiVersion: batch/v1, kind: CronJob, metadata: {name: a, labels: {a: b, c: d}}, spec: {schedule: '@daily'}}";
    let documents = vec![item; 3000].join("\n---\n");
    assert_eq!(parse(&documents).objects.len(), 3000);
    let list = format!("apiVersion: v1\nkind: List\nitems:\n- {}\n", vec![item; 20_000].join("\n- "));
    assert_eq!(parse(&list).objects.len(), 20_000);
}

#[test]
fn exponentially_expanding_aliases_are_rejected() {
    let mut bomb = "kind: List\napiVersion: v1\nl0: &l0 [x, x, x, x, x, x, x, x]\n".to_owned();
    for level in 1..12 {
        let aliases = vec![format!("*l{}", level - 1); 8].join(", ");
        bomb += &format!("l{level}: &l{level} [{aliases}]\n");
    }
    let manifests = parse(&bomb);
    assert_eq!((manifests.objects.len(), manifests.errors.len()), (0, 1));
}

#[test]
fn documents_and_lists_are_read_in_order() {
    let text = "\
# only a remark
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: a}
---
---
apiVersion: v1
kind: List
items:
- {apiVersion: batch/v1, kind: CronJob, metadata: {name: b}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: c}}
---
apiVersion: batch/v1
kind: CronJobList
items:
- metadata: {name: d}
";
    assert_eq!(names(text), ["a", "b", "c", "d"]);
    assert_eq!(names("{apiVersion: example.com/v1, kind: AccessList, metadata: {name: no list}}"), ["no list"]);
    let last = parse(text).objects.pop().unwrap().value;
    assert_eq!((&last["kind"], &last["apiVersion"]), (&"CronJob".into(), &"batch/v1".into()));
}

#[test]
fn json_is_accepted() {
    assert_eq!(names(r#"{"apiVersion":"batch/v1","kind":"CronJob","metadata":{"name":"a"}}"#), ["a"]);
}

#[test]
fn an_unquoted_star_is_a_syntax_error() {
    let manifests = parse("apiVersion: batch/v1\nkind: CronJob\nspec:\n  schedule: */5 * * * *\n");
    assert!(matches!(manifests.errors[0].cause, ManifestProblemKind::Syntax { .. }), "{}", manifests.errors[0]);
}

#[test]
fn a_document_that_is_not_an_object_is_reported_with_its_line() {
    for (text, line) in
        [("apiVersion: v1\nkind: ConfigMap\n---\nhello\n", 4), ("kind: List\napiVersion: v1\nitems: [1]\n", 3)]
    {
        let errors = Vec::from_iter(parse(text).errors.iter().map(ToString::to_string));
        assert_eq!(errors, [format!("f:{line}: not an object with apiVersion and kind")]);
    }
}

#[test]
fn a_directory_is_read_in_order_of_name_without_other_files() {
    let folder = tempfile::tempdir().unwrap();
    let read = || Manifests::read_all(&[folder.path().to_owned()], false);
    let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
    assert!(matches!(read().errors[0].cause, ManifestProblemKind::NoFiles { .. }));
    write("b.yml", "{apiVersion: v1, kind: A, metadata: {name: second}}");
    write("a.yaml", "{apiVersion: v1, kind: A, metadata: {name: first}}");
    write("README.md", "not YAML: [");
    assert_eq!(names_of(&read()), ["first", "second"]);
}
