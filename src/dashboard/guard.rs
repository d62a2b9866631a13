//! The middleware that protects every request to the dashboard. The server holds the user's cluster credentials, so
//! neither other users of the machine nor other web sites that are open in the browser may be able to reach it.

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http::header::{ALLOW, HOST};
use http::{Method, StatusCode};

use super::token::Token;

const HEADERS: [(&str, &str); 6] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    ("cache-control", "no-store"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("referrer-policy", "no-referrer"),
    ("x-content-type-options", "nosniff"),
];

/// Rejects a request whose `Host` is not loopback or whose method is not GET or HEAD, and adds the security headers to
/// every response.
pub(super) async fn guard(request: Request, next: Next) -> Response {
    let host = request.headers().get(HOST).and_then(|host| host.to_str().ok());
    let response = if !host.is_some_and(is_loopback) {
        (StatusCode::FORBIDDEN, "Open the dashboard as 127.0.0.1 or localhost.\n").into_response()
    } else if !matches!(*request.method(), Method::GET | Method::HEAD) {
        (StatusCode::METHOD_NOT_ALLOWED, [(ALLOW, "GET, HEAD")], "The dashboard is read-only.\n").into_response()
    } else {
        next.run(request).await
    };
    (HEADERS, response).into_response()
}

/// Removes the token from the path of a request, or rejects the request if it lacks the token.
pub(super) async fn require_token(
    State(token): State<Token>,
    mut request: Request,
) -> Result<Request, (StatusCode, &'static str)> {
    let text = "Open the whole address that the command has printed. It is new at each start.\n";
    *request.uri_mut() = token.strip_from(request.uri()).ok_or((StatusCode::NOT_FOUND, text))?;
    Ok(request)
}

/// Whether the `Host` header names the loopback interface. This check defeats DNS rebinding. Any port is accepted,
/// because a tunnel may change it.
fn is_loopback(host: &str) -> bool {
    let name = host.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map_or(host, |(name, _)| name);
    ["127.0.0.1", "localhost", "[::1]"].iter().any(|known| name.eq_ignore_ascii_case(known))
}
