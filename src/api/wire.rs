//! The constants and request paths of the two CronJob APIs, `batch/v1` and Volcano's, and the paths of the other kinds
//! that the controllers use. A [`Flavor`] selects one of the two APIs.

use crate::model::Flavor;
use crate::util::percent;

/// The constants of one CronJob API. The Jobs that its CronJobs create have the same group and version.
#[derive(Debug, PartialEq, Eq)]
pub struct Wire {
    /// API group.
    pub group: &'static str,
    /// `apiVersion` of CronJobs and of their Jobs.
    pub api_version: &'static str,
    /// The name of the Job resource in the API server's messages, for example `jobs.batch`.
    pub jobs_resource: &'static str,
    /// The key of the annotation that holds a Job's scheduled time.
    pub scheduled_annotation: &'static str,
    /// Whether the upstream controller sends the scheduled time as `metadata.creationTimestamp` of a new Job. The API
    /// server overwrites that value.
    pub sends_creation_time: bool,
    /// The `propagationPolicy` for deletions. Custom resources need none, because their default is background deletion.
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

/// Returns the constants of the API that `flavor` selects.
pub fn wire(flavor: Flavor) -> &'static Wire {
    match flavor {
        Flavor::Kubernetes => &KUBERNETES,
        Flavor::Volcano => &VOLCANO,
    }
}

impl Wire {
    /// Path for listing and watching the CronJobs of one namespace, or of all with `None`.
    pub fn cronjobs_path(&self, namespace: Option<&str>) -> String {
        self.collection("cronjobs", namespace)
    }

    /// Path for listing and watching the Jobs of one namespace, or of all with `None`. With a namespace, it is also the
    /// path for creating a Job (POST).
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

    /// Path of one Job (GET, DELETE).
    pub fn job_path(&self, namespace: &str, name: &str) -> String {
        self.object("jobs", namespace, name)
    }

    fn collection(&self, plural: &str, namespace: Option<&str>) -> String {
        collection("apis", self.api_version, plural, namespace)
    }

    fn object(&self, plural: &str, namespace: &str, name: &str) -> String {
        format!("{}/{}", self.collection(plural, Some(namespace)), percent::encode(name))
    }
}

/// Path of the Pods of a namespace (list, POST).
pub fn pods_path(namespace: &str) -> String {
    ResourceKind::Pods.collection(Some(namespace))
}

/// Path of one Pod (PATCH, DELETE).
pub fn pod_path(namespace: &str, name: &str) -> String {
    format!("{}/{}", pods_path(namespace), percent::encode(name))
}

/// A kind of object that the controllers read or write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ResourceKind {
    CronJobs(Flavor),
    Jobs(Flavor),
    Pods,
    Events,
    ConfigMaps,
}

impl ResourceKind {
    /// The kind, the plural resource name, and the API. The API is `None` for the core group.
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

    /// The path and query for one page of a consistent list. `next` is the `continue` token of the previous page.
    pub(crate) fn page(self, namespace: Option<&str>, selector: &str, next: Option<&str>) -> String {
        // Events have no labels, so for them `selector` is a field selector.
        let by = if matches!(self, Self::Events) { "field" } else { "label" };
        let next = next.map(|token| format!("&continue={}", percent::encode(token))).unwrap_or_default();
        format!("{}?limit=500&{by}Selector={}{next}", self.collection(namespace), percent::encode(selector))
    }

    /// The body of a SelfSubjectAccessReview that asks whether the client may use `verb` on this resource.
    pub(crate) fn access_review(self, verb: &str, namespace: Option<&str>) -> Vec<u8> {
        let (_, plural, api) = self.names();
        let attributes = serde_json::json!({"verb": verb, "group": api.map_or("", |api| api.group), "resource": plural,
            "namespace": namespace.unwrap_or_default()});
        let review = serde_json::json!({"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": attributes}});
        review.to_string().into_bytes()
    }
}

/// Writes the resource with its group, such as `jobs.batch`.
impl std::fmt::Display for ResourceKind {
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
        Some(namespace) => format!("/{root}/{version}/namespaces/{}/{plural}", percent::encode(namespace)),
    }
}

/// The key of the Pod label that holds the name of the Pod's Job.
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
        let kubernetes = wire(Flavor::Kubernetes);
        assert_eq!(kubernetes.cronjobs_path(None), "/apis/batch/v1/cronjobs");
        assert_eq!(kubernetes.jobs_path(Some("prod")), "/apis/batch/v1/namespaces/prod/jobs");
        assert_eq!(kubernetes.job_path("prod", "a-1"), "/apis/batch/v1/namespaces/prod/jobs/a-1");
        let volcano = wire(Flavor::Volcano);
        assert_eq!(
            volcano.cronjob_status_path("prod", "train"),
            "/apis/batch.volcano.sh/v1alpha1/namespaces/prod/cronjobs/train/status"
        );
    }

    #[test]
    fn pods_are_listed_in_pages() {
        let page = |next| ResourceKind::Pods.page(Some("prod"), "", next);
        assert_eq!(page(None), "/api/v1/namespaces/prod/pods?limit=500&labelSelector=");
        assert_eq!(page(Some("a=")), format!("{}&continue=a%3D", page(None)));
    }

    #[test]
    fn names_are_escaped_so_that_they_stay_within_their_path_segment() {
        let kubernetes = wire(Flavor::Kubernetes);
        assert_eq!(kubernetes.job_path("..", "../x?y"), "/apis/batch/v1/namespaces/%2E%2E/jobs/..%2Fx%3Fy");
    }
}
