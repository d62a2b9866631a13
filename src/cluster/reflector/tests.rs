//! Tests of the reflector against a scripted API server, in paused time.
//!
//! This file has the fixture, `Rig`, and the tests of ordinary lists, watches and their failures. A test scripts the
//! responses with `list` and `watch`, and then checks the requests and the changes that the sink received.

mod absence;
mod outages;
mod pages;
mod quiet;
mod reconnects;
mod requests;
mod restored;
mod sockets;

use std::sync::Mutex;

use bytes::Bytes;
use futures::channel::mpsc::UnboundedSender;
use tokio::time::advance;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower::BoxError;

use super::*;
use crate::cluster::testing::{
    Server, ServerBody, Thing, channel_body, connection_reset, fixed_body, no_response, rejection, reply, settle,
    thing_json,
};

/// A running reflector, its scripted server, and the changes that its sink has received.
struct Rig {
    server: Server,
    connection: Connection,
    store: Store<Thing>,
    health: ReflectorHealth,
    metrics: ReflectorMetrics,
    changes: Arc<Mutex<Vec<String>>>,
    stop: CancellationToken,
    tasks: TaskTracker,
}

impl Rig {
    /// Starts a reflector that uses only paginated lists. Script the first responses before calling this.
    fn paged(server: &Server) -> Self {
        Self::start(server, false)
    }

    /// Starts a reflector that tries streaming lists first.
    fn streamed(server: &Server) -> Self {
        Self::start(server, true)
    }

    fn start(server: &Server, streamed_lists: bool) -> Self {
        Self::of_variant(server, streamed_lists, Variant::default())
    }

    fn of_variant(server: &Server, streamed_lists: bool, variant: Variant<Thing>) -> Self {
        let changes = Arc::new(Mutex::new(Vec::new()));
        let sink = {
            let changes = changes.clone();
            move |change: Change<Thing>| changes.lock().unwrap().push(describe(&change))
        };
        let options = ReflectorOptions { streamed_lists, ..ReflectorOptions::new("/things", "things", 7) };
        let clock = Clock::system();
        let metrics = ReflectorMetrics::default();
        let reflector = Reflector::new(server.client(), clock, options, Thing::decode, sink, &metrics);
        let connection = Connection::default();
        let reflector = Reflector { variant, ..reflector.on_connection(connection.clone()) };
        let (store, health) = (reflector.store(), reflector.health());
        let (stop, tasks) = (CancellationToken::new(), TaskTracker::new());
        tasks.spawn(reflector.run(stop.clone()));
        Self { server: server.clone(), connection, store, health, metrics, changes, stop, tasks }
    }

    /// The changes that the sink has received since the last call, as [`describe`] formats them.
    async fn changes(&self) -> Vec<String> {
        settle().await;
        std::mem::take(&mut *self.changes.lock().unwrap())
    }

    async fn uris(&self) -> Vec<String> {
        settle().await;
        self.server.uris().iter().map(|uri| without_timeout(uri)).collect()
    }

    async fn finish(self) {
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }
}

/// Formats a change as `VERB NAME/UID@VERSION`. The verb `list` marks an object of the initial list.
fn describe(change: &Change<Thing>) -> String {
    let name = |t: &Thing| format!("{}/{}@{}", t.key.name, t.uid, t.version);
    match change {
        Change::Applied { old: None, new, initial: true } => format!("list {}", name(new)),
        Change::Applied { old: None, new, initial: false } => format!("add {}", name(new)),
        Change::Applied { old: Some(old), new, .. } => format!("update {} from {}", name(new), old.version),
        Change::Deleted { last } => format!("delete {}", name(last)),
        Change::Unreadable { key, .. } => format!("unreadable {}", key.name),
        Change::UnreadableGone { key } => format!("gone {}", key.name),
        Change::Synced => "synced".into(),
        Change::Relisted => "relisted".into(),
    }
}

fn without_timeout(uri: &str) -> String {
    let (path, query) = uri.split_once('?').unwrap();
    let kept: Vec<_> = query.split('&').filter(|part| !part.starts_with("timeoutSeconds")).collect();
    format!("{path}?{}", kept.join("&"))
}

