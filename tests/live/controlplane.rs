//! The test control plane starts, reports its version, runs its controllers, and leaves nothing behind.

use std::time::Duration;

use crate::support::controlplane::{ControlPlane, Options};

#[tokio::test]
#[ignore = "needs a control plane"]
async fn a_control_plane_serves_its_release_and_leaves_nothing_behind() {
    let mut plane = ControlPlane::start(Options::default()).await;
    let version = plane.kubectl_ok(&["version", "-o", "json"]);
    let version: serde_json::Value = serde_json::from_str(&version).unwrap();
    assert_eq!(version["clientVersion"]["gitVersion"], version["serverVersion"]["gitVersion"], "{version}");
    plane.start_controller_manager("namespace-controller,garbage-collector-controller", &[]);
    plane.kubectl_ok(&["create", "namespace", "short-lived"]);
    plane.kubectl_ok(&["delete", "namespace", "short-lived", "--timeout=60s"]);
    let (folder, server) = (plane.path(""), plane.server.clone());
    drop(plane);
    assert!(!folder.exists(), "{folder:?} is left");
    let port = server.rsplit(':').next().unwrap().parse::<u16>().unwrap();
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert!(std::net::TcpStream::connect(("127.0.0.1", port)).is_err(), "the server still listens");
}
