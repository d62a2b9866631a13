//! Warns at startup if the configuration relies on `spec.managedBy` and the API server is too old to store it.

use std::time::Duration;

use super::{Options, Registration, Serves};

/// The first release in which the feature gate `JobManagedBy` is on by default.
pub(crate) const STORED_SINCE: (u32, u32) = (1, 32);

/// The timeout of a version request, and the delay before the next attempt.
const RETRY: Duration = Duration::from_secs(30);

/// Whether these controllers set the field, or select Jobs by it.
pub(super) fn is_needed(options: &Options, controllers: &[&Registration]) -> bool {
    let runs_jobs = controllers.iter().any(|registration| matches!(registration.serves, Serves::Jobs));
    options.job_managed_by.is_some() || runs_jobs && options.mandate.needs_managed_by()
}

/// Requests the server's version until it responds, and logs the warning if it applies.
pub(super) async fn check(client: kube::Client) {
    let version = loop {
        match tokio::time::timeout(RETRY, client.apiserver_version()).await {
            Ok(Ok(info)) => break info.git_version,
            failure => tracing::debug!(?failure, "cannot read the API server's version"),
        }
        tokio::time::sleep(RETRY).await;
    };
    if release(&version).is_some_and(|release| release < STORED_SINCE) {
        tracing::warn!(
            version,
            "this API server drops spec.managedBy of Jobs unless the feature gate JobManagedBy is on, which leaves \
             them to the default Job controller; use Kubernetes 1.32 or newer, or disable the built-in Job controller \
             and pass --job-controller=all"
        );
    }
}

/// Major and minor of a version such as `v1.31.4-eks-2d5f260`.
pub(crate) fn release(version: &str) -> Option<(u32, u32)> {
    let mut parts = version.strip_prefix('v')?.split('.');
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}
