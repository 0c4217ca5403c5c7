//! The numbers, times and defaults that new rows get. They are written into the steps, so that `RETURNING`, later statements and
//! all replicas have the same ones.

use std::ops::Range;

use super::new_values::Targets;
use crate::errors::{SqlError, bad};
use crate::query::Query;
use crate::transaction::Executor;
use crate::values::convert_value;
use ddb_model::{
    Cell, ColumnDefault, ColumnSpec, ColumnType, Failure, Ids, Reason, Refusal, ScriptStep, Table, Value, Write,
};

impl Executor<'_> {
    /// Adds the values that the rows of an INSERT leave to the table.
    pub(super) fn generate_values(
        &mut self,
        table: &Table,
        targets: &mut Targets,
        rows: &mut [Vec<Value>],
    ) -> Result<(), SqlError> {
        for place in (0..table.columns.len()).filter(|_| table.has_rules()) {
            if let Some(ColumnDefault::Now(form)) = table.default_of(place) {
                let now = form.value(table.columns[place].kind, self.env.now_ms).unwrap_or(Value::Null);
                targets.add_if_missing(place, rows, &now);
            }
        }
        for (place, sql) in table.computed_defaults() {
            let target = Some(place).filter(|place| table.id_column() != Some(*place));
            if targets.add(target, rows.first().map_or(0, Vec::len)) {
                let mut query = self.session.prepare(&format!("SELECT ({sql})"))?;
                for row in &mut *rows {
                    let mut value = single_value(&mut query)?;
                    convert_value::read_vector(table, place, &mut value)?;
                    self.answers.grow(value.size())?;
                    convert_value::check_blob(&table.columns[place].name, table.columns[place].kind, &value)?;
                    row.push(value);
                }
            }
        }
        table.auto_column().into_iter().for_each(|place| _ = targets.add_if_missing(place, rows, &Value::Null));
        Ok(())
    }

    pub(super) fn compute_default(&self, sql: &str) -> Result<Value, SqlError> {
        single_value(&mut self.session.prepare(&format!("SELECT ({sql})"))?)
    }

    pub(crate) fn check_column_default(&self, spec: &ColumnSpec) -> Result<(), SqlError> {
        spec.options
            .default_sql
            .clone()
            .map_or(Ok(()), |sql| self.check_default(&spec.name, &ColumnDefault::Computed(sql)))
    }

    /// Refuses a computed default that has columns, subqueries, parameters, aggregates or unknown functions.
    pub(crate) fn check_default(&self, column: &str, default: &ColumnDefault) -> Result<(), SqlError> {
        let ColumnDefault::Computed(sql) = default else { return Ok(()) };
        if self.texts_after(&[&format!("CREATE TABLE t (c DEFAULT ({sql}))")], &[])?.is_none() {
            return Err(bad(&format!("default value of column [{column}] is not constant")).into());
        }
        self.session.prepare(&format!("SELECT 1 WHERE ({sql})")).map(drop)
    }

    /// Replaces each null by a number: a reserved one, or one after all that the column has had.
    pub(super) fn number_rows<'v>(
        &mut self,
        table: &Table,
        values: impl Iterator<Item = &'v mut Value>,
    ) -> Result<(), SqlError> {
        let (mut last, mut needed, mut claimed) = (self.draft.view().last_number(table)?, 0, None);
        // With integer row ids, the reserved integers are those.
        let (mut may_be_reserved, is_reservable) = (table.ids() == Ids::Text, table.ids() == Ids::Text);
        for value in values {
            if let Cell::Exact(Value::Int(given)) = convert_value::constant(ColumnType::Int, value.clone()) {
                (last, may_be_reserved) = (last.max(given), false);
            } else if *value == Value::Null {
                needed += 1;
                let reserved = self.ids.reserved.get_mut(&table.name).filter(|_| may_be_reserved).and_then(Range::next);
                if reserved.is_none() {
                    let exhausted = || Failure::from(Refusal::from(Reason::OutOfRowIds { table: table.name.clone() }));
                    last = last.checked_add(1).ok_or_else(exhausted)?;
                    claimed.get_or_insert(last);
                }
                *value = Value::Int(reserved.unwrap_or(last));
            }
        }
        if needed > 0 && is_reservable {
            *self.ids.needed.entry(table.name.clone()).or_default() += needed;
        }
        let claim = |number| Write::Step(ScriptStep::ClaimNumber { table: table.name.clone(), number });
        claimed.map_or(Ok(()), |number| self.step(&table.name, claim(number)))
    }
}

pub(crate) fn single_value(query: &mut Query<'_>) -> Result<Value, SqlError> {
    let mut value = Value::Null;
    query.for_each(|row, _| {
        value = convert_value::own(row.get_ref(0).unwrap_or(rusqlite::types::ValueRef::Null))?;
        Ok(())
    })?;
    Ok(value)
}
