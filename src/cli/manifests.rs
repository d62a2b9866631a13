//! The public interface for reading Kubernetes manifests. It wraps the private `manifest` module, and returns either
//! all objects or the first error.

use std::io;
use std::path::{Path, PathBuf};

use serde_json::Value;
use thiserror::Error;

use crate::manifest::{ManifestProblem, ManifestProblemKind, Manifests};

/// Why manifests could not be read.
#[derive(Debug, Error)]
pub enum ManifestError {
    /// The file cannot be read.
    #[error("cannot read {}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The file is not YAML.
    #[error("{} is not YAML", path.display())]
    Yaml {
        /// The file.
        path: PathBuf,
        /// The parse error, with its position.
        source: Box<serde_saphyr::Error>,
    },
    /// A document is not a Kubernetes object.
    #[error("{}, document {document}: not an object with apiVersion and kind", path.display())]
    NoObject {
        /// The file.
        path: PathBuf,
        /// The number of the document in the file, counted from 1.
        document: usize,
    },
    /// The directory holds no manifest.
    #[error("{} contains no .yaml, .yml or .json file", path.display())]
    NoFiles {
        /// The directory.
        path: PathBuf,
    },
}

/// One object, and where it was found.
#[derive(Clone, Debug, PartialEq)]
pub struct Manifest {
    /// The file; `-` for standard input.
    pub path: PathBuf,
    /// The object.
    pub object: Value,
}

/// Reads all objects from a file, from standard input (`-`), or from the files of a directory in the order of their
/// names, without subdirectories. A `List`, or any other `…List`, is replaced by its items. Empty documents are
/// skipped.
///
/// # Errors
/// A file cannot be read or is not YAML, or a document is not a Kubernetes object.
pub fn read(path: &Path) -> Result<Vec<Manifest>, ManifestError> {
    all_or_error(Manifests::read_all(&[path.to_owned()], false))
}

/// Parses all objects in `text`. `path` is only used in the results and in error messages.
///
/// # Errors
/// `text` is not YAML, or one of its documents is not a Kubernetes object.
pub fn parse(path: &Path, text: &str) -> Result<Vec<Manifest>, ManifestError> {
    let mut manifests = Manifests::default();
    manifests.add_text(path, text);
    all_or_error(manifests)
}

fn all_or_error(manifests: Manifests) -> Result<Vec<Manifest>, ManifestError> {
    let Some(ManifestProblem { source, cause }) = manifests.errors.into_iter().next() else {
        let objects = manifests.objects.into_iter();
        return Ok(objects.map(|object| Manifest { path: object.source.path, object: object.value }).collect());
    };
    let path = source.path.clone();
    Err(match cause {
        ManifestProblemKind::Unreadable(source) => ManifestError::Read { path, source },
        ManifestProblemKind::NoFiles { .. } => ManifestError::NoFiles { path },
        ManifestProblemKind::NoObject { document } => ManifestError::NoObject { path, document },
        cause => {
            ManifestError::Yaml { path, source: Box::new(serde::de::Error::custom(ManifestProblem { source, cause })) }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(text: &str) -> Vec<String> {
        let manifests = parse(Path::new("x.yaml"), text).unwrap();
        manifests.iter().map(|found| found.object["metadata"]["name"].as_str().unwrap().to_owned()).collect()
    }

    fn error(text: &str) -> String {
        parse(Path::new("x.yaml"), text).unwrap_err().to_string()
    }

    #[test]
    fn one_file_can_hold_thousands_of_cronjobs() {
        let item = "{apiVersion: batch/v1, kind: CronJob, metadata: {name: a, labels: {a: b, c: d}}, spec: {schedule: '@daily'}}";
        let documents = vec![item; 3000].join("\n---\n");
        assert_eq!(parse(Path::new("x.yaml"), &documents).unwrap().len(), 3000);
        let list = format!("apiVersion: v1\nkind: List\nitems:\n- {}\n", vec![item; 20_000].join("\n- "));
        assert_eq!(parse(Path::new("x.yaml"), &list).unwrap().len(), 20_000);
    }

    #[test]
    fn exponentially_expanding_aliases_are_rejected() {
        let mut bomb = "kind: List\napiVersion: v1\nl0: &l0 [x, x, x, x, x, x, x, x]\n".to_owned();
        for level in 1..12 {
            let aliases = vec![format!("*l{}", level - 1); 8].join(", ");
            bomb += &format!("l{level}: &l{level} [{aliases}]\n");
        }
        assert!(matches!(parse(Path::new("x.yaml"), &bomb), Err(ManifestError::Yaml { .. })));
    }

    #[test]
    fn documents_and_lists_are_read_in_order() {
        let text = "\
# only a remark
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: a}
---
---
apiVersion: v1
kind: List
items:
- {apiVersion: batch/v1, kind: CronJob, metadata: {name: b}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: c}}
---
apiVersion: batch/v1
kind: CronJobList
items:
- metadata: {name: d}
";
        assert_eq!(names(text), ["a", "b", "c", "d"]);
        assert_eq!(names("{apiVersion: example.com/v1, kind: AccessList, metadata: {name: no list}}"), ["no list"]);
        let last = parse(Path::new("x.yaml"), text).unwrap().pop().unwrap().object;
        assert_eq!((&last["kind"], &last["apiVersion"]), (&"CronJob".into(), &"batch/v1".into()));
    }

    #[test]
    fn json_is_accepted() {
        assert_eq!(names(r#"{"apiVersion":"batch/v1","kind":"CronJob","metadata":{"name":"a"}}"#), ["a"]);
    }

    #[test]
    fn an_unquoted_star_is_an_error_that_names_the_file() {
        assert_eq!(
            error("apiVersion: batch/v1\nkind: CronJob\nspec:\n  schedule: */5 * * * *\n"),
            "x.yaml is not YAML"
        );
    }

    #[test]
    fn a_document_that_is_not_an_object_is_reported_with_its_number() {
        assert_eq!(
            error("apiVersion: v1\nkind: ConfigMap\n---\nhello\n"),
            "x.yaml, document 2: not an object with apiVersion and kind"
        );
        assert_eq!(
            error("kind: List\napiVersion: v1\nitems: [1]\n"),
            "x.yaml, document 1: not an object with apiVersion and kind"
        );
    }

    #[test]
    fn a_directory_is_read_in_order_of_name_without_other_files() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
        assert!(matches!(read(folder.path()), Err(ManifestError::NoFiles { .. })));
        write("b.yml", "{apiVersion: v1, kind: A, metadata: {name: second}}");
        write("a.yaml", "{apiVersion: v1, kind: A, metadata: {name: first}}");
        write("README.md", "not YAML: [");
        let found: Vec<Value> =
            read(folder.path()).unwrap().into_iter().map(|found| found.object["metadata"]["name"].clone()).collect();
        assert_eq!(found, ["first", "second"]);
    }
}
