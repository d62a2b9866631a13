//! Finds the CronJobs of a repository for `lint`, among templates, patches and unrelated files.
//!
//! A file is treated the same whether the user names it or it is found in a directory, because shell patterns and Git
//! hooks name every file. Anything that may be a CronJob is returned as an object, a patch or a problem, so none is
//! skipped silently.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use serde_json::Value;
use walkdir::WalkDir;

use super::relevance::{embeds_cronjob, is_cronjob};
use super::{Keep, ManifestObject, ManifestProblem, ManifestProblemKind, ManifestSource, files, template, text, yaml};
use crate::model::ObjectKey;
use crate::plan::CALENDAR_LABEL;

/// Directories with generated or downloaded files. Other hidden directories are searched, because some, such as `.k8s`,
/// often hold manifests.
const SKIPPED_DIRECTORIES: [&str; 5] = [".git", ".cache", ".terraform", ".venv", "node_modules"];
const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// What a search has found.
#[derive(Debug, Default)]
pub(crate) struct Search {
    /// The CronJobs, including those whose `kind` or `apiVersion` is wrong or missing.
    pub(crate) cronjobs: Vec<ManifestObject>,
    /// Kustomize's strategic merge patches for CronJobs.
    pub(crate) patches: Vec<ManifestObject>,
    /// The ConfigMaps with the calendar label.
    pub(crate) calendars: Vec<ManifestObject>,
    /// The ConfigMaps without the calendar label.
    pub(crate) other_config_maps: BTreeSet<ObjectKey>,
    pub(crate) errors: Vec<ManifestProblem>,
    /// Input that may hold a CronJob, but is not meant for kubectl as it is.
    pub(crate) skipped: Vec<ManifestProblem>,
    /// The number of files read, without standard input.
    pub(crate) files: usize,
}

