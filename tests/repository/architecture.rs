//! Checks the architecture by scanning the source files: each module imports only the modules that `MODULES` allows and
//! avoids the crates that it forbids, every `select!` is `biased`, all output is escaped, and no file is too long.
//!
//! `docs/ARCHITECTURE.md` describes the same layers in prose.

mod scanner;

use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};

use self::scanner::{tokens, uses};

/// The allowed dependencies of one top-level module, or of one file of `util`.
struct Module {
    name: &'static str,
    /// The modules that it may import, or single items of them such as `model::WallTime`.
    may_use: &'static [&'static str],
    /// The external crates that it must not use.
    forbidden_crates: &'static [&'static str],
}

/// Every module may use these.
const EVERYWHERE: [&str; 3] = ["util::pattern", "util::percent", "util::text"];
const KUBERNETES: [&str; 2] = ["kube", "k8s_openapi"];
const RUNTIMES: [&str; 4] = ["kube", "k8s_openapi", "tokio", "dashmap"];

/// From the lowest layer to the highest. A module without a row fails the test, so that every new one gets a row.
const MODULES: &[Module] = &[
    Module { name: "util::error_words", may_use: &[], forbidden_crates: &RUNTIMES },
    Module { name: "mask", may_use: &["util::error_words"], forbidden_crates: &RUNTIMES },
    Module {
        name: "model",
        may_use: &["util::error_words", "mask"],
        forbidden_crates: &["kube", "k8s_openapi", "tokio", "dashmap", "serde", "serde_json", "axum"],
    },
    Module { name: "util", may_use: &[], forbidden_crates: &RUNTIMES },
    Module { name: "util::text", may_use: &[], forbidden_crates: &RUNTIMES },
    Module { name: "util::pattern", may_use: &[], forbidden_crates: &RUNTIMES },
    Module { name: "util::percent", may_use: &[], forbidden_crates: &RUNTIMES },
    Module { name: "latest", may_use: &[], forbidden_crates: &KUBERNETES },
    Module { name: "clock", may_use: &["model", "latest"], forbidden_crates: &KUBERNETES },
    Module { name: "util::bucket", may_use: &["clock"], forbidden_crates: &KUBERNETES },
    Module { name: "waits", may_use: &[], forbidden_crates: &KUBERNETES },
    Module { name: "file", may_use: &[], forbidden_crates: &RUNTIMES },
    Module { name: "util::escape", may_use: &[], forbidden_crates: &RUNTIMES },
    Module { name: "schema", may_use: &[], forbidden_crates: &RUNTIMES },
    Module { name: "links", may_use: &["model", "schema::names"], forbidden_crates: &RUNTIMES },
    Module { name: "schedule", may_use: &["model::WallTime"], forbidden_crates: &RUNTIMES },
    Module { name: "plan", may_use: &["model", "schedule"], forbidden_crates: &RUNTIMES },
    Module { name: "workqueue", may_use: &["clock"], forbidden_crates: &KUBERNETES },
    Module {
        name: "telemetry",
        may_use: &["model", "clock", "util::bucket", "file", "util::escape"],
        forbidden_crates: &KUBERNETES,
    },
    Module {
        name: "notify",
        may_use: &[
            "model",
            "clock",
            "util::bucket",
            "file",
            "util::escape",
            "schema::names",
            "links",
            "mask",
            "telemetry",
        ],
        forbidden_crates: &KUBERNETES,
    },
    Module { name: "api", may_use: &["mask", "model", "plan"], forbidden_crates: &["tokio", "dashmap"] },
    Module {
        name: "diagnosis",
        may_use: &["model", "mask", "api"],
        forbidden_crates: &["kube", "k8s_openapi", "tokio", "dashmap", "serde"],
    },
    Module {
        name: "manifest",
        may_use: &["model", "schema", "plan", "api"],
        forbidden_crates: &["kube", "tokio", "clap"],
    },
    Module {
        name: "health",
        may_use: &["model", "schedule", "plan", "diagnosis", "api::WireDiagnosis", "api::decode_cronjob_object"],
        forbidden_crates: &RUNTIMES,
    },
    Module { name: "reconcile", may_use: &["mask", "model", "schedule", "plan"], forbidden_crates: &RUNTIMES },
    Module {
        name: "lint",
        may_use: &[
            "model",
            "schema",
            "schedule",
            "plan",
            "api",
            "manifest",
            "reconcile",
            "notify::Directory",
            "notify::NotificationConfig",
        ],
        forbidden_crates: &["kube", "tokio", "clap"],
    },
    Module { name: "jobs", may_use: &["model"], forbidden_crates: &RUNTIMES },
    Module {
        name: "engine",
        may_use: &["waits", "workqueue", "clock", "latest", "model::WallTime"],
        forbidden_crates: &KUBERNETES,
    },
    Module {
        name: "cluster",
        may_use: &[
            "waits",
            "mask",
            "model",
            "latest",
            "clock",
            "util::bucket",
            "file",
            "telemetry",
            "plan::CronJobObject",
            "api",
        ],
        forbidden_crates: &[],
    },
    Module { name: "sandbox", may_use: &["model", "latest", "clock", "schema", "schedule"], forbidden_crates: &[] },
    Module {
        name: "client",
        may_use: &["model", "mask", "plan", "api", "cluster"],
        forbidden_crates: &["axum", "clap"],
    },
    Module {
        name: "query",
        may_use: &["model", "links", "mask", "schedule", "plan", "api", "health", "reconcile", "diagnosis", "client"],
        forbidden_crates: &["axum", "clap"],
    },
    Module {
        name: "monitor",
        may_use: &["mask", "model", "plan", "diagnosis", "health", "reconcile", "query"],
        forbidden_crates: &RUNTIMES,
    },
    Module {
        name: "cache",
        may_use: &["model", "latest", "clock", "mask", "plan", "api", "diagnosis", "jobs", "cluster"],
        forbidden_crates: &["axum", "clap"],
    },
    Module {
        name: "controllers",
        may_use: &[
            "waits",
            "cache",
            "mask",
            "model",
            "clock",
            "util::bucket",
            "schedule",
            "plan",
            "workqueue",
            "telemetry",
            "api",
            "reconcile",
            "jobs",
            "engine",
            "cluster",
            "diagnosis",
            "health",
            "query",
            "monitor",
            "notify",
        ],
        forbidden_crates: &["axum", "clap"],
    },
    Module {
        name: "actions",
        may_use: &["model", "mask", "clock", "schedule", "plan", "api", "reconcile", "client", "query"],
        forbidden_crates: &["axum", "clap"],
    },
    Module {
        name: "dashboard",
        may_use: &[
            "model",
            "mask",
            "latest",
            "clock",
            "util::escape",
            "schedule",
            "plan",
            "api",
            "cluster",
            "client",
            "query",
        ],
        forbidden_crates: &["clap"],
    },
    Module {
        name: "migration",
        may_use: &[
            "client",
            "model",
            "clock",
            "schedule::Zone",
            "plan",
            "api",
            "reconcile",
            "cluster",
            "query",
            "actions::ChangedCronJob",
            "actions::ManagerRestoration",
            "jobs::PodAdditions",
            "jobs::Mandate",
            "jobs::held_pods",
            "controllers::managed_by",
            "notify::Directory",
            "notify::NotificationConfig",
        ],
        forbidden_crates: &["axum", "clap"],
    },
    Module {
        name: "watchdog",
        may_use: &["model", "util", "clock", "cluster", "client", "notify"],
        forbidden_crates: &["axum", "clap"],
    },
    Module {
        name: "cli",
        may_use: &[
            "model",
            "mask",
            "clock",
            "file",
            "util::escape",
            "schema::names",
            "manifest",
            "lint",
            "schedule",
            "plan",
            "workqueue",
            "telemetry",
            "api",
            "reconcile",
            "jobs",
            "engine",
            "cluster",
            "sandbox",
            "controllers",
            "client",
            "query",
            "actions",
            "dashboard",
            "migration",
            "notify",
            "watchdog",
        ],
        forbidden_crates: &[],
    },
    Module {
        name: "harness",
        may_use: &["mask", "model", "schedule", "plan", "api", "diagnosis", "reconcile", "query", "monitor"],
        forbidden_crates: &RUNTIMES,
    },
    Module { name: "bin", may_use: &["cli"], forbidden_crates: &RUNTIMES },
];

