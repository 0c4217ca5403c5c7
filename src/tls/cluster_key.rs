//! The cluster key: a private key with its certificate, in one PEM file that is the same on every node's machine.

use std::sync::Arc;

use ::ring::digest::{Digest, SHA256, digest};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P256_SHA256,
};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};

/// The name in the certificate of every cluster key. Clients do not check host names if they trust such a certificate.
pub(super) const NAME: &str = "ddb cluster key";

/// The cryptography for all connections.
#[expect(deprecated, reason = "ring has no key exchange against quantum computers, and builds quickly everywhere")]
pub(super) fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

/// The reason why a key or certificate cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct KeyError(String);

impl KeyError {
    pub(super) fn new(what: impl ToString) -> KeyError {
        KeyError(what.to_string())
    }
}

/// One key with its certificate.
pub(super) struct ClusterKey {
    pub(super) certificate: CertificateDer<'static>,
    pub(super) key: PrivatePkcs8KeyDer<'static>,
}

impl Clone for ClusterKey {
    fn clone(&self) -> ClusterKey {
        ClusterKey { certificate: self.certificate.clone(), key: self.key.clone_key() }
    }
}

/// The keys of a file: the first is used, all are accepted, so that a key can be replaced node by node.
#[derive(Clone)]
pub struct ClusterKeys(pub(super) Arc<[ClusterKey]>);

impl ClusterKeys {
    /// Reads the text of one `cluster.key`, or of several in a row.
    ///
    /// # Errors
    /// There is no key in it, or a key without its certificate.
    pub fn parse(pem: &[u8]) -> Result<ClusterKeys, KeyError> {
        let keys: Result<Vec<_>, _> = PrivatePkcs8KeyDer::pem_slice_iter(pem).collect();
        let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
        let bad = |_| KeyError::new("it is damaged");
        let (keys, certificates) = (keys.map_err(bad)?, certificates.map_err(bad)?);
        if keys.is_empty() || keys.len() != certificates.len() {
            return Err(KeyError::new("it is not a cluster key; ddb cert create writes one"));
        }
        let pairs = keys.into_iter().zip(certificates).map(|(key, certificate)| ClusterKey { certificate, key });
        let keys: Vec<ClusterKey> = pairs.collect();
        for own in &keys {
            // Reports a damaged key now, not when the first peer connects.
            own.pair()?;
        }
        Ok(ClusterKeys(keys.into()))
    }

    /// The beginning of each key's fingerprint, which is enough to tell them apart.
    pub fn ids(&self) -> Vec<String> {
        self.0.iter().map(|key| hex_pairs(&sha256(&key.certificate).as_ref()[..4])).collect()
    }

    pub(super) fn first(&self) -> &ClusterKey {
        &self.0[0]
    }
}

impl ClusterKey {
    /// The key for signing certificates.
    pub(super) fn pair(&self) -> Result<KeyPair, KeyError> {
        KeyPair::from_pkcs8_der_and_sign_algo(&self.key, &PKCS_ECDSA_P256_SHA256)
            .map_err(|_| KeyError::new("its private key is damaged"))
    }
}

fn sha256(certificate: &CertificateDer<'_>) -> Digest {
    digest(&SHA256, certificate)
}

fn hex_pairs(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02X}")).collect::<Vec<_>>().join(":")
}

/// The SHA-256 fingerprint of the first certificate in `pem`, as OpenSSL shows it; `None` if there is none.
pub fn fingerprint(pem: &[u8]) -> Option<String> {
    Some(hex_pairs(sha256(&CertificateDer::from_pem_slice(pem).ok()?).as_ref()))
}

/// The parameters of a cluster key's certificate. It never expires.
pub(super) fn authority() -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, NAME);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature, KeyUsagePurpose::KeyCertSign];
    params
}

/// A new cluster key: the text of `cluster.key`, and that of `cluster.crt`, which clients trust.
///
/// # Errors
/// The system has no randomness.
pub fn new_cluster_key() -> Result<(String, String), KeyError> {
    let pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(KeyError::new)?;
    let certificate = authority().self_signed(&pair).map_err(KeyError::new)?.pem();
    Ok((format!("{}{certificate}", pair.serialize_pem()), certificate))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_may_hold_several_keys_and_nothing_half() {
        let [(one, one_crt), (two, _)] = [new_cluster_key().unwrap(), new_cluster_key().unwrap()];
        assert_eq!(ClusterKeys::parse(one.as_bytes()).unwrap().0.len(), 1);
        let both = ClusterKeys::parse(format!("{one}{two}").as_bytes()).unwrap();
        assert_eq!(both.0.len(), 2);
        assert!(both.first().certificate != both.0[1].certificate);
        for bad in ["", "x", &one_crt, &format!("{one}{one_crt}")] {
            assert!(ClusterKeys::parse(bad.as_bytes()).is_err(), "{bad}");
        }
    }
}
