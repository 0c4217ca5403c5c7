//! Binding the listeners: on every address that the node's name resolves to.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpSocket, lookup_host};
use tokio::time::{Instant, sleep};

use crate::node::ServeError;

/// The most connections waiting to be accepted: many arrive at once after a failover. The system has its own limit.
const BACKLOG: u32 = 4_096;

/// Under a memory limit, the most bytes that wait in a socket for the client's window.
#[cfg(target_os = "linux")]
const MAX_UNSENT_BYTES: u32 = 128 << 10;

/// A client that gives up during a partition cannot tell the node. Only a probe then reveals that, and cancels its request.
/// Otherwise each such `BEGIN IMMEDIATE` would get the write lock in turn, and keep it until it counts as idle.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// A connection outlasts two minutes without any answer.
const MAX_PROBES: u32 = 60;

/// How long the name may be unknown: when a machine starts, its name server may be available later than the node.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(60);

/// The pause between two lookups.
const LOOKUP_PAUSE: Duration = Duration::from_secs(1);

/// Listens on every address of `host:port` that this machine has; there is at least one.
pub(crate) async fn bind(address: &str) -> Result<Vec<TcpListener>, ServeError> {
    if address.starts_with(':') {
        return Err(ServeError::Listen(address.into(), io::Error::new(ErrorKind::InvalidInput, "there is no host")));
    }
    let look_up = async || lookup_host(address).await.map(Iterator::collect);
    let found: Vec<SocketAddr> = known(address, look_up).await.map_err(|error| match error.kind() {
        ErrorKind::InvalidInput => ServeError::Listen(address.into(), error),
        _ => ServeError::Unknown(address.into(), error),
    })?;
    listen_at(&found).map_err(|error| ServeError::Listen(address.into(), error))
}

/// Repeats `look_up` until it succeeds.
async fn known<T>(address: &str, mut look_up: impl AsyncFnMut() -> io::Result<T>) -> io::Result<T> {
    let until = Instant::now() + LOOKUP_TIMEOUT;
    let mut told = false;
    loop {
        match look_up().await {
            Err(error) if error.kind() != ErrorKind::InvalidInput && Instant::now() < until => {
                if !std::mem::replace(&mut told, true) {
                    let seconds = LOOKUP_TIMEOUT.as_secs();
                    tracing::warn!("cannot listen on {address} yet: {error}; trying again for {seconds} s");
                }
                sleep(LOOKUP_PAUSE).await;
            }
            done => return done,
        }
    }
}

fn listen_at(addresses: &[SocketAddr]) -> io::Result<Vec<TcpListener>> {
    let mut listeners: Vec<TcpListener> = Vec::new();
    let mut missing = io::Error::new(ErrorKind::InvalidInput, "the name has no address");
    for (at, address) in addresses.iter().enumerate() {
        // The system may list an address twice.
        if addresses[..at].contains(address) {
            continue;
        }
        let mut address = *address;
        if let (0, Some(first)) = (address.port(), listeners.first()) {
            address.set_port(first.local_addr()?.port());
        }
        match listen(address) {
            Ok(listener) => listeners.push(listener),
            // Otherwise half of the clients would reach another program.
            Err(error) if error.kind() == ErrorKind::AddrInUse => return Err(error),
            // The address may belong to another machine, or to a protocol that this one does not support.
            Err(error) => missing = error,
        }
    }
    if listeners.is_empty() { Err(missing) } else { Ok(listeners) }
}

fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.set_reuseaddr(true)?;
    // Connections inherit this.
    let keepalive =
        TcpKeepalive::new().with_time(PROBE_INTERVAL).with_interval(PROBE_INTERVAL).with_retries(MAX_PROBES);
    SockRef::from(&socket).set_tcp_keepalive(&keepalive)?;
    #[cfg(target_os = "linux")]
    if ddb_memory::budget().is_some() {
        // Socket buffers count against the cgroup, with megabytes for each slow reader. Connections inherit this; on a
        // system without the option they work as well.
        let _ = SockRef::from(&socket).set_tcp_notsent_lowat(MAX_UNSENT_BYTES);
    }
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpStream;

    use super::*;
    use ddb_world::Listener;

    #[tokio::test(start_paused = true)]
    async fn a_name_may_become_known_later_but_not_for_ever() {
        let mut looks = 0;
        let late = async || {
            looks += 1;
            if looks < 4 { Err(io::Error::other("unknown")) } else { Ok(looks) }
        };
        assert_eq!(known("n1:1", late).await.unwrap(), 4);
        let began = Instant::now();
        let never = known("n1:1", async || Err::<(), _>(io::Error::other("unknown"))).await;
        assert_eq!(never.unwrap_err().to_string(), "unknown");
        assert_eq!(began.elapsed(), LOOKUP_TIMEOUT);
        let wrong = known("n1", async || Err::<(), _>(ErrorKind::InvalidInput.into())).await;
        assert!(wrong.is_err() && began.elapsed() == LOOKUP_TIMEOUT, "what is no address never becomes one");
    }

    #[tokio::test]
    async fn every_address_of_a_name_is_listened_at_on_one_port() {
        let [one, two] = ["127.0.0.1:0", "127.0.0.2:0"].map(|address| address.parse::<SocketAddr>().unwrap());
        let listeners = listen_at(&[one, two, one]).unwrap();
        let bound: Vec<SocketAddr> = listeners.iter().map(|listener| listener.local_addr().unwrap()).collect();
        assert_eq!(bound.iter().map(SocketAddr::ip).collect::<Vec<_>>(), [one.ip(), two.ip()]);
        assert_eq!(bound[0].port(), bound[1].port());
        for address in bound.iter().rev() {
            let (accepted, dialled) = tokio::join!(Listener::accept(&listeners), TcpStream::connect(address));
            assert_eq!(accepted.unwrap().peer_addr().unwrap(), dialled.unwrap().local_addr().unwrap());
        }
        assert!(listeners.is_loopback());
        let taken = listen_at(&[SocketAddr::new(one.ip(), 0), bound[1]]);
        assert_eq!(taken.unwrap_err().kind(), ErrorKind::AddrInUse);
    }
}
