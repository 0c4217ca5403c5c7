//! TLS connections for a client that speaks HTTP by itself.

use std::fmt;
use std::io;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;

use ddb_world::Stream;

/// Opens TLS connections.
#[derive(Clone)]
pub struct Connector(TlsConnector);

impl fmt::Debug for Connector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Connector")
    }
}

impl Connector {
    /// A connector for HTTP/2, or else HTTP/1.1.
    pub fn new(mut config: ClientConfig, http2: bool) -> Connector {
        config.alpn_protocols = vec![if http2 { b"h2".to_vec() } else { b"http/1.1".to_vec() }];
        Connector(TlsConnector::from(Arc::new(config)))
    }

    /// Begins TLS with `host:port` on an open connection.
    ///
    /// # Errors
    /// The connection ended, or the certificate is not trusted.
    pub async fn connect(&self, address: &str, stream: impl Stream + 'static) -> io::Result<Box<dyn Stream>> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
        let name = ServerName::try_from(host.to_string()).map_err(io::Error::other)?;
        Ok(Box::new(self.0.connect(name, stream).await?))
    }
}
