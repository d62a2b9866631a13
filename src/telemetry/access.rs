//! Authentication and authorization for the secure metrics port, delegated to the API server.
//!
//! [`Access`] is HTTP middleware. It resolves the bearer token of a request with a TokenReview, and then checks with a
//! SubjectAccessReview that the user may access the path as a non-resource URL.
//!
//! Invariants
//! - A request is served only if the API server has accepted both reviews. A missing token, a review without a response
//!   and a response that cannot be decoded all lead to an error status.
//! - Tokens are neither stored nor logged. Decisions are cached under a hash of the review's request.
//! - A request that would exceed the rate limit for reviews gets 429 and causes no review.
//! - Concurrent requests that need the same review share it, and only a few reviews run at a time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use futures::future::BoxFuture;
use serde::Serialize;
use serde_json::json;

use super::PortMetrics;
use super::review_cache::{Decision, ReviewCache, ReviewError, ReviewKey};
use crate::clock::Clock;
use crate::model::ApiFailure;

/// An authenticated user: the `UserInfo` in the status of a TokenReview.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct User {
    /// The user name, such as `system:serviceaccount:monitoring:prometheus`.
    pub name: String,
    /// Identifies the user across time. Empty if the API server returns none.
    pub uid: String,
    /// The groups that the user belongs to.
    pub groups: Vec<String>,
    /// Additional attributes from the authenticator.
    pub extra: BTreeMap<String, Vec<String>>,
}

/// The attributes of a SubjectAccessReview for a non-resource URL.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Question {
    /// The user who sent the HTTP request.
    pub user: User,
    /// The HTTP method in lower case, which is the verb of an RBAC rule with `nonResourceURLs`.
    pub verb: String,
    /// The path of the URL, without the query.
    pub path: String,
}

/// The result of a SubjectAccessReview.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// Whether the access is allowed.
    pub allowed: bool,
    /// The authorizer's reason for the decision; often empty.
    pub reason: String,
}

impl Decision for Option<User> {
    fn is_positive(&self) -> bool {
        self.is_some()
    }
}

impl Decision for Verdict {
    fn is_positive(&self) -> bool {
        self.allowed
    }
}

/// Sends the reviews to the API server. Tests substitute a fake.
pub trait Reviewer: Send + Sync {
    /// Authenticates `token` with a TokenReview. Returns `None` if the token is not valid.
    fn whose(&self, token: String) -> BoxFuture<'static, Result<Option<User>, ApiFailure>>;

    /// Authorizes a request with a SubjectAccessReview.
    fn may(&self, question: Question) -> BoxFuture<'static, Result<Verdict, ApiFailure>>;
}

/// Middleware that authenticates and authorizes each request through a [`Reviewer`]. Cheap to clone.
#[derive(Clone)]
pub struct Access {
    reviewer: Arc<dyn Reviewer>,
    users: ReviewCache<Option<User>>,
    verdicts: ReviewCache<Verdict>,
    metrics: PortMetrics,
}

impl Access {
    /// Creates the middleware with empty caches.
    pub fn new(reviewer: Arc<dyn Reviewer>, clock: &Clock, metrics: PortMetrics) -> Self {
        Self { reviewer, users: ReviewCache::new(clock), verdicts: ReviewCache::new(clock), metrics }
    }

    /// Applies the middleware to all requests of `router`, including those for paths that it has no route for.
    pub fn guard(self, router: Router) -> Router {
        router.layer(middleware::from_fn_with_state(self, check_request))
    }

    /// Returns the user of `token`, from the cache or from a TokenReview.
    async fn authenticate(&self, token: &str) -> Result<Option<User>, ReviewError> {
        let review = || {
            let (this, pending) = (self.clone(), self.reviewer.whose(token.to_owned()));
            async move {
                let result = pending.await;
                this.record_review("token", result.as_ref().map(Option::is_some));
                result
            }
        };
        self.users.get(ReviewKey::of(token.as_bytes()), review).await
    }

