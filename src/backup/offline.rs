//! Reading a backup without a cluster: its tables are loaded into a temporary store.

use std::io::{self, ErrorKind, Read};

use super::{BadBackup, Reader};
use ddb_disk::RealFile;
use ddb_model::{Failure, NEWEST_EDITION, Proposal, RestoreStep, Write};
use ddb_store::{RaftMetadata, Store, StoreError, View};

/// How much is read at a time.
const READ_BYTES: usize = 256 << 10;
/// The most bytes in memory that are not written yet.
const MAX_PENDING_BYTES: usize = 32 << 20;
/// The name of the restore into the temporary store.
const TEMPORARY_RESTORE: &str = "look";

/// Why a backup cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// It cannot be read.
    #[error("it cannot be read: {0}")]
    Unreadable(#[from] io::Error),
    /// It is not a complete backup.
    #[error(transparent)]
    Bad(#[from] BadBackup),
    /// The temporary file fails.
    #[error("its tables cannot be put into a temporary file: {0}")]
    Store(#[from] StoreError),
    /// Its tables are inconsistent.
    #[error("its tables are invalid: {0}")]
    Refused(#[from] Failure),
}

/// Loads the tables of a backup from `source` into the empty `file`. All rows get the backup's revision.
///
/// # Errors
/// The backup is not valid, or one of the files fails.
pub fn open_backup(source: &mut dyn Read, file: std::fs::File) -> Result<View, OpenError> {
    let store = Store::in_file(Box::new(RealFile(file)))?;
    store.apply(
        &[Proposal { write: Write::RaiseEdition { to: NEWEST_EDITION }, key: None, at_ms: 0 }],
        RaftMetadata::default(),
    )?;
    let put = |step: RestoreStep| -> Result<u64, OpenError> {
        // The backup may have children without the table of their parents.
        let proposal = Proposal { write: Write::Restore(step.without_enforcement()), key: None, at_ms: 0 };
        let mut answers = store.apply(&[proposal], RaftMetadata::default())?;
        if store.pending_bytes() > MAX_PENDING_BYTES {
            store.checkpoint()?;
        }
        Ok(answers.pop().map_or(Ok(0), |answer| answer.map(|applied| applied.revision))?)
    };
    let (mut reader, mut piece, mut revision) = (Reader::default(), vec![0; READ_BYTES], 0);
    loop {
        let length = match source.read(&mut piece) {
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            length => length?,
        };
        if length == 0 {
            break;
        }
        let mut bytes = &piece[..length];
        while let parts = reader.take_some(std::mem::take(&mut bytes))?
            && !parts.is_empty()
        {
            for held in parts {
                if revision == 0 {
                    let least = reader.header().map_or(0, |header| header.revision);
                    revision = put(RestoreStep::Begin { least })?;
                }
                let name = held.table().map(|table| table.name.clone());
                if let Some(step) = name.and_then(|name| held.step(TEMPORARY_RESTORE, &name, revision)) {
                    put(step)?;
                }
            }
        }
    }
    let tables = reader.finish().map(|header| header.tables.len() as u64 + header.views)?;
    put(RestoreStep::Show { restore: TEMPORARY_RESTORE.into(), tables, whole: false, replace: false })?;
    Ok(store.view())
}
