//! Tells `ddb txn` about statements without an answer, even if their process was killed or cut off from the cluster.
//!
//! Each statement has a file in a private directory until it is answered. The commit requires that the directory can be
//! removed, which also keeps later statements from being sent.

use std::fs::{self, DirBuilder, File};
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use tokio::process::Command;
use uuid::Uuid;

use crate::error::{CliError, unwritable};
use ddb_model::{Code, Failure};

const VARIABLE: &str = "DDB_TRANSACTION_DIR";

/// The directory of one `ddb txn`. Dropping it removes it.
pub(crate) struct InFlightDirectory(PathBuf);

impl InFlightDirectory {
    pub(crate) fn create() -> Result<InFlightDirectory, CliError> {
        let path = std::env::temp_dir().join(format!("ddb-txn-{}", Uuid::new_v4().simple()));
        let path = std::path::absolute(&path).unwrap_or(path);
        DirBuilder::new().mode(0o700).create(&path).map_err(|error| unwritable(&path, &error))?;
        Ok(InFlightDirectory(path))
    }

    pub(crate) fn pass_to(&self, command: &mut Command) {
        command.env(VARIABLE, &self.0);
    }

    /// Admits no more statements, and returns whether all were answered.
    pub(crate) fn close(self) -> bool {
        fs::remove_dir(&self.0).is_ok()
    }
}

impl Drop for InFlightDirectory {
    fn drop(&mut self) {
        // It is usually gone already.
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// The file of one statement. Dropping it leaves the file, which prevents the commit.
pub(super) struct InFlightMarker(PathBuf);

impl InFlightMarker {
    /// `None` if this process was given no directory.
    pub(super) fn create() -> Result<Option<InFlightMarker>, CliError> {
        let Some(directory) = std::env::var_os(VARIABLE).filter(|path| !path.is_empty()) else { return Ok(None) };
        let path = Path::new(&directory).join(Uuid::new_v4().simple().to_string());
        match File::create_new(&path) {
            Ok(_) => Ok(Some(InFlightMarker(path))),
            Err(error) if error.kind() == ErrorKind::NotFound => {
                let failure = Failure::new(Code::TransactionLost, "ddb txn has ended; the statement was not sent");
                Err(failure.hint("let its command wait for background jobs").into())
            }
            Err(error) => Err(unwritable(&path, &error)),
        }
    }

    pub(super) fn remove(self) {
        // If it stays, `ddb txn` rolls back and says so.
        let _ = fs::remove_file(self.0);
    }
}
