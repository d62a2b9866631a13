//! Reads Kubernetes manifests as kubectl does, for `lint` and for every command that takes `-f`.
//! `docs/reference/lint.md` describes the behavior for users.
//!
//! There are two entry points. [`Manifests`] reads the given files and directories, and expects them to hold manifests.
//! [`Search`] is for `lint`, and finds the CronJobs in a whole repository. Both return [`ManifestObject`]s and
//! [`ManifestProblem`]s. The parser is in [`yaml`].
//!
//! Invariants
//! - A problem in one file or document never hides the objects of another.
//! - Every object and every problem has a [`ManifestSource`].
//! - Messages are not escaped; the code that prints them does that.

mod cronjob;
mod files;
mod limits;
mod lines;
mod object;
mod problem;
mod relevance;
mod repair;
mod scalar;
mod search;
mod template;
#[cfg(test)]
mod tests;
mod text;
mod yaml;

use std::path::{Path, PathBuf};

use serde_json::Value;

pub(crate) use cronjob::inspect_cronjob;
pub use object::ManifestObject;
pub(crate) use problem::{ManifestProblem, ManifestProblemKind, ManifestSource};
pub(crate) use search::Search;
pub(crate) use template::has_placeholder;
pub(crate) use yaml::fix_of_non_breaking_space;

/// The result of reading manifests.
#[derive(Debug, Default)]
pub struct Manifests {
    /// The objects in order, with lists replaced by their items.
    pub objects: Vec<ManifestObject>,
    /// Input that could not be read.
    pub(crate) errors: Vec<ManifestProblem>,
    /// Input that was read or skipped, but may not mean what its author intended.
    pub(crate) warnings: Vec<ManifestProblem>,
}

/// Which objects are kept. Dropping the others saves memory on large inputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Keep {
    All,
    /// Only objects that may be CronJobs or calendar ConfigMaps.
    CronJobs,
}

/// How a file was selected.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Selection {
    /// The user named it, so every document must be an object.
    Named,
    /// It is in a directory, where other YAML and JSON files are common.
    Discovered,
}

impl Manifests {
    /// Reads the CronJobs and calendars of files, directories and standard input (`-`). `recursive` includes
    /// subdirectories.
    pub(crate) fn read(paths: &[PathBuf], recursive: bool) -> Self {
        Self::read_paths(paths, recursive, Keep::CronJobs)
    }

    /// Like [`Self::read`], for objects of all kinds.
    #[cfg(feature = "sandbox")]
    pub fn read_all(paths: &[PathBuf], recursive: bool) -> Self {
        Self::read_paths(paths, recursive, Keep::All)
    }

    fn read_paths(paths: &[PathBuf], recursive: bool, keep: Keep) -> Self {
        let mut manifests = Self::default();
        for path in paths {
            if path == Path::new("-") || !path.is_dir() {
                manifests.add_file(path, Selection::Named, keep);
                continue;
            }
            for file in files::discover(path, recursive, &mut manifests) {
                manifests.add_file(&file, Selection::Discovered, keep);
            }
        }
        manifests
    }

    /// Adds the objects of `text`; `path` is for messages.
    #[cfg(feature = "sandbox")]
    pub(crate) fn add_text(&mut self, path: &Path, text: &str) {
        self.add_documents(path, text, Selection::Named, Keep::All);
    }

    fn add_file(&mut self, path: &Path, selection: Selection, keep: Keep) {
        match text::read(path) {
            Ok(decoded) => {
                if let Some(line) = decoded.invalid_line {
                    self.warnings.push(ManifestSource::line(path, line).problem(ManifestProblemKind::NotUtf8));
                }
                self.add_documents(path, &decoded.text, selection, keep);
            }
            Err(error) => self.errors.push(ManifestSource::file(path).problem(ManifestProblemKind::Unreadable(error))),
        }
    }

    fn add_documents(&mut self, path: &Path, text: &str, selection: Selection, keep: Keep) {
        for (index, document) in yaml::documents(text, keep).enumerate() {
            match document {
                Err(error) => self.errors.push(error.problem(path)),
                Ok(document) if selection == Selection::Discovered && !resembles_object(&document.value) => {
                    self.warn_of_embedded(&ManifestObject::new(path, document.value, document.lines));
                }
                Ok(document) => {
                    for (line, key) in document.duplicates {
                        self.warnings
                            .push(ManifestSource::line(path, line).problem(ManifestProblemKind::DuplicateKey(key)));
                    }
                    for object in ManifestObject::new(path, document.value, document.lines).into_items() {
                        self.warn_of_embedded(&object);
                        if object.api_version().is_empty() || object.kind().is_empty() || object.is_list() {
                            self.errors
                                .push(object.source.problem(ManifestProblemKind::NoObject { document: index + 1 }));
                        } else if keep == Keep::All || !relevance::is_unrelated(&object.value) {
                            self.objects.push(object);
                        }
                    }
                }
            }
        }
    }

    fn warn_of_embedded(&mut self, object: &ManifestObject) {
        if !relevance::is_cronjob(object) && relevance::embeds_cronjob(&object.value) {
            self.warnings.push(object.source.clone().problem(ManifestProblemKind::Embedded));
        }
    }
}

/// Whether `document` looks like a Kubernetes object. One of these keys is not enough: a Helm `Chart.yaml` has
/// `apiVersion`, and values files often have `kind`.
fn resembles_object(document: &Value) -> bool {
    ["apiVersion", "kind", "metadata", "spec"].iter().filter(|key| document.get(key).is_some()).count() >= 2
}
