//! Reads the expiry time of an X.509 certificate, for the expiry metric of the secure port.
//!
//! A certificate is encoded in DER, as nested values that each have a tag, a length and contents. This parser reads
//! only what precedes `notAfter` (RFC 5280, section 4.1). Malformed input gives `None` and never panics.

use chrono::{DateTime, NaiveDateTime, Utc};

// DER tags.
const INTEGER: u8 = 0x02;
const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;
const SEQUENCE: u8 = 0x30;
/// The tag of the optional `version` field, which X.509 v1 certificates lack.
const VERSION: u8 = 0xa0;

/// Returns `notAfter` of a DER-encoded certificate.
pub(super) fn not_after(certificate: &[u8]) -> Option<DateTime<Utc>> {
    let (certificate, _) = split_value(certificate, SEQUENCE)?;
    let (mut rest, _) = split_value(certificate, SEQUENCE)?;
    if rest.first() == Some(&VERSION) {
        (_, rest) = split_value(rest, VERSION)?;
    }
    for skipped_tag in [INTEGER, SEQUENCE, SEQUENCE] {
        // Skip the serial number, the signature algorithm and the issuer.
        (_, rest) = split_value(rest, skipped_tag)?;
    }
    let (validity, _) = split_value(rest, SEQUENCE)?;
    let (_not_before, rest) = split_value(validity, *validity.first()?)?;
    parse_time(rest)
}

/// Splits `der` into the contents of its first value and the bytes after that value. Returns `None` if the value is
/// malformed or its tag is not `tag`.
fn split_value(der: &[u8], tag: u8) -> Option<(&[u8], &[u8])> {
    let (&found, rest) = der.split_first()?;
    let (&first, rest) = rest.split_first()?;
    let (length, rest) = match usize::from(first) {
        short @ 0..=0x7f => (short, rest),
        // In the long form, the length follows in further bytes. Three of them (16 MiB) are enough for a certificate.
        long @ 0x81..=0x83 => {
            let (bytes, rest) = rest.split_at_checked(long - 0x80)?;
            (bytes.iter().fold(0, |length, byte| length << 8 | usize::from(*byte)), rest)
        }
        _ => return None,
    };
    let (content, rest) = rest.split_at_checked(length)?;
    (found == tag).then_some((content, rest))
}

/// Parses a `UTCTime` or a `GeneralizedTime`. The two-digit years of `UTCTime` stand for 1950 to 2049.
fn parse_time(der: &[u8]) -> Option<DateTime<Utc>> {
    let (content, _) = split_value(der, *der.first()?)?;
    let text = str::from_utf8(content).ok()?;
    let text = match *der.first()? {
        UTC_TIME if text >= "50" => format!("19{text}"),
        UTC_TIME => format!("20{text}"),
        GENERALIZED_TIME => text.to_owned(),
        _ => return None,
    };
    Some(NaiveDateTime::parse_from_str(&text, "%Y%m%d%H%M%SZ").ok()?.and_utc())
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    fn certificate_expiring(year: i32, month: u8, day: u8) -> Vec<u8> {
        let mut params = CertificateParams::new(["a.example".to_owned()]).unwrap();
        params.not_after = date_time_ymd(year, month, day);
        params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().to_vec()
    }

    #[test]
    fn the_expiry_is_read_as_utc_time_and_as_generalized_time() {
        for (year, month, day) in [(1999, 12, 31), (2027, 2, 3), (2049, 12, 31), (2050, 1, 1), (4096, 1, 1)] {
            let end = not_after(&certificate_expiring(year, month, day)).unwrap();
            assert_eq!(end.to_rfc3339(), format!("{year}-{month:02}-{day:02}T00:00:00+00:00"));
        }
    }

    #[test]
    fn truncated_or_damaged_input_never_panics() {
        let whole = certificate_expiring(2027, 2, 3);
        for end in 0..whole.len() {
            let _no_panic = not_after(&whole[..end]);
            for byte in [0x00, 0x17, 0x30, 0x7f, 0x80, 0x83, 0xff] {
                let mut damaged = whole.clone();
                damaged[end] = byte;
                let _no_panic = not_after(&damaged);
            }
        }
        assert_eq!(not_after(&whole[..40]), None);
    }
}
