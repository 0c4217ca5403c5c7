//! What a row gets for a column without a value: the column's default, or a refusal if it is NOT NULL.

use crate::model::{Column, Reason, Refusal, Table, Value};

impl Table {
    /// The values of a new row without any cells.
    pub fn defaults(&self) -> Vec<Value> {
        self.columns.iter().map(|column| column.default.clone().unwrap_or(Value::Null)).collect()
    }

    /// Refuses a row without a value in a column that cannot be null; `values` are in column order.
    ///
    /// # Errors
    /// `not_null_violation`.
    pub fn check_nulls(&self, values: &[Value]) -> Result<(), Refusal> {
        let missing = |(column, value): &(&Column, &Value)| column.not_null && **value == Value::Null;
        // The id is in the row's key, so it is never null.
        match self.columns.iter().zip(values).filter(|(column, _)| column.name != "id").find(missing) {
            None => Ok(()),
            Some((column, _)) => {
                Err(Reason::NullValue { table: self.name.clone(), column: column.name.clone() }.into())
            }
        }
    }
}
