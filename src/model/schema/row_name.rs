//! The names of the rows of an exact table whose primary key is not its rowid: `ada`, `3,7`, or else `rowid:12`.
//! Replicas apply these rules, so they never change. Since edition 5.

use std::borrow::Cow;

use super::split_key;
use crate::value::shown;
use crate::{Cell, ColumnType, ExactType, Ids, Reason, Refusal, Row, RowKey, Table, Value, check_row_id};

/// How the name of a row begins whose key cannot be its name.
pub(crate) const ROWID_PREFIX: &str = "rowid:";

/// What a command means by the name of a row.
pub enum RowLocator {
    /// The row with this key. The values are in column order, and null outside of the key.
    Key(Vec<Value>),
    /// The row with this rowid, if its key cannot be its name.
    Rowid(RowKey),
}

impl Table {
    /// Whether commands name its rows by their key, and not by the stored row id.
    #[inline]
    pub fn has_named_rows(&self) -> bool {
        self.exact().is_some_and(|exact| !exact.key.is_empty())
    }

    /// The positions of the columns of that key.
    pub fn name_columns(&self) -> impl Iterator<Item = usize> {
        self.exact().into_iter().flat_map(|exact| &exact.key).filter_map(|id| self.place_of(*id))
    }

    /// Whether a column with this name has, or would have, the names of its rows.
    pub fn is_named_by(&self, column: &str) -> bool {
        self.is_id_column(column) || self.name_columns().map(|place| self.columns[place].name.as_str()).eq([column])
    }

    /// Whether printed rows and exports have a column `row_id`.
    pub fn prints_row_id(&self) -> bool {
        self.id_column().is_none() && !self.has_named_rows()
    }

    /// Whether it declares a column `row_id` that is not its rowid. Since edition 6.
    pub fn has_ordinary_row_id(&self) -> bool {
        self.allows_sql_names()
            && !self.is_id_column("row_id")
            && self.columns.iter().any(|column| column.name == "row_id")
    }

    /// Refuses a column in a command if that could also mean the name of a row.
    pub fn check_unambiguous(&self, column: &str) -> Result<(), Refusal> {
        if self.has_ordinary_row_id() && self.column_named(column) == "row_id" && !self.is_named_by("row_id") {
            return Err(Reason::AmbiguousRowId { table: self.name.clone() }.into());
        }
        Ok(())
    }

    /// Refuses an export that would have two columns `row_id`.
    pub fn check_exportable(&self) -> Result<(), Refusal> {
        if self.prints_row_id() { self.check_unambiguous("row_id") } else { Ok(()) }
    }

    /// The type of the names of its rows.
    pub fn name_type(&self) -> Ids {
        let kinds = self.name_columns().map(|place| self.columns[place].kind);
        if self.has_named_rows() && kinds.ne([ColumnType::Exact(ExactType::Integer)]) { Ids::Text } else { self.ids() }
    }

    /// The value that a command stores by this cell.
    pub fn input_value(&self, place: usize, cell: Cell) -> Result<Value, Refusal> {
        let (column, kind) = (&self.columns[place].name, self.columns[place].kind);
        let misfit =
            |value| Reason::ValueMisfit { table: self.name.clone(), column: column.clone(), kind, value }.into();
        self.read_input(place, cell)?.fit(kind).map_err(misfit)
    }

    /// Parses the name of one of its named rows.
    pub fn parse_row_name(&self, name: &str) -> Result<RowLocator, Refusal> {
        check_row_id(name)?;
        if let Some(number) = name.strip_prefix(ROWID_PREFIX) {
            return RowKey::new(self, number).map(RowLocator::Rowid);
        }
        let columns: Vec<&str> = self.name_columns().map(|place| self.columns[place].name.as_str()).collect();
        let mut values = vec![Value::Null; self.columns.len()];
        for (place, word) in self.name_columns().zip(split_key(&self.name, &columns, name)?) {
            values[place] = self.input_value(place, Cell::Text(word.into()))?;
        }
        Ok(RowLocator::Key(values))
    }

    /// The key of a named row as text, if that reads back as the same key.
    pub fn key_text(&self, values: &[Value]) -> Option<String> {
        let (mut text, mut columns) = (String::new(), self.name_columns().peekable());
        while let Some(place) = columns.next() {
            let (value, is_last) = (values.get(place)?, columns.peek().is_none());
            let word = shown(value);
            if !is_last && word.contains(',') || self.input_value(place, Cell::Text(word.to_string())).ok()? != *value {
                return None;
            }
            text.extend([&*word, if is_last { "" } else { "," }]);
        }
        (check_row_id(&text).is_ok() && !text.starts_with(ROWID_PREFIX)).then_some(text)
    }

    /// The text by which commands name a row of any table.
    pub fn row_name(&self, key: &RowKey, values: &[Value]) -> String {
        match self.has_named_rows() {
            true => self.key_text(values).unwrap_or_else(|| format!("{ROWID_PREFIX}{}", key.text(self))),
            false => key.text(self),
        }
    }

    /// The `row_id` of a row in answers.
    #[inline]
    pub fn public_id<'r>(&self, row: &'r Row) -> Cow<'r, Value> {
        match row.id {
            Value::Int(rowid) if self.has_named_rows() => {
                Cow::Owned(self.name_type().value(&self.row_name(&RowKey::int(rowid), &row.values)))
            }
            _ => Cow::Borrowed(&row.id),
        }
    }

    /// Whether a row answers to a name.
    pub fn is_named(&self, key: &RowKey, values: &[Value], name: &RowLocator) -> bool {
        match name {
            RowLocator::Rowid(rowid) => rowid == key && self.key_text(values).is_none(),
            RowLocator::Key(wanted) => self.name_columns().all(|place| match (&values[place], &wanted[place]) {
                (Value::Text(stored), Value::Text(wanted)) if self.is_nocase(place) => {
                    stored.eq_ignore_ascii_case(wanted)
                }
                (Value::Int(whole), Value::Float(float)) | (Value::Float(float), Value::Int(whole)) => {
                    float.fract() == 0.0 && *float as i128 == i128::from(*whole)
                }
                (stored, wanted) => stored == wanted,
            }),
        }
    }

    /// The row id that the cells of a new row give, if it is a column.
    pub fn given_id(&self, cells: &[(String, Cell)]) -> Option<String> {
        cells.iter().filter(|(name, _)| self.is_id_column(name)).find_map(|(_, cell)| match cell {
            Cell::Text(id) | Cell::Exact(Value::Text(id)) => Some(id.clone()),
            Cell::Exact(Value::Int(id)) => Some(id.to_string()),
            _ => None,
        })
    }
}
