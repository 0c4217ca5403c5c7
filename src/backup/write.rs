//! Writing a backup, piece by piece.

use std::sync::Arc;

use xxhash_rust::xxh3::Xxh3;

use super::FORMAT;
use ddb_model::{BackupHeader, NEWEST_EDITION, OLDEST_EDITION, Table, TableRows};
use ddb_mutants::{Mutant, on};
use ddb_store::{Export, StoreError, View};

/// The origin of a backup, for its header.
#[derive(Clone, Debug)]
pub struct About {
    /// The cluster's name.
    pub cluster: String,
    /// When it began: a timestamp in UTC.
    pub time: String,
    /// Whether it was read from one node, without a quorum.
    pub stale: bool,
}

impl About {
    /// The header for these tables and views at a revision and an edition. Only a backup of all tables has `users`.
    pub fn header(
        self,
        (revision, edition): (u64, u32),
        tables: &[(Arc<Table>, u64)],
        users: Option<u64>,
    ) -> BackupHeader {
        let rows = |(table, rows): &(Arc<Table>, u64)| TableRows { table: table.name.clone(), rows: *rows };
        // The last release can read it, unless a table has a newer form.
        let needed = tables.iter().map(|(table, _)| table.needs()).filter(|needed| *needed > OLDEST_EDITION).max();
        BackupHeader {
            format: FORMAT,
            cluster: self.cluster,
            revision,
            time: self.time,
            release: env!("CARGO_PKG_VERSION").into(),
            edition: if on(Mutant::BackupTooNew) {
                NEWEST_EDITION
            } else {
                needed.unwrap_or(edition.min(OLDEST_EDITION))
            },
            level: self.stale.then(|| "stale".into()),
            tables: tables.iter().filter(|(table, _)| table.view().is_none()).map(rows).collect(),
            views: tables.iter().filter(|(table, _)| table.view().is_some()).count() as u64,
            users: users.unwrap_or(0),
            partial: users.is_none(),
            shards: Default::default(),
        }
    }
}

/// Turns a header and frames into the bytes of a backup.
pub struct Packer {
    /// The first line, until it was returned.
    head: Vec<u8>,
    hash: Xxh3,
}

impl Packer {
    /// Begins a file with this header.
    pub fn new(header: &BackupHeader) -> serde_json::Result<Packer> {
        let mut head = serde_json::to_vec(header)?;
        head.push(b'\n');
        Ok(Packer { head, hash: Xxh3::new() })
    }

    /// The bytes of the next frame, the first after the header.
    pub fn pack(&mut self, frame: &[u8]) -> Vec<u8> {
        let (head, packed) = (std::mem::take(&mut self.head), lz4_flex::block::compress(frame));
        let piece =
            [&head[..], &(frame.len() as u32).to_le_bytes(), &(packed.len() as u32).to_le_bytes(), &packed].concat();
        self.hash.update(&piece);
        piece
    }

    /// The bytes after the last frame.
    pub fn end(&mut self) -> Vec<u8> {
        let end = [0; 8];
        self.hash.update(&end);
        [end.as_slice(), &self.hash.digest128().to_le_bytes()].concat()
    }
}

/// The bytes of a backup, in pieces of at most about 256 KiB.
pub struct Backup {
    packer: Packer,
    frames: Export,
    ended: bool,
}

impl Backup {
    /// A backup of these tables and views, sorted by name, with their numbers of rows, and of all users if `whole`.
    ///
    /// # Errors
    /// None are known: the header always serializes.
    pub fn new(view: &View, tables: &[(Arc<Table>, u64)], whole: bool, about: About) -> serde_json::Result<Backup> {
        let users = whole.then(|| view.access().users.size() as u64);
        let packer = Packer::new(&about.header((view.revision(), view.edition()), tables, users))?;
        let tables: Vec<Arc<Table>> = tables.iter().map(|(table, _)| table.clone()).collect();
        Ok(Backup { packer, frames: view.contents(&tables, whole), ended: false })
    }

    fn piece(&mut self) -> Result<Option<Vec<u8>>, StoreError> {
        if self.ended {
            return Ok(None);
        }
        let frame = self.frames.next().transpose()?;
        self.ended = frame.is_none();
        Ok(Some(match frame {
            Some(frame) => self.packer.pack(&frame),
            None => self.packer.end(),
        }))
    }
}

impl Iterator for Backup {
    type Item = Result<Vec<u8>, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let piece = self.piece();
        self.ended |= piece.is_err();
        piece.transpose()
    }
}
