//! Managed clusters, on a real control plane. `KUBEBUILDER_ASSETS` selects the Kubernetes version.

mod adoption;
mod cluster;
mod commands;
mod incident;
mod lifecycle;
mod plugin;
mod policy;
mod runs;
mod without_controller;