/// The maximum length of a file in `src`. A file that comes close to it probably has more than one topic.
const MAX_LINES: usize = 600;

#[test]
fn modules_use_only_the_allowed_modules_and_crates() {
    let violations: Vec<Violation> = sources().iter().flat_map(|source| check(&source.path, &source.text)).collect();
    assert!(violations.is_empty(), "{}", list(&violations));
}

/// The code whose execution must be reproducible from a seed: the product, the simulator and the tests that resemble
/// it.
const REPEATABLE: [&str; 4] =
    ["src", "tests/simulation", "tests/controllers/job_simulation", "tests/controllers/controller"];

#[test]
fn no_select_chooses_at_random() {
    let sources = REPEATABLE.iter().flat_map(|folder| sources_in(folder));
    let violations: Vec<Violation> = sources.flat_map(|source| unbiased_selects(&source.path, &source.text)).collect();
    assert!(violations.is_empty(), "{}", list(&violations));
}

#[test]
fn a_select_that_chooses_at_random_is_detected() {
    let count = |text: &str| unbiased_selects(Path::new("src/engine/actor.rs"), text).len();
    assert_eq!(count("tokio::select! { () = a => {} }"), 1);
    assert_eq!(count("select! {\n// biased;\n() = a => {} }"), 1);
    assert_eq!(count("futures::select! { () = biased => {} }"), 1);
    assert_eq!(count("tokio::select! { biased; () = a => {} }"), 0);
    assert_eq!(count("tokio::select! {\n// In order.\nbiased;\n() = a => {} }"), 0);
    assert_eq!(count("fn select(!: u8) {} // select! { () = a => {} }"), 0);
}

