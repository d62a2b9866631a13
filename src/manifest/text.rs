//! Reads a manifest file as text: UTF-8, or UTF-16 with a byte order mark.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use crate::util::text::{self, Decoded};

/// The maximum size of a file. It is enough for a hundred thousand CronJobs as kubectl prints them.
const MAX_BYTES: u64 = 256 << 20;

/// Reads a file, a pipe or standard input (`-`).
pub(super) fn read(path: &Path) -> io::Result<Decoded> {
    decode(&if path == Path::new("-") {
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

fn decode(bytes: &[u8]) -> io::Result<Decoded> {
    let decoded = text::decode(bytes);
    if decoded.text.contains('\0') {
        let message = "it is not text in UTF-8, or in UTF-16 with a byte order mark";
        return Err(io::Error::new(io::ErrorKind::InvalidData, message));
    }
    Ok(decoded)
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
    fn utf16_needs_a_byte_order_mark_and_a_broken_character_is_located() {
        for order in [u16::to_le_bytes, u16::to_be_bytes] {
            let bytes: Vec<u8> = "\u{feff}a: é😀".encode_utf16().flat_map(order).collect();
            assert!(decode(&bytes[2..]).is_err());
            assert_eq!(decode(&bytes[..5]).unwrap().invalid_line, Some(1));
            assert_eq!(decode(&bytes).unwrap().text, "a: é😀");
        }
    }

    #[test]
    fn invalid_utf8_is_replaced_and_located() {
        let decoded = decode(b"a: b\n# f\xfcr").unwrap();
        assert_eq!((&*decoded.text, decoded.invalid_line), ("a: b\n# f\u{fffd}r", Some(2)));
    }
}
