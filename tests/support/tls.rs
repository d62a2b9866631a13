//! The TLS settings of the servers that tests start.

use tokio_rustls::rustls::crypto::aws_lc_rs::default_provider;
use tokio_rustls::rustls::{ConfigBuilder, ServerConfig, WantsVerifier};

/// A server with the default algorithms and protocol versions.
pub(crate) fn server() -> ConfigBuilder<ServerConfig, WantsVerifier> {
    ServerConfig::builder_with_provider(default_provider().into()).with_safe_default_protocol_versions().unwrap()
}
