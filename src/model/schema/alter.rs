//! Changes to a table's columns, and the schema that results. Rows are not rewritten; `retype` changes a column's type.

use serde::{Deserialize, Serialize};

use super::table::check_id_column;
use crate::{
    Code, Column, ColumnSpec, ColumnType, Constraint, Failure, IndexSpec, MAX_COLUMNS, Naming, Reason, Refusal, Table,
    TableOption, Unchecked, Value, excerpt,
};

/// One change of a table's columns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Alteration {
    /// Adds a column after the others. Existing rows have its default.
    Add(ColumnSpec),
    /// Renames a column.
    Rename {
        /// The old name.
        from: String,
        /// The new name.
        to: String,
    },
    /// Drops a column with all its values and the indexes that contain it.
    Drop {
        /// Its name.
        column: String,
    },
    /// Changes a column's type; all its values must fit the new one.
    Retype {
        /// Its name.
        column: String,
        /// The new type.
        kind: ColumnType,
    },
    /// Rows expire at the time in this column; with `None` they never expire.
    Ttl {
        /// Its name.
        column: Option<String>,
    },
    /// Adds or removes a constraint, or the like. Since edition 3.
    Constrain(Constraint),
}

impl Alteration {
    /// The change of a column's type.
    ///
    /// # Errors
    /// `bad_request` for an unknown type.
    pub fn retype(column: String, kind: &str) -> Result<Alteration, Failure> {
        match ColumnType::parse(kind) {
            Some(kind) => Ok(Alteration::Retype { column, kind }),
            None => {
                let message = format!(
                    "column \"{}\" cannot have the unknown type \"{}\"",
                    excerpt(&column, 80),
                    excerpt(kind, 80)
                );
                Err(Failure::new(Code::BadRequest, message).hint(format!("types are {}", ColumnType::listed())))
            }
        }
    }
}

/// What a change of a schema depends on.
#[derive(Clone, Copy, Debug)]
pub struct AlterContext {
    /// The number of rows in the table.
    pub rows: u64,
    /// The revision of the change.
    pub revision: u64,
    /// Its time, in milliseconds since 1970.
    pub now_ms: u64,
    /// The rules for new names.
    pub naming: Naming,
}

/// The most changes of columns in one statement.
const MAX_CHANGES: usize = 100;

impl Table {
    /// The schema after these changes, in order; `rows` is the number of rows in the table.
    ///
    /// # Errors
    /// `column_exists`, `unknown_column`, `bad_name`, or `bad_request` for a change that is not possible.
    pub fn alter(&self, changes: &[Alteration], rows: u64, revision: u64) -> Result<Table, Refusal> {
        self.alter_in(changes, AlterContext { rows, revision, now_ms: 0, naming: Naming::Ascii })
    }

    /// As `alter`, by the rules of an edition. What existing rows have to be checked for is marked as `Unchecked`.
    ///
    /// # Errors
    /// As `alter`.
    pub fn alter_in(&self, changes: &[Alteration], context: AlterContext) -> Result<Table, Refusal> {
        let AlterContext { rows, revision, naming, .. } = context;
        let mut table = Table { revision, ..self.clone() };
        let counted = changes.iter().filter(|change| !matches!(change, Alteration::Constrain(_)));
        if changes.is_empty() || counted.count() > MAX_CHANGES {
            return Err(Reason::ChangeCount { changes: changes.len() as u64, most: MAX_CHANGES as u64 }.into());
        }
        let mut names = None;
        for change in changes {
            if !matches!(
                change,
                Alteration::Constrain(Constraint::SetFullText(_) | Constraint::ResetIds | Constraint::AllowSqlNames)
            ) {
                self.refuse_if_full_text("be altered or indexed")?;
            }
            // Other changes may free a name.
            if !matches!(change, Alteration::Constrain(Constraint::AddCheck(_) | Constraint::AddForeignKey(_))) {
                names = None;
            }
            match change {
                Alteration::Add(spec) => table.add_column(spec, context)?,
                Alteration::Rename { from, to } => table.rename_column(from, to, naming)?,
                Alteration::Drop { column } => table.drop_column(column)?,
                Alteration::Retype { column, kind } => table.retype_column(column, *kind, rows == 0)?,
                Alteration::Ttl { column: Some(column) } => table.expire_by(column, rows == 0)?,
                Alteration::Ttl { column: None } => table.ttl = None,
                Alteration::Constrain(constraint) => table.constrain(constraint, self, context, &mut names)?,
            }
        }
        let keeps_text = |change: &Alteration| {
            matches!(change, Alteration::Ttl { .. })
                || matches!(
                    change,
                    Alteration::Constrain(
                        Constraint::AddIndex(_)
                            | Constraint::FillIndex { .. }
                            | Constraint::AddVectorIndex { .. }
                            | Constraint::Enforce
                            | Constraint::NoEnforce
                            | Constraint::RaiseLimits
                            | Constraint::AllowSqlNames
                            | Constraint::SetFullText(_)
                            | Constraint::ResetIds
                    )
                )
        };
        if !changes.iter().all(keeps_text) {
            table.edit_source(|source| source.sql = None);
        }
        table.update_key_indexes(rows == 0)?;
        if table.unchecked().next().is_some() {
            let added = table.columns.iter().filter(|column| column.since == revision);
            table
                .options
                .extend(added.map(|column| TableOption::Unchecked(Unchecked::Column(column.id))).collect::<Vec<_>>());
        }
        if rows == 0 {
            table.forget_values();
        }
        Ok(table)
    }

