//! Tests of loading and reloading the serving certificate, with real files and TLS handshakes in memory.

use std::fs;

use tempfile::TempDir;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};
use tokio_util::task::TaskTracker;

use super::*;
use crate::telemetry::{Exposition, Registry};

/// A temporary directory for `tls.crt` and `tls.key`, and the metrics that loading them reports to.
struct Files {
    folder: TempDir,
    registry: Registry,
    metrics: PortMetrics,
}

/// Generates a self-signed certificate for `name`, and returns it and its key as PEM.
fn pair(name: &str) -> (String, String) {
    let generated = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
    (generated.cert.pem(), generated.signing_key.serialize_pem())
}

impl Files {
    fn new() -> Self {
        let registry = Registry::new();
        let metrics = registry.register(PortMetrics::register);
        Self { folder: tempfile::tempdir().unwrap(), registry, metrics }
    }

    fn write(&self, (certificate, key): &(String, String)) {
        fs::write(self.path("tls.crt"), certificate).unwrap();
        fs::write(self.path("tls.key"), key).unwrap();
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn load(&self) -> Result<Certificate, CertificateError> {
        let source = CertificateSource::Files { certificate: self.path("tls.crt"), key: self.path("tls.key") };
        Certificate::load(source, self.metrics.clone())
    }

    /// The values of the load counter for the results `loaded` and `broken`.
    fn loads(&self) -> (usize, usize) {
        let text = self.registry.encode(Exposition::PrometheusText).unwrap();
        let count = |result: &str| {
            let start = format!("cronjob_controller_tls_certificate_loads_total{{result=\"{result}\"}} ");
            text.lines().find_map(|line| line.strip_prefix(&start)).unwrap().parse().unwrap()
        };
        (count("loaded"), count("broken"))
    }

    /// The value of the expiry gauge.
    fn expiry_s(&self) -> i64 {
        let text = self.registry.encode(Exposition::PrometheusText).unwrap();
        let start = "cronjob_controller_tls_certificate_expiry_timestamp_seconds ";
        text.lines().find_map(|line| line.strip_prefix(start)).unwrap().parse().unwrap()
    }
}

/// Generates a certificate that expires on December 31 of `year`, and returns it and its key as PEM.
fn pair_until(year: i32) -> (String, String) {
    let (mut params, key) =
        (rcgen::CertificateParams::new(["a".to_owned()]).unwrap(), rcgen::KeyPair::generate().unwrap());
    params.not_after = rcgen::date_time_ymd(year, 12, 31);
    (params.self_signed(&key).unwrap().pem(), key.serialize_pem())
}

#[tokio::test(start_paused = true)]
async fn the_expiry_gauge_follows_the_certificate_in_use() {
    let (files, tasks, shutdown) = (Files::new(), TaskTracker::new(), CancellationToken::new());
    assert_eq!(files.expiry_s(), 0);
    let end_of_year =
        |year| chrono::NaiveDate::from_ymd_opt(year, 12, 31).unwrap().and_hms_opt(0, 0, 0).unwrap().and_utc();
    files.write(&pair_until(2030));
    tasks.spawn(files.load().unwrap().watch(shutdown.clone()));
    assert_eq!(files.expiry_s(), end_of_year(2030).timestamp());
    files.write(&pair_until(2055));
    sleep(2 * RELOAD_INTERVAL).await;
    assert_eq!(files.expiry_s(), end_of_year(2055).timestamp());
    files.write(&("broken".to_owned(), "broken".to_owned()));
    sleep(2 * RELOAD_INTERVAL).await;
    assert_eq!(files.expiry_s(), end_of_year(2055).timestamp());
    shutdown.cancel();
}

/// Performs a TLS handshake as a client that trusts only the PEM certificate `trusted` and supports only `version`.
async fn handshake(
    acceptor: &TlsAcceptor,
    trusted: &str,
    name: &'static str,
    version: &'static rustls::SupportedProtocolVersion,
) -> Result<(), String> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(trusted.as_bytes()).unwrap()).unwrap();
    let client = ClientConfig::builder_with_provider(Arc::new(provider()))
        .with_protocol_versions(&[version])
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let (client_io, server_io) = tokio::io::duplex(64 * 1024);
    let connector = tokio_rustls::TlsConnector::from(Arc::new(client));
    let server = acceptor.accept(server_io);
    let client = connector.connect(ServerName::try_from(name).unwrap(), client_io);
    let (client, _server) = tokio::join!(client, server);
    client.map(drop).map_err(|error| error.to_string())
}

/// Whether `acceptor` serves the certificate of `pair`.
async fn serves(acceptor: &TlsAcceptor, pair: &(String, String), name: &'static str) -> bool {
    handshake(acceptor, &pair.0, name, &rustls::version::TLS13).await.is_ok()
}

#[tokio::test]
async fn a_certificate_from_files_is_served_over_tls_12_and_13() {
    let (files, one) = (Files::new(), pair("one.example"));
    files.write(&one);
    let acceptor = files.load().unwrap().acceptor().unwrap();
    for version in [&rustls::version::TLS12, &rustls::version::TLS13] {
        assert_eq!(handshake(&acceptor, &one.0, "one.example", version).await, Ok(()));
    }
    assert!(!serves(&acceptor, &pair("one.example"), "one.example").await, "another key of that name is not trusted");
}

#[test]
fn the_self_signed_certificate_suits_a_client_that_supports_only_p256() {
    let only_p256 = [rustls::SignatureScheme::ECDSA_NISTP256_SHA256];
    assert!(self_signed().unwrap().key.choose_scheme(&only_p256).is_some());
}

