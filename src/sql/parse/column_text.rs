//! Finds the parts of a column's definition in the user's text, which the syntax tree does not keep.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType::*;

use crate::text::Tokens;

/// The types that SQLite reports in upper case.
const STANDARD_TYPES: [&str; 6] = ["ANY", "BLOB", "INT", "INTEGER", "REAL", "TEXT"];

pub(crate) struct ColumnText<'t> {
    tokens: &'t Tokens<'t>,
    pub(crate) range: Range<usize>,
}

impl<'t> ColumnText<'t> {
    /// The columns of a `CREATE TABLE`, or the one that an `ALTER TABLE` adds.
    pub(crate) fn all(tokens: &'t Tokens<'t>) -> Vec<ColumnText<'t>> {
        let after_name = tokens.qualified_end(2) + 1;
        let list = match [0, 1, after_name].map(|at| tokens.kind(at)) {
            [TK_CREATE, TK_TABLE | TK_TEMP, _] => tokens.indexes().find_map(|at| tokens.inside(at)),
            [TK_ALTER, _, TK_ADD] => {
                Some(after_name + 1 + usize::from(tokens.kind(after_name + 1) == TK_COLUMNKW)..tokens.len())
            }
            _ => None,
        };
        let is_column = |item: &Range<usize>| {
            !matches!(tokens.kind(item.start), TK_CONSTRAINT | TK_PRIMARY | TK_UNIQUE | TK_CHECK | TK_FOREIGN)
        };
        list.into_iter()
            .flat_map(|list| tokens.items(list))
            .take_while(is_column)
            .map(|range| ColumnText { tokens, range })
            .collect()
    }

    pub(crate) fn name(&self) -> String {
        self.tokens.name(self.range.start).into()
    }

    /// Its type as SQLite reports it, if it has one.
    pub(crate) fn declared_type(&self) -> Option<String> {
        let (tokens, start) = (self.tokens, self.range.start + 1);
        let ends_type = |at: &usize| {
            matches!(
                tokens.kind(*at),
                TK_CONSTRAINT | TK_PRIMARY | TK_NOT | TK_NULL | TK_UNIQUE | TK_CHECK | TK_DEFAULT
            ) || matches!(tokens.kind(*at), TK_COLLATE | TK_REFERENCES | TK_GENERATED | TK_AS | TK_DEFERRABLE)
        };
        let end = tokens.top_level(start..self.range.end).find(ends_type).unwrap_or(self.range.end);
        let is_word = end == start + 1 && tokens.name(start).bytes().all(|byte| byte.is_ascii_alphabetic());
        let text = if is_word && tokens.is_any(start, &STANDARD_TYPES) {
            tokens.name(start).to_ascii_uppercase()
        } else {
            tokens.span(start..end).into()
        };
        Some(text).filter(|text| !text.is_empty())
    }

    /// The expression in `DEFAULT (…)`.
    pub(crate) fn default_expression(&self) -> Option<&'t str> {
        let defaults = self
            .tokens
            .top_level(self.range.clone())
            .filter(|at| self.tokens.kind(*at) == TK_DEFAULT && self.tokens.previous(*at) != TK_SET);
        Some(self.tokens.span(self.tokens.inside(defaults.last()? + 1)?))
    }
}
