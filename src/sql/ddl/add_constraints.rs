//! Adds the constraints of a statement to their table.

use std::collections::HashSet;

use super::convert_constants::convert_constants;
use super::indexes::{unique_key, without_repeats};
use super::translate_columns::{Constraints, UniqueKey};
use crate::catalog::column_of;
use crate::errors::SqlError;
use crate::text::alike;
use crate::transaction::Executor;
use crate::values::UnboundIndex;
use ddb_model::{Alteration, CheckConstraint, Constraint, Failure, ForeignKey, Reason, Refusal, Table, Write};

impl Executor<'_> {
    /// Changes a table. If its rows are too many to be checked at once, the statement has to be the only one, or the
    /// transaction large.
    pub(super) fn alter(&mut self, name: &str, changes: Vec<Alteration>) -> Result<(), SqlError> {
        if changes.is_empty() {
            return Ok(());
        }
        let table = self.altered(name)?;
        if table.is_temporary()
            && changes.iter().any(|change| matches!(change, Alteration::Constrain(Constraint::AddForeignKey(_))))
        {
            return Err(crate::errors::refused("a temporary table has no foreign keys", "leave REFERENCES out").into());
        }
        self.change_names(&table, Write::alter_table(name.into(), changes))?;
        let is_checking = !self.is_single_statement && self.altered(name)?.is_checking_rows();
        // Other indexes are built afterwards, which takes no memory. But a rebuilt table must not be without them.
        let is_new = table.columns.iter().all(|column| column.since > self.draft.view().revision());
        if self.steps.large.is_some() && (is_checking || is_new) {
            return self.validate_rows(name);
        } else if is_checking {
            return Err(Failure::from(Refusal::from(Reason::TooManyRowsToCheck { table: name.into() })).into());
        }
        Ok(())
    }

    pub(super) fn add_constraints(&mut self, name: &str, constraints: &Constraints) -> Result<(), SqlError> {
        constraints.keys.iter().try_for_each(|key| self.add_key(name, key, constraints.is_added))?;
        let mut changes = self.checks_and_keys(&*self.altered(name)?, constraints)?;
        changes.extend(
            constraints
                .row_id_resolution
                .map(|resolution| Alteration::Constrain(Constraint::OnConflict(None, resolution))),
        );
        self.alter(name, changes)
    }

    /// The changes that add checks and foreign keys.
    pub(super) fn checks_and_keys(
        &self,
        table: &Table,
        constraints: &Constraints,
    ) -> Result<Vec<Alteration>, SqlError> {
        let (mut changes, mut names) = (Vec::new(), HashSet::new());
        for (name, check) in &constraints.checks {
            // SQLite lets several have the same name.
            let is_repeated = !names.insert(name.to_ascii_lowercase());
            let check = CheckConstraint {
                name: if is_repeated { String::new() } else { name.clone() },
                expression: convert_constants(check.bind(table)?, table, &self.env),
            };
            changes.push(Alteration::Constrain(Constraint::AddCheck(check)));
        }
        changes.extend(self.foreign_keys(Some(table), constraints)?);
        Ok(changes)
    }

    /// The changes that add foreign keys, with names as their tables spell them.
    pub(crate) fn foreign_keys(
        &self,
        child: Option<&Table>,
        constraints: &Constraints,
    ) -> Result<Vec<Alteration>, SqlError> {
        let view = self.draft.view();
        if constraints.foreign_keys.is_empty() {
            return Ok(Vec::new());
        }
        let spelled =
            |table: &Table, name: &String| column_of(table, name).map(|place| table.columns[place].name.clone());
        let change = |(at, key): (usize, &ForeignKey<String>)| {
            let mut key = ForeignKey { is_enforced: true, ..key.clone() };
            if constraints.foreign_keys[..at].iter().any(|earlier| alike(&earlier.name, &key.name)) {
                key.name.clear();
            }
            if let Some(child) = child {
                key.columns = key.columns.iter().map(|name| spelled(child, name)).collect::<Result<_, _>>()?;
            }
            if let [parent] = &view.tables_ignoring_case(&key.table)[..] {
                key.references =
                    key.references.iter().map(|name| spelled(parent, name).unwrap_or_else(|_| name.clone())).collect();
                key.table.clone_from(&parent.name);
                if let ([], [only]) = (&key.references[..], &parent.candidate_keys().collect::<Vec<_>>()[..]) {
                    key.references = parent.index_columns(only).into_iter().map(String::from).collect();
                }
            }
            Ok(Alteration::Constrain(Constraint::AddForeignKey(key)))
        };
        constraints.foreign_keys.iter().enumerate().map(change).collect()
    }

    /// Adds a unique index over these columns, unless there is one.
    pub(super) fn add_plain_key(&mut self, name: &str, columns: Vec<String>) -> Result<(), SqlError> {
        self.add_key(
            name,
            &UniqueKey {
                name: String::new(),
                index: UnboundIndex::of_columns(&columns),
                is_primary: false,
                resolution: None,
            },
            false,
        )
    }

    /// Adds the index of a key, unless there is one. `is_added` says that existing rows may have its values.
    fn add_key(&mut self, name: &str, key: &UniqueKey, is_added: bool) -> Result<(), SqlError> {
        let table = self.altered(name)?;
        let definition = without_repeats(key.index.bind(&table)?);
        let columns: Vec<String> = definition
            .terms
            .iter()
            .filter_map(|term| term.expression.as_column())
            .map(|id| table.column_name(id).into())
            .collect();
        let is_plain = key.index.as_columns().is_some();
        let is_taken = table.has_sqlite_types() && !is_added && table.index(&key.name).is_ok();
        let is_named = !key.name.is_empty() && !is_taken;
        let existing = table.indexes.iter().find(|index| {
            is_plain && !is_named && index.unique && !index.is_failed() && table.index_columns(index) == columns
        });
        let mut spec = unique_key(columns, |name| table.indexes.iter().any(|index| index.name == name));
        spec.name = existing.map(|index| index.name.clone()).or(is_named.then(|| key.name.clone())).or(spec.name);
        let index = spec.name.clone().unwrap_or_default();
        let primary = (key.is_primary && (is_plain || table.is_exact()))
            .then(|| Alteration::Constrain(Constraint::PrimaryKey(index.clone())));
        let resolution = key
            .resolution
            .map(|resolution| Alteration::Constrain(Constraint::OnConflict(Some(index.clone()), resolution)));
        let fill = existing.is_none().then_some(Alteration::Constrain(Constraint::FillIndex {
            name: index,
            unique: true,
            definition,
        }));
        self.alter(name, fill.into_iter().chain(primary).chain(resolution).collect())
    }
}
