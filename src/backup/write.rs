//! Writing a backup, piece by piece.

use std::sync::Arc;

use xxhash_rust::xxh3::Xxh3;

use super::FORMAT;
use crate::model::{BackupHeader, NEWEST_EDITION, SECOND_EDITION, Table, TableRows};
use crate::mutants::{Mutant, on};
use crate::store::{Export, StoreError, View};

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

/// The bytes of a backup, in pieces of at most about 256 KiB.
pub struct Backup {
    /// The first line, until it was returned.
    head: Option<Vec<u8>>,
    frames: Export,
    hash: Xxh3,
    ended: bool,
}

impl Backup {
    /// A backup of these tables and views, sorted by name, with their numbers of rows, and of all users if `whole`.
    ///
    /// # Errors
    /// None are known: the header always serializes.
    pub fn new(view: &View, tables: &[(Arc<Table>, u64)], whole: bool, about: About) -> serde_json::Result<Backup> {
        let rows = |(table, rows): &(Arc<Table>, u64)| TableRows { table: table.name.clone(), rows: *rows };
        // Not simply the cluster's edition: clients of release 0.2 check each backup, and refuse one of a later edition.
        let needed = tables.iter().map(|(table, _)| table.needs()).fold(SECOND_EDITION, u32::max);
        let header = BackupHeader {
            format: FORMAT,
            cluster: about.cluster,
            revision: view.revision(),
            time: about.time,
            release: env!("CARGO_PKG_VERSION").into(),
            edition: if on(Mutant::BackupTooNew) { NEWEST_EDITION } else { view.edition().min(needed) },
            level: about.stale.then(|| "stale".into()),
            tables: tables.iter().filter(|(table, _)| table.view().is_none()).map(rows).collect(),
            views: tables.iter().filter(|(table, _)| table.view().is_some()).count() as u64,
            users: if whole { view.access().users.size() as u64 } else { 0 },
            partial: !whole,
        };
        let mut head = serde_json::to_vec(&header)?;
        head.push(b'\n');
        let tables: Vec<Arc<Table>> = tables.iter().map(|(table, _)| table.clone()).collect();
        Ok(Backup { head: Some(head), frames: view.contents(&tables, whole), hash: Xxh3::new(), ended: false })
    }

    fn piece(&mut self) -> Result<Option<Vec<u8>>, StoreError> {
        if self.ended {
            return Ok(None);
        }
        let mut piece = match (self.head.take(), self.frames.next().transpose()?) {
            (None, None) => {
                self.ended = true;
                let end = [0; 8];
                self.hash.update(&end);
                return Ok(Some([end.as_slice(), &self.hash.digest128().to_le_bytes()].concat()));
            }
            (head, frame) => {
                let mut piece = head.unwrap_or_default();
                if let Some(frame) = frame {
                    let packed = lz4_flex::block::compress(&frame);
                    piece.extend_from_slice(&(frame.len() as u32).to_le_bytes());
                    piece.extend_from_slice(&(packed.len() as u32).to_le_bytes());
                    piece.extend_from_slice(&packed);
                }
                piece
            }
        };
        piece.shrink_to_fit();
        self.hash.update(&piece);
        Ok(Some(piece))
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
