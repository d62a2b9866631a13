//! Finds the programs of the real control plane.
//!
//! The folder named by `KUBEBUILDER_ASSETS` comes first (the convention of setup-envtest: etcd, kube-apiserver, kubectl), then
//! `target/controlplane`, where `tests/controlplane/build` puts them.

use std::path::{Path, PathBuf};

/// The path of `program`. Panics if it is missing.
pub(crate) fn find(program: &str) -> PathBuf {
    let found = folders().into_iter().map(|folder| folder.join(program)).find(|path| path.is_file());
    found.unwrap_or_else(|| {
        panic!("no {program} in KUBEBUILDER_ASSETS or target/controlplane: run tests/controlplane/build (needs Go)")
    })
}

fn folders() -> Vec<PathBuf> {
    let assets = std::env::var_os("KUBEBUILDER_ASSETS").map(PathBuf::from);
    let built = Path::new(env!("CARGO_MANIFEST_DIR")).join("target/controlplane");
    assets.into_iter().chain([built]).collect()
}
