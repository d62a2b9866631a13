//! Decodes one page of a list response of any kind. The items stay raw JSON, for the caller to decode.

use serde::Deserialize;
use serde_json::value::RawValue;

use super::decode::{DecodeError, decode, field_error, or_default};
use crate::model::ObjectKey;

#[derive(Deserialize)]
pub(crate) struct Page<'a> {
    #[serde(default, deserialize_with = "or_default")]
    metadata: ListMeta,
    /// For some kinds, the API server sends `null` if the list is empty.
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

    /// The `continue` token, or `None` on the last page.
    pub(crate) fn next(&self) -> Option<String> {
        self.metadata.r#continue.clone().filter(|token| !token.is_empty())
    }

    pub(crate) fn decode(kind: &'static str, text: &'a str) -> Result<Self, DecodeError> {
        decode(kind, text)
    }
}

/// Returns `metadata.resourceVersion` of a list, without decoding its items.
///
/// # Errors
/// The text is not a list, or the list has no resource version.
pub(crate) fn decode_list_version(text: &str) -> Result<Box<str>, DecodeError> {
    match Page::decode("List", text)?.version() {
        "" => Err(field_error("List", &ObjectKey::new("?", "?"), "metadata.resourceVersion", "missing")),
        version => Ok(version.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_has_a_resource_version_items_and_an_optional_continue_token() {
        for (field, next) in [(r#","continue":"more""#, Some("more")), (r#","continue":"""#, None), ("", None)] {
            let text = format!(r#"{{"metadata":{{"resourceVersion":"9"{field}}},"items":[{{}},{{}}]}}"#);
            let page = Page::decode("PodList", &text).unwrap();
            assert_eq!((page.version(), page.next().as_deref(), page.items().count()), ("9", next, 2));
        }
        assert_eq!(Page::decode("PodList", r#"{"items":null}"#).unwrap().items().count(), 0);
    }
}
