//! Checks the samples, and the links and command blocks of the documents. The manifests have their own suite,
//! `commands::deployment`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

const FOLDERS_WITH_PAGES: [&str; 10] = [
    ".",
    "config",
    "deploy/helm/cronjob-controller",
    "docs",
    "docs/adr",
    "docs/development",
    "docs/guides",
    "docs/operate",
    "docs/reference",
    "docs/start",
];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn documents(path: &str) -> Vec<Value> {
    let text = fs::read_to_string(root().join(path)).unwrap();
    let documents: Vec<Value> = serde_saphyr::from_multiple(&text).unwrap_or_else(|error| panic!("{path}: {error}"));
    documents.into_iter().filter(|document| !document.is_null()).collect()
}

#[test]
fn the_samples_show_both_apis_every_policy_and_each_trap() {
    let mut seen = BTreeSet::new();
    for file in files("config/samples", "yaml") {
        for object in documents(&file) {
            if object["kind"] != "CronJob" {
                continue;
            }
            let spec = &object["spec"];
            seen.insert(object["apiVersion"].as_str().unwrap().to_owned());
            seen.insert(spec["concurrencyPolicy"].as_str().unwrap_or("Allow").to_owned());
            let traps = [("zone", spec["timeZone"].is_string()), ("suspended", spec["suspend"] == true)];
            seen.extend(traps.iter().filter(|(_, there)| *there).map(|(trap, _)| (*trap).to_owned()));
        }
    }
    let expected = ["Allow", "Forbid", "Replace", "batch.volcano.sh/v1alpha1", "batch/v1", "suspended", "zone"];
    assert_eq!(seen.iter().map(String::as_str).collect::<Vec<_>>(), expected);
}

#[test]
fn every_link_between_documents_leads_somewhere() {
    let mut broken = Vec::new();
    for folder in FOLDERS_WITH_PAGES {
        for file in files(folder, "md") {
            let text = fs::read_to_string(root().join(&file)).unwrap();
            let targets = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
            for target in targets.filter(|target| !target.contains("://")) {
                let (path, anchor) = target.split_once('#').unwrap_or((target, ""));
                let path = if path.is_empty() { root().join(&file) } else { root().join(folder).join(path) };
                let there = match anchor {
                    "" => path.exists(),
                    anchor => fs::read_to_string(&path).is_ok_and(|text| anchors(&text).contains(anchor)),
                };
                if !there {
                    broken.push(format!("{file}: {target}"));
                }
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

/// In an interactive zsh, the default shell of macOS, `#` starts no comment. The words after it become arguments.
#[test]
fn no_command_block_has_a_comment() {
    let mut comments = Vec::new();
    for page in FOLDERS_WITH_PAGES.into_iter().flat_map(|folder| files(folder, "md")) {
        let text = fs::read_to_string(root().join(&page)).unwrap();
        for line in comments_in_command_blocks(&text) {
            comments.push(format!("{page}: {line}"));
        }
    }
    assert!(comments.is_empty(), "move these comments into the text:\n{}", comments.join("\n"));
}

#[test]
fn a_comment_is_a_word_of_a_command_block_that_starts_with_a_hash() {
    let page = "# Title\n```console\nls # all\ncurl host/#top\n```\n```yaml\na: 1 # one\n```\n1. Step\n   ```sh\n   #why\n   ```\n";
    assert_eq!(comments_in_command_blocks(page), ["ls # all", "   #why"]);
}

/// The lines that have a comment, in the code blocks of a shell or without a language.
fn comments_in_command_blocks(page: &str) -> Vec<&str> {
    let mut comments = Vec::new();
    for block in page.split("```").skip(1).step_by(2) {
        let mut lines = block.lines();
        let language = lines.next().unwrap_or_default();
        if ["", "console", "shell", "sh", "bash", "zsh"].contains(&language) {
            comments.extend(lines.filter(|line| line.split_whitespace().any(|word| word.starts_with('#'))));
        }
    }
    comments
}

#[test]
fn the_pages_that_the_source_and_the_manifests_name_exist() {
    let files = ["src", "config", "deploy"].into_iter().flat_map(|folder| walkdir::WalkDir::new(root().join(folder)));
    for file in files.map(Result::unwrap).filter(|file| file.file_type().is_file()) {
        let text = fs::read_to_string(file.path()).unwrap_or_default();
        for rest in text.split("docs/").skip(1) {
            let target = rest.split(|c: char| !c.is_alphanumeric() && !"/-#.".contains(c)).next().unwrap();
            let Some((page, anchor)) = target.trim_end_matches('.').split_once(".md") else { continue };
            let page = fs::read_to_string(root().join(format!("docs/{page}.md")));
            let is_there = page.is_ok_and(|page| anchor.is_empty() || anchors(&page).contains(&anchor[1..]));
            assert!(is_there, "{}: docs/{target}", file.path().display());
        }
    }
}

/// The anchors of a document's headings, as GitHub makes them.
fn anchors(text: &str) -> BTreeSet<String> {
    let headings = text
        .lines()
        .filter_map(|line| line.trim_start_matches('#').strip_prefix(' ').filter(|_| line.starts_with('#')));
    let anchor = |heading: &str| -> String {
        let kept = heading.to_lowercase();
        kept.chars()
            .filter(|c| c.is_alphanumeric() || " -_".contains(*c))
            .map(|c| if c == ' ' { '-' } else { c })
            .collect()
    };
    headings.map(anchor).collect()
}

/// Paths from the root of the files with this extension right inside a folder, in order.
fn files(folder: &str, extension: &str) -> Vec<String> {
    let mut paths: Vec<PathBuf> =
        fs::read_dir(root().join(folder)).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    let wanted = paths.iter().filter(|path| path.extension().is_some_and(|found| found == extension));
    wanted.map(|path| format!("{folder}/{}", path.file_name().unwrap().to_str().unwrap())).collect()
}

#[test]
fn each_named_rule_has_a_test() {
    let files = ["src", "tests"].into_iter().flat_map(|folder| walkdir::WalkDir::new(root().join(folder)));
    let paths =
        files.map(|file| file.unwrap().into_path()).filter(|path| path.extension().is_some_and(|it| it == "rs"));
    let sources = paths.map(|path| fs::read_to_string(path).unwrap());
    let tests: Vec<String> =
        sources.filter(|text| text.contains("#[test]") || text.contains("#[tokio::test")).collect();
    let parity = fs::read_to_string(root().join("docs/parity.md")).unwrap();
    let rules: Vec<&str> =
        parity.lines().filter_map(|line| Some(line.strip_prefix("| `")?.split_once("` |")?.0)).collect();
    assert!(rules.len() > 80, "{rules:?}");
    for rule in rules {
        let (function, citation) = (format!("fn {}", rule.replace('-', "_")), format!("`{rule}`"));
        let is_subject = |line: &str| line.starts_with("//!") && line.contains(&citation);
        let has_test = |text: &String| text.contains(&function) || text.lines().any(is_subject);
        assert!(tests.iter().any(has_test), "no test and no file of tests is named after {rule}");
    }
}

#[test]
fn the_readme_and_the_way_to_a_first_adoption_stay_short() {
    let words = |page: &str| fs::read_to_string(root().join(page)).unwrap().split_whitespace().count();
    assert!(words("README.md") <= 1_000, "{}", words("README.md"));
    let way: usize =
        ["README.md", "docs/concepts.md", "docs/start/install.md", "docs/start/adopt.md"].map(words).iter().sum();
    assert!(way <= 3_000, "{way}");
}
