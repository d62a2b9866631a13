//! Tests of the reflector during outages of the API server, and behind proxies that respond in its stead or block
//! watches.

use super::*;
use crate::cluster::testing::Reply;

/// What a request may get while the API server is down: a connection error, or one of several responses from a proxy.
const OUTAGE_RESPONSES: [fn() -> Reply; 5] = [
    connection_reset,
    || rejection(302, "", 0),
    || rejection(521, "", 0),
    || reply(200, fixed_body(&[r#"{"status":"maintenance"}"#])),
    || reply(200, fixed_body(&["{\"status\":\"maintenance\"}\n"])),
];

#[tokio::test(start_paused = true)]
async fn after_a_long_outage_an_expired_version_is_relisted_within_seconds() {
    for outage_response in OUTAGE_RESPONSES {
        let server = Server::default();
        list(&server, "10", &[thing("a", "1")]);
        let stream = watch(&server);
        let rig = Rig::paged(&server);
        rig.changes().await;
        server.respond_by_default(move |_| outage_response());
        stream.cut();
        settle().await;
        for _ in 0..90 {
            advance(Duration::from_secs(1)).await;
            settle().await;
        }
        let requests = rig.uris().await;
        assert!((90 / 10..90 / 3).contains(&requests.len()), "{} requests in 90 s", requests.len());
        assert!(requests[2..].iter().all(|uri| uri == VERSION_CHECK), "the version is kept: {requests:#?}");
        list(&server, "90", &[]);
        server.respond_once(|_| rejection(410, "Expired", 0));
        list(&server, "90", &[thing("a", "80")]);
        // The backoff is at most 10 s with jitter, followed by the first pause before a relist.
        for _ in 0..12 {
            advance(Duration::from_secs(1)).await;
            settle().await;
        }
        assert_eq!(rig.changes().await, ["update a/ua@80 from 1", "relisted"]);
        rig.finish().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_reflector_that_starts_during_an_outage_syncs_within_seconds_of_its_end() {
    for outage_response in OUTAGE_RESPONSES {
        let server = Server::default();
        server.respond_by_default(move |_| outage_response());
        let rig = Rig::streamed(&server);
        for _ in 0..90 {
            settle().await;
            advance(Duration::from_secs(1)).await;
        }
        let mut open = Vec::new();
        server.respond_by_default(move |request| {
            if !request.uri.contains("watch=true") {
                return reply(200, page("10", "", &[]));
            }
            let (send, body) = channel_body();
            let stream = Stream(send);
            stream.end_of_list("10");
            open.push(stream);
            reply(200, body)
        });
        for _ in 0..11 {
            settle().await;
            advance(Duration::from_secs(1)).await;
        }
        assert_eq!(rig.changes().await, ["synced"]);
        rig.finish().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_502_for_streaming_lists_only_falls_back_to_pagination() {
    let server = Server::default();
    server.respond_by_default(|request| match &*request.uri {
        uri if uri.contains("sendInitialEvents") => rejection(502, "", 0),
        uri if uri.contains("watch=true") => no_response(),
        _ => reply(200, page("10", "", &[thing("a", "1")])),
    });
    let rig = Rig::streamed(&server);
    // The three pauses take at most 11.2 s together.
    for _ in 0..15 {
        settle().await;
        advance(Duration::from_secs(1)).await;
    }
    assert_eq!(rig.changes().await, ["list a/ua@1", "synced"]);
    assert_eq!(rig.uris().await, [STREAM, STREAM, STREAM, LIST, &watch_from("10")]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn relists_find_changes_if_every_watch_fails() {
    let cut_at_once = || {
        let (send, body) = channel_body();
        send.unbounded_send(Err("reset".into())).unwrap();
        reply(200, body)
    };
    let watch_failures: [fn() -> Reply; 3] = [|| rejection(502, "", 0), || reply(200, fixed_body(&[])), cut_at_once];
    for fail_watch in watch_failures {
        let server = Server::default();
        let serve_version = |version: &'static str| {
            server.respond_by_default(move |request| match &*request.uri {
                uri if uri.contains("watch=true") => fail_watch(),
                _ => reply(200, page(version, "", &[thing("a", version)])),
            });
        };
        serve_version("10");
        let rig = Rig::streamed(&server);
        for _ in 0..15 {
            settle().await;
            advance(Duration::from_secs(1)).await;
        }
        assert_eq!(rig.changes().await, ["list a/ua@10", "synced"]);
        serve_version("20");
        for _ in 0..60 {
            settle().await;
            advance(Duration::from_secs(1)).await;
        }
        assert_eq!(rig.changes().await[..2], ["update a/ua@20 from 10", "relisted"]);
        rig.finish().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_outage_does_not_disable_streaming_lists() {
    let server = Server::default();
    (0..4).for_each(|_| server.respond_once(|_| connection_reset()));
    let stream = watch(&server);
    stream.end_of_list("10");
    let rig = Rig::streamed(&server);
    for _ in 0..30 {
        settle().await;
        advance(Duration::from_secs(1)).await;
    }
    assert_eq!(rig.changes().await, ["synced"]);
    assert_eq!(rig.uris().await, [STREAM, STREAM, STREAM, LIST, STREAM]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_server_whose_etcd_cannot_stream_lists_is_listed_by_pages_at_once() {
    const STATUS: &str = r#"{"kind":"Status","code":500,"message":"storage feature RequestWatchProgress is disabled"}"#;
    for in_frame in [true, false] {
        let server = Server::default();
        if in_frame {
            watch(&server).frame("ERROR", STATUS);
        } else {
            server.respond_once(|_| reply(500, fixed_body(&[STATUS])));
        }
        list(&server, "10", &[thing("a", "1")]);
        let _watch = watch(&server);
        let rig = Rig::streamed(&server);
        assert_eq!(rig.changes().await, ["list a/ua@1", "synced"]);
        assert_eq!(rig.uris().await, [STREAM, LIST, &watch_from("10")]);
        rig.finish().await;
    }
}
