//! Values of a dump that ddb would not keep as SQLite has them: numbers as row ids without a type, further places of
//! decimals, and times in milliseconds.

use std::collections::BTreeMap;

use super::stage::{StagedDump, bad};
use crate::files::read_sqlite_file::quoted;
use crate::limits::Budget;
use crate::parse::parse_ddl::NOT_ROW_ID;
use crate::text::Tokens;
use crate::values::convert_value;
use ddb_model::{Cell, ColumnType, Failure, Ids, Table, Value, sql_literal};

impl StagedDump {
    /// Declares the `id` of a `CREATE TABLE` as `INT` if it has no type, and all its values are integers. As texts they would
    /// not equal the numbers that refer to them.
    pub(super) fn declare_integer_ids(&self, table: &str, sql: &mut String) -> Result<(), Failure> {
        let holds = |query: &str| {
            self.connection.query_row(query, [], |row| row.get::<_, bool>(0)).map_err(|error| bad(&error))
        };
        let (literal, name) = (sql_literal(&Value::Text(table.into())), quoted(table));
        if !holds(&format!(
            "SELECT count(*) FROM pragma_table_info({literal}) WHERE lower(name) = 'id' AND upper(type) IN ('', 'ANY')"
        ))? || !holds(&format!("SELECT ifnull(min(typeof(id) = 'integer'), 0) FROM {name}"))?
        {
            return Ok(());
        }
        let tokens = Tokens::new(sql, &Budget::default())?;
        let columns = tokens.indexes().find_map(|at| tokens.inside(at)).unwrap_or_default();
        if tokens.items(columns.clone()).any(|column| tokens.name(column.start) == "row_id")
            || columns.clone().any(|at| tokens.is_any(at, &[NOT_ROW_ID]))
        {
            return Ok(());
        }
        let id = tokens.items(columns).find(|column| tokens.name(column.start).eq_ignore_ascii_case("id"));
        if let Some(end) = id.map(|column| tokens.bytes(column.start).end) {
            sql.insert_str(end, " INT ");
        }
        Ok(())
    }
}

/// By table and column: how many values have changed, and how the first did.
#[derive(Default)]
pub(super) struct Conversions(BTreeMap<(String, String), (u64, String)>);

impl Conversions {
    /// Counts a value for the column at `place`, or for the row id, if another one will be stored.
    pub(super) fn record(&mut self, table: &Table, place: Option<usize>, value: &Value) {
        let (column, stored, advice) = match (place.map(|place| &table.columns[place]), value) {
            (None, Value::Int(_) | Value::Float(_)) if table.ids() == Ids::Text => {
                ("id", Value::Text(sql_literal(value)), "declare the columns that refer to it as TEXT")
            }
            (Some(column), Value::Float(number))
                if matches!(column.kind, ColumnType::Decimal(_))
                    && let Cell::Exact(Value::Decimal(rounded)) =
                        convert_value::constant(column.kind, value.clone())
                    && rounded.to_float() != *number =>
            {
                (column.name.as_str(), Value::Decimal(rounded), "to keep all digits, declare it as REAL")
            }
            (Some(column), Value::Int(_) | Value::Float(_))
                if column.kind == ColumnType::Timestamp
                    && let Cell::Exact(time @ Value::Text(_)) = convert_value::constant(column.kind, value.clone()) =>
            {
                (column.name.as_str(), time, "to keep the numbers, declare it as INTEGER")
            }
            (Some(column), Value::Text(_) | Value::Int(_) | Value::Float(_))
                if table.has_sqlite_types()
                    && matches!(column.kind, ColumnType::Text | ColumnType::Bool | ColumnType::Bytes)
                    && matches!(value, Value::Text(_)) != (column.kind == ColumnType::Text)
                    && let Cell::Exact(stored) = convert_value::constant(column.kind, value.clone()) =>
            {
                (column.name.as_str(), stored, "to keep them, declare it as VARIANT")
            }
            _ => return,
        };
        let example = || (0, format!("{:.80} to {:.80}; {advice}", sql_literal(value), sql_literal(&stored)));
        self.0.entry((table.name.clone(), column.into())).or_insert_with(example).0 += 1;
    }

    pub(super) fn warnings(&self) -> Vec<String> {
        let warnings = self.0.iter().map(|((table, column), (count, example))| {
            format!("column \"{column}\" of table \"{table}\" changes {count} of its values, such as {example}")
        });
        warnings.collect()
    }
}
