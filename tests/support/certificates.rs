//! Throw-away certificates: one authority, what it signs, and the key pair of service account tokens.

use std::path::{Path, PathBuf};

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose, SanType,
};

/// An authority of one control plane; its files lie in `folder`.
pub(crate) struct Authority {
    folder: PathBuf,
    issuer: CertifiedIssuer<'static, KeyPair>,
}

impl Authority {
    /// Makes the authority and writes `ca.crt`, and `sa.key` and `sa.pub` for service account tokens.
    pub(crate) fn new(folder: &Path) -> Self {
        let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
        params.distinguished_name = name("throw-away authority", None);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
        let issuer = CertifiedIssuer::self_signed(params, new_key()).unwrap();
        std::fs::write(folder.join("ca.crt"), issuer.pem()).unwrap();
        let tokens = new_key();
        std::fs::write(folder.join("sa.key"), tokens.serialize_pem()).unwrap();
        std::fs::write(folder.join("sa.pub"), tokens.public_key_pem()).unwrap();
        Self { folder: folder.to_owned(), issuer }
    }

    /// Writes `NAME.crt` and `NAME.key` of a server on loopback.
    pub(crate) fn server(&self, file: &str) {
        let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
        params.subject_alt_names.push(SanType::IpAddress([127, 0, 0, 1].into()));
        params.distinguished_name = name("kube-apiserver", None);
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        self.sign(file, params);
    }

    /// Writes `NAME.crt` and `NAME.key` of the user `user` in `group`.
    pub(crate) fn user(&self, file: &str, user: &str, group: Option<&str>) {
        let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
        params.distinguished_name = name(user, group);
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        self.sign(file, params);
    }

    fn sign(&self, file: &str, params: CertificateParams) {
        let key = new_key();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        std::fs::write(self.folder.join(format!("{file}.crt")), certificate.pem()).unwrap();
        std::fs::write(self.folder.join(format!("{file}.key")), key.serialize_pem()).unwrap();
    }
}

/// The API server checks a token or a certificate for each request, which is several times slower with rcgen's default, P-384.
fn new_key() -> KeyPair {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()
}

fn name(common: &str, organization: Option<&str>) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    name.push(DnType::CommonName, common);
    if let Some(organization) = organization {
        name.push(DnType::OrganizationName, organization);
    }
    name
}
