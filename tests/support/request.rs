//! Requests as a user sends them.

use http::{Method, Request};
use kube::client::Body;
use serde_json::Value;

/// How often a GET is sent before a broken connection counts as an error.
const GET_ATTEMPTS: usize = 3;

/// Sends a request as the user of `client`. Returns the object in the response, the Status of a rejection, or a string
/// if the connection broke. As kubectl does, it then repeats a GET: a server may close a connection at any time.
pub(crate) async fn request(client: &kube::Client, method: Method, path: &str, body: &Value) -> Result<Value, Value> {
    let mut response = send(client, method.clone(), path, body).await;
    for _ in 1..GET_ATTEMPTS {
        if method == Method::GET && matches!(response, Err(Value::String(_))) {
            response = send(client, Method::GET, path, body).await;
        }
    }
    response
}

async fn send(client: &kube::Client, method: Method, path: &str, body: &Value) -> Result<Value, Value> {
    let content = if method == Method::PATCH { "application/merge-patch+json" } else { "application/json" };
    let bytes = if body.is_null() { Vec::new() } else { serde_json::to_vec(body).unwrap() };
    let request = Request::builder().method(method).uri(path).header("content-type", content).body(Body::from(bytes));
    let unanswered = |error: &dyn std::fmt::Display| Value::String(format!("{path}: {error}"));
    let response = client.send(request.unwrap()).await.map_err(|error| unanswered(&error))?;
    let ok = response.status().is_success();
    let bytes = response.into_body().collect_bytes().await.map_err(|error| unanswered(&error))?;
    let answer = serde_json::from_slice(&bytes).map_err(|error| unanswered(&error))?;
    if ok { Ok(answer) } else { Err(answer) }
}
