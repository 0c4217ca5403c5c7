//! The condition by which a SELECT from one table may need only one shard of a hashed table.

use sqlite3_parser::dialect::TokenType::{TK_EQ, TK_INTEGER, TK_STRING, TK_VARIABLE};

use crate::text::tree::{Predicate, Select, Tree};
use crate::text::{ParameterTable, Tokens};
use ddb_model::{Filter, Op, SqlParams, Value};

/// Longer queries are neither split nor narrowed to one shard.
pub(super) const MAX_TOKENS: usize = 5_000;

/// Whether a result has the alias `row_id`, which in an exact table comes before the hidden column.
pub(super) fn has_row_id_alias(tokens: &Tokens<'_>, select: &Select<'_>) -> bool {
    select
        .results
        .iter()
        .filter_map(|result| result.alias)
        .any(|alias| tokens.name(alias).eq_ignore_ascii_case("row_id"))
}

/// `column = …`, with the name in lower case.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct IdCondition {
    column: String,
    value: Operand,
}

#[derive(Debug, PartialEq, Eq)]
enum Operand {
    Literal(String),
    Parameter { index: usize, name: String },
}

impl IdCondition {
    /// Of the conditions that all rows pass, the first that compares `id` or `row_id` with one value, or else any column,
    /// which may be the key of an exact table.
    pub(super) fn of(tokens: &Tokens<'_>, tree: &Tree<'_>) -> Option<IdCondition> {
        let (_, select, _) = tree.simple_select().filter(|_| tokens.is_reliable && tokens.len() <= MAX_TOKENS)?;
        let predicates = select.filter.as_ref()?.required_predicates();
        let parameters = ParameterTable::of(tokens);
        let equality = |predicate: &Predicate<'_>| {
            let column = tokens.name(predicate.left.column()?).to_ascii_lowercase();
            let operand =
                predicate.operand().filter(|operand| predicate.operator == TK_EQ && operand.range.len() == 1)?;
            let token = operand.range.start;
            let value = match tokens.kind(token) {
                TK_INTEGER => Operand::Literal(tokens.text(token).parse::<i64>().ok()?.to_string()),
                TK_STRING => Operand::Literal(tokens.name(token).into()),
                TK_VARIABLE => {
                    let table = parameters.as_ref()?;
                    let &(_, index) = table.uses.iter().find(|(at, _)| *at == token)?;
                    Operand::Parameter { index, name: table.names[index][1..].into() }
                }
                _ => return None,
            };
            Some(IdCondition { column, value })
        };
        let equalities = predicates.into_iter().filter_map(equality);
        let columns = equalities.filter(|condition| condition.column != "row_id" || !has_row_id_alias(tokens, select));
        columns.min_by_key(|condition| !condition.names_id())
    }

    pub(super) fn names_id(&self) -> bool {
        matches!(self.column.as_str(), "id" | "row_id")
    }

    pub(super) fn to_filter(&self, params: Option<&SqlParams>) -> Option<Filter> {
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
