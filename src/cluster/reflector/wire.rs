//! Requests and answers of lists and watches.

use std::borrow::Cow;
use std::time::Duration;

use http::header::{ACCEPT, ACCEPT_ENCODING};
use http::{HeaderValue, Request};
use kube::client::Body;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use crate::api::Segment;
use crate::model::{ObjectKey, Uid};

/// Annotation of the bookmark that ends the initial objects of a streamed list (KEP-3157).
const INITIAL_EVENTS_END: &str = "k8s.io/initial-events-end";

/// One line of a watch.
#[derive(Debug, Deserialize)]
pub(crate) struct Frame<'a> {
    /// ADDED, MODIFIED, DELETED, BOOKMARK or ERROR.
    #[serde(rename = "type", borrow)]
    pub(crate) kind: Cow<'a, str>,
    /// The object, the Status of an ERROR, or an object with nothing but a resource version.
    #[serde(borrow)]
    pub(crate) object: &'a RawValue,
}

/// The object of an `ADDED` or `MODIFIED` line that is laid out as the API server does it. Parsing a [`Frame`] would
/// read the whole object once more. If the text decodes as an object, the line has nothing else in it.
pub(super) fn applied_object(line: &[u8]) -> Option<&str> {
    let rest = std::str::from_utf8(line).ok()?.strip_prefix(r#"{"type":""#)?;
    let rest = rest.strip_prefix("MODIFIED").or_else(|| rest.strip_prefix("ADDED"))?;
    rest.strip_prefix(r#"","object":"#)?.strip_suffix('}')
}

/// The metadata that can still be read of an object that as a whole cannot.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Probe {
    metadata: ProbeMeta,
}

/// What stands in the place of a text and is none counts as absent, but for the name, without which nothing can be said.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ProbeMeta {
    namespace: Value,
    name: String,
    uid: Value,
    resource_version: Value,
    annotations: Value,
}

fn owned(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// Name and version of an object, read from its metadata alone.
#[derive(Debug)]
pub(crate) struct Identity {
    pub(crate) key: ObjectKey,
    pub(crate) uid: Uid,
    pub(crate) version: String,
    /// Whether it is the bookmark behind the initial objects.
    pub(crate) ends_initial: bool,
}

/// Reads the metadata of an object; `None` when not even that is possible.
pub(crate) fn identity(object: &RawValue) -> Option<Identity> {
    let Probe { metadata } = serde_json::from_str(object.get()).ok()?;
    Some(Identity {
        key: ObjectKey::new(owned(&metadata.namespace), metadata.name),
        uid: owned(&metadata.uid).into(),
        version: owned(&metadata.resource_version),
        ends_initial: metadata.annotations[INITIAL_EVENTS_END] == "true",
    })
}

/// The requests of one reflector.
#[derive(Clone, Debug)]
pub(crate) struct Requests {
    /// Path of the collection.
    pub(crate) path: String,
}

impl Requests {
    /// A page of a consistent list: no resource version, so the newest state there is.
    pub(crate) fn page(&self, limit: u32, next: Option<&str>) -> Result<Request<Body>, http::Error> {
        let mut query = self.query();
        query.add("limit", &limit.to_string());
        if let Some(token) = next {
            query.add("continue", token);
        }
        query.request()
    }

    /// A watch that first shows all objects of the newest state, then a bookmark, then what happens.
    pub(crate) fn streamed_list(&self, timeout: Duration) -> Result<Request<Body>, http::Error> {
        let mut query = self.watching(timeout);
        query.add("sendInitialEvents", "true");
        query.add("resourceVersionMatch", "NotOlderThan");
        query.request()
    }

    /// A watch of what happened after `version`.
    pub(crate) fn watch(&self, version: &str, timeout: Duration) -> Result<Request<Body>, http::Error> {
        let mut query = self.watching(timeout);
        query.add("resourceVersion", version);
        query.request()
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

/// A path with a growing query.
struct Query {
    uri: String,
    separator: char,
}

impl Query {
    fn add(&mut self, name: &str, value: &str) {
        let separator = std::mem::replace(&mut self.separator, '&');
        self.uri += &format!("{separator}{name}={}", Segment(value));
    }

    fn request(self) -> Result<Request<Body>, http::Error> {
        Request::get(self.uri)
            .header(ACCEPT, HeaderValue::from_static("application/json"))
            // Servers from 1.37 on may compress watches frame by frame; a frame must be readable when it arrives.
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
    fn only_the_usual_layout_of_an_applied_object_is_cut_without_parsing() {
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
    fn queries_are_escaped() {
        let requests = Requests { path: "/api/v1/pods".into() };
        let page = requests.page(500, Some("x+/=")).unwrap();
        assert_eq!(page.uri(), "/api/v1/pods?limit=500&continue=x%2B%2F%3D");
    }

    #[test]
    fn the_bookmark_behind_the_initial_objects_is_told_by_its_annotation() {
        let raw = |text: &str| serde_json::from_str::<Box<RawValue>>(text).unwrap();
        let end = raw(r#"{"metadata":{"resourceVersion":"9","annotations":{"k8s.io/initial-events-end":"true"}}}"#);
        let other = raw(r#"{"metadata":{"resourceVersion":"9","annotations":null}}"#);
        assert!(identity(&end).unwrap().ends_initial);
        assert!(!identity(&other).unwrap().ends_initial);
    }

    #[test]
    fn an_object_is_known_by_its_name_whatever_the_rest_of_its_metadata_is() {
        let text = r#"{"metadata":{"namespace":"s","name":"n","uid":7,"resourceVersion":null,"annotations":true}}"#;
        let raw = serde_json::from_str::<Box<RawValue>>(text).unwrap();
        let identity = identity(&raw).unwrap();
        assert_eq!((identity.key.to_string().as_str(), identity.uid.is_empty(), &*identity.version), ("s/n", true, ""));
    }
}
