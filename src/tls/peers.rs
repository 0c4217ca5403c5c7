//! Connections between nodes with a cluster key: TLS 1.3, where both sides prove that they have the key.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, RwLock};
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme,
};
use tokio_rustls::TlsConnector;

use super::cluster_key::{ClusterKeys, KeyError, provider};
use ddb_world::{Dialled, Network, Stream};

/// The ALPN protocol of peers, which tells them from clients.
pub(super) const PROTOCOL: &[u8] = b"ddb-peer";

/// Accepts a peer that sends the certificate of a cluster key and proves that it has the key.
#[derive(Debug)]
struct SameKey {
    known: Vec<CertificateDer<'static>>,
    provider: Arc<CryptoProvider>,
}

impl SameKey {
    fn check(&self, certificate: &CertificateDer<'_>) -> Result<(), Error> {
        let is_known = self.known.iter().any(|known| known.as_ref() == certificate.as_ref());
        if is_known { Ok(()) } else { Err(CertificateError::ApplicationVerificationFailure.into()) }
    }

    fn proves(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.provider.signature_verification_algorithms)
    }
}

/// Peers use TLS 1.3 only.
fn too_old() -> Result<HandshakeSignatureValid, Error> {
    Err(Error::General("peers speak TLS 1.3".into()))
}

impl ServerCertVerifier for SameKey {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(certificate).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        too_old()
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.proves(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

impl ClientCertVerifier for SameKey {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(certificate).map(|()| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        too_old()
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.proves(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

fn same_key(keys: &ClusterKeys) -> Arc<SameKey> {
    let known = keys.0.iter().map(|key| key.certificate.clone()).collect();
    Arc::new(SameKey { known, provider: provider() })
}

/// The configuration for accepting peers.
pub(super) fn accepting(keys: &ClusterKeys) -> Result<Arc<ServerConfig>, KeyError> {
    let (own, same) = (keys.first(), same_key(keys));
    let config = ServerConfig::builder_with_provider(same.provider.clone())
        .with_protocol_versions(&[&TLS13])
        .map_err(KeyError::new)?
        .with_client_cert_verifier(same)
        .with_single_cert(vec![own.certificate.clone()], PrivateKeyDer::from(own.key.clone_key()));
    let mut config = config.map_err(KeyError::new)?;
    config.alpn_protocols = vec![PROTOCOL.to_vec()];
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

/// The configuration for connecting to peers.
fn dialling(keys: &ClusterKeys) -> Result<Arc<ClientConfig>, KeyError> {
    let (own, same) = (keys.first(), same_key(keys));
    let config = ClientConfig::builder_with_provider(same.provider.clone())
        .with_protocol_versions(&[&TLS13])
        .map_err(KeyError::new)?
        .dangerous()
        .with_custom_certificate_verifier(same)
        .with_client_auth_cert(vec![own.certificate.clone()], PrivateKeyDer::from(own.key.clone_key()));
    let mut config = config.map_err(KeyError::new)?;
    config.alpn_protocols = vec![PROTOCOL.to_vec()];
    config.enable_sni = false;
    config.resumption = Resumption::disabled();
    Ok(Arc::new(config))
}

/// The network of a node with a cluster key. Unless the key is required, peers without TLS are contacted without it, so
/// that a running cluster can get its key node by node. TLS is tried first each time, because connections last long,
/// and a peer that has restarted may have the key now.
pub struct KeyedNetwork<N> {
    network: N,
    connector: RwLock<TlsConnector>,
    /// The addresses that showed the key at the last connection.
    shown: Mutex<BTreeSet<String>>,
    required: AtomicBool,
}

impl<N: Network> KeyedNetwork<N> {
    /// Connections over `network` that use the first of these keys.
    ///
    /// # Errors
    /// The key cannot be used.
    pub fn new(network: N, keys: &ClusterKeys) -> Result<KeyedNetwork<N>, KeyError> {
        let connector = RwLock::new(TlsConnector::from(dialling(keys)?));
        Ok(KeyedNetwork { network, connector, shown: Mutex::default(), required: AtomicBool::new(true) })
    }

    /// Uses other keys for new connections.
    ///
    /// # Errors
    /// As for `new`; the old ones stay in use.
    pub fn replace(&self, keys: &ClusterKeys) -> Result<(), KeyError> {
        let connector = TlsConnector::from(dialling(keys)?);
        *self.connector.write() = connector;
        Ok(())
    }

    /// Sets whether peers without the key are refused. They are until this is called.
    pub fn require(&self, required: bool) {
        self.required.store(required, Ordering::Relaxed);
    }

    fn note(&self, address: &str, has_key: bool) {
        let mut shown = self.shown.lock();
        if has_key {
            shown.insert(address.into());
        } else {
            shown.remove(address);
        }
    }

    async fn open(&self, address: &str) -> io::Result<Box<dyn Stream>> {
        let stream = self.network.connect(address).await?;
        let required = self.required.load(Ordering::Relaxed);
        let name = ServerName::try_from("ddb").map_err(io::Error::other)?;
        let connector = self.connector.read().clone();
        match connector.connect(name, stream).await {
            Ok(stream) => {
                self.note(address, true);
                Ok(Box::new(stream))
            }
            Err(error) if !required && speaks_no_tls(&error) => {
                self.note(address, false);
                self.network.connect(address).await
            }
            Err(error) => Err(error),
        }
    }
}

/// Whether the other side did not understand the TLS handshake.
fn speaks_no_tls(error: &io::Error) -> bool {
    super::explain_error::is_not_tls(error)
        || matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset)
}

impl<N: Network> Network for KeyedNetwork<N> {
    fn connect<'a>(&'a self, address: &'a str) -> Dialled<'a> {
        Box::pin(self.open(address))
    }

    fn has_shown_key(&self, address: &str) -> bool {
        self.shown.lock().contains(address)
    }
}
