//! Helpers for the store's tests.

use ddb_disk::SimDisk;
use ddb_model::{Answer, Cell, ColumnSpec, IdempotencyKey, Precondition, Proposal, PutMode, Row, RowKey, Write};

use crate::{RaftMetadata, Store, StoreError, View};

pub(crate) fn create(name: &str, columns: &[&str]) -> Write {
    let columns = columns.iter().map(|column| ColumnSpec::parse(column).unwrap()).collect();
    Write::CreateTable { name: name.into(), columns }
}

pub(crate) fn drop_table(name: &str) -> Write {
    Write::DropTable { name: name.into() }
}

pub(crate) fn put(table: &str, row_id: impl ToString, cells: &[(&str, &str)]) -> Write {
    let cells = cells.iter().map(|(name, text)| (name.to_string(), Cell::Text(text.to_string()))).collect();
    let row_id = row_id.to_string();
    Write::Put { table: table.into(), row_id, cells, mode: PutMode::Replace, when: Precondition::Always }
}

pub(crate) fn delete(table: &str, row_id: impl ToString) -> Write {
    Write::Delete { table: table.into(), row_id: row_id.to_string(), when: Precondition::Always }
}

pub(crate) fn keyed(key: impl ToString, at_ms: u64, write: Write) -> Proposal {
    let digest = xxhash_rust::xxh3::xxh3_128(format!("{write:?}").as_bytes());
    Proposal { write, key: Some(IdempotencyKey { key: key.to_string(), digest }), at_ms }
}

pub(crate) fn plain(write: Write) -> Proposal {
    Proposal { write, key: None, at_ms: 0 }
}

pub(crate) fn applied(position: u64) -> RaftMetadata {
    RaftMetadata { applied: Some(position.to_be_bytes().to_vec()), membership: None }
}

/// Applies writes as one batch; its Raft metadata has the revision after it.
pub(crate) fn apply(store: &Store, writes: impl IntoIterator<Item = Write>) -> Vec<Answer> {
    let proposals: Vec<Proposal> = writes.into_iter().map(plain).collect();
    let after = store.view().revision() + proposals.len() as u64;
    store.apply(&proposals, applied(after)).unwrap()
}

/// A table's name, its count of rows, and its rows.
pub(super) type Contents = (String, u64, Vec<(RowKey, Row)>);

/// All rows of all tables, by name, to compare stores.
pub(crate) fn contents(view: &View) -> Vec<Contents> {
    let tables = view.tables().unwrap();
    tables
        .into_iter()
        .map(|(table, count)| (table.name.clone(), count, view.scan(&table, None).map(Result::unwrap).collect()))
        .collect()
}

/// Opens the store on a simulated disk.
pub(crate) fn try_on(disk: &SimDisk) -> Result<Store, StoreError> {
    Store::in_file(disk.open_or_create("store").unwrap())
}

/// Opens the store on a simulated disk, which must succeed.
pub(crate) fn on(disk: &SimDisk) -> Store {
    try_on(disk).unwrap()
}
