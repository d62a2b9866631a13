//! Input at and beyond the limits.

use super::{CALENDAR, annotated, columns, report};
use crate::manifests::{CRONJOB, check, with};

/// The id, the object and the field of each finding.
fn findings(manifest: &str) -> Vec<String> {
    columns(&report("a --ignore crowded-minute,no-cronjobs", &[("a", manifest)]), &["/id", "/object/name", "/field"])
}

#[test]
fn a_calendar_may_have_one_mebibyte() {
    let calendar = |bytes: usize| CALENDAR.replace("12-25", &format!("'12-25 #{}'", "a".repeat(bytes - 7)));
    assert_eq!(findings(&calendar(1 << 20)), [""; 0]);
    assert_eq!(findings(&calendar((1 << 20) + 1)), ["invalid-calendar holidays data"]);

    // `IyMj` is the base64 of `###`, and `Iw==` that of `#`.
    let with_binary = |base64| format!("{}binaryData: {{b: {base64}}}\n", calendar((1 << 20) - 4));
    assert_eq!(findings(&with_binary("IyMjIw==")), [""; 0]);
    assert_eq!(findings(&with_binary("IyMjIyMj")), ["invalid-calendar holidays data"]);

    let both = format!("{}---\n{}", annotated(CRONJOB, "@/calendar: holidays"), calendar(2 << 20));
    check("next -f a", &[("a", &both)], 2, &["ConfigMap default/holidays has an error in data", "1 MiB"]);
}

#[test]
fn annotations_may_have_256_kibibytes() {
    let entries = |bytes: usize| format!("a: {}, b: c", "x".repeat(bytes - 3));
    assert_eq!(findings(&annotated(CRONJOB, &entries(256 << 10))), [""; 0]);
    let large = entries((256 << 10) + 1);
    assert_eq!(findings(&annotated(CRONJOB, &large)), ["invalid-value export metadata.annotations"]);
    assert_eq!(findings(&annotated(CALENDAR, &large)), ["invalid-value holidays metadata.annotations"]);
    let in_pod = CRONJOB.replace(" template:", &format!(" template:\n        metadata: {{annotations: {{{large}}}}}"));
    assert_eq!(findings(&in_pod), ["invalid-value export spec.jobTemplate.spec.template.metadata.annotations"]);
}

#[test]
fn a_cycle_of_any_length_is_found() {
    let link = |name: &str, upstream: &str| {
        annotated(&CRONJOB.replace("export", name), &format!("@/after: {upstream}")) + "---\n"
    };
    let mut ring: String = (0..1001).map(|at| link(&format!("c{at}"), &format!("c{}", (at + 1) % 1001))).collect();
    ring += &link("outside", "c0");
    let messages = columns(&report("a --ignore crowded-minute", &[("a", &ring)]), &["/id", "/message"]);
    assert_eq!(messages.len(), 1001);
    assert!(messages[0].starts_with("dependency-cycle it forms a cycle among 1001 CronJobs: c0 after c1 after"));

    let copies = link("a", "b") + &link("b", "a") + &CRONJOB.replace("export", "a");
    assert_eq!(findings(&copies), ["dependency-cycle a metadata.annotations.cronjob-controller.dev/after"]);
}

#[test]
fn the_aliases_of_a_large_file_have_an_absolute_limit() {
    let with_aliases = |count: usize| {
        with("image", &format!("args: [&big {}, {}]", "x".repeat(2 << 20), vec!["*big"; count].join(", ")))
    };
    let expected = ["CronJob export, field spec.jobTemplate.spec.template.spec.containers[0].args[31]: aliases expand"];
    check("lint a", &[("a", &with_aliases(35))], 1, &expected);
    check("lint a", &[("a", &with_aliases(2))], 0, &["no findings"]);
}

#[test]
fn the_work_for_each_finding_of_one_object_is_bounded() {
    let variables: String = (0..120).map(|index| format!("\n            - {{name: v{index}, valeu: a}}")).collect();
    let manifest = format!("{CRONJOB}            env:{variables}\n");
    let rows = columns(&report("a", &[("a", &manifest)]), &["/line", "/fix"]);
    let fix = |index| if index < 50 { "rename it to value" } else { "rename, move or remove it" };
    assert_eq!(rows, Vec::from_iter((0..120).map(|index| format!("{} {}", 16 + index, fix(index)))));

    let ids: String = (0..100).map(|index| format!("a{index} ")).collect();
    assert_eq!(findings(&annotated(CRONJOB, &format!("@/lint-ignore: {ids}"))).len(), 20);

    let name = "a".repeat(253);
    assert_eq!(findings(&CRONJOB.replace("export", &name.repeat(9))), [format!("invalid-name {name} metadata.name")]);
}
