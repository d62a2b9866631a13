//! The Pod of deploy/install.yaml under containerd and runc, against a real API server.
//!
//! The test plays the kubelet: it turns the Pod into CRI requests, mounts the service account and sends the probes.
//! `.ci/run image` builds the static binary and runs the test in private namespaces, whose loopback the Pod shares.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};

use crate::containerd::Containerd;
use crate::objects::{NAMESPACE, charted, image_user, installed, read, root, template, text};
use crate::support::controlplane::{ControlPlane, Options};
use crate::support::skip::skip;

const IMAGE: &str = "localhost/cronjob-controller:test";

/// The image configuration that deploy/Dockerfile sets.
fn image_config() -> Value {
    let dockerfile = read("deploy/Dockerfile");
    let value = |instruction: &str| dockerfile.lines().find_map(|line| line.strip_prefix(instruction)).unwrap();
    let list = |instruction| serde_json::from_str::<Value>(value(instruction)).unwrap();
    json!({"User": value("USER "), "Entrypoint": list("ENTRYPOINT "), "Cmd": list("CMD ")})
}

/// The CRI form of Kubernetes security contexts, of which later ones take precedence.
fn security_context(contexts: &[&Value]) -> Value {
    let mut cri = json!({"namespaceOptions": {"network": "NODE", "pid": "CONTAINER"}});
    for (field, value) in contexts.iter().flat_map(|context| context.as_object().unwrap()) {
        match field.as_str() {
            "runAsUser" | "runAsGroup" => cri[field] = json!({ "value": value }),
            "fsGroup" => cri["supplementalGroups"] = json!([value]),
            "seccompProfile" => cri["seccomp"] = json!({"profileType": value["type"]}),
            "allowPrivilegeEscalation" => cri["noNewPrivs"] = (value == false).into(),
            "readOnlyRootFilesystem" => cri["readonlyRootfs"] = value.clone(),
            "capabilities" => cri[field] = json!({"addCapabilities": value["add"], "dropCapabilities": value["drop"]}),
            // The kubelet checks this itself; the test checks the user of the process.
            "runAsNonRoot" => {}
            other => panic!("securityContext.{other} has no CRI translation in this test"),
        }
    }
    cri
}

fn service_account_mount(plane: &ControlPlane, pod: &Value) -> Value {
    assert_ne!(pod["automountServiceAccountToken"], false);
    let folder = plane.path("serviceaccount");
    fs::create_dir_all(&folder).unwrap();
    let token = plane.kubectl_ok(&["create", "token", text(&pod["serviceAccountName"]), "-n", NAMESPACE]);
    fs::write(folder.join("token"), token.trim()).unwrap();
    fs::write(folder.join("namespace"), NAMESPACE).unwrap();
    fs::copy(plane.path("ca.crt"), folder.join("ca.crt")).unwrap();
    json!({"containerPath": "/var/run/secrets/kubernetes.io/serviceaccount", "hostPath": folder, "readonly": true})
}

/// Whether an `httpGet` probe of the container succeeds.
fn probe(container: &Value, name: &str) -> Option<()> {
    let get = &container[name]["httpGet"];
    let port = container["ports"].as_array().unwrap().iter().find(|port| port["name"] == get["port"]).unwrap();
    let mut stream = TcpStream::connect(format!("127.0.0.1:{}", port["containerPort"])).ok()?;
    write!(stream, "GET {} HTTP/1.1\r\nHost: pod\r\nConnection: close\r\n\r\n", text(&get["path"])).ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    response.starts_with("HTTP/1.1 200 ").then_some(())
}

struct Node {
    containerd: Containerd,
    plane: ControlPlane,
    /// The CRI status of the controller's image.
    image: Value,
}

impl Node {
    /// Starts a Pod and returns the id of its container.
    fn start(&self, name: &str, pod: &Value) -> Result<Value, String> {
        let Self { containerd, plane, image } = self;
        let container = &pod["containers"][0];
        assert!(container["env"].is_null() && container["volumeMounts"].is_null(), "not translated in this test");
        let sandbox = json!({
            "metadata": {"name": name, "uid": name, "namespace": NAMESPACE}, "logDirectory": plane.path(""),
            "dnsConfig": {"servers": ["127.0.0.1"]},
            "linux": {"securityContext": security_context(&[&pod["securityContext"]])},
        });
        let sandbox_id = containerd.runtime("RunPodSandbox", &json!({ "config": sandbox }))?["podSandboxId"].take();
        // The kubelet defaults a container's user to the image's. It does not do so for the sandbox.
        let defaults = json!({"runAsUser": image["uid"]["value"]});
        let context = security_context(&[&defaults, &pod["securityContext"], &container["securityContext"]]);
        let (host, port) = plane.server.trim_start_matches("https://").rsplit_once(':').unwrap();
        let variables = [("KUBERNETES_SERVICE_HOST", host), ("KUBERNETES_SERVICE_PORT", port)];
        let config = json!({
            "metadata": {"name": container["name"]}, "image": {"image": IMAGE}, "logPath": format!("{name}.log"),
            "command": container["command"], "args": container["args"], "linux": {"securityContext": context},
            "envs": variables.map(|(key, value)| json!({"key": key, "value": BASE64_STANDARD.encode(value)})),
            "mounts": [service_account_mount(plane, pod)],
        });
        let request = json!({"podSandboxId": sandbox_id, "config": config, "sandboxConfig": sandbox});
        let mut created = containerd.runtime("CreateContainer", &request)?;
        containerd.runtime("StartContainer", &created)?;
        Ok(created["containerId"].take())
    }

