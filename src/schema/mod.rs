//! The fields of the kinds that this program handles, shared by the manifest reader, `lint` and the sandbox.

pub(crate) mod names;
pub(crate) mod path;
#[cfg_attr(not(feature = "sandbox"), allow(dead_code, reason = "only the sandbox needs the canonical form"))]
pub(crate) mod quantity;
#[cfg_attr(not(feature = "sandbox"), allow(dead_code, reason = "only the sandbox applies defaults and limits"))]
pub(crate) mod structural;
pub(crate) mod typed;
pub(crate) mod volcano;

/// The result of comparing an object with its schema.
#[derive(Default)]
pub(crate) struct Inspection {
    /// The paths of fields that the schema lacks.
    pub(crate) unknown: Vec<String>,
    /// The path of each invalid value, and the error.
    pub(crate) invalid: Vec<(String, String)>,
    /// If set by the caller, receives the path of each visited mapping with each field name that it may have.
    pub(crate) allowed: Option<Vec<(String, &'static str)>>,
}

/// Bytes of a path that are spelt out: a name may be as long as a body, with a million items below it.
const LONGEST_PATH: usize = 1_000;

/// `path.name`, or `name` at the root; the end of an endless one is left out.
pub(crate) fn join(path: &str, name: &str) -> String {
    let room = LONGEST_PATH.saturating_sub(path.len()).min(name.len());
    let end = (0..=room).rev().find(|at| name.is_char_boundary(*at)).unwrap_or_default();
    let name = name.get(..end).unwrap_or_default();
    if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
}
