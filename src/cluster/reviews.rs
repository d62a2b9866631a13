//! Sends the TokenReviews and SubjectAccessReviews that authenticate and authorize requests to this process's secure
//! port.
//!
//! These requests bypass the client's queue. There are few of them, because the secure port caches the results
//! and sends only a handful at a time, and operators need the metrics most when that queue is long.

use futures::future::BoxFuture;
use http::{Method, Request, header};
use k8s_openapi::api::authentication::v1::{TokenReview, TokenReviewSpec, TokenReviewStatus, UserInfo};
use k8s_openapi::api::authorization::v1::{
    NonResourceAttributes, SubjectAccessReview, SubjectAccessReviewSpec, SubjectAccessReviewStatus,
};
use kube::Client;
use kube::client::Body;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::exchange::exchange;
use crate::model::{ApiFailure, ClusterText};
use crate::telemetry::{Question, Reviewer, User, Verdict};

const TOKEN_REVIEWS: &str = "/apis/authentication.k8s.io/v1/tokenreviews";
const ACCESS_REVIEWS: &str = "/apis/authorization.k8s.io/v1/subjectaccessreviews";

/// Delegates authentication and authorization to the API server.
#[derive(Clone)]
pub struct Reviews {
    client: Client,
}

impl Reviews {
    /// Sends reviews with `client`, whose user needs the RBAC permission to `create` tokenreviews and
    /// subjectaccessreviews.
    pub fn new(client: Client) -> Self {
        Self { client }
    }
}

impl Reviewer for Reviews {
    fn whose(&self, token: String) -> BoxFuture<'static, Result<Option<User>, ApiFailure>> {
        let client = self.client.clone();
        Box::pin(async move {
            let spec = TokenReviewSpec { token, ..TokenReviewSpec::default() };
            let response: TokenReview =
                post(&client, TOKEN_REVIEWS, &TokenReview { spec, ..TokenReview::default() }).await?;
            Ok(user(response.status.unwrap_or_default()))
        })
    }

    fn may(&self, question: Question) -> BoxFuture<'static, Result<Verdict, ApiFailure>> {
        let client = self.client.clone();
        Box::pin(async move {
            let review = SubjectAccessReview { spec: access_review_spec(question), ..SubjectAccessReview::default() };
            let response: SubjectAccessReview = post(&client, ACCESS_REVIEWS, &review).await?;
            Ok(access_decision(response.status.unwrap_or_default()))
        })
    }
}

/// The user of a token, or `None` if the token is not authenticated or the response has no user name.
fn user(status: TokenReviewStatus) -> Option<User> {
    let UserInfo { username, uid, groups, extra } = status.user.unwrap_or_default();
    let user = User {
        name: username.filter(|name| !name.is_empty())?,
        uid: uid.unwrap_or_default(),
        groups: groups.unwrap_or_default(),
        extra: extra.unwrap_or_default(),
    };
    (status.authenticated == Some(true)).then_some(user)
}

fn access_review_spec(question: Question) -> SubjectAccessReviewSpec {
    let Question { user, verb, path } = question;
    SubjectAccessReviewSpec {
        user: Some(user.name),
        uid: Some(user.uid),
        groups: Some(user.groups),
        extra: Some(user.extra),
        non_resource_attributes: Some(NonResourceAttributes { path: Some(path), verb: Some(verb) }),
        ..SubjectAccessReviewSpec::default()
    }
}

/// If a response sets both `allowed` and `denied`, access is denied.
fn access_decision(status: SubjectAccessReviewStatus) -> Verdict {
    let allowed = status.allowed && status.denied != Some(true);
    Verdict { allowed, reason: status.reason.unwrap_or_default() }
}

