//! Exact tables, which in SQL are SQLite's. Their stored row id is always SQLite's rowid. Replicas apply these rules, so
//! they never change. Since edition 5.

use serde::{Deserialize, Serialize};

use crate::{Cell, ColumnSpec, ColumnType, ExactType, Index, Reason, Refusal, Table, TableOption, Value};

/// The rules by which SQL declares a table. The numbers are the values of `PRAGMA sqlite_types`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum TableKind {
    /// With ddb's types.
    #[default]
    Ddb = 0,
    /// With the SQLite types of release 0.4. Only dumps and backups of such tables create one.
    Legacy = 1,
    /// As in SQLite.
    Exact = 2,
}

impl TableKind {
    /// The kind with this number.
    pub fn of(number: u32) -> TableKind {
        [TableKind::Ddb, TableKind::Legacy, TableKind::Exact][number.min(2) as usize]
    }

    /// The word for it in a PRAGMA.
    pub fn as_str(self) -> &'static str {
        ["OFF", "ON", "EXACT"][self as usize]
    }
}

/// The properties of an exact table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExactOptions {
    /// The name of its `INTEGER PRIMARY KEY`, which is its only column of type `Int`.
    pub rowid_alias: Option<String>,
    /// The ids of the columns of any other primary key. Views of the past have no index that would tell them.
    pub key: Vec<u32>,
    /// The ids of the key columns with `DESC`, in a table `WITHOUT ROWID`.
    pub descending: Vec<u32>,
    /// `STRICT`.
    pub is_strict: bool,
    /// `WITHOUT ROWID`.
    pub is_without_rowid: bool,
    /// The ids of the columns with `NOT NULL ON CONFLICT ROLLBACK`.
    pub rollback_on_null: Vec<u32>,
}

impl Table {
    /// Its properties, if it is exact. They follow its flags, because each row's key depends on them.
    #[inline]
    pub fn exact(&self) -> Option<&ExactOptions> {
        if let Some(TableOption::Exact(exact)) = self.options.get(1) { Some(exact) } else { None }
    }

    pub(super) fn exact_mut(&mut self) -> Option<&mut ExactOptions> {
        if let Some(TableOption::Exact(exact)) = self.options.get_mut(1) { Some(exact) } else { None }
    }

    /// Whether it behaves as in SQLite.
    #[inline]
    pub fn is_exact(&self) -> bool {
        self.exact().is_some()
    }

    /// Its kind.
    pub fn kind(&self) -> TableKind {
        match self.exact() {
            Some(_) => TableKind::Exact,
            None if self.has_sqlite_types() => TableKind::Legacy,
            None => TableKind::Ddb,
        }
    }

    /// Whether it is exact, and SQL can name its `rowid`.
    pub fn has_rowid(&self) -> bool {
        self.exact().is_some_and(|exact| !exact.is_without_rowid)
    }

    /// The primary key of a table `WITHOUT ROWID`, in whose order SQL reads its rows.
    pub fn clustered_key(&self) -> Option<&Index> {
        self.exact().filter(|exact| exact.is_without_rowid).and_then(|_| self.primary_key())
    }

    /// Whether SQL reads the rows of a table `WITHOUT ROWID` by descending values of this key column.
    pub fn is_descending(&self, place: usize) -> bool {
        self.exact().is_some_and(|exact| exact.descending.contains(&self.columns[place].id))
    }

    /// Whether it may have a name of 255 bytes, and indexes of 32 columns.
    pub fn has_raised_limits(&self) -> bool {
        self.is_exact() || self.options.contains(&TableOption::RaisedLimits)
    }

    /// Whether it has the option `SqlNames`.
    pub fn allows_sql_names(&self) -> bool {
        self.options.contains(&TableOption::SqlNames)
    }

    pub(crate) fn refuse_if_exact(&self, what: &str) -> Result<(), Reason> {
        if self.is_exact() { Err(Reason::NotForExact { table: self.name.clone(), what: what.into() }) } else { Ok(()) }
    }

    /// Refuses to remove the index by which the rows of an exact table are named.
    pub fn check_droppable(&self, index: usize) -> Result<(), Reason> {
        if self.primary_key() == self.indexes.get(index) {
            self.refuse_if_exact("lose its primary key")
        } else {
            Ok(())
        }
    }

