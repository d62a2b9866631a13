//! [`Client`]: sends the API requests of a command, and applies its timeout, retries, dry run mode and impersonation.

use std::time::Duration;

use anyhow::{Context, anyhow};
use bytes::Bytes;
use chrono::DateTime;
use http::header::{CONTENT_TYPE, DATE};
use http::{Method, Request};
use kube::api::{ListParams, Resource};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Invocation, Progress};
use crate::api::Page;
use crate::cluster::exchange;
use crate::mask::Mask;
use crate::model::{ApiFailure, Uid, WallTime};
use crate::util::percent;

pub(crate) const MERGE_PATCH: &str = "application/merge-patch+json";
pub(crate) const JSON_PATCH: &str = "application/json-patch+json";
const JSON: &str = "application/json";
const RETRIES: u32 = 3;
const RETRY_DELAY: Duration = Duration::from_millis(250);
const PAGE_SIZE: u32 = 500;

/// The value of `--dry-run`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DryRun {
    None,
    /// No write request is sent.
    Client,
    /// The API server validates each write without storing it (`dryRun=All`).
    Server,
}

/// A connection to the API server with the user's credentials.
#[derive(Clone)]
pub(crate) struct Client {
    pub(crate) kube: kube::Client,
    /// The client for watches and logs. It has no time limit on reading a response body.
    pub(crate) streams: kube::Client,
    /// The address of the API server, for messages.
    pub(crate) host: String,
    pub(crate) invocation: Invocation,
    /// The timeout of each request, or [`Duration::MAX`] for no limit.
    pub(crate) timeout: Duration,
    pub(crate) dry_run: DryRun,
    pub(crate) field_manager: String,
    pub(crate) identity: RequestIdentity,
    /// Masks the output of containers and the events that are read for a diagnosis.
    pub(crate) mask: Mask,
    /// Every list is a step of it.
    pub(crate) progress: Progress,
}

/// The user that requests are made as.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RequestIdentity {
    /// The user of the credentials, without impersonation.
    Own,
    /// `--as` or the kubeconfig impersonates a user. A request can impersonate only one user, so the command cannot add
    /// an impersonation of its own.
    Configured,
    /// The command impersonates this user; see [`Client::dry_run_as`].
    Impersonated(String),
}

/// The URL path of the objects of a built-in kind, in one namespace or in all.
pub(crate) fn collection<K: Resource<DynamicType = ()>>(namespace: Option<&str>) -> String {
    K::url_path(&(), namespace.map(|name| percent::encode(name).to_string()).as_deref())
}

impl Client {
    /// A client that impersonates `user` and sends its writes as server-side dry runs. Returns `None` if this client
    /// already impersonates a user.
    pub(crate) fn dry_run_as(&self, user: String) -> Option<Self> {
        let identity = RequestIdentity::Impersonated(user);
        (self.identity == RequestIdentity::Own).then(|| Self { identity, dry_run: DryRun::Server, ..self.clone() })
    }

