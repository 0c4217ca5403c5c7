//! Makes an unqualified `row_id` mean the hidden column of an exact table only where SQLite would find no such name.
//!
//! To SQLite, the hidden column of a virtual table is a column like any other, so it would capture the name or make it
//! ambiguous. This follows SQLite's search through the scopes without those columns. A column that it finds gets the name
//! of its table, and an alias is replaced by its expression, as SQLite itself does. What cannot be written in that way is
//! refused as ambiguous. If SQLite cannot use an alias in that place, as an aggregate in `WHERE`, the session converts the
//! statement again without aliases.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType::*;

use super::analyzer::{Analyzer, Step};
use super::scope::{ROWID_NAMES, Relation, RowIdAlias, Source, ambiguous, find};
use super::types::Type;
use crate::text::quoted;

/// The alias of the first result in the query of a DELETE. The others are those of RETURNING, which its WHERE cannot name.
pub(crate) const DELETED_ID: &str = "_ddb_deleted";

/// What becomes of the aliases `row_id` of a statement.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RowIdAliases {
    Allowed,
    /// One of them has taken the place of the hidden column.
    Copied,
    /// They yield to the hidden column.
    Ignored,
}

/// What has the name `row_id` in SQLite, with the position of its scope.
enum Owner {
    Relation { level: usize, position: usize },
    Alias { level: usize, alias: RowIdAlias },
}

impl Analyzer<'_, '_> {
    /// Whether a table of the statement declares a column `row_id`.
    pub(super) fn has_declared_row_id(&self) -> bool {
        self.context.tables.iter().any(|table| table.allows_sql_names() && table.column("row_id").is_ok())
    }

    /// Whether a term of `ORDER BY` names a result column `row_id`, which comes before those of tables.
    pub(super) fn is_row_id_result(&self, term: &Range<usize>) -> bool {
        self.tokens.is_any(term.start, &["row_id"])
            && (term.len() == 1 || term.len() == 3 && self.tokens.text(term.start + 1).eq_ignore_ascii_case("collate"))
            && self.scopes.last().is_some_and(|scope| find(&scope.results, "row_id").is_some())
    }

    /// As `resolve`, for the unqualified `row_id` at this token.
    pub(super) fn resolve_row_id(&mut self, token: usize) -> Step<Option<Type>> {
        let (text, ty) = match self.hidden_owner()? {
            None => return Ok(self.resolve(None, "row_id")),
            Some(Owner::Relation { level, position }) => {
                let ty = self.scopes[level].relations[position].column("row_id");
                (format!("{}.row_id", self.qualifier(level, position)?), ty)
            }
            Some(Owner::Alias { level, alias }) => {
                self.context.row_id_aliases = RowIdAliases::Copied;
                (self.copy_alias(level, &alias)?, Some(alias.expression.ty))
            }
        };
        self.edits.replace(token, text)?;
        Ok(ty)
    }

    /// What SQLite would take `row_id` for, if a hidden column is in its way.
    fn hidden_owner(&self) -> Step<Option<Owner>> {
        // In ddb's own tables, the name yields only to a declared column.
        let has_declared = self.has_declared_row_id();
        let mut is_hidden = false;
        for (level, scope) in self.scopes.iter().enumerate().rev() {
            let mut owners = Vec::new();
            for (position, relation) in scope.relations.iter().enumerate() {
                let Some(ty) = relation.column("row_id") else { continue };
                match relation.source {
                    _ if ty.is_hidden_row_id || has_declared && relation.hides_row_id() => is_hidden = true,
                    Source::Table(_) if !has_declared => return Ok(None),
                    // The new row of an upsert is only read by its name.
                    Source::Derived(_) if relation.name == "excluded" => {}
                    _ => owners.push((position, relation)),
                }
            }
            let is_joined =
                |other: &Relation<'_>| other.joined.contains("row_id") && !self.context.access.has_right_join;
            let owner = match (&owners[..], &scope.row_id_alias) {
                ([], None) => continue,
                _ if !is_hidden => return Ok(None),
                ([], Some(alias)) => Owner::Alias { level, alias: alias.clone() },
                ([(position, _), others @ ..], _) if others.iter().all(|(_, other)| is_joined(other)) => {
                    Owner::Relation { level, position: *position }
                }
                _ => return Err(ambiguous("row_id").into()),
            };
            return Ok(Some(owner));
        }
        Ok(None)
    }

    /// The quoted name of a relation for the innermost scope. A subquery without a name gets one.
    fn qualifier(&mut self, level: usize, position: usize) -> Step<String> {
        let relation = &mut self.scopes[level].relations[position];
        if relation.name.is_empty() {
            relation.name = format!("_ddb_subquery_{}", relation.end);
            self.edits.wrap(&(relation.end - 1..relation.end), "", &format!(" AS {}", relation.name))?;
        }
        let name = &self.scopes[level].relations[position].name;
        let visible = self.scopes[level..].iter().flat_map(|scope| &scope.relations);
        if visible.filter(|other| other.name.eq_ignore_ascii_case(name)).count() > 1 {
            return Err(ambiguous("row_id").into());
        }
        Ok(quoted(name))
    }

    /// The expression of an alias of the scope at `level`, as it has to be written in the innermost one.
    fn copy_alias(&mut self, level: usize, alias: &RowIdAlias) -> Step<String> {
        let (tokens, expression) = (self.tokens, &alias.expression.range);
        let is_nested = level + 1 < self.scopes.len();
        let qualified = if is_nested { self.qualified_columns(level, alias)? } else { Vec::new() };
        let copy = self.edits.copy_with(expression, |edits| {
            qualified.into_iter().try_for_each(|(token, text)| edits.replace(token, text))
        })?;
        // In GROUP BY, an integer would be the position of a result.
        let mut kinds = expression.clone().map(|at| tokens.kind(at)).take_while(|kind| *kind != TK_COLLATE);
        let is_integer = kinds.all(|kind| matches!(kind, TK_INTEGER | TK_PLUS | TK_MINUS | TK_LP | TK_RP));
        Ok(if is_integer { format!("ifnull({copy}, NULL)") } else { format!("({copy})") })
    }

    /// The columns in an expression of the scope at `level`, by token, with the names of their tables, so that they mean
    /// the same in a subquery.
    fn qualified_columns(&mut self, level: usize, alias: &RowIdAlias) -> Step<Vec<(usize, String)>> {
        let tokens = self.tokens;
        let is_call = |at| tokens.is_word(at) && tokens.kind(at + 1) == TK_LP;
        if alias
            .expression
            .range
            .clone()
            .any(|at| tokens.begins_query(at) || self.scopes[level].is_aggregate && is_call(at))
        {
            return Err(ambiguous("row_id").hint("give the result another name").into());
        }
        let mut columns = Vec::new();
        for &at in &alias.column_tokens {
            let (name, next) = (tokens.name(at), tokens.kind(at + 1));
            let owner = self.scopes[level].relations.iter().position(|relation| match next {
                TK_DOT => relation.name.eq_ignore_ascii_case(&name),
                _ => relation.column(&name).is_some() || tokens.is_any(at, &ROWID_NAMES),
            });
            let Some(position) = owner else { continue };
            let qualifier = self.qualifier(level, position)?;
            if next != TK_DOT && !self.edits.is_replaced(at) {
                columns.push((at, format!("{qualifier}.{}", tokens.text(at))));
            }
        }
        Ok(columns)
    }
}
