//! One row per API: names, versions, annotation and paths; and the paths of Pods.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::selector::query_text;
use crate::model::{Flavor, LabelSelector};

/// The constants of one CronJob API and of the Job API it starts Jobs in (both live in the same group and version).
#[derive(Debug, PartialEq, Eq)]
pub struct Wire {
    /// API group.
    pub group: &'static str,
    /// `apiVersion` of CronJobs and of their Jobs.
    pub api_version: &'static str,
    /// How the server's messages name the Job resource, for example `jobs.batch`.
    pub jobs_resource: &'static str,
    /// Annotation on a Job that carries its due instant.
    pub scheduled_annotation: &'static str,
    /// Whether the peer writes the due instant into `metadata.creationTimestamp` of the Job it sends; the server replaces it.
    pub sends_creation_time: bool,
    /// `propagationPolicy` of deletions; without one, custom resources are deleted in the background by default.
    pub propagation: Option<&'static str>,
}

static KUBERNETES: Wire = Wire {
    group: "batch",
    api_version: "batch/v1",
    jobs_resource: "jobs.batch",
    scheduled_annotation: "batch.kubernetes.io/cronjob-scheduled-timestamp",
    sends_creation_time: true,
    propagation: Some("Background"),
};

static VOLCANO: Wire = Wire {
    group: "batch.volcano.sh",
    api_version: "batch.volcano.sh/v1alpha1",
    jobs_resource: "jobs.batch.volcano.sh",
    scheduled_annotation: "volcano.sh/cronjob-scheduled-timestamp",
    sends_creation_time: false,
    propagation: None,
};

/// The row of a flavor.
pub fn wire(flavor: Flavor) -> &'static Wire {
    match flavor {
        Flavor::Kubernetes => &KUBERNETES,
        Flavor::Volcano => &VOLCANO,
    }
}

impl Wire {
    /// Path of all CronJobs, in every namespace or in one: what is listed and watched.
    pub fn cronjobs_path(&self, namespace: Option<&str>) -> String {
        self.collection("cronjobs", namespace)
    }

    /// Path of all Jobs, in every namespace or in one; with a namespace, also where Jobs are created (POST).
    pub fn jobs_path(&self, namespace: Option<&str>) -> String {
        self.collection("jobs", namespace)
    }

    /// Path of one CronJob (GET).
    pub fn cronjob_path(&self, namespace: &str, name: &str) -> String {
        self.object("cronjobs", namespace, name)
    }

    /// Path of the status subresource of one CronJob (PATCH, `application/merge-patch+json`).
    pub fn cronjob_status_path(&self, namespace: &str, name: &str) -> String {
        self.object("cronjobs", namespace, name) + "/status"
    }

    /// Path of the status subresource of one Job (PATCH, `application/merge-patch+json`).
    pub fn job_status_path(&self, namespace: &str, name: &str) -> String {
        self.object("jobs", namespace, name) + "/status"
    }

    /// Path of one Job (GET, DELETE).
    pub fn job_path(&self, namespace: &str, name: &str) -> String {
        self.object("jobs", namespace, name)
    }

    fn collection(&self, plural: &str, namespace: Option<&str>) -> String {
        collection("apis", self.api_version, plural, namespace)
    }

    fn object(&self, plural: &str, namespace: &str, name: &str) -> String {
        format!("{}/{}", self.collection(plural, Some(namespace)), Segment(name))
    }
}

/// Path of all Pods, in every namespace (list, watch).
pub const ALL_PODS_PATH: &str = "/api/v1/pods";

/// Path of the Pods of a namespace (list, POST).
pub fn pods_path(namespace: &str) -> String {
    Resource::Pods.collection(Some(namespace))
}

/// Path of one Pod (PATCH, DELETE).
pub fn pod_path(namespace: &str, name: &str) -> String {
    format!("{}/{}", pods_path(namespace), Segment(name))
}

/// Path and query of a page of the Pods of a namespace that a selector selects, as the server has them (no resource version). `next` is the
/// token that came with the page before; `None` asks for the first.
pub fn pods_query(namespace: &str, selector: &LabelSelector, next: Option<&str>) -> String {
    Resource::Pods.page(Some(namespace), &query_text(selector), next)
}

/// A kind of object that the controllers read or write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Resource {
    CronJobs(Flavor),
    Jobs(Flavor),
    Pods,
    Events,
    ConfigMaps,
}

