//! The schemas of the kinds that this program handles, shared by the manifest reader, `lint` and the sandbox (the
//! in-process API server).
//!
//! Kubernetes' own kinds are checked against their k8s-openapi types by [`typed`], to which [`versions`] adds the
//! fields of other Kubernetes versions. Volcano's kinds are described in [`volcano`], in terms of
//! [`structural::Schema`]. Both report to an [`Inspection`]. [`names`] and [`quantity`] validate single values, and
//! [`path`] looks up fields.

use crate::util::text::prefix;

pub(crate) mod names;
pub(crate) mod path;
#[cfg_attr(not(feature = "sandbox"), allow(dead_code, reason = "only the sandbox needs the canonical form"))]
pub(crate) mod quantity;
#[cfg_attr(not(feature = "sandbox"), allow(dead_code, reason = "only the sandbox applies defaults and limits"))]
pub(crate) mod structural;
pub(crate) mod typed;
pub(crate) mod versions;
pub(crate) mod volcano;

/// The result of comparing an object with its schema.
#[derive(Default)]
pub(crate) struct Inspection {
    /// The paths of fields that the schema lacks.
    pub(crate) unknown: Vec<String>,
    /// The path of each invalid value, and the error.
    pub(crate) invalid: Vec<(String, String)>,
    /// If the caller sets this, it receives the allowed fields of each visited mapping, each as the path of the mapping
    /// and the name of the field.
    pub(crate) allowed: Option<Vec<(String, &'static str)>>,
}

/// Paths are truncated at about this length. A key can be as long as the whole request body, and would otherwise be
/// copied into the path of each of the many items below it.
const MAX_PATH_BYTES: usize = 1_000;

/// Returns `path.name`, or `name` at the root. `name` is truncated if the result would exceed [`MAX_PATH_BYTES`].
pub(crate) fn join(path: &str, name: &str) -> String {
    let name = prefix(name, MAX_PATH_BYTES.saturating_sub(path.len()));
    if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
}
