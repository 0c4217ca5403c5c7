//! The certificates for clients: signed with the cluster key for any name that a client uses, or the operator's own.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use rcgen::{
    CertificateParams, DnType, ExtendedKeyUsagePurpose, Issuer, KeyPair, PKCS_ECDSA_P256_SHA256, SerialNumber,
};
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::{CertifiedKey, SigningKey};

use super::cluster_key::{ClusterKey, ClusterKeys, KeyError, authority};

/// How long a certificate is valid, and after what time it is replaced.
const VALIDITY: Duration = Duration::from_secs(90 * 86_400);
const RENEW_AFTER: Duration = Duration::from_secs(30 * 86_400);
/// How far the clock of a client may be behind.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(7 * 86_400);

/// The most certificates that are kept.
const MAX_CERTIFICATES: usize = 1_000;

/// Issues certificates with the cluster key.
pub struct CertificateIssuer {
    cluster: ClusterKey,
    /// The key of all certificates.
    pair: KeyPair,
    signing: Arc<dyn SigningKey>,
    /// The names in the certificate for clients that send no server name, because they use an IP address.
    addresses: Vec<String>,
    made: Mutex<BTreeMap<String, (Arc<CertifiedKey>, SystemTime)>>,
}

impl fmt::Debug for CertificateIssuer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CertificateIssuer")
    }
}

impl CertificateIssuer {
    /// Issues certificates signed with the first of the keys, for a node with these addresses.
    ///
    /// # Errors
    /// The key cannot be used.
    pub fn new(keys: &ClusterKeys, addresses: Vec<String>) -> Result<CertificateIssuer, KeyError> {
        // Some proxies do not offer P-384, which would be the default.
        let pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(KeyError::new)?;
        let key = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(pair.serialize_der()));
        let signing = any_supported_type(&key).map_err(KeyError::new)?;
        Ok(CertificateIssuer { cluster: keys.first().clone(), pair, signing, addresses, made: Mutex::default() })
    }

    fn make(&self, names: Vec<String>, now: SystemTime) -> Result<CertifiedKey, KeyError> {
        let mut params = CertificateParams::new(names).map_err(KeyError::new)?;
        params.distinguished_name.push(DnType::CommonName, "ddb node");
        (params.not_before, params.not_after) = ((now - CLOCK_TOLERANCE).into(), (now + VALIDITY).into());
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        params.use_authority_key_identifier_extension = true;
        // Some clients refuse two certificates with the same serial number.
        params.serial_number = Some(SerialNumber::from_slice(&rand::random::<[u8; 16]>().map(|byte| byte & 0x7f)));
        let issuer = Issuer::new(authority(), self.cluster.pair()?);
        let certificate = params.signed_by(&self.pair, &issuer).map_err(KeyError::new)?;
        let chain = vec![certificate.der().clone(), self.cluster.certificate.clone()];
        Ok(CertifiedKey::new(chain, self.signing.clone()))
    }

    fn certificate(&self, name: Option<&str>, now: SystemTime) -> Option<Arc<CertifiedKey>> {
        let mut made = self.made.lock();
        let key = name.unwrap_or_default();
        let is_young = |at: &SystemTime| now.duration_since(*at).is_ok_and(|age| age < RENEW_AFTER);
        if let Some((known, _)) = made.get(key).filter(|(_, at)| is_young(at)) {
            return Some(known.clone());
        }
        let names = name.map_or_else(|| self.addresses.clone(), |name| vec![name.into()]);
        let new = Arc::new(self.make(names, now).ok()?);
        if made.len() >= MAX_CERTIFICATES {
            made.pop_last();
        }
        made.insert(key.into(), (new.clone(), now));
        Some(new)
    }
}

impl ResolvesServerCert for CertificateIssuer {
    #[expect(
        clippy::disallowed_methods,
        reason = "clients compare the certificate with the time, and no write depends on it"
    )]
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.certificate(hello.server_name(), SystemTime::now())
    }
}

/// The operator's own certificate.
#[derive(Debug)]
pub struct OwnCertificate(Arc<CertifiedKey>);

impl OwnCertificate {
    /// Reads a chain of certificates and its private key, both PEM.
    ///
    /// # Errors
    /// One of them is damaged, or they do not match.
    pub fn new(chain: &[u8], key: &[u8]) -> Result<OwnCertificate, KeyError> {
        let bad = |_| KeyError::new("the certificate is damaged");
        let chain = CertificateDer::pem_slice_iter(chain).collect::<Result<Vec<_>, _>>().map_err(bad)?;
        let key =
            PrivateKeyDer::from_pem_slice(key).map_err(|_| KeyError::new("there is no private key in the file"))?;
        let own = CertifiedKey::new(chain, any_supported_type(&key).map_err(KeyError::new)?);
        if own.end_entity_cert().is_err() {
            return Err(KeyError::new("there is no certificate in the file"));
        }
        match own.keys_match() {
            Err(rustls::Error::InconsistentKeys(rustls::InconsistentKeys::KeyMismatch)) => {
                Err(KeyError::new("the private key is that of another certificate"))
            }
            _ => Ok(OwnCertificate(Arc::new(own))),
        }
    }
}

impl ResolvesServerCert for OwnCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.0.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::super::cluster_key::new_cluster_key;
    use super::*;

    #[test]
    fn certificates_use_the_curve_p_256() {
        let keys = ClusterKeys::parse(new_cluster_key().unwrap().0.as_bytes()).unwrap();
        let issuer = CertificateIssuer::new(&keys, Vec::new()).unwrap();
        assert!(issuer.signing.choose_scheme(&[rustls::SignatureScheme::ECDSA_NISTP256_SHA256]).is_some());
    }

    #[test]
    fn a_name_has_one_certificate_until_it_is_renewed() {
        let keys = ClusterKeys::parse(new_cluster_key().unwrap().0.as_bytes()).unwrap();
        let certificates = CertificateIssuer::new(&keys, vec!["127.0.0.1".into(), "db1".into()]).unwrap();
        let now = SystemTime::UNIX_EPOCH + 10 * VALIDITY;
        let get = |name, at| certificates.certificate(name, at).unwrap();
        let first = get(Some("db1"), now);
        assert!(Arc::ptr_eq(&first, &get(Some("db1"), now + RENEW_AFTER / 2)));
        assert!(!Arc::ptr_eq(&first, &get(Some("db1"), now + RENEW_AFTER)));
        assert!(first.cert[0] != get(None, now).cert[0]);
    }
}
