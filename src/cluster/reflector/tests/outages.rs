//! Servers that are away, and what answers in their place meanwhile.

use super::*;
use crate::cluster::testing::Reply;

/// What a request meets while the server is away: nobody, or a proxy that says it in its own way.
const AWAY: [fn() -> Reply; 5] = [
    broken,
    || refusal(302, "", 0),
    || refusal(521, "", 0),
    || reply(200, fixed_body(&[r#"{"status":"maintenance"}"#])),
    || reply(200, fixed_body(&["{\"status\":\"maintenance\"}\n"])),
];

#[tokio::test(start_paused = true)]
async fn a_server_that_is_back_after_a_long_outage_is_listed_within_seconds_though_its_past_is_gone() {
    for away in AWAY {
        let server = Server::default();
        list(&server, "10", &[thing("a", "1")]);
        let stream = watch(&server);
        let rig = Rig::paged(&server);
        rig.heard().await;
        server.answer_rest(move |_| away());
        stream.cut();
        settle().await;
        for _ in 0..90 {
            advance(Duration::from_secs(1)).await;
            settle().await;
        }
        let asked = rig.uris().await;
        assert!((90 / 10..90 / 3).contains(&asked.len()), "{} requests in 90 s", asked.len());
        assert!(asked[2..].iter().all(|uri| uri == PROBE), "the version is kept: {asked:#?}");
        list(&server, "90", &[]);
        server.answer(|_| refusal(410, "Expired", 0));
        list(&server, "90", &[thing("a", "80")]);
        // 5 s, lengthened to 10 s at most, then the first pause before a list.
        for _ in 0..12 {
            advance(Duration::from_secs(1)).await;
            settle().await;
        }
        assert_eq!(rig.heard().await, ["update a/ua@80 from 1", "relisted"]);
        rig.finish().await;
    }
}

#[tokio::test(start_paused = true)]
async fn whoever_starts_while_the_server_is_away_has_listed_within_seconds_after_it_is_back() {
    for away in AWAY {
        let server = Server::default();
        server.answer_rest(move |_| away());
        let rig = Rig::streamed(&server);
        for _ in 0..90 {
            settle().await;
            advance(Duration::from_secs(1)).await;
        }
        let mut open = Vec::new();
        server.answer_rest(move |seen| {
            if !seen.uri.contains("watch=true") {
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
        assert_eq!(rig.heard().await, ["synced"]);
        rig.finish().await;
    }
}

#[tokio::test(start_paused = true)]
async fn where_only_streamed_lists_fail_as_if_the_server_were_away_one_is_made_by_pages() {
    let server = Server::default();
    server.answer_rest(|seen| match &*seen.uri {
        uri if uri.contains("sendInitialEvents") => refusal(502, "", 0),
        uri if uri.contains("watch=true") => silence(),
        _ => reply(200, page("10", "", &[thing("a", "1")])),
    });
    let rig = Rig::streamed(&server);
    // Three growing pauses, of 11.2 s together at most.
    for _ in 0..15 {
        settle().await;
        advance(Duration::from_secs(1)).await;
    }
    assert_eq!(rig.heard().await, ["list a/ua@1", "synced"]);
    assert_eq!(rig.uris().await, [STREAM, STREAM, STREAM, LIST, &watch_from("10")]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn where_no_watch_comes_about_lists_tell_what_happens() {
    let cut_at_once = || {
        let (send, body) = channel_body();
        send.unbounded_send(Err("reset".into())).unwrap();
        reply(200, body)
    };
    let no_watch: [fn() -> Reply; 3] = [|| refusal(502, "", 0), || reply(200, fixed_body(&[])), cut_at_once];
    for refuse in no_watch {
        let server = Server::default();
        let show = |version: &'static str| {
            server.answer_rest(move |seen| match &*seen.uri {
                uri if uri.contains("watch=true") => refuse(),
                _ => reply(200, page(version, "", &[thing("a", version)])),
            });
        };
        show("10");
        let rig = Rig::streamed(&server);
        for _ in 0..15 {
            settle().await;
            advance(Duration::from_secs(1)).await;
        }
        assert_eq!(rig.heard().await, ["list a/ua@10", "synced"]);
        show("20");
        for _ in 0..60 {
            settle().await;
            advance(Duration::from_secs(1)).await;
        }
        assert_eq!(rig.heard().await[..2], ["update a/ua@20 from 10", "relisted"]);
        rig.finish().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_outage_does_not_end_streamed_lists() {
    let server = Server::default();
    (0..4).for_each(|_| server.answer(|_| broken()));
    let stream = watch(&server);
    stream.end_of_list("10");
    let rig = Rig::streamed(&server);
    for _ in 0..30 {
        settle().await;
        advance(Duration::from_secs(1)).await;
    }
    assert_eq!(rig.heard().await, ["synced"]);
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
            server.answer(|_| reply(500, fixed_body(&[STATUS])));
        }
        list(&server, "10", &[thing("a", "1")]);
        let _watch = watch(&server);
        let rig = Rig::streamed(&server);
        assert_eq!(rig.heard().await, ["list a/ua@1", "synced"]);
        assert_eq!(rig.uris().await, [STREAM, LIST, &watch_from("10")]);
        rig.finish().await;
    }
}
