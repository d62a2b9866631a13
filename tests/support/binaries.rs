//! Finds the programs of the real control plane.
//!
//! The folder named by `KUBEBUILDER_ASSETS` comes first (the convention of setup-envtest: etcd, kube-apiserver, kubectl), then
//! `target/controlplane`, where `tests/controlplane/build` puts them, and then `PATH`, which has to supply Helm.

use std::path::{Path, PathBuf};

/// The path of `program`. Panics if it is missing.
pub(crate) fn find(program: &str) -> PathBuf {
    let found = folders().into_iter().map(|folder| folder.join(program)).find(|path| path.is_file());
    found.unwrap_or_else(|| {
        panic!("no {program} in KUBEBUILDER_ASSETS, target/controlplane or PATH; see docs/development/clusters.md")
    })
}

fn folders() -> Vec<PathBuf> {
    let assets = std::env::var_os("KUBEBUILDER_ASSETS").map(PathBuf::from);
    let built = Path::new(env!("CARGO_MANIFEST_DIR")).join("target/controlplane");
    let path = std::env::var_os("PATH").unwrap_or_default();
    assets.into_iter().chain([built]).chain(std::env::split_paths(&path)).collect()
}
