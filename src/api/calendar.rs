//! A calendar ConfigMap, from JSON.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::decode::{DecodeError, Meta, decode};
use crate::plan::{Calendar, Mistake};

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ConfigMap {
    metadata: Meta,
    data: Option<BTreeMap<String, String>>,
    binary_data: Option<BTreeMap<String, String>>,
}

/// Invalid contents are not an error here; the calendar carries the message.
pub(crate) fn decode_calendar(text: &str) -> Result<Calendar, DecodeError> {
    let ConfigMap { mut metadata, data, binary_data } = decode("ConfigMap", text)?;
    // kubectl puts a file that is not UTF-8 there.
    let calendar = match binary_data.iter().flatten().next() {
        Some((name, _)) => Calendar::unusable(
            metadata.key(),
            Some(format!("binaryData.{name}")),
            Mistake::new("the file is not UTF-8", "save it as UTF-8"),
        ),
        None => Calendar::parse(metadata.key(), data.iter().flatten().map(|(name, text)| (&**name, &**text))),
    };
    Ok(Calendar { uid: metadata.uid(), resource_version: metadata.take_resource_version(), ..calendar })
}
