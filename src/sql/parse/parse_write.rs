//! Cuts an INSERT, UPDATE or DELETE into clauses, by its tree. That takes more than SQLite does, so SQLite checks the syntax.

use std::borrow::Cow;
use std::ops::Range;

use sqlite3_parser::dialect::TokenType::*;

use super::clauses::{
    Assignments, Delete, Dml, Insert, Joins, OnClash, Selection, Statement, StatementId, Update, UpsertClause,
};
use super::{detect_queue, parse_ddl};
use crate::dml::check_syntax;
use crate::errors::{Location, bad, located};
use crate::limits::Budget;
use crate::text::tree::{Action, Arena, Assignment, Expr, ExprKind, Join, Root, Rows, Tree, Upsert, Write};
use crate::text::{Tokens, check_schema, quoted};
use crate::values::{UnboundIndex, parse_index, row_value};
use ddb_model::Failure;

/// The most columns or clauses in a list, as in SQLite.
const MAX_ITEMS: usize = 2_000;

/// Parses the write that begins on this line. After a WITH it may also be a query.
pub(super) fn parse_write(tokens: &Tokens<'_>, line: usize) -> Result<Statement, Failure> {
    let arena = Arena::new(&Budget::default());
    let tree = arena.statement(tokens, tokens.indexes())?;
    match tree.root {
        Root::Write(write) => Cutter { tokens, tree: &tree, write }.statement(line),
        Root::Invalid(at) if !is_query(tokens) => Err(syntax_error(tokens, at, line)),
        _ => Ok(Statement::Read(tokens.source.into())),
    }
}

/// Whether an invalid statement was meant as a query, whose error SQLite reports when it runs.
fn is_query(tokens: &Tokens<'_>) -> bool {
    let is_of_write = |at: usize| matches!(tokens.kind(at), TK_INSERT | TK_INTO | TK_UPDATE | TK_DELETE);
    tokens.kind(0) == TK_WITH && !tokens.top_level(tokens.indexes()).any(is_of_write)
}

/// The error of a statement whose parser has stopped at a token. SQLite may see an earlier one.
fn syntax_error(tokens: &Tokens<'_>, at: usize, line: usize) -> Failure {
    let has_tail = tokens.top_level(0..at).any(|at| matches!(tokens.kind(at), TK_ORDER | TK_LIMIT));
    let text = tokens.rewrite(tokens.len(), |at| (tokens.kind(at) == TK_VARIABLE).then_some("?1"));
    // SQLite would stop at the ORDER BY or LIMIT of an UPDATE or DELETE.
    if !has_tail && let Err(failure) = check_syntax(&text, line) {
        return failure;
    }
    let failure = match tokens.kind(at) {
        TK_EOF => bad("incomplete input"),
        _ => bad(&format!("near \"{}\": syntax error", tokens.text(at))),
    };
    located(failure, Location::Line(line + tokens.source[..tokens.bytes(at).start].matches('\n').count()))
}

struct Cutter<'t> {
    tokens: &'t Tokens<'t>,
    tree: &'t Tree<'t>,
    write: &'t Write<'t>,
}

