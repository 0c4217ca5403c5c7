//! `ddb cert`: creates the cluster key and the certificate that clients trust.

use std::fs::{self, File};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use crate::arguments::Global;
use crate::context::Context;
use crate::error::{CliError, exit, usage};
use crate::print::{Format, Layout, View, text};
use ddb_config::Config;
use ddb_secrets::sha256;
use ddb_tls::{fingerprint, new_cluster_key};

const EXAMPLES: &str = "\
cluster.key is secret and the same on the machine of every node. cluster.crt is
for clients (--ca): with it they trust all nodes that have the key.

Examples:
  ddb cert create
  ddb cert show";

/// Create the cluster key for TLS, or show its certificate
#[derive(Debug, clap::Subcommand)]
#[command(after_help = EXAMPLES)]
pub(crate) enum Command {
    /// Write cluster.key and cluster.crt beside the configuration; an existing key is never overwritten
    #[command(after_help = "Examples:\n  ddb cert create\n  ddb cert create --config /etc/ddb/config.json")]
    Create,
    /// Show the path of the certificate and its fingerprint
    #[command(after_help = "Examples:\n  ddb cert show")]
    Show,
}

pub(crate) fn run(command: &Command, global: &Global, context: &Context) -> Result<(), CliError> {
    let key = match &global.config {
        Some(config) if global.explicit.config => Config::key_beside(config),
        config => Config::key_file(&Config::found(config.as_deref()).unwrap_or_else(|| "config.json".into())),
    };
    let certificate = key.with_extension("crt");
    match command {
        Command::Create => {
            if !create(&key)? {
                let message = format!("{} already exists; nothing was written", key.display());
                return Err(CliError::Result { exit: exit::CONFLICT, message });
            }
            let sentence = format!(
                "wrote {} for the machines of all nodes, and {} for clients (--ca)",
                key.display(),
                certificate.display()
            );
            let row = vec![text(key.display().to_string()), text(certificate.display().to_string())];
            context.done(&View::single(&["key", "certificate"], row).layout(Layout::Sentence(sentence)))
        }
        Command::Show => {
            let bytes = fs::read(&certificate)
                .map_err(|_| usage(format!("there is no {}", certificate.display()), "ddb cert create writes one"))?;
            let digest: Vec<String> = sha256(&[&bytes]).iter().map(|byte| format!("{byte:02x}")).collect();
            let mut row = vec![text(certificate.display().to_string()), text(digest.concat())];
            // Scripts rely on the columns of the other formats.
            if context.format.is_json() || context.format == Format::Table && context.style.terminal {
                row.extend(fingerprint(&bytes).map(text));
            }
            context.show(&View::single(&["certificate", "sha256", "fingerprint"][..row.len()], row))
        }
    }
}

/// Writes a new key, and its certificate beside it. `false` if there is a key already.
///
/// # Errors
/// They cannot be written.
pub(crate) fn create(key: &Path) -> Result<bool, CliError> {
    let certificate = key.with_extension("crt");
    let cannot = |path: &Path, why: String| CliError::Result {
        exit: exit::ERROR,
        message: format!("cannot write {}: {why}", path.display()),
    };
    let (secret, public) = new_cluster_key().map_err(|error| cannot(key, error.to_string()))?;
    let write = |path: &Path, mode, text: &str| {
        let mut file = File::options().write(true).create_new(true).mode(mode).open(path)?;
        file.write_all(text.as_bytes()).and_then(|()| file.sync_all())
    };
    // Nodes that share the directory start together, and none may find a key that is half written.
    let _lock = lock_directory_of(key).map_err(|error| cannot(key, error.to_string()))?;
    match write(key, 0o600, &secret) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => return Ok(false),
        written => written.map_err(|error| cannot(key, error.to_string()))?,
    }
    // An old certificate is useless without its key.
    let _ = fs::remove_file(&certificate);
    write(&certificate, 0o644, &public).map_err(|error| cannot(&certificate, error.to_string()))?;
    for_nodes(key);
    Ok(true)
}

/// Creates the directory of a file, and locks it until the result is dropped.
fn lock_directory_of(file: &Path) -> std::io::Result<File> {
    let directory = std::path::absolute(file)?.with_file_name("");
    fs::create_dir_all(&directory)?;
    let lock = File::open(directory)?;
    lock.lock()?;
    Ok(lock)
}

/// Lets the system user `ddb` of the package read a key that root has created.
fn for_nodes(key: &Path) {
    let groups = fs::read_to_string("/etc/group").unwrap_or_default();
    let group = groups.lines().find_map(|line| line.strip_prefix("ddb:")?.split(':').nth(1)?.parse::<u32>().ok());
    if let Some(group) = group.filter(|_| rustix::process::geteuid().is_root())
        && std::os::unix::fs::chown(key, None, Some(group)).is_ok()
    {
        let _ = fs::set_permissions(key, std::os::unix::fs::PermissionsExt::from_mode(0o640));
    }
}
