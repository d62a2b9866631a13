//! Finds the manifest files in a directory, and recognizes Helm templates and Kustomize patches, which are not complete
//! manifests.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use serde_json::Value;
use walkdir::WalkDir;

use super::{Keep, ManifestProblem, ManifestProblemKind, ManifestSource, Manifests, text, yaml};

/// The extensions that kubectl reads in a directory.
const EXTENSIONS: [&str; 3] = ["json", "yaml", "yml"];

/// The manifest files under `root`, sorted by name. Problems go to `report`. Links to directories are not followed.
pub(super) fn discover(root: &Path, recursive: bool, report: &mut Manifests) -> Vec<PathBuf> {
    let (mut files, mut patches) = (Vec::new(), BTreeSet::new());
    let depth = if recursive { usize::MAX } else { 1 };
    let mut walk = WalkDir::new(root).min_depth(1).max_depth(depth).sort_by_file_name().into_iter();
    while let Some(entry) = walk.next() {
        let entry = match entry {
            Ok(entry) => entry,
            Err(error) => {
                report.errors.push(walk_problem(root, error));
                continue;
            }
        };
        let path = entry.path();
        if recursive && entry.file_type().is_dir() {
            if entry.is_hidden() {
                walk.skip_current_dir();
            } else if is_chart_templates(path) {
                report.warnings.push(ManifestSource::file(path).problem(ManifestProblemKind::HelmTemplates));
                walk.skip_current_dir();
            }
        } else if is_manifest_file(path) {
            if path.file_stem().is_some_and(|stem| stem == "kustomization") {
                patches.extend(patches_of(path).unwrap_or_default());
            }
            files.push(path.to_owned());
        }
    }
    if files.is_empty() {
        report.errors.push(ManifestSource::file(root).problem(ManifestProblemKind::NoFiles { recursive }));
    }
    for patch in files.extract_if(.., |file| file.canonicalize().is_ok_and(|file| patches.contains(&file))) {
        report.warnings.push(ManifestSource::file(&patch).problem(ManifestProblemKind::KustomizePatch));
    }
    files
}

pub(super) fn walk_problem(root: &Path, error: walkdir::Error) -> ManifestProblem {
    let source = ManifestSource::file(error.path().unwrap_or(root));
    source.problem(ManifestProblemKind::Unreadable(
        error.into_io_error().unwrap_or_else(|| io::Error::other("directory loop")),
    ))
}

/// Whether `directory` is the `templates` directory of a Helm chart.
pub(super) fn is_chart_templates(directory: &Path) -> bool {
    directory.ends_with("templates") && directory.with_file_name("Chart.yaml").is_file()
}

/// Whether `path` is a file with the extension of a manifest. Pipes and devices are excluded, because reading them
/// could block. A dangling link is included, so that reading it reports the error.
pub(super) fn is_manifest_file(path: &Path) -> bool {
    path.extension().is_some_and(|found| EXTENSIONS.iter().any(|extension| found == *extension))
        && (path.is_file() || !path.exists())
}

/// The canonical paths of a kustomization's patch files. They look like objects but are incomplete.
pub(super) fn patches_of(kustomization: &Path) -> Option<Vec<PathBuf>> {
    let document = yaml::documents(&text::read(kustomization).ok()?.text, Keep::All).last()?.ok()?.value;
    let paths = patch_entries(&document).filter_map(|patch| patch.as_str().or(patch["path"].as_str()));
    Some(paths.filter_map(|path| kustomization.with_file_name(path).canonicalize().ok()).collect())
}

/// The entries of all of a kustomization's lists of patches.
pub(super) fn patch_entries(kustomization: &Value) -> impl Iterator<Item = &Value> {
    let lists = ["patches", "patchesStrategicMerge", "patchesJson6902"].map(|key| kustomization[key].as_array());
    lists.into_iter().flatten().flatten()
}
