//! Optional RBAC permissions, checked with a SelfSubjectAccessReview when they are first needed.

use std::sync::Arc;
use std::time::Duration;

use http::Method;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use crate::api::wire;
use crate::clock::Clock;
use crate::cluster::{ApiClient, Lane, Urgency};
use crate::controllers::requests::{JSON, request};
use crate::model::{Flavor, WallTime};

const PATH: &str = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
const VALID_FOR: Duration = Duration::from_secs(60);
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// Runs wait for the review.
const TIMEOUT: Duration = Duration::from_secs(2);

const WATCH_REVIEW_TIMEOUT: Duration = Duration::from_secs(30);

/// The resource to patch.
#[derive(Clone, Copy)]
pub(super) enum Patch {
    Jobs,
    CronJobs,
}

#[derive(Default)]
struct Review {
    allowed: Option<bool>,
    valid_until: Option<Instant>,
}

pub(super) struct Permissions {
    api: ApiClient,
    clock: Clock,
    group: &'static str,
    namespace: Option<Arc<str>>,
    reviews: [Mutex<Review>; 2],
}

impl Permissions {
    pub(super) fn new(api: ApiClient, clock: Clock, flavor: Flavor, namespace: Option<Arc<str>>) -> Self {
        Self { api, clock, group: wire(flavor).group, namespace, reviews: Default::default() }
    }

    /// If the review fails, the previous result stands. Without one the permission counts as missing.
    pub(super) async fn allows(&self, patch: Patch) -> bool {
        let mut review = self.reviews[patch as usize].lock().await;
        if review.valid_until <= Some(self.clock.mono()) {
            let (resource, namespace, effect) = match patch {
                // A Role is deleted with its namespace, possibly before the Jobs have lost the finalizer.
                Patch::Jobs => ("jobs", None, "without it in all namespaces, a crash can repeat runs with a short TTL"),
                Patch::CronJobs => ("cronjobs", self.namespace.as_deref(), "their run history is not stored"),
            };
            let allowed = Box::pin(timeout(TIMEOUT, self.review(resource, namespace))).await.ok().flatten();
            if allowed == Some(false) && review.allowed != allowed {
                tracing::warn!(
                    namespace = self.namespace.as_deref(),
                    "no permission to patch {resource}.{}: {effect}",
                    self.group
                );
            }
            review.valid_until = Some(self.clock.mono() + if allowed.is_some() { VALID_FOR } else { RETRY_AFTER });
            review.allowed = allowed.or(review.allowed);
        }
        review.allowed == Some(true)
    }

    async fn review(&self, resource: &str, namespace: Option<&str>) -> Option<bool> {
        let request =
            request(Method::POST, PATH.to_owned(), JSON, review_body("patch", self.group, resource, namespace)).ok()?;
        let urgency = Urgency { lane: Lane::Create, due: Some(WallTime::UNIX_EPOCH), tenant: "".into() };
        let response = self.api.send(urgency, request).await;
        let response =
            response.inspect_err(|error| tracing::warn!(resource, %error, "cannot check a permission")).ok()?;
        serde_json::from_slice::<Value>(&response).ok()?["status"]["allowed"].as_bool()
    }
}

fn review_body(verb: &str, group: &str, resource: &str, namespace: Option<&str>) -> Vec<u8> {
    let attributes =
        json!({"verb": verb, "group": group, "resource": resource, "namespace": namespace.unwrap_or_default()});
    let body = json!({"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
        "spec": {"resourceAttributes": attributes}});
    body.to_string().into_bytes()
}

/// Returns once a core `resource` may be watched. It uses the client of watches, because a standby replica needs it too.
pub(super) async fn await_watch_permission(client: &kube::Client, resource: &str, namespace: Option<&str>) {
    let mut is_reported = false;
    loop {
        let request = http::Request::post(PATH).header(http::header::CONTENT_TYPE, JSON);
        let Ok(request) = request.body(review_body("watch", "", resource, namespace)) else { return };
        let response = timeout(WATCH_REVIEW_TIMEOUT, client.request_text(request)).await.ok().and_then(Result::ok);
        let allowed = response.and_then(|text| text.parse::<Value>().ok()?["status"]["allowed"].as_bool());
        if allowed == Some(true) {
            return;
        }
        if allowed.is_some() && !std::mem::replace(&mut is_reported, true) {
            tracing::warn!(namespace, "no permission to watch {resource}: the causes of failures are less specific");
        }
        tokio::time::sleep(if allowed.is_some() { VALID_FOR } else { RETRY_AFTER }).await;
    }
}
