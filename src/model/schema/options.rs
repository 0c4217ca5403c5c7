//! The parts of a schema that edition 3 adds. They are stored as a list after the others, so a table without any has
//! the record of release 0.2, and its writes look at an empty list.

use serde::{Deserialize, Serialize};

use crate::{
    ColumnDefault, Expression, ForeignKey, Index, IndexExpression, Naming, Reason, Refusal, RowKey, Table, Value,
};

/// A part of a schema. A new kind goes at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TableOption {
    /// The unique index with this name is the primary key.
    PrimaryKey(String),
    /// The column with this id gets the next number where a new row has none.
    Auto(u32),
    /// The column with this id ignores the case of ASCII letters.
    NoCase(u32),
    /// What new rows get in the column with this id. `Column::default` remains the value in older rows.
    Default(u32, ColumnDefault),
    /// A condition on each row.
    Check(CheckConstraint),
    /// A reference to the rows of a table.
    ForeignKey(ForeignKey),
    /// What the index with this id has in place of columns.
    IndexExpression(u32, IndexExpression),
    /// It is no table, but a view.
    View(ViewDefinition),
    /// Existing rows are still being checked for this part. If one fails, it is removed.
    Unchecked(Unchecked),
    /// Its properties. Since edition 4.
    Flags(super::flags::TableFlags),
    /// Its declaration in SQL. Since edition 4.
    Source(std::sync::Arc<super::source::TableSource>),
    /// A trigger. Since edition 4.
    Trigger(std::sync::Arc<super::trigger::Trigger>),
    /// A generated column. Since edition 4.
    Generated(super::generated::GeneratedColumn),
    /// It exists only in the draft of a transaction. This is never stored.
    Temporary,
    /// What SQL does about a conflict in the unique index with this name, or else in the row id. Since edition 4.
    OnConflict(Option<String>, Resolution),
    /// It is an exact table. Since edition 5, as are the following.
    Exact(Box<super::ExactOptions>),
    /// It has the limits of an exact table.
    RaisedLimits,
    /// It has the documents of an FTS5 table.
    FullText(std::sync::Arc<super::FullText>),
    /// It may have a column `row_id`, and its name and those of its parents may begin with a digit. Since edition 6.
    SqlNames,
    /// The index with this id is a vector index. Since edition 7.
    VectorIndex(u32, super::VectorIndex),
    /// Its untyped row ids sort as `NumericId` does. Since edition 8.
    NumericIds,
    /// Its expressions turn a float into the text that a query gives. Since edition 8, as are the following.
    SqliteFloatText,
    /// It has a row in `sqlite_sequence` even while it has used no id.
    SequenceRow,
}

/// The `ON CONFLICT` of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Resolution {
    /// The new row is skipped.
    Ignore,
    /// The other row is deleted.
    Replace,
    /// The transaction ends. Only exact tables have it.
    Rollback,
}

/// A `CHECK`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckConstraint {
    /// Its name; empty in a write for the default one.
    pub name: String,
    /// What must not be false.
    pub expression: Expression,
}

/// A view, as it was written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ViewDefinition {
    /// The names of its columns; none if they are those of the query.
    pub columns: Vec<String>,
    /// Its query.
    pub select: String,
}

/// A new part of a schema, which holds for writes already.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unchecked {
    /// The check, foreign key or unique index with this name.
    Constraint(String),
    /// That the foreign key with this name is enforced.
    Enforcement(String),
    /// That the column with this id is not null.
    NotNull(u32),
    /// The column with this id, which was added with such a part.
    Column(u32),
    /// The vector index with this id. Since edition 7.
    VectorIndex(u32),
}