    pub(super) fn add_column(&mut self, spec: &ColumnSpec, context: AlterContext) -> Result<(), Refusal> {
        let AlterContext { rows, revision, naming, .. } = context;
        self.check_new(&spec.name, naming)?;
        check_id_column(self, spec)?;
        if self.is_id_column(&spec.name) {
            return Err(Reason::IdAdded {}.into());
        }
        if self.columns.len() >= MAX_COLUMNS {
            return Err(Reason::TooManyColumns { table: self.name.clone(), most: MAX_COLUMNS as u64 }.into());
        }
        if rows > 0 && spec.not_null && spec.default.is_none() {
            return Err(Reason::NoDefault { column: spec.name.clone(), rows }.into());
        }
        if rows > 1 && spec.unique && spec.default.is_some() {
            return Err(Reason::SameDefault { column: spec.name.clone(), rows }.into());
        }
        let spec = self.adopt_column(spec)?;
        self.put_column(&spec, revision, rows == 0)
    }

    fn rename_column(&mut self, from: &str, to: &str, naming: Naming) -> Result<(), Refusal> {
        let place = self.column(from)?;
        if !self.is_exact() && (self.is_id_column(from) || self.is_id_column(to)) {
            return Err(Reason::IdRenamed {}.into());
        }
        if from != to {
            self.check_new(to, naming)?;
            check_id_column(self, &ColumnSpec::plain(to, self.columns[place].kind))?;
            self.columns[place].name = to.into();
            if let Some(alias) =
                self.exact_mut().and_then(|exact| exact.rowid_alias.as_mut()).filter(|alias| *alias == from)
            {
                *alias = to.into();
            }
            self.edit_source(super::source::TableSource::discard_texts);
        }
        Ok(())
    }

    pub(super) fn drop_column(&mut self, name: &str) -> Result<(), Refusal> {
        let place = self.column(name)?;
        if self.is_id_column(name) || self.name_columns().any(|key| key == place) {
            self.refuse_if_exact("lose its primary key")?;
            return Err(Reason::IdDropped {}.into());
        }
        if self.columns.len() == 1 {
            return Err(Reason::OnlyColumn { table: self.name.clone(), column: name.into() }.into());
        }
        self.drop_constraints_of(self.columns[place].id)?;
        let id = self.columns.remove(place).id;
        self.ttl = self.ttl.filter(|own| *own != id);
        self.forget_history(id);
        while let Some(place) = self.indexes.iter().position(|index| index.columns.contains(&id)) {
            self.remove_index(place);
        }
        Ok(())
    }

    /// Makes rows expire at the time in a column, which gets an index for this if it has none.
    pub fn expire_by(&mut self, name: &str, empty: bool) -> Result<(), Refusal> {
        self.refuse_if_exact("have rows that expire")?;
        let Column { id, kind, .. } = self.columns[self.column(name)?];
        if kind != ColumnType::Timestamp {
            return Err(Reason::TtlNotTimestamp { column: name.into(), kind }.into());
        }
        if !self.indexes.iter().any(|index| index.columns.first() == Some(&id) && !index.is_failed()) {
            self.add_named_index(
                &IndexSpec { name: None, columns: vec![name.into()], unique: false },
                empty,
                Naming::Wide,
            )?;
        }
        self.ttl = Some(id);
        Ok(())
    }

    fn check_new(&self, name: &str, naming: Naming) -> Result<(), Refusal> {
        self.naming(naming).check("column", name)?;
        if self.columns.iter().all(|column| column.name != name) {
            return Ok(());
        }
        Err(Reason::ColumnExists { table: self.name.clone(), column: name.into() }.into())
    }

    /// The value of the column at `place` in a row of this revision, if the row is older than the column.
    pub fn before_it_was_there(&self, place: usize, revision: u64) -> Option<&Value> {
        let column = &self.columns[place];
        column.default.as_ref().filter(|_| revision < column.since)
    }
}
