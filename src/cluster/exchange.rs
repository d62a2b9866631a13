//! One request and its answer, without any repetition.

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, Request, Response};
use http_body_util::BodyExt;
use kube::Client;
use kube::client::Body;

use super::failure::{failure_from_response, no_answer};
use crate::model::ApiFailure;

/// Sends a request and waits for the head of a successful answer.
///
/// # Errors
/// The server refused it, or no answer came (code 0). An answer that is not JSON comes from a proxy and counts as none.
pub(crate) async fn open(client: &Client, request: Request<Body>) -> Result<Response<Body>, ApiFailure> {
    let response = client.send(request).await.map_err(|e| no_answer(&e))?;
    if response.status().is_success() {
        return match page(response.headers()) {
            Some(kind) => Err(ApiFailure {
                message: format!("the response is {kind}, not JSON; it may come from a proxy").into(),
                ..ApiFailure::default()
            }),
            None => Ok(response),
        };
    }
    let (head, body) = response.into_parts();
    // The code alone is an answer, also when the body is cut off.
    let body = body.collect().await.map(|b| b.to_bytes()).unwrap_or_default();
    Err(failure_from_response(head.status.as_u16(), &head.headers, &body))
}

/// Sends a request and waits for the whole of a successful answer: its status code and body.
///
/// # Errors
/// The server refused it, or no complete answer came (code 0).
pub(crate) async fn exchange(client: &Client, request: Request<Body>) -> Result<(u16, Bytes), ApiFailure> {
    let response = open(client, request).await?;
    let code = response.status().as_u16();
    let body = response.into_body().collect().await.map_err(|e| no_answer(&e))?;
    Ok((code, body.to_bytes()))
}

/// The media type of an answer that says that it is no JSON.
fn page(headers: &HeaderMap) -> Option<&str> {
    headers.get(CONTENT_TYPE)?.to_str().ok().filter(|kind| !kind.contains("json"))
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::cluster::testing::{Server, fixed_body};

    #[tokio::test]
    async fn a_page_in_the_place_of_an_answer_is_none() {
        for (kind, is_answer) in [("application/json", true), ("text/html; charset=utf-8", false), ("", true)] {
            let server = Server::default();
            server.answer(move |_| {
                let mut response = Response::new(fixed_body(&["{}"]));
                if !kind.is_empty() {
                    response.headers_mut().insert(CONTENT_TYPE, kind.parse().unwrap());
                }
                futures::future::ready(Ok(response)).boxed()
            });
            let answer = exchange(&server.client(), Request::get("/").body(Body::empty()).unwrap()).await;
            assert_eq!(answer.is_ok(), is_answer, "{kind}");
            assert!(answer.err().is_none_or(|failure| failure.is_ambiguous()));
        }
    }
}
