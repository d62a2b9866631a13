//! Serves a watch request: streams a collection's change log from a given revision. Each watch event is one line of
//! JSON, called a frame here.
//!
//! Invariants
//! - A watch either sends every change that matches its selectors, in order, or it ends.
//! - In a frame, `type` comes before `object`, because clients that decode in one pass depend on it.
//! - After a bookmark with revision R, no event at or before R follows.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{self, Stream, StreamExt};
use tokio::time::{Instant, sleep_until};

use super::call::Call;
use super::faults::Visibility;
use super::render::{View, bookmark};
use super::resources::Resource;
use super::selector::Selector;
use super::shared::Shared;
use super::status::Refusal;
use super::store::{Change, Entry, Expired, Object, Store, revision_of};
use crate::latest::Follower;

/// The interval between bookmarks.
const BOOKMARK_EVERY: Duration = Duration::from_secs(60);
/// The last bookmark comes this long before the deadline.
const LAST_BOOKMARK_BEFORE: Duration = Duration::from_secs(2);
/// The timeout of a watch without `timeoutSeconds`.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(1800);
/// The upper bound on `timeoutSeconds`: practically unlimited, but small enough not to overflow an `Instant`.
const LONGEST_TIMEOUT: Duration = Duration::from_secs(100 * 365 * 86_400);
/// Frames are sent in chunks of up to about this many bytes.
const BATCH: usize = 64 * 1024;

/// What faults do to one watch.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct WatchFaults {
    pub(super) cut_after: Option<Duration>,
    pub(super) stalled: bool,
    pub(super) expired: bool,
    pub(super) lag: Option<Duration>,
    /// The value of `Faults::cuts` when the watch was requested.
    pub(super) cuts: u64,
}

pub(super) struct Watch {
    shared: Arc<Shared>,
    call: Arc<Call>,
    selector: Selector,
    /// The existing objects that are still to be sent as initial `ADDED` events.
    initial: VecDeque<Arc<Object>>,
    /// Whether the bookmark that marks the end of the initial events is still to be sent.
    initial_end: bool,
    /// Everything at or before this revision has been sent or filtered out.
    position: u64,
    write_signal: Follower<()>,
    /// When the stream ends.
    deadline: Instant,
    next_bookmark: Instant,
    last_bookmark_sent: bool,
    /// True until the first object is sent. In a watch of Tables, only that one has the column definitions.
    needs_columns: bool,
    /// The value of `Faults::cuts` when the watch was requested. The watch ends when it changes.
    cuts: u64,
    stalled: bool,
    lag: Option<Duration>,
    /// With `lag`: the revisions that are not delivered yet, each with the time at which it becomes visible.
    delayed_revisions: VecDeque<(Instant, u64)>,
}

impl Watch {
    /// Opens a watch.
    ///
    /// # Errors
    /// 400 for an invalid selector, and 500 for a `resourceVersion` that is not a number. As with kube-apiserver, an
    /// expired resource version is reported as an `ERROR` event in the stream instead.
    pub(super) fn open(
        shared: Arc<Shared>,
        call: Call,
        faults: WatchFaults,
    ) -> Result<impl Stream<Item = Bytes> + Send + use<>, Refusal> {
        let options = &call.options;
        let selector = Selector::parse(call.resource, &options.label_selector, &options.field_selector)?;
        let from = revision_of(&options.resource_version).map_err(Refusal::internal)?;
        let send_initial_events = options.initial_events.unwrap_or_default();
        let replay = send_initial_events || from == 0 && options.initial_events.is_none();
        // Without initial events or a resource version, the watch starts at the current revision.
        let from = if from == 0 && !replay { shared.read(Store::revision) } else { from };
        let now = shared.clock.mono();
        let requested = options.timeout_s.filter(|timeout_s| *timeout_s > 0).map(Duration::from_secs);
        let timeout = requested.map_or(DEFAULT_TIMEOUT, |requested| requested.min(LONGEST_TIMEOUT));
        let deadline = now + faults.cut_after.map_or(timeout, |cut| cut.min(timeout));
        let write_signal = shared.subscribe(call.resource);
        let initial_end = send_initial_events && options.bookmarks;
        let mut watch = Self {
            shared,
            call: Arc::new(call),
            selector,
            initial: VecDeque::new(),
            initial_end,
            position: from,
            write_signal,
            deadline,
            next_bookmark: now + BOOKMARK_EVERY,
            last_bookmark_sent: false,
            needs_columns: true,
            cuts: faults.cuts,
            stalled: faults.stalled,
            lag: faults.lag,
            delayed_revisions: VecDeque::new(),
        };
        let begun = if replay { watch.load_initial() } else { watch.check_reachable(from) };
        let refusal = begun.err().or_else(|| faults.expired.then(|| Refusal::expired(from, from + 1)));
        let error = refusal.map(|refusal| frame("ERROR", refusal.to_value().to_string().as_bytes()));
        // The stream ends after an `ERROR` event.
        let watch = error.is_none().then_some(watch);
        let frames = stream::unfold(watch, |watch| async move {
            let mut watch = watch?;
            watch.next_frames().await.map(|frames| (frames, Some(watch)))
        });
        Ok(stream::iter(error).chain(frames))
    }

