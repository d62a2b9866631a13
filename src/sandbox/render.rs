//! Serializes objects, lists and watch bookmarks for responses: complete, as a Table, or as metadata only.

use std::sync::Arc;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::call::{Call, Form};
use super::events;
use super::resources::Resource;
use super::store::{Object, encode, prefix};
use super::table;
use crate::model::WallTime;

/// The parameters that determine how a response is rendered.
#[derive(Debug, Clone, Copy)]
pub struct View<'a> {
    /// The resource in the request's path, which determines the `kind` of the response.
    pub resource: &'static Resource,
    /// The requested representation.
    pub form: Form,
    /// The `includeObject` parameter for Tables; empty means the default, `Metadata`.
    pub include_object: &'a str,
    /// The current time, from which Tables compute ages.
    pub now: WallTime,
    /// Whether a Table includes `columnDefinitions`. In a watch only the first event does.
    pub columns: bool,
}

impl<'a> View<'a> {
    /// Returns the rendering parameters of a request.
    pub fn of(call: &'a Call, now: WallTime) -> Self {
        Self {
            resource: call.resource,
            form: call.form,
            include_object: &call.options.include_object,
            now,
            columns: true,
        }
    }

    /// Serializes one object.
    pub fn one(&self, object: &Object) -> Bytes {
        match self.form {
            Form::Object => self.plain(object),
            Form::Metadata | Form::MetadataList => partial_metadata(&self.plain(object)).into(),
            Form::Table => self.table(&[self.decoded(object)], None).to_string().into(),
        }
    }

    /// Serializes a list with the given list `metadata`, as of `revision`.
    pub fn many(&self, objects: &[Arc<Object>], metadata: &Value, revision: u64) -> Bytes {
        let (kind, version, skip) = match self.form {
            Form::Object => {
                (format!("{}List", self.resource.kind), self.resource.api_version(), self.item_prefix_len())
            }
            Form::Metadata | Form::MetadataList => {
                ("PartialObjectMetadataList".to_owned(), "meta.k8s.io/v1".to_owned(), 0)
            }
            Form::Table => {
                let values: Vec<Value> = objects.iter().map(|object| self.decoded(object)).collect();
                let mut table = self.table(&values, Some(&revision.to_string()));
                table["metadata"] = metadata.clone();
                return table.to_string().into();
            }
        };
        let size: usize = objects.iter().map(|object| object.bytes.len() + 1).sum();
        let mut out = Vec::with_capacity(size + 256);
        let head = format!("{{\"kind\":\"{kind}\",\"apiVersion\":\"{version}\",\"metadata\":{metadata},\"items\":[");
        out.extend_from_slice(head.as_bytes());
        for (index, object) in objects.iter().enumerate() {
            if index > 0 {
                out.push(b',');
            }
            let bytes = self.one(object);
            if skip > 0 {
                out.push(b'{');
            }
            out.extend_from_slice(bytes.get(skip..).unwrap_or_default());
        }
        out.extend_from_slice(b"]}");
        out.into()
    }

    /// Returns how many leading bytes to cut from each list item. As with kube-apiserver, the items of built-in lists
    /// have no `kind` or `apiVersion`, while those of custom resources do.
    fn item_prefix_len(&self) -> usize {
        if self.resource.custom { 0 } else { prefix(self.resource).len() + 1 }
    }

    fn plain(&self, object: &Object) -> Bytes {
        if events::is_view(self.resource) {
            encode(self.resource, Some(object.revision), &self.decoded(object))
        } else {
            object.bytes.clone()
        }
    }

    fn decoded(&self, object: &Object) -> Value {
        events::to_view(self.resource, object.value())
    }

    fn table(&self, objects: &[Value], list_version: Option<&str>) -> Value {
        let mut table = table::render(self.resource, objects, list_version, self.include_object, self.now);
        if !self.columns {
            table["columnDefinitions"] = Value::Null;
        }
        table
    }
}

/// `PartialObjectMetadata` of an encoded object; the metadata is copied, not decoded.
fn partial_metadata(bytes: &[u8]) -> String {
    #[derive(Deserialize)]
    struct PartialObject<'a> {
        #[serde(borrow)]
        metadata: &'a RawValue,
    }
    let metadata = serde_json::from_slice::<PartialObject<'_>>(bytes).map_or("{}", |partial| partial.metadata.get());
    format!("{{\"kind\":\"PartialObjectMetadata\",\"apiVersion\":\"meta.k8s.io/v1\",\"metadata\":{metadata}}}")
}

/// Serializes the object of a `BOOKMARK` event, which carries only a resource version. `initial_end` adds the
/// annotation that marks the end of the initial events.
pub fn bookmark(resource: &Resource, form: Form, revision: u64, initial_end: bool) -> String {
    let end = if initial_end { r#","annotations":{"k8s.io/initial-events-end":"true"}"# } else { "" };
    let metadata = format!(r#"{{"resourceVersion":"{revision}"{end}}}"#);
    let partial =
        || format!(r#"{{"kind":"PartialObjectMetadata","apiVersion":"meta.k8s.io/v1","metadata":{metadata}}}"#);
    match form {
        Form::Object => format!(r#"{},"metadata":{metadata}}}"#, prefix(resource)),
        Form::Metadata | Form::MetadataList => partial(),
        // A Table bookmark has one row, for an object that has only this metadata.
        Form::Table => format!(
            r#"{{"kind":"Table","apiVersion":"meta.k8s.io/v1","metadata":{{"resourceVersion":"{revision}"}},"columnDefinitions":null,"rows":[{{"cells":{},"object":{}}}]}}"#,
            json!(table::empty_row(resource)),
            partial()
        ),
    }
}