    /// kubectl's suffix for a line that reports a change.
    pub(crate) fn suffix(&self) -> &'static str {
        match self.dry_run {
            DryRun::None => "",
            DryRun::Client => " (dry run)",
            DryRun::Server => " (server dry run)",
        }
    }

    pub(crate) async fn get(&self, path: &str) -> Result<Value, ApiFailure> {
        self.send(Method::GET, path, JSON, Vec::new()).await
    }

    /// Like [`Self::get`], but returns `None` if the object does not exist.
    pub(crate) async fn find(&self, path: &str) -> Result<Option<Value>, ApiFailure> {
        match self.get(path).await {
            Err(failure) if failure.is_not_found() => Ok(None),
            response => response.map(Some),
        }
    }

    /// The current time: the API server's if its `Date` header differs from `local_time` by more than two seconds, and
    /// otherwise `local_time`. A smaller difference may be due to the header's precision and to latency.
    pub(crate) async fn server_time(&self, local_time: WallTime) -> anyhow::Result<WallTime> {
        let request = self.kube.send(Request::get("/version").body(Vec::new().into())?);
        let response = tokio::time::timeout(self.timeout, request).await;
        let response =
            response.map_err(|_elapsed| anyhow!("{} did not respond within {:?}", self.host, self.timeout))?;
        // Any other failure is left to the next request, which retries and describes it.
        let date = response
            .ok()
            .and_then(|response| DateTime::parse_from_rfc2822(response.headers().get(DATE)?.to_str().ok()?).ok());
        Ok(date
            .map(|date| date.to_utc())
            .filter(|date| (*date - local_time).num_seconds().abs() > 2)
            .unwrap_or(local_time))
    }

    /// Posts an access review. A review stores nothing, so it is sent in a dry run too.
    pub(crate) async fn review(&self, path: &str, review: &Value) -> Result<Value, ApiFailure> {
        self.send(Method::POST, path, JSON, review.to_string().into_bytes()).await
    }

    /// Returns the patched object, or `None` in a client-side dry run. A retry may send the patch twice, so it needs a
    /// precondition such as a `resourceVersion`.
    pub(crate) async fn patch(
        &self,
        path: &str,
        content_type: &str,
        patch: Vec<u8>,
    ) -> Result<Option<Value>, ApiFailure> {
        self.write(Method::PATCH, path, content_type, patch).await
    }

    /// Creates an object, which needs a fixed name because the request may be retried. Returns `None` in a client-side
    /// dry run.
    pub(crate) async fn create(&self, path: &str, object: Vec<u8>) -> Result<Option<Value>, ApiFailure> {
        self.write(Method::POST, path, JSON, object).await
    }

    /// Replaces an object, which must have its `resourceVersion`. Returns `None` in a client-side dry run.
    pub(crate) async fn replace(&self, path: &str, object: Vec<u8>) -> Result<Option<Value>, ApiFailure> {
        self.write(Method::PUT, path, JSON, object).await
    }

    /// Deletes the object at `path` if it has this `uid`. Returns `None` in a client-side dry run.
    pub(crate) async fn delete(&self, path: &str, uid: &Uid, propagation: &str) -> Result<Option<Value>, ApiFailure> {
        // If a DELETE has a body, the API server reads `dryRun` from the body and ignores the query parameter.
        let dry_run = Vec::from_iter((self.dry_run == DryRun::Server).then_some("All"));
        let options =
            json!({"preconditions": {"uid": uid.as_str()}, "propagationPolicy": propagation, "dryRun": dry_run});
        self.write(Method::DELETE, path, JSON, options.to_string().into_bytes()).await
    }

    async fn write(
        &self,
        method: Method,
        path: &str,
        content_type: &str,
        body: Vec<u8>,
    ) -> Result<Option<Value>, ApiFailure> {
        let dry_run = match self.dry_run {
            DryRun::None => "",
            DryRun::Client => return Ok(None),
            DryRun::Server => "&dryRun=All",
        };
        let path = format!("{path}?fieldManager={}{dry_run}", percent::encode(&self.field_manager));
        self.send(method, &path, content_type, body).await.map(Some)
    }

    /// Calls `visit` with each object at `path` that matches the label `selector`.
    pub(crate) async fn list(&self, path: &str, selector: &str, mut visit: impl FnMut(&Value)) -> anyhow::Result<()> {
        let visit = |text: &str| serde_json::from_str(text).iter().for_each(&mut visit);
        self.list_text(path, &ListParams::default().labels(selector), visit)
            .await
            .with_context(|| format!("cannot list {path}"))
    }

    /// Lists `path` page by page, and calls `visit` with the JSON text of each item.
    pub(crate) async fn list_text(
        &self,
        path: &str,
        selectors: &ListParams,
        mut visit: impl FnMut(&str),
    ) -> Result<(), ApiFailure> {
        let step = self.progress.step(&format!("Listing {}", plural_of(path)), None);
        let mut params = selectors.clone().limit(PAGE_SIZE);
        loop {
            let request = kube::core::Request::new(path)
                .list(&params)
                .map_err(|error| ApiFailure::unusable(error.to_string()))?;
            let body = self.exchange(Method::GET, &request.uri().to_string(), JSON, Vec::new()).await?;
            let page: Page<'_> = parse(&body)?;
            let items = page.items.as_ref().ok_or_else(|| ApiFailure::unreadable("it is not a list".to_owned()))?;
            items.iter().for_each(|item| visit(item.get()));
            step.advance(items.len());
            let Some(token) = page.next() else { return Ok(()) };
            params.continue_token = Some(token);
        }
    }

    async fn send(&self, method: Method, path: &str, content_type: &str, body: Vec<u8>) -> Result<Value, ApiFailure> {
        parse(&self.exchange(method, path, content_type, body).await?)
    }

    /// Sends a request and returns the response body. It retries up to [`RETRIES`] times after a 429, a 5xx or a
    /// connection failure (code 0), but not after a timeout.
    async fn exchange(
        &self,
        method: Method,
        path: &str,
        content_type: &str,
        body: Vec<u8>,
    ) -> Result<Bytes, ApiFailure> {
        let mut retries = 0;
        loop {
            let mut request = Request::builder().method(&method).uri(path).header(CONTENT_TYPE, content_type);
            if let RequestIdentity::Impersonated(user) = &self.identity {
                request = request.header("impersonate-user", user);
            }
            let request = request.body(body.clone().into()).map_err(|error| ApiFailure::unusable(error.to_string()))?;
            let response = tokio::time::timeout(self.timeout, exchange(&self.kube, request)).await;
            match response.map_err(|_elapsed| ApiFailure::unusable(format!("no response within {:?}", self.timeout)))? {
                Ok((_, body)) => return Ok(body),
                Err(failure) if matches!(failure.code, 0 | 429 | 500..) && retries < RETRIES => {
                    retries += 1;
                    tokio::time::sleep(failure.retry_after.unwrap_or(RETRY_DELAY * retries)).await;
                }
                Err(failure) if failure.code == 0 => {
                    return Err(ApiFailure::unusable(format!("cannot reach {}: {failure}", self.host)));
                }
                Err(failure) => return Err(failure),
            }
        }
    }
}

/// What users call the objects of the collection at `path`.
fn plural_of(path: &str) -> &str {
    match path.rsplit('/').next().unwrap_or(path) {
        "cronjobs" => "CronJobs",
        "deployments" => "Deployments",
        "jobs" => "Jobs",
        "leases" => "Leases",
        "pods" => "Pods",
        other => other,
    }
}

fn parse<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, ApiFailure> {
    serde_json::from_slice(body).map_err(|error| ApiFailure::unreadable(error.to_string()))
}
