//! Watches: what happens after a list, and lists that are streamed as watches.

use std::cmp::Ordering;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::{Instant, timeout_at};

use super::lines::Lines;
use super::run::{Trouble, rejects_streaming};
use super::wire::{Frame, applied_object, identity};
use super::{Cached, Phase, Reflector, Sink};
use crate::cluster::failure::failure_from_frame;
use crate::model::{ApiFailure, compare_versions};

/// A watch that ends sooner than this without news has failed: reopened at once it would be reopened for ever. One that showed a new
/// change did what it should; servers end the watch of whoever reads slower than they write, and a pause would let him fall back more.
const TOO_SHORT: Duration = Duration::from_secs(1);
/// Servers send a bookmark about once a minute and one before they end a watch, if their version has moved. A watch that shows nothing at all for longer
/// may wait for a version that lies in the server's future (its data were restored from a backup), which no error tells; or something in
/// between holds it back. So a watch that falls silent is given up, though its connection looks open.
const TOO_SILENT: Duration = Duration::from_secs(90);

/// After so many streamed lists in a row that were not answered, or broke off before their end, one is asked for by pages, whatever the
/// server says: some gateways refuse streams or limit the length of an answer.
pub(super) const MOST_UNENDED: u32 = 3;

/// After so many watches that did not come about, though the server tells its version, everything is listed: a gateway may let no watch
/// through, and then only lists tell what happens.
const MOST_UNOPENED: u32 = 3;

/// An open watch.
#[derive(Debug)]
pub(super) struct Watch {
    lines: Lines,
    /// When it was opened.
    opened: Instant,
    /// When the server was asked to have ended it, plus patience.
    dead_at: Instant,
    frames: u64,
    /// Whether it showed a change that had not been seen, not only what there was and bookmarks.
    fruitful: bool,
}

/// What a frame of a streamed list or watch was.
#[derive(PartialEq, Eq)]
enum Seen {
    /// A change that had not been seen.
    News,
    /// What there was already, or a bookmark.
    NoNews,
    /// The objects of a streamed list are complete, as of this version.
    EndOfList(String),
}

impl<T: Cached, S: Sink<T>> Reflector<T, S> {
    /// Takes in a full list as the beginning of a watch; returns the watch, which goes on.
    pub(super) async fn list_by_stream(&mut self) -> Result<Watch, Trouble> {
        let timeout = self.draw_timeout();
        let request = self.requests.streamed_list(timeout).map_err(|e| Trouble::Anew(e.to_string()))?;
        let mut watch = match self.open_watch(request, timeout).await {
            Ok(watch) => watch,
            Err(failure) => {
                // Any other refusal says what it is about.
                self.unended += u32::from(matches!(failure.code, 0 | 300..=399 | 408 | 500..));
                return Err(Trouble::of_streamed_list(failure));
            }
        };
        self.begin_list();
        let listed = self.take_in_stream(&mut watch).await;
        self.unended = if listed.is_ok() { 0 } else { self.unended + 1 };
        listed.map(|()| watch)
    }

    async fn take_in_stream(&mut self, watch: &mut Watch) -> Result<(), Trouble> {
        loop {
            // What has come already must not keep the other tasks of this thread from running.
            tokio::task::coop::consume_budget().await;
            // A server that does not know streamed lists may ignore the wish and never send the end; that shows as silence.
            let until = watch.dead_at.min(self.clock.mono() + self.options.patience);
            let line = match timeout_at(until, watch.lines.next()).await {
                Err(_silent) => {
                    return Err(Trouble::NoStreaming("timed out waiting for the end of the streaming list".into()));
                }
                Ok(line) => line.map_err(|e| Trouble::Again(e.to_string()))?,
            };
            let line = line.ok_or_else(|| Trouble::Again("the stream ended before the end of the list".into()))?;
            watch.frames += 1;
            self.health.on_progress(Phase::Listing, self.clock.mono());
            if let Seen::EndOfList(version) = self.on_line(&line, true)? {
                self.end_list(version);
                return Ok(());
            }
        }
    }

    /// Watches from `version` on.
    pub(super) async fn watch_from(&mut self, version: &str) -> Result<Watch, Trouble> {
        let timeout = self.draw_timeout();
        let request = self.requests.watch(version, timeout).map_err(|e| Trouble::Anew(e.to_string()))?;
        match self.open_watch(request, timeout).await.map_err(Trouble::of) {
            Err(Trouble::Again(why)) => Err(self.on_unopened(why)),
            watch => watch,
        }
    }

    /// No watch came about; whoever waits for one for ever would see nothing.
    fn on_unopened(&mut self, why: String) -> Trouble {
        self.unopened += 1;
        if self.unopened >= MOST_UNOPENED {
            (self.unopened, self.version) = (0, None);
        }
        Trouble::Again(why)
    }

