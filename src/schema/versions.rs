//! The fields of CronJobs and Pod templates that only some of the supported Kubernetes versions have.
//!
//! The k8s-openapi types describe one version, and a program that uses this library must select the same one. So the
//! fields of the other versions are listed here. Their values are not checked.

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{Inspection, typed};

/// The newest version of Kubernetes whose fields are known.
pub(crate) const NEWEST_VERSION: &str = "1.38";

/// The end of the path of each field, without list indexes.
const IN_OTHER_VERSIONS: [&str; 23] = [
    // Up to 1.30.
    ".resourceClaims.source",
    // Only in 1.35.
    ".template.spec.workloadRef",
    // Since 1.37.
    ".jobTemplate.spec.scheduling",
    ".template.spec.evictionResponders",
    ".httpGet.protocol",
    ".grpc.mode",
    ".volumeMounts.bindMountOptions",
    ".emptyDir.mode",
    ".volumes.configMap.defaultUser",
    ".volumes.downwardAPI.defaultUser",
    ".volumes.projected.defaultUser",
    ".volumes.secret.defaultUser",
    ".items.user",
    ".clusterTrustBundle.user",
    ".podCertificate.user",
    ".serviceAccountToken.user",
    // Since 1.38.
    ".podFailurePolicy.rules.name",
    ".template.spec.podNetwork",
    ".containers.hostCgroupNamespace",
    ".initContainers.hostCgroupNamespace",
    ".ephemeralContainers.hostCgroupNamespace",
    ".securityContext.cgroupOptions",
    ".seccompProfile.oci",
];

/// Like [`typed::inspect`], but a field is unknown only if no supported version has it.
pub(crate) fn inspect<T: DeserializeOwned>(value: &mut Value, path: &str, found: &mut Inspection) {
    let known_before = found.unknown.len();
    typed::inspect::<T>(value, path, found);
    let unknown = found.unknown.split_off(known_before);
    found.unknown.extend(unknown.into_iter().filter(|field| !is_in_other_version(field)));
}

fn is_in_other_version(field: &str) -> bool {
    let names: Vec<&str> = field.split('.').map(|name| name.split('[').next().unwrap_or(name)).collect();
    let path = names.join(".");
    IN_OTHER_VERSIONS.iter().any(|end| path.ends_with(end))
}
