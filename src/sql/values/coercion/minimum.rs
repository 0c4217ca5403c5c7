//! Lets `min` use an index. SQLite offers a virtual table the order for `max`, but not that for `min`, in which nulls
//! come last. So the table is replaced by a subquery for its first value.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType::*;

use super::analyzer::{Analyzer, Step};
use crate::text::{Tokens, quoted};
use ddb_model::{ColumnType, Table};

/// The tokens of the column, if the results are only `min(column)` or `coalesce(min(column), constant)`.
fn minimized_column(tokens: &Tokens<'_>, results: Range<usize>) -> Option<Range<usize>> {
    let mut arguments = tokens.inside(results.start + 1)?;
    let after = arguments.end + 1..results.end;
    if !(after.is_empty() || after.len() == 2 && tokens.kind(after.start) == TK_AS) {
        return None;
    }
    if tokens.is_any(results.start, &["coalesce", "ifnull"]) {
        let inner = tokens.inside(arguments.start + 1)?;
        let is_constant = matches!(tokens.kind(inner.end + 2), TK_INTEGER | TK_FLOAT | TK_STRING | TK_VARIABLE);
        arguments = (tokens.kind(inner.end + 1) == TK_COMMA && is_constant && inner.end + 3 == arguments.end)
            .then_some(inner)?;
    }
    let is_column = matches!(arguments.len(), 1 | 3)
        && tokens.qualified_end(arguments.start) + 1 == arguments.end
        && tokens.kind(arguments.end - 1) == TK_ID;
    (tokens.is_any(arguments.start - 2, &["min"]) && is_column).then_some(arguments)
}

impl Analyzer<'_, '_> {
    /// Rewrites the SELECT that ends here, if it asks only for the least value of an indexed column. `from` has the tokens
    /// of its one table, and any WHERE follows them.
    pub(super) fn seek_minimum(&mut self, (table, alias): (&Table, &str), results: usize, from: Range<usize>) -> Step {
        let tokens = self.tokens;
        let Some(column) = minimized_column(tokens, results..from.start - 1) else { return Ok(()) };
        let name = tokens.name(column.end - 1);
        let is_indexed = table.columns.iter().any(|column| {
            column.name.eq_ignore_ascii_case(&name)
                && column.kind != ColumnType::Any
                && table.indexes.iter().any(|index| index.columns.contains(&column.id))
        });
        let is_local = column.len() == 1 || tokens.name(column.start).eq_ignore_ascii_case(alias);
        if !(is_indexed && is_local && matches!(self.peek(), TK_EOF | TK_SEMI | TK_RP | TK_LIMIT)) {
            return Ok(());
        }
        let (name, conjunction) = (quoted(&name), if self.at > from.end { "AND" } else { "WHERE" });
        self.edits.wrap(&(from.end + 1..self.at), "(", ")")?;
        let suffix = format!(" {conjunction} {name} IS NOT NULL ORDER BY {name} LIMIT 1) AS {}", quoted(alias));
        Ok(self.edits.wrap(&(from.start..self.at), &format!("(SELECT {name} FROM "), &suffix)?)
    }
}
