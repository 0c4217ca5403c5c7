//! Finds the first row id that statements name, from their text alone. In a hashed table it tells their shard before they
//! run, and is the same in every retry.

use std::ops::Range;

use sqlite3_parser::dialect::TokenType::*;

use crate::limits::Budget;
use crate::text::tree::{Action, Arena, Expr, ExprKind, Predicate, Root, Tree};
use crate::text::{Numbering, ParameterCounter, Tokens, parameter, position_of};
use ddb_model::{Failure, SqlParams, Value};

const ID_NAMES: [&str; 5] = ["id", "row_id", "rowid", "_rowid_", "oid"];

/// No more expressions are kept: a row's values, or those of rows whose ids are generated.
const MAX_EXPRESSIONS: usize = 2_048;

/// A row id has no more parts than this, and no longer ones.
const MAX_OPERANDS: usize = 16;
const MAX_OPERAND_BYTES: usize = 4 << 10;

#[derive(Debug, PartialEq, Eq)]
enum Operand {
    Literal(String),
    /// By its name in `Statements::given`.
    Parameter(String),
}

/// The constants with which an expression begins, joined by `||`; none if it is computed otherwise.
type Expression = Vec<Operand>;

#[derive(Debug, PartialEq, Eq)]
enum Candidate {
    Id(Expression),
    /// The values of an INSERT into this table without a list of columns.
    Row(String, Vec<Expression>),
}

/// The expressions that may be the first row id, in their order.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct FirstId {
    candidates: Vec<Candidate>,
    expressions: usize,
}

/// A row id, or its beginning.
pub struct IdHint {
    /// The id as text.
    pub id: String,
    /// Whether its column was assumed to be the first.
    pub is_guess: bool,
}

impl FirstId {
    /// The candidates of statements whose row ids are in the columns with these names.
    pub(crate) fn in_columns(tokens: &Tokens<'_>, id_names: &[&str]) -> Result<FirstId, Failure> {
        let mut found = FirstId::default();
        for statement in tokens.statements() {
            let arena = Arena::new(&Budget::default());
            found.add_candidates(tokens, statement.clone(), &arena.statement(tokens, statement)?, id_names);
        }
        Ok(found)
    }

    /// Adds the candidates of the next statement.
    pub(super) fn add_statement(&mut self, tokens: &Tokens<'_>, range: Range<usize>, tree: &Tree<'_>) {
        self.add_candidates(tokens, range, tree, &ID_NAMES);
    }

    fn add_candidates(&mut self, tokens: &Tokens<'_>, range: Range<usize>, tree: &Tree<'_>, id_names: &[&str]) {
        if self.is_complete() {
            return;
        }
        let mut counter = ParameterCounter::new(Numbering::Postgres);
        let variables = range.filter(|at| tokens.kind(*at) == TK_VARIABLE).take(MAX_EXPRESSIONS);
        let parameters =
            variables.map(|at| (at, parameter(tokens.text(at), counter.number(tokens.text(at))))).collect();
        let statement = Statement { tokens, tree, id_names, parameters };
        for candidate in statement.inserted().into_iter().flatten().chain(statement.compared().map(Candidate::Id)) {
            self.expressions += if let Candidate::Row(_, values) = &candidate { values.len().max(1) } else { 1 };
            self.candidates.push(candidate);
            if self.is_complete() {
                break;
            }
        }
    }

    fn is_complete(&self) -> bool {
        self.expressions >= MAX_EXPRESSIONS
            || matches!(self.candidates.last(), Some(Candidate::Id(id)) if matches!(id[..], [Operand::Literal(_), ..]))
    }

    /// The first id that is neither null nor computed. `id_position` finds the id among so many values for a table.
    pub(crate) fn resolve<'v>(
        &self,
        value_of: impl Fn(&str) -> Option<&'v Value>,
        id_position: impl Fn(&str, usize) -> Option<usize>,
    ) -> Option<IdHint> {
        let text = |operand: &Operand| match operand {
            Operand::Literal(text) => Some(text.clone()),
            Operand::Parameter(name) => match value_of(name)? {
                Value::Int(number) => Some(number.to_string()),
                Value::Float(number) => Some(number.to_string()),
                Value::Text(text) if text.len() <= MAX_OPERAND_BYTES => Some(text.clone()),
                _ => None,
            },
        };
        self.candidates.iter().find_map(|candidate| {
            let (expression, is_guess) = match candidate {
                Candidate::Id(expression) => (expression, false),
                Candidate::Row(table, values) => (values.get(id_position(table, values.len())?)?, true),
            };
            let id = expression.iter().map(text).collect::<Option<String>>()?;
            (!id.is_empty()).then_some(IdHint { id, is_guess })
        })
    }

    /// As `resolve`, for a node that may not have the schemas.
    pub(crate) fn hint(&self, params: &SqlParams) -> Option<IdHint> {
        let value_of = |name: &str| match params {
            SqlParams::Listed(values) => values.get(position_of(name)?.checked_sub(1)?),
            SqlParams::Named(values) => values.iter().rfind(|(given, _)| given == name).map(|(_, value)| value),
        };
        self.resolve(value_of, |_, _| Some(0))
    }
}

