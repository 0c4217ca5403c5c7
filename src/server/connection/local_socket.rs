//! The local socket of a node. Only root and the node's own system user can open it, and they have all rights.

use std::fs::{self, Permissions};
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use rustix::fs::Mode;
use tokio::net::{UnixListener, UnixSocket};

/// The name of the socket in the node's directory.
pub const LOCAL_SOCKET: &str = "ddb.sock";

/// The longest socket path that the system accepts.
const MAX_PATH: usize = if cfg!(target_os = "linux") { 107 } else { 103 };

/// How many connections may wait to be accepted.
const BACKLOG: u32 = 64;

/// Like `listen`; a failure is only logged, because the node can serve without the socket.
pub(crate) fn try_listen(directory: &Path) -> Option<UnixListener> {
    let socket = listen(directory);
    socket.inspect_err(|error| tracing::warn!("there is no local socket, for ddb --local: {error}")).ok()
}

/// Listens in the directory of a node, which no other process uses.
fn listen(directory: &Path) -> io::Result<UnixListener> {
    let path = directory.join(LOCAL_SOCKET);
    match fs::remove_file(&path) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let socket = UnixSocket::new_stream()?;
    // Linux applies the mode of the socket to the file, so that it is never accessible to others.
    let _ = rustix::fs::fchmod(&socket, Mode::RUSR | Mode::WUSR);
    if path.as_os_str().len() <= MAX_PATH {
        socket.bind(&path)?;
    } else if !cfg!(target_os = "linux") {
        let message = format!("{} has more than {MAX_PATH} bytes; choose a shorter data_dir", path.display());
        return Err(io::Error::new(ErrorKind::InvalidInput, message));
    } else {
        let open = fs::File::open(directory)?;
        socket.bind(Path::new(&format!("/proc/self/fd/{}", open.as_raw_fd())).join(LOCAL_SOCKET))?;
    }
    fs::set_permissions(&path, Permissions::from_mode(0o600))?;
    socket.listen(BACKLOG)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_the_owner_may_open_the_socket_however_long_its_path_is() {
        let dir = tempfile::tempdir().unwrap();
        let long = dir.path().join("a".repeat(100)).join("b".repeat(100));
        fs::create_dir_all(&long).unwrap();
        for directory in [dir.path(), &long] {
            // Replaces a socket that was left behind by a crash.
            for _ in 0..2 {
                let _listener = listen(directory).unwrap();
                let mode = fs::metadata(directory.join(LOCAL_SOCKET)).unwrap().permissions().mode();
                assert_eq!(mode & 0o777, 0o600);
            }
        }
    }
}
