//! Decodes a calendar: a ConfigMap that lists the times at which the CronJobs that refer to it must not run.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde::Deserialize;

use super::decode::{DecodeError, decode};
use super::meta::Meta;
use crate::plan::Calendar;
use crate::util::text;

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ConfigMap {
    metadata: Meta,
    data: Option<BTreeMap<String, String>>,
    binary_data: Option<BTreeMap<String, String>>,
}

/// Decodes the ConfigMap and parses the values of `data` and `binaryData`. A value that cannot be parsed does not make
/// decoding fail; the returned calendar holds the error.
pub(crate) fn decode_calendar(text: &str) -> Result<Calendar, DecodeError> {
    let ConfigMap { metadata, data, binary_data } = decode("ConfigMap", text)?;
    // kubectl puts a file that is not UTF-8 into `binaryData`.
    let binary = binary_data.into_iter().flatten().map(|(name, data)| (format!("binaryData.{name}"), text_of(data)));
    let texts = data.into_iter().flatten().map(|(name, text)| (format!("data.{name}"), text));
    let (paths, texts): (Vec<_>, Vec<_>) = texts.chain(binary).unzip();
    let mut calendar = Calendar::parse_fields(metadata.key(), paths.into_iter().zip(texts.iter().map(String::as_str)));
    calendar.uid = metadata.uid();
    calendar.resource_version = metadata.resource_version();
    Ok(calendar)
}

/// Converts a value of `binaryData` to text. Bytes that are no character do no harm, as in a comment in Latin-1,
/// because dates and keywords are ASCII.
fn text_of(base64: String) -> String {
    let Ok(bytes) = BASE64_STANDARD.decode(&base64) else { return base64 };
    // `echo >>` appends one byte, which is half a character in UTF-16.
    text::decode(&bytes).text.trim_end_matches(char::REPLACEMENT_CHARACTER).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Exclusions;

    #[test]
    fn files_in_utf_16_and_latin_1_are_read() {
        let utf_16 =
            |unit: fn(u16) -> [u8; 2]| "\u{feff}12-25 # Noël".encode_utf16().flat_map(unit).collect::<Vec<_>>();
        let decode = |bytes: &[u8]| {
            let json =
                serde_json::json!({"metadata": {"name": "a"}, "binaryData": {"b": BASE64_STANDARD.encode(bytes)}});
            decode_calendar(&json.to_string()).unwrap()
        };
        let with_stray_byte = Vec::from_iter("\u{feff}12-25\n".encode_utf16().flat_map(u16::to_le_bytes).chain(*b"\n"));
        let latin_1 = b"12-25 # No\xebl".to_vec();
        for bytes in [utf_16(u16::to_le_bytes), utf_16(u16::to_be_bytes), with_stray_byte, latin_1] {
            assert_eq!(*decode(&bytes).exclusions.unwrap(), Exclusions::parse("12-25").unwrap().0);
        }
        assert_eq!(decode(b"PK\x03\x04\xff").exclusions.unwrap_err().calendar_path(), Some("binaryData.b"));
    }
}
