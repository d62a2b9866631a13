//! Connects tests and benchmarks to an API server, as `run` does.

use std::path::Path;

use cronjob_controller::cluster::{Clients, ConfigSource, PluginStderr, StackError, Timing, connect};

pub(crate) async fn clients(config: kube::Config) -> Result<Clients, StackError> {
    connect(config, 0, Timing::default(), PluginStderr::ShownIfInteractive).await
}

pub(crate) async fn clients_of(kubeconfig: &Path) -> Result<Clients, StackError> {
    clients(ConfigSource { kubeconfig: Some(kubeconfig), ..ConfigSource::default() }.load()?).await
}
