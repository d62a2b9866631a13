//! Reads a manifest file as text: UTF-8, or UTF-16 with a byte order mark.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// The maximum size of a file. It is enough for a hundred thousand CronJobs as kubectl prints them.
const MAX_BYTES: u64 = 256 << 20;

#[derive(Debug)]
pub(super) struct DecodedText {
    pub(super) text: String,
    /// The first line with invalid UTF-8. Such bytes are replaced with U+FFFD, as kubectl does.
    pub(super) invalid_line: Option<usize>,
}

/// Reads a file, a pipe or standard input (`-`).
pub(super) fn read(path: &Path) -> io::Result<DecodedText> {
    decode(if path == Path::new("-") {
        read_limited(io::stdin(), MAX_BYTES)?
    } else {
        read_limited(File::open(path)?, MAX_BYTES)?
    })
}

fn read_limited(source: impl Read, limit: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if source.take(limit + 1).read_to_end(&mut bytes)? as u64 > limit {
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, format!("it holds more than {} MiB", limit >> 20)));
    }
    Ok(bytes)
}

fn decode(bytes: Vec<u8>) -> io::Result<DecodedText> {
    let decoded = match bytes.as_slice() {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        _ => Some(utf8(bytes)),
    };
    decoded.filter(|decoded| !decoded.text.contains('\0')).ok_or_else(|| {
        io::Error::new(io::ErrorKind::InvalidData, "it is not text in UTF-8, or in UTF-16 with a byte order mark")
    })
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<DecodedText> {
    let (pairs, []) = bytes.as_chunks::<2>() else { return None };
    let text = char::decode_utf16(pairs.iter().copied().map(unit)).collect::<Result<_, _>>().ok()?;
    Some(DecodedText { text, invalid_line: None })
}

fn utf8(bytes: Vec<u8>) -> DecodedText {
    match String::from_utf8(bytes) {
        Ok(text) => DecodedText { text, invalid_line: None },
        Err(error) => {
            let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
            let invalid_line = Some(1 + memchr::memchr_iter(b'\n', valid).count());
            DecodedText { text: String::from_utf8_lossy(error.as_bytes()).into_owned(), invalid_line }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_over_the_size_limit_is_rejected() {
        assert_eq!(read_limited(io::repeat(b' ').take(1 << 20), 1 << 20).unwrap().len(), 1 << 20);
        assert_eq!(read_limited(io::repeat(b' '), 1 << 20).unwrap_err().to_string(), "it holds more than 1 MiB");
    }

    #[test]
    fn utf16_needs_a_byte_order_mark_and_whole_characters() {
        for order in [u16::to_le_bytes, u16::to_be_bytes] {
            let bytes: Vec<u8> = "\u{feff}a: é😀".encode_utf16().flat_map(order).collect();
            assert!(decode(bytes[2..].to_vec()).is_err());
            assert!(decode(bytes[..5].to_vec()).is_err());
            assert_eq!(decode(bytes).unwrap().text, "a: é😀");
        }
    }

    #[test]
    fn invalid_utf8_is_replaced_and_located() {
        let decoded = decode(b"a: b\n# f\xfcr".to_vec()).unwrap();
        assert_eq!((&*decoded.text, decoded.invalid_line), ("a: b\n# f\u{fffd}r", Some(2)));
    }
}
