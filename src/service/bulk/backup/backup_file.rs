//! A backup that was sent to this node: it is kept in a temporary file, checked, and then read again.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use futures::StreamExt as _;
use tokio::time::timeout;

use super::table_sizes::{TableSizes, mib};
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
    let node = group.id();
    let mut receiver =
        Receiver { file: group.scratch(), reader: Reader::default(), sizes: TableSizes::default(), bytes: 0 };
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
        receiver = blocking(move || receiver.take(&buffer).map(|()| receiver)).await?;
    }
    let Receiver { file, reader, sizes, bytes } = receiver;
    let header = reader.finish()?;
    match file {
        Ok(file) => Ok((BackupFile { file, at: 0, reader: Reader::default(), sizes }, header)),
        Err(error) if error.kind() == io::ErrorKind::StorageFull => Err(no_room(group, bytes, &sizes)),
        Err(error) => Err(Failure::new(
            Code::Internal,
            format!("node {node} cannot keep the backup: {error}; nothing was restored"),
        )),
    }
}

/// A backup that is arriving.
struct Receiver {
    /// After an error, the rest is only measured, so that the answer can name the missing space.
    file: io::Result<Scratch>,
    reader: Reader,
    sizes: TableSizes,
    bytes: u64,
}

impl Receiver {
    fn take(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        let mut parts = self.reader.take_some(bytes)?;
        while !parts.is_empty() {
            parts.into_iter().for_each(|part| self.sizes.add(&part));
            parts = self.reader.take_some(&[])?;
        }
        self.bytes += bytes.len() as u64;
        if let Ok(file) = &mut self.file
            && let Err(error) = file.append(bytes)
        {
            self.file = Err(error);
        }
        Ok(())
    }
}

fn no_room(group: &Group, file_bytes: u64, sizes: &TableSizes) -> Failure {
    let (free, reserved) = group.disk_gauge()();
    let message = format!(
        "the disk of node {} has no room for the backup: {} MiB are missing for the file, and its tables need at least {} MiB more; nothing was restored",
        group.id(),
        mib((file_bytes + reserved).saturating_sub(free)).max(1),
        mib(sizes.total())
    );
    Failure::new(Code::DiskFull, message)
        .hint("enlarge the disk or free space on it, or send the backup to another node")
}

/// The result of a restore.
pub(super) struct Loaded {
    /// The revision at which the tables became visible.
    pub(super) revision: u64,
    pub(super) with_users: bool,
    /// The number of rows that had already expired.
    pub(super) expired: u64,
    /// The tables and views that the backup lacks.
    pub(super) dropped: Vec<String>,
}

/// The checked backup file, which is read a second time.
pub(super) struct BackupFile {
    file: Scratch,
    at: u64,
    reader: Reader,
    pub(super) sizes: TableSizes,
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
            self.rewind();
            Ok((self, schemas.into_values().collect()))
        })
        .await
    }

    /// Reads the whole file, and blocks meanwhile.
    pub(super) fn for_each_part(&mut self, mut visit: impl FnMut(Held) -> Result<(), Failure>) -> Result<(), Failure> {
        self.rewind();
        while let Some(parts) = self.read()? {
            parts.into_iter().try_for_each(&mut visit)?;
        }
        Ok(())
    }

    fn rewind(&mut self) {
        self.at = 0;
        self.reader = Reader::default();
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
