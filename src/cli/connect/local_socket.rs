//! Finds the local socket of a node on this machine. Access to the socket replaces a login.

use std::io::ErrorKind;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use crate::error::{CliError, usage};
use ddb_client::{Endpoint, short_socket_path};
use ddb_config::Config;
use ddb_server::LOCAL_SOCKET;

/// The data directory in `contrib/ddb@.service`.
const SERVICES: &str = "/var/lib/ddb";

const HINT: &str = "or give the ddb.sock in the directory of a node: ddb -e unix:PATH";

/// The data directory in the configuration of this machine, else that of a node without one.
fn data_dir(explicit: Option<&Path>) -> Result<PathBuf, CliError> {
    let config = match Config::load_found(explicit)? {
        None => Config::alone(explicit, &[])?,
        found => found,
    };
    Ok(config.map_or_else(|| "data".into(), |config| config.data_dir))
}

/// The socket of the first running node of this machine.
///
/// # Errors
/// No node runs here, or access to its socket is denied.
pub(crate) fn socket(explicit: Option<&Path>) -> Result<Endpoint, CliError> {
    let none = |data: PathBuf| usage(format!("no node runs on this machine with its data in {}", data.display()), HINT);
    find(explicit)?.ok_or_else(|| data_dir(explicit).map_or_else(|error| error, none))
}

/// As `socket`; `None` if no node runs here.
///
/// # Errors
/// Access to the socket is denied.
pub(crate) fn find(explicit: Option<&Path>) -> Result<Option<Endpoint>, CliError> {
    let data = data_dir(explicit)?;
    // The nodes of the machine's configuration may run as services, whose unit chooses their directory.
    let of_services = Config::is_of_the_machine(explicit).then_some(Path::new(SERVICES));
    let places = [Some(data.as_path()), of_services].into_iter().flatten();
    let nodes = places.flat_map(|place| std::fs::read_dir(place).into_iter().flatten().flatten());
    let nodes = nodes.map(|entry| entry.path());
    let mut sockets: Vec<PathBuf> = nodes.map(|node| node.join(LOCAL_SOCKET)).filter(|path| path.exists()).collect();
    sockets.sort_unstable();
    let mut refused = None;
    for path in sockets {
        match UnixStream::connect(short_socket_path(&path)) {
            Ok(_) => {
                let endpoint = Endpoint::parse(&format!("unix:{}", path.display()));
                return endpoint.map(Some).map_err(|bad| usage(bad.to_string(), HINT));
            }
            Err(error) if error.kind() == ErrorKind::PermissionDenied => refused = Some(path),
            // The socket was left behind by a node that no longer runs.
            Err(_) => {}
        }
    }
    match refused {
        Some(path) => {
            Err(usage(format!("{} belongs to another user", path.display()), "sudo, or run it as the node's user"))
        }
        None => Ok(None),
    }
}
