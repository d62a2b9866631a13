//! The table of labels, annotations, finalizers and event reasons. The source decides which rows it has. Their
//! descriptions are written in the table and kept when it is regenerated.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::{DOCUMENT, section_holds};
use crate::deployment::objects::{CHART, read, root};

const PREFIX: &str = "cronjob-controller.dev/";
/// Keys of other projects count where the controllers read or write objects.
const FOREIGN_PREFIXES: [&str; 3] = ["batch.kubernetes.io/", "volcano.sh/", "kueue.x-k8s.io/"];
const OBJECT_CODE: [&str; 3] = ["src/api", "src/jobs", "src/model"];
/// A CamelCase string literal in these paths is an event reason, unless `NOT_REASONS` lists it.
const EMITTERS: [&str; 6] =
    ["src/cluster/lease", "src/controllers", "src/jobs", "src/monitor", "src/plan/problem.rs", "src/reconcile"];
const NOT_REASONS: &str = "AlreadyExists Background Complete CompletionsReached Conflict Count CronJob CronJobList CronJobs \
    CronVolcanoJobSupport FailIndex FailJob FailureTarget Foreground Ignore Indexed Instant Job JobList \
    JobResumed JobSuspended Jobs Lease NonIndexed NotFound Pod PodList PodScheduled Pods Ready SelfSubjectAccessReview Shared Status \
    SuccessCriteriaMet SuccessPolicy Summary VolcanoJobSupport";

/// The text of a file or of all files below a directory, without tests and comments.
fn code(path: &Path) -> String {
    let name = path.file_stem().unwrap().to_str().unwrap();
    if name.ends_with("tests") || ["fixtures", "testing"].contains(&name) {
        return String::new();
    }
    if path.is_dir() {
        return path.read_dir().unwrap().map(|entry| code(&entry.unwrap().path())).collect();
    }
    let text = String::from_utf8_lossy(&std::fs::read(path).unwrap()).into_owned();
    let lines = text.lines().take_while(|line| !line.ends_with("mod tests {"));
    lines.filter(|line| !line.trim_start().starts_with("//")).flat_map(|line| [line, "\n"]).collect()
}

fn code_in(paths: &[&str]) -> String {
    paths.iter().map(|path| code(&root().join(path))).collect()
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && !"./-".contains(c)).map(|word| word.trim_end_matches('.'))
}

/// The single words that stand between two quotation marks.
fn literals(text: &str) -> impl Iterator<Item = &str> {
    text.split('"').filter(|part| !part.is_empty() && words(part).eq([*part]))
}

fn keys() -> BTreeSet<String> {
    let object_code = code_in(&OBJECT_CODE);
    // Commands write an annotation as `annotation("NAME", …)`, and messages name it as `{PREFIX}NAME`.
    let text = code_in(&["src", CHART]).replace("{PREFIX}", PREFIX).replace("annotation(\"", PREFIX);
    let ours = words(&text).filter(|word| word.split_once(PREFIX).is_some_and(|(_, name)| !name.is_empty()));
    let foreign = words(&object_code).filter(|word| FOREIGN_PREFIXES.iter().any(|prefix| word.starts_with(prefix)));
    let parser = read("src/plan/annotations/table.rs");
    let (_, known) = parser.split_once("const ANNOTATIONS").expect("the list of annotations that the parser knows");
    let policies = literals(known.split_once("];").unwrap().0).map(|name| format!("{PREFIX}{name}"));
    let all = ours.chain(foreign).map(str::to_owned).chain(policies);
    all.map(|key| if key.ends_with("/run") { key + ".ID" } else { key }).collect()
}

fn reasons() -> BTreeSet<String> {
    let is_camel_case = |word: &&str| {
        word.starts_with(char::is_uppercase)
            && word.contains(char::is_lowercase)
            && word.chars().all(char::is_alphabetic)
    };
    let is_reason = |word: &&str| !NOT_REASONS.split(' ').any(|other| other == *word);
    literals(&code_in(&EMITTERS)).filter(is_camel_case).filter(is_reason).map(str::to_owned).collect()
}

#[test]
fn the_table_of_names_is_what_the_source_uses() {
    let document = read(DOCUMENT);
    let written: BTreeMap<_, _> =
        document.lines().filter_map(|line| line.strip_prefix("| `")?.split_once("` |")).collect();
    let mut table = String::from("| name | kind | on | meaning |\n|---|---|---|---|\n");
    let mut missing = Vec::new();
    for name in keys().into_iter().chain(reasons()) {
        let cells = written.get(&*name).unwrap_or(&" | | |");
        table.push_str(&format!("| `{name}` |{cells}\n"));
        if cells.contains(" | |") {
            missing.push(name);
        }
    }
    assert!(missing.is_empty() || std::env::var_os("UPDATE_DOCS").is_some(), "describe in {DOCUMENT}: {missing:?}");
    section_holds("names", &table);
}
