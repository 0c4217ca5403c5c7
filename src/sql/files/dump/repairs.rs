//! Values that SQLite tolerates and a table here cannot hold: null keys, words that stand for null, and vectors as text.

use super::stage::{StagedDump, bad};
use crate::files::read_sqlite_file::quoted;
use crate::values::convert_value;
use ddb_model::{Code, ColumnType, Failure, Ids, Table, Value, parse_vector};

/// The repairs in one table.
pub(super) struct Repairs<'a> {
    dump: &'a StagedDump,
    /// Its name in the dump.
    name: &'a str,
    table: &'a Table,
    key: Vec<usize>,
    last_number: Option<i64>,
    generated: u64,
}

impl<'a> Repairs<'a> {
    pub(super) fn new(dump: &'a StagedDump, name: &'a str, table: &'a Table) -> Repairs<'a> {
        Repairs { dump, name, table, key: table.key_columns(), last_number: None, generated: 0 }
    }

    /// The value to store for the column at `place`, or else for the row id.
    pub(super) fn apply(&mut self, place: Option<usize>, value: Value) -> Result<Value, Failure> {
        let is_refused = |kind| convert_value::constant(kind, value.clone()).fit(kind).is_err();
        let is_for_vectors =
            |place| !self.table.is_exact() && self.table.declared_dimensions(place, "F32_BLOB").is_some();
        Ok(match (place.map(|place| &self.table.columns[place]), &value) {
            (Some(column), Value::Text(text)) if self.dump.null_words.contains(text) && is_refused(column.kind) => {
                Value::Null
            }
            (Some(column), Value::Text(text)) if place.is_some_and(is_for_vectors) => {
                match parse_vector(text.as_bytes()) {
                    Ok(vector) => Value::Bytes(vector),
                    Err(error) if place.is_some_and(|place| self.table.vector_index_on(place).is_some()) => {
                        return Err(Failure::new(Code::BadLine, format!("column \"{}\": {error}", column.name)));
                    }
                    Err(_) => value,
                }
            }
            (Some(column), Value::Null) if column.kind == ColumnType::Int && self.key == place.as_slice() => {
                self.next_number(&column.name)?
            }
            (Some(column), Value::Null) if column.kind == ColumnType::Text && self.key == place.as_slice() => {
                self.generated += 1;
                Value::Text(ddb_model::uuid_for(self.table.declared_type(self.key[0]), (self.dump.new_id)()))
            }
            (None, Value::Null) if self.table.ids() == Ids::Int => self.next_number("id")?,
            (None, Value::Null) => {
                self.generated += 1;
                Value::Text(self.table.uuid_as_id((self.dump.new_id)()))
            }
            _ => value,
        })
    }

    /// A number above all in the column, also those of later rows.
    fn next_number(&mut self, column: &str) -> Result<Value, Failure> {
        let highest = || {
            let query =
                format!("SELECT coalesce(max(CAST({} AS INTEGER)), 0) FROM {}", quoted(column), quoted(self.name));
            self.dump.connection.query_row(&query, [], |row| row.get(0)).map_err(|error| bad(&error))
        };
        let number = self.last_number.map_or_else(highest, Ok)?.max(0).saturating_add(1);
        (self.last_number, self.generated) = (Some(number), self.generated + 1);
        Ok(Value::Int(number))
    }

    pub(super) fn warning(&self) -> Option<String> {
        let Repairs { generated, table, .. } = self;
        (*generated > 0).then(|| {
            format!("table \"{}\" has a null key in {generated} of its rows, which get generated ones", table.name)
        })
    }
}
