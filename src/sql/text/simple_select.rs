//! The clauses of a SELECT from one table, without joins, subqueries and windows. Such a query may need only one shard of a
//! hashed table, or only their aggregates.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType::{self, *};

use super::lexer::Tokens;
use super::numbering::ParameterTable;
use ddb_model::{Filter, Op, SqlParams, Value};

/// Longer queries are not looked at.
const MAX_TOKENS: usize = 5_000;

/// The tokens of each clause, without its keywords. A missing one is empty.
pub(crate) struct SimpleSelect {
    pub(crate) items: Range<usize>,
    /// The table, and its alias.
    pub(crate) from: Range<usize>,
    pub(crate) filter: Range<usize>,
    pub(crate) group: Range<usize>,
    pub(crate) order: Range<usize>,
    /// All from GROUP BY on, with its keywords.
    pub(crate) rest: Range<usize>,
}

impl SimpleSelect {
    /// For an invalid query the result means nothing.
    pub(crate) fn parse(tokens: &Tokens<'_>) -> Option<SimpleSelect> {
        let end = tokens.len() - usize::from(tokens.previous(tokens.len()) == TK_SEMI);
        let is_complex = |at: usize| match tokens.kind(at) {
            TK_IN => tokens.kind(at + 1) != TK_LP,
            kind => matches!(kind, TK_SELECT | TK_VALUES | TK_OVER | TK_FILTER | TK_WINDOW | TK_SEMI),
        };
        if !tokens.is_reliable || end > MAX_TOKENS || tokens.kind(0) != TK_SELECT || (1..end).any(is_complex) {
            return None;
        }
        let is_keyword = |at: &usize| match tokens.kind(*at) {
            TK_FROM => tokens.previous(*at) != TK_DISTINCT,
            kind => matches!(kind, TK_WHERE | TK_GROUP | TK_HAVING | TK_ORDER | TK_LIMIT),
        };
        let keywords: Vec<usize> = tokens.top_level(1..end).filter(is_keyword).chain([end]).collect();
        let clause = |kind: TokenType, words: usize| {
            keywords
                .windows(2)
                .find(|pair| tokens.kind(pair[0]) == kind)
                .map_or(end..end, |pair| pair[0] + words..pair[1])
        };
        let (from, filter) = (clause(TK_FROM, 1), clause(TK_WHERE, 1));
        let is_one_table = match from.len() {
            1 => true,
            2 => tokens.kind(from.start + 1) == TK_ID,
            length => length == 3 && tokens.kind(from.start + 1) == TK_AS,
        };
        is_one_table.then(|| SimpleSelect {
            items: 1 + usize::from(matches!(tokens.kind(1), TK_DISTINCT | TK_ALL))..from.start - 1,
            rest: if filter.is_empty() { from.end } else { filter.end }..end,
            from,
            filter,
            group: clause(TK_GROUP, 2),
            order: clause(TK_ORDER, 2),
        })
    }

    /// Whether a result may have the alias `row_id`, which in an exact table comes before the hidden column.
    pub(crate) fn has_row_id_alias(&self, tokens: &Tokens<'_>) -> bool {
        let is_named = |item: Range<usize>| {
            item.len() > 1
                && tokens.previous(item.end - 1) != TK_DOT
                && tokens.name(item.end - 1).eq_ignore_ascii_case("row_id")
        };
        tokens.items(self.items.clone()).any(is_named)
    }

