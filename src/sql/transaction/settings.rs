//! The settings that the PRAGMAs of a script or a transaction have changed.

use crate::catalog::{NAMES, Setting};
use crate::parse::Control;
use crate::text::is_dump;
use ddb_model::{SqlContext, TableKind};

/// The settings that PRAGMAs have changed so far, in a script or an open transaction.
#[derive(Clone, Copy, Debug, Default)]
pub struct Overrides {
    values: [Option<u32>; NAMES.len()],
    is_in_dump: bool,
}

impl Overrides {
    /// Those before the first statement of a script.
    pub fn at_start_of(script: &str) -> Overrides {
        Overrides { is_in_dump: is_dump(script), ..Overrides::default() }
    }

    /// Whether the script is a dump of ddb, which itself decides the kinds of its tables.
    pub fn is_in_dump(&self) -> bool {
        self.is_in_dump
    }

    /// Changes one.
    pub fn set(&mut self, setting: Setting, value: u32) {
        self.values[setting as usize] = Some(value);
    }

    /// Makes the change of a statement, if that is a PRAGMA with a value.
    pub fn follow(&mut self, statement: &str) {
        if let Ok(Some(Control::Pragma(setting, Some(value)))) = Control::parse(statement) {
            self.set(setting, value);
        }
    }

    /// The settings of a connection with these changes.
    pub fn apply(&self, mut context: SqlContext) -> SqlContext {
        let changes = NAMES.iter().zip(self.values).filter_map(|((_, setting), value)| Some((setting, value?)));
        changes.for_each(|(setting, value)| setting.set(&mut context, value));
        if self.is_in_dump {
            // Every release has written its dumps so: tables are ddb's own until a PRAGMA says otherwise, and `ON` is the
            // kind of release 0.4.
            context.table_kind = TableKind::of(self.values[Setting::SqliteTypes as usize].unwrap_or(0));
        }
        context
    }

    /// Whether a PRAGMA has chosen the kind of new tables.
    pub(crate) fn has_table_kind(&self) -> bool {
        self.values[Setting::SqliteTypes as usize].is_some()
    }

    /// The kind of a new table, on a connection that has chosen none.
    pub fn table_kind(&self) -> TableKind {
        self.apply(SqlContext::default()).table_kind
    }
}
