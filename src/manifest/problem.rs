//! The errors and warnings of the manifest reader, and their positions in the files.

use std::path::{Path, PathBuf};
use std::{fmt, io};

/// Where an object or a problem is. Displays as `path:line`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ManifestSource {
    /// The file or directory; `-` for standard input.
    pub(crate) path: PathBuf,
    /// Counted from 1; `None` for a whole file or directory.
    pub(crate) line: Option<usize>,
}

impl ManifestSource {
    pub(super) fn file(path: &Path) -> Self {
        Self { path: path.to_owned(), line: None }
    }

    pub(super) fn line(path: &Path, line: usize) -> Self {
        Self { path: path.to_owned(), line: Some(line) }
    }

    pub(super) fn problem(self, cause: ManifestProblemKind) -> ManifestProblem {
        ManifestProblem { source: self, cause }
    }
}

impl fmt::Display for ManifestSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.display().fmt(f)?;
        self.line.map_or(Ok(()), |line| write!(f, ":{line}"))
    }
}

/// An error or a warning about a manifest, with its position.
#[derive(Debug)]
pub(crate) struct ManifestProblem {
    pub(crate) source: ManifestSource,
    pub(crate) cause: ManifestProblemKind,
}

impl fmt::Display for ManifestProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.cause {
            ManifestProblemKind::Unreadable(error) => write!(f, "cannot read {}: {error}", self.source)?,
            cause => write!(f, "{}: {cause}", self.source)?,
        }
        self.cause.fix().map_or(Ok(()), |fix| write!(f, "; {fix}"))
    }
}

/// What is wrong.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ManifestProblemKind {
    #[error(transparent)]
    Unreadable(io::Error),
    #[error("no .yaml, .yml or .json file found")]
    NoFiles { recursive: bool },
    #[error("invalid YAML: {message}")]
    Syntax { message: String, fix: Option<&'static str> },
    #[error("not an object with apiVersion and kind")]
    NoObject { document: usize },
    #[error("bytes that are not UTF-8 are read as U+FFFD")]
    NotUtf8,
    #[error("duplicate key {0:?}; the last value is used")]
    DuplicateKey(String),
    #[error("skipped Helm templates")]
    HelmTemplates,
    #[error("skipped a Kustomize patch")]
    KustomizePatch,
    #[error("skipped a template that is not rendered")]
    Template,
    #[error("skipped a CronJob inside another document")]
    Embedded,
    #[error("{object}: {message}")]
    Invalid { object: String, message: String },
}

impl ManifestProblemKind {
    /// A suggested fix, for the kinds of problem that have a standard one.
    pub(crate) fn fix(&self) -> Option<&'static str> {
        match self {
            Self::NoFiles { recursive: false } => Some("-R reads subdirectories"),
            Self::Syntax { fix, .. } => *fix,
            Self::NotUtf8 => Some("save the file as UTF-8"),
            Self::HelmTemplates => Some("pipe `helm template` into `-f -` to read them"),
            Self::KustomizePatch => Some("pipe `kubectl kustomize` into `-f -` to apply it"),
            Self::Embedded => Some("render it first, and pipe the result into `-f -`"),
            _ => None,
        }
    }
}
