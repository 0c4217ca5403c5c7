//! The common tables of RETURNING and DO UPDATE. SQLite computes them once, whereas ddb runs each clause as a query of
//! its own, for each row. So the WITH gets their `computed_rows`: before the first change if the statement also
//! materializes them to find its rows, and otherwise when the clause first runs.

use std::collections::{HashMap, HashSet};

use super::computed_rows::COMPUTED;
use super::set_subqueries::has_random;
use crate::errors::SqlError;
use crate::parse::{Dml, Insert, Selection, Update};
use crate::query::used_tables;
use crate::text::quoted;
use crate::transaction::{Executor, target};
use crate::values::row_value::PACK;
use ddb_model::Table;

/// The tables of a query that SQLite cannot flatten, each with whether it is materialized.
pub(super) type IntermediateResults = HashMap<String, bool>;

impl Executor<'_> {
    /// The INSERT with its shared common tables computed; `None` if it has none.
    pub(super) fn share_in_insert(&self, table: &Table, own: &Insert) -> Result<Option<Insert>, SqlError> {
        let dml = &own.dml;
        let Some(rows) = own.rows.as_ref().and_then(|rows| rows.strip_prefix(&dml.with)) else { return Ok(None) };
        if !self.has_changing_with(table, dml)? {
            return Ok(None);
        }
        let mut updates = Vec::new();
        for (set, condition) in own.upserts.iter().filter_map(|clause| clause.update.as_ref()) {
            let condition = condition.as_deref().unwrap_or("1");
            let row = format!("SELECT {PACK}({}) FROM {} WHERE {condition}", set.values, target(table, &dml.alias));
            updates.push(format!("SELECT ({row}) FROM {}", target(table, "excluded")));
        }
        let Some(shared) = self.share(table, dml, rows, &updates)? else { return Ok(None) };
        // Before the first change, only random tables differ from their computed rows.
        let with = if has_random(&dml.with) { &shared.with } else { &dml.with };
        Ok(Some(Insert {
            rows: Some(format!("{with}{rows}")),
            listed_width: None,
            dml: shared,
            columns: own.columns.clone(),
            upserts: own.upserts.clone(),
        }))
    }

    /// The same for an UPDATE.
    pub(super) fn share_in_update(&self, table: &Table, own: &Update) -> Result<Option<Update>, SqlError> {
        let Update { dml, set, from, selection } = own;
        if !self.has_changing_with(table, dml)? {
            return Ok(None);
        }
        // Like the FROM of an UPDATE, a cross join materializes its tables.
        let joined = from.as_ref().map(|(from, _)| format!(" CROSS JOIN {from}")).unwrap_or_default();
        let rows = format!("SELECT {} FROM {}{joined}{}", set.values, target(table, &dml.alias), selection.text);
        Ok(self.share(table, dml, &rows, &[])?.map(|dml| Update {
            dml,
            set: set.clone(),
            from: from.clone(),
            selection: Selection { text: selection.text.clone(), next: None, ..*selection },
        }))
    }

    /// Whether a statement has common tables that may have other rows when they are read again.
    fn has_changing_with(&self, table: &Table, dml: &Dml) -> Result<bool, SqlError> {
        if dml.with.is_empty() {
            return Ok(false);
        }
        let used = used_tables(&self.draft.view(), &format!("{} SELECT 1", dml.with))?;
        Ok(used.contains(&table.name) || table.has_triggers() || has_random(&dml.with))
    }

    /// Computes or defers the common tables of RETURNING and of the queries for DO UPDATE. `rows` finds the rows to write.
    fn share(&self, table: &Table, dml: &Dml, rows: &str, updates: &[String]) -> Result<Option<Dml>, SqlError> {
        let returned = self.intermediate_results_of(dml, &returning_queries(table, dml))?;
        let mut later = self.intermediate_results_of(dml, updates)?;
        if returned.is_empty() && later.is_empty() {
            return Ok(None);
        }
        let first = self.intermediate_results_of(dml, &[rows.to_string()])?;
        later.retain(|name, is_materialized| *is_materialized || first.contains_key(name));
        later.extend(returned);
        let (now, deferred_tables): (Vec<String>, Vec<String>) =
            later.into_keys().partition(|name| first.get(name) == Some(&true));
        let with = self.with_rows(&dml.with, &now, !updates.is_empty() || has_random(&dml.with))?;
        Ok(Some(Dml { with, deferred_tables, ..dml.clone() }))
    }

    /// The statement with its deferred common tables computed. `is_written` says that new values are taken from them.
    pub(super) fn compute_deferred(&self, dml: &Dml, is_written: bool) -> Result<Dml, SqlError> {
        let with = self.with_rows(&dml.with, &dml.deferred_tables, is_written)?;
        Ok(Dml { with, deferred_tables: Vec::new(), ..dml.clone() })
    }

    /// Those of a statement's queries. A mistake is left to be reported when its clause is prepared.
    fn intermediate_results_of(&self, dml: &Dml, queries: &[String]) -> Result<IntermediateResults, SqlError> {
        let mut found = IntermediateResults::new();
        for query in queries {
            let results = self.intermediate_results(&format!("{} {query}", dml.with));
            found.extend(self.unless_refused(results)?.unwrap_or_default());
        }
        Ok(found)
    }

    /// `None` for a failure that is due to the query rather than to the node.
    pub(super) fn unless_refused<T>(&self, result: Result<T, SqlError>) -> Result<Option<T>, SqlError> {
        match result {
            Err(SqlError::Refused(failure)) if !failure.retryable => self.session.check_cancelled().map(|()| None),
            result => result.map(Some),
        }
    }

    /// The views, common tables and derived tables of a query that SQLite cannot flatten, except those already computed.
    pub(super) fn intermediate_results(&self, text: &str) -> Result<IntermediateResults, SqlError> {
        let mut names = IntermediateResults::new();
        let mut computed_steps = HashSet::new();
        self.session.prepare(&format!("EXPLAIN QUERY PLAN {text}"))?.for_each(|row, _| {
            let [id, parent] = [0_usize, 1].map(|at| row.get::<_, i64>(at).unwrap_or_default());
            let step = row.get::<_, String>(3).unwrap_or_default();
            let name = step.strip_prefix("CO-ROUTINE ").or_else(|| step.strip_prefix("MATERIALIZE "));
            if name == Some(COMPUTED) || computed_steps.contains(&parent) {
                computed_steps.insert(id);
            } else if let Some(name) = name {
                *names.entry(name.to_string()).or_default() |= step.starts_with("MATERIALIZE");
            }
            Ok(())
        })?;
        Ok(names)
    }
}

/// RETURNING as a query, once for each name by which it may know the table.
fn returning_queries(table: &Table, dml: &Dml) -> Vec<String> {
    let Some(columns) = &dml.returning else { return Vec::new() };
    let query = |alias: &str| format!("SELECT {columns} FROM {}", target(table, alias));
    let mut queries = vec![query(&dml.alias), query(&quoted(&table.name))];
    queries.dedup();
    queries
}
