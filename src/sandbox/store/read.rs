//! Handles get and list requests, including pagination and Pod logs.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::collection::Collection;
use super::object::{Object, key_of};
use super::{Answer, Store};
use crate::model::WallTime;
use crate::sandbox::call::{Call, Form};
use crate::sandbox::render::View;
use crate::sandbox::selector::Selector;
use crate::sandbox::status::Refusal;

/// The revision from which a list is served if the request does not fix one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListSource {
    /// The newest state.
    Current,
    /// The state at an older revision, to simulate a stale watch cache.
    At(u64),
}

/// The content of a continue token, which is opaque to clients.
#[derive(Debug, Serialize, Deserialize)]
struct Continue {
    /// The revision of the first page. All pages are served from it.
    rv: u64,
    /// The last key of the previous page.
    after: String,
    /// How many objects remained after the previous page; `None` if the list has selectors.
    left: Option<usize>,
}

/// One page of a list.
struct Page {
    objects: Vec<Arc<Object>>,
    /// Whether another page follows.
    more: bool,
    left: Option<usize>,
}

impl Store {
    pub(super) fn read(&self, call: &Call, now: WallTime) -> Result<Answer, Refusal> {
        let invalid = |why: String| Refusal::invalid_version(call.resource, &call.name, "resourceVersion", &why);
        self.check_not_ahead(parse_revision(&call.options.resource_version).map_err(invalid)?)?;
        let object = self.find(call)?;
        self.object_response(200, call, &object, now, Vec::new())
    }

    /// Builds a response with one object, in the representation that the client requested.
    pub(super) fn object_response(
        &self,
        code: u16,
        call: &Call,
        object: &Object,
        now: WallTime,
        warnings: Vec<String>,
    ) -> Result<Answer, Refusal> {
        let view = View::of(call, now);
        if call.form == Form::MetadataList {
            return Err(Refusal::not_a_list(call.resource));
        }
        Ok(Answer { warnings, ..Answer::json(code, view.one(object)) })
    }

    /// Handles a list request.
    ///
    /// # Errors
    /// 400 for an invalid selector or continue token, 410 for a token or an exact revision that the log no longer
    /// reaches, and 504 for a revision that is newer than the store's.
    pub fn list(&self, call: &Call, source: ListSource, now: WallTime) -> Result<Answer, Refusal> {
        let (objects, metadata, revision) = self.select(call, source)?;
        let view = View::of(call, now);
        Ok(Answer::json(200, view.many(&objects, &metadata, revision)))
    }

    /// Returns the objects that a request on a collection selects, the list's `metadata`, and its revision.
    pub(super) fn select(
        &self,
        call: &Call,
        source: ListSource,
    ) -> Result<(Vec<Arc<Object>>, serde_json::Value, u64), Refusal> {
        let options = &call.options;
        let selector = Selector::parse(call.resource, &options.label_selector, &options.field_selector)?;
        let collection = self.collection(call.resource).ok_or_else(Refusal::no_such_path)?;
        let token =
            (!options.continue_token.is_empty()).then(|| Continue::decode(&options.continue_token)).transpose()?;
        let revision = match &token {
            Some(token) => token.rv,
            None => self.list_revision(call, source)?,
        };
        let page = page(collection, call, &selector, revision, token.as_ref())
            .map_err(|_expired| Refusal::expired_list(token.is_some()))?;
        let mut metadata = json!({ "resourceVersion": revision.to_string() });
        if call.resource.custom && call.form == Form::Object {
            // Lists of custom resources always have `continue`, even if it is empty.
            metadata["continue"] = "".into();
        }
        if let (true, Some(last)) = (page.more, page.objects.last()) {
            let token = Continue { rv: revision, after: last.key.to_string(), left: page.left };
            metadata["continue"] = token.encode().into();
            if let Some(left) = page.left {
                metadata["remainingItemCount"] = left.into();
            }
        }
        Ok((page.objects, metadata, revision))
    }

    fn list_revision(&self, call: &Call, source: ListSource) -> Result<u64, Refusal> {
        let asked = revision_of(&call.options.resource_version)
            .map_err(|error| Refusal::bad_request(format!("invalid resource version: {error}")))?;
        self.check_not_ahead(asked)?;
        Ok(match (source, call.options.resource_version_match.as_str()) {
            (_, "Exact") if asked > 0 => asked,
            // With a limit, the resource version is taken as exact, because all pages must come from one revision.
            (_, "") if asked > 0 && call.options.limit > 0 => asked,
            (ListSource::At(revision), _) => revision.max(asked).min(self.revision),
            (ListSource::Current, _) => self.revision,
        })
    }

    fn check_not_ahead(&self, asked: u64) -> Result<(), Refusal> {
        if asked > self.revision { Err(Refusal::ahead(asked, self.revision)) } else { Ok(()) }
    }

    pub(super) fn read_pod_log(&self, call: &Call) -> Result<Answer, Refusal> {
        self.find(call)?;
        let containers = self.pod_logs.get(&key_of(&call.namespace, &call.name));
        let wanted = &call.options.container;
        let text = containers.and_then(|containers| match wanted.is_empty() {
            true => containers.values().next(),
            false => containers.get(wanted),
        });
        let body = Bytes::from(text.cloned().unwrap_or_default());
        Ok(Answer { content_type: "text/plain", ..Answer::json(200, body) })
    }
}

/// Parses the `resourceVersion` of a request. An empty string means 0.
///
/// # Errors
/// kube-apiserver's message if it is not a number. The caller chooses the status code, which depends on the verb.
pub fn revision_of(text: &str) -> Result<u64, String> {
    parse_revision(text).map_err(|why| format!("resourceVersion: {why}"))
}

/// Like [`revision_of`], without the name of the field in the error.
fn parse_revision(text: &str) -> Result<u64, String> {
    if text.is_empty() {
        return Ok(0);
    }
    let why = format!("strconv.ParseUint: parsing \"{text}\": invalid syntax");
    text.parse().map_err(|_| format!("Invalid value: \"{text}\": {why}"))
}

fn page(
    collection: &Collection,
    call: &Call,
    selector: &Selector,
    revision: u64,
    token: Option<&Continue>,
) -> Result<Page, super::Expired> {
    let after = token.map(|token| token.after.as_str());
    let everything = selector.is_everything();
    let mut rest = collection
        .range_at(revision, &call.namespace, after)?
        .filter(|object| everything || selector.matches(object))
        .peekable();
    // With `resourceVersion=0` the limit is ignored, and all objects are returned.
    let in_pages = call.options.limit > 0 && (token.is_some() || call.options.resource_version != "0");
    let limit = if in_pages { call.options.limit } else { usize::MAX };
    let mut objects = Vec::new();
    while objects.len() < limit
        && let Some(object) = rest.next()
    {
        objects.push(object);
    }
    let more = rest.peek().is_some();
    // The remaining objects are counted only for the first page. Later pages subtract from the count in the token.
    let left = match token.map(|token| token.left) {
        _ if !more || !everything => None,
        Some(before) => before.map(|before| before.saturating_sub(objects.len())),
        None => Some(rest.count()),
    };
    Ok(Page { objects, more, left })
}

impl Continue {
    fn encode(&self) -> String {
        URL_SAFE_NO_PAD.encode(serde_json::to_vec(self).unwrap_or_default())
    }

    fn decode(text: &str) -> Result<Self, Refusal> {
        let bad =
            |why: String| Refusal::bad_request(format!("invalid continue token: continue key is not valid: {why}"));
        let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|error| bad(error.to_string()))?;
        serde_json::from_slice(&bytes).map_err(|error| bad(error.to_string()))
    }
}
