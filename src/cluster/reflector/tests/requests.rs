//! Tests that the reflector's lists and watches are counted in the request metrics.

use super::*;

#[tokio::test(start_paused = true)]
async fn lists_and_watches_are_counted_including_403_and_timeouts() {
    let server = Server::default();
    server.respond_once(|_| rejection(403, "Forbidden", 0));
    server.respond_once(|_| no_response());
    list(&server, "10", &[]);
    let _stream = watch(&server);
    let rig = Rig::paged(&server);
    for _ in 0..40 {
        settle().await;
        advance(Duration::from_secs(1)).await;
    }
    assert_eq!(rig.uris().await, [LIST, LIST, LIST, &watch_from("10")]);
    assert_eq!([403, 0, 200].map(|code| rig.metrics.for_resource("things").attempts(code)), [1, 1, 2]);
    rig.finish().await;
}
