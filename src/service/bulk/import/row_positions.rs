//! Imports into an exact table without a key. A rowid there is only a position, so a file from another table has the
//! rowids of unrelated rows.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::import_request::Import;
use ddb_model::{Cell, Need, OnConflict, PutRow, Row, Table, TableRight};
use ddb_store::{StoreError, View};

/// Whether the rows of a table are known only by their rowids.
pub(super) fn lacks_key(table: &Table) -> bool {
    table.is_exact() && table.prints_row_id()
}

/// Whether a cell, as it is written, gives the value that a row has.
pub(super) fn is_stored(table: &Table, place: usize, cell: &Cell, row: &Row) -> bool {
    matches!(cell, Cell::Exact(value) if *value == row.values[place])
        || table.input_value(place, cell.clone()).is_ok_and(|value| value == row.values[place])
}

/// Compares the lines of an import with the rows that have their rowids.
#[derive(Clone)]
pub(super) struct RowPositions {
    on_conflict: OnConflict,
    /// The warning that a line was matched with a different row.
    pub(super) warning: Option<String>,
}

impl RowPositions {
    /// `None` if the import needs no comparison.
    pub(super) fn new(import: &Import<'_>, table: &Table) -> Option<RowPositions> {
        let compares = match import.on_conflict {
            // Other tables refer to a document by its rowid.
            OnConflict::Error => import.append && table.full_text().is_none(),
            OnConflict::Same => false,
            OnConflict::Skip | OnConflict::Replace | OnConflict::Update => true,
        };
        let has_rowids = import.id_column.is_none_or(|column| column == "row_id");
        (compares && has_rowids && lacks_key(table) && import.replacement.is_none())
            .then_some(RowPositions { on_conflict: import.on_conflict, warning: None })
    }

    /// Takes its rowid from an appended line if a different row has that, and otherwise warns of such a line. `command`
    /// is the revision of the import's first batch.
    pub(super) fn check(
        &mut self,
        view: &View,
        table: &Arc<Table>,
        command: Option<u64>,
        rows: &mut [PutRow],
    ) -> Result<(), StoreError> {
        if self.warning.is_some() {
            return Ok(());
        }
        // The result must not tell what a row has to a user who may only insert.
        let may_read = view.check(Need::Table(TableRight::Read, &table.name)).is_ok();
        let mut earlier = BTreeSet::new();
        for row in rows.iter_mut().filter(|row| !row.row_id.is_empty()) {
            let is_other = |stored: Row| {
                !may_read || command.is_some_and(|first| stored.revision >= first) || self.differs(table, row, &stored)
            };
            let is_taken = view.named_row(table, &row.row_id)?.ok().flatten().is_some_and(is_other);
            if !is_taken && earlier.insert(row.row_id.clone()) {
                continue;
            }
            if self.on_conflict != OnConflict::Error {
                self.warning = Some(self.describe(table));
                break;
            }
            row.row_id.clear();
        }
        Ok(())
    }

    fn differs(&self, table: &Table, row: &PutRow, stored: &Row) -> bool {
        let defaults = table.defaults();
        (0..table.columns.len()).filter(|place| table.generated(*place).is_none()).any(|place| {
            match row.cells.iter().find(|(own, _)| *own as usize == place) {
                Some((_, cell)) => !is_stored(table, place, cell, stored),
                None => self.on_conflict != OnConflict::Update && stored.values[place] != defaults[place],
            }
        })
    }

    fn describe(&self, table: &Table) -> String {
        let effect = if self.on_conflict.overwrites() {
            "lines overwrite rows that differ from them"
        } else {
            "lines are skipped although they differ from their rows"
        };
        format!(
            "table \"{}\" has no primary key, so rows were matched by position (row_id), and {effect}; to add the rows \
             of another table, use --append --map row_id=",
            table.name
        )
    }
}
