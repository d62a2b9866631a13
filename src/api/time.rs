//! Formats and parses RFC 3339 timestamps in the same way as the Go libraries of Kubernetes.

use chrono::{DateTime, Datelike, Utc};

use crate::model::WallTime;
pub use crate::model::rfc3339;

/// Parses an RFC 3339 timestamp. Returns `None` if the text is invalid, or if the year in UTC is outside 0 to 9999,
/// because [`rfc3339`] could not write such a time back.
pub(super) fn parse_rfc3339(text: &str) -> Option<WallTime> {
    let at = DateTime::parse_from_rfc3339(text).ok()?.with_timezone(&Utc);
    (0..=9999).contains(&at.year()).then_some(at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_of_zero_is_z_and_others_are_signed() {
        let at = parse_rfc3339("2024-03-01T10:00:00Z").unwrap();
        assert_eq!(rfc3339(at, 0), "2024-03-01T10:00:00Z");
        assert_eq!(rfc3339(at, 20_700), "2024-03-01T15:45:00+05:45");
        assert_eq!(rfc3339(at, -12_600), "2024-03-01T06:30:00-03:30");
        assert_eq!(rfc3339(at, -2_670), "2024-03-01T09:15:30-00:44");
    }

    #[test]
    fn every_parsed_time_survives_a_round_trip() {
        for text in
            ["0000-01-01T00:00:00Z", "1969-12-31T23:59:60Z", "9999-12-31T23:59:59Z", "9999-12-31T23:59:59+00:01"]
        {
            let at = parse_rfc3339(text).unwrap();
            assert_eq!(parse_rfc3339(&rfc3339(at, 0)).map(|at| at.timestamp()), Some(at.timestamp()), "{text}");
        }
        for text in ["0000-01-01T00:00:00+00:01", "9999-12-31T23:59:59-00:01"] {
            assert_eq!(parse_rfc3339(text), None, "{text}");
        }
    }

    #[test]
    fn dates_at_the_edge_of_the_calendar_do_not_panic() {
        assert!(rfc3339(WallTime::MAX_UTC, 50_400).ends_with("+14:00"));
        assert!(rfc3339(WallTime::MIN_UTC, -43_200).ends_with("-12:00"));
    }
}
