//! Full lists, page by page.

use bytes::{Bytes, BytesMut};
use http::{Request, Response};
use http_body_util::BodyExt;
use kube::client::Body;
use tokio::time::{sleep, timeout};

use super::run::Trouble;
use super::{Cached, Phase, Reflector, Sink};
use crate::api::Page;
use crate::cluster::exchange::open;
use crate::cluster::failure::{no_answer, too_late};
use crate::model::ApiFailure;

/// How often a page in the middle of a list is asked for again.
const MORE_TRIES: u32 = 10;

/// How much larger pages become when the server has forgotten a list before its last page, until one comes to its end. client-go asks for
/// everything at once then; but a page stands in memory as text, and all objects of a large cluster would take more than the process may have.
const WIDER: u32 = 10;

impl<T: Cached, S: Sink<T>> Reflector<T, S> {
    /// Takes in a full list, one page after the other; each page is decoded into pruned objects and forgotten.
    pub(super) async fn list_by_pages(&mut self) -> Result<(), Trouble> {
        self.begin_list();
        let mut next: Option<String> = None;
        loop {
            let answer = self.ask_page_again(next.as_deref()).await;
            if next.is_some() && matches!(answer, Err(Trouble::Expired(_))) {
                self.page_size = self.page_size.saturating_mul(WIDER);
            }
            let body = answer?;
            let page = read_page(&body)?;
            for item in page.items() {
                // A large page must not keep the other tasks of this thread from running.
                tokio::task::coop::consume_budget().await;
                self.take_in(item);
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

    /// A page. One in the middle is asked for again where the server was too busy for it, lest a long list begin anew for each refusal.
    async fn ask_page_again(&mut self, next: Option<&str>) -> Result<Bytes, Trouble> {
        for _try in 0..MORE_TRIES {
            match self.ask_page(self.page_size, next).await.map_err(Trouble::of) {
                Err(trouble @ (Trouble::Throttled(..) | Trouble::Again(_))) if next.is_some() => {
                    let pause = self.on_trouble(trouble);
                    sleep(pause).await;
                }
                answer => return answer,
            }
        }
        self.ask_page(self.page_size, next).await.map_err(Trouble::of)
    }

    /// Makes sure, after the server was out of reach, that its versions did not go back. After a restore from a backup they did, and
    /// no error tells: a watch from our version is silent until changes have reached it again, and what these were stays unseen.
    pub(super) async fn confirm_version(&mut self) -> Result<(), Trouble> {
        if !self.was_cut_off {
            return Ok(());
        }
        let body = match self.ask_page(1, None).await {
            // Whoever may watch need not have the right to list where lists come as streams.
            Err(failure) if failure.code == 403 => return Ok(()),
            answer => answer.map_err(Trouble::of)?,
        };
        self.was_cut_off = false;
        self.refuse_to_go_back(read_page(&body)?.version())
    }

    /// A page, waited for as long as more of it comes.
    async fn ask_page(&self, limit: u32, next: Option<&str>) -> Result<Bytes, ApiFailure> {
        let request = self.requests.page(limit, next).map_err(|error| no_answer(&error))?;
        let mut body = self.open(request).await?.into_body();
        let mut page = BytesMut::new();
        while let Some(frame) = self.in_time(body.frame()).await? {
            if let Ok(data) = frame.map_err(|error| no_answer(&error))?.into_data() {
                page.extend_from_slice(&data);
            }
            self.health.on_part(self.clock.mono());
        }
        Ok(page.freeze())
    }

    /// Sends `request` and waits for the head of its answer. Counted like any request, whatever comes: a missing right shows there.
    pub(super) async fn open(&self, request: Request<Body>) -> Result<Response<Body>, ApiFailure> {
        let begun = self.clock.mono();
        let answer = self.in_time(open(&self.client, request)).await.flatten();
        let code = answer.as_ref().map_or_else(|failure| failure.code, |response| response.status().as_u16());
        self.metrics[0].on_attempt(code, self.clock.mono().saturating_duration_since(begun));
        self.health.on_response(code);
        answer
    }

    /// Waits for `part` of an answer as long as patience lasts.
    async fn in_time<R>(&self, part: impl Future<Output = R>) -> Result<R, ApiFailure> {
        let patience = self.options.patience;
        timeout(patience, part).await.map_err(|_late| too_late(patience))
    }

    pub(super) fn begin_list(&mut self) {
        self.metrics.iter().for_each(|it| _ = it.lists.inc());
        self.store.begin_list();
    }
}

/// What is no list comes from a proxy while the server is away.
fn read_page(body: &[u8]) -> Result<Page<'_>, Trouble> {
    let page: Page<'_> = serde_json::from_slice(body).map_err(|e| Trouble::Again(format!("unreadable list: {e}")))?;
    // Else any object would be an empty list, and take out everything.
    if page.version().is_empty() {
        return Err(Trouble::Again("the list response has no resourceVersion".to_owned()));
    }
    Ok(page)
}
