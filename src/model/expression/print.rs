//! Prints expressions, names and values as SQL.

use std::borrow::Cow;
use std::mem::discriminant;

use super::functions::hex;
use super::tree::{Collation, Comparison, Expression, Function, Node, Operator};
use crate::{Table, Value};

/// How tightly operators bind, as in SQLite.
const OR: u8 = 1;
const AND: u8 = 2;
const NOT: u8 = 3;
const EQUAL: u8 = 4;
const LESS: u8 = 5;
const BITS: u8 = 6;
const SUM: u8 = 7;
const PRODUCT: u8 = 8;
const CONCAT: u8 = 9;
const SIGN: u8 = 10;
const ATOM: u8 = 11;

/// The words that need quotes. Replicas store refusals with such names, so no library decides this.
const KEYWORDS: &str = "\
    ABORT ACTION ADD AFTER ALL ALTER ALWAYS ANALYZE AND AS ASC ATTACH AUTOINCREMENT BEFORE BEGIN BETWEEN BY CASCADE \
    CASE CAST CHECK COLLATE COLUMN COMMIT CONFLICT CONSTRAINT CREATE CROSS CURRENT CURRENT_DATE CURRENT_TIME \
    CURRENT_TIMESTAMP DATABASE DEFAULT DEFERRABLE DEFERRED DELETE DESC DETACH DISTINCT DO DROP EACH ELSE END ESCAPE \
    EXCEPT EXCLUDE EXCLUSIVE EXISTS EXPLAIN FAIL FALSE FILTER FIRST FOLLOWING FOR FOREIGN FROM FULL GENERATED GLOB \
    GROUP GROUPS HAVING IF IGNORE IMMEDIATE IN INDEX INDEXED INITIALLY INNER INSERT INSTEAD INTERSECT INTO IS ISNULL \
    JOIN KEY LAST LEFT LIKE LIMIT MATCH MATERIALIZED NATURAL NO NOT NOTHING NOTNULL NULL NULLS OF OFFSET ON OR ORDER \
    OTHERS OUTER OVER PARTITION PLAN PRAGMA PRECEDING PRIMARY QUERY RAISE RANGE RECURSIVE REFERENCES REGEXP REINDEX \
    RELEASE RENAME REPLACE RESTRICT RETURNING RIGHT ROLLBACK ROW ROWS SAVEPOINT SELECT SET TABLE TEMP TEMPORARY THEN \
    TIES TO TRANSACTION TRIGGER TRUE UNBOUNDED UNION UNIQUE UPDATE USING VACUUM VALUES VIEW VIRTUAL WHEN WHERE \
    WINDOW WITH WITHIN WITHOUT";

/// A name, in double quotes unless it is a plain word.
pub fn quote_if_needed(name: &str) -> Cow<'_, str> {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        && name.starts_with(|first: char| !first.is_ascii_digit())
        && !KEYWORDS.split(' ').any(|word| word.eq_ignore_ascii_case(name));
    if is_plain { name.into() } else { format!("\"{}\"", name.replace('"', "\"\"")).into() }
}

/// A value as SQL writes it.
pub fn sql_literal(value: &Value) -> String {
    let blob = |bytes: &[u8]| format!("X'{}'", hex(bytes));
    match value {
        Value::Null => "NULL".into(),
        Value::Bool(truth) => if *truth { "TRUE" } else { "FALSE" }.into(),
        Value::Int(number) => number.to_string(),
        Value::Float(number) => format!("{number:?}"),
        Value::Decimal(number) => number.to_string(),
        Value::Bytes(bytes) => blob(bytes),
        // A statement ends at a NUL, and the shell of SQLite drops a carriage return before a line feed.
        Value::Text(text) | Value::Json(text) if text.contains(['\0', '\r']) => {
            format!("CAST({} AS TEXT)", blob(text.as_bytes()))
        }
        Value::Text(text) | Value::Json(text) => format!("'{}'", text.replace('\'', "''")),
    }
}

/// A printed operand, and how tightly its outermost operator binds.
type Printed = (String, u8);

impl Expression {
    /// The expression as SQL, with the names that the columns have in `table`.
    pub fn to_sql(&self, table: &Table) -> String {
        let mut stack: Vec<Printed> = Vec::new();
        for node in &self.0 {
            let printed = match node {
                Node::Constant(value) => {
                    (sql_literal(value), if sql_literal(value).starts_with('-') { SIGN } else { ATOM })
                }
                Node::Column(id) => (quote_if_needed(table.column_name(*id)).into(), ATOM),
                Node::Apply(operator, count) => {
                    let operands = stack.split_off(stack.len().saturating_sub(usize::from(*count)));
                    print(*operator, &operands)
                }
            };
            stack.push(printed);
        }
        stack.pop().unwrap_or_default().0
    }
}

