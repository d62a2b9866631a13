//! The tables of docs/reference/names.md are generated from the source, the binary and the manifests. To update them:
//! `UPDATE_DOCS=1 cargo test --test commands deployment::operations -- --test-threads=1`.

mod names;

use std::collections::BTreeMap;

use crate::deployment::objects::{installed, parse, read, rights, root};
use crate::deployment::scrape::families;

const DOCUMENT: &str = "docs/reference/names.md";

/// Compares what stands between `<!-- NAME -->` and `<!-- /NAME -->` with `made`, or writes it.
fn section_holds(name: &str, made: &str) {
    let (begin, end) = (format!("<!-- {name} -->\n"), format!("<!-- /{name} -->"));
    let document = read(DOCUMENT);
    let (before, rest) = document.split_once(&begin).unwrap_or_else(|| panic!("{DOCUMENT} has no {begin}"));
    let (written, after) = rest.split_once(&end).unwrap_or_else(|| panic!("{DOCUMENT} has no {end}"));
    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(root().join(DOCUMENT), format!("{before}{begin}{made}{end}{after}")).unwrap();
        return;
    }
    assert_eq!(
        written, made,
        "{DOCUMENT} is behind: UPDATE_DOCS=1 cargo test --test commands deployment:: -- --test-threads=1"
    );
}

/// Text as it may stand in a cell of a table.
fn cell(text: &str) -> String {
    text.replace('|', "\\|").replace('\n', " ")
}

#[test]
fn the_table_of_metrics_is_what_is_exported() {
    let mut table = String::from("| metric | type | labels | meaning |\n|---|---|---|---|\n");
    for (name, family) in families() {
        let labels: Vec<String> = family.labels.iter().map(|label| format!("`{label}`")).collect();
        table.push_str(&format!("| `{name}` | {} | {} | {} |\n", family.kind, labels.join(", "), cell(&family.help)));
    }
    section_holds("metrics", &table);
}

#[test]
fn the_table_of_permissions_is_what_the_roles_grant() {
    let mut objects = installed();
    objects.extend(parse(&read("deploy/kustomize/components/jobs/rbac.yaml")));
    objects.extend(parse(&read("deploy/kustomize/components/logs/rbac.yaml")));
    let mut rows: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for (role, group, resource, verb) in rights(&objects) {
        rows.entry((role, group, resource)).or_default().push(verb);
    }
    let mut table = String::from("| role | API group | resource or URL | verbs |\n|---|---|---|---|\n");
    for ((role, group, resource), verbs) in rows {
        table.push_str(&format!("| {role} | {group} | `{resource}` | {} |\n", verbs.join(", ")));
    }
    section_holds("permissions", &table);
}
