//! Wall-clock times, and how Kubernetes writes them.

use chrono::{DateTime, SecondsFormat, Utc};

/// A wall-clock time in UTC.
pub type WallTime = DateTime<Utc>;

/// Formats a `metav1.Time`: RFC 3339 with whole seconds.
pub(crate) fn timestamp(at: WallTime) -> String {
    at.to_rfc3339_opts(SecondsFormat::Secs, true)
}

/// Formats a `metav1.MicroTime`.
pub(crate) fn micro_timestamp(at: WallTime) -> String {
    at.to_rfc3339_opts(SecondsFormat::Micros, true)
}
