//! A page of a list of any kind.

use serde::Deserialize;
use serde_json::value::RawValue;

use super::decode::{DecodeError, decode, or_default, wrong};
use crate::model::ObjectKey;

#[derive(Deserialize)]
pub(crate) struct Page<'a> {
    #[serde(default, deserialize_with = "or_default")]
    metadata: ListMeta,
    /// `null` in an empty list of some kinds.
    #[serde(borrow)]
    pub(crate) items: Option<Vec<&'a RawValue>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ListMeta {
    resource_version: String,
    r#continue: Option<String>,
}

impl<'a> Page<'a> {
    pub(crate) fn items(&self) -> impl Iterator<Item = &'a RawValue> {
        self.items.iter().flatten().copied()
    }

    pub(crate) fn version(&self) -> &str {
        &self.metadata.resource_version
    }

    /// The token of the next page.
    pub(crate) fn next(&self) -> Option<String> {
        self.metadata.r#continue.clone().filter(|token| !token.is_empty())
    }

    pub(crate) fn decode(kind: &'static str, text: &'a str) -> Result<Self, DecodeError> {
        decode(kind, text)
    }
}

/// Reads the version of a list, whatever is in it.
///
/// # Errors
/// The text is no list with a version.
pub fn decode_list_version(text: &str) -> Result<Box<str>, DecodeError> {
    match Page::decode("List", text)?.version() {
        "" => Err(wrong("List", &ObjectKey::new("?", "?"), "metadata.resourceVersion", "missing")),
        version => Ok(version.into()),
    }
}