fn print(operator: Operator, operands: &[Printed]) -> Printed {
    let operand = |at: usize, least: u8| match operands.get(at) {
        Some((text, binding)) if *binding < least => format!("({text})"),
        other => other.map(|(text, _)| text.clone()).unwrap_or_default(),
    };
    let binary =
        |sign: &str, binding: u8| (format!("{} {sign} {}", operand(0, binding), operand(1, binding + 1)), binding);
    let list = |from: usize| (from..operands.len()).map(|at| operand(at, OR)).collect::<Vec<_>>().join(", ");
    let arms = |from: usize| -> String {
        let word = |at: usize| match (at - from) % 2 {
            1 => "THEN",
            _ if at + 1 == operands.len() => "ELSE",
            _ => "WHEN",
        };
        (from..operands.len()).flat_map(|at| [" ".into(), word(at).into(), " ".into(), operand(at, OR)]).collect()
    };
    match operator {
        Operator::Not => (format!("NOT {}", operand(0, SUM)), NOT),
        Operator::Negate => (format!("-{}", operand(0, ATOM)), SIGN),
        Operator::And => binary("AND", AND),
        Operator::Or => binary("OR", OR),
        Operator::Add => binary("+", SUM),
        Operator::Subtract => binary("-", SUM),
        Operator::Multiply => binary("*", PRODUCT),
        Operator::Divide => binary("/", PRODUCT),
        Operator::Modulo => binary("%", PRODUCT),
        Operator::Concat => binary("||", CONCAT),
        Operator::Compare(Comparison::Equal, _) => binary("=", EQUAL),
        Operator::Compare(Comparison::Unequal, _) => binary("<>", EQUAL),
        Operator::Compare(Comparison::Is, _) => binary("IS", EQUAL),
        Operator::Compare(Comparison::IsNot, _) => binary("IS NOT", EQUAL),
        Operator::Compare(Comparison::Less, _) => binary("<", LESS),
        Operator::Compare(Comparison::AtMost, _) => binary("<=", LESS),
        Operator::Compare(Comparison::Greater, _) => binary(">", LESS),
        Operator::Compare(Comparison::AtLeast, _) => binary(">=", LESS),
        Operator::Between(..) => {
            (format!("{} BETWEEN {} AND {}", operand(0, SUM), operand(1, SUM), operand(2, SUM)), EQUAL)
        }
        Operator::In(_) => (format!("{} IN ({})", operand(0, SUM), list(1)), EQUAL),
        Operator::Like if operands.len() > 2 => {
            (format!("{} LIKE {} ESCAPE {}", operand(0, SUM), operand(1, SUM), operand(2, SUM)), NOT)
        }
        Operator::Like => (format!("{} LIKE {}", operand(0, SUM), operand(1, SUM)), EQUAL),
        Operator::Case => (format!("CASE{} END", arms(0)), ATOM),
        Operator::CaseOf(_) => (format!("CASE {}{} END", operand(0, OR), arms(1)), ATOM),
        Operator::Call(function) => (format!("{}({})", function_name(function), list(0)), ATOM),
        Operator::Glob => (format!("{} GLOB {}", operand(0, SUM), operand(1, SUM)), EQUAL),
        Operator::ExtractJson => binary("->", CONCAT),
        Operator::ExtractValue => binary("->>", CONCAT),
        Operator::BitAnd => binary("&", BITS),
        Operator::BitOr => binary("|", BITS),
        Operator::BitNot => (format!("~{}", operand(0, ATOM)), SIGN),
        Operator::ShiftLeft => binary("<<", BITS),
        Operator::ShiftRight => binary(">>", BITS),
        Operator::Collate(Collation::NoCase) => (format!("{} COLLATE NOCASE", operand(0, ATOM)), SIGN),
        Operator::Collate(_) => (format!("{} COLLATE BINARY", operand(0, ATOM)), SIGN),
        // Without the parentheses, the cast of a blob would be read as a text constant, which has no affinity.
        Operator::CastToText if list(0).starts_with("X'") => (format!("CAST(({}) AS TEXT)", list(0)), ATOM),
        Operator::CastToInteger
        | Operator::CastToReal
        | Operator::CastToNumeric
        | Operator::CastToText
        | Operator::CastToBlob => (format!("CAST({} AS {})", list(0), operator.cast_type().unwrap_or_default()), ATOM),
    }
}

fn function_name(function: Function) -> &'static str {
    let known = Function::NAMES.iter().find(|(_, own, ..)| discriminant(own) == discriminant(&function));
    known.map_or("", |(name, ..)| name)
}