async fn post<T: Serialize, A: DeserializeOwned>(client: &Client, path: &str, review: &T) -> Result<A, ApiFailure> {
    let unreadable = |error: &dyn std::fmt::Display| ApiFailure {
        message: ClusterText::own_words(format!("a review cannot be read: {error}")),
        ..ApiFailure::default()
    };
    let body = serde_json::to_vec(review).map_err(|error| unreadable(&error))?;
    let request = Request::builder()
        .method(Method::POST)
        .uri(path)
        .header(header::CONTENT_TYPE, "application/json")
        .body(Body::from(body))
        .map_err(|error| unreadable(&error))?;
    let (_, response) = exchange(client, request).await?;
    serde_json::from_slice(&response).map_err(|error| unreadable(&error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::testing::{Server, connection_reset, fixed_body, rejection, reply};
    use serde_json::{Value, json};

    fn responding_with(response: Value) -> (Server, Reviews) {
        let server = Server::default();
        server.respond_once(move |_| reply(201, fixed_body(&[&response.to_string()])));
        let reviews = Reviews::new(server.client());
        (server, reviews)
    }

    fn token_review(status: Value) -> Value {
        json!({"kind": "TokenReview", "apiVersion": "authentication.k8s.io/v1", "metadata": {}, "spec": {},
            "status": status})
    }

    fn question() -> Question {
        let extra = [("scopes".to_owned(), vec!["a".to_owned()])].into();
        let user = User { name: "jo".into(), uid: "7".into(), groups: vec!["ops".into()], extra };
        Question { user, verb: "get".into(), path: "/metrics".into() }
    }

    #[tokio::test]
    async fn a_token_is_sent_and_its_user_read() {
        let user = json!({"username": "jo", "uid": "7", "groups": ["ops"], "extra": {"scopes": ["a"]}});
        let (server, reviews) = responding_with(token_review(json!({"authenticated": true, "user": user})));
        assert_eq!(reviews.whose("secret".into()).await, Ok(Some(question().user)));
        let request = &server.requests()[0];
        assert_eq!(
            (request.method.as_str(), request.uri.as_str()),
            ("POST", "/apis/authentication.k8s.io/v1/tokenreviews")
        );
        assert_eq!(serde_json::from_str::<Value>(&request.body).unwrap()["spec"], json!({"token": "secret"}));
    }

    #[tokio::test]
    async fn a_token_that_is_not_authenticated_has_no_user() {
        for status in [
            json!({"user": {}, "error": "[invalid bearer token]"}),
            json!({"authenticated": false, "user": {"username": "jo"}}),
            json!({"authenticated": true, "user": {}}),
            json!({}),
        ] {
            let (_server, reviews) = responding_with(token_review(status.clone()));
            assert_eq!(reviews.whose("x".into()).await, Ok(None), "{status}");
        }
    }

    #[tokio::test]
    async fn an_access_review_includes_all_attributes_of_the_user() {
        let response = json!({"kind": "SubjectAccessReview", "apiVersion": "authorization.k8s.io/v1", "spec": {},
            "status": {"allowed": true, "reason": "RBAC: allowed"}});
        let (server, reviews) = responding_with(response);
        let expected = Verdict { allowed: true, reason: "RBAC: allowed".into() };
        assert_eq!(reviews.may(question()).await, Ok(expected));
        let request = &server.requests()[0];
        assert_eq!(request.uri, "/apis/authorization.k8s.io/v1/subjectaccessreviews");
        let spec = json!({"user": "jo", "uid": "7", "groups": ["ops"], "extra": {"scopes": ["a"]},
            "nonResourceAttributes": {"path": "/metrics", "verb": "get"}});
        assert_eq!(serde_json::from_str::<Value>(&request.body).unwrap()["spec"], spec);
    }

    #[tokio::test]
    async fn access_is_allowed_only_if_allowed_is_set_and_denied_is_not() {
        for status in [json!({"allowed": false}), json!({"allowed": true, "denied": true})] {
            let response = json!({"kind": "SubjectAccessReview", "apiVersion": "authorization.k8s.io/v1", "spec": {},
                "status": status.clone()});
            let (_server, reviews) = responding_with(response);
            assert!(!reviews.may(question()).await.unwrap().allowed, "{status}");
        }
    }

    #[tokio::test]
    async fn an_error_status_a_connection_error_and_an_invalid_body_are_failures() {
        let server = Server::default();
        server.respond_once(|_| rejection(403, "Forbidden", 0));
        server.respond_once(|_| connection_reset());
        server.respond_once(|_| reply(200, fixed_body(&["<html>"])));
        let reviews = Reviews::new(server.client());
        assert_eq!(reviews.whose("x".into()).await.unwrap_err().code, 403);
        assert!(reviews.may(question()).await.unwrap_err().is_ambiguous());
        assert!(reviews.whose("x".into()).await.unwrap_err().is_ambiguous());
    }
}
