//! Requests that an HTTP/2 server did not process are resent; no others are.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use futures::future::join_all;
use kube::Client;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::mock::{Pair, listen, unverified};
use super::{Home, post};

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;
const INTERNAL_ERROR: u32 = 2;
const REFUSED_STREAM: u32 = 7;

#[derive(Clone, Copy, Debug)]
enum Reaction {
    Respond,
    Reset(u32),
    /// GOAWAY that excludes the request.
    GoAway,
    /// GOAWAY that includes the request, then a response.
    GoAwayAndRespond,
    /// GOAWAY with an error code that includes the request, then the connection closes.
    GoAwayAndClose(u32),
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    [&[0, 0, payload.len() as u8, kind, flags][..], &stream.to_be_bytes(), payload].concat()
}

impl Reaction {
    fn frames(self, stream: u32) -> Vec<u8> {
        let go_away = |last: u32, code| frame(GOAWAY, 0, 0, [last, code].map(u32::to_be_bytes).as_flattened());
        match self {
            // END_STREAM and END_HEADERS; `:status: 200` from the static table.
            Self::Respond => frame(HEADERS, 5, stream, &[0x88]),
            Self::Reset(code) => frame(RST_STREAM, 0, stream, &code.to_be_bytes()),
            Self::GoAway => go_away(stream.saturating_sub(2), 0),
            Self::GoAwayAndRespond => [go_away(stream, 0), Self::Respond.frames(stream)].concat(),
            Self::GoAwayAndClose(code) => go_away(stream, code),
        }
    }
}

/// A client of a server that allows one stream at a time and reacts to its n-th request as `script` says, and the
/// number of requests that arrived.
async fn scripted(script: impl Fn(usize) -> Reaction + Copy + Send + 'static) -> (Client, Arc<AtomicUsize>) {
    let (tls, arrived) = (Pair::new("server").acceptor(), Arc::new(AtomicUsize::new(0)));
    let counter = arrived.clone();
    let port = listen(move |stream| {
        let (accepting, counter) = (tls.accept(stream), counter.clone());
        async move {
            let mut stream = accepting.await?;
            stream.read_exact(&mut [0; 24]).await?;
            stream
                .write_all(&[frame(SETTINGS, 0, 0, &[0, 3, 0, 0, 0, 1]), frame(SETTINGS, 1, 0, &[])].concat())
                .await?;
            let mut open = true;
            loop {
                let (head, _flags, id) = (stream.read_u32().await?, stream.read_u8().await?, stream.read_u32().await?);
                let mut payload = vec![0; (head >> 8) as usize];
                stream.read_exact(&mut payload).await?;
                if open && head as u8 == DATA {
                    assert_eq!(payload, b"job");
                    let reaction = script(counter.fetch_add(1, Relaxed));
                    stream.write_all(&reaction.frames(id)).await?;
                    match reaction {
                        Reaction::GoAwayAndClose(_) => return stream.shutdown().await,
                        Reaction::GoAway | Reaction::GoAwayAndRespond => open = false,
                        Reaction::Respond | Reaction::Reset(_) => {}
                    }
                }
            }
        }
    });
    (Home::new().connect(unverified(port.await), json!({})).await.unwrap().requests, arrived)
}

#[tokio::test]
async fn an_unprocessed_request_is_resent_a_limited_number_of_times() {
    for reaction in [Reaction::GoAway, Reaction::Reset(REFUSED_STREAM)] {
        let (client, arrived) = scripted(move |n| if n == 2 { Reaction::Respond } else { reaction }).await;
        assert_eq!(post(&client).await.unwrap(), "200 ");
        assert_eq!(arrived.load(Relaxed), 3, "{reaction:?}");
        assert!(post(&client).await.is_err(), "{reaction:?}");
    }
}

#[tokio::test]
async fn a_request_that_may_have_been_processed_is_not_resent() {
    for reaction in
        [Reaction::Reset(INTERNAL_ERROR), Reaction::GoAwayAndClose(0), Reaction::GoAwayAndClose(INTERNAL_ERROR)]
    {
        let (client, arrived) = scripted(move |_| reaction).await;
        assert!(post(&client).await.is_err());
        assert_eq!(arrived.load(Relaxed), 1, "{reaction:?}");
    }
}

#[tokio::test]
async fn requests_that_wait_for_a_stream_survive_a_goaway_and_are_processed_once() {
    let (client, arrived) =
        scripted(|n| if n % 10 == 3 { Reaction::GoAwayAndRespond } else { Reaction::Respond }).await;
    post(&client).await.unwrap();
    for response in join_all((0..30).map(|_| post(&client))).await {
        assert_eq!(response.unwrap(), "200 ");
    }
    assert_eq!(arrived.load(Relaxed), 31);
}
