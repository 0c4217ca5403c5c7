//! Makes a date equal to a stored or computed text that is its midnight, which would otherwise sort after it.
//!
//! The text passes through a function, so no index could find it. A comparison therefore gets further conditions that it
//! implies: bounds for a stored index, and an equality for the index that a join builds.

use std::ops::Range;

use rusqlite::{Connection, Result};
use sqlite3_parser::dialect::TokenType::*;

use super::analyzer::{Analyzer, Step};
use super::comparison::{Group, Operator};
use super::convert::converted_or_argument;
use super::types::{Collation, Kind, Operand, Type};
use crate::functions::PURE;
use crate::values::moment::{MIDNIGHT, date_of_midnight};
use ddb_model::{ColumnType, Value};

/// How many tokens before a comparison are searched for its clause.
const MAX_CLAUSE_DISTANCE: usize = 500;

const DATE: Kind = Kind::Stored(ColumnType::Date);

fn may_be_midnight(ty: Type) -> bool {
    let is_text = matches!(ty.kind, Kind::Text | Kind::TimeText | Kind::Stored(ColumnType::Text));
    (is_text || ty.kind.is_untyped() || ty.kind == DATE) && !ty.is_date && ty.collation == Collation::Other
}

impl Analyzer<'_, '_> {
    /// Turns the midnights that are compared with a date into dates. Returns the implied conditions, each after an `AND`.
    pub(super) fn convert_midnights(&mut self, operator: &Operator, group: &Group<'_>) -> Step<String> {
        let mut implied = String::new();
        let is_beside_date = |(operand, other): (&Operand, Type)| {
            other.kind == DATE && may_be_midnight(operand.ty) && self.literal(operand).is_none()
        };
        // `min` and `max` return their argument, so it stays as it is.
        let is_result = matches!(operator, Operator::Implicit) && self.tokens.previous(group.left.range.start) == TK_LP;
        if is_result || !group.sides().any(is_beside_date) {
            return Ok(implied);
        }
        for (position, right) in group.right.iter().enumerate() {
            if let Some((is_at_least, is_at_most)) = self.direction(operator, group.left, position) {
                implied += &self.implied_conditions(group.left, right, (is_at_least, is_at_most))?;
                implied += &self.implied_conditions(right, group.left, (is_at_most, is_at_least))?;
            }
        }
        // The function takes an untyped column's affinity away. If the date kept its own, numbers would become texts.
        let orders_untyped = matches!(operator, Operator::Order(..))
            && group.sides().any(|(operand, _)| operand.ty.kind == Kind::Stored(ColumnType::Any));
        for (operand, _) in group.sides() {
            let kind = operand.ty.kind;
            if may_be_midnight(operand.ty) || kind == Kind::Parameter || kind == DATE && orders_untyped {
                self.edits.wrap(&operand.range, &format!("{MIDNIGHT}("), ")")?;
            }
        }
        Ok(implied)
    }

    /// Warns if `USING` or `NATURAL` joins a date with a text, as they have no tokens to edit.
    pub(super) fn warn_of_midnights(&mut self, columns: &[Type]) {
        if columns.iter().any(|column| column.kind == DATE) && columns.iter().copied().any(may_be_midnight) {
            self.warn("a date is joined with a text by name, so it does not equal its midnight; join with ON");
        }
    }

    /// Whether a filter requires `left` to be at least, and at most, its operand at `position`.
    fn direction(&self, operator: &Operator, left: &Operand, position: usize) -> Option<(bool, bool)> {
        let range = operator.range()?;
        let direction = match (self.tokens.kind(left.range.end), position) {
            _ if range.start != left.range.start => self.is_row_equality(range).then_some((true, true))?,
            (TK_EQ, _) => (true, true),
            (TK_GT | TK_GE, _) | (TK_BETWEEN, 0) => (true, false),
            (TK_LT | TK_LE | TK_BETWEEN, _) => (false, true),
            _ => return None,
        };
        (self.is_filter(range) && self.edits.collated.range(range.clone()).next().is_none()).then_some(direction)
    }

    /// Whether a comparison follows `WHERE` or `ON`, and is in no `CASE`, whose result would get its collation.
    fn is_filter(&self, range: &Range<usize>) -> bool {
        let tokens = self.tokens;
        let mut closed_cases = 0_usize;
        let before = |at: &usize| match tokens.kind(*at) {
            TK_RP => tokens.enclosing(*at)?.checked_sub(1),
            _ => at.checked_sub(1),
        };
        for at in std::iter::successors(range.start.checked_sub(1), before).take(MAX_CLAUSE_DISTANCE) {
            match (tokens.previous(at), tokens.kind(at)) {
                (_, TK_WHERE | TK_ON) => return true,
                // Unless it follows a value, `end` may be a column.
                (TK_ID | TK_INTEGER | TK_FLOAT | TK_STRING | TK_NULL | TK_VARIABLE | TK_RP | TK_END, TK_END) => {
                    closed_cases += 1;
                }
                (_, TK_CASE) if closed_cases > 0 => closed_cases -= 1,
                (_, TK_SELECT | TK_CASE) => return false,
                _ if tokens.is_any(at, &["iif", "if"]) && tokens.after(at + 1) > range.start => return false,
                _ => {}
            }
        }
        false
    }

    /// Whether a comparison is `(…) = (…)` without subqueries, whose results would be invalid outside them.
    fn is_row_equality(&self, range: &Range<usize>) -> bool {
        let tokens = self.tokens;
        tokens.kind(tokens.after(range.start)) == TK_EQ
            && !range.clone().any(|at| matches!(tokens.kind(at), TK_SELECT | TK_VALUES))
    }

    fn implied_conditions(&mut self, text: &Operand, date: &Operand, direction: (bool, bool)) -> Step<String> {
        let is_searched = text.ty.varies_by_row && text.range.clone().all(|at| self.tokens.kind(at) != TK_SELECT);
        let is_volatile = text.ty.is_volatile || date.ty.is_volatile;
        if !is_searched || is_volatile || !may_be_midnight(text.ty) || !date.ty.is_date {
            return Ok(String::new());
        }
        let text = self.edits.copy(&text.range)?;
        let date = self.edits.copy(&date.range)?;
        let lower = format!(" AND ({text}) >= ({date}) || ''");
        let upper = format!(" AND ({text}) <= ({date}) || '~'");
        Ok(match direction {
            (true, true) => format!("{lower}{upper} AND ({text}) = ({date}) COLLATE {MIDNIGHT}"),
            (true, false) => lower,
            (false, _) => upper,
        })
    }
}

pub(super) fn register(connection: &Connection) -> Result<()> {
    connection.create_collation(MIDNIGHT, |left, right| {
        date_of_midnight(left).unwrap_or(left).cmp(date_of_midnight(right).unwrap_or(right))
    })?;
    connection.create_scalar_function(MIDNIGHT, 1, PURE, |call| {
        let argument = call.get_raw(0);
        let date = argument.as_str().ok().and_then(date_of_midnight);
        Ok(converted_or_argument(date.map(|date| Value::Text(date.into())), call, 0))
    })
}
