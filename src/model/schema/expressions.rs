//! The expressions in a schema, and the rule by which they all turn floats into texts.
//!
//! Index entries and generated values depend on that rule, so a table keeps the one under which it got its first expression.

use crate::expression::FloatText;
use crate::{Table, TableOption};

impl TableOption {
    /// Whether it computes anything from a row. An index may only give its columns another collation.
    fn has_computation(&self) -> bool {
        match self {
            TableOption::Check(_) | TableOption::Generated(_) => true,
            TableOption::IndexExpression(_, index) => index.expressions().any(|own| own.as_column().is_none()),
            _ => false,
        }
    }
}

impl Table {
    pub(crate) fn float_text(&self) -> FloatText {
        let is_sqlite = self.options.iter().any(|option| matches!(option, TableOption::SqliteFloatText));
        if is_sqlite { FloatText::Sqlite } else { FloatText::Shortest }
    }

    /// This schema with SQLite's texts of floats, if it has the first expressions since the schema `before`.
    #[must_use]
    pub fn with_sqlite_float_text(mut self, before: &Table) -> Table {
        let computes = |table: &Table| table.options.iter().any(TableOption::has_computation);
        if computes(&self) && !computes(before) && self.float_text() == FloatText::Shortest {
            self.options.push(TableOption::SqliteFloatText);
        }
        self
    }
}