struct Statement<'t> {
    tokens: &'t Tokens<'t>,
    tree: &'t Tree<'t>,
    id_names: &'t [&'t str],
    /// The name of each parameter, with its sign, by token.
    parameters: Vec<(usize, String)>,
}

impl Statement<'_> {
    /// The ids of the rows of an INSERT, unless it has no column for them.
    fn inserted(&self) -> Option<impl Iterator<Item = Candidate>> {
        let tokens = self.tokens;
        let Root::Write(write) = self.tree.root else { return None };
        let Action::Insert { columns, rows, .. } = &write.action else { return None };
        let id_position = match columns {
            Some(names) => Some(names.clone().step_by(2).position(|name| tokens.is_any(name, self.id_names))?),
            None => None,
        };
        Some(rows.values(tokens).filter_map(move |row| {
            let mut values = row.into_iter().take(MAX_EXPRESSIONS).map(|value| self.expression(value.start));
            match id_position {
                Some(position) => values.nth(position).map(Candidate::Id),
                None => Some(Candidate::Row(tokens.name(write.table).into(), values.collect())),
            }
        }))
    }

    /// The first constant with which a condition compares an id.
    fn compared(&self) -> Option<Expression> {
        let start = self.tree.conditions.first()?.start;
        let is_id = |expr: &Expr<'_>| {
            // A plus only keeps SQLite from using an index.
            let column = if let ExprKind::Unary(operand) = expr.kind { operand } else { expr };
            column.column().is_some_and(|name| self.tokens.is_any(name, self.id_names))
        };
        let mut predicates = self.tree.predicates.iter().filter(|own| own.left.range.start >= start && !own.is_negated);
        predicates.find_map(|predicate @ Predicate { left, operator, .. }| {
            let operand = match operator {
                TK_EQ | TK_IS | TK_IN | TK_GE | TK_GT | TK_BETWEEN | TK_LIKE_KW if is_id(left) => left.range.end + 1,
                TK_EQ if is_id(predicate.operand()?) => left.range.start,
                _ => return None,
            };
            Some(self.expression(operand)).filter(|constants| !constants.is_empty())
        })
    }

    fn expression(&self, mut at: usize) -> Expression {
        let (tokens, mut operands) = (self.tokens, Vec::new());
        while operands.len() < MAX_OPERANDS {
            while matches!(tokens.kind(at), TK_LP | TK_CAST | TK_PLUS) {
                at += 1;
            }
            let sign = if tokens.kind(at) == TK_MINUS { "-" } else { "" };
            at += sign.len();
            operands.push(match tokens.kind(at) {
                TK_INTEGER | TK_FLOAT => Operand::Literal(format!("{sign}{}", tokens.text(at))),
                TK_STRING => Operand::Literal(tokens.name(at).into()),
                TK_VARIABLE if let Ok(found) = self.parameters.binary_search_by_key(&at, |(token, _)| *token) => {
                    Operand::Parameter(self.parameters[found].1[1..].into())
                }
                _ => break,
            });
            match tokens.kind(at + 1) {
                TK_CONCAT => at += 2,
                TK_PLUS | TK_MINUS | TK_STAR | TK_SLASH | TK_REM | TK_BITAND | TK_BITOR | TK_LSHIFT | TK_RSHIFT => {
                    return Vec::new();
                }
                _ => break,
            }
        }
        operands
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TableReferences;

    #[test]
    fn the_first_constant_id_is_found() {
        let params = SqlParams::Listed(vec![Value::Int(7), Value::Text("a".into()), Value::Null]);
        for (text, id) in [
            ("UPDATE t SET n = ? WHERE n > 3 AND t.\"id\" = ?", Some("a")),
            ("BEGIN; DELETE FROM t WHERE $2 = id; DELETE FROM t WHERE id = $1", Some("a")),
            ("DELETE FROM t WHERE id >= '7/' AND id < '70'", Some("7/")),
            ("SELECT * FROM t JOIN u ON t.id = u.id WHERE t.id IN (-5); DELETE FROM t", Some("-5")),
            ("INSERT INTO main.t AS x (n, id) VALUES (f(1, 2), ?3), (3, CAST(?1 AS INT))", Some("7")),
            ("REPLACE INTO t SELECT ?1 || '/' || hex(randomblob(4)), 2 WHERE 1", Some("7/")),
            ("INSERT INTO t VALUES (NULL, 1); UPDATE t SET n = 2 WHERE id = 4", Some("4")),
            ("INSERT INTO t (n) VALUES (1)", None),
            ("INSERT INTO t VALUES (iif(random() > 0, 1, 4), 1) ON CONFLICT(id) DO UPDATE SET n = n + 1", None),
            ("UPDATE t SET n = 1 WHERE id = 1 + abs(random()) % 2", None),
            ("INSERT INTO", None),
            ("DELETE FROM t WHERE id = (-", None),
        ] {
            let hint = TableReferences::of(text).unwrap().id_hint(&params);
            assert_eq!(hint.map(|hint| hint.id).as_deref(), id, "{text}");
        }
    }
}
