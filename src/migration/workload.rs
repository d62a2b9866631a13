//! Finds the Pods of an installation, which show its service account, its Helm release and its mode.

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Pod;
use serde_json::Value;

use super::Installation;
use crate::client::{Client, FieldOwners, Leader, collection};
use crate::util::percent;

const SUBCHART_ANNOTATION: &str = "cronjob-controller.dev/subchart";
const CONTROLLERS: &str = "app.kubernetes.io/part-of=cronjob-controller,app.kubernetes.io/component=controller";

/// The leader's Pod, or the Pod template of the controller's Deployment.
pub(crate) struct Workload(Value);

impl Workload {
    /// Returns `None` if the user may read neither, or if there is no leader and not exactly one Deployment.
    pub(crate) async fn find(client: &Client, installation: &Installation) -> Option<Self> {
        if let Ok(pod) = Self::of_leader(client, installation).await {
            return Some(pod);
        }
        let deployments = controller_deployments(client, installation).await.ok()?;
        let [deployment] = deployments.as_slice() else { return None };
        Some(Self::of_deployment(deployment))
    }

    fn of_deployment(deployment: &Value) -> Self {
        Self(deployment["spec"]["template"].clone())
    }

    pub(super) async fn of_leader(client: &Client, installation: &Installation) -> anyhow::Result<Self> {
        let (Leader::Elected { holder, .. } | Leader::Observer { holder, .. }) = installation.leader(client).await?
        else {
            anyhow::bail!("there is no leader");
        };
        // The Lease's `holderIdentity` starts with the host name, which is the Pod's name.
        let name = holder.split('_').next().unwrap_or_default();
        let pods = collection::<Pod>(Some(&installation.service_account.namespace));
        let pod = client.find(&format!("{pods}/{}", percent::encode(name))).await?;
        pod.map(Self).ok_or_else(|| anyhow::anyhow!("the leader's Pod {name} was not found"))
    }

    pub(crate) fn service_account(&self) -> Option<&str> {
        self.0["spec"]["serviceAccountName"].as_str()
    }

    pub(crate) fn pod_name(&self) -> Option<&str> {
        self.0["metadata"]["name"].as_str()
    }

    pub(super) fn release(&self) -> Option<&str> {
        self.0["metadata"]["labels"]["app.kubernetes.io/instance"].as_str()
    }

    pub(super) fn version(&self) -> Option<&str> {
        self.0["metadata"]["labels"]["app.kubernetes.io/version"].as_str()
    }

    /// Whether an upgrade of its release with the chart of this version changes nothing but the values.
    pub(super) fn has_this_chart(&self) -> bool {
        self.version() == Some(env!("CARGO_PKG_VERSION")) && self.annotation(SUBCHART_ANNOTATION).is_none()
    }

    /// Whether Argo CD or Flux syncs its Deployment. Returns `false` if the user may not list Deployments.
    pub(super) async fn is_synced_from_git(&self, client: &Client, installation: &Installation) -> bool {
        let Ok(deployments) = controller_deployments(client, installation).await else { return false };
        // Argo CD can overwrite the instance label of the Deployment itself, so that of its Pod template is compared.
        let own = deployments.iter().find(|deployment| Self::of_deployment(deployment).release() == self.release());
        own.is_some_and(|deployment| FieldOwners(deployment).is_synced_from_git())
    }

    pub(super) fn annotation(&self, key: &str) -> Option<&str> {
        self.0["metadata"]["annotations"][key].as_str()
    }

    pub(super) fn containers(&self) -> impl Iterator<Item = &Value> {
        self.0["spec"]["containers"].as_array().into_iter().flatten()
    }

    /// Whether its arguments make it run the adopted CronJobs beside the built-in controller.
    pub(super) fn runs_adopted_cronjobs(&self) -> bool {
        self.has_argument("--cronjob-controller=marked")
    }

    /// Whether its arguments make it run no CronJob.
    pub(super) fn only_observes(&self) -> bool {
        self.has_argument("--cronjob-controller=none")
    }

    fn has_argument(&self, wanted: &str) -> bool {
        let mut arguments = self.containers().filter_map(|container| container["args"].as_array()).flatten();
        arguments.any(|argument| argument == wanted)
    }
}

/// The Deployments of all controllers in the installation's namespace.
async fn controller_deployments(client: &Client, installation: &Installation) -> anyhow::Result<Vec<Value>> {
    let path = collection::<Deployment>(Some(&installation.service_account.namespace));
    let mut deployments = Vec::new();
    client.list(&path, CONTROLLERS, |deployment| deployments.push(deployment.clone())).await?;
    Ok(deployments)
}
