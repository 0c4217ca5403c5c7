//! The certificates that clients trust: those signed with a trusted cluster key, for any host name, and those of
//! authorities, for the name in the certificate.

use std::sync::{Arc, OnceLock};

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use super::cluster_key::{NAME, provider};

/// Why a file of trusted certificates cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct TrustError(String);

#[derive(Debug)]
struct Trust {
    provider: Arc<CryptoProvider>,
    /// The trusted cluster keys. Their certificates are valid for any host name.
    clusters: Option<Arc<WebPkiServerVerifier>>,
    /// The authorities in the user's file.
    named: Option<Arc<WebPkiServerVerifier>>,
    /// The authorities of the system, which are read only if the others do not suffice.
    system: OnceLock<Option<Arc<WebPkiServerVerifier>>>,
}

/// The TLS configuration of a client that trusts the certificates in `pem` and the authorities of the system.
///
/// # Errors
/// `pem` has no certificate.
pub fn client_config(pem: Option<&[u8]>) -> Result<ClientConfig, TrustError> {
    let provider = provider();
    let failed = |error: &dyn std::fmt::Display| TrustError(error.to_string());
    let (mut clusters, mut named) = (RootCertStore::empty(), RootCertStore::empty());
    if let Some(pem) = pem {
        for certificate in CertificateDer::pem_slice_iter(pem) {
            let certificate = certificate.map_err(|_| TrustError("it is damaged".into()))?;
            let is_cluster = certificate.windows(NAME.len()).any(|part| part == NAME.as_bytes());
            let roots = if is_cluster { &mut clusters } else { &mut named };
            roots.add(certificate).map_err(|error| failed(&error))?;
        }
        if clusters.is_empty() && named.is_empty() {
            return Err(TrustError("it holds no certificate".into()));
        }
    }
    let verifier = |roots| verifier(roots, &provider).map_err(|error| failed(&error));
    let (clusters, named) = (verifier(clusters)?, verifier(named)?);
    let trust = Trust { provider: provider.clone(), clusters, named, system: OnceLock::new() };
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder.map_err(|error| failed(&error))?.dangerous();
    Ok(builder.with_custom_certificate_verifier(Arc::new(trust)).with_no_client_auth())
}

fn verifier(
    roots: RootCertStore,
    provider: &Arc<CryptoProvider>,
) -> Result<Option<Arc<WebPkiServerVerifier>>, rustls::client::VerifierBuilderError> {
    if roots.is_empty() {
        return Ok(None);
    }
    WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider.clone()).build().map(Some)
}

/// Trusts the system's authorities, or Mozilla's on a system without any, such as a small container.
///
/// # Errors
/// None are known.
pub fn public_client_config() -> Result<ClientConfig, TrustError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if roots.is_empty() {
        roots.add_parsable_certificates(webpki_root_certs::TLS_SERVER_ROOT_CERTS.iter().cloned());
    }
    let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    Ok(builder.map_err(|error| TrustError(error.to_string()))?.with_root_certificates(roots).with_no_client_auth())
}

impl Trust {
    fn system(&self) -> Option<&Arc<WebPkiServerVerifier>> {
        let read = || {
            let mut roots = RootCertStore::empty();
            // A system may have none, such as a small container.
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            verifier(roots, &self.provider).ok().flatten()
        };
        self.system.get_or_init(read).as_ref()
    }
}

fn is_other_name(error: &Error) -> bool {
    let wrong = |why: &CertificateError| {
        matches!(why, CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. })
    };
    matches!(error, Error::InvalidCertificate(why) if wrong(why))
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verify = |by: &Arc<WebPkiServerVerifier>| by.verify_server_cert(certificate, between, name, ocsp, now);
        let mut why = Error::InvalidCertificate(CertificateError::UnknownIssuer);
        let mut note = |error: Error| {
            if why == Error::InvalidCertificate(CertificateError::UnknownIssuer) {
                why = error;
            }
        };
        match self.clusters.as_ref().map(verify) {
            Some(Ok(good)) => return Ok(good),
            // The issuer is verified before the name.
            Some(Err(error)) if is_other_name(&error) => return Ok(ServerCertVerified::assertion()),
            Some(Err(error)) => note(error),
            None => {}
        }
        for by in [|own: &Self| own.named.clone(), |own: &Self| own.system().cloned()] {
            match by(self).as_ref().map(verify) {
                Some(Ok(good)) => return Ok(good),
                Some(Err(error)) => note(error),
                None => {}
            }
        }
        Err(why)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signed, &self.provider.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.provider.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}
