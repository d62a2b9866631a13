//! How a watch follows new requests to another socket, as after a GOAWAY.

use futures::FutureExt;
use http::Response;
use tokio::time::sleep;

use super::*;
use crate::cluster::connection::Socket;

const MINUTE: Duration = Duration::from_secs(60);

fn socket(port: u16) -> Socket {
    Socket { local: ([127, 0, 0, 1], port).into(), remote: ([127, 0, 0, 1], 443).into() }
}

/// Like [`watch`], over the socket with the local `port`.
fn watch_over(server: &Server, port: u16) -> Stream {
    let (send, body) = channel_body();
    let response = Response::builder().extension(socket(port)).body(body).unwrap();
    server.respond_once(|_| futures::future::ready(Ok(response)).boxed());
    Stream(send)
}

#[tokio::test(start_paused = true)]
async fn a_watch_resumes_on_a_new_socket_without_a_list_or_an_interruption() {
    let server = Server::default();
    list(&server, "10", &[]);
    let (old, new) = (watch_over(&server, 1), watch_over(&server, 2));
    let rig = Rig::paged(&server);
    rig.connection.on_response(0, socket(1));
    old.frame("ADDED", &thing("a", "11"));
    sleep(MINUTE).await;
    assert!(!old.0.is_closed());

    rig.connection.on_response(1, socket(2));
    new.frame("ADDED", &thing("b", "12"));
    assert_eq!(rig.changes().await, ["synced", "add a/ua@11", "add b/ub@12"]);
    sleep(MINUTE).await;
    assert_eq!(rig.uris().await, [LIST, &watch_from("10"), &watch_from("11")]);
    assert!(old.0.is_closed());
    assert_eq!(rig.metrics.for_resource("things").interruptions(), 0);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_streaming_list_ends_before_its_watch_moves() {
    let server = Server::default();
    let (old, _new) = (watch_over(&server, 1), watch_over(&server, 2));
    let rig = Rig::streamed(&server);
    old.frame("ADDED", &thing("a", "1"));
    rig.connection.on_response(1, socket(2));
    sleep(Duration::from_secs(20)).await;
    old.frame("ADDED", &thing("b", "2"));
    old.end_of_list("10");
    assert_eq!(rig.changes().await, ["list a/ua@1", "list b/ub@2", "synced"]);
    assert_eq!(rig.uris().await, [STREAM, &watch_from("10")]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_watch_whose_socket_is_always_replaced_delivers_events_and_moves_every_five_seconds() {
    let server = Server::default();
    list(&server, "10", &[]);
    let streams: Vec<Stream> = (1..100).map(|port| watch_over(&server, port)).collect();
    let rig = Rig::paged(&server);
    rig.connection.on_response(0, socket(100));
    streams[0].frame("ADDED", &thing("a", "11"));
    assert_eq!(rig.changes().await, ["synced", "add a/ua@11"]);
    sleep(Duration::from_secs(62)).await;
    assert_eq!(rig.uris().await[2..], vec![watch_from("11"); 12]);
    rig.finish().await;
}

#[tokio::test(start_paused = true)]
async fn a_watch_without_bookmarks_stays_on_its_socket() {
    let server = Server::default();
    list(&server, "10", &[]);
    let _stream = watch_over(&server, 1);
    let rig = Rig::of_variant(&server, false, Variant { lacks_bookmarks: true, ..Variant::default() });
    rig.connection.on_response(1, socket(2));
    sleep(MINUTE).await;
    assert_eq!(rig.uris().await, [LIST, &watch_from("10")]);
    rig.finish().await;
}
