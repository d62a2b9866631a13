//! Tests of the reflector with slow paginated lists: expired continue tokens, and pages that arrive in chunks.

use super::*;

/// Scripts a list of two objects and the watch that follows it.
fn watch_after_list(server: &Server, version: &str) -> Stream {
    list(server, version, &[thing("a", "1"), thing("b", "2")]);
    watch(server)
}

#[tokio::test(start_paused = true)]
async fn an_expired_continue_token_raises_the_page_size_until_a_list_completes() {
    let server = Server::default();
    for _ in 0..2 {
        server.respond_once(|_| reply(200, page("10", "more", &[thing("a", "1")])));
        server.respond_once(|_| rejection(410, "Expired", 0));
    }
    let stream = watch_after_list(&server, "12");
    let _next = watch_after_list(&server, "13");
    let rig = Rig::paged(&server);
    for _ in 0..4 {
        settle().await;
        advance(PAUSE).await;
    }
    assert_eq!(rig.changes().await, ["list a/ua@1", "list b/ub@2", "synced"]);
    stream.gone();
    for _ in 0..4 {
        settle().await;
        advance(PAUSE).await;
    }
    assert_eq!(rig.changes().await, ["relisted"]);
    let expected = [
        LIST,
        "GET /things?limit=500&continue=more",
        "GET /things?limit=5000",
        "GET /things?limit=5000&continue=more",
        "GET /things?limit=50000",
        &watch_from("12"),
        LIST,
        &watch_from("13"),
    ];
    assert_eq!(rig.uris().await, expected);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_slow_page_does_not_time_out_while_chunks_keep_arriving() {
    let server = Server::default();
    let slow = watch(&server);
    let _stream = watch(&server);
    let rig = Rig::paged(&server);
    for part in [r#"{"metadata":{"resourceVersion":"10"},"#, r#""items":["#, "]}"] {
        slow.raw(part);
        settle().await;
        advance(Duration::from_secs(20)).await;
    }
    drop(slow);
    assert_eq!(rig.changes().await, ["synced"]);
    assert_eq!(rig.uris().await, [LIST, &watch_from("10")]);
    rig.finish().await;
}
