//! The steps of a restore, each of them a write: hidden tables are filled, and then become visible all at once.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{
    AccessControl, MAX_COLUMNS, MAX_INDEXES, Naming, Retype, RowKey, STORED_SETTINGS, Table, TableOption, Value,
};

/// A step of a restore. Its tables are hidden until the last step.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RestoreStep {
    /// Reserves a revision for the restored rows, above all known ones.
    Begin {
        /// The lower bound of the revision.
        least: u64,
    },
    /// Adds an empty hidden table; apply assigns its id.
    Table(Table),
    /// Inserts new rows into a hidden table.
    Rows {
        /// Its hidden name.
        table: String,
        /// Row keys, and values in the table's column order; the value of the `id` column is null.
        rows: Vec<(RowKey, Vec<Value>)>,
    },
    /// Makes all tables of a restore visible, at one revision.
    Show {
        /// The restore.
        restore: String,
        /// The number of its tables.
        tables: u64,
        /// Whether it restores all tables: then older idempotency keys are forgotten.
        whole: bool,
        /// Whether it may replace existing tables.
        replace: bool,
    },
    /// Adds an empty hidden table with the current schema of `table`.
    Copy {
        /// The restore.
        restore: String,
        /// The table.
        table: String,
    },
    /// Replaces `table` by the hidden table; its schema must not have changed.
    Replace {
        /// The restore.
        restore: String,
        /// The table.
        table: String,
    },
    /// Removes all tables of a restore that are still hidden.
    Abandon {
        /// The restore.
        restore: String,
    },
    /// Like `Show` for a backup of everything. The users of the backup are added if the cluster has none.
    ShowAll {
        /// The restore.
        restore: String,
        /// The number of its tables.
        tables: u64,
        /// Whether it may replace existing tables.
        replace: bool,
        /// The users, tokens and login settings of the backup.
        access: Arc<AccessControl>,
    },
    /// Adds the parts of a hidden table that `Table` does not have. New row ids follow the highest one there has been,
    /// here and in the table that it replaces.
    Finish {
        /// Its hidden name.
        table: String,
        /// The id of the column with the expiry time of rows.
        ttl: Option<u32>,
        /// Whether `SELECT *` leaves out the row id.
        hides_ids: bool,
        /// The highest row id there has been, if row ids are integers; 0 if none is known.
        highest_id: i64,
    },
    /// Like `Copy`, with these parts.
    CopyWhole {
        /// The restore.
        restore: String,
        /// The table.
        table: String,
    },
    /// Like `Table`, with its options. Since edition 3.
    TableWithOptions(Table, Vec<TableOption>),
    /// Sets the highest value that the numbered column of a hidden table has had. Since edition 3.
    LastNumber {
        /// Its hidden name.
        table: String,
        /// The number.
        number: i64,
    },
    /// Like `Show` or `ShowAll` for a whole backup that replaces tables, and drops its `extra_objects`. It is not for a
    /// cluster with shards. Since edition 8.
    ShowAlone {
        /// The restore.
        restore: String,
        /// The number of its tables.
        tables: u64,
        /// The users, tokens and login settings of the backup, if it has any.
        access: Option<Arc<AccessControl>>,
    },
}

/// The table of `ddb lock`. A restore may run under a lock, and so never drops it.
pub const LOCKS_TABLE: &str = "ddb_locks";

/// Those of a database's tables and views that a whole backup lacks, sorted. Its restore drops them, or is refused.
pub fn extra_objects<'a>(
    in_database: impl Iterator<Item = &'a str>,
    in_backup: impl Iterator<Item = &'a str>,
) -> Vec<String> {
    let present: BTreeSet<&str> = in_database.collect();
    let expected: BTreeSet<&str> = in_backup.chain(STORED_SETTINGS).chain([LOCKS_TABLE]).collect();
    present.difference(&expected).map(|name| name.to_string()).collect()
}

impl RestoreStep {
    /// The users that it restores if the cluster has none.
    pub fn access(&self) -> Option<&Arc<AccessControl>> {
        match self {
            RestoreStep::ShowAll { access, .. } => Some(access),
            RestoreStep::ShowAlone { access, .. } => access.as_ref(),
            _ => None,
        }
    }

    /// The step that adds a hidden table.
    pub fn add_table(table: Table) -> RestoreStep {
        match table.options().to_vec() {
            options if options.is_empty() => RestoreStep::Table(table),
            options => RestoreStep::TableWithOptions(table.with_options(Vec::new()), options),
        }
    }