fn page(version: &str, next: &str, items: &[String]) -> ServerBody {
    let items = items.join(",");
    fixed_body(&[&format!(r#"{{"metadata":{{"resourceVersion":"{version}","continue":"{next}"}},"items":[{items}]}}"#)])
}

/// The JSON of an object whose uid is `u` followed by its name.
fn thing(name: &str, version: &str) -> String {
    thing_json(name, &format!("u{name}"), version)
}

/// The server's side of an open watch.
struct Stream(UnboundedSender<Result<Bytes, BoxError>>);

impl Stream {
    fn frame(&self, kind: &str, object: &str) {
        self.raw(&format!("{{\"type\":\"{kind}\",\"object\":{object}}}\n"));
    }

    fn bookmark(&self, version: &str) {
        self.frame("BOOKMARK", &format!(r#"{{"metadata":{{"resourceVersion":"{version}"}}}}"#));
    }

    fn end_of_list(&self, version: &str) {
        let annotations = r#""annotations":{"k8s.io/initial-events-end":"true"}"#;
        self.frame("BOOKMARK", &format!(r#"{{"metadata":{{"resourceVersion":"{version}",{annotations}}}}}"#));
    }

    /// Sends the `ERROR` event for an expired `resourceVersion`.
    fn gone(&self) {
        self.frame("ERROR", r#"{"kind":"Status","code":410,"reason":"Expired","message":"too old resource version"}"#);
    }

    fn raw(&self, text: &str) {
        self.0.unbounded_send(Ok(Bytes::copy_from_slice(text.as_bytes()))).unwrap();
    }

    /// Resets the connection.
    fn cut(self) {
        self.0.unbounded_send(Err("connection reset".into())).unwrap();
    }
}

/// Scripts the response to a watch request, and returns the stream on which to send its events.
fn watch(server: &Server) -> Stream {
    let (send, body) = channel_body();
    server.respond_once(|_| reply(200, body));
    Stream(send)
}

/// Scripts the response to a list request, as a single page.
fn list(server: &Server, version: &str, items: &[String]) {
    let body = page(version, "", items);
    server.respond_once(|_| reply(200, body));
}

const LIST: &str = "GET /things?limit=500";
/// The request with which the reflector checks the server's `resourceVersion` after a failure.
const VERSION_CHECK: &str = "GET /things?limit=1";
const STREAM: &str =
    "GET /things?watch=true&allowWatchBookmarks=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan";

fn watch_from(version: &str) -> String {
    format!("GET /things?watch=true&allowWatchBookmarks=true&resourceVersion={version}")
}

/// Longer than the first backoff, including its jitter.
const PAUSE: Duration = Duration::from_secs(2);

#[tokio::test(start_paused = true)]
async fn a_list_of_several_pages_is_followed_by_a_watch() {
    let server = Server::default();
    server.respond_once(|_| reply(200, page("10", "more", &[thing("a", "1"), thing("b", "2")])));
    server.respond_once(|_| reply(200, page("10", "", &[thing("c", "3")])));
    let stream = watch(&server);
    let rig = Rig::paged(&server);
    assert_eq!(rig.changes().await, ["list a/ua@1", "list b/ub@2", "list c/uc@3", "synced"]);
    stream.frame("MODIFIED", &thing("a", "11"));
    stream.frame("ADDED", &thing("d", "12"));
    stream.frame("DELETED", &thing("b", "13"));
    assert_eq!(rig.changes().await, ["update a/ua@11 from 1", "add d/ud@12", "delete b/ub@13"]);
    assert_eq!(rig.uris().await, [LIST, "GET /things?limit=500&continue=more", &watch_from("10")]);
    assert_eq!(rig.health.report().phase, Phase::Watching);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_streaming_list_continues_as_the_watch_on_the_same_connection() {
    let server = Server::default();
    let stream = watch(&server);
    let rig = Rig::streamed(&server);
    stream.frame("ADDED", &thing("a", "1"));
    assert_eq!(rig.changes().await, ["list a/ua@1"]);
    assert!(!rig.store.has_synced());
    stream.end_of_list("10");
    stream.frame("MODIFIED", &thing("a", "11"));
    assert_eq!(rig.changes().await, ["synced", "update a/ua@11 from 1"]);
    assert_eq!(rig.uris().await, [STREAM]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_rejected_streaming_list_falls_back_to_pagination_permanently() {
    let server = Server::default();
    server.respond_once(|_| rejection(422, "Invalid", 0));
    list(&server, "10", &[thing("a", "1")]);
    let stream = watch(&server);
    let rig = Rig::streamed(&server);
    assert_eq!(rig.changes().await, ["list a/ua@1", "synced"]);
    list(&server, "20", &[thing("a", "1")]);
    stream.gone();
    settle().await;
    advance(PAUSE).await;
    assert_eq!(rig.uris().await, [STREAM, LIST, &watch_from("10"), LIST, &watch_from("20")]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn three_failed_streaming_lists_fall_back_to_pagination() {
    let server = Server::default();
    let streams = [watch(&server), watch(&server), watch(&server)];
    list(&server, "10", &[thing("a", "1")]);
    let _watch = watch(&server);
    let rig = Rig::streamed(&server);
    let error = r#"{"kind":"Status","code":500,"reason":"InternalError","message":"etcdserver: no leader"}"#;
    for stream in streams {
        settle().await;
        stream.frame("ERROR", error);
        settle().await;
        advance(Duration::from_secs(7)).await;
    }
    assert_eq!(rig.changes().await, ["list a/ua@1", "synced"]);
    assert_eq!(rig.uris().await, [STREAM, STREAM, STREAM, LIST, &watch_from("10")]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_429_retries_the_page_and_not_the_whole_list() {
    let server = Server::default();
    server.respond_once(|_| reply(200, page("10", "more", &[thing("a", "1")])));
    server.respond_once(|_| rejection(429, "TooManyRequests", 1));
    server.respond_once(|_| reply(200, page("10", "", &[thing("b", "2")])));
    let _stream = watch(&server);
    let rig = Rig::paged(&server);
    for _ in 0..3 {
        settle().await;
        advance(PAUSE).await;
    }
    let more = "GET /things?limit=500&continue=more";
    assert_eq!(rig.uris().await, [LIST, more, more, &watch_from("10")]);
    assert_eq!(rig.changes().await, ["list a/ua@1", "list b/ub@2", "synced"]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_streaming_list_without_a_final_bookmark_falls_back_to_pagination() {
    let server = Server::default();
    let stream = watch(&server);
    list(&server, "10", &[thing("a", "1")]);
    let rig = Rig::streamed(&server);
    stream.frame("ADDED", &thing("a", "1"));
    settle().await;
    advance(Duration::from_secs(31)).await;
    assert_eq!(rig.changes().await, ["list a/ua@1", "synced"]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_streaming_list_restarts_from_the_beginning() {
    let server = Server::default();
    let first = watch(&server);
    let second = watch(&server);
    let rig = Rig::streamed(&server);
    first.frame("ADDED", &thing("a", "1"));
    first.frame("ADDED", &thing("b", "2"));
    first.cut();
    settle().await;
    advance(PAUSE).await;
    second.frame("ADDED", &thing("b", "2"));
    second.end_of_list("10");
    assert_eq!(rig.changes().await, ["list a/ua@1", "list b/ub@2", "delete a/ua@1", "synced"]);
    assert_eq!(rig.uris().await, [STREAM, STREAM], "no version was taken from the first stream");
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_watch_that_ends_normally_resumes_at_once_from_the_last_event_or_bookmark() {
    let server = Server::default();
    list(&server, "10", &[]);
    let first = watch(&server);
    let second = watch(&server);
    let rig = Rig::paged(&server);
    settle().await;
    first.frame("ADDED", &thing("a", "11"));
    first.bookmark("30");
    settle().await;
    advance(Duration::from_secs(2)).await;
    drop(first);
    assert_eq!(rig.uris().await, [LIST, &watch_from("10"), &watch_from("30")]);
    second.frame("DELETED", &thing("a", "31"));
    assert_eq!(rig.changes().await, ["synced", "add a/ua@11", "delete a/ua@31"]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_cut_watch_resumes_after_a_pause_and_loses_nothing() {
    let server = Server::default();
    list(&server, "10", &[]);
    let first = watch(&server);
    list(&server, "12", &[]);
    let second = watch(&server);
    let rig = Rig::paged(&server);
    settle().await;
    first.frame("ADDED", &thing("a", "11"));
    // A truncated event must be ignored.
    first.raw("{\"type\":\"DELETED\",\"obj");
    first.cut();
    assert_eq!(rig.uris().await.len(), 2);
    assert_eq!(rig.health.report().phase, Phase::Pausing);
    advance(PAUSE).await;
    second.frame("ADDED", &thing("b", "12"));
    assert_eq!(rig.uris().await[2..], [VERSION_CHECK, &watch_from("11")]);
    assert_eq!(rig.changes().await, ["synced", "add a/ua@11", "add b/ub@12"]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_relist_reports_objects_that_were_deleted_or_recreated_during_the_gap() {
    let server = Server::default();
    list(&server, "10", &[thing("kept", "1"), thing("lost", "2"), thing("reborn", "3")]);
    let stream = watch(&server);
    list(&server, "90", &[thing("kept", "1"), thing_json("reborn", "other", "50"), thing("fresh", "60")]);
    let _second = watch(&server);
    let rig = Rig::paged(&server);
    rig.changes().await;
    stream.gone();
    settle().await;
    advance(PAUSE).await;
    let changes = rig.changes().await;
    let reborn = ["delete reborn/ureborn@3", "add reborn/other@50"];
    assert_eq!(changes, [&reborn[..], &["add fresh/ufresh@60", "delete lost/ulost@2", "relisted"]].concat());
    assert_eq!(rig.store.len(), 3);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_410_causes_a_relist_without_a_resource_version() {
    let server = Server::default();
    list(&server, "10", &[]);
    server.respond_once(|_| rejection(410, "Expired", 0));
    list(&server, "20", &[]);
    let _stream = watch(&server);
    let rig = Rig::paged(&server);
    settle().await;
    advance(PAUSE).await;
    assert_eq!(rig.uris().await, [LIST, &watch_from("10"), LIST, &watch_from("20")]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_throttled_watch_waits_as_asked_and_never_lists() {
    let server = Server::default();
    list(&server, "10", &[]);
    server.respond_once(|_| rejection(429, "TooManyRequests", 20));
    let _stream = watch(&server);
    let rig = Rig::paged(&server);
    settle().await;
    advance(Duration::from_secs(19)).await;
    assert_eq!(rig.uris().await.len(), 2);
    advance(Duration::from_secs(2)).await;
    assert_eq!(rig.uris().await[2..], [watch_from("10")]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn pauses_grow_also_when_each_list_succeeds_and_only_the_watch_fails() {
    let server = Server::default();
    for _ in 0..400 {
        list(&server, "10", &[]);
        let stream = watch(&server);
        stream.gone();
    }
    let rig = Rig::paged(&server);
    for _ in 0..300 {
        settle().await;
        advance(Duration::from_secs(1)).await;
    }
    let lists = rig.uris().await.iter().filter(|uri| *uri == LIST).count();
    assert!((5..=20).contains(&lists), "{lists} lists in five minutes");
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_list_is_retried_until_the_server_is_available() {
    let server = Server::default();
    server.respond_once(|_| connection_reset());
    server.respond_once(|_| rejection(503, "ServiceUnavailable", 0));
    list(&server, "10", &[thing("a", "1")]);
    let rig = Rig::paged(&server);
    assert!(rig.changes().await.is_empty());
    for _ in 0..10 {
        settle().await;
        advance(Duration::from_secs(1)).await;
    }
    assert_eq!(rig.changes().await, ["list a/ua@1", "synced"]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_watch_that_goes_idle_after_a_bookmark_is_resumed_long_before_its_timeout() {
    let server = Server::default();
    list(&server, "10", &[]);
    let stream = watch(&server);
    list(&server, "15", &[]);
    let _second = watch(&server);
    let rig = Rig::paged(&server);
    settle().await;
    stream.bookmark("15");
    settle().await;
    for _ in 0..12 {
        advance(Duration::from_secs(10)).await;
        settle().await;
    }
    assert_eq!(rig.uris().await, [LIST, &watch_from("10"), VERSION_CHECK, &watch_from("15")]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_short_watch_that_delivered_a_change_resumes_at_once() {
    let server = Server::default();
    list(&server, "10", &[]);
    let first = watch(&server);
    let _second = watch(&server);
    let rig = Rig::paged(&server);
    settle().await;
    first.frame("ADDED", &thing("a", "15"));
    drop(first);
    assert_eq!(rig.uris().await, [LIST, &watch_from("10"), &watch_from("15")]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_short_watch_without_a_new_change_resumes_only_after_a_pause() {
    for (shows_again, next) in [(false, "15"), (true, "10")] {
        let server = Server::default();
        list(&server, "10", &[thing("a", "10")]);
        let first = watch(&server);
        list(&server, "15", &[]);
        let _second = watch(&server);
        let rig = Rig::paged(&server);
        settle().await;
        if shows_again {
            first.frame("MODIFIED", &thing("a", "10"));
        } else {
            first.bookmark("15");
        }
        drop(first);
        assert_eq!(rig.uris().await, [LIST, &watch_from("10")]);
        advance(PAUSE).await;
        settle().await;
        assert_eq!(rig.uris().await, [LIST, &watch_from("10"), VERSION_CHECK, &watch_from(next)]);
        rig.finish().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_watch_that_the_server_does_not_end_in_time_is_given_up_and_resumed() {
    let server = Server::default();
    list(&server, "10", &[]);
    let stream = watch(&server);
    list(&server, "15", &[]);
    let _second = watch(&server);
    let rig = Rig::paged(&server);
    settle().await;
    for _minute in 0..12 {
        if stream.0.is_closed() {
            break;
        }
        stream.bookmark("15");
        settle().await;
        advance(Duration::from_secs(60)).await;
    }
    assert_eq!(rig.uris().await, [LIST, &watch_from("10"), VERSION_CHECK, &watch_from("15")]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn an_undecodable_object_is_skipped_and_the_watch_continues() {
    let server = Server::default();
    let bad = |name: &str, version: &str| thing(name, version).replacen('{', r#"{"bad":true,"#, 1);
    list(&server, "10", &[thing("a", "1"), bad("b", "2")]);
    let stream = watch(&server);
    let rig = Rig::paged(&server);
    let unreadable = || rig.metrics.for_resource("things").unreadable.get();
    assert_eq!(rig.changes().await, ["list a/ua@1", "unreadable b", "synced"]);
    assert_eq!(unreadable(), 1);
    stream.frame("MODIFIED", &bad("a", "11"));
    assert_eq!(rig.changes().await, ["delete a/ua@1", "unreadable a"]);
    assert_eq!(unreadable(), 2);
    stream.frame("DELETED", &bad("b", "12"));
    stream.frame("MODIFIED", &thing("a", "13"));
    assert_eq!(rig.changes().await, ["gone b", "add a/ua@13"]);
    assert_eq!(unreadable(), 0);
    assert_eq!(rig.uris().await.len(), 2);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn an_invalid_watch_event_causes_a_relist() {
    let server = Server::default();
    list(&server, "10", &[]);
    let stream = watch(&server);
    list(&server, "20", &[thing("a", "15")]);
    let rig = Rig::paged(&server);
    settle().await;
    stream.raw("<html>\n");
    settle().await;
    advance(PAUSE).await;
    assert_eq!(rig.changes().await, ["synced", "add a/ua@15", "relisted"]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn repeated_410_responses_do_not_cause_a_busy_loop() {
    let server = Server::default();
    list(&server, "10", &[]);
    server.respond_by_default(|_| rejection(410, "Expired", 0));
    let rig = Rig::paged(&server);
    for _ in 0..300 {
        settle().await;
        advance(Duration::from_secs(1)).await;
    }
    let requests = rig.uris().await.len();
    // The sum of six doublings from 0.8 s is 50 s; then one request each 30 to 60 s.
    assert!((6..=16).contains(&requests), "{requests} requests in 300 s");
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_page_without_a_response_does_not_hang_the_reflector() {
    let server = Server::default();
    server.respond_once(|_| no_response());
    list(&server, "10", &[]);
    let rig = Rig::paged(&server);
    settle().await;
    advance(Duration::from_secs(31)).await;
    settle().await;
    advance(PAUSE).await;
    assert_eq!(rig.changes().await, ["synced"]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn cancellation_stops_the_reflector_during_a_watch() {
    let server = Server::default();
    list(&server, "10", &[]);
    let _stream = watch(&server);
    let rig = Rig::paged(&server);
    settle().await;
    rig.finish().await;
}
