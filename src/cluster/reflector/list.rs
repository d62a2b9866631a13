//! The reflector's paginated lists, and the check of the server's `resourceVersion` after an outage.

use bytes::{Bytes, BytesMut};
use http::{Request, Response};
use http_body_util::BodyExt;
use kube::client::Body;
use tokio::time::{sleep, timeout};

use super::run::ListWatchError;
use super::{Cached, Phase, Reflector, Sink};
use crate::api::Page;
use crate::cluster::exchange::open;
use crate::cluster::failure::{timeout_failure, transport_failure};
use crate::model::ApiFailure;

/// How often a page after the first is retried.
const PAGE_RETRIES: u32 = 10;

/// The factor by which the page size grows each time a continue token expires, until a list completes. client-go falls
/// back to an unpaginated list instead. But a page is held in memory as text, and all objects of a large cluster could
/// exceed the memory limit.
const PAGE_GROWTH: u32 = 10;

impl<T: Cached, S: Sink<T>> Reflector<T, S> {
    /// Loads a full list, page by page. Each page is decoded into the store and dropped before the next is requested.
    pub(super) async fn list_by_pages(&mut self) -> Result<(), ListWatchError> {
        self.begin_list();
        let mut next: Option<String> = None;
        loop {
            let result = self.fetch_page_with_retries(next.as_deref()).await;
            if next.is_some() && matches!(result, Err(ListWatchError::Expired(_))) {
                self.page_size = self.page_size.saturating_mul(PAGE_GROWTH);
            }
            let body = result?;
            let page = read_page(&body)?;
            for item in page.items() {
                // Yield now and then, so that a large page does not starve the other tasks of this thread.
                tokio::task::coop::consume_budget().await;
                self.connection.on_progress(self.clock.mono());
                self.apply_object(item);
            }
            self.health.on_progress(Phase::Listing, self.clock.mono());
            match page.next() {
                Some(token) => next = Some(token),
                None => {
                    self.end_list(page.version().to_owned());
                    return Ok(());
                }
            }
        }
    }

    /// Fetches a page. A page after the first is retried on a 429 or a transient error, so that one failure does not
    /// restart a long list.
    async fn fetch_page_with_retries(&mut self, next: Option<&str>) -> Result<Bytes, ListWatchError> {
        for _try in 0..PAGE_RETRIES {
            match self.fetch_page(self.page_size, next).await.map_err(ListWatchError::from_failure) {
                Err(error @ (ListWatchError::Throttled(..) | ListWatchError::Resume(_))) if next.is_some() => {
                    let pause = self.on_failure(error);
                    sleep(pause).await;
                }
                result => return result,
            }
        }
        self.fetch_page(self.page_size, next).await.map_err(ListWatchError::from_failure)
    }

    /// After an outage, checks that the server's `resourceVersion` has not gone back, as it does when etcd is restored
    /// from a backup. That causes no error: a watch from the old version stays idle until the server reaches it again,
    /// and misses all changes until then.
    ///
    /// A 403 is no error, and leaves `must_confirm_version` set.
    pub(super) async fn confirm_version(&mut self) -> Result<(), ListWatchError> {
        if !self.must_confirm_version {
            return Ok(());
        }
        let body = match self.fetch_page(1, None).await {
            Err(failure) if failure.code == 403 => return Ok(()),
            result => result.map_err(ListWatchError::from_failure)?,
        };
        self.must_confirm_version = false;
        self.reject_older_version(read_page(&body)?.version())
    }

    /// Fetches one page. The timeout applies to each chunk of the body, not to the whole page.
    async fn fetch_page(&self, limit: u32, next: Option<&str>) -> Result<Bytes, ApiFailure> {
        let request = self.requests.page(limit, next).map_err(|error| transport_failure(&error))?;
        let mut body = self.open(request).await?.into_body();
        let mut page = BytesMut::new();
        while let Some(frame) = self.with_timeout(body.frame()).await? {
            if let Ok(data) = frame.map_err(|error| transport_failure(&error))?.into_data() {
                page.extend_from_slice(&data);
            }
            self.health.on_chunk(self.clock.mono());
        }
        Ok(page.freeze())
    }

    /// Sends `request` and waits for the response headers. Every result is counted in the request metrics, so a missing
    /// RBAC permission shows there as 403.
    pub(super) async fn open(&self, request: Request<Body>) -> Result<Response<Body>, ApiFailure> {
        let begun = self.clock.mono();
        let result = self.with_timeout(open(&self.client, request)).await.flatten();
        let code = result.as_ref().map_or_else(|failure| failure.code, |response| response.status().as_u16());
        self.metrics[0].on_attempt(code, self.clock.mono().saturating_duration_since(begun));
        self.health.on_response(code);
        result
    }

    /// Waits for one `part` of a response, for at most `ReflectorOptions::patience`.
    async fn with_timeout<R>(&self, part: impl Future<Output = R>) -> Result<R, ApiFailure> {
        let limit = self.options.patience;
        timeout(limit, part).await.map_err(|_elapsed| timeout_failure(limit))
    }

    pub(super) fn begin_list(&mut self) {
        self.metrics.iter().for_each(|metrics| _ = metrics.lists.inc());
        self.store.begin_list();
    }
}

/// Parses a page. A body that is not a list is assumed to come from a proxy while the API server is down, and is
/// retried.
fn read_page(body: &[u8]) -> Result<Page<'_>, ListWatchError> {
    let page: Page<'_> =
        serde_json::from_slice(body).map_err(|e| ListWatchError::Resume(format!("unreadable list: {e}")))?;
    // Without this check, any JSON object would parse as an empty list and clear the store.
    if page.version().is_empty() {
        return Err(ListWatchError::Resume("the list response has no resourceVersion".to_owned()));
    }
    Ok(page)
}