impl Resource {
    /// The kind, the plural, and the API unless it is the core one.
    fn names(self) -> (&'static str, &'static str, Option<&'static Wire>) {
        match self {
            Self::CronJobs(flavor) => ("CronJob", "cronjobs", Some(wire(flavor))),
            Self::Jobs(flavor) => ("Job", "jobs", Some(wire(flavor))),
            Self::Pods => ("Pod", "pods", None),
            Self::Events => ("Event", "events", None),
            Self::ConfigMaps => ("ConfigMap", "configmaps", None),
        }
    }

    pub(crate) fn kind(self) -> &'static str {
        self.names().0
    }

    /// The path of its objects in one namespace, or in all.
    pub(crate) fn collection(self, namespace: Option<&str>) -> String {
        let (_, plural, api) = self.names();
        let (root, version) = api.map_or(("api", "v1"), |api| ("apis", api.api_version));
        collection(root, version, plural, namespace)
    }

    /// The path and query of a page of a consistent list. `next` is the token of the page before.
    pub(crate) fn page(self, namespace: Option<&str>, selector: &str, next: Option<&str>) -> String {
        // Events have no labels.
        let by = if matches!(self, Self::Events) { "field" } else { "label" };
        let next = next.map(|token| format!("&continue={}", Segment(token))).unwrap_or_default();
        format!("{}?limit=500&{by}Selector={}{next}", self.collection(namespace), Segment(selector))
    }

    /// The body of a SelfSubjectAccessReview.
    pub(crate) fn access_review(self, verb: &str, namespace: Option<&str>) -> Vec<u8> {
        let (_, plural, api) = self.names();
        let attributes = serde_json::json!({"verb": verb, "group": api.map_or("", |api| api.group), "resource": plural,
            "namespace": namespace.unwrap_or_default()});
        let review = serde_json::json!({"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": attributes}});
        review.to_string().into_bytes()
    }
}

/// Like `jobs.batch`.
impl std::fmt::Display for Resource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.names() {
            (_, plural, Some(api)) => write!(f, "{plural}.{}", api.group),
            (_, plural, None) => f.write_str(plural),
        }
    }
}

pub(crate) const ACCESS_REVIEWS_PATH: &str = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";

fn collection(root: &str, version: &str, plural: &str, namespace: Option<&str>) -> String {
    match namespace {
        None => format!("/{root}/{version}/{plural}"),
        Some(namespace) => format!("/{root}/{version}/namespaces/{}/{plural}", Segment(namespace)),
    }
}

/// One path segment or query value, percent-encoded: names in a status were written by users and may hold anything.
pub(crate) struct Segment<'a>(pub(crate) &'a str);

impl std::fmt::Display for Segment<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
        // A lone dot or two would be swallowed by path normalisation.
        utf8_percent_encode(self.0, if matches!(self.0, "." | "..") { NON_ALPHANUMERIC } else { RESERVED }).fmt(f)
    }
}

/// The label in which the Pods of a Job have its name.
pub(crate) fn job_name_label(flavor: Flavor) -> &'static str {
    match flavor {
        Flavor::Kubernetes => "job-name",
        Flavor::Volcano => "volcano.sh/job-name",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_of_both_apis() {
        let k = wire(Flavor::Kubernetes);
        assert_eq!(k.cronjobs_path(None), "/apis/batch/v1/cronjobs");
        assert_eq!(k.jobs_path(Some("prod")), "/apis/batch/v1/namespaces/prod/jobs");
        assert_eq!(k.job_path("prod", "a-1"), "/apis/batch/v1/namespaces/prod/jobs/a-1");
        let v = wire(Flavor::Volcano);
        assert_eq!(
            v.cronjob_status_path("prod", "train"),
            "/apis/batch.volcano.sh/v1alpha1/namespaces/prod/cronjobs/train/status"
        );
    }

    #[test]
    fn pods_are_asked_for_page_by_page() {
        let page = |next| pods_query("prod", &LabelSelector::default(), next);
        assert_eq!(page(None), "/api/v1/namespaces/prod/pods?limit=500&labelSelector=");
        assert_eq!(page(Some("a=")), format!("{}&continue=a%3D", page(None)));
    }

    #[test]
    fn a_name_from_a_status_cannot_leave_its_place_in_the_path() {
        let k = wire(Flavor::Kubernetes);
        assert_eq!(k.job_path("..", "../x?y"), "/apis/batch/v1/namespaces/%2E%2E/jobs/..%2Fx%3Fy");
    }
}
