//! Tests of the authentication and authorization middleware of the metrics port, with a fake API server.

use std::sync::Mutex;

use axum::body::Body;
use axum::routing::get;
use serde_json::Value;
use tower::ServiceExt;

use super::*;
use crate::model::ClusterText;
use crate::telemetry::{Exposition, Registry};

/// Stands in for the API server and records each review. The token decides the result:
///
/// - `good` is valid, and its user may read `/metrics`.
/// - `denied` is valid, but its user has no permissions.
/// - `review-rejected` is valid, but the API server rejects the SubjectAccessReview itself with 403.
/// - `no-response` makes the TokenReview fail without a response.
/// - Any other token is invalid.
#[derive(Default)]
struct FakeReviewer {
    reviews: Mutex<Vec<String>>,
}

impl FakeReviewer {
    fn record(&self, review: String) {
        self.reviews.lock().unwrap().push(review);
    }
}

impl Reviewer for FakeReviewer {
    fn whose(&self, token: String) -> BoxFuture<'static, Result<Option<User>, ApiFailure>> {
        self.record(format!("TokenReview {token}"));
        Box::pin(async move {
            match token.as_str() {
                "good" | "denied" | "review-rejected" => Ok(Some(User { name: token, ..User::default() })),
                "no-response" => {
                    Err(ApiFailure { message: ClusterText::own_words("connection refused"), ..ApiFailure::default() })
                }
                _ => Ok(None),
            }
        })
    }

    fn may(&self, question: Question) -> BoxFuture<'static, Result<Verdict, ApiFailure>> {
        self.record(format!("SubjectAccessReview {} {} {}", question.user.name, question.verb, question.path));
        Box::pin(async move {
            match question.user.name.as_str() {
                "review-rejected" => Err(ApiFailure { code: 403, ..ApiFailure::default() }),
                name => Ok(Verdict { allowed: name == "good" && question.path == "/metrics", reason: String::new() }),
            }
        })
    }
}

/// A router that serves `/metrics` behind the middleware.
struct Port {
    reviewer: Arc<FakeReviewer>,
    registry: Registry,
    router: Router,
}

impl Port {
    fn new() -> Self {
        let (reviewer, registry) = (Arc::new(FakeReviewer::default()), Registry::new());
        let access = Access::new(reviewer.clone(), &Clock::system(), registry.register(PortMetrics::register));
        let router = access.guard(Router::new().route("/metrics", get(async || "page")));
        Self { reviewer, registry, router }
    }

    /// Sends a GET request, and returns the status code and the body.
    async fn get(&self, path: &str, authorization: Option<&str>) -> (u16, String) {
        let mut request = Request::get(path);
        if let Some(authorization) = authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        let response = self.router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap();
        let code = response.status().as_u16();
        let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
        (code, String::from_utf8(body.to_vec()).unwrap())
    }

    /// The reviews that have reached the API server so far.
    fn reviews(&self) -> Vec<String> {
        self.reviewer.reviews.lock().unwrap().clone()
    }
}

#[tokio::test(start_paused = true)]
async fn an_authorized_user_reads_the_page() {
    let port = Port::new();
    for authorization in ["Bearer good", "bearer  good "] {
        assert_eq!(port.get("/metrics?x=y", Some(authorization)).await, (200, "page".to_owned()));
    }
    assert_eq!(port.reviews(), ["TokenReview good", "SubjectAccessReview good get /metrics"]);
}

#[tokio::test(start_paused = true)]
async fn a_missing_or_invalid_token_gets_the_401_of_kubernetes_components() {
    let port = Port::new();
    let expected: Value = serde_json::from_str(
        r#"{"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure","message":"Unauthorized","reason":"Unauthorized","code":401}"#,
    )
    .unwrap();
    for authorization in [None, Some("Bearer "), Some("Bearer"), Some("Basic good"), Some("Bearer invalid")] {
        let (code, body) = port.get("/metrics", authorization).await;
        assert_eq!((code, serde_json::from_str::<Value>(&body).unwrap()), (401, expected.clone()), "{authorization:?}");
    }
    assert_eq!(port.reviews(), ["TokenReview invalid"]);
}