/// Defines a method that lists the options of one kind.
macro_rules! options_of {
    ($(#[$doc:meta])* $name:ident: $kind:ident($item:ty)) => {
        $(#[$doc])*
        pub fn $name(&self) -> impl Iterator<Item = &$item> {
            self.options.iter().filter_map(|option| if let TableOption::$kind(own) = option { Some(own) } else { None })
        }
    };
}

impl Table {
    options_of! {
        /// Its checks, the oldest first.
        checks: Check(CheckConstraint)
    }
    options_of! {
        /// Its foreign keys, the oldest first.
        foreign_keys: ForeignKey(ForeignKey)
    }
    options_of! {
        /// What existing rows are still being checked for.
        unchecked: Unchecked(Unchecked)
    }

    /// Whether its rows are being checked for new types or constraints.
    pub fn is_checking_rows(&self) -> bool {
        self.awaited().is_some() || self.unchecked().next().is_some()
    }

    /// All its options.
    pub fn options(&self) -> &[TableOption] {
        &self.options
    }

    /// The same schema with these options.
    #[must_use]
    pub fn with_options(mut self, options: Vec<TableOption>) -> Table {
        // A schema that waits for a change of types has the same ones.
        if let Some(next) = self.awaited_table_mut() {
            next.options.clone_from(&options);
        }
        Table { options, ..self }
    }

    /// The same schema, with its foreign keys changed.
    #[must_use]
    pub fn with_keys(&self, mut change: impl FnMut(&mut ForeignKey)) -> Table {
        let mut options = self.options.clone();
        for option in &mut options {
            if let TableOption::ForeignKey(key) = option {
                change(key);
            }
        }
        let mut table = self.clone().with_options(options);
        if self
            .foreign_keys()
            .zip(table.foreign_keys())
            .any(|(old, new)| old.table != new.table || old.references != new.references)
        {
            table.edit_source(|source| source.sql = None);
        }
        table
    }

    /// Its definition, if it is a view.
    pub fn view(&self) -> Option<&ViewDefinition> {
        if let Some(TableOption::View(view)) = self.options.first() { Some(view) } else { None }
    }

    /// The `ON CONFLICT` of a unique index, or else of the row id.
    pub fn resolution(&self, index: Option<&Index>) -> Option<Resolution> {
        self.options.iter().find_map(|option| match option {
            TableOption::OnConflict(name, resolution) if name.as_ref() == index.map(|index| &index.name) => {
                Some(*resolution)
            }
            _ => None,
        })
    }

    /// Whether a constraint has an `ON CONFLICT` clause.
    pub fn has_resolutions(&self) -> bool {
        self.options.iter().any(|option| matches!(option, TableOption::OnConflict(..)))
    }

    /// Whether it is a temporary table or view.
    pub fn is_temporary(&self) -> bool {
        self.options.iter().any(|option| matches!(option, TableOption::Temporary))
    }

    /// The name of the column with this id.
    pub fn column_name(&self, id: u32) -> &str {
        self.place_of(id).map_or("", |place| &self.columns[place].name)
    }

    /// The position of the column that is numbered.
    pub fn auto_column(&self) -> Option<usize> {
        self.options
            .iter()
            .find_map(|option| if let TableOption::Auto(id) = option { self.place_of(*id) } else { None })
    }

    /// Whether the column at `place` ignores case.
    pub fn is_nocase(&self, place: usize) -> bool {
        self.options.iter().any(|option| matches!(option, TableOption::NoCase(id) if *id == self.columns[place].id))
    }

    /// The index that was declared as the primary key.
    pub fn primary_key(&self) -> Option<&Index> {
        let positions = self.options.iter().filter_map(|option| match option {
            TableOption::PrimaryKey(name) => self.indexes.iter().position(|index| index.name == *name),
            _ => None,
        });
        self.indexes.get(positions.min()?)
    }

    /// Refuses a row for which a check is false; `values` are in column order.
    ///
    /// # Errors
    /// `check_violation`, or `too_large` for values that are too long to check.
    pub fn check_row(&self, key: &RowKey, values: &[Value]) -> Result<(), Refusal> {
        for CheckConstraint { name, expression } in self.checks() {
            let truth = expression.truth(self, key, values).map_err(|error| self.expression_failed(name, error))?;
            if truth == Some(false) {
                let (table, constraint, row_id) = (self.name.clone(), name.clone(), self.row_name(key, values));
                return Err(Reason::CheckFailed { table, constraint, row_id }.into());
            }
        }
        Ok(())
    }

    pub(super) fn expression_failed(&self, name: &str, error: crate::expression::EvaluationError) -> Refusal {
        let (table, name) = (self.name.clone(), name.into());
        match error.invalid() {
            Some(cause) => Reason::ExpressionFailed { table, name, cause: cause.into() }.into(),
            None => Reason::ExpressionTooLarge { table, name }.into(),
        }
    }

    /// Whether the options satisfy the invariants that other code relies on.
    pub(crate) fn options_are_sound(&self) -> bool {
        let is_known = |id: u32| self.place_of(id).is_some();
        let is_sound = |expression: &Expression| expression.is_sound() && expression.columns().all(is_known);
        self.options.iter().all(|option| match option {
            TableOption::Auto(id) | TableOption::NoCase(id) | TableOption::Default(id, _) => is_known(*id),
            TableOption::Check(check) => is_sound(&check.expression),
            TableOption::IndexExpression(_, definition) => definition.expressions().all(is_sound),
            TableOption::ForeignKey(key) => {
                !key.columns.is_empty()
                    && key.columns.iter().all(|id| is_known(*id))
                    && Naming::Sql.check("table", &key.table).is_ok()
            }
            TableOption::View(_) => self.view().is_some() && self.rules().count() == 1,
            TableOption::Flags(flags) => self.flags() == Some(*flags),
            TableOption::Generated(generated) => is_known(generated.column) && is_sound(&generated.expression),
            TableOption::FullText(_) => self.full_text().is_some() && self.has_rowid() && self.prints_row_id(),
            TableOption::Exact(exact) => self.exact_options_are_sound(exact),
            TableOption::SqlNames => self.is_exact(),
            TableOption::NumericIds => self.has_numeric_ids() && self.has_untyped_ids(),
            TableOption::VectorIndex(_, definition) => definition.is_sound(self),
            TableOption::Temporary
            | TableOption::RaisedLimits
            | TableOption::SqliteFloatText
            | TableOption::SequenceRow
            | TableOption::Trigger(_)
            | TableOption::OnConflict(..)
            | TableOption::PrimaryKey(_)
            | TableOption::Source(_)
            | TableOption::Unchecked(_) => true,
        })
    }
}
