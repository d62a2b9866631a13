//! Server and client certificates.

use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::CryptoProvider;
use tokio_rustls::rustls::crypto::aws_lc_rs::{default_provider, kx_group};
use x509_cert::der::{Any, Decode, Encode};

use super::mock::{Pair, Server, any_cluster};
use super::{Home, assert_fails, post};

#[tokio::test]
async fn a_rotated_ca_file_applies_to_the_next_connection() {
    let (home, old, new) = (Home::new(), Pair::new("old"), Pair::new("new"));
    let server = Server::start(&new.issue()).await;
    home.write("ca", old.certificate.pem());
    let clients = home.connect(server.cluster(), json!({})).await.unwrap();
    assert_fails(post(&clients.requests).await, "UnknownIssuer");
    home.write("ca", new.certificate.pem());
    assert_eq!(post(&clients.requests).await.unwrap(), "200 ");
    home.write("ca", "half written");
    assert_eq!(post(clients.watches.first()).await.unwrap(), "200 ");
    *server.tls.lock().unwrap() = old.issue().acceptor();
    assert_fails(post(&clients.leases).await, "UnknownIssuer");
    assert_fails(home.connect(server.cluster(), json!({})).await, "certificate-authority: not a PEM certificate");
}

#[tokio::test]
async fn a_server_certificate_may_be_its_own_ca_and_is_still_verified() {
    let attempt = async |served: &Pair, trusted: &Pair, name: &str| {
        let home = Home::new();
        home.write("ca", trusted.certificate.pem());
        let mut cluster = Server::start(served).await.cluster();
        cluster["tls-server-name"] = name.into();
        post(&home.connect(cluster, json!({})).await.unwrap().requests).await
    };
    let (own, expired) = (Pair::new("own"), Pair::until("own", 2000));
    assert_eq!(attempt(&own, &own, "").await.unwrap(), "200 ");
    assert_fails(attempt(&own, &own, "other.test").await, "not valid for name");
    assert_fails(attempt(&expired, &expired, "").await, "expired");
    assert_fails(attempt(&Pair::new("own"), &own, "").await, "invalid peer certificate");
}

#[tokio::test]
async fn a_server_may_require_a_post_quantum_key_exchange_or_lack_it() {
    let (home, authority) = (Home::new(), Pair::new("ca"));
    home.write("ca", authority.certificate.pem());
    let served = authority.issue();
    for only_group in [kx_group::X25519MLKEM768, kx_group::X25519, kx_group::SECP256R1] {
        let provider = CryptoProvider { kx_groups: vec![only_group], ..default_provider() };
        let builder = ServerConfig::builder_with_provider(provider.into()).with_safe_default_protocol_versions();
        let (chain, key) = (vec![served.certificate.der().clone()], served.key.serialize_der().try_into().unwrap());
        let tls = builder.unwrap().with_no_client_auth().with_single_cert(chain, key).unwrap();
        let server = Server::start(&served).await;
        *server.tls.lock().unwrap() = Arc::new(tls).into();
        let clients = home.connect(server.cluster(), json!({})).await.unwrap();
        assert_eq!(post(&clients.requests).await, Ok("200 ".to_owned()), "{only_group:?}");
    }
}

/// Removes the version and the extensions, which are the first and the last of the signed fields.
fn as_version_1(certificate: &[u8]) -> Vec<u8> {
    let mut parts = Vec::<Any>::from_der(certificate).unwrap();
    let signed_fields: Vec<Any> = parts[0].decode_as().unwrap();
    parts[0] = Any::encode_from(&signed_fields[1..signed_fields.len() - 1].to_vec()).unwrap();
    let der = parts.to_der().unwrap();
    assert_eq!(x509_cert::Certificate::from_der(&der).unwrap().tbs_certificate().version(), x509_cert::Version::V1);
    der
}

#[tokio::test]
async fn a_version_1_client_certificate_is_sent_if_its_key_matches() {
    let (home, pair) = (Home::new(), Pair::new("v1"));
    let base64 = BASE64_STANDARD.encode(as_version_1(pair.certificate.der()));
    let pem = format!("-----BEGIN CERTIFICATE-----\n{base64}\n-----END CERTIFICATE-----\n");
    let user = json!({"client-certificate-data": BASE64_STANDARD.encode(pem), "client-key": "key"});
    home.write("key", pair.key.serialize_pem());
    let clients = home.connect(any_cluster().await, user.clone()).await.unwrap();
    assert_eq!(post(&clients.requests).await.unwrap(), "200 CN=v1");
    home.write("key", Pair::new("other").key.serialize_pem());
    assert_fails(home.connect(any_cluster().await, user).await, "does not match");
}

#[tokio::test]
async fn a_rotated_client_certificate_file_is_read_after_a_401() {
    let home = Home::new();
    let write = |pair: Pair| home.write("pem", pair.certificate.pem() + &pair.key.serialize_pem());
    write(Pair::new("expired"));
    let clients = home.connect(any_cluster().await, json!({"client-certificate": "pem", "client-key": "pem"})).await;
    write(Pair::new("new"));
    assert_eq!(post(&clients.unwrap().requests).await.unwrap(), "200 CN=new");
}
