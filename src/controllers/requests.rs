//! Requests and answers, as every controller makes and reads them.

use std::borrow::Cow;
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use serde::Deserialize;

use crate::api::DecodeError;
use crate::cluster::ApiRequest;
use crate::engine::Retry;
use crate::model::{ApiFailure, ObjectKey};

pub(super) const JSON: &str = "application/json";
pub(super) const JSON_PATCH: &str = "application/json-patch+json";
pub(super) const MERGE_PATCH: &str = "application/merge-patch+json";
pub(super) const STRATEGIC_MERGE_PATCH: &str = "application/strategic-merge-patch+json";

pub(super) fn request(
    method: Method,
    path: String,
    content: &'static str,
    body: Vec<u8>,
) -> Result<ApiRequest, ApiFailure> {
    // A name that is empty would make it a request about all of them.
    if path.contains("//") || path.ends_with('/') {
        return Err(ApiFailure { code: 400, ..unusable(format!("not sent: the path {path} lacks a name")) });
    }
    ApiRequest::new(method, path, content, body).map_err(|error| unusable(format!("cannot build the request: {error}")))
}

/// Decodes a good answer. One that cannot be read leaves open what the server did, like no answer at all.
fn readable<T>(body: &Bytes, decode: impl FnOnce(&str) -> Result<T, DecodeError>) -> Result<T, ApiFailure> {
    let text = std::str::from_utf8(body).map_err(|error| unusable(format!("the response is not UTF-8: {error}")))?;
    decode(text).map_err(|error| ApiFailure::unreadable(format!("the response cannot be read: {}", error.told())))
}

/// Decodes a good answer that must be of this kind; whatever else came counts as no answer.
pub(super) fn answer_of<T>(
    kind: &str,
    body: &Bytes,
    decode: impl FnOnce(&str) -> Result<T, DecodeError>,
) -> Result<T, ApiFailure> {
    let told = Told::by(body).kind;
    if told == kind {
        readable(body, decode)
    } else {
        Err(unusable(format!("expected a {kind} in the response, got {told:?}")))
    }
}

/// Decodes a good answer about the object `asked`. Only that object can be [unreadable](ApiFailure::unreadable); whatever else came (a
/// list, a Status, what a proxy made up) counts as no answer.
pub(super) fn answer_about<T>(
    kind: &str,
    asked: &ObjectKey,
    body: &Bytes,
    decode: impl FnOnce(&str) -> Result<T, DecodeError>,
) -> Result<T, ApiFailure> {
    let Told { kind: told, metadata: Place { namespace, name } } = Told::by(body);
    if (told == kind || told.is_empty()) && namespace == *asked.namespace && name == *asked.name {
        return readable(body, decode);
    }
    Err(unusable(format!("requested {kind} {asked}, got {told} {namespace}/{name}")))
}

/// Reads a good answer to a deletion: the object as it still stands, or a Status. Whatever else came counts as no answer.
pub(super) fn deleted(kind: &str, body: &Bytes) -> Result<(), ApiFailure> {
    let told = Told::by(body).kind;
    if told == kind || told == "Status" {
        return Ok(());
    }
    Err(unusable(format!("the response to deleting a {kind} is neither the object nor a Status")))
}

/// What a body says that it is; nothing if it says nothing that can be read.
#[derive(Default, Deserialize)]
struct Told<'a> {
    #[serde(borrow, default)]
    kind: Cow<'a, str>,
    #[serde(borrow, default)]
    metadata: Place<'a>,
}

#[derive(Default, Deserialize)]
struct Place<'a> {
    #[serde(borrow, default)]
    namespace: Cow<'a, str>,
    #[serde(borrow, default)]
    name: Cow<'a, str>,
}

impl<'a> Told<'a> {
    fn by(body: &'a Bytes) -> Self {
        serde_json::from_slice(body).unwrap_or_default()
    }
}

pub(super) fn unusable(message: String) -> ApiFailure {
    ApiFailure { message: message.into(), ..ApiFailure::default() }
}

/// How to go on after a failure for which the server asked to wait so long, if it did.
pub(super) fn retry_after_or_backoff(retry_after: Option<Duration>) -> Retry {
    retry_after.map_or(Retry::Backoff, Retry::After)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::decode_cronjob;

    #[test]
    fn only_the_object_asked_about_can_be_unreadable_and_anything_else_is_no_answer() {
        let answer = |body: &str| {
            let body = Bytes::copy_from_slice(body.as_bytes());
            answer_about("CronJob", &ObjectKey::new("ns", "c"), &body, decode_cronjob).map(drop)
        };
        let about = |kind: &str, name: &str, schedule: &str| {
            answer(&format!(
                r#"{{"kind":"{kind}","metadata":{{"namespace":"ns","name":"{name}","uid":"u"}},"spec":{{"schedule":{schedule}}}}}"#
            ))
        };
        assert_eq!(about("CronJob", "c", r#""@daily""#), Ok(()));
        assert!(about("CronJob", "c", "7").unwrap_err().is_unreadable());
        let others = [
            about("CronJob", "other", r#""@daily""#),
            about("Job", "c", r#""@daily""#),
            answer(r#"{"kind":"Status","status":"Success"}"#),
            answer("<html>please log in</html>"),
            answer("[]"),
            answer(""),
        ];
        for other in others {
            let failure = other.unwrap_err();
            assert!(failure.is_ambiguous() && !failure.is_unreadable(), "{failure}");
        }
    }

    #[test]
    fn an_answer_of_another_kind_is_none() {
        let answer = |body: &'static str| answer_of("CronJob", &Bytes::from(body), decode_cronjob).map(drop);
        assert_eq!(
            answer(r#"{"kind":"CronJob","metadata":{"name":"c","uid":"u"},"spec":{"schedule":"@daily"}}"#),
            Ok(())
        );
        for other in [r#"{"kind":"Status","status":"Success"}"#, "{}", "<html>please log in</html>"] {
            assert!(answer(other).unwrap_err().is_ambiguous(), "{other}");
        }
    }

    #[test]
    fn a_deletion_is_believed_if_the_object_or_a_status_comes_back() {
        for (body, believed) in [
            (r#"{"kind":"Status","status":"Success"}"#, true),
            (r#"{"kind":"Job","metadata":{"name":"j"}}"#, true),
            (r#"{"kind":"Pod"}"#, false),
            ("{}", false),
            ("<html>please log in</html>", false),
        ] {
            assert_eq!(deleted("Job", &Bytes::from(body)).is_ok(), believed, "{body}");
        }
    }
}
