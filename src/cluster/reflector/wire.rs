//! The wire format of the reflector's lists and watches: builds their requests, and parses watch events and object
//! metadata.

use std::borrow::Cow;
use std::time::Duration;

use http::header::{ACCEPT, ACCEPT_ENCODING, CONNECTION};
use http::{HeaderValue, Request};
use kube::client::Body;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use crate::model::{ObjectKey, Uid};
use crate::util::percent;

/// Annotation of the bookmark that ends the initial objects of a streamed list (KEP-3157).
const INITIAL_EVENTS_END: &str = "k8s.io/initial-events-end";

/// One watch event, which is one line of the response.
#[derive(Debug, Deserialize)]
pub(crate) struct Frame<'a> {
    /// ADDED, MODIFIED, DELETED, BOOKMARK or ERROR.
    #[serde(rename = "type", borrow)]
    pub(crate) kind: Cow<'a, str>,
    /// The object. For `ERROR` it is a `Status`, and for `BOOKMARK` it has only metadata.
    #[serde(borrow)]
    pub(crate) object: &'a RawValue,
}

/// A fast path that slices the object out of an `ADDED` or `MODIFIED` event in the API server's usual layout. Parsing a
/// [`Frame`] would scan the whole object one more time. If the event has further fields, the slice is not valid JSON,
/// and the caller falls back to parsing.
pub(super) fn applied_object(line: &[u8]) -> Option<&str> {
    let rest = std::str::from_utf8(line).ok()?.strip_prefix(r#"{"type":""#)?;
    let rest = rest.strip_prefix("MODIFIED").or_else(|| rest.strip_prefix("ADDED"))?;
    rest.strip_prefix(r#"","object":"#)?.strip_suffix('}')
}

/// Parses only the metadata, which may be valid even if the rest of the object is not.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct MetadataOnly {
    metadata: LenientMetadata,
}

/// A field of the wrong type is treated as absent, except for the name, without which the object cannot be identified.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct LenientMetadata {
    namespace: Value,
    name: String,
    uid: Value,
    resource_version: Value,
    annotations: Value,
}

