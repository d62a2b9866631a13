//! API requests of a command, with a timeout, retries and dry runs.

use std::time::Duration;

use anyhow::{Context, anyhow};
use bytes::Bytes;
use chrono::DateTime;
use http::header::{CONTENT_TYPE, DATE};
use http::{Method, Request};
use kube::api::{ListParams, Resource};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use serde::Deserialize;
use serde_json::{Value, json};

use super::Invocation;
use crate::api::Page;
use crate::cluster::exchange;
use crate::model::{ApiFailure, Uid, WallTime};

pub(crate) const MERGE_PATCH: &str = "application/merge-patch+json";
pub(crate) const JSON_PATCH: &str = "application/json-patch+json";
const JSON: &str = "application/json";
const RETRIES: u32 = 3;
const RETRY_DELAY: Duration = Duration::from_millis(250);
const PAGE_SIZE: u32 = 500;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DryRun {
    None,
    /// No patch is sent.
    Client,
    /// The API server validates each patch without storing it.
    Server,
}

#[derive(Clone)]
pub(crate) struct Client {
    pub(crate) kube: kube::Client,
    /// For watches and logs: it has no time limit on bodies.
    pub(crate) streams: kube::Client,
    /// The address of the API server, for messages.
    pub(crate) host: String,
    pub(crate) invocation: Invocation,
    /// [`Duration::MAX`] for no limit.
    pub(crate) timeout: Duration,
    pub(crate) dry_run: DryRun,
    pub(crate) field_manager: String,
    pub(crate) identity: Identity,
}

/// The user that requests are made as.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Identity {
    Own,
    /// `--as` or the kubeconfig impersonates a user. A request can impersonate only one.
    Configured,
    Impersonated(String),
}

pub(crate) fn encoded(text: &str) -> PercentEncode<'_> {
    // Names are full of dashes, and the sandbox does not decode paths.
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-');
    utf8_percent_encode(text, RESERVED)
}

/// The path of the objects of a built-in kind, in one namespace or in all.
pub(crate) fn collection<K: Resource<DynamicType = ()>>(namespace: Option<&str>) -> String {
    K::url_path(&(), namespace.map(|name| encoded(name).to_string()).as_deref())
}

impl Client {
    /// A client that sends only server dry runs, as `user`. `None` if this one impersonates already.
    pub(crate) fn dry_run_as(&self, user: String) -> Option<Self> {
        let identity = Identity::Impersonated(user);
        (self.identity == Identity::Own).then(|| Self { identity, dry_run: DryRun::Server, ..self.clone() })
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

    /// `None` if the object does not exist.
    pub(crate) async fn find(&self, path: &str) -> Result<Option<Value>, ApiFailure> {
        match self.get(path).await {
            Err(failure) if failure.is_not_found() => Ok(None),
            response => response.map(Some),
        }
    }

    /// The API server's time, if it differs from `own` by more than the `Date` header's precision and the latency.
    pub(crate) async fn server_time(&self, own: WallTime) -> anyhow::Result<WallTime> {
        let request = self.kube.send(Request::get("/version").body(Vec::new().into())?);
        let response = tokio::time::timeout(self.timeout, request).await;
        let response =
            response.map_err(|_elapsed| anyhow!("{} did not respond within {:?}", self.host, self.timeout))?;
        // Any other failure is left to the next request, which retries and describes it.
        let date =
            response.ok().and_then(|it| DateTime::parse_from_rfc2822(it.headers().get(DATE)?.to_str().ok()?).ok());
        Ok(date.map(|date| date.to_utc()).filter(|date| (*date - own).num_seconds().abs() > 2).unwrap_or(own))
    }

    /// Posts an access review, which stores nothing.
    pub(crate) async fn review(&self, path: &str, review: &Value) -> Result<Value, ApiFailure> {
        self.send(Method::POST, path, JSON, review.to_string().into_bytes()).await
    }

    /// Returns the patched object, or `None` in a client dry run. The patch may be resent, so it needs a precondition.
    pub(crate) async fn patch(&self, path: &str, kind: &str, patch: Vec<u8>) -> Result<Option<Value>, ApiFailure> {
        self.write(Method::PATCH, path, kind, patch).await
    }

    /// Creates an object with a fixed name. `None` in a client dry run.
    pub(crate) async fn create(&self, path: &str, object: Vec<u8>) -> Result<Option<Value>, ApiFailure> {
        self.write(Method::POST, path, JSON, object).await
    }

    /// Deletes the object with this `uid`. `None` in a client dry run.
    pub(crate) async fn delete(&self, path: &str, uid: &Uid, propagation: &str) -> Result<Option<Value>, ApiFailure> {
        // With a body, the API server reads `dryRun` only from there.
        let dry_run = Vec::from_iter((self.dry_run == DryRun::Server).then_some("All"));
        let options =
            json!({"preconditions": {"uid": uid.as_str()}, "propagationPolicy": propagation, "dryRun": dry_run});
        self.write(Method::DELETE, path, JSON, options.to_string().into_bytes()).await
    }

    async fn write(&self, method: Method, path: &str, kind: &str, body: Vec<u8>) -> Result<Option<Value>, ApiFailure> {
        let dry_run = match self.dry_run {
            DryRun::None => "",
            DryRun::Client => return Ok(None),
            DryRun::Server => "&dryRun=All",
        };
        let path = format!("{path}?fieldManager={}{dry_run}", encoded(&self.field_manager));
        self.send(method, &path, kind, body).await.map(Some)
    }

    pub(crate) async fn list(&self, path: &str, selector: &str, mut visit: impl FnMut(&Value)) -> anyhow::Result<()> {
        let visit = |text: &str| serde_json::from_str(text).iter().for_each(&mut visit);
        self.list_text(path, &ListParams::default().labels(selector), visit)
            .await
            .with_context(|| format!("cannot list {path}"))
    }

    /// Visits the JSON text of each item.
    pub(crate) async fn list_text(
        &self,
        path: &str,
        selectors: &ListParams,
        mut visit: impl FnMut(&str),
    ) -> Result<(), ApiFailure> {
        let mut params = selectors.clone().limit(PAGE_SIZE);
        loop {
            let request = kube::core::Request::new(path)
                .list(&params)
                .map_err(|error| ApiFailure::unusable(error.to_string()))?;
            let body = self.exchange(Method::GET, &request.uri().to_string(), JSON, Vec::new()).await?;
            let page: Page<'_> = parse(&body)?;
            let items = page.items.as_ref().ok_or_else(|| ApiFailure::unreadable("it is not a list".to_owned()))?;
            items.iter().for_each(|item| visit(item.get()));
            let Some(token) = page.next() else { return Ok(()) };
            params.continue_token = Some(token);
        }
    }

    async fn send(&self, method: Method, path: &str, kind: &str, body: Vec<u8>) -> Result<Value, ApiFailure> {
        parse(&self.exchange(method, path, kind, body).await?)
    }

    async fn exchange(&self, method: Method, path: &str, kind: &str, body: Vec<u8>) -> Result<Bytes, ApiFailure> {
        let mut retries = 0;
        loop {
            let mut request = Request::builder().method(&method).uri(path).header(CONTENT_TYPE, kind);
            if let Identity::Impersonated(user) = &self.identity {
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

fn parse<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, ApiFailure> {
    serde_json::from_slice(body).map_err(|error| ApiFailure::unreadable(error.to_string()))
}
