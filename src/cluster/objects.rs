//! Every request of the controllers about CronJobs, Jobs and Pods: its path, its place in the queue, and its response.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use serde::Deserialize;
use tokio::time::timeout;

use super::api_client::Terms;
use super::window::WriteKind;
use super::{ApiClient, ApiRequest, Lane, Urgency};
use crate::api::{DecodeError, Page, Resource, Segment, decode_list_version};
use crate::model::{ApiFailure, ObjectKey, WallTime};

pub(crate) const JSON: &str = "application/json";

/// How long an urgent write that can be given up waits for a webhook that is known to time out.
const BEHIND_SLOW_WEBHOOK: Duration = Duration::from_secs(1);

/// One request about a resource. Its body is built when it can be sent: those of a burst would fill the memory.
#[derive(Clone, Copy)]
pub(crate) struct Objects<'a> {
    api: &'a ApiClient,
    resource: Resource,
    lane: Lane,
    /// The scheduled time of the run that waits for it.
    due: Option<WallTime>,
    /// From then on a run waits for it.
    needed_at: Option<WallTime>,
    /// It is withheld if its turn takes longer.
    patience: Option<Duration>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Patch {
    Json,
    Merge,
    Strategic,
    /// A merge patch of the status subresource.
    Status,
}

#[derive(Clone, Copy)]
enum Verb<'a> {
    Get(&'a ObjectKey),
    /// The namespace, and the whole path and query.
    List(&'a (Option<&'a str>, String)),
    Create(&'a Arc<str>),
    Patch(&'a ObjectKey, Patch),
    Delete(&'a ObjectKey),
}

/// The body of a successful response, which is of the requested kind and name.
pub(crate) struct Received(Bytes);

impl Received {
    /// An object that cannot be decoded leaves open what the server did.
    pub(crate) fn decode<'a, T>(
        &'a self,
        decode: impl FnOnce(&'a str) -> Result<T, DecodeError>,
    ) -> Result<T, ApiFailure> {
        let text = str::from_utf8(&self.0)
            .map_err(|error| ApiFailure::unusable(format!("the response is not UTF-8: {error}")))?;
        decode(text).map_err(|error| ApiFailure::unreadable(format!("the response cannot be read: {}", error.told())))
    }
}

impl ApiClient {
    pub(crate) fn objects(&self, resource: Resource, lane: Lane) -> Objects<'_> {
        Objects { api: self, resource, lane, due: None, needed_at: None, patience: None }
    }
}

impl<'a> Objects<'a> {
    pub(crate) fn due(self, due: Option<WallTime>) -> Self {
        Self { due, ..self }
    }

    pub(crate) fn needed_at(self, needed_at: Option<WallTime>) -> Self {
        Self { needed_at, ..self }
    }

    pub(crate) fn giving_up_after(self, patience: Option<Duration>) -> Self {
        Self { patience, ..self }
    }

    pub(crate) fn get(self, key: &'a ObjectKey) -> impl Future<Output = Result<Received, ApiFailure>> {
        self.send(Verb::Get(key), || Ok(Vec::new()))
    }

    /// A webhook may give the object another name.
    pub(crate) fn create(
        self,
        namespace: &'a Arc<str>,
        body: impl FnOnce() -> Result<Vec<u8>, ApiFailure>,
    ) -> impl Future<Output = Result<Received, ApiFailure>> {
        self.send(Verb::Create(namespace), body)
    }

    pub(crate) fn patch(
        self,
        key: &'a ObjectKey,
        patch: Patch,
        body: impl FnOnce() -> Vec<u8>,
    ) -> impl Future<Output = Result<Received, ApiFailure>> {
        self.send(Verb::Patch(key, patch), || Ok(body()))
    }

    pub(crate) fn delete(
        self,
        key: &'a ObjectKey,
        body: impl FnOnce() -> Vec<u8>,
    ) -> impl Future<Output = Result<(), ApiFailure>> {
        futures::TryFutureExt::map_ok(self.send(Verb::Delete(key), || Ok(body())), drop)
    }

    /// Visits the objects that match `selector`, page by page, and returns the version of the list.
    pub(crate) async fn list(
        self,
        namespace: Option<&str>,
        selector: &str,
        mut visit: impl FnMut(&str) -> Result<(), DecodeError>,
    ) -> Result<Box<str>, ApiFailure> {
        let mut next = None;
        loop {
            let list = (namespace, self.resource.page(namespace, selector, next.as_deref()));
            let received = self.send(Verb::List(&list), || Ok(Vec::new())).await?;
            let page = received.decode(|text| {
                let page = Page::decode("List", text)?;
                page.items().try_for_each(|item| visit(item.get()))?;
                Ok(page)
            })?;
            next = page.next();
            if next.is_none() {
                return Ok(page.version().into());
            }
        }
    }

    /// The version that a list would have now.
    pub(crate) async fn version(self, namespace: Option<&str>) -> Result<Box<str>, ApiFailure> {
        let list = (namespace, self.resource.collection(namespace) + "?limit=1");
        self.send(Verb::List(&list), || Ok(Vec::new())).await?.decode(decode_list_version)
    }

    /// Not an `async fn`, which would keep two copies of its arguments while thousands wait.
    fn send(
        self,
        verb: Verb<'_>,
        body: impl FnOnce() -> Result<Vec<u8>, ApiFailure>,
    ) -> impl Future<Output = Result<Received, ApiFailure>> {
        let Self { api, resource, lane, due, needed_at, patience } = self;
        let is_write = !matches!(verb, Verb::Get(_) | Verb::List(_));
        let urgency = Urgency { lane, due, tenant: verb.namespace() };
        let terms = Terms { kind: verb.admitted(resource), needed_at };
        let is_slow = || terms.kind.is_some_and(|kind| api.is_slow(kind, &urgency.tenant));
        let patience = match patience {
            Some(patience) if lane == Lane::Create && is_slow() => Some(patience.min(BEHIND_SLOW_WEBHOOK)),
            patience => patience,
        };
        async move {
            let sending = match patience {
                None => api.turn_for(&urgency, is_write, terms).await,
                Some(patience) => Box::pin(timeout(patience, api.turn_for(&urgency, is_write, terms)))
                    .await
                    .unwrap_or_else(|_late| Err(ApiFailure::withheld())),
            }
            .and_then(|turn| Ok(turn.send(verb.request(resource, body()?)?)))?;
            verb.check(resource, sending.await?)
        }
    }
}

impl Verb<'_> {
    fn namespace(self) -> Arc<str> {
        match self {
            Self::Get(key) | Self::Patch(key, _) | Self::Delete(key) => key.namespace.clone(),
            Self::Create(namespace) => namespace.clone(),
            Self::List((namespace, _)) => namespace.unwrap_or_default().into(),
        }
    }

    /// Its kind, if admission webhooks commonly see it.
    fn admitted(self, resource: Resource) -> Option<WriteKind> {
        Some(match (self, resource) {
            (Self::Patch(_, Patch::Status), _) => return None,
            (Self::Create(_), Resource::Jobs(flavor)) => WriteKind::CreateJob(flavor),
            (Self::Patch(..), Resource::Jobs(flavor)) => WriteKind::PatchJob(flavor),
            (Self::Delete(_), Resource::Jobs(flavor)) => WriteKind::DeleteJob(flavor),
            (Self::Patch(..), Resource::CronJobs(flavor)) => WriteKind::PatchCronJob(flavor),
            (Self::Create(_), Resource::Pods) => WriteKind::CreatePod,
            (Self::Patch(..), Resource::Pods) => WriteKind::PatchPod,
            (Self::Delete(_), Resource::Pods) => WriteKind::DeletePod,
            _ => return None,
        })
    }

    fn request(self, resource: Resource, body: Vec<u8>) -> Result<ApiRequest, ApiFailure> {
        const MERGE: &str = "application/merge-patch+json";
        let object = |key: &ObjectKey| format!("{}/{}", resource.collection(Some(&key.namespace)), Segment(&key.name));
        let (method, path, content) = match self {
            Self::Get(key) => (Method::GET, object(key), JSON),
            Self::List((_, path)) => (Method::GET, path.clone(), JSON),
            Self::Create(namespace) => (Method::POST, resource.collection(Some(namespace)), JSON),
            Self::Patch(key, Patch::Json) => (Method::PATCH, object(key), "application/json-patch+json"),
            Self::Patch(key, Patch::Merge) => (Method::PATCH, object(key), MERGE),
            Self::Patch(key, Patch::Strategic) => {
                (Method::PATCH, object(key), "application/strategic-merge-patch+json")
            }
            Self::Patch(key, Patch::Status) => (Method::PATCH, object(key) + "/status", MERGE),
            Self::Delete(key) => (Method::DELETE, object(key), JSON),
        };
        // An empty name would make it a request about all objects.
        if path.contains("//") || path.ends_with('/') {
            return Err(ApiFailure {
                code: 400,
                ..ApiFailure::unusable(format!("not sent: the path {path} lacks a name"))
            });
        }
        ApiRequest::new(method, path, content, body)
            .map_err(|error| ApiFailure::unusable(format!("cannot build the request: {error}")))
    }

    /// Any other body, such as a proxy's, counts as no response.
    fn check(self, resource: Resource, body: Bytes) -> Result<Received, ApiFailure> {
        let Header { kind, metadata: Name { namespace, name } } = serde_json::from_slice(&body).unwrap_or_default();
        let wanted = resource.kind();
        let fits = match self {
            Self::Get(key) | Self::Patch(key, _) => {
                (kind == wanted || kind.is_empty()) && (&*namespace, &*name) == (&*key.namespace, &*key.name)
            }
            Self::List(_) => kind.strip_suffix("List") == Some(wanted),
            Self::Create(_) => kind == wanted,
            Self::Delete(_) => kind == wanted || kind == "Status",
        };
        if !fits {
            return Err(ApiFailure::unusable(format!("requested a {wanted}, got {kind:?} {namespace}/{name}")));
        }
        Ok(Received(body))
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Header<'a> {
    #[serde(borrow)]
    kind: Cow<'a, str>,
    #[serde(borrow)]
    metadata: Name<'a>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Name<'a> {
    #[serde(borrow)]
    namespace: Cow<'a, str>,
    #[serde(borrow)]
    name: Cow<'a, str>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::decode_cronjob;
    use crate::model::Flavor;

    #[test]
    fn only_the_requested_object_can_be_unreadable_and_any_other_body_is_no_response() {
        let key = ObjectKey::new("ns", "c");
        let check =
            |verb: Verb<'_>, body: &str| verb.check(Resource::CronJobs(Flavor::Kubernetes), body.to_owned().into());
        let object = |kind: &str, name: &str, schedule: &str| {
            format!(
                r#"{{"kind":"{kind}","metadata":{{"namespace":"ns","name":"{name}"}},"spec":{{"schedule":{schedule}}}}}"#
            )
        };
        let get = |body: &str| check(Verb::Get(&key), body)?.decode(decode_cronjob).map(drop);
        assert_eq!(get(&object("CronJob", "c", r#""@daily""#)), Ok(()));
        assert!(get(&object("CronJob", "c", "7")).unwrap_err().is_unreadable());
        let (renamed, status) = (object("CronJob", "other", "null"), r#"{"kind":"Status","status":"Success"}"#);
        let verbs = [Verb::Get(&key), Verb::Create(&key.namespace), Verb::Delete(&key)];
        for (body, accepted) in [
            (&*renamed, [false, true, true]),
            (status, [false, false, true]),
            (&object("Job", "c", "null"), [false; 3]),
            ("<html>please log in</html>", [false; 3]),
            ("{}", [false; 3]),
            ("", [false; 3]),
        ] {
            let failures = verbs.map(|verb| check(verb, body).err());
            assert_eq!(failures.each_ref().map(Option::is_none), accepted, "{body}");
            assert!(failures.iter().flatten().all(|it| it.is_ambiguous() && !it.is_unreadable()));
        }
    }
}
