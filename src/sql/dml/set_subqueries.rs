//! The subqueries in the SET of an UPDATE or upsert. SQLite runs a correlated one for each row, so that it sees the rows
//! that were changed so far, and any other only once.

use std::ops::Range;
use std::sync::Arc;

use sqlite3_parser::dialect::TokenType::{TK_IN, TK_VALUES};

use crate::SqlError;
use crate::errors::refused;
use crate::parse::{Assignments, Dml, Update};
use crate::query::{Query, used_tables};
use crate::text::tree::{self, Arena, Source};
use crate::text::{Tokens, lex};
use crate::transaction::{Executor, target};
use crate::values::convert_value;
use ddb_model::{Table, sql_literal};
use ddb_store::View;

/// The subqueries whose results may change while their statement runs.
#[derive(Default)]
pub(super) struct Subqueries {
    /// The tokens of the uncorrelated ones.
    pub(super) constants: Vec<Range<usize>>,
    /// Whether each row has to be computed in its turn.
    pub(super) is_row_by_row: bool,
    /// Whether a correlated one reads ranks, groups or their like of the table, which SQLite computes only once.
    pub(super) has_summary: bool,
}

impl Subqueries {
    /// Refuses to compute a row after the table has changed, if that would compute a summary again.
    pub(super) fn check_repeatable(&self) -> Result<(), SqlError> {
        if !self.has_summary {
            return Ok(());
        }
        let what = "SET needs both a summary of the table as it was, and rows that the statement has changed";
        Err(refused(what, "compute the summary in the FROM of the statement, or in a temporary table").into())
    }
}

