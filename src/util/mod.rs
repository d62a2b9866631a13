//! Small helpers that are independent of Kubernetes.

pub(crate) mod bucket;
pub(crate) mod error_words;
pub(crate) mod escape;
pub(crate) mod pattern;
pub(crate) mod percent;
pub(crate) mod text;
