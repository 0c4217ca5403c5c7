//! Notifications for systemd, if it started the node: ready, who leads, stopping (`sd_notify(3)`).

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use ddb_replication::Group;

/// Notifies the service manager, if there is one.
pub(super) fn notify(state: &str) {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET").filter(|socket| !socket.is_empty()) else { return };
    if let Err(error) = send(&socket, state) {
        tracing::warn!("cannot tell {} that {state}: {error}", socket.display());
    }
}

fn send(socket: &OsStr, state: &str) -> io::Result<()> {
    let own = UnixDatagram::unbound()?;
    // A manager that does not read must not block the node.
    own.set_nonblocking(true)?;
    own.send_to_addr(state.as_bytes(), &address(socket)?)?;
    Ok(())
}

/// The address of a socket: a path, or on Linux an abstract name that begins with `@`.
fn address(socket: &OsStr) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = socket.as_bytes().strip_prefix(b"@") {
        return <SocketAddr as std::os::linux::net::SocketAddrExt>::from_abstract_name(name);
    }
    SocketAddr::from_pathname(socket)
}

/// Reports each change of the leader, for `systemctl status`.
pub(super) async fn tell_leader(group: &Group) {
    let mut known = group.known_leader();
    loop {
        notify(&match known {
            Some(leader) if leader == group.id() => format!("STATUS=node {leader} leads, which is this one"),
            Some(leader) => format!("STATUS=node {leader} leads"),
            None => "STATUS=no leader is known: reads and writes wait".into(),
        });
        known = group.another_leader(known).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_socket_is_a_path_or_an_abstract_name() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("notify");
        let heard = |socket: &UnixDatagram| {
            let mut text = [0; 64];
            let size = socket.recv(&mut text).unwrap();
            String::from_utf8_lossy(&text[..size]).into_owned()
        };
        let named = UnixDatagram::bind(&path).unwrap();
        send(path.as_os_str(), "READY=1").unwrap();
        assert_eq!(heard(&named), "READY=1");
        assert!(send(dir.path().join("nobody").as_os_str(), "READY=1").is_err());
        if cfg!(target_os = "linux") {
            let name = format!("@ddb-test-{}", std::process::id());
            let abstract_one = UnixDatagram::bind_addr(&address(OsStr::new(&name)).unwrap()).unwrap();
            send(OsStr::new(&name), "STATUS=x").unwrap();
            assert_eq!(heard(&abstract_one), "STATUS=x");
        }
    }
}
