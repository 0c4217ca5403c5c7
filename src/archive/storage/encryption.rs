//! Encrypts and decrypts objects.

use std::io::Write as _;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use tempfile::NamedTempFile;
use tokio::process::Command;
use tokio::sync::OnceCell;

use super::age::pipe;
use super::identity;
use crate::error::{ArchiveError, Result};

/// The keys of an encrypted archive.
pub struct Keys {
    pub(crate) recipients: Vec<String>,
    identity_file: Option<PathBuf>,
    identity: OnceCell<Vec<u8>>,
}

impl Keys {
    /// The public keys to which new objects are encrypted, and the file with the secret keys.
    pub fn new(recipients: Vec<String>, identity_file: Option<PathBuf>) -> Keys {
        Keys { recipients, identity_file, identity: OnceCell::new() }
    }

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
        pipe(&mut age, data, refused).await
    }

    /// The secret keys. The first call reads them, and may ask for a passphrase.
    pub(crate) async fn identity(&self) -> Result<&[u8]> {
        let missing = || ArchiveError::Unusable("the archive is encrypted".into(), identity::HINT);
        let path = self.identity_file.as_ref().ok_or_else(missing)?;
        Ok(self.identity.get_or_try_init(|| identity::load(path)).await?)
    }

    /// The secret keys take age's stdin, so the encrypted data passes through a file in `directory`.
    pub(super) async fn decrypt(&self, data: Bytes, directory: &Path) -> Result<Vec<u8>> {
        let mut file = NamedTempFile::new_in(directory)?;
        file.write_all(&data)?;
        drop(data);
        let mut age = Command::new("age");
        age.args(["--decrypt", "--identity", "-"]).arg(file.path());
        pipe(&mut age, self.identity().await?, |reason| {
            ArchiveError::Unavailable(
                format!("cannot decrypt the archive: {reason}"),
                "--identity needs the secret key for --encrypt-to; if that has changed, put all keys into one file"
                    .into(),
            )
        })
        .await
    }
}
