//! The scripts that set the repository of a release, and check it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;
use walkdir::WalkDir;

const URL: &str = env!("CARGO_PKG_REPOSITORY");
const VERSION: &str = env!("CARGO_PKG_VERSION");
const NEW: &str = "Example-Team/cron.jobs";

/// A copy of the files that link to the repository, with a changelog that is ready for a tag.
fn checkout() -> TempDir {
    let copy = tempfile::tempdir().unwrap();
    let mut command = Command::new("cp");
    command.current_dir(env!("CARGO_MANIFEST_DIR")).args(["-R", "Cargo.toml", "README.md", "deploy", "docs"]);
    assert!(command.arg(copy.path()).status().unwrap().success());
    fs::write(copy.path().join("CHANGELOG.md"), format!("## {VERSION} - 2027-01-03\n\n- A change.\n")).unwrap();
    copy
}

fn texts(checkout: &Path) -> BTreeMap<PathBuf, String> {
    let paths = WalkDir::new(checkout).into_iter().map(|entry| entry.unwrap().into_path());
    paths.filter_map(|path| fs::read_to_string(&path).ok().map(|text| (path, text))).collect()
}

/// Runs a script of `deploy/release`, and returns its errors if it fails.
fn run(checkout: &Path, script: &str, arguments: &[&str]) -> Result<(), String> {
    let output = Command::new(checkout.join("deploy/release").join(script)).args(arguments).output().unwrap();
    if output.status.success() { Ok(()) } else { Err(String::from_utf8(output.stderr).unwrap()) }
}

#[test]
fn setting_the_repository_changes_every_link_to_it_and_nothing_else() {
    let checkout = checkout();
    let old = URL.strip_prefix("https://github.com/").unwrap();
    let before = texts(checkout.path());
    let namesake = checkout.path().join("namesake.md");
    fs::write(&namesake, format!("{URL}-charts\n")).unwrap();

    assert_eq!(run(checkout.path(), "set-repository", &[NEW]), Ok(()));
    let after = texts(checkout.path());
    for (path, text) in &before {
        assert_eq!(after[path], text.replace(&format!(".com/{old}"), &format!(".com/{NEW}")), "{}", path.display());
    }
    assert!(after[&checkout.path().join("deploy/monitoring/alerts.yaml")].contains(NEW));
    assert_eq!(after[&namesake], format!("{URL}-charts\n"));
}

#[test]
fn anything_but_an_owner_and_a_name_is_rejected() {
    let checkout = checkout();
    let before = texts(checkout.path());
    for argument in ["", "name", "https://github.com/owner/name", "owner/name.git", "owner/a&b"] {
        let errors = run(checkout.path(), "set-repository", &[argument]).unwrap_err();
        assert!(errors.starts_with("usage:"), "{argument}: {errors}");
    }
    assert_eq!(texts(checkout.path()), before);
}

#[test]
fn a_tag_is_accepted_only_in_the_repository_that_the_crate_names() {
    let checkout = checkout();
    let (tag, url) = (format!("v{VERSION}"), format!("https://github.com/{}", NEW.to_lowercase()));
    let errors = run(checkout.path(), "version", &[&tag, &url]).unwrap_err();
    assert!(errors.contains("run deploy/release/set-repository"), "{errors}");
    assert_eq!(run(checkout.path(), "set-repository", &[NEW]), Ok(()));
    assert_eq!(run(checkout.path(), "version", &[&tag, &url]), Ok(()));
}