#[test]
fn output_goes_through_the_modules_that_escape_it() {
    // The shadow report is serialized JSON.
    let writers = ["src/cli/terminal.rs", "src/telemetry/logs.rs", "src/cli/shadow.rs"].map(Path::new);
    for source in sources().iter().filter(|source| !writers.contains(&source.path.as_path())) {
        for call in ["print!(", "println!(", "io::stdout", "io::stderr"] {
            assert!(!source.text.contains(call), "{} uses {call}; use cli::terminal or tracing", source.path.display());
        }
    }
}

#[test]
fn no_source_file_is_too_long() {
    let long: Vec<String> = sources()
        .iter()
        .map(|source| (source.text.lines().count(), &source.path))
        .filter(|(lines, _)| *lines > MAX_LINES)
        .map(|(lines, path)| format!("{}: {lines} lines, at most {MAX_LINES}", path.display()))
        .collect();
    assert!(long.is_empty(), "{}", long.join("\n"));
}

#[test]
fn every_module_has_a_row_that_allows_only_lower_modules() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    for entry in fs::read_dir(root).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
        assert!(name == "lib" || name == "main" || module_row(&name).is_some(), "src/{name} has no row in MODULES");
    }
    for (at, module) in MODULES.iter().enumerate() {
        for used in module.may_use {
            let used = row_name(&Vec::from_iter(used.split("::").map(str::to_owned)));
            assert!(
                MODULES[..at].iter().any(|lower| lower.name == used),
                "{} may use {used}, which is not below it",
                module.name
            );
        }
    }
}

#[test]
fn a_bad_sample_is_detected() {
    let cases = [
        ("src/schedule/next.rs", "use crate::clock::Clock;", "schedule must not use clock"),
        ("src/model/job.rs", "fn f() -> crate::api::Body {}", "model must not use api"),
        (
            "src/engine/actor.rs",
            "use crate::{clock::Clock, model::{WallTime, CronJob}};",
            "engine must not use model::CronJob",
        ),
        ("src/engine/actor.rs", "use crate::model;", "engine must not use model"),
        ("src/engine/mod.rs", "use super::reconcile::Step;", "engine must not use reconcile"),
        ("src/engine/shard.rs", "use super::super::cluster::Store;", "engine must not use cluster"),
        ("src/engine/mod.rs", "mod tests { use super::super::cluster::Store; }", "engine must not use cluster"),
        ("src/workqueue/delay.rs", "fn f(c: &kube::Client) {}", "workqueue must not name the crate kube"),
        (
            "src/reconcile/step.rs",
            "use {chrono::Utc, tokio::time::Instant};",
            "reconcile must not name the crate tokio",
        ),
        (
            "src/sandbox/store.rs",
            "use crate::{\n    model::{Uid, WallTime},\n    controllers::cronjob,\n};",
            "sandbox must not use controllers",
        ),
        ("src/cluster/client.rs", "use crate::nowhere::Thing;", "cluster must not use nowhere"),
        ("src/util/text.rs", "use crate::clock::Clock;", "util::text must not use clock"),
        ("src/main.rs", "use cronjob_controller::{cli, cluster};", "main must not use cluster"),
    ];
    for (path, text, expected) in cases {
        let found: Vec<String> = check(Path::new(path), text).iter().map(|v| v.what.clone()).collect();
        assert_eq!(found, [expected], "in {path}: {text}");
    }
}

#[test]
fn a_good_sample_passes() {
    let cases = [
        ("src/engine/actor.rs", "use crate::{clock::Clock, model::WallTime, workqueue::{self, Queue}};"),
        (
            "src/schedule/next.rs",
            "// crate::clock is not ours\n/* kube::Client */ const S: &str = \"crate::cli tokio::spawn\"; use super::Zone;",
        ),
        (
            "src/schedule/text.rs",
            "const Q: char = '\"'; const R: &str = r#\"kube::\"#; fn f<'a>(s: &'a str) -> &'a str { s }",
        ),
        ("src/api/decode.rs", "use kube::core::{ErrorResponse, tokio};"),
        ("src/clock.rs", "fn f() { g(); } #[cfg(test)] mod tests { use super::*; }"),
        ("src/lib.rs", "pub mod cli;\npub mod api;"),
        ("src/cli/run.rs", "use crate::{cluster, controllers::Registry, sandbox::*};"),
    ];
    for (path, text) in cases {
        let violations = check(Path::new(path), text);
        assert!(violations.is_empty(), "{}", list(&violations));
    }
}

