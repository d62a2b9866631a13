//! The version of the crate, the changelog and the examples.

use std::fs;
use std::path::Path;

const VERSION: &str = env!("CARGO_PKG_VERSION");

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The major, minor and patch numbers.
fn numbers(version: &str) -> Vec<u32> {
    version.split(['.', '-']).take(3).map(|number| number.parse().unwrap()).collect()
}

/// Why `version` does not fit `changelog`.
fn mismatch(changelog: &str, version: &str) -> Option<String> {
    let mut has_unreleased_changes = false;
    let mut releases = Vec::new();
    for section in changelog.split("\n## ").skip(1) {
        let (heading, entries) = section.split_once('\n').unwrap_or((section, ""));
        match heading.split_once(" - ") {
            Some((release, _date)) => releases.push(release),
            None if heading == "Unreleased" => has_unreleased_changes = !entries.trim().is_empty(),
            None => {}
        }
    }
    let newest = releases[0];
    if numbers(version) < numbers(newest) {
        return Some(format!("the version {version} is older than the release {newest}"));
    }
    if has_unreleased_changes && releases.contains(&version) {
        return Some(format!("the unreleased changes have the released version {version}"));
    }
    None
}

#[test]
fn unreleased_changes_have_a_new_version() {
    let changelog = fs::read_to_string(root().join("CHANGELOG.md")).unwrap();
    assert_eq!(mismatch(&changelog, VERSION), None, "see docs/development/releasing.md");
}

#[test]
fn a_released_version_is_accepted_only_without_unreleased_changes() {
    let changelog = |entries| format!("# Changelog\n\n## Unreleased\n{entries}\n## 0.3.0 - 2026-12-26\n\n- Old.\n");
    assert_eq!(mismatch(&changelog(""), "0.3.0"), None);
    assert_eq!(mismatch(&changelog("- New."), "0.10.0"), None);
    assert!(mismatch(&changelog("- New."), "0.3.0").is_some());
    assert!(mismatch(&changelog("- New."), "0.2.1").is_some());
}

#[test]
fn every_image_tag_in_the_manual_and_the_manifests_is_the_version() {
    let entries = ["README.md", "docs", "deploy"].into_iter().flat_map(|path| walkdir::WalkDir::new(root().join(path)));
    let mut tags = 0;
    for entry in entries.map(Result::unwrap) {
        let text = fs::read_to_string(entry.path()).unwrap_or_default();
        for rest in text.split("cronjob-controller:").skip(1).filter(|rest| rest.starts_with(char::is_numeric)) {
            assert!(rest.starts_with(VERSION), "{}: {}", entry.path().display(), rest.lines().next().unwrap());
            tags += 1;
        }
    }
    assert!(tags > 0);
}
