//! Tables: their columns and indexes, and how the cells of a request become a row.

use serde::{Deserialize, Serialize};

use crate::value::increment;
use crate::{
    Cell, Column, ColumnDefault, ColumnOptions, ColumnSpec, ColumnType, Ids, Index, IndexSpec, Naming, Reason, Refusal,
    Retype, TableOption, Value, excerpt, instant, nearest,
};

/// The most columns a table may have.
pub const MAX_COLUMNS: usize = 1_000;

/// A table's schema.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    /// Unique in the group and never reused, even after a drop.
    pub id: u32,
    /// Its name.
    pub name: String,
    /// Its columns, in declared order.
    pub columns: Vec<Column>,
    /// Its secondary indexes, the oldest first.
    pub indexes: Vec<Index>,
    /// The id of the next column.
    pub(crate) next_column: u32,
    /// The id of the next index.
    pub(crate) next_index: u32,
    /// The revision of the last change to the schema.
    pub revision: u64,
    /// The separately stored part of the schema, for the store only.
    #[serde(skip)]
    pub(crate) retype: Retype,
    /// The id of the column with the expiry time of rows. The store keeps it separately, too.
    #[serde(skip)]
    pub ttl: Option<u32>,
    /// Constraints and the like, which the store keeps separately as well.
    #[serde(skip)]
    pub(crate) options: Vec<TableOption>,
}

impl Table {
    /// A new table from its declaration.
    ///
    /// # Errors
    /// `bad_name` for a bad, reserved or repeated name, `bad_request` for no columns, too many,
    /// or constraints that its columns cannot have.
    pub fn declare(id: u32, name: &str, specs: &[ColumnSpec], revision: u64) -> Result<Table, Refusal> {
        Table::declare_named(id, name, specs, revision, Naming::Ascii)
    }

    /// As `declare`, with the names of an edition.
    ///
    /// # Errors
    /// As `declare`.
    pub fn declare_named(
        id: u32,
        name: &str,
        specs: &[ColumnSpec],
        revision: u64,
        naming: Naming,
    ) -> Result<Table, Refusal> {
        Table::declare_with(id, name, specs, revision, naming, None)
    }

    /// As `declare_named`, with flags.
    pub fn declare_with(
        id: u32,
        name: &str,
        specs: &[ColumnSpec],
        revision: u64,
        naming: Naming,
        flags: Option<super::flags::TableFlags>,
    ) -> Result<Table, Refusal> {
        naming.check("table", name)?;
        if specs.is_empty() || specs.len() > MAX_COLUMNS {
            let (columns, most) = (specs.len() as u64, MAX_COLUMNS as u64);
            return Err(Reason::ColumnCount { table: name.into(), columns, most }.into());
        }
        let name = name.to_string();
        let (columns, indexes) = (Vec::with_capacity(specs.len()), Vec::new());
        let mut table = Table {
            id,
            name,
            columns,
            indexes,
            next_column: 0,
            next_index: 0,
            revision,
            retype: Retype::default(),
            ttl: None,
            options: flags.map(TableOption::Flags).into_iter().collect(),
        };
        for spec in specs {
            table.naming(naming).check("column", &spec.name)?;
            if table.columns.iter().any(|other| other.name == spec.name) {
                return Err(Reason::ColumnTwice { column: spec.name.clone() }.into());
            }
            // An exact table gets its options, and so its row id, afterwards.
            if naming != Naming::Sql {
                check_id_column(&table, spec)?;
            }
            table.put_column(spec, revision, true)?;
        }
        Ok(table)
    }

    /// Adds a checked column, and the index that enforces `unique`; in an empty table that is ready at once.
    pub(crate) fn put_column(&mut self, spec: &ColumnSpec, revision: u64, empty: bool) -> Result<(), Refusal> {
        self.columns.push(Column::new(self.next_column, spec, revision));
        self.next_column += 1;
        // The row id is always unique.
        if spec.unique && !self.is_id_column(&spec.name) {
            self.add_named_index(
                &IndexSpec { name: None, columns: vec![spec.name.clone()], unique: true },
                empty,
                Naming::Wide,
            )?;
        }
        Ok(())
    }

    /// The declaration of the column at `place`.
    pub fn spec(&self, place: usize) -> ColumnSpec {
        let Column { id, name, kind, not_null, .. } = self.columns[place].clone();
        let unique = self.indexes.iter().any(|index| index.unique && index.columns == [id] && !index.is_failed());
        let (default, default_now, default_sql) = match self.default_of(place) {
            Some(ColumnDefault::Constant(value)) => (Some(value), None, None),
            Some(ColumnDefault::Now(form)) => (None, Some(form), None),
            Some(ColumnDefault::Computed(sql)) => (None, None, Some(sql)),
            None => (None, None, None),
        };
        let declared_type =
            self.declared_type(place).filter(|name| self.has_sqlite_types() && !name.is_empty()).map(String::from);
        let (auto, nocase) = (self.auto_column() == Some(place), self.is_nocase(place));
        ColumnSpec {
            name,
            kind,
            not_null,
            unique,
            default,
            options: ColumnOptions {
                auto,
                nocase,
                default_now,
                default_sql,
                declared_type,
                ..ColumnOptions::default()
            },
        }
    }

