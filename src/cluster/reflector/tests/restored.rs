//! Tests of the reflector after etcd was restored from a backup. The server's `resourceVersion` goes back, and no error
//! reports that.

use super::*;

#[tokio::test(start_paused = true)]
async fn an_idle_watch_on_a_restored_server_causes_a_relist_within_two_minutes() {
    let server = Server::default();
    let stream = watch(&server);
    // The server is behind the requested `resourceVersion`, so this watch stays idle.
    let _idle = watch(&server);
    list(&server, "50", &[]);
    let _listed = watch(&server);
    let rig = Rig::streamed(&server);
    stream.end_of_list("1000");
    settle().await;
    advance(Duration::from_secs(2)).await;
    drop(stream);
    for _ in 0..11 {
        settle().await;
        advance(Duration::from_secs(10)).await;
    }
    assert_eq!(rig.uris().await, [STREAM, &watch_from("1000"), VERSION_CHECK, STREAM]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn an_idle_watch_without_bookmarks_causes_a_version_check_and_no_relist() {
    let server = Server::default();
    let stream = watch(&server);
    let _idle = watch(&server);
    list(&server, "12", &[]);
    let _next = watch(&server);
    let rig = Rig::streamed(&server);
    stream.end_of_list("10");
    settle().await;
    advance(Duration::from_secs(2)).await;
    drop(stream);
    for _ in 0..10 {
        settle().await;
        advance(Duration::from_secs(10)).await;
    }
    assert_eq!(rig.uris().await, [STREAM, &watch_from("10"), VERSION_CHECK, &watch_from("10")]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn an_older_resource_version_in_a_watch_causes_a_relist() {
    let server = Server::default();
    list(&server, "10", &[thing("a", "9")]);
    let stream = watch(&server);
    list(&server, "4", &[thing("b", "3")]);
    let _second = watch(&server);
    let rig = Rig::paged(&server);
    settle().await;
    stream.bookmark("4");
    settle().await;
    advance(PAUSE).await;
    settle().await;
    assert_eq!(rig.changes().await, ["list a/ua@9", "synced", "add b/ub@3", "delete a/ua@9", "relisted"]);
    assert_eq!(rig.uris().await, [LIST, &watch_from("10"), LIST, &watch_from("4")]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_watch_from_a_version_in_the_servers_future_causes_a_relist() {
    let server = Server::default();
    list(&server, "1000", &[thing("a", "900")]);
    let _stream = watch(&server);
    // After the restore, the resource versions are lower.
    list(&server, "50", &[thing("a", "40")]);
    list(&server, "50", &[thing("a", "40")]);
    let _second = watch(&server);
    let rig = Rig::paged(&server);
    rig.changes().await;
    advance(Duration::from_secs(91)).await;
    for _ in 0..2 {
        settle().await;
        advance(PAUSE).await;
    }
    assert_eq!(rig.changes().await, ["update a/ua@40 from 900", "relisted"]);
    assert_eq!(rig.uris().await[2..], [VERSION_CHECK.to_owned(), LIST.to_owned(), watch_from("50")]);
    rig.finish().await;
}

/// Returns the requests around an outage that interrupts a watch at version 1000, after which the server is at
/// `version`.
async fn requests_after_an_outage(version: &str) -> Vec<String> {
    let server = Server::default();
    list(&server, "1000", &[]);
    let stream = watch(&server);
    server.respond_once(|_| connection_reset());
    server.respond_once(|_| rejection(429, "TooManyRequests", 1));
    list(&server, version, &[thing("a", "900")]);
    let _next = watch(&server);
    let rig = Rig::paged(&server);
    settle().await;
    stream.cut();
    for _ in 0..10 {
        settle().await;
        advance(PAUSE).await;
    }
    let uris = rig.uris().await;
    rig.finish().await;
    uris
}

/// Returns the requests after a watch is interrupted at version 10, and the next watch fails with `code`.
async fn requests_after_a_rejected_watch(code: u16) -> Vec<String> {
    let server = Server::default();
    let stream = watch(&server);
    list(&server, "10", &[]);
    server.respond_once(move |_| rejection(code, "", 0));
    list(&server, "10", &[]);
    let _next = watch(&server);
    let rig = Rig::streamed(&server);
    stream.end_of_list("10");
    settle().await;
    stream.cut();
    for _ in 0..5 {
        settle().await;
        advance(PAUSE).await;
    }
    let uris = rig.uris().await;
    rig.finish().await;
    uris
}

/// Interrupts a watch at version 10. The version check gets 403 and the next watch is accepted, as on a server that is
/// starting. `script` adds the responses after that. Returns the rig and that watch.
async fn watching_after_a_forbidden_version_check(script: impl FnOnce(&Server)) -> (Rig, Stream) {
    let server = Server::default();
    let first = watch(&server);
    server.respond_once(|_| rejection(403, "Forbidden", 0));
    let second = watch(&server);
    script(&server);
    let rig = Rig::streamed(&server);
    first.end_of_list("10");
    settle().await;
    first.cut();
    for _ in 0..5 {
        settle().await;
        advance(PAUSE).await;
    }
    (rig, second)
}

#[tokio::test(start_paused = true)]
async fn a_restore_is_detected_after_a_starting_server_has_forbidden_the_version_check() {
    let (rig, _watch) = watching_after_a_forbidden_version_check(|server| list(server, "4", &[])).await;
    assert_eq!(rig.uris().await, [STREAM, VERSION_CHECK, &watch_from("10"), VERSION_CHECK, STREAM]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn the_watch_goes_on_if_the_repeated_version_check_finds_no_restore() {
    let (rig, stream) = watching_after_a_forbidden_version_check(|server| list(server, "12", &[])).await;
    stream.frame("ADDED", &thing("a", "11"));
    assert_eq!(rig.changes().await, ["synced", "add a/ua@11"]);
    assert_eq!(rig.uris().await, [STREAM, VERSION_CHECK, &watch_from("10"), VERSION_CHECK]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_role_that_may_only_watch_gets_no_relist_and_no_third_version_check() {
    let forbid = |server: &Server| server.respond_once(|_| rejection(403, "Forbidden", 0));
    let (rig, stream) = watching_after_a_forbidden_version_check(forbid).await;
    stream.frame("ADDED", &thing("a", "11"));
    assert_eq!(rig.changes().await, ["synced", "add a/ua@11"]);
    assert!(!rig.health.is_forbidden());
    drop(stream);
    assert_eq!(rig.uris().await, [STREAM, VERSION_CHECK, &watch_from("10"), VERSION_CHECK, &watch_from("11")]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_504_from_a_lagging_watch_cache_resumes_without_a_relist() {
    let expected = [STREAM, VERSION_CHECK, &watch_from("10"), VERSION_CHECK, &watch_from("10")];
    assert_eq!(requests_after_a_rejected_watch(504).await, expected);
}

#[tokio::test(start_paused = true)]
async fn a_restore_during_an_outage_is_detected_by_the_version_check() {
    let expected = [LIST, &watch_from("1000"), VERSION_CHECK, VERSION_CHECK, VERSION_CHECK];
    assert_eq!(requests_after_an_outage("1000").await, [&expected[..], &[&watch_from("1000")]].concat());
    assert_eq!(requests_after_an_outage("990").await[..6], [&expected[..], &[LIST]].concat());
}
