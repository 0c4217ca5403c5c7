//! Replaces the revision that a prepared commit has assumed by the one that it gets. Both have the same encoded length.

use std::ops::Range;

use crate::StoreError;
use crate::engine::Change;
use crate::tables::{Logged, TableChange, decode_table, encode, encode_table, keys, row_revision, take};
use ddb_model::Table;

pub(super) const FILE: &str = "a prepared commit";

pub(super) struct Restamp {
    assumed: u64,
    actual: u64,
    encoded: Vec<u8>,
}

/// A merged change record, and where it has its own revision.
#[derive(Default)]
pub(super) struct PreparedRecord {
    pub(super) bytes: Vec<u8>,
    pub(super) head_bytes: usize,
    /// The starts of the new rows.
    rows: Vec<u32>,
    schemas: Vec<Range<usize>>,
    /// The least revision of an earlier deletion that it names, which must still be in the history.
    pub(super) oldest_tombstone: Option<u64>,
}

impl PreparedRecord {
    pub(super) fn new(bytes: Vec<u8>) -> Result<PreparedRecord, StoreError> {
        let (mut prepared, mut head_bytes) = (PreparedRecord::default(), None);
        for (span, change) in take(FILE, &mut &bytes[..])?.into_iter().flat_map(|record| record.spans()) {
            head_bytes.get_or_insert(span.start);
            match change {
                Logged::Row(row) => {
                    prepared.rows.extend(row.after.map(|image| (span.end - image.len()) as u32));
                    let earlier = row.tombstone.filter(|revision| *revision > 0);
                    prepared.oldest_tombstone = prepared.oldest_tombstone.into_iter().chain(earlier).min();
                }
                Logged::KeyChange { .. }
                | Logged::Table { change: TableChange::Readers | TableChange::BuildStep | TableChange::Undo, .. } => {}
                Logged::Table { schema, .. } => prepared.schemas.push(span.end - schema.len()..span.end),
            }
        }
        Ok(PreparedRecord { head_bytes: head_bytes.unwrap_or(bytes.len()), bytes, ..prepared })
    }
}

impl Restamp {
    /// `None` if the lengths differ, which changes sizes and costs.
    pub(super) fn new(assumed: u64, actual: u64) -> Option<Restamp> {
        let encoded = encode(FILE, &actual).ok()?;
        (encode(FILE, &assumed).ok()?.len() == encoded.len()).then_some(Restamp { assumed, actual, encoded })
    }

    /// Stamps a row or a tombstone, which begin with their revision.
    pub(super) fn row(&self, record: &mut [u8]) {
        debug_assert_eq!(row_revision(FILE, record).ok(), Some(self.assumed));
        record[..self.encoded.len()].copy_from_slice(&self.encoded);
    }

    pub(super) fn table(&self, mut table: Table) -> Table {
        let revisions = table.columns.iter_mut().map(|column| &mut column.since).chain([&mut table.revision]);
        revisions.filter(|revision| **revision == self.assumed).for_each(|revision| *revision = self.actual);
        table
    }

    fn schema(&self, record: &mut [u8]) -> Result<(), StoreError> {
        encode_table(FILE, &self.table(decode_table(FILE, record)?)).map(|stamped| record.copy_from_slice(&stamped))
    }

    /// Stamps a pair that is neither a row nor a tombstone.
    pub(super) fn pair(&self, (mut key, mut value): Change) -> Result<Change, StoreError> {
        if matches!(key[0], keys::TABLE | keys::SCHEMA | keys::RETAINED) {
            value.iter_mut().try_for_each(|record| self.schema(record))?;
        }
        match key[0] {
            keys::SCHEMA if keys::schema_end(&key) == Some(self.assumed) => {
                key[5..].copy_from_slice(&self.actual.to_be_bytes())
            }
            keys::RETAINED if keys::change_revision(&key) == Some(self.assumed) => {
                key[1..9].copy_from_slice(&self.actual.to_be_bytes())
            }
            _ => {}
        }
        Ok((key, value))
    }

    /// Stamps all of a record but its head.
    pub(super) fn record(
        &self,
        PreparedRecord { bytes, rows, schemas, .. }: &mut PreparedRecord,
    ) -> Result<(), StoreError> {
        rows.iter().for_each(|start| self.row(&mut bytes[*start as usize..]));
        schemas.iter().try_for_each(|range| self.schema(&mut bytes[range.clone()]))
    }
}
