//! Percent-encoding of text that users have written.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};

/// Everything but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Encodes `text` as one segment of a path, or as one value in a query.
pub(crate) fn encode(text: &str) -> PercentEncode<'_> {
    // The normalization of a path would remove these segments.
    let is_dot_segment = matches!(text, "." | "..");
    utf8_percent_encode(text, if is_dot_segment { NON_ALPHANUMERIC } else { RESERVED })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_cannot_leave_its_segment_or_value() {
        let encoded = ["a-b.c_d~", "../x?y=1&z #é", ".."].map(|text| encode(text).to_string());
        assert_eq!(encoded, ["a-b.c_d~", "..%2Fx%3Fy%3D1%26z%20%23%C3%A9", "%2E%2E"]);
    }
}
