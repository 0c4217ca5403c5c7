//! Accepts connections with and without TLS on one port; the first byte tells them apart.

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};

use parking_lot::RwLock;
use rustls::ServerConfig;
use rustls::server::{Acceptor as Greeting, ResolvesServerCert};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::sync::Semaphore;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;

use super::cluster_key::{ClusterKeys, KeyError, provider};
use super::peers::{PROTOCOL, accepting};

/// The most handshakes that begin before other tasks get their turn: when thousands of clients reconnect at once, the
/// leader must still send its heartbeats.
const MAX_NEW_HANDSHAKES: usize = 16;

/// The first byte of a TLS connection.
const TLS_FIRST_BYTE: u8 = 22;

/// How a client or peer connected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Shown {
    /// Without TLS, which the node does not support.
    #[default]
    Plain,
    /// Without TLS, although the node supports it.
    PlainByChoice,
    /// Without TLS, on a node that requires it. Its requests are refused.
    PlainRefused,
    /// With TLS.
    Tls,
    /// With the cluster key.
    ClusterKey,
}

/// Accepts connections with and without TLS.
pub struct Acceptor {
    configs: RwLock<Arc<Configs>>,
    only: bool,
    handshakes: Semaphore,
}

/// The configurations for new connections.
struct Configs {
    clients: Arc<ServerConfig>,
    /// The same for connections that may use HTTP/1.1 only.
    first_only: Arc<ServerConfig>,
    /// `None` without a cluster key.
    peers: Option<Arc<ServerConfig>>,
}

impl Configs {
    fn new(certificates: &Arc<dyn ResolvesServerCert>, keys: Option<&ClusterKeys>) -> Result<Configs, KeyError> {
        let clients = |protocols: &[&[u8]]| -> Result<Arc<ServerConfig>, KeyError> {
            let builder = ServerConfig::builder_with_provider(provider());
            let builder = builder.with_safe_default_protocol_versions().map_err(KeyError::new)?;
            let mut config = builder.with_no_client_auth().with_cert_resolver(certificates.clone());
            config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
            Ok(Arc::new(config))
        };
        Ok(Configs {
            clients: clients(&[b"h2", b"http/1.1"])?,
            first_only: clients(&[b"http/1.1"])?,
            peers: keys.map(accepting).transpose()?,
        })
    }
}

impl Acceptor {
    /// An acceptor that shows `certificates` to clients and authenticates peers by `keys`. With `only`, clients must
    /// use TLS.
    ///
    /// # Errors
    /// The keys cannot be used.
    pub fn new(
        certificates: &Arc<dyn ResolvesServerCert>,
        keys: Option<&ClusterKeys>,
        only: bool,
    ) -> Result<Acceptor, KeyError> {
        let configs = RwLock::new(Arc::new(Configs::new(certificates, keys)?));
        Ok(Acceptor { configs, only, handshakes: Semaphore::new(MAX_NEW_HANDSHAKES) })
    }

    /// Uses other certificates and keys for new connections.
    ///
    /// # Errors
    /// As for `new`; the old ones stay in use.
    pub fn replace(
        &self,
        certificates: &Arc<dyn ResolvesServerCert>,
        keys: Option<&ClusterKeys>,
    ) -> Result<(), KeyError> {
        let configs = Arc::new(Configs::new(certificates, keys)?);
        *self.configs.write() = configs;
        Ok(())
    }

    /// Accepts a connection; with `first_only` it may use HTTP/1.1 only.
    ///
    /// # Errors
    /// The connection ended, or the handshake failed.
    pub async fn accept<S>(&self, mut stream: S, first_only: bool) -> io::Result<(Accepted<S>, Shown)>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let first = stream.read_u8().await?;
        let stream = Begun { first: Some(first), stream };
        if first != TLS_FIRST_BYTE {
            let shown = if self.only { Shown::PlainRefused } else { Shown::PlainByChoice };
            return Ok((Accepted::Plain(stream), shown));
        }
        let greeting = LazyConfigAcceptor::new(Greeting::default(), stream).await?;
        let is_peer = greeting.client_hello().alpn().is_some_and(|mut all| all.any(|protocol| protocol == PROTOCOL));
        let configs = self.configs.read().clone();
        let (config, shown) = match is_peer {
            true => (configs.peers.clone(), Shown::ClusterKey),
            false if first_only => (Some(configs.first_only.clone()), Shown::Tls),
            false => (Some(configs.clients.clone()), Shown::Tls),
        };
        let config = config.ok_or_else(|| io::Error::other("a peer wants to use a cluster key, but there is none"))?;
        let mut handshake = pin!(greeting.into_stream(config));
        let begun = {
            let _place = self.handshakes.acquire().await.map_err(io::Error::other)?;
            // The first step does nearly all of the computing. No place is held while waiting for the client.
            let begun = poll_fn(|cx| Poll::Ready(handshake.as_mut().poll(cx))).await;
            tokio::task::yield_now().await;
            begun
        };
        let stream = match begun {
            Poll::Ready(done) => done?,
            Poll::Pending => handshake.await?,
        };
        Ok((Accepted::Tls(Box::new(stream)), shown))
    }
}

/// A stream whose first byte has been read.
pub struct Begun<S> {
    first: Option<u8>,
    stream: S,
}

/// A connection that was accepted.
pub enum Accepted<S> {
    /// Without TLS.
    Plain(Begun<S>),
    /// With TLS.
    Tls(Box<TlsStream<Begun<S>>>),
}

impl<S> Accepted<S> {
    /// A connection without TLS, of which nothing has been read.
    pub fn unseen(stream: S) -> Accepted<S> {
        Accepted::Plain(Begun { first: None, stream })
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Begun<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.first.filter(|_| buf.remaining() > 0) {
            None => Pin::new(&mut self.stream).poll_read(cx, buf),
            Some(first) => {
                self.first = None;
                buf.put_slice(&[first]);
                Poll::Ready(Ok(()))
            }
        }
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Begun<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Accepted<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Accepted::Plain(stream) => Pin::new(stream).poll_read(cx, buf),
            Accepted::Tls(stream) => Pin::new(stream).poll_read(cx, buf),
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Accepted<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Accepted::Plain(stream) => Pin::new(stream).poll_write(cx, bytes),
            Accepted::Tls(stream) => Pin::new(stream).poll_write(cx, bytes),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Accepted::Plain(stream) => Pin::new(stream).poll_write_vectored(cx, parts),
            Accepted::Tls(stream) => Pin::new(stream).poll_write_vectored(cx, parts),
        }
    }

    fn is_write_vectored(&self) -> bool {
        match self {
            Accepted::Plain(stream) => stream.is_write_vectored(),
            Accepted::Tls(stream) => stream.is_write_vectored(),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Accepted::Plain(stream) => Pin::new(stream).poll_flush(cx),
            Accepted::Tls(stream) => Pin::new(stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Accepted::Plain(stream) => Pin::new(stream).poll_shutdown(cx),
            Accepted::Tls(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }
}
