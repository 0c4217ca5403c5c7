//! The subqueries in the SET of an UPDATE. SQLite runs a correlated one for each row, so that it sees the rows that were
//! changed so far, and any other only once.

use std::ops::Range;
use std::sync::Arc;

use sqlite3_parser::dialect::TokenType::{TK_IN, TK_SELECT, TK_WITH};

use crate::SqlError;
use crate::parse::Update;
use crate::text::Tokens;
use crate::transaction::Executor;
use crate::trigger::used_tables;
use crate::values::convert_value;
use ddb_model::{Table, sql_literal};

impl Executor<'_> {
    /// The values by which each row has to be computed in its turn; `None` if all can be computed beforehand.
    pub(super) fn row_by_row(&mut self, table: &Arc<Table>, update: &Update) -> Result<Option<String>, SqlError> {
        let fires = self.may_fire(table)?;
        if !fires && !table.is_exact() || update.from.is_some() {
            return Ok(None);
        }
        let (tokens, with, view) =
            (Tokens::new(&update.set.values, &self.notes.budget)?, &update.dml.with, self.draft.view());
        let (mut at, mut outer_end, mut is_correlated, mut constants) = (0, 0, false, Vec::<Range<usize>>::new());
        while at < tokens.len() {
            let query = tokens.inside(at).filter(|inner| matches!(tokens.kind(inner.start), TK_SELECT | TK_WITH));
            at += 1;
            let Some(query) = query else { continue };
            let text = format!("{with} SELECT EXISTS ({})", tokens.span(query.clone()));
            if !fires && !used_tables(&view, &text)?.contains(&table.name) {
                at = query.end;
            } else if self.session.prepare(&text).is_err() {
                (is_correlated, outer_end) = (true, outer_end.max(query.end));
            } else if table.is_exact() {
                at = query.end;
                constants.push(query);
            } else if at > outer_end {
                return Ok(None);
            }
        }
        let Some(mut values) = is_correlated.then(|| update.set.values.clone()) else { return Ok(None) };
        for query in constants.into_iter().rev() {
            let limit = if tokens.previous(query.start - 1) == TK_IN { "" } else { " LIMIT 1" };
            let rows = self.as_constant(&format!("{with} SELECT * FROM ({}){limit}", tokens.span(query.clone())))?;
            values.replace_range(tokens.bytes(query.start).start..tokens.bytes(query.end - 1).end, &rows);
        }
        Ok(Some(values))
    }

    /// A query for the rows that another has now.
    fn as_constant(&self, text: &str) -> Result<String, SqlError> {
        let (mut query, mut rows, mut memory) =
            (self.prepare(&self.session, text)?, Vec::new(), self.notes.budget.empty());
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
