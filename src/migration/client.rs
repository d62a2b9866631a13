//! API requests of a command, with a timeout, retries and dry runs.

use std::time::Duration;

use anyhow::Context;
use http::header::CONTENT_TYPE;
use http::{Method, Request};
use percent_encoding::{NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use serde_json::Value;

use crate::cluster::exchange;
use crate::model::ApiFailure;

pub(super) const MERGE_PATCH: &str = "application/merge-patch+json";
pub(super) const JSON_PATCH: &str = "application/json-patch+json";
const JSON: &str = "application/json";
const RETRIES: u32 = 3;
const RETRY_DELAY: Duration = Duration::from_millis(250);
const PAGE_SIZE: usize = 500;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DryRun {
    None,
    /// No patch is sent.
    Client,
    /// The API server validates each patch without storing it.
    Server,
}

pub(crate) struct Client {
    pub(crate) kube: kube::Client,
    pub(crate) timeout: Duration,
    pub(crate) dry_run: DryRun,
    pub(crate) field_manager: String,
}

pub(super) fn encoded(text: &str) -> PercentEncode<'_> {
    utf8_percent_encode(text, NON_ALPHANUMERIC)
}

impl Client {
    /// kubectl's suffix for a line that reports a change.
    pub(super) fn suffix(&self) -> &'static str {
        match self.dry_run {
            DryRun::None => "",
            DryRun::Client => " (dry run)",
            DryRun::Server => " (server dry run)",
        }
    }

    pub(super) async fn get(&self, path: &str) -> Result<Value, ApiFailure> {
        self.send(Method::GET, path, JSON, Vec::new()).await
    }

    /// `None` if the object does not exist.
    pub(super) async fn find(&self, path: &str) -> Result<Option<Value>, ApiFailure> {
        match self.get(path).await {
            Err(failure) if failure.is_not_found() => Ok(None),
            response => response.map(Some),
        }
    }

    /// Posts an access review, which stores nothing.
    pub(super) async fn review(&self, path: &str, review: &Value) -> Result<Value, ApiFailure> {
        self.send(Method::POST, path, JSON, review.to_string().into_bytes()).await
    }

    /// Returns the patched object, or `None` in a client dry run. The patch may be resent, so it needs a precondition.
    pub(super) async fn patch(&self, path: &str, kind: &str, patch: Vec<u8>) -> Result<Option<Value>, ApiFailure> {
        let dry_run = match self.dry_run {
            DryRun::None => "",
            DryRun::Client => return Ok(None),
            DryRun::Server => "&dryRun=All",
        };
        let path = format!("{path}?fieldManager={}{dry_run}", encoded(&self.field_manager));
        self.send(Method::PATCH, &path, kind, patch).await.map(Some)
    }

    pub(super) async fn list(&self, path: &str, selector: &str, mut visit: impl FnMut(&Value)) -> anyhow::Result<()> {
        let first = format!("{path}?limit={PAGE_SIZE}&labelSelector={}", encoded(selector));
        let mut next = Some(first.clone());
        while let Some(query) = next {
            let page = self.get(&query).await.with_context(|| format!("cannot list {path}"))?;
            page["items"].as_array().with_context(|| format!("{path} is not a list"))?.iter().for_each(&mut visit);
            let token = page["metadata"]["continue"].as_str().filter(|token| !token.is_empty());
            next = token.map(|token| format!("{first}&continue={}", encoded(token)));
        }
        Ok(())
    }

    async fn send(&self, method: Method, path: &str, kind: &str, body: Vec<u8>) -> Result<Value, ApiFailure> {
        let failed = |message: String| ApiFailure { message: message.into(), ..ApiFailure::default() };
        let mut retries = 0;
        loop {
            let request = Request::builder().method(&method).uri(path).header(CONTENT_TYPE, kind);
            let request = request.body(body.clone().into()).map_err(|error| failed(error.to_string()))?;
            let response = tokio::time::timeout(self.timeout, exchange(&self.kube, request)).await;
            match response.map_err(|_elapsed| failed(format!("no response within {:?}", self.timeout)))? {
                Ok((_, body)) => {
                    return serde_json::from_slice(&body).map_err(|error| ApiFailure::unreadable(error.to_string()));
                }
                Err(failure) if matches!(failure.code, 0 | 429 | 500..) && retries < RETRIES => {
                    retries += 1;
                    tokio::time::sleep(failure.retry_after.unwrap_or(RETRY_DELAY * retries)).await;
                }
                Err(failure) => return Err(failure),
            }
        }
    }
}