    /// Whether a row with these values, in column order, has expired at `now_ms`.
    pub fn is_expired(&self, values: &[Value], now_ms: u64) -> bool {
        let until = self.ttl.and_then(|id| values.get(self.place_of(id)?));
        matches!(until, Some(Value::Text(text)) if instant(text).is_some_and(|due| due <= i128::from(now_ms) * 1_000_000))
    }

    /// The position of the `id` column, if the table declares one.
    pub fn id_column(&self) -> Option<usize> {
        self.columns.iter().position(|column| self.is_id_column(&column.name))
    }

    /// The declared type of the row id; `None` if it is a hidden text.
    pub fn id_type(&self) -> Option<ColumnType> {
        if self.is_exact() { Some(ColumnType::Int) } else { self.id_column().map(|index| self.columns[index].kind) }
    }

    /// The type of its row ids.
    pub fn ids(&self) -> Ids {
        if self.id_type() == Some(ColumnType::Int) { Ids::Int } else { Ids::Text }
    }

    /// The position of the column called `name`.
    ///
    /// # Errors
    /// `unknown_column`, with the nearest declared name as a hint.
    pub fn column(&self, name: &str) -> Result<usize, Refusal> {
        if let Some(index) = self.columns.iter().position(|column| column.name == name) {
            return Ok(index);
        }
        let (table, column) = (self.name.clone(), excerpt(name, 80));
        let names = || self.columns.iter().map(|column| column.name.as_str());
        Err(match nearest(name, names()) {
            Some(near) => Reason::UnknownColumnNear { table, column, near: near.into() },
            None => Reason::UnknownColumn { table, column, columns: names().collect() },
        }
        .into())
    }

    /// Writes the cells of a request into `values`, which has one value per column, in column order.
    ///
    /// `id` is the row's id: a cell for the `id` column must equal it and is not stored.
    ///
    /// # Errors
    /// `unknown_column` or `type_mismatch`; `values` is then incomplete.
    pub fn fill(&self, id: &Value, cells: Vec<(String, Cell)>, values: &mut [Value]) -> Result<(), Refusal> {
        // Cells are mostly in the order of the columns; then all searches together take linear time.
        let mut next = 0;
        for (name, cell) in cells {
            let ahead = (next..self.columns.len()).find(|index| self.columns[*index].name == name);
            let index = ahead.map_or_else(|| self.column(&name), Ok)?;
            self.fill_one(id, index, cell, values)?;
            next = index + 1;
        }
        Ok(())
    }

    /// Writes one cell of a request into the column at `index`, as `fill` does.
    ///
    /// # Errors
    /// `type_mismatch`.
    pub fn fill_one(&self, id: &Value, index: usize, cell: Cell, values: &mut [Value]) -> Result<(), Refusal> {
        let Column { name, kind, .. } = &self.columns[index];
        if self.is_id_column(name) {
            return self.check_id_cell(id, cell);
        } else if self.generated(index).is_some() {
            return Ok(());
        }
        let cell = match cell {
            Cell::Increment(amount) => {
                Cell::Exact(increment::add(&self.name, &self.columns[index], &values[index], &amount)?)
            }
            cell => cell,
        };
        values[index] = cell.fit(*kind).map_err(|value| {
            let (table, column) = (self.name.clone(), name.clone());
            Reason::ValueMisfit { table, column, kind: *kind, value }
        })?;
        Ok(())
    }

    fn check_id_cell(&self, id: &Value, cell: Cell) -> Result<(), Refusal> {
        let same = match (id, &cell) {
            (_, Cell::Exact(Value::Null) | Cell::Default(_)) => true,
            (Value::Int(own), Cell::Exact(Value::Int(given))) => own == given,
            (Value::Int(own), Cell::Text(given)) => own.to_string() == *given,
            (Value::Text(own), Cell::Text(given) | Cell::Exact(Value::Text(given))) => own == given,
            (Value::Text(own), Cell::Exact(Value::Int(given))) => {
                self.id_type() == Some(ColumnType::Any) && *own == given.to_string()
            }
            _ => false,
        };
        if same {
            return Ok(());
        }
        let mut own = String::new();
        id.write_json(&mut own);
        Err(if self.is_exact() {
            Reason::OtherKey { table: self.name.clone(), row_id: own }
        } else {
            Reason::OtherId { id: own }
        }
        .into())
    }
}

/// Checks the declaration of a column called `id` or `row_id`.
pub(crate) fn check_id_column(table: &Table, spec: &ColumnSpec) -> Result<(), Refusal> {
    if spec.name == "row_id" && !table.allows_sql_names() {
        return Err(Reason::ColumnRowId {}.into());
    }
    if table.is_id_column(&spec.name) && !spec.kind.may_be_row_id() {
        return Err(Reason::IdType { kind: spec.kind }.into());
    }
    if table.is_id_column(&spec.name) && spec.default.is_some() {
        return Err(Reason::IdDefault {}.into());
    }
    Ok(())
}