struct Violation {
    path: PathBuf,
    line: usize,
    what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}", self.path.display(), self.line, self.what)
    }
}

fn list(violations: &[Violation]) -> String {
    violations.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

struct Source {
    path: PathBuf,
    text: String,
}

/// Every `.rs` file below `src`.
fn sources() -> Vec<Source> {
    sources_in("src")
}

/// Every `.rs` file below `folder`, with its path relative to the crate's root, sorted by path.
fn sources_in(folder: &str) -> Vec<Source> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut found = Vec::new();
    let mut folders = vec![root.join(folder)];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|ext| ext == "rs") {
                let text = fs::read_to_string(&path).unwrap();
                found.push(Source { path: path.strip_prefix(root).unwrap().to_owned(), text });
            }
        }
    }
    found.sort_by(|a, b| a.path.cmp(&b.path));
    found
}

/// The name of the row in `MODULES` for a module path. Each file of `util` has its own, because they are in different
/// layers.
fn row_name(modules: &[String]) -> String {
    match modules {
        [] => "main".to_owned(),
        [folder, file, ..] if folder == "util" => format!("util::{file}"),
        [first, ..] => first.clone(),
    }
}

fn module_row(name: &str) -> Option<&'static Module> {
    MODULES.iter().find(|module| module.name == name)
}

/// Returns the forbidden imports and crates in `text`, the source of the file at `path` (relative to the crate's root).
fn check(path: &Path, text: &str) -> Vec<Violation> {
    let modules = module_path(path);
    let name = &*row_name(&modules);
    let tokens = tokens(text);
    let mut violations = Vec::new();
    let mut report = |line: usize, what: String| violations.push(Violation { path: path.to_owned(), line, what });
    for used in uses(&tokens, modules.len()) {
        if !allowed(name, &used.items) {
            report(used.line, format!("{name} must not use {}", import_name(name, &used.items)));
        }
    }
    for (at, token) in tokens.iter().enumerate() {
        let starts_a_path =
            tokens.get(at + 1).is_some_and(|next| next.text == "::") && (at == 0 || tokens[at - 1].text != "::");
        // In `use a::{b::c}`, `b` is mistaken for a crate. That is harmless unless `b` has the name of a forbidden one.
        if starts_a_path
            && module_row(name).is_some_and(|module| module.forbidden_crates.contains(&token.text.as_str()))
        {
            report(token.line, format!("{name} must not name the crate {}", token.text));
        }
    }
    violations
}

/// Finds each `select!` that does not begin with `biased;`. It would poll its branches in a random order that no seed
/// controls.
fn unbiased_selects(path: &Path, text: &str) -> Vec<Violation> {
    let tokens = tokens(text);
    let is = |at: usize, text: &str| tokens.get(at).is_some_and(|token| token.text == text);
    let opens = |at: usize| is(at, "select") && is(at + 1, "!") && (is(at + 2, "{") || is(at + 2, "("));
    let what = || "select! must begin with `biased;`, or it polls in an order that no seed reproduces".to_owned();
    (0..tokens.len())
        .filter(|at| opens(*at) && !(is(at + 3, "biased") && is(at + 4, ";")))
        .map(|at| Violation { path: path.to_owned(), line: tokens[at].line, what: what() })
        .collect()
}

/// Whether the module `name` may import the path `items`. It may import itself and what its row lists. `main` and `lib`
/// have no row, and may import only `cli`.
fn allowed(name: &str, items: &[String]) -> bool {
    let Some(module) = module_row(name) else { return items[0] == "cli" };
    let item = items.join("::");
    items[0] == name
        || EVERYWHERE.contains(&&*item)
        || module.may_use.iter().any(|may| *may == items[0] || *may == item)
}

/// Names a forbidden import in a message: the item if the row of `name` allows other items of that module, and
/// otherwise the module.
fn import_name(name: &str, items: &[String]) -> String {
    let by_item = module_row(name)
        .is_some_and(|module| module.may_use.iter().any(|may| may.starts_with(&format!("{}::", items[0]))));
    if by_item { items.join("::") } else { items[0].clone() }
}

/// `src/engine/actor.rs` is `[engine, actor]`, `src/engine/mod.rs` is `[engine]`, `src/main.rs` is empty.
fn module_path(path: &Path) -> Vec<String> {
    let without_extension = path.with_extension("");
    let mut parts: Vec<String> =
        without_extension.iter().skip(1).map(|part| part.to_str().unwrap().to_owned()).collect();
    if matches!(parts.last().map(String::as_str), Some("mod" | "main" | "lib")) {
        parts.pop();
    }
    parts
}