impl Search {
    /// Searches files, directory trees and standard input (`-`). Each file is read once.
    pub(crate) fn run(paths: &[PathBuf]) -> Self {
        let (mut search, mut seen, mut found) = (Self::default(), BTreeSet::new(), Vec::new());
        for path in paths.iter().flat_map(|root| search.files_in(root)) {
            let canonical = path.canonicalize().unwrap_or_else(|_| path.clone());
            if seen.insert(canonical.clone()) {
                found.push((path, canonical));
            }
        }
        let patches = patch_files(&seen);
        for (path, canonical) in found {
            match text::read(&path) {
                Ok(decoded) => search.add_file(&path, &canonical, &decoded.text, patches.contains(&canonical)),
                Err(error) => {
                    // A directory may have dangling links and binary or huge data files. They are errors only if the
                    // user named them.
                    let is_not_a_manifest =
                        matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidData | ErrorKind::FileTooLarge);
                    let list = if is_not_a_manifest && !paths.contains(&path) {
                        &mut search.skipped
                    } else {
                        &mut search.errors
                    };
                    list.push(ManifestSource::file(&path).problem(ManifestProblemKind::Unreadable(error)));
                }
            }
        }
        search
    }

    pub(crate) fn add_config_map(&mut self, object: ManifestObject) {
        if object.is_calendar() {
            self.calendars.push(object);
        } else {
            self.other_config_maps.insert(object.key());
        }
    }

    fn files_in(&mut self, root: &Path) -> Vec<PathBuf> {
        if root == Path::new("-") || !root.is_dir() {
            return vec![root.to_owned()];
        }
        let walk = WalkDir::new(root).min_depth(1).sort_by_file_name().into_iter();
        walk.filter_entry(|entry| !SKIPPED_DIRECTORIES.iter().any(|name| entry.file_name() == *name))
            .filter_map(|entry| entry.map_err(|error| self.errors.push(files::walk_problem(root, error))).ok())
            .filter(|entry| files::is_manifest_file(entry.path()))
            .map(|entry| entry.path().strip_prefix(".").unwrap_or(entry.path()).to_owned())
            .collect()
    }

    fn add_file(&mut self, path: &Path, canonical: &Path, text: &str, is_patch: bool) {
        self.files += usize::from(path != Path::new("-"));
        let is_relevant = mentions_cronjob(text) || text.contains(CALENDAR_LABEL);
        let is_helm = text.contains("{{") && canonical.ancestors().any(files::is_chart_templates);
        if is_helm || template::is_ytt(text) {
            let cause = if is_helm { ManifestProblemKind::HelmTemplates } else { ManifestProblemKind::Template };
            return self.skipped.extend(is_relevant.then(|| ManifestSource::file(path).problem(cause)));
        }
        // Large data files and JSON with comments are common.
        let is_json = path.extension().is_some_and(|extension| extension == "json");
        if is_json && !is_relevant && !text.contains("apiVersion") {
            return;
        }
        for document in yaml::documents(text, Keep::CronJobs) {
            match document {
                Ok(document) => {
                    for object in ManifestObject::new(path, document.value, document.lines).into_items() {
                        self.add_object(object, is_patch, is_relevant);
                    }
                }
                Err(error) if error.is_template => {
                    self.skipped.extend(
                        is_relevant
                            .then(|| ManifestSource::line(path, error.line).problem(ManifestProblemKind::Template)),
                    );
                }
                Err(error) => {
                    let list = if is_relevant { &mut self.errors } else { &mut self.skipped };
                    list.push(error.problem(path));
                }
            }
        }
    }

    fn add_object(&mut self, object: ManifestObject, is_patch: bool, is_relevant: bool) {
        // Without `---` between two objects, the second replaces the first.
        if is_relevant && object.duplicate_fields().iter().any(|field| field == "kind") {
            self.errors.extend(
                object.source_of("kind").map(|source| source.problem(ManifestProblemKind::DuplicateKey("kind".into()))),
            );
        }
        if is_cronjob(&object) {
            if is_patch { &mut self.patches } else { &mut self.cronjobs }.push(object);
        } else if object.kind() == "ConfigMap" && !is_patch {
            self.add_config_map(object);
        } else if embeds_cronjob(&object.value) {
            self.skipped.push(object.source.problem(ManifestProblemKind::Embedded));
        } else if has_other_cronjob_patches(&object.value) {
            self.skipped.push(object.source.problem(ManifestProblemKind::KustomizePatch));
        }
    }
}

/// The patch files of the kustomizations in the directories of `files` and above them.
fn patch_files(files: &BTreeSet<PathBuf>) -> BTreeSet<PathBuf> {
    let directories: BTreeSet<&Path> = files.iter().flat_map(|file| file.ancestors().skip(1)).collect();
    let candidates = directories.into_iter().flat_map(|directory| KUSTOMIZATIONS.map(|name| directory.join(name)));
    candidates.filter(|file| file.is_file()).filter_map(|file| files::patches_of(&file)).flatten().collect()
}

/// Whether `text` seems to have a CronJob. This searches the text, so it also works on a file that does not parse.
fn mentions_cronjob(text: &str) -> bool {
    text.lines().filter(|line| !line.trim_start().starts_with('#')).any(|line| {
        let mut kinds = line.split("kind").skip(1).map(|rest| rest.trim_start_matches(|c: char| !c.is_alphabetic()));
        line.contains("jobTemplate")
            || kinds.any(|kind| kind.get(..7).is_some_and(|kind| kind.eq_ignore_ascii_case("CronJob")))
    })
}

/// Whether a kustomization has inline or targeted patches for CronJobs.
fn has_other_cronjob_patches(kustomization: &Value) -> bool {
    let mut patches = files::patch_entries(kustomization);
    patches.any(|patch| {
        patch["target"]["kind"] == "CronJob" || patch.as_str().or(patch["patch"].as_str()).is_some_and(mentions_cronjob)
    })
}
