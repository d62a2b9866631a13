//! Wall-clock times, and how Kubernetes writes them.

use chrono::{DateTime, FixedOffset, Offset, SecondsFormat, TimeDelta, Utc};

/// A wall-clock time in UTC.
pub type WallTime = DateTime<Utc>;

/// Formats a `metav1.Time`: RFC 3339 with whole seconds.
pub(crate) fn timestamp(at: WallTime) -> String {
    at.to_rfc3339_opts(SecondsFormat::Secs, true)
}

/// Formats `at` in RFC 3339 with whole seconds, as the local time at the UTC offset `offset_s` (seconds east of
/// Greenwich). As in Go, an offset of zero is written as `Z` in every time zone, and the seconds of an offset are left
/// out.
pub fn rfc3339(at: WallTime, offset_s: i32) -> String {
    // chrono would round the offset to minutes, so its seconds move into the time.
    let seconds = offset_s % 60;
    let shifted = DateTime::from_timestamp(at.timestamp() + i64::from(seconds), 0).unwrap_or(at);
    // chrono panics if the local time is beyond its range.
    let shifted = shifted.clamp(WallTime::MIN_UTC + TimeDelta::days(1), WallTime::MAX_UTC - TimeDelta::days(1));
    let offset = FixedOffset::east_opt(offset_s - seconds).unwrap_or(Utc.fix());
    shifted.with_timezone(&offset).to_rfc3339_opts(SecondsFormat::Secs, offset_s == 0)
}

/// Formats a `metav1.MicroTime`.
pub(crate) fn micro_timestamp(at: WallTime) -> String {
    at.to_rfc3339_opts(SecondsFormat::Micros, true)
}
