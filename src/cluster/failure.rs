//! Builds an [`ApiFailure`] from an error response, a watch `ERROR` event, a connection error or a timeout.
//!
//! [`ApiFailure::from_status`] parses the `Status` object in the body.

use std::error::Error;
use std::time::Duration;

use http::HeaderMap;
use http::header::RETRY_AFTER;
use serde::Deserialize;

use crate::model::{ApiFailure, ClusterText};

/// Converts a response whose status is not 2xx. `Retry-After` is read only as a number of seconds, and zero is ignored.
/// If both the header and the body ask for a delay, the longer one applies.
pub(crate) fn failure_from_response(code: u16, headers: &HeaderMap, body: &[u8]) -> ApiFailure {
    let mut failure = ApiFailure::from_status(code, body);
    let header = headers.get(RETRY_AFTER).and_then(|v| v.to_str().ok()).and_then(|v| v.trim().parse::<u64>().ok());
    failure.retry_after = failure.retry_after.max(header.filter(|s| *s > 0).map(ApiFailure::wait_of));
    failure
}

/// Converts the `Status` object of a watch `ERROR` event. The HTTP status of the watch is 200, so the code comes from
/// the object.
pub(crate) fn failure_from_frame(status: &str) -> ApiFailure {
    #[derive(Default, Deserialize)]
    struct Code {
        #[serde(default)]
        code: u16,
    }
    let Code { code } = serde_json::from_str(status).unwrap_or_default();
    ApiFailure::from_status(code, status.as_bytes())
}

/// No response arrived, so the request may or may not have been applied. The message joins `error` and its sources.
pub(crate) fn transport_failure(error: &dyn Error) -> ApiFailure {
    let mut message = error.to_string();
    let mut source = error.source();
    while let Some(error) = source {
        let text = error.to_string();
        // Wrappers often repeat what they wrap.
        if !message.contains(&text) {
            message.push_str(": ");
            message.push_str(&text);
        }
        source = error.source();
    }
    ApiFailure { message: ClusterText::own_words(message), ..ApiFailure::default() }
}

/// No response arrived within the `allowed` time.
pub(crate) fn timeout_failure(allowed: Duration) -> ApiFailure {
    ApiFailure {
        message: ClusterText::own_words(format!("no response within {} s", allowed.as_secs_f64())),
        ..ApiFailure::default()
    }
}

/// No response arrived while this process was certain to hold the leader Lease.
pub(crate) fn lease_timeout_failure() -> ApiFailure {
    ApiFailure {
        message: ClusterText::own_words("no response before the Lease could have expired"),
        ..ApiFailure::default()
    }
}

/// The leader gave up the request's connection before a response arrived.
pub(crate) fn reconnect_failure() -> ApiFailure {
    ApiFailure {
        message: ClusterText::own_words("no response from an API server that has failed"),
        ..ApiFailure::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longer_retry_after_applies_up_to_a_minute_and_a_date_is_ignored() {
        let mut headers = HeaderMap::new();
        headers.insert(RETRY_AFTER, "5".parse().unwrap());
        let body = br#"{"kind":"Status","details":{"retryAfterSeconds":1}}"#;
        assert_eq!(failure_from_response(429, &headers, body).retry_after, Some(Duration::from_secs(5)));
        for too_long in ["86400", "18446744073709551615"] {
            headers.insert(RETRY_AFTER, too_long.parse().unwrap());
            assert_eq!(
                failure_from_response(429, &headers, body).retry_after,
                Some(Duration::from_secs(60)),
                "{too_long}"
            );
        }
        for ignored in ["Wed, 21 Oct 2026 07:28:00 GMT", "0"] {
            headers.insert(RETRY_AFTER, ignored.parse().unwrap());
            assert_eq!(failure_from_response(429, &headers, b"").retry_after, None, "{ignored}");
        }
    }

    #[test]
    fn the_code_of_an_error_frame_is_in_its_status() {
        let failure = failure_from_frame(r#"{"kind":"Status","code":410,"reason":"Expired","message":"too old"}"#);
        assert_eq!((failure.code, &*failure.reason, &*failure.message), (410, "Expired", "too old"));
        assert_eq!(failure_from_frame("7").code, 0);
    }

    #[test]
    fn a_failed_connection_names_each_cause_once() {
        #[derive(Debug, thiserror::Error)]
        #[error("client error (Connect)")]
        struct Outer(#[source] std::io::Error);
        let failure = transport_failure(&Outer(std::io::Error::other("connection refused")));
        assert_eq!(&*failure.message, "client error (Connect): connection refused");
        assert!(failure.is_ambiguous());
    }
}
