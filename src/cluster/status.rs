//! Parses an error response of the API server, normally a `metav1.Status`, into an [`ApiFailure`].

use serde::Deserialize;

use crate::model::{ApiFailure, ClusterText};

/// How many bytes of a body that is not a `Status`, such as a proxy's error page, are kept as the message.
const MAX_FOREIGN_TEXT: usize = 512;

/// The fields of `metav1.Status` that are used.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Status {
    kind: Option<String>,
    message: Option<String>,
    reason: Option<Box<str>>,
    details: Option<Details>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Details {
    name: Option<String>,
    causes: Option<Vec<StatusCause>>,
    retry_after_seconds: Option<i64>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct StatusCause {
    /// In Go this field is `Type`, a `CauseType`. In JSON it is `reason`.
    reason: Option<String>,
}

impl ApiFailure {
    /// Parses an error response with HTTP status `code`. `body` is normally a `metav1.Status`. Any other body, such as
    /// a proxy's error page, becomes the message, and the reason is derived from the code.
    pub fn from_status(code: u16, body: &[u8]) -> Self {
        let status: Option<Status> = serde_json::from_slice(body).ok();
        let Some(status) = status.filter(|s| s.kind.as_deref() == Some("Status") || s.reason.is_some()) else {
            return Self { code, reason: reason_of(code).into(), message: foreign_text(code, body), ..Self::default() };
        };
        let details = status.details.unwrap_or_default();
        let causes = details.causes.unwrap_or_default();
        // Accept `NotFound` only with `details.name`. The 404 for an unknown path, such as that of a missing API, has
        // none.
        let is_credible =
            |reason: &str| reason != "NotFound" || details.name.as_ref().is_some_and(|name| !name.is_empty());
        Self {
            code,
            reason: status
                .reason
                .filter(|reason| !reason.is_empty() && is_credible(reason))
                .unwrap_or_else(|| reason_of(code).into()),
            message: ClusterText::received_whole(&status.message.unwrap_or_default()),
            namespace_terminating: causes.iter().any(|cause| cause.reason.as_deref() == Some("NamespaceTerminating")),
            retry_after: details
                .retry_after_seconds
                .and_then(|s| u64::try_from(s).ok())
                .filter(|s| *s > 0)
                .map(Self::wait_of),
        }
    }
}

/// The conventional reason for a status code. 404 has none on purpose: callers act on `NotFound` as a deleted object,
/// and the API server always sets that reason itself when an object is missing.
fn reason_of(code: u16) -> &'static str {
    match code {
        400 => "BadRequest",
        401 => "Unauthorized",
        403 => "Forbidden",
        405 => "MethodNotAllowed",
        406 => "NotAcceptable",
        409 => "Conflict",
        410 => "Gone",
        413 => "RequestEntityTooLarge",
        415 => "UnsupportedMediaType",
        422 => "Invalid",
        429 => "TooManyRequests",
        500 => "InternalError",
        503 => "ServiceUnavailable",
        504 => "Timeout",
        _ => "",
    }
}

/// The message for a body that is not a `Status`.
fn foreign_text(code: u16, body: &[u8]) -> ClusterText {
    if code == 404 {
        return ClusterText::own_words("the server could not find the requested resource");
    }
    let text = String::from_utf8_lossy(body);
    match text.trim() {
        "" => ClusterText::own_words(format!("the server responded with status {code}")),
        text => ClusterText::received(text, MAX_FOREIGN_TEXT),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::model::LONGEST_MESSAGE_BYTES;

    #[test]
    fn a_status_is_parsed_with_its_causes_and_retry_after() {
        let failure = ApiFailure::from_status(
            403,
            br#"{"kind":"Status","message":"no","reason":"Forbidden","details":{"causes":[{"reason":"NamespaceTerminating","field":"metadata.namespace"}],"retryAfterSeconds":7}}"#,
        );
        assert!(failure.namespace_terminating);
        assert_eq!(failure.retry_after, Some(Duration::from_secs(7)));
        assert_eq!((&*failure.reason, &*failure.message), ("Forbidden", "no"));
    }

    #[test]
    fn a_missing_reason_is_derived_from_the_code_except_for_not_found() {
        assert!(ApiFailure::from_status(409, br#"{"kind":"Status","message":"no","reason":""}"#).is_conflict());
        let gone = ApiFailure::from_status(404, br#"{"kind":"Status","reason":"NotFound","details":{"name":"j"}}"#);
        assert!(gone.is_not_found() && !gone.is_retriable());
        let unknown_path = br#"{"kind":"Status","reason":"NotFound","details":{}}"#;
        for body in [
            &br#"{"kind":"Status","message":"gone","reason":""}"#[..],
            unknown_path,
            b"404 page not found",
            b"<html>",
            b"",
        ] {
            let failure = ApiFailure::from_status(404, body);
            assert!(!failure.is_not_found() && failure.is_retriable(), "{failure:?}");
        }
    }

    #[test]
    fn a_very_long_message_is_truncated() {
        let body = format!(r#"{{"kind":"Status","message":"{}"}}"#, "x".repeat(3 << 20));
        let message = ApiFailure::from_status(422, body.as_bytes()).message;
        assert!(message.len() == LONGEST_MESSAGE_BYTES && message.ends_with("x..."));
    }

    #[test]
    fn a_body_that_is_not_a_status_becomes_the_message() {
        let proxy = ApiFailure::from_status(502, b"<html>bad gateway</html>");
        assert_eq!(&*proxy.message, "<html>bad gateway</html>");
        assert_eq!(&*ApiFailure::from_status(500, b"").message, "the server responded with status 500");
        assert!(ApiFailure::from_status(500, &[0xff; 9000]).message.len() <= MAX_FOREIGN_TEXT);
    }
}
