//! Making and accepting connections.

use std::fmt;
use std::future::Future;
use std::io;
use std::net::IpAddr;
use std::pin::Pin;

use futures::future::select_all;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};

use crate::resolver::resolve;

/// A connection.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// A pending connection.
pub type Dialled<'a> = Pin<Box<dyn Future<Output = io::Result<Box<dyn Stream>>> + Send + 'a>>;

/// Connects to peers.
pub trait Network: Send + Sync {
    /// Connects to `host:port`.
    fn connect<'a>(&'a self, address: &'a str) -> Dialled<'a>;

    /// Whether the node at `host:port` showed the cluster key at the last connection.
    fn has_shown_key(&self, _address: &str) -> bool {
        false
    }
}

/// The origin of a connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    /// The network does not tell.
    #[default]
    Unknown,
    /// That address.
    Address(IpAddr),
    /// The socket that only the node's own system user and root may open.
    LocalSocket,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::Unknown => f.write_str("unknown"),
            Origin::Address(address) => write!(f, "{address}"),
            Origin::LocalSocket => f.write_str("local"),
        }
    }
}

/// Accepts connections.
pub trait Listener: Send + Sync {
    /// An accepted connection.
    type Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static;

    /// The next connection.
    fn accept(&self) -> impl Future<Output = io::Result<Self::Stream>> + Send;

    /// Whether it is only reachable from this machine.
    fn is_loopback(&self) -> bool;

    /// The origin of an accepted connection.
    fn origin(&self, _stream: &Self::Stream) -> Origin {
        Origin::Unknown
    }
}

/// The network of the operating system.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tcp;

impl Network for Tcp {
    fn connect<'a>(&'a self, address: &'a str) -> Dialled<'a> {
        Box::pin(async move {
            let stream = TcpStream::connect(&resolve(address).await?[..]).await?;
            stream.set_nodelay(true)?;
            Ok(Box::new(stream) as Box<dyn Stream>)
        })
    }
}

impl Listener for TcpListener {
    type Stream = TcpStream;

    async fn accept(&self) -> io::Result<TcpStream> {
        let (stream, _) = TcpListener::accept(self).await?;
        // Otherwise small answers wait for acknowledgements. If this fails, the socket still works.
        let _ = stream.set_nodelay(true);
        Ok(stream)
    }

    fn is_loopback(&self) -> bool {
        self.local_addr().is_ok_and(|address| address.ip().is_loopback())
    }

    fn origin(&self, stream: &TcpStream) -> Origin {
        stream.peer_addr().map_or(Origin::Unknown, |address| Origin::Address(address.ip().to_canonical()))
    }
}

/// The local socket in a node's directory. Everyone who can open it has all rights.
impl Listener for UnixListener {
    type Stream = UnixStream;

    async fn accept(&self) -> io::Result<UnixStream> {
        UnixListener::accept(self).await.map(|(stream, _)| stream)
    }

    fn is_loopback(&self) -> bool {
        true
    }

    fn origin(&self, _: &UnixStream) -> Origin {
        Origin::LocalSocket
    }
}

/// Several listeners, at least one.
impl<L: Listener> Listener for Vec<L> {
    type Stream = L::Stream;

    async fn accept(&self) -> io::Result<L::Stream> {
        select_all(self.iter().map(|listener| Box::pin(listener.accept()))).await.0
    }

    fn is_loopback(&self) -> bool {
        self.iter().all(Listener::is_loopback)
    }

    fn origin(&self, stream: &L::Stream) -> Origin {
        self.first().map_or(Origin::Unknown, |listener| listener.origin(stream))
    }
}