fn string_or_empty(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// The metadata that identifies an object and its version.
#[derive(Debug)]
pub(crate) struct ObjectMetadata {
    pub(crate) key: ObjectKey,
    pub(crate) uid: Uid,
    pub(crate) version: String,
    /// Whether this is the bookmark that ends the initial objects of a streaming list.
    pub(crate) ends_initial: bool,
}

/// Reads the metadata of an object, or returns `None` if it is invalid.
pub(crate) fn read_metadata(object: &RawValue) -> Option<ObjectMetadata> {
    let MetadataOnly { metadata } = serde_json::from_str(object.get()).ok()?;
    Some(ObjectMetadata {
        key: ObjectKey::new(string_or_empty(&metadata.namespace), metadata.name),
        uid: string_or_empty(&metadata.uid).into(),
        version: string_or_empty(&metadata.resource_version),
        ends_initial: metadata.annotations[INITIAL_EVENTS_END] == "true",
    })
}

/// Builds the requests of one reflector.
#[derive(Clone, Debug)]
pub(crate) struct Requests {
    /// Path of the collection.
    pub(crate) path: String,
}

impl Requests {
    /// One page of a list. It sets no `resourceVersion`, so the list is a consistent read of the latest state.
    pub(crate) fn page(&self, limit: u32, next: Option<&str>) -> Result<Request<Body>, http::Error> {
        let mut query = self.query();
        query.add("limit", &limit.to_string());
        if let Some(token) = next {
            query.add("continue", token);
        }
        query.request()
    }

    /// A streaming list: a watch that sends all current objects, then a bookmark, and then the changes.
    pub(crate) fn streamed_list(&self, timeout: Duration) -> Result<Request<Body>, http::Error> {
        let mut query = self.watching(timeout);
        query.add("sendInitialEvents", "true");
        query.add("resourceVersionMatch", "NotOlderThan");
        query.watch_request()
    }

    /// A watch of the changes after `version`.
    pub(crate) fn watch(&self, version: &str, timeout: Duration) -> Result<Request<Body>, http::Error> {
        let mut query = self.watching(timeout);
        query.add("resourceVersion", version);
        query.watch_request()
    }

    fn watching(&self, timeout: Duration) -> Query {
        let mut query = self.query();
        query.add("watch", "true");
        query.add("allowWatchBookmarks", "true");
        query.add("timeoutSeconds", &timeout.as_secs().to_string());
        query
    }

    fn query(&self) -> Query {
        Query { uri: self.path.clone(), separator: if self.path.contains('?') { '&' } else { '?' } }
    }
}

/// A builder for a path with query parameters.
struct Query {
    uri: String,
    separator: char,
}

impl Query {
    fn add(&mut self, name: &str, value: &str) {
        let separator = std::mem::replace(&mut self.separator, '&');
        self.uri += &format!("{separator}{name}={}", percent::encode(value));
    }

    /// Over HTTP/1.1, the next watch would reuse this one's connection, and so stay on one API server for ever, even if
    /// that has failed. hyper leaves the header out over HTTP/2.
    fn watch_request(self) -> Result<Request<Body>, http::Error> {
        let mut request = self.request()?;
        request.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        Ok(request)
    }

    fn request(self) -> Result<Request<Body>, http::Error> {
        Request::get(self.uri)
            .header(ACCEPT, HeaderValue::from_static("application/json"))
            // From Kubernetes 1.37 on, the API server may compress watches. Ask it not to, so that each event can be
            // parsed when it arrives.
            .header(ACCEPT_ENCODING, HeaderValue::from_static("identity"))
            .body(Body::empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_is_read_whatever_the_order_of_its_fields() {
        for line in [r#"{"type":"ADDED","object":{"a":1}}"#, r#"{"object":{"a":1},"type":"ADDED"}"#] {
            let frame: Frame<'_> = serde_json::from_str(line).unwrap();
            assert_eq!((&*frame.kind, frame.object.get()), ("ADDED", r#"{"a":1}"#));
        }
    }

    #[test]
    fn the_fast_path_accepts_only_the_usual_layout_of_added_and_modified_events() {
        let cut = |line: &'static str| applied_object(line.as_bytes());
        assert_eq!(cut(r#"{"type":"ADDED","object":{"a":1}}"#), Some(r#"{"a":1}"#));
        assert_eq!(cut(r#"{"type":"MODIFIED","object":{}}"#), Some("{}"));
        assert_eq!(cut(r#"{"type":"DELETED","object":{}}"#), None);
        assert_eq!(cut(r#"{"object":{},"type":"ADDED"}"#), None);
        let with_more = cut(r#"{"type":"ADDED","object":{},"more":{}}"#).unwrap();
        assert!(serde_json::from_str::<Value>(with_more).is_err());
    }

    #[test]
    fn an_empty_list_may_have_null_for_items() {
        let page: crate::api::Page<'_> =
            serde_json::from_str(r#"{"metadata":{"resourceVersion":"7"},"items":null}"#).unwrap();
        assert_eq!((page.version(), page.items().count()), ("7", 0));
    }

    #[test]
    fn only_watches_ask_to_close_their_connection() {
        let (requests, timeout) = (Requests { path: "/api/v1/pods".into() }, Duration::from_secs(300));
        assert_eq!(requests.watch("7", timeout).unwrap().headers()[CONNECTION], "close");
        assert_eq!(requests.streamed_list(timeout).unwrap().headers()[CONNECTION], "close");
        assert!(!requests.page(500, None).unwrap().headers().contains_key(CONNECTION));
    }

    #[test]
    fn queries_are_escaped() {
        let requests = Requests { path: "/api/v1/pods".into() };
        let page = requests.page(500, Some("x+/=")).unwrap();
        assert_eq!(page.uri(), "/api/v1/pods?limit=500&continue=x%2B%2F%3D");
    }

    #[test]
    fn the_bookmark_that_ends_a_streaming_list_is_recognized_by_its_annotation() {
        let raw = |text: &str| serde_json::from_str::<Box<RawValue>>(text).unwrap();
        let end = raw(r#"{"metadata":{"resourceVersion":"9","annotations":{"k8s.io/initial-events-end":"true"}}}"#);
        let other = raw(r#"{"metadata":{"resourceVersion":"9","annotations":null}}"#);
        assert!(read_metadata(&end).unwrap().ends_initial);
        assert!(!read_metadata(&other).unwrap().ends_initial);
    }

    #[test]
    fn the_name_is_read_even_if_other_metadata_has_the_wrong_type() {
        let text = r#"{"metadata":{"namespace":"s","name":"n","uid":7,"resourceVersion":null,"annotations":true}}"#;
        let raw = serde_json::from_str::<Box<RawValue>>(text).unwrap();
        let metadata = read_metadata(&raw).unwrap();
        assert_eq!((metadata.key.to_string().as_str(), metadata.uid.is_empty(), &*metadata.version), ("s/n", true, ""));
    }
}
