//! Generated columns. Both kinds are stored, and computed whenever their row is written. Replicas apply these rules, so
//! they never change. Since edition 4.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use super::column_type::ColumnType;
use super::options::TableOption;
use super::table::Table;
use crate::expression::FloatText;
use crate::{Cell, Decimal, ExactType, Expression, Misfit, Reason, Refusal, RowKey, Value};

/// The limit of a whole row, which its generated values cannot exceed either.
const MAX_GENERATED_BYTES: usize = 1 << 20;

/// A generated column. It follows the generated columns that it reads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GeneratedColumn {
    /// The column's id.
    pub column: u32,
    /// Its value.
    pub expression: Expression,
    /// Whether it was declared `STORED`.
    pub is_stored: bool,
}

impl Table {
    /// Its generated columns.
    pub fn generated_columns(&self) -> impl Iterator<Item = &GeneratedColumn> {
        self.options
            .iter()
            .filter_map(|option| if let TableOption::Generated(column) = option { Some(column) } else { None })
    }

    /// The definition of the column at `place`, if that is generated.
    pub fn generated(&self, place: usize) -> Option<&GeneratedColumn> {
        self.generated_columns().find(|generated| generated.column == self.columns[place].id)
    }

    /// The values of a row, with its generated columns computed.
    pub fn with_generated<'v>(&self, key: &RowKey, values: &'v [Value]) -> Result<Cow<'v, [Value]>, Refusal> {
        self.with_generated_up_to(key, values, MAX_GENERATED_BYTES)
    }

    /// As `with_generated`; stops once the computed values exceed `max_bytes`.
    pub fn with_generated_up_to<'v>(
        &self,
        key: &RowKey,
        values: &'v [Value],
        max_bytes: usize,
    ) -> Result<Cow<'v, [Value]>, Refusal> {
        let (mut values, mut bytes) = (Cow::Borrowed(values), 0);
        for GeneratedColumn { column, expression, .. } in self.generated_columns() {
            let Some(place) = self.place_of(*column) else { continue };
            let (name, kind) = (&self.columns[place].name, self.columns[place].kind);
            let value = expression.value(self, key, &values).map_err(|error| self.expression_failed(name, error))?;
            let misfit = |value| Reason::ValueMisfit { table: self.name.clone(), column: name.clone(), kind, value };
            let value = match (kind, value, self.float_text()) {
                (ColumnType::Exact(ExactType::Text), Value::Float(number), floats @ FloatText::Sqlite) => {
                    Value::Text(floats.of(number))
                }
                (_, value, _) => value,
            };
            values.to_mut()[place] = convert(value, kind).map_err(misfit)?;
            bytes += values[place].size() - Value::Null.size();
            if bytes > max_bytes {
                let (table, row_id) = (self.name.clone(), self.row_name(key, &values));
                return Err(Reason::RowTooLarge { table, row_id, bytes: bytes as u64, most: max_bytes as u64 }.into());
            }
        }
        Ok(values)
    }

    /// Makes a column generated. The same script has to write the existing rows again.
    pub(super) fn set_generated(&mut self, generated: &GeneratedColumn) -> Result<(), Refusal> {
        let (name, place) = (self.column_name(generated.column), self.place_of(generated.column));
        let is_plain =
            |place| self.default_of(place).is_none() && ![self.id_column(), self.auto_column()].contains(&Some(place));
        if !place.is_some_and(is_plain) {
            return Err(self.unfit_for(name, "be generated: it has a default, or is the primary key"));
        }
        self.options.push(TableOption::Generated(generated.clone()));
        if self.options_are_sound() { Ok(()) } else { Err(Reason::BadExpression { table: self.name.clone() }.into()) }
    }
}

/// Converts the result of an expression to the type of its column, as an INSERT would.
fn convert(value: Value, kind: ColumnType) -> Result<Value, Misfit> {
    let cell = match (kind, value) {
        (ColumnType::Bool, Value::Int(number @ (0 | 1))) => Cell::Exact(Value::Bool(number == 1)),
        (ColumnType::Int | ColumnType::Float, value @ Value::Text(_)) | (ColumnType::Int, value @ Value::Float(_)) => {
            Cell::Exact(crate::value::with_affinity(value)?)
        }
        (ColumnType::Text, value @ (Value::Int(_) | Value::Float(_))) => {
            let mut text = String::new();
            value.write_json(&mut text);
            Cell::Text(text)
        }
        (ColumnType::Decimal(precision), Value::Float(number)) if let Some(exact) = Decimal::from_computed(number) => {
            Cell::Exact(Value::Decimal(exact.round(precision)))
        }
        // The forms of `datetime` and `date`.
        (ColumnType::Timestamp, Value::Text(text)) if text.len() == 19 => Cell::Text(text.replace(' ', "T") + "Z"),
        (ColumnType::Timestamp, Value::Text(text)) if crate::is_date(&text) => Cell::Text(text + "T00:00:00Z"),
        (ColumnType::Json | ColumnType::Bool, Value::Text(text)) => Cell::Text(text),
        (ColumnType::Bytes, Value::Text(text)) => Cell::Exact(Value::Bytes(text.into())),
        (_, value) => Cell::Exact(value),
    };
    cell.fit(kind)
}
