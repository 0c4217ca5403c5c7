//! A backup that was sent to this node: it is kept in a temporary file, checked, and then read again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use futures::StreamExt as _;
use tokio::time::timeout;

use crate::bulk::upload::{Upload, stalled, truncated};
use crate::request::blocking;
use ddb_backup::{BadBackup, Held, Reader};
use ddb_model::{BackupHeader, Code, Failure, Table};
use ddb_replication::{Group, Scratch};

/// How many bytes of the file are collected before they are written and checked.
const BUFFER_BYTES: usize = 1 << 20;
/// How much of the file is read at a time.
const READ_SIZE: usize = 256 << 10;
/// The timeout of a step: longer than a change of leader.
pub(super) const STEP_TIMEOUT: Duration = Duration::from_secs(60);

/// Receives the backup into a temporary file and checks it at the same time.
pub(super) async fn receive(
    group: &Group,
    upload: &mut Upload<'_>,
    idle_timeout: Duration,
) -> Result<(BackupFile, BackupHeader), Failure> {
    let file = group.scratch().map_err(|error| unwritable(group.id(), &error))?;
    let mut state = (file, Reader::default());
    let mut ended = false;
    while !ended {
        let mut buffer = BytesMut::new();
        while !ended && buffer.len() < BUFFER_BYTES {
            match timeout(idle_timeout, upload.next()).await.map_err(|_| stalled())? {
                Some(Ok(chunk)) => buffer.extend_from_slice(&chunk),
                Some(Err(_)) => return Err(truncated().with_consequence("nothing was restored")),
                None => ended = true,
            }
        }
        let node = group.id();
        state = blocking(move || {
            let (mut file, mut reader) = state;
            reader.check(&buffer)?;
            file.append(&buffer).map_err(|error| unwritable(node, &error))?;
            Ok((file, reader))
        })
        .await?;
    }
    let (file, reader) = state;
    Ok((BackupFile { file, at: 0, reader: Reader::default() }, reader.finish()?))
}

fn unwritable(node: u64, error: &std::io::Error) -> Failure {
    if error.kind() == std::io::ErrorKind::StorageFull {
        let message = format!("the disk of node {node} has no room for the backup; nothing was restored");
        return Failure::new(Code::DiskFull, message).hint("free some space on it, or send it to another node");
    }
    Failure::new(Code::Internal, format!("node {node} cannot keep the backup: {error}; nothing was restored"))
}

/// The result of a restore.
pub(super) struct Loaded {
    /// The revision at which the tables became visible.
    pub(super) revision: u64,
    pub(super) with_users: bool,
    /// The number of rows that had already expired.
    pub(super) expired: u64,
}

/// The checked backup file, which is read a second time.
pub(super) struct BackupFile {
    file: Scratch,
    at: u64,
    reader: Reader,
}

impl BackupFile {
    /// The next parts, and the source for the rest; `None` at the end.
    pub(super) async fn next(mut self) -> Result<Option<(BackupFile, Vec<Held>)>, Failure> {
        blocking(move || Ok(self.read()?.map(|parts| (self, parts)))).await
    }

    /// The schemas of its tables and views, which come before all rows, and the file from its beginning.
    pub(super) async fn schemas(mut self) -> Result<(BackupFile, Vec<Arc<Table>>), Failure> {
        blocking(move || {
            let mut schemas = BTreeMap::new();
            while let Some(parts) = self.read()? {
                for table in parts.iter().filter_map(Held::table) {
                    schemas.entry(table.name.clone()).or_insert_with(|| Arc::new(Table::clone(table)));
                }
                if parts.iter().any(|part| matches!(part, Held::Rows(..))) {
                    break;
                }
            }
            Ok((BackupFile { file: self.file, at: 0, reader: Reader::default() }, schemas.into_values().collect()))
        })
        .await
    }

    fn read(&mut self) -> Result<Option<Vec<Held>>, Failure> {
        let damaged = |bad: BadBackup| Failure::internal(bad.to_string());
        let parts = self.reader.take_some(&[]).map_err(damaged)?;
        if !parts.is_empty() {
            return Ok(Some(parts));
        }
        let chunk = self.file.read(self.at, READ_SIZE);
        let chunk = chunk.map_err(|error| Failure::internal(format!("the backup cannot be read again: {error}")))?;
        if chunk.is_empty() {
            return Ok(None);
        }
        self.at += chunk.len() as u64;
        self.reader.take_some(&chunk).map(Some).map_err(damaged)
    }
}