    fn resource(&self) -> &'static Resource {
        self.call.resource
    }

    fn ceiling(&self) -> u64 {
        self.shared.faults.visible(self.resource(), self.shared.clock.mono()).ceiling
    }

    /// Queues the matching objects as initial events, as of the newest revision that faults let the watch see.
    fn load_initial(&mut self) -> Result<(), Refusal> {
        let ceiling = self.ceiling();
        let (revision, initial) = self.shared.read(|store| {
            let revision = store.revision().min(ceiling);
            let collection = store.collection(self.call.resource).ok_or_else(Refusal::no_such_path)?;
            let objects = collection
                .range_at(revision, &self.call.namespace, None)
                .map_err(|expired| Refusal::expired(revision, expired.trimmed))?;
            Ok((revision, objects.filter(|object| self.selector.matches(object)).collect()))
        })?;
        (self.position, self.initial) = (revision, initial);
        Ok(())
    }

    fn check_reachable(&self, from: u64) -> Result<(), Refusal> {
        self.shared.read(|store| {
            let collection = store.collection(self.call.resource).ok_or_else(Refusal::no_such_path)?;
            let reachable = collection.log().since(from).map(|_| ());
            reachable.map_err(|expired| Refusal::expired(from, expired.trimmed + 1))
        })
    }

    /// The next batch of frames; `None` ends the stream.
    async fn next_frames(&mut self) -> Option<Bytes> {
        loop {
            let now = self.shared.clock.mono();
            if now >= self.deadline || self.shared.faults.cuts() != self.cuts {
                return None;
            }
            self.write_signal.mark_seen();
            let visible = self.apply_lag(self.shared.faults.visible(self.resource(), now), now);
            if !self.stalled {
                // If the log has been trimmed past a slow watcher's position, the stream ends. The client gets 410 when
                // it reconnects.
                let frames = self.gather(visible.ceiling, now).ok()?;
                if !frames.is_empty() {
                    return Some(frames);
                }
            }
            let mut until = self.deadline.min(visible.until.unwrap_or(self.deadline));
            if self.has_bookmarks() && !self.stalled {
                until = until.min(self.bookmark_due());
            }
            tokio::select! {
                biased;
                () = self.write_signal.changed() => {}
                () = sleep_until(until) => {}
            }
        }
    }

    /// Lowers the ceiling of a lagging watch, so that each revision becomes visible `lag` after the watch first noticed
    /// it.
    fn apply_lag(&mut self, visible: Visibility, now: Instant) -> Visibility {
        let Some(lag) = self.lag else { return visible };
        let (position, newest) = (self.position, self.shared.read(Store::revision));
        self.delayed_revisions.retain(|(_, revision)| *revision > position);
        if self.delayed_revisions.back().map_or(position, |(_, last)| *last) < newest {
            self.delayed_revisions.push_back((now + lag, newest));
        }
        let due = self.delayed_revisions.partition_point(|(at, _)| *at <= now);
        let last_due = due.checked_sub(1).and_then(|last| self.delayed_revisions.get(last));
        let shown = last_due.map_or(position, |(_, revision)| *revision);
        let next = self.delayed_revisions.get(due).map(|(at, _)| *at);
        Visibility { ceiling: visible.ceiling.min(shown), until: visible.until.into_iter().chain(next).min() }
    }

    /// Returns the frames that can be sent now, up to about [`BATCH`] bytes.
    fn gather(&mut self, ceiling: u64, now: Instant) -> Result<Bytes, Expired> {
        let mut out = Vec::new();
        let call = self.call.clone();
        let mut view = View::of(&call, self.shared.clock.wall());
        while out.len() < BATCH
            && let Some(object) = self.initial.pop_front()
        {
            view.columns = std::mem::take(&mut self.needs_columns);
            push_frame(&mut out, "ADDED", &view.one(&object));
        }
        if !self.initial.is_empty() {
            return Ok(out.into());
        }
        if std::mem::take(&mut self.initial_end) {
            push_bookmark(&mut out, &view, self.position, true);
        }
        self.gather_changes(ceiling, view, &mut out)?;
        if self.has_bookmarks() && now >= self.bookmark_due() && out.len() < BATCH {
            // As with kube-apiserver, a watch from a future resource version gets no bookmarks until the store reaches
            // it.
            if self.position <= self.shared.read(|store| store.revision()) {
                push_bookmark(&mut out, &view, self.position, false);
            }
            self.last_bookmark_sent |= now + LAST_BOOKMARK_BEFORE >= self.deadline;
            self.next_bookmark = now + BOOKMARK_EVERY;
        }
        Ok(out.into())
    }

    /// Appends frames for the changes after `position`, up to the revision `ceiling`.
    fn gather_changes(&mut self, ceiling: u64, mut view: View<'_>, out: &mut Vec<u8>) -> Result<(), Expired> {
        let (shared, call, selector) = (&self.shared, &self.call, &self.selector);
        let (position, needs_columns) = (&mut self.position, &mut self.needs_columns);
        shared.read(|store| {
            let Some(collection) = store.collection(call.resource) else { return Ok(()) };
            for entry in collection.log().since(*position)? {
                if entry.revision > ceiling || out.len() >= BATCH {
                    return Ok(());
                }
                *position = entry.revision;
                if in_namespace(&entry.object, &call.namespace)
                    && let Some((event, object)) = event_for_selector(entry, selector, collection.resource)
                {
                    view.columns = std::mem::take(needs_columns);
                    push_frame(out, event, &view.one(&object));
                }
            }
            *position = (*position).max(store.revision().min(ceiling));
            Ok(())
        })
    }

    fn bookmark_due(&self) -> Instant {
        let last = self.deadline.checked_sub(LAST_BOOKMARK_BEFORE).unwrap_or(self.deadline);
        if self.last_bookmark_sent { self.next_bookmark } else { self.next_bookmark.min(last) }
    }

    /// kube-apiserver sends periodic bookmarks from its watch cache, and Events have no watch cache.
    fn has_bookmarks(&self) -> bool {
        self.call.options.bookmarks && self.call.resource.plural != "events"
    }
}