#[tokio::test(start_paused = true)]
async fn a_user_without_permission_gets_403_even_for_an_unknown_path() {
    let port = Port::new();
    let (code, body) = port.get("/metrics", Some("Bearer denied")).await;
    let body: Value = serde_json::from_str(&body).unwrap();
    assert_eq!((code, &body["message"]), (403, &"forbidden: User \"denied\" cannot get path \"/metrics\"".into()));
    assert_eq!((&body["reason"], &body["details"]), (&"Forbidden".into(), &json!({})));
    assert_eq!(port.get("/nowhere", Some("Bearer good")).await.0, 403);
    assert_eq!(port.get("/nowhere", None).await.0, 401);
}

#[tokio::test(start_paused = true)]
async fn a_failed_review_gives_500_and_is_not_cached() {
    let port = Port::new();
    let no_response = "Internal Server Error: \"/metrics\": no response from the API server\n";
    assert_eq!(port.get("/metrics", Some("Bearer no-response")).await, (500, no_response.to_owned()));
    let rejected = "Internal Server Error: \"/metrics\": the API server rejected the review\n";
    assert_eq!(port.get("/metrics", Some("Bearer review-rejected")).await, (500, rejected.to_owned()));
    assert_eq!(port.get("/metrics", Some("Bearer no-response")).await.0, 500);
    assert_eq!(
        port.reviews(),
        [
            "TokenReview no-response",
            "TokenReview review-rejected",
            "SubjectAccessReview review-rejected get /metrics",
            "TokenReview no-response"
        ]
    );
    let text = port.registry.encode(Exposition::PrometheusText).unwrap();
    assert!(text.contains("cronjob_controller_access_reviews_total{review=\"token\",result=\"error\"} 2\n"), "{text}");
    assert!(text.contains("cronjob_controller_access_reviews_total{review=\"access\",result=\"error\"} 1\n"), "{text}");
}

#[tokio::test(start_paused = true)]
async fn positive_decisions_are_cached_for_a_minute_and_negative_ones_for_ten_seconds() {
    let port = Port::new();
    for token in ["good", "denied", "invalid"] {
        port.get("/metrics", Some(&format!("Bearer {token}"))).await;
    }
    let before = port.reviews().len();
    tokio::time::advance(Duration::from_secs(10)).await;
    for token in ["good", "denied", "invalid"] {
        port.get("/metrics", Some(&format!("Bearer {token}"))).await;
    }
    assert_eq!(port.reviews()[before..], ["SubjectAccessReview denied get /metrics", "TokenReview invalid"]);
    tokio::time::advance(Duration::from_secs(50)).await;
    port.get("/metrics", Some("Bearer good")).await;
    assert_eq!(port.reviews()[before + 2..], ["TokenReview good", "SubjectAccessReview good get /metrics"]);
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_invalid_tokens_gets_429_and_does_not_lock_out_a_known_user() {
    let port = Port::new();
    assert_eq!(port.get("/metrics", Some("Bearer good")).await.0, 200);
    let mut codes = std::collections::BTreeMap::<u16, usize>::new();
    for n in 0..500 {
        *codes.entry(port.get("/metrics", Some(&format!("Bearer made-up-{n}"))).await.0).or_default() += 1;
    }
    // The TokenReview for `good` has used one of the burst of 50.
    assert_eq!(codes, [(401, 49), (429, 451)].into());
    tokio::time::advance(Duration::from_secs(1)).await;
    for n in 500..600 {
        *codes.entry(port.get("/metrics", Some(&format!("Bearer made-up-{n}"))).await.0).or_default() += 1;
    }
    assert_eq!(codes, [(401, 59), (429, 541)].into());
    assert_eq!(port.get("/metrics", Some("Bearer good")).await.0, 200);
    let request = Request::get("/metrics").header(header::AUTHORIZATION, "Bearer yet-another");
    let response = port.router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap();
    assert_eq!(response.headers()[header::RETRY_AFTER], "1");
}