    /// The Pod passes its probes, runs confined as `user`, starts a CronJob's Job, and exits cleanly when stopped.
    async fn check(&self, name: &str, pod: &Value, user: u32) {
        let Self { containerd, plane, .. } = self;
        let (job, scheduled) = plane.create_overdue_cronjob(name);
        let id = self.start(name, pod).unwrap();
        for kind in ["livenessProbe", "readinessProbe"] {
            plane.eventually(name, kind, || probe(&pod["containers"][0], kind)).await;
        }
        let status = || containerd.runtime("ContainerStatus", &json!({"containerId": id, "verbose": true})).unwrap();
        let info: Value = serde_json::from_str(text(&status()["info"]["info"])).unwrap();
        assert_eq!(info["runtimeSpec"]["root"]["readonly"], true);
        let process = fs::read_to_string(format!("/proc/{}/status", info["pid"])).unwrap();
        let (uid, gid) = (format!("Uid:\t{user}\t"), format!("Gid:\t{}\t", image_user().1));
        for line in [&uid, &gid, "CapBnd:\t0000000000000000", "NoNewPrivs:\t1", "Seccomp:\t2"] {
            assert!(process.contains(line), "no {line:?} in {process}");
        }
        let job = plane.eventually(name, &job, || plane.object(&job)).await;
        assert_eq!(job["metadata"]["annotations"]["batch.kubernetes.io/cronjob-scheduled-timestamp"], scheduled);
        let stop = json!({"containerId": id, "timeout": pod["terminationGracePeriodSeconds"]});
        containerd.runtime("StopContainer", &stop).unwrap();
        assert_eq!(status()["status"]["reason"], "Completed", "{}", plane.logged(name));
    }
}

#[tokio::test]
async fn the_image_starts_a_cronjob_under_containerd() {
    let test = "the_image_starts_a_cronjob_under_containerd";
    let Some(binary) = std::env::var_os("CRONJOB_STATIC_BINARY") else {
        return skip(test, "run `.ci/run image` as root");
    };
    // Without a default route the server cannot choose an address.
    let options = Options { apiserver: vec!["--advertise-address=127.0.0.1".to_owned()] };
    let Some(mut plane) = ControlPlane::start(test, options).await else { return };
    plane.kubectl_ok(&["apply", "-f", root().join("deploy/install.yaml").to_str().unwrap()]);
    let containerd = Containerd::start(&mut plane).await;
    let image = containerd.import(&plane, IMAGE, Path::new(&binary), &image_config()).await;
    let node = Node { containerd, plane, image };
    let shipped = template(&installed())["spec"].clone();
    node.check("shipped", &shipped, image_user().0).await;

    // OpenShift's admission adds these two fields, from the namespace's range.
    let (mut assigned, user) = (shipped.clone(), 1_000_680_000);
    assigned["securityContext"]["fsGroup"] = json!(user);
    assigned["containers"][0]["securityContext"]["runAsUser"] = json!(user);
    node.check("assigned-user", &assigned, user).await;

    let mut invalid = shipped;
    invalid["securityContext"]["runAsGroup"] = json!(65532);
    let error = node.start("group-without-user", &invalid).unwrap_err();
    assert!(error.contains("is specified without user"), "{error}");
}

#[test]
fn the_chart_sets_a_group_on_the_pod_only_with_a_user() {
    for (values, expected) in [
        (&[][..], json!([null, 65532])),
        (&["podSecurityContext.runAsGroup=0"], json!([null, 0])),
        (&["podSecurityContext.runAsGroup=null"], json!([null, null])),
        (&["podSecurityContext.runAsUser=7", "podSecurityContext.runAsGroup=8"], json!([8, null])),
        (&["securityContext.runAsUser=7", "securityContext.runAsGroup=0"], json!([null, 0])),
    ] {
        let test = "the_chart_sets_a_group_on_the_pod_only_with_a_user";
        let Some(objects) = charted(test, "cronjob-controller", values) else { return };
        let pod = &template(&objects)["spec"];
        let groups = [pod, &pod["containers"][0]].map(|it| &it["securityContext"]["runAsGroup"]);
        assert_eq!(json!(groups), expected, "{values:?}");
    }
}