impl Executor<'_> {
    /// The subqueries of an UPDATE of several rows, and the values by which to compute a row after the first change.
    /// `has_effects` says that the change of one row may reach a later one.
    pub(super) fn later_values(
        &mut self,
        table: &Arc<Table>,
        update: &Update,
        has_effects: bool,
    ) -> Result<(Subqueries, Option<String>), SqlError> {
        if update.from.is_some() || !table.is_exact() && !self.may_fire(table)? {
            return Ok(Default::default());
        }
        let mut found = self.subqueries(table, &update.dml, &update.set)?;
        // Random constants differ from those that the rows were found with, so all rows take them or none.
        let is_random = has_random(&update.set.values) || has_random(&update.dml.with);
        found.is_row_by_row |= has_effects && is_random && !found.constants.is_empty() && !found.has_summary;
        let is_needed = found.is_row_by_row || has_effects;
        let values =
            is_needed.then(|| self.with_constants(&update.dml.with, &update.set.values, &found)).transpose()?;
        Ok((found, values))
    }

    pub(super) fn subqueries(
        &mut self,
        table: &Arc<Table>,
        dml: &Dml,
        set: &Assignments,
    ) -> Result<Subqueries, SqlError> {
        let fires = self.may_fire(table)?;
        let tokens = Tokens::new(&set.values, &self.env.budget)?;
        let arena = Arena::new(&self.env.budget);
        let tree = arena.expressions(&tokens, tokens.indexes())?;
        let with = &dml.with;
        let view = self.draft.view();
        let in_statement = |query: &Range<usize>| {
            let row = format!("SELECT EXISTS ({}) FROM {}", tokens.span(query.clone()), target(table, &dml.alias));
            format!("{with} SELECT ({row}) FROM {}", target(table, "excluded"))
        };
        let mut found = Subqueries::default();
        let mut reads_changes = false;
        // The latest subquery that is not within another.
        let mut outer = 0..0;
        // Those before this token need no look of their own.
        let mut skipped_until = 0;
        for subquery in selects(&tokens, &tree) {
            let query = subquery.range.clone();
            if query.start < skipped_until {
                continue;
            }
            let is_nested = outer.contains(&query.start);
            if !is_nested {
                outer = query.clone();
            }
            let text = format!("{with} SELECT EXISTS ({})", tokens.span(query.clone()));
            let used = used_tables(&view, &text)?;
            let reads_table = used.contains(&table.name);
            let mut is_indirect = false;
            if !fires && !reads_table && !has_random(&text) {
                skipped_until = query.end;
            } else if self.is_correlated(&text, &in_statement(&outer))? {
                found.is_row_by_row |= fires || reads_table;
                reads_changes |= reads_columns(&tokens, subquery, table, &set.columns);
                is_indirect = !is_nested && reads_indirectly(&view, table, with, &text)?;
            } else if is_nested && subquery.is_table {
                is_indirect = reads_table;
            } else if table.is_exact() || used.is_empty() && has_random(&text) {
                skipped_until = query.end;
                found.constants.push(query);
            } else if !is_nested {
                return Ok(Subqueries::default());
            }
            found.has_summary |= is_indirect && !self.intermediate_results(&in_statement(&outer))?.is_empty();
        }
        if reads_changes {
            found.check_repeatable()?;
        }
        found.is_row_by_row &= !found.has_summary;
        Ok(found)
    }

    /// The uncorrelated subqueries with random results in some expressions, except those that are `repeated` for each row.
    pub(super) fn random_subqueries(
        &self,
        table: &Table,
        dml: &Dml,
        tokens: &Tokens<'_>,
        repeated: impl Fn(&tree::Query<'_>) -> bool,
    ) -> Result<Subqueries, SqlError> {
        let with = &dml.with;
        let mut found = Subqueries::default();
        let mut end = 0;
        let whole = format!("{with} SELECT {} FROM {}", tokens.source, target(table, &dml.alias));
        let arena = Arena::new(&self.env.budget);
        let tree = arena.expressions(tokens, tokens.indexes())?;
        for subquery in selects(tokens, &tree) {
            let query = subquery.range.clone();
            if query.start < end {
                continue;
            }
            let text = format!("{with} SELECT EXISTS ({})", tokens.span(query.clone()));
            self.session.check_cancelled()?;
            if !subquery.is_table && has_random(&text) && !repeated(subquery) && !self.is_correlated(&text, &whole)? {
                end = query.end;
                found.constants.push(query);
            } else if !subquery.with.is_empty() {
                // Its subqueries may mean other tables when they stand alone.
                end = query.end;
            }
        }
        Ok(found)
    }

    /// The expressions with the current results of their uncorrelated subqueries.
    pub(super) fn with_constants(&self, with: &str, text: &str, found: &Subqueries) -> Result<String, SqlError> {
        let tokens = Tokens::new(text, &self.env.budget)?;
        let mut values = text.to_string();
        for query in found.constants.iter().rev() {
            let limit = if tokens.previous(query.start - 1) == TK_IN { "" } else { " LIMIT 1" };
            let select = format!("{with} SELECT * FROM ({}){limit}", tokens.span(query.clone()));
            let rows = self.as_constant(&mut self.prepare(&self.session, &select)?)?;
            // The last SELECT of a compound gives it its affinity and collation.
            let rows =
                format!("SELECT * FROM ({rows}) UNION ALL SELECT * FROM ({}) WHERE 0", tokens.span(query.clone()));
            values.replace_range(tokens.bytes(query.start).start..tokens.bytes(query.end - 1).end, &rows);
        }
        Ok(values)
    }

    /// Whether `subquery` needs a column of the query `whole`. Alone, it would take a name in double quotes for a text.
    fn is_correlated(&self, subquery: &str, whole: &str) -> Result<bool, SqlError> {
        let resolves = |text: &str, only: Option<&str>| -> Result<bool, SqlError> {
            self.session.check_cancelled()?;
            let tokens = Tokens::new(text, &self.env.budget)?;
            let strict = tokens.with_backticks(|at| only.is_none_or(|name| name == tokens.text(at)));
            Ok(self.session.prepare(&strict).is_ok())
        };
        if resolves(subquery, None)? {
            return Ok(false);
        }
        if resolves(whole, None)? || self.session.prepare(subquery).is_err() {
            return Ok(true);
        }
        // Some of the quoted words are texts.
        for name in lex(subquery).map(|(bytes, _)| &subquery[bytes]).filter(|token| token.starts_with('"')) {
            if !resolves(subquery, Some(name))? && resolves(whole, Some(name))? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// A query for the rows that another has now.
    fn as_constant(&self, query: &mut Query<'_>) -> Result<String, SqlError> {
        let mut rows = Vec::new();
        let mut memory = self.env.budget.empty();
        self.bind(query, &[])?;
        query.for_each(|row, columns| {
            let literal = |at: usize| {
                convert_value::own(row.get_ref(at).unwrap_or(rusqlite::types::ValueRef::Null))
                    .map(|value| sql_literal(&value))
            };
            let values = (0..columns.len()).map(literal).collect::<Result<Vec<_>, _>>()?.join(", ");
            memory.grow(size_of::<String>() + 2 * values.len())?;
            rows.push(values);
            Ok(())
        })?;
        Ok(match rows.is_empty() {
            true => format!("SELECT {} WHERE 0", vec!["NULL"; query.columns.len()].join(", ")),
            false => format!("VALUES ({})", rows.join("), (")),
        })
    }
}

/// Whether a text names a function that gives another result each time.
pub(super) fn has_random(text: &str) -> bool {
    lex(text)
        .map(|(bytes, _)| &text[bytes])
        .any(|word| word.eq_ignore_ascii_case("random") || word.eq_ignore_ascii_case("randomblob"))
}

/// Whether a query may read `table` through a view, or through a common table of `with`.
fn reads_indirectly(view: &View, table: &Table, with: &str, query: &str) -> Result<bool, SqlError> {
    for used in used_tables(view, query)?.iter().flat_map(|name| view.named_ignoring_case(name)) {
        if let Some(definition) = used.view()
            && used_tables(view, &definition.select)?.contains(&table.name)
        {
            return Ok(true);
        }
    }
    Ok(used_tables(view, &format!("{with} SELECT 1"))?.contains(&table.name))
}

/// The subqueries that do not begin with `VALUES`.
fn selects<'t>(tokens: &Tokens<'_>, tree: &tree::Tree<'t>) -> impl Iterator<Item = &'t tree::Query<'t>> {
    tree.queries.iter().copied().filter(|query| tokens.kind(query.range.start) != TK_VALUES)
}

/// Whether a subquery has `table` in its own FROM.
pub(super) fn selects_from(tokens: &Tokens<'_>, query: &tree::Query<'_>, table: &Table) -> bool {
    let mut joins = query.selects().flat_map(|select| select.from);
    joins.any(|join| matches!(join.source, Source::Table(own) if tokens.is_any(own.name, &[table.name.as_str()])))
}

/// Whether a subquery selects from `table`, and names one of these columns.
fn reads_columns(tokens: &Tokens<'_>, query: &tree::Query<'_>, table: &Table, columns: &[String]) -> bool {
    selects_from(tokens, query, table)
        && query.range.clone().any(|at| columns.iter().any(|column| tokens.is_any(at, &[column.as_str()])))
}