    /// Returns the decision for a request, from the cache or from a SubjectAccessReview.
    async fn authorize(&self, question: Question) -> Result<Verdict, ReviewError> {
        // A `Question` consists only of strings, so serializing it cannot fail.
        let key = ReviewKey::of(&serde_json::to_vec(&question).unwrap_or_default());
        let review = || {
            let (this, pending) = (self.clone(), self.reviewer.may(question));
            async move {
                let result = pending.await;
                this.record_review("access", result.as_ref().map(|verdict| verdict.allowed));
                result
            }
        };
        self.verdicts.get(key, review).await
    }

    /// Counts a review by its result, and logs it if it failed.
    fn record_review(&self, review: &'static str, is_positive: Result<bool, &ApiFailure>) {
        let result = match is_positive {
            Ok(true) => "yes",
            Ok(false) => "no",
            Err(error) => {
                let (code, reason) = (error.code, &*error.reason);
                tracing::warn!(review, code, reason, %error, "cannot authenticate or authorize a metrics request");
                "error"
            }
        };
        self.metrics.on_review(review, result);
    }
}

/// Passes an authorized request on. Any other request gets the error response that Kubernetes' components give.
async fn check_request(State(access): State<Access>, request: Request, next: Next) -> Response {
    let path = request.uri().path().to_owned();
    let Some(token) = bearer_token(request.headers()) else { return unauthorized() };
    let user = match access.authenticate(token).await {
        Ok(Some(user)) => user,
        Ok(None) => return unauthorized(),
        Err(error) => return review_failed(&path, &error),
    };
    let (name, verb) = (user.name.clone(), request.method().as_str().to_ascii_lowercase());
    match access.authorize(Question { user, verb: verb.clone(), path: path.clone() }).await {
        Ok(verdict) if verdict.allowed => next.run(request).await,
        Ok(verdict) => forbidden(&name, &verb, &path, &verdict.reason),
        Err(error) => review_failed(&path, &error),
    }
}

/// Returns the token of the header `Authorization: Bearer …`.
fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.trim().split_once(' ')?;
    let token = token.trim();
    (scheme.eq_ignore_ascii_case("bearer") && !token.is_empty()).then_some(token)
}

fn unauthorized() -> Response {
    status_response(StatusCode::UNAUTHORIZED, "Unauthorized", "Unauthorized".to_owned())
}

fn forbidden(user: &str, verb: &str, path: &str, reason: &str) -> Response {
    let because = if reason.is_empty() { String::new() } else { format!(": {reason}") };
    let message = format!("forbidden: User {user:?} cannot {verb} path {path:?}{because}");
    status_response(StatusCode::FORBIDDEN, "Forbidden", message)
}

/// Builds an error response with a `metav1.Status` as its body.
fn status_response(code: StatusCode, reason: &str, message: String) -> Response {
    let mut status = json!({
        "kind": "Status", "apiVersion": "v1", "metadata": {},
        "status": "Failure", "message": message, "reason": reason, "code": code.as_u16(),
    });
    if code == StatusCode::FORBIDDEN {
        status["details"] = json!({});
    }
    let headers = [(header::CONTENT_TYPE, "application/json"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
    (code, headers, status.to_string()).into_response()
}

/// The response when a review gave no decision: 429 if it was rate limited, otherwise 500. The client is not
/// authorized, so the body has no details of the error.
fn review_failed(path: &str, review_error: &ReviewError) -> Response {
    let error = match review_error {
        ReviewError::RateLimited(wait) => return too_many_requests(*wait),
        ReviewError::Failed(error) => error,
    };
    let cause =
        if error.is_ambiguous() { "no response from the API server" } else { "the API server rejected the review" };
    let headers = [(header::CONTENT_TYPE, "text/plain; charset=utf-8"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
    (StatusCode::INTERNAL_SERVER_ERROR, headers, format!("Internal Server Error: {path:?}: {cause}\n")).into_response()
}

fn too_many_requests(wait: Duration) -> Response {
    let message = "Too many unauthenticated requests, please try again later.".to_owned();
    let mut response = status_response(StatusCode::TOO_MANY_REQUESTS, "TooManyRequests", message);
    // `Retry-After` is in whole seconds. Round up, so that the client does not retry too early.
    response.headers_mut().insert(header::RETRY_AFTER, (wait.as_secs() + 1).into());
    response
}

#[cfg(test)]
mod tests;