    /// Takes in what a watch shows, until it ends as it should.
    pub(super) async fn follow(&mut self, mut watch: Watch) -> Result<(), Trouble> {
        self.health.on_progress(Phase::Watching, self.clock.mono());
        loop {
            // As above: a burst of changes.
            tokio::task::coop::consume_budget().await;
            let line = match timeout_at(self.silent_until(&watch), watch.lines.next()).await {
                Err(_dead) => {
                    self.on_silence(&watch);
                    return Ok(());
                }
                Ok(Err(error)) if watch.frames == 0 => return Err(self.on_unopened(error.to_string())),
                Ok(line) => line.map_err(|e| Trouble::Again(e.to_string()))?,
            };
            let Some(line) = line else { return self.on_end(&watch) };
            watch.frames += 1;
            (self.silent, self.unopened) = (0, 0);
            self.health.on_progress(Phase::Watching, self.clock.mono());
            watch.fruitful |= self.on_line(&line, false)? == Seen::News;
        }
    }

    async fn open_watch(
        &mut self,
        request: http::Request<kube::client::Body>,
        timeout: Duration,
    ) -> Result<Watch, ApiFailure> {
        let opened = self.clock.mono();
        let response = self.open(request).await?;
        let dead_at = opened + timeout + self.options.patience;
        Ok(Watch { lines: Lines::new(response.into_body()), opened, dead_at, frames: 0, fruitful: false })
    }

    /// Versions of one server only grow; smaller ones are those of another, or of data restored from a backup.
    pub(super) fn refuse_to_go_back(&self, version: &str) -> Result<(), Trouble> {
        match self.version.as_deref().and_then(|seen| compare_versions(version, seen)) {
            Some(Ordering::Less) => Err(Trouble::Anew(format!("the server went back to resourceVersion {version}"))),
            _ => Ok(()),
        }
    }

    /// When the next frame must have come.
    fn silent_until(&self, watch: &Watch) -> Instant {
        if self.variant.lacks_bookmarks { watch.dead_at } else { watch.dead_at.min(self.clock.mono() + TOO_SILENT) }
    }

    fn draw_timeout(&mut self) -> Duration {
        let (shortest, longest) = self.options.watch_timeout;
        self.pauses.draw(shortest, longest)
    }

    /// Silence by itself is no trouble: of a quiet kind there may be nothing to show for ten minutes, not even a bookmark where etcd reports
    /// its progress no oftener. So the version is asked for first, and a list made only if the next watch shows nothing as well.
    fn on_silence(&mut self, watch: &Watch) {
        tracing::debug!(resource = %self.options.resource, "the watch is idle; reconnecting");
        self.was_cut_off = true;
        self.silent += u32::from(watch.frames == 0);
        if self.silent > 1 {
            self.version = None;
        }
    }

    fn on_end(&mut self, watch: &Watch) -> Result<(), Trouble> {
        let lasted = self.clock.mono().saturating_duration_since(watch.opened);
        if lasted < TOO_SHORT && !watch.fruitful {
            return Err(self.on_unopened("the watch closed immediately".into()));
        }
        Ok(())
    }

    /// One frame. While a list is streamed its objects move no version.
    fn on_line(&mut self, line: &Bytes, listing: bool) -> Result<Seen, Trouble> {
        if let Some(object) = applied_object(line).and_then(|text| (self.decode)(text).ok()) {
            let version = self.take_decoded(object);
            return self.on_version(Some(version).filter(|_| !listing), Seen::News);
        }
        let frame: Frame<'_> = serde_json::from_slice(line).map_err(|e| {
            let why = format!("invalid watch event: {e}");
            // What is no list comes from a proxy while the server is away.
            if listing { Trouble::Again(why) } else { Trouble::Anew(why) }
        })?;
        let version = match &*frame.kind {
            "ADDED" | "MODIFIED" => self.take_in(frame.object),
            "DELETED" => self.take_out(frame.object),
            "BOOKMARK" => {
                let bookmark = identity(frame.object);
                if let Some(end) = bookmark.as_ref().filter(|b| listing && b.ends_initial) {
                    return Ok(Seen::EndOfList(end.version.clone()));
                }
                bookmark.map(|b| b.version)
            }
            "ERROR" => return Err(on_error(frame.object.get(), listing)),
            other => return Err(Trouble::Anew(format!("unknown watch event type: {other}"))),
        };
        let seen = if frame.kind == "BOOKMARK" { Seen::NoNews } else { Seen::News };
        self.on_version(version.filter(|_| !listing), seen)
    }

    /// Moves on to the `version` of a frame, which is `seen` unless the watch was there already.
    fn on_version(&mut self, version: Option<String>, seen: Seen) -> Result<Seen, Trouble> {
        let Some(version) = version.filter(|version| !version.is_empty()) else { return Ok(Seen::NoNews) };
        self.refuse_to_go_back(&version)?;
        let is_known = self.version.as_ref() == Some(&version);
        self.advance(version);
        Ok(if is_known { Seen::NoNews } else { seen })
    }
}

/// After an ERROR the stream says nothing more. Mostly the version is too old (410), or the server's cache lags behind it (504);
/// whatever else it is, only a list is sure to help.
fn on_error(status: &str, listing: bool) -> Trouble {
    let failure = failure_from_frame(status);
    if listing && rejects_streaming(&failure) {
        return Trouble::NoStreaming(failure.message.into());
    }
    let message = failure.message.into();
    match failure.code {
        410 => Trouble::Expired(message),
        504 => Trouble::Again(message),
        _ => Trouble::Anew(message),
    }
}
