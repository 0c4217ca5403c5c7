//! Reads the rows of a `parse::value_list` from its tokens. SQLite would compile an instruction for each value, which
//! takes longer than writing the rows. Only floats go through it, because their rounding is its own.

use sqlite3_parser::dialect::TokenType::{TK_FLOAT, TK_INTEGER, TK_MINUS, TK_NULL, TK_RP, TK_STRING, TK_VARIABLE};

use super::generated_values::single_value;
use super::new_values::{Rows, footprint};
use crate::errors::SqlError;
use crate::query::Query;
use crate::text::{lex, unquote};
use crate::transaction::Executor;
use crate::values::{convert_value, value};
use ddb_model::{Failure, Value};

/// Cancellation is checked after this many rows.
const ROWS_PER_CHECK: usize = 256;

/// The value that SQLite would return for a parameter.
pub(super) fn as_bound(given: &Value) -> Result<Value, Failure> {
    convert_value::own(value::bound(given.into()))
}

impl Executor<'_> {
    /// The rows of a list with `width` values each. `None` if it has a parameter that is not the user's.
    pub(super) fn listed_rows(&self, text: &str, width: usize) -> Result<Option<Rows>, SqlError> {
        let mut rows = Vec::new();
        let mut memory = self.env.budget.empty();
        let mut bytes = 0;
        let mut row = Vec::with_capacity(width);
        let mut is_negative = false;
        let mut cast = None;
        for (range, kind) in lex(text) {
            let token = &text[range];
            let value = match kind {
                Ok(TK_NULL) => Value::Null,
                Ok(TK_STRING) => Value::Text(unquote(token).into_owned()),
                Ok(TK_INTEGER) if let Ok(number) = token.parse::<i64>() => {
                    Value::Int(if is_negative { -number } else { number })
                }
                Ok(TK_FLOAT) => self.read_float(&mut cast, token, is_negative)?,
                Ok(TK_VARIABLE) => match self.statements.given.get(&token[1..]) {
                    Some(given) => as_bound(given)?,
                    None => return Ok(None),
                },
                Ok(TK_RP) => {
                    debug_assert_eq!(row.len(), width);
                    rows.push(std::mem::replace(&mut row, Vec::with_capacity(width)));
                    self.steps.check_count(rows.len())?;
                    self.check_small(bytes)?;
                    if rows.len().is_multiple_of(ROWS_PER_CHECK) {
                        self.session.check_cancelled()?;
                    }
                    continue;
                }
                other => {
                    is_negative = matches!(other, Ok(TK_MINUS));
                    continue;
                }
            };
            bytes += footprint(&value);
            memory.grow_to(bytes.next_multiple_of(4_096))?;
            row.push(value);
        }
        Ok(Some((rows, memory)))
    }

    /// The value of a literal float. `cast` keeps the query for the next one.
    fn read_float<'s>(
        &'s self,
        cast: &mut Option<Query<'s>>,
        digits: &str,
        is_negative: bool,
    ) -> Result<Value, SqlError> {
        let query = cast.take().map_or_else(|| self.session.prepare("SELECT CAST(?1 AS REAL)"), Ok)?;
        let query = cast.insert(query);
        query.bind(|_, _| Some(digits.into()))?;
        Ok(match single_value(query)? {
            Value::Float(number) if is_negative => Value::Float(-number),
            value => value,
        })
    }
}
