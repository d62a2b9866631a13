//! Tests of the reflector with a resource that the API server does not serve (404), such as a CRD that is not installed
//! or was removed.

use super::*;

/// Sends a bookmark, and closes the watch two seconds later.
async fn close_watch(stream: Stream) {
    stream.bookmark("11");
    settle().await;
    advance(Duration::from_secs(2)).await;
    drop(stream);
}

#[tokio::test(start_paused = true)]
async fn an_unserved_resource_is_absent_until_it_appears() {
    let server = Server::default();
    server.respond_once(|_| reply(404, fixed_body(&["404 page not found\n"])));
    server.respond_once(|_| reply(404, fixed_body(&["404 page not found\n"])));
    let rig = Rig::streamed(&server);
    settle().await;
    assert_eq!(rig.health.report().phase, Phase::Absent);
    assert!(rig.changes().await.is_empty() && !rig.store.has_synced());
    advance(Duration::from_secs(29)).await;
    assert_eq!(rig.uris().await.len(), 1);
    advance(Duration::from_secs(2)).await;
    assert_eq!(rig.uris().await.len(), 2);
    let stream = watch(&server);
    stream.frame("ADDED", &thing("a", "1"));
    stream.end_of_list("5");
    advance(Duration::from_secs(31)).await;
    assert_eq!(rig.changes().await, ["list a/ua@1", "synced"]);
    assert_eq!(rig.health.report().phase, Phase::Watching);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn an_absent_resource_stays_absent_during_an_outage() {
    let server = Server::default();
    server.respond_once(|_| reply(404, fixed_body(&["404 page not found\n"])));
    server.respond_once(|_| connection_reset());
    let rig = Rig::streamed(&server);
    settle().await;
    advance(Duration::from_secs(31)).await;
    settle().await;
    let report = rig.health.report();
    assert_eq!((report.phase, report.absent), (Phase::Pausing, true));
    let stream = watch(&server);
    advance(PAUSE).await;
    settle().await;
    stream.frame("ADDED", &thing("a", "1"));
    settle().await;
    assert!(!rig.health.report().absent, "it has appeared and is being listed");
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_removed_resource_empties_the_store_and_resets_synced() {
    let server = Server::default();
    list(&server, "10", &[thing("a", "1")]);
    let stream = watch(&server);
    // Including the backoff between them, these 404 responses span more than ten seconds.
    (0..6).for_each(|_| server.respond_once(|_| rejection(404, "", 0)));
    let rig = Rig::paged(&server);
    rig.changes().await;
    close_watch(stream).await;
    for _ in 0..5 {
        settle().await;
        advance(Duration::from_secs(10)).await;
    }
    assert_eq!(rig.changes().await, ["delete a/ua@1"]);
    assert!(!rig.store.has_synced() && rig.store.is_empty());
    assert_eq!(rig.store.version(), None, "the old resourceVersion is meaningless");
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn one_invalid_response_to_a_relist_removes_no_objects() {
    for code in [404, 200] {
        let server = Server::default();
        list(&server, "10", &[thing("a", "1")]);
        let stream = watch(&server);
        // The 410 forces a relist, whose first response is not a list.
        server.respond_once(|_| rejection(410, "Expired", 0));
        server.respond_once(move |_| reply(code, fixed_body(&[r#"{"kind":"Status"}"#])));
        list(&server, "12", &[thing("a", "1")]);
        let _next = watch(&server);
        let rig = Rig::paged(&server);
        rig.changes().await;
        close_watch(stream).await;
        for _ in 0..3 {
            settle().await;
            advance(PAUSE).await;
        }
        assert_eq!(rig.changes().await, ["relisted"]);
        assert!(rig.store.has_synced() && rig.store.len() == 1);
        rig.finish().await;
    }
}

#[tokio::test(start_paused = true)]
async fn one_404_for_a_synced_resource_removes_no_objects() {
    let server = Server::default();
    list(&server, "10", &[thing("a", "1")]);
    let stream = watch(&server);
    server.respond_once(|_| rejection(404, "", 0));
    let next = watch(&server);
    let rig = Rig::paged(&server);
    rig.changes().await;
    close_watch(stream).await;
    settle().await;
    advance(PAUSE).await;
    next.bookmark("12");
    assert!(rig.changes().await.is_empty() && rig.store.has_synced() && rig.store.len() == 1);
    rig.finish().await;
}
