//! Lets `min` use an index. SQLite offers a virtual table the order for `max`, but not that for `min`, in which nulls
//! come last. So the table is replaced by a subquery for its first value.

use sqlite3_parser::dialect::TokenType::*;

use super::analyzer::{Analyzer, Step};
use crate::text::tree::{Expr, ExprKind, ResultColumn, Select};
use crate::text::{Tokens, quoted};
use ddb_model::{ColumnType, Table};

/// The arguments of an expression that only calls one of these functions.
fn arguments_of<'t>(tokens: &Tokens<'_>, expr: &Expr<'t>, functions: &[&str]) -> Option<&'t [Expr<'t>]> {
    let ExprKind::Call(call) = expr.kind else { return None };
    (call.is_plain() && tokens.is_any(call.range.start, functions)).then_some(call.arguments)
}

/// The column, if the results are only `min(column)` or `coalesce(min(column), constant)`.
fn minimized_column<'t>(tokens: &Tokens<'_>, select: &Select<'t>) -> Option<&'t Expr<'t>> {
    let [ResultColumn { value: Some(result), .. }] = select.results else { return None };
    let is_constant = |expr: &Expr<'_>| {
        expr.range.len() == 1
            && matches!(tokens.kind(expr.range.start), TK_INTEGER | TK_FLOAT | TK_STRING | TK_VARIABLE)
    };
    let minimum = match arguments_of(tokens, result, &["coalesce", "ifnull"]) {
        Some([minimum, fallback]) if is_constant(fallback) => minimum,
        _ => result,
    };
    let [column] = arguments_of(tokens, minimum, &["min"])? else { return None };
    (column.range.len() <= 3 && tokens.kind(column.column()?) == TK_ID).then_some(column)
}

impl Analyzer<'_, '_> {
    /// Rewrites a SELECT from one table, if it asks only for the least value of an indexed column.
    pub(super) fn seek_minimum(&mut self, (table, alias): (&Table, &str), select: &Select<'_>) -> Step {
        let tokens = self.tokens;
        let (Some(column), [from]) = (minimized_column(tokens, select), select.from) else { return Ok(()) };
        let column = &column.range;
        let name = tokens.name(column.end - 1);
        let is_indexed = table.columns.iter().any(|column| {
            column.name.eq_ignore_ascii_case(&name)
                && column.kind != ColumnType::Any
                && table.indexes.iter().any(|index| index.columns.contains(&column.id))
        });
        let is_local = column.len() == 1 || tokens.name(column.start).eq_ignore_ascii_case(alias);
        let end = select.filter.as_ref().map_or(from.range.end, |filter| filter.range.end);
        let is_last = matches!(tokens.kind(end), TK_EOF | TK_SEMI | TK_RP | TK_LIMIT);
        if !(is_indexed && is_local && is_last) {
            return Ok(());
        }
        let (name, conjunction) = (quoted(&name), if select.filter.is_some() { "AND" } else { "WHERE" });
        if let Some(filter) = &select.filter {
            self.edits.wrap(&filter.range, "(", ")")?;
        }
        let suffix = format!(" {conjunction} {name} IS NOT NULL ORDER BY {name} LIMIT 1) AS {}", quoted(alias));
        Ok(self.edits.wrap(&(from.range.start..end), &format!("(SELECT {name} FROM "), &suffix)?)
    }
}
