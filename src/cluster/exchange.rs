//! Sends one HTTP request to the API server and converts any error to an [`ApiFailure`]. There are no retries here.

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, Request, Response};
use http_body_util::BodyExt;
use kube::Client;
use kube::client::Body;

use super::failure::{failure_from_response, transport_failure};
use crate::model::{ApiFailure, ClusterText};

/// Sends a request and waits for the headers of a 2xx response. The body is left to the caller.
///
/// # Errors
/// The API server returned an error status, or no response arrived (code 0). A 2xx response that is not JSON is assumed
/// to come from a proxy, and also gives code 0.
pub(crate) async fn open(client: &Client, request: Request<Body>) -> Result<Response<Body>, ApiFailure> {
    let response = client.send(request).await.map_err(|e| transport_failure(&e))?;
    if response.status().is_success() {
        return match non_json_content_type(response.headers()) {
            Some(kind) => Err(ApiFailure {
                message: ClusterText::own_words(format!("the response is {kind}, not JSON; it may come from a proxy")),
                ..ApiFailure::default()
            }),
            None => Ok(response),
        };
    }
    let (head, body) = response.into_parts();
    // The status code is meaningful even if the body is cut off.
    let body = body.collect().await.map(|b| b.to_bytes()).unwrap_or_default();
    Err(failure_from_response(head.status.as_u16(), &head.headers, &body))
}

/// Sends a request and returns the status code and the complete body of a 2xx response.
///
/// # Errors
/// The API server returned an error status, or no complete response arrived (code 0).
pub(crate) async fn exchange(client: &Client, request: Request<Body>) -> Result<(u16, Bytes), ApiFailure> {
    let response = open(client, request).await?;
    let code = response.status().as_u16();
    let body = response.into_body().collect().await.map_err(|e| transport_failure(&e))?;
    Ok((code, body.to_bytes()))
}

/// The `Content-Type` of a response, if it has one and it is not JSON.
fn non_json_content_type(headers: &HeaderMap) -> Option<&str> {
    headers.get(CONTENT_TYPE)?.to_str().ok().filter(|kind| !kind.contains("json"))
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::cluster::testing::{Server, fixed_body};

    #[tokio::test]
    async fn a_response_that_is_not_json_is_an_ambiguous_failure() {
        for (kind, is_accepted) in [("application/json", true), ("text/html; charset=utf-8", false), ("", true)] {
            let server = Server::default();
            server.respond_once(move |_| {
                let mut response = Response::new(fixed_body(&["{}"]));
                if !kind.is_empty() {
                    response.headers_mut().insert(CONTENT_TYPE, kind.parse().unwrap());
                }
                futures::future::ready(Ok(response)).boxed()
            });
            let result = exchange(&server.client(), Request::get("/").body(Body::empty()).unwrap()).await;
            assert_eq!(result.is_ok(), is_accepted, "{kind}");
            assert!(result.err().is_none_or(|failure| failure.is_ambiguous()));
        }
    }
}
