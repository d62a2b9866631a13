//! A containerd of the test's own, with its socket and state in the control plane's folder. CRI calls go through grpcurl.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

use crate::support::controlplane::ControlPlane;

pub(crate) struct Containerd {
    folder: PathBuf,
}

/// A path that `.ci/run` passes in the environment.
fn path_in(variable: &str) -> PathBuf {
    std::env::var_os(variable).unwrap_or_else(|| panic!("{variable} is not set: use `.ci/run image`")).into()
}

/// Standard output of a command, or standard error if it fails.
fn output(command: &mut Command) -> Result<Vec<u8>, String> {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    if output.status.success() { Ok(output.stdout) } else { Err(String::from_utf8_lossy(&output.stderr).into_owned()) }
}

impl Containerd {
    pub(crate) async fn start(plane: &mut ControlPlane) -> Self {
        // Shims and runc keep state under /run whatever the configuration says.
        assert!(fs::read_dir("/run").unwrap().next().is_none(), "/run is not private: use `.ci/run image`");
        let this = Self { folder: plane.path("containerd") };
        fs::create_dir(&this.folder).unwrap();
        let config = this.folder.join("config.toml");
        fs::write(&config, include_str!("containerd.toml").replace("@FOLDER@", this.folder.to_str().unwrap())).unwrap();
        plane.spawn("containerd", Command::new("containerd").arg("--config").arg(config));
        plane.eventually("containerd", "the CRI", || this.runtime("ListPodSandbox", &json!({})).ok()).await;
        let pause = json!({"User": "65535:65535", "Entrypoint": ["/catatonit", "-P"]});
        this.import(plane, "localhost/pause:test", &path_in("CRONJOB_CATATONIT"), &pause).await;
        this
    }

    /// Imports an image that holds only `binary`, and returns its CRI status.
    pub(crate) async fn import(&self, plane: &ControlPlane, name: &str, binary: &Path, config: &Value) -> Value {
        let work = tempfile::tempdir_in(&self.folder).unwrap();
        let write = |file: &str, content: &[u8]| fs::write(work.path().join(file), content).unwrap();
        let mut tar = Command::new("tar");
        tar.args(["-ch", "--mode=755", "-C"]).arg(binary.parent().unwrap()).arg(binary.file_name().unwrap());
        let layer = output(&mut tar).unwrap();
        let hash: Vec<_> = digest(&SHA256, &layer).as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        let config = json!({
            "os": "linux", "architecture": if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" },
            "config": config, "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{}", hash.concat())]},
        });
        let manifest = json!([{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]);
        write("layer.tar", &layer);
        write("config.json", config.to_string().as_bytes());
        write("manifest.json", manifest.to_string().as_bytes());
        let files = ["-cf", "image.tar", "manifest.json", "config.json", "layer.tar"];
        output(Command::new("tar").current_dir(&work).args(files)).unwrap();
        let import = ["--namespace=k8s.io", "images", "import", "--snapshotter=native", "image.tar"];
        output(Command::new("ctr").current_dir(&work).arg("--address").arg(self.socket()).args(import)).unwrap();
        let request = json!({"image": {"image": name}});
        let status = || self.call("ImageService/ImageStatus", &request).unwrap().get("image").cloned();
        plane.eventually("containerd", name, status).await
    }

    /// Calls a method of the CRI's `RuntimeService`.
    pub(crate) fn runtime(&self, method: &str, request: &Value) -> Result<Value, String> {
        self.call(&format!("RuntimeService/{method}"), request)
    }

    fn call(&self, method: &str, request: &Value) -> Result<Value, String> {
        let mut command = Command::new("grpcurl");
        command
            .args(["-plaintext", "-max-time=120", "-proto=api.proto", "-import-path"])
            .arg(path_in("CRONJOB_CRI_API"));
        command.args(["-d", &request.to_string(), &format!("unix://{}", self.socket().display())]);
        output(command.arg(format!("runtime.v1.{method}"))).map(|json| serde_json::from_slice(&json).unwrap())
    }

    fn socket(&self) -> PathBuf {
        self.folder.join("containerd.sock")
    }
}

impl Drop for Containerd {
    /// Removes all Pods, whose cgroups would outlive the namespaces.
    fn drop(&mut self) {
        let pods = self.runtime("ListPodSandbox", &json!({})).unwrap_or_default();
        for pod in pods["items"].as_array().into_iter().flatten() {
            if let Err(error) = self.runtime("RemovePodSandbox", &json!({"podSandboxId": pod["id"]})) {
                eprintln!("cannot remove Pod {}: {error}", pod["id"]);
            }
        }
    }
}
