//! Reads the expiry time of an X.509 certificate, for the expiry metric of the secure port.

use chrono::{DateTime, Utc};
use x509_cert::Certificate;
use x509_cert::der::Decode;

/// Returns `notAfter` of a DER-encoded certificate, or `None` if that is malformed.
pub(super) fn not_after(certificate: &[u8]) -> Option<DateTime<Utc>> {
    let certificate = Certificate::from_der(certificate).ok()?;
    DateTime::from_timestamp(
        certificate.tbs_certificate().validity().not_after.to_unix_duration().as_secs().try_into().ok()?,
        0,
    )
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