impl Cutter<'_> {
    fn statement(&self, line: usize) -> Result<Statement, Failure> {
        let text = self.text();
        check_syntax(&text, line)?;
        let dml = self.dml(text)?;
        Ok(match &self.write.action {
            Action::Delete => Statement::Delete(Box::new(Delete { selection: self.selection(&dml), dml })),
            Action::Update { set, from } => {
                let set = self.assignments(set)?;
                let from = Join::range_of(from).map(|range| (self.span(range), joins(from)));
                Statement::Update(Box::new(Update { selection: self.selection(&dml), dml, set, from }))
            }
            Action::Insert { columns, rows, upserts } => {
                check_length(upserts.len())?;
                Statement::Insert(Box::new(Insert {
                    columns: columns.clone().map(|names| self.names(names)).transpose()?,
                    rows: self.rows(rows, &dml.with),
                    listed_width: if let Rows::List(list) = rows { Some(list.width) } else { None },
                    upserts: upserts.iter().map(|upsert| self.upsert(upsert)).collect::<Result<_, _>>()?,
                    dml,
                }))
            }
        })
    }

    fn span(&self, range: Range<usize>) -> String {
        self.tokens.span(range).into()
    }

    /// The text for `Dml::text`.
    fn text(&self) -> String {
        let Write { schema, table, index_hint, action, tail, .. } = self.write;
        let tokens = self.tokens;
        let schema = schema.unwrap_or(*table)..*table;
        let index_name = if tokens.kind(index_hint.start) == TK_INDEXED { index_hint.clone() } else { 0..0 };
        // Only their line breaks stay, for the lines of later errors.
        let later_rows = match action {
            Action::Insert { rows: Rows::List(list), .. } => list.later_rows.clone(),
            _ => 0..0,
        };
        tokens.rewrite(tail.start, |at| match tokens.kind(at) {
            TK_STRING if later_rows.contains(&at) => Some(Cow::Owned(tokens.text(at).matches('\n').collect())),
            _ if later_rows.contains(&at) => Some("".into()),
            TK_VARIABLE => Some("?1".into()),
            _ => (schema.contains(&at) || index_name.contains(&at)).then_some(" ".into()),
        })
    }

    fn dml(&self, text: String) -> Result<Dml, Failure> {
        let (tokens, write) = (self.tokens, self.write);
        if let Some(schema) = write.schema {
            check_schema(&tokens.name(schema))?;
        }
        let on_clash = match tokens.kind(write.on_conflict.unwrap_or(write.verb)) {
            TK_IGNORE => Some(OnClash::Ignore),
            TK_REPLACE => Some(OnClash::Replace),
            TK_ROLLBACK => Some(OnClash::Rollback),
            TK_INSERT | TK_UPDATE | TK_DELETE => None,
            // All statements are one transaction, so an error in one of them undoes all.
            _ => Some(OnClash::Refuse),
        };
        Ok(Dml {
            id: StatementId::new(),
            text,
            with: self.span(0..write.verb),
            deferred_tables: Vec::new(),
            on_clash,
            is_temporary: write.schema.is_some_and(|schema| tokens.name(schema).eq_ignore_ascii_case("temp")),
            table: tokens.name(write.table).into(),
            alias: quoted(&tokens.name(write.alias.unwrap_or(write.table))),
            index_hint: self.span(write.index_hint.clone()),
            returning: write.returning.clone().map(|results| self.span(results)),
        })
    }

    /// Names with commas between them.
    fn names(&self, range: Range<usize>) -> Result<Vec<String>, Failure> {
        let names = range.step_by(2);
        check_length(names.len())?;
        Ok(names.map(|name| self.tokens.name(name).into()).collect())
    }

    /// The query for the rows of an INSERT.
    fn rows(&self, rows: &Rows<'_>, with: &str) -> Option<String> {
        let (range, has_own_with) = match rows {
            Rows::Default => return None,
            Rows::List(list) => (list.range.clone(), false),
            Rows::Query(query) => (query.range.clone(), !query.with.is_empty()),
        };
        let select = self.tokens.span(range);
        Some(match has_own_with && !with.is_empty() {
            true => format!("{with} SELECT * FROM ({select})"),
            false => format!("{with} {select}"),
        })
    }

    fn upsert(&self, upsert: &Upsert<'_>) -> Result<UpsertClause, Failure> {
        check_length(upsert.terms.len())?;
        let column = |term: &Expr<'_>| {
            let term = term.without_parentheses();
            // SQLite also takes a text for a name here.
            let name = term.column().or((term.range.len() == 1).then_some(term.range.start))?;
            Some(self.tokens.name(name).into_owned())
        };
        let target = match upsert.terms.iter().map(column).collect::<Option<Vec<_>>>() {
            _ if upsert.target.is_empty() => None,
            Some(columns) if !upsert.is_partial => Some(UnboundIndex::of_columns(&columns)),
            _ => {
                parse_ddl::check_size(self.tokens, upsert.target.clone())?;
                Some(parse_index(self.tokens.span(upsert.target.clone()))?)
            }
        };
        if upsert.set.is_empty() {
            return Ok(UpsertClause { target, update: None });
        }
        let filter = upsert.filter.as_ref().map(|filter| self.span(filter.range.clone()));
        Ok(UpsertClause { target, update: Some((self.assignments(upsert.set)?, filter)) })
    }

    fn assignments(&self, assignments: &[Assignment<'_>]) -> Result<Assignments, Failure> {
        let enclosed = |value: &Expr<'_>| format!("({})", self.tokens.span(value.range.clone()));
        let mut set = Assignments::default();
        let mut values = Vec::new();
        for Assignment { columns, value } in assignments {
            let columns = self.names(columns.clone())?;
            match value.without_parentheses().kind {
                _ if columns.len() == 1 => values.push(enclosed(value)),
                ExprKind::Subquery(query) => {
                    values.push(row_value::first_row(self.tokens.span(query.range.clone()), columns.len()));
                    set.widths.push(columns.len());
                }
                ExprKind::Parenthesized(row) if row.len() == columns.len() => values.extend(row.iter().map(enclosed)),
                _ => return Err(bad(&format!("{} columns are set to another number of values", columns.len()))),
            }
            set.widths.resize(values.len(), 1);
            set.columns.extend(columns);
            check_length(set.columns.len())?;
        }
        set.values = values.join(", ");
        Ok(set)
    }

    /// The rows that an UPDATE or DELETE changes.
    fn selection(&self, dml: &Dml) -> Selection {
        let Write { filter, tail, has_order_by, has_limit, .. } = self.write;
        let tokens = self.tokens;
        let condition = filter.as_ref().map(|filter| format!(" WHERE {}", tokens.span(filter.range.clone())));
        let only_filter = filter.as_ref().filter(|_| tail.is_empty());
        Selection {
            is_whole: filter.is_none() && !has_limit,
            has_limit: *has_limit,
            is_ordered: *has_order_by,
            is_by_id: filter.as_ref().is_some_and(|filter| detect_queue::is_by_id(tokens, filter)),
            next: only_filter.and_then(|filter| detect_queue::next(tokens, self.tree, filter, &dml.table)),
            text: format!("{} {}", condition.unwrap_or_default(), tokens.span(tail.clone())),
        }
    }
}

fn joins(from: &[Join<'_>]) -> Joins {
    let is_positional =
        |join: &Join<'_>| join.using.is_some() || join.operator.is_natural || join.operator.is_right_or_full;
    match from {
        [_] => Joins::None,
        _ if from.iter().any(is_positional) => Joins::Positional,
        _ => Joins::Explicit,
    }
}

fn check_length(items: usize) -> Result<(), Failure> {
    if items > MAX_ITEMS { Err(bad("it has too many columns or clauses")) } else { Ok(()) }
}
