//! Reads the secret key of an encrypted archive, and asks for its passphrase. The bare key exists only in memory.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::Path;

use tokio::io::AsyncReadExt as _;
use tokio::process::Command;

use super::age::pipe;
use crate::error::{ArchiveError, Result};

pub(super) const HINT: &str = "name the file with its secret key: --identity FILE";

const AGE_HEADERS: [&str; 2] = ["age-encryption.org/", "-----BEGIN AGE ENCRYPTED FILE-----"];
const OPENSSH_HEADER: &str = "-----BEGIN OPENSSH PRIVATE KEY-----";
/// The Base64 with which an OpenSSH key begins if its cipher is "none".
const OPENSSH_UNENCRYPTED: &str = "b3BlbnNzaC1rZXktdjEAAAAABG5vbmU";
const PEM_ENCRYPTED: &str = "Proc-Type: 4,ENCRYPTED";

/// The keys in a file, a pipe, or stdin for `-`, without a passphrase.
pub(super) async fn load(path: &Path) -> Result<Vec<u8>> {
    let key = read(path)
        .await
        .map_err(|error| ArchiveError::Unusable(format!("cannot read \"{}\": {error}", path.display()), HINT))?;
    // A key that age has encrypted is binary.
    let key = ddb_model::file_text(&key).map_or(key, String::into_bytes);
    let locked = |reason: String| {
        ArchiveError::Unavailable(
            format!("cannot unlock \"{}\", which has a passphrase: {reason}", path.display()),
            "enter it on a terminal, or pipe the unlocked key in: COMMAND | ddb … --identity /dev/stdin".into(),
        )
    };
    let text = String::from_utf8_lossy(&key);
    if AGE_HEADERS.iter().any(|header| text.starts_with(header)) {
        pipe(Command::new("age").arg("--decrypt"), &key, locked).await
    } else if text.contains(PEM_ENCRYPTED) || text.contains(OPENSSH_HEADER) && !text.contains(OPENSSH_UNENCRYPTED) {
        unlock_ssh_key(&key).await.map_err(|error| locked(error.to_string()))
    } else {
        Ok(key)
    }
}

async fn read(path: &Path) -> io::Result<Vec<u8>> {
    if path != Path::new("-") {
        return tokio::fs::read(path).await;
    }
    let mut key = Vec::new();
    tokio::io::stdin().read_to_end(&mut key).await?;
    Ok(key)
}

/// `ssh-keygen` removes a passphrase only in place, so it gets a copy in memory.
async fn unlock_ssh_key(key: &[u8]) -> io::Result<Vec<u8>> {
    let terminal = File::open("/dev/tty").map_err(|_| io::Error::other("there is no terminal"))?;
    let (mut copy, path) = memory_file()?;
    copy.write_all(key)?;
    let mut command = Command::new("ssh-keygen");
    command.args(["-p", "-N", "", "-f", &path]).stdin(terminal).kill_on_drop(true);
    let output = command.output().await.map_err(|error| io::Error::other(format!("cannot run ssh-keygen: {error}")))?;
    if !output.status.success() {
        let message = String::from_utf8_lossy(&output.stderr);
        return Err(io::Error::other(message.rsplit(": ").next().unwrap_or_default().trim()));
    }
    let mut unlocked = Vec::new();
    copy.rewind()?;
    copy.read_to_end(&mut unlocked)?;
    Ok(unlocked)
}

/// An anonymous file, and the path by which a child process opens it.
#[cfg(target_os = "linux")]
fn memory_file() -> io::Result<(File, String)> {
    use rustix::fs::{MemfdFlags, Mode, fchmod, memfd_create};
    use std::os::fd::AsRawFd as _;

    let file = memfd_create("identity", MemfdFlags::CLOEXEC)?;
    fchmod(&file, Mode::RUSR | Mode::WUSR)?;
    let path = format!("/proc/{}/fd/{}", std::process::id(), file.as_raw_fd());
    Ok((file.into(), path))
}

#[cfg(not(target_os = "linux"))]
fn memory_file() -> io::Result<(File, String)> {
    Err(io::Error::other("SSH keys are unlocked only on Linux"))
}