    /// Of the conditions that all rows pass, the first that compares `id` or `row_id` with one value, or else any column,
    /// which may be the key of an exact table.
    pub(crate) fn id_condition(&self, tokens: &Tokens<'_>) -> Option<IdCondition> {
        let top = || tokens.top_level(self.filter.clone());
        // With these, an AND may be a part of a condition.
        if top().any(|at| matches!(tokens.kind(at), TK_OR | TK_BETWEEN | TK_CASE)) {
            return None;
        }
        let mut start = self.filter.start;
        let parameters = ParameterTable::of(tokens);
        let equalities = top().filter(|at| tokens.kind(*at) == TK_AND).chain([self.filter.end]).filter_map(|end| {
            let term = std::mem::replace(&mut start, end + 1)..end;
            let name = tokens.qualified_end(term.start);
            let column = tokens.is_word(name).then(|| tokens.name(name).to_ascii_lowercase())?;
            let value = match tokens.kind(name + 2) {
                _ if tokens.kind(name + 1) != TK_EQ || name + 3 != end => return None,
                TK_INTEGER => Operand::Literal(tokens.text(name + 2).parse::<i64>().ok()?.to_string()),
                TK_STRING => Operand::Literal(tokens.name(name + 2).into()),
                TK_VARIABLE => {
                    let table = parameters.as_ref()?;
                    let &(_, index) = table.uses.iter().find(|(at, _)| *at == name + 2)?;
                    Operand::Parameter { index, name: table.names[index][1..].into() }
                }
                _ => return None,
            };
            Some(IdCondition { column, value })
        });
        let columns = equalities.filter(|condition| condition.column != "row_id" || !self.has_row_id_alias(tokens));
        columns.min_by_key(|condition| !condition.names_id())
    }
}

/// `column = …`, with the name in lower case.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct IdCondition {
    column: String,
    value: Operand,
}

#[derive(Debug, PartialEq, Eq)]
enum Operand {
    Literal(String),
    Parameter { index: usize, name: String },
}

impl IdCondition {
    pub(crate) fn names_id(&self) -> bool {
        matches!(self.column.as_str(), "id" | "row_id")
    }

    pub(crate) fn to_filter(&self, params: Option<&SqlParams>) -> Option<Filter> {
        let text = match &self.value {
            Operand::Literal(text) => text.clone(),
            Operand::Parameter { index, name } => {
                let value = match params? {
                    SqlParams::Listed(values) => values.get(*index)?,
                    SqlParams::Named(values) => &values.iter().rfind(|(given, _)| given == name)?.1,
                };
                match value {
                    Value::Int(number) => number.to_string(),
                    Value::Text(text) => text.clone(),
                    _ => return None,
                }
            }
        };
        Filter::new(&self.column, Op::Eq, &text).ok()
    }
}

#[cfg(test)]
mod tests {
    use crate::TableReferences;
    use ddb_model::{SqlParams, Value};

    #[test]
    fn an_id_counts_only_if_all_rows_must_have_it() {
        let params = SqlParams::Listed(vec![Value::Int(1), Value::Text("b".into()), Value::Float(3.0)]);
        for (rest, id) in [
            ("t WHERE id = 007;", Some("7")),
            ("t AS u WHERE n > ? AND u.\"ID\" == ? AND (a OR b) LIMIT ?", Some("b")),
            ("t WHERE row_id = 'it''s' ORDER BY 1", Some("it's")),
            ("t WHERE :a AND :a AND id = :b", Some("b")),
            ("t WHERE id = ?3", None),
            ("t WHERE id = 0x10", None),
            ("t WHERE id = 1 + n", None),
            ("t WHERE id = 'a' COLLATE NOCASE", None),
            ("t WHERE NOT id = 1", None),
            ("t WHERE a OR b AND id = 1", None),
            ("t WHERE a BETWEEN 0 AND id = 1", None),
            ("t WHERE CASE WHEN a AND id = 1 AND b THEN 0 ELSE 1 END", None),
            ("t WHERE id = 1 AND n IN t", None),
            ("t WHERE id = 1 UNION SELECT * FROM t", None),
            ("t, t u WHERE t.id = 1", None),
        ] {
            let filters = TableReferences::of(&format!("SELECT * FROM {rest}")).unwrap().id_filters(Some(&params));
            assert_eq!(filters.first().map(|filter| filter.text.as_str()), id, "{rest}");
        }
    }
}