#[tokio::test]
async fn each_self_signed_certificate_is_different() {
    let make =
        || Certificate::load(CertificateSource::SelfSigned, Registry::new().register(PortMetrics::register)).unwrap();
    let der = |generated: &Certificate| generated.resolver.0.read().cert[0].clone();
    let (one, other) = (make(), make());
    assert_ne!(der(&one), der(&other));
    let acceptor = one.acceptor().unwrap();
    let pem = format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", {
        use base64::Engine;
        base64::engine::general_purpose::STANDARD.encode(der(&one))
    });
    assert_eq!(handshake(&acceptor, &pem, "localhost", &rustls::version::TLS13).await, Ok(()));
    let shutdown = CancellationToken::new();
    one.watch(shutdown).await;
}

#[test]
fn the_error_says_why_the_files_are_unusable() {
    let files = Files::new();
    let error = |files: &Files| {
        let (certificate, key) = (files.path("tls.crt"), files.path("tls.key"));
        let pair = PemContents::read(&certificate, &key).and_then(|contents| contents.parse(&certificate, &key));
        pair.err().unwrap().to_string()
    };
    assert!(error(&files).contains("tls.crt: No such file"), "{}", error(&files));
    let (one, other) = (pair("one.example"), pair("other.example"));
    files.write(&("no certificate".to_owned(), one.1.clone()));
    assert!(error(&files).contains("tls.crt holds no certificate in PEM form"), "{}", error(&files));
    files.write(&(one.0.clone(), one.0.clone()));
    assert!(error(&files).contains("tls.key holds no private key in PEM form"), "{}", error(&files));
    files.write(&(one.0, other.1));
    assert!(error(&files).starts_with("the certificate and its key cannot be used"), "{}", error(&files));
}

#[tokio::test(start_paused = true)]
async fn files_that_are_unusable_at_startup_are_loaded_once_repaired() {
    let (one, other) = (pair("one.example"), pair("one.example"));
    for broken in [None, Some((one.0.clone(), other.1.clone()))] {
        let (files, tasks, shutdown) = (Files::new(), TaskTracker::new(), CancellationToken::new());
        if let Some(broken) = &broken {
            files.write(broken);
        }
        let certificate = files.load().unwrap();
        let acceptor = certificate.acceptor().unwrap();
        tasks.spawn(certificate.watch(shutdown.clone()));
        sleep(3 * RELOAD_INTERVAL).await;
        assert!(!serves(&acceptor, &one, "one.example").await);
        assert_eq!(files.loads(), (0, 1), "reported once");
        files.write(&one);
        sleep(2 * RELOAD_INTERVAL).await;
        assert!(serves(&acceptor, &one, "one.example").await);
        assert_eq!(files.loads(), (1, 1));
        shutdown.cancel();
    }
}

#[tokio::test(start_paused = true)]
async fn a_changed_certificate_is_served_and_a_broken_one_is_not() {
    let (files, tasks, shutdown) = (Files::new(), TaskTracker::new(), CancellationToken::new());
    let (one, other) = (pair("one.example"), pair("one.example"));
    files.write(&one);
    let certificate = files.load().unwrap();
    let acceptor = certificate.acceptor().unwrap();
    tasks.spawn(certificate.watch(shutdown.clone()));
    files.write(&(other.0.clone(), one.1.clone()));
    sleep(3 * RELOAD_INTERVAL).await;
    assert!(serves(&acceptor, &one, "one.example").await);
    assert_eq!(files.loads(), (0, 1), "a broken pair is reported once");
    fs::remove_file(files.path("tls.crt")).unwrap();
    sleep(3 * RELOAD_INTERVAL).await;
    assert!(serves(&acceptor, &one, "one.example").await);
    assert_eq!(files.loads(), (0, 2), "a missing file is reported once");
    // A named pipe without a writer must not block the reload.
    assert!(std::process::Command::new("mkfifo").arg(files.path("tls.crt")).status().unwrap().success());
    sleep(3 * RELOAD_INTERVAL).await;
    assert_eq!(files.loads(), (0, 2));
    fs::remove_file(files.path("tls.crt")).unwrap();
    files.write(&other);
    sleep(3 * RELOAD_INTERVAL).await;
    assert!(serves(&acceptor, &other, "one.example").await && !serves(&acceptor, &one, "one.example").await);
    assert_eq!(files.loads(), (1, 2));
    shutdown.cancel();
    tasks.close();
    tasks.wait().await;
}

#[tokio::test(start_paused = true)]
async fn a_secret_is_reloaded_after_the_kubelet_swaps_its_symlink() {
    use std::os::unix::fs::symlink;
    let (files, tasks, shutdown) = (Files::new(), TaskTracker::new(), CancellationToken::new());
    let (one, other) = (pair("one.example"), pair("one.example"));
    for (version, pair) in [("..v1", &one), ("..v2", &other)] {
        fs::create_dir(files.path(version)).unwrap();
        fs::write(files.path(version).join("tls.crt"), &pair.0).unwrap();
        fs::write(files.path(version).join("tls.key"), &pair.1).unwrap();
    }
    symlink("..v1", files.path("..data")).unwrap();
    for name in ["tls.crt", "tls.key"] {
        symlink(format!("..data/{name}"), files.path(name)).unwrap();
    }
    let certificate = files.load().unwrap();
    let acceptor = certificate.acceptor().unwrap();
    tasks.spawn(certificate.watch(shutdown.clone()));
    symlink("..v2", files.path("..new")).unwrap();
    fs::rename(files.path("..new"), files.path("..data")).unwrap();
    sleep(2 * RELOAD_INTERVAL).await;
    assert!(serves(&acceptor, &other, "one.example").await);
    assert_eq!(files.loads(), (1, 0));
    shutdown.cancel();
}
