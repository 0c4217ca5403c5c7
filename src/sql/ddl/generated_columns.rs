//! Declares generated columns, which the store then computes.

use std::collections::BTreeSet;

use super::convert_constants::convert_constants;
use super::translate_columns::Constraints;
use crate::SqlError;
use crate::catalog::column_of;
use crate::dml::put;
use crate::errors::bad;
use crate::transaction::Executor;
use ddb_model::{Alteration, Constraint, Failure, GeneratedColumn, PutMode, Table};

impl Executor<'_> {
    /// Makes new columns generated, and computes them for the existing rows.
    pub(super) fn add_generated(&mut self, name: &str, constraints: &Constraints) -> Result<(), SqlError> {
        if constraints.generated.is_empty() {
            return Ok(());
        }
        let (table, mut pending, mut changes) = (self.altered(name)?, Vec::new(), Vec::new());
        for (column, expression, is_stored) in &constraints.generated {
            let expression = convert_constants(expression.bind(&table)?, &table, &self.env);
            pending.push(GeneratedColumn {
                column: table.columns[column_of(&table, column)?].id,
                expression,
                is_stored: *is_stored,
            });
        }
        while let Some(first) = pending.first().map(|generated| generated.column) {
            let unknown: BTreeSet<u32> = pending.iter().map(|generated| generated.column).collect();
            let ready =
                pending.extract_if(.., |generated| generated.expression.columns().all(|id| !unknown.contains(&id)));
            changes.extend(ready.map(|generated| Alteration::Constrain(Constraint::Generate(generated))));
            if pending.len() == unknown.len() {
                return Err(bad(&format!("generated column loop on \"{}\"", table.column_name(first))).into());
            }
        }
        self.is_single_statement = false;
        self.alter(name, changes)?;
        let (table, view) = (self.altered(name)?, self.draft.view());
        if view.distribution(name).is_hashed() {
            return Ok(());
        }
        self.env.reads.iter().for_each(|reads| reads.add_whole(&table));
        self.set_triggers_handled(table.has_triggers())?;
        self.write_each(&table, view.scan(&table, None), |_, row| {
            Ok(put(&table, row?.0.text(&table), Vec::new(), PutMode::Update))
        })
    }
}

/// Refuses to set a generated column; `verb` is for the message.
pub(crate) fn check_settable(
    table: &Table,
    verb: &str,
    places: Vec<Option<usize>>,
) -> Result<Vec<Option<usize>>, Failure> {
    match places.iter().flatten().find(|place| table.generated(**place).is_some()) {
        Some(place) => Err(bad(&format!("cannot {verb} generated column \"{}\"", table.columns[*place].name))),
        None => Ok(places),
    }
}