    /// The same step, with foreign keys that are not enforced.
    #[must_use]
    pub fn without_enforcement(self) -> RestoreStep {
        let RestoreStep::TableWithOptions(table, options) = self else { return self };
        let mut table =
            table.with_options(options).without_suspended_keys(false).with_keys(|key| key.is_enforced = false);
        // It only drops indexes, which cannot fail.
        let _ = table.update_key_indexes(true);
        RestoreStep::add_table(table)
    }
}

/// The first character of hidden names.
const HIDDEN: char = '_';
/// The separator between the restore and the table's name, which no request can use.
const BETWEEN: char = '.';

/// The prefix of restores that an import fills.
const REPLACEMENT: &str = "replacement";

/// The name of the restore in which an import fills the replacement of `table`.
pub fn replacement(table: &str, name: &str) -> String {
    format!("{REPLACEMENT}-{name}-{table}")
}

/// The table whose rows such a restore replaces; `None` for a restore of a backup.
pub fn replaced_table(restore: &str) -> Option<&str> {
    // The name of a replacement has no dash.
    restore.strip_prefix(REPLACEMENT)?.strip_prefix('-')?.split_once('-').map(|(_, table)| table)
}

/// A restore that is under way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restoring {
    /// The restore.
    pub restore: String,
    /// The number of tables and rows written so far.
    pub done: u64,
}

impl Restoring {
    /// Whether an import fills it, whose source may be slow.
    pub fn is_replacement(&self) -> bool {
        self.restore.starts_with(REPLACEMENT)
    }
}

/// Whether the name is that of a hidden table of a restore.
pub fn is_hidden(table: &str) -> bool {
    table.starts_with(HIDDEN) && table.contains(BETWEEN)
}

/// The hidden name of `table` while `restore` fills it.
pub fn hidden_name(restore: &str, table: &str) -> String {
    format!("{HIDDEN}{restore}{BETWEEN}{table}")
}

/// The restore and the final table name that a hidden name consists of.
pub fn hidden_parts(table: &str) -> Option<(&str, &str)> {
    table.strip_prefix(HIDDEN)?.split_once(BETWEEN)
}

/// Whether all items are distinct.
fn are_unique<T: Ord>(all: impl Iterator<Item = T>) -> bool {
    let mut seen = BTreeSet::new();
    all.into_iter().all(|one| seen.insert(one))
}

impl Table {
    /// Whether the schema satisfies the invariants that other code relies on.
    pub fn is_sound(&self) -> bool {
        let (columns, indexes) = (&self.columns, &self.indexes);
        let named = (self.table_naming().check("table", &self.name).is_ok()
            || self.stored_setting() == Some(&self.name))
            && columns.iter().all(|column| self.naming(Naming::Wide).check("column", &column.name).is_ok())
            && indexes.iter().all(|index| self.naming(Naming::Wide).check("index", &index.name).is_ok());
        let numbered = self.next_column < u32::MAX / 2
            && self.next_index < u32::MAX / 2
            && columns.iter().all(|column| column.id < self.next_column)
            && indexes.iter().all(|index| index.id < self.next_index);
        let apart = are_unique(columns.iter().map(|column| column.id))
            && are_unique(columns.iter().map(|column| &column.name))
            && are_unique(indexes.iter().map(|index| index.id))
            && are_unique(indexes.iter().map(|index| &index.name));
        let known = |id: &u32| columns.iter().any(|column| column.id == *id);
        let whole = indexes.iter().all(|index| index.columns.iter().all(known));
        (1..=MAX_COLUMNS).contains(&columns.len())
            && indexes.len() <= 2 * MAX_INDEXES
            && named
            && numbered
            && apart
            && whole
            && self.history_is_sound()
            && self.options_are_sound()
    }

    /// The hidden copy of this table that `restore` fills; all of it is new at `revision`.
    #[must_use]
    pub fn hidden(&self, restore: &str, name: &str, revision: u64) -> Table {
        // Its rows are written with the current column types.
        let table = self.without_unchecked().with(Retype::default());
        let mut table = Table { name: hidden_name(restore, name), revision, ..table };
        // Restored rows contain a value for every column.
        table.columns.iter_mut().for_each(|column| column.since = revision);
        table
    }
}