    pub(super) fn exact_options_are_sound(&self, exact: &ExactOptions) -> bool {
        let others = self.columns.iter().filter(|column| !matches!(column.kind, ColumnType::Exact(_)));
        self.exact() == Some(exact)
            && self.has_sqlite_types()
            && exact.key.iter().all(|id| self.place_of(*id).is_some())
            && others
                .map(|column| (&column.name, column.kind))
                .eq(exact.rowid_alias.iter().map(|name| (name, ColumnType::Int)))
    }

    /// A column as this table adds it. In an exact one, ddb's types become declared types.
    pub(super) fn adopt_column(&mut self, spec: &ColumnSpec) -> Result<ColumnSpec, Refusal> {
        let (mut spec, exact) = (spec.clone(), ExactType::like(spec.kind));
        let Some(options) = self.exact() else { return Ok(spec) };
        if options.is_strict && matches!(exact, ExactType::Numeric | ExactType::Boolean) {
            return Err(self.unfit_for(&spec.name, "have this type in a STRICT table"));
        } else if exact == ExactType::Numeric && !spec.kind.is_dynamic() {
            let declared = (self.next_column, spec.kind.to_string().to_ascii_uppercase());
            self.edit_source(|source| source.types.extend([declared]));
        }
        let unfit = |value| Reason::DefaultUnfit { column: spec.name.clone(), kind: spec.kind, value };
        spec.default = spec
            .default
            .take()
            .map(|value| value.converted(spec.kind, ColumnType::Exact(exact)))
            .transpose()
            .map_err(unfit)?;
        Ok(ColumnSpec { kind: ColumnType::Exact(exact), ..spec })
    }

    /// Refuses a value of another class than its column's, in a `STRICT` table.
    pub(super) fn check_strict(&self, values: &[Value]) -> Result<(), Refusal> {
        if !self.exact().is_some_and(|exact| exact.is_strict) {
            return Ok(());
        }
        for (place, (column, value)) in self.columns.iter().zip(values).enumerate() {
            let Some(class) = ExactType::of_value(value) else { continue };
            let exact = ExactType::like(column.kind);
            if exact != class && exact != ExactType::Untyped {
                let declared = self.declared_type(place).unwrap_or(exact.sql()).to_ascii_uppercase();
                let (table, column) = (self.name.clone(), column.name.clone());
                return Err(Reason::StrictMisfit { table, column, class: class.sql().into(), declared }.into());
            }
        }
        Ok(())
    }

    /// Whether a command stores this cell as it is: the text `t` or `f` in a `BOOLEAN`, as older Rails writes it.
    /// Since edition 6.
    pub fn is_boolean_letter(&self, place: usize, cell: &Cell) -> bool {
        self.columns[place].kind == ColumnType::Exact(ExactType::Boolean)
            && matches!(cell, Cell::Exact(Value::Text(letter)) if letter == "t" || letter == "f")
    }

    /// Reads the cell of a command by the declared type of its column. SQL and undo store theirs as they are.
    pub fn read_input(&self, place: usize, cell: Cell) -> Result<Cell, Refusal> {
        let column = &self.columns[place];
        let (ColumnType::Exact(exact), kind) = (column.kind, column.kind.for_commands()) else { return Ok(cell) };
        let misfit = |value| Reason::ValueMisfit { table: self.name.clone(), column: column.name.clone(), kind, value };
        Ok(match (exact, cell) {
            (_, cell) if cell.is_default() || self.generated(place).is_some() => cell,
            (ExactType::Boolean, cell @ Cell::Exact(Value::Int(0 | 1))) => cell,
            (ExactType::Boolean, Cell::Text(word)) if word == "0" || word == "1" => Cell::Text(word),
            (ExactType::Untyped, Cell::Text(word)) if self.name_columns().any(|key| key == place) => {
                Cell::Exact(number_or_text(word))
            }
            (_, cell @ Cell::Increment(_)) => Cell::Increment(cell.fit(kind).map_err(misfit)?),
            (_, cell) => Cell::Exact(cell.fit(kind).map_err(misfit)?),
        })
    }
}

/// The number that is printed as this word, or else the word.
fn number_or_text(word: String) -> Value {
    let is_number =
        |value: &Value| matches!(value, Value::Int(_) | Value::Float(_)) && crate::value::shown(value) == word;
    Value::parse_json(&word).ok().filter(is_number).unwrap_or(Value::Text(word))
}
