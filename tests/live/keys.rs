//! The commands connect to a real API server with each kind of key. OpenSSL writes the keys and the certificates, so that they
//! do not come from the library under test.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;

use crate::support::controlplane::{ControlPlane, Options};
use crate::support::process::{binary, text};

/// A CA, a server and a client that all have the same kind of key.
struct Case {
    /// Also the server's host name.
    name: &'static str,
    /// The arguments with which OpenSSL prints a new key.
    generate: &'static str,
    /// The hash of the CA's signatures. Ed25519 has no choice.
    hash: &'static str,
}

const CASES: [Case; 10] = [
    Case { name: "rsa-2048-pkcs1", generate: "genrsa -traditional 2048", hash: "-sha256" },
    Case { name: "rsa-3072-pkcs8", generate: "genrsa 3072", hash: "-sha384" },
    Case { name: "rsa-4096-pkcs1", generate: "genrsa -traditional 4096", hash: "-sha512" },
    // Without `-noout`, a block of parameters comes before the key.
    Case { name: "p256-sec1", generate: "ecparam -genkey -name prime256v1", hash: "-sha256" },
    Case { name: "p256-pkcs8", generate: "genpkey -algorithm EC -pkeyopt group:P-256", hash: "-sha512" },
    Case { name: "p384-sec1", generate: "ecparam -genkey -noout -name secp384r1", hash: "-sha384" },
    Case { name: "p384-pkcs8", generate: "genpkey -algorithm EC -pkeyopt group:P-384", hash: "-sha512" },
    Case { name: "p521-sec1", generate: "ecparam -genkey -noout -name secp521r1", hash: "-sha512" },
    Case { name: "p521-pkcs8", generate: "genpkey -algorithm EC -pkeyopt group:P-521", hash: "-sha256" },
    Case { name: "ed25519", generate: "genpkey -algorithm ED25519", hash: "" },
];

#[tokio::test]
#[ignore = "needs a control plane and OpenSSL"]
async fn each_kind_of_key_works_for_the_ca_the_server_and_the_client() {
    let root = tempfile::tempdir().unwrap();
    let mut options = Options::default();
    let mut client_authorities = String::new();
    for case in &CASES {
        let folder = root.path().join(case.name);
        write_certificates(case, &folder);
        client_authorities += &fs::read_to_string(folder.join("ca.crt")).unwrap();
        let server = folder.join("server").display().to_string();
        options.apiserver.push(format!("--tls-sni-cert-key={server}.crt,{server}.key:{}", case.name));
    }
    let mut plane = ControlPlane::start(options).await;
    client_authorities += &fs::read_to_string(plane.path("ca.crt")).unwrap();
    fs::write(plane.path("ca.crt"), client_authorities).unwrap();
    plane.restart(|_| {}).await;

    let mut failures = Vec::new();
    for case in &CASES {
        let kubeconfig = root.path().join(case.name).join("kubeconfig");
        let cluster = json!({"server": plane.server, "tls-server-name": case.name, "certificate-authority": "ca.crt"});
        let content = json!({"current-context": "c", "clusters": [{"name": "c", "cluster": cluster}],
            "users": [{"name": "c", "user": {"client-certificate": "client.crt", "client-key": "client.key"}}],
            "contexts": [{"name": "c", "context": {"cluster": "c", "user": "c"}}]});
        fs::write(&kubeconfig, content.to_string()).unwrap();
        // RBAC allows this only if the server has accepted the client's certificate.
        let output = binary().args(["list", "-A"]).env("KUBECONFIG", kubeconfig).output().unwrap();
        if !output.status.success() {
            failures.push(format!("{}: {}", case.name, text(&output.stderr)));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

/// Writes `.key` and `.crt` of `ca`, `server` and `client` into the new directory `folder`.
fn write_certificates(case: &Case, folder: &Path) {
    fs::create_dir(folder).unwrap();
    let Case { name, generate, hash } = case;
    let issued = "-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE";
    for (file, fields) in [
        ("ca", format!("-subj /CN={name} -addext basicConstraints=CA:TRUE")),
        ("server", format!("-subj /CN=server {issued} -addext subjectAltName=DNS:{name}")),
        ("client", format!("-subj /O=system:masters/CN=client {issued}")),
    ] {
        fs::write(folder.join(format!("{file}.key")), openssl(folder, generate)).unwrap();
        openssl(folder, &format!("req -x509 -config /dev/null {hash} -key {file}.key -out {file}.crt {fields}"));
    }
}

fn openssl(folder: &Path, arguments: &str) -> Vec<u8> {
    let output = Command::new("openssl").current_dir(folder).args(arguments.split_whitespace()).output();
    let output = output.expect("openssl on the PATH");
    assert!(output.status.success(), "openssl {arguments}: {}", text(&output.stderr));
    output.stdout
}
