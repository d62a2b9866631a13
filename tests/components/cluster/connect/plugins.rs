//! Exec plugins and `auth-provider`. Expiry is tested in virtual time, next to the credential cache.

use futures::future::join_all;
use serde_json::{Value, json};

use super::mock::{Pair, any_cluster};
use super::{Home, assert_fails, post};

const VERSION: &str = "client.authentication.k8s.io/v1";

/// A user whose plugin records its input in `runs` and prints the file `secret`, which is set to `status`.
fn plugin(home: &Home, status: Value) -> Value {
    let output = home.write("secret", json!({"apiVersion": VERSION, "kind": "ExecCredential", "status": status}));
    json!({"token": "", "exec": {"apiVersion": VERSION, "command": "sh", "interactiveMode": "Never",
        "args": ["-c", r#"echo "$KUBERNETES_EXEC_INFO" >> "$RUNS"; cat "$0""#, output],
        "env": [{"name": "RUNS", "value": home.path("runs")}], "provideClusterInfo": true}})
}

fn certificate(name: &str, token: &str) -> Value {
    let pair = Pair::new(name);
    json!({"token": token, "clientCertificateData": pair.certificate.pem(), "clientKeyData": pair.key.serialize_pem()})
}

#[tokio::test]
async fn a_plugin_runs_once_for_all_clients_and_returns_a_token_a_certificate_or_both() {
    for (status, expected) in [
        (json!({"token": "t", "clientCertificateData": "", "clientKeyData": ""}), "200 Bearer t"),
        (certificate("me", ""), "200 CN=me"),
        (certificate("me", "t"), "200 Bearer t CN=me"),
    ] {
        let (home, cluster) = (Home::new(), any_cluster().await);
        let clients = home.connect(cluster.clone(), plugin(&home, status)).await.unwrap();
        for client in [&clients.requests, clients.watches.first(), &clients.leases] {
            assert_eq!(post(client).await.unwrap(), expected);
        }
        let input: Value = serde_json::from_str(&home.read("runs")).expect("exactly one run");
        assert_eq!(input["apiVersion"], VERSION);
        assert_eq!(input["spec"]["interactive"], false);
        assert_eq!(input["spec"]["cluster"]["server"], cluster["server"]);
    }
}

#[tokio::test]
async fn concurrent_401_responses_rerun_the_plugin_once_and_every_request_succeeds() {
    for (old, new, expected) in [
        (json!({"token": "expired"}), json!({"token": "new"}), "200 Bearer new"),
        (certificate("expired", ""), certificate("new", ""), "200 CN=new"),
    ] {
        let home = Home::new();
        let clients = home.connect(any_cluster().await, plugin(&home, old)).await.unwrap();
        plugin(&home, new);
        let all = [&clients.requests, clients.watches.first(), &clients.leases].repeat(5);
        for response in join_all(all.into_iter().map(post)).await {
            assert_eq!(response.unwrap(), expected);
        }
        assert_eq!(home.read("runs").lines().count(), 2);
    }
}

#[tokio::test]
async fn a_401_that_renewal_cannot_fix_reaches_the_caller_with_its_cause() {
    let home = Home::new();
    let clients = home.connect(any_cluster().await, plugin(&home, json!({"token": "expired"}))).await.unwrap();
    assert_eq!(post(&clients.requests).await.unwrap(), "401 Bearer expired");
    std::fs::remove_file(home.path("secret")).unwrap();
    let response = post(&clients.requests).await.unwrap();
    assert!(response.starts_with("401") && response.contains("exit status: 1"), "{response}");
    assert!(!response.contains("secret"), "{response}");
}

#[tokio::test]
async fn an_unusable_plugin_is_named_without_its_arguments_or_output() {
    let (home, cluster) = (Home::new(), any_cluster().await);
    let missing = json!({"exec": {"command": "no-such-plugin", "args": ["secret"], "installHint": "Install\n  it.\n"}});
    assert_fails(home.connect(cluster.clone(), missing).await, r#""no-such-plugin": not found. Install it."#);
    for (status, expected) in [
        (json!("secret"), r#""sh": wrote no ExecCredential"#),
        (json!({"token": ""}), "neither a token nor"),
        (json!({"token": "secret\nsecret"}), "status.token"),
        (json!({"clientKeyData": "secret"}), "only one of"),
        (json!({"token": "x".repeat(1 << 20)}), "more than 1024 KiB"),
    ] {
        assert_fails(home.connect(cluster.clone(), plugin(&home, status)).await, expected);
    }
}

#[tokio::test]
async fn an_oidc_token_is_sent_and_its_rejection_is_explained() {
    for (token, expected) in [("valid", "200 Bearer valid"), ("expired", "auth-provider oidc is expired")] {
        let user = json!({"auth-provider": {"name": "oidc", "config": {"id-token": token, "refresh-token": "r"}}});
        let response = post(&Home::new().connect(any_cluster().await, user).await.unwrap().requests).await.unwrap();
        assert!(response.contains(expected), "{response}");
    }
}