fn in_namespace(object: &Object, namespace: &str) -> bool {
    namespace.is_empty() || object.namespace() == namespace
}

/// Returns the event type and object that a watch with `selector` gets for a change, if any. An object that stops
/// matching is sent as `DELETED`, in its last matching version but with the revision of the change.
fn event_for_selector(entry: &Entry, selector: &Selector, resource: &Resource) -> Option<(&'static str, Arc<Object>)> {
    let before = entry.previous.as_ref().filter(|previous| selector.matches(previous));
    let after = entry.change != Change::Deleted && selector.matches(&entry.object);
    match (before, after) {
        (None, true) => Some(("ADDED", entry.object.clone())),
        (Some(_), true) => Some(("MODIFIED", entry.object.clone())),
        (Some(_), false) if entry.change == Change::Deleted => Some(("DELETED", entry.object.clone())),
        (Some(previous), false) => Some(("DELETED", Arc::new(previous.restamped(resource, entry.revision)))),
        (None, false) => None,
    }
}

fn frame(event: &str, object: &[u8]) -> Bytes {
    let mut out = Vec::new();
    push_frame(&mut out, event, object);
    out.into()
}

fn push_frame(out: &mut Vec<u8>, event: &str, object: &[u8]) {
    out.reserve(object.len() + 32);
    out.extend_from_slice(b"{\"type\":\"");
    out.extend_from_slice(event.as_bytes());
    out.extend_from_slice(b"\",\"object\":");
    out.extend_from_slice(object);
    out.extend_from_slice(b"}\n");
}

fn push_bookmark(out: &mut Vec<u8>, view: &View<'_>, revision: u64, initial_end: bool) {
    push_frame(out, "BOOKMARK", bookmark(view.resource, view.form, revision, initial_end).as_bytes());
}
