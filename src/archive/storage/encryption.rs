//! Passes data through the program `age`.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::process::Stdio;

use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use crate::error::{ArchiveError, Result};

/// The keys of an encrypted archive.
#[derive(Default)]
pub struct Keys {
    /// The public keys to which new objects are encrypted.
    pub recipients: Vec<String>,
    /// The file with a secret key.
    pub identity: Option<PathBuf>,
}

impl Keys {
    pub(crate) async fn encrypt(&self, data: &[u8]) -> Result<Vec<u8>> {
        let mut age = Command::new("age");
        // Ctrl-C is for the archiver, which then needs age for its last upload.
        age.process_group(0).args(self.recipients.iter().map(|recipient| format!("--recipient={recipient}")));
        let refused = |reason| {
            ArchiveError::Unusable(
                format!("cannot encrypt: {reason}"),
                "--encrypt-to takes a public key, as age-keygen prints it",
            )
        };
        if self.recipients.iter().any(|recipient| recipient.contains("SECRET-KEY")) {
            return Err(refused("this is a secret key".into()));
        }
        pipe(age, data, refused).await
    }

    pub(super) async fn decrypt(&self, data: &[u8]) -> Result<Vec<u8>> {
        let hint = "name the file with its secret key: --identity FILE";
        let identity =
            self.identity.as_ref().ok_or_else(|| ArchiveError::Unusable("the archive is encrypted".into(), hint))?;
        // It is read for each object.
        if !identity.is_file() {
            return Err(ArchiveError::Unusable(
                format!("\"{}\" does not exist, or is not a regular file", identity.display()),
                hint,
            ));
        }
        let mut age = Command::new("age");
        age.args(["--decrypt", "--identity"]).arg(identity);
        pipe(age, data, |reason| {
            ArchiveError::Unavailable(
                format!("cannot decrypt the archive: {reason}"),
                "--identity needs the secret key for --encrypt-to; if that has changed, put all keys into one file"
                    .into(),
            )
        })
        .await
    }
}

async fn pipe(mut age: Command, input: &[u8], refused: impl Fn(String) -> ArchiveError) -> Result<Vec<u8>> {
    let mut child =
        match age.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn() {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return Err(ArchiveError::Unusable(
                    "encryption needs the program age".into(),
                    "install it: apt install age",
                ));
            }
            child => child?,
        };
    let stdin = child.stdin.take();
    let write = async move { stdin.ok_or(ErrorKind::BrokenPipe)?.write_all(input).await };
    let (written, output) = tokio::join!(write, child.wait_with_output());
    let output = output?;
    if !output.status.success() {
        let text = String::from_utf8_lossy(&output.stderr);
        return Err(refused(
            text.lines()
                .next()
                .map_or(output.status.to_string(), |line| line.trim_start_matches("age: error: ").into()),
        ));
    }
    Ok(written.map(|()| output.stdout)?)
}
