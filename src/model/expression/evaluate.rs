//! Computes an expression for a row. Replicas apply these rules, so they never change.

use std::cmp::Ordering;

use super::error::{Budget, EvaluationError, Result};
use super::float_text::FloatText;
use super::functions::{call, cast};
use super::json;
use super::operand::Operand;
use super::pattern::{glob, like};
use super::tree::{Comparison, Expression, Function, Node, Operator, Rule};
use crate::{ColumnType, RowKey, Table, Value};

impl Expression {
    /// Whether it is true for a row with these values, in column order; `None` if it is null.
    pub(crate) fn truth(&self, table: &Table, key: &RowKey, values: &[Value]) -> Result<Option<bool>> {
        self.evaluate(table, key, values, |result| result.truth())
    }

    /// Its value for such a row.
    pub(crate) fn value(&self, table: &Table, key: &RowKey, values: &[Value]) -> Result<Value> {
        self.evaluate(table, key, values, |result| match result {
            Operand::Null => Value::Null,
            Operand::Int(number) => Value::Int(number),
            Operand::Real(number) => Value::Float(number.clamp(f64::MIN, f64::MAX)),
            Operand::Decimal(number) => Value::Float(number.to_float().clamp(f64::MIN, f64::MAX)),
            Operand::Text(text) => Value::Text(text.into_owned()),
            Operand::Blob(bytes) => Value::Bytes(bytes.into()),
        })
    }

    fn evaluate<T>(
        &self,
        table: &Table,
        key: &RowKey,
        values: &[Value],
        convert: impl FnOnce(Operand<'_>) -> T,
    ) -> Result<T> {
        let (id, mut budget) = (std::cell::LazyCell::new(|| key.id(table)), Budget::new());
        let floats = table.float_text();
        let mut stack: Vec<Operand<'_>> = Vec::with_capacity(4);
        // The operands that failed, by their positions on the stack, where they are null. All operands are computed, so
        // an error is raised only if no operator above it short-circuits.
        let mut errors: Vec<(usize, EvaluationError)> = Vec::new();
        for node in &self.0 {
            let operand = match node {
                Node::Constant(value) => Operand::of(ColumnType::Any, value),
                Node::Column(column) => {
                    match table.place_of(*column).map(|place| (&table.columns[place], &values[place])) {
                        Some((column, _)) if table.is_id_column(&column.name) => Operand::of(column.kind, &id),
                        Some((column, value)) => Operand::of(column.kind, value),
                        None => Operand::Null,
                    }
                }
                Node::Apply(operator, count) => {
                    let first = stack.len().saturating_sub(usize::from(*count));
                    let (operands, inherited) = (&stack[first..], errors.partition_point(|(at, _)| *at < first));
                    let failed = errors.drain(inherited..).map(|(at, error)| (at - first, error));
                    let result = match raised_error(*operator, operands, floats, failed) {
                        Some(error) => Err(error),
                        None => apply(*operator, operands, floats, &mut budget),
                    };
                    stack.truncate(first);
                    match result {
                        Err(error) if error.invalid().is_some() => {
                            errors.push((first, error));
                            Operand::Null
                        }
                        result => result?,
                    }
                }
            };
            match &operand {
                Operand::Text(text) => budget.spend(text.len())?,
                Operand::Blob(bytes) => budget.spend(bytes.len())?,
                _ => {}
            }
            stack.push(operand);
        }
        match errors.pop() {
            Some((_, error)) => Err(error),
            None => Ok(convert(stack.pop().unwrap_or(Operand::Null))),
        }
    }
}

/// The error of the first failed operand that short-circuit evaluation reaches.
///
/// Whether SQLite short-circuits `AND`, `OR` and `BETWEEN` depends on where they stand. Here they always do, also after
/// a null, so that no row fails which SQLite accepts.
fn raised_error<'v>(
    operator: Operator,
    operands: &[Operand<'v>],
    floats: FloatText,
    mut failed: impl ExactSizeIterator<Item = (usize, EvaluationError)>,
) -> Option<EvaluationError> {
    let first = operands.first().filter(|_| failed.len() > 0)?;
    let is_equal = |at: usize, rule| first.compare(&operands[at], rule, floats) == Some(Ordering::Equal);
    let end = operands.len() - 1;
    let last_reached = match operator {
        Operator::And => (first.truth() != Some(true)).then_some(0),
        Operator::Or => (first.truth() != Some(false)).then_some(0),
        Operator::Between(rule, _) => {
            first.compare(operands.get(1)?, rule, floats).is_none_or(Ordering::is_lt).then_some(1)
        }
        Operator::In(rule) => (1..end).find(|at| is_equal(*at, rule)),
        Operator::Call(Function::Coalesce) => operands.iter().position(|operand| *operand != Operand::Null),
        Operator::Case => (1..=end).step_by(2).find(|at| operands[at - 1].truth() == Some(true)),
        Operator::CaseOf(rule) => (2..=end).step_by(2).find(|at| is_equal(at - 1, rule)),
        _ => None,
    };
    let follows_then = |at: usize| match operator {
        Operator::Case => at % 2 == 1,
        Operator::CaseOf(_) => at > 0 && at.is_multiple_of(2),
        _ => false,
    };
    let is_reached =
        |at: usize| if follows_then(at) { last_reached == Some(at) } else { at <= last_reached.unwrap_or(end) };
    failed.find(|(at, _)| is_reached(*at)).map(|(_, error)| error)
}

fn apply<'v>(
    operator: Operator,
    operands: &[Operand<'v>],
    floats: FloatText,
    budget: &mut Budget,
) -> Result<Operand<'v>> {
    let both = |one: Option<bool>, other: Option<bool>| match (one, other) {
        (Some(false), _) | (_, Some(false)) => Some(false),
        _ => one.and(other),
    };
    let not = |truth: Option<bool>| truth.map(|truth| !truth);
    Ok(match (operator, operands) {
        (Operator::Not, [one]) => Operand::from_truth(not(one.truth())),
        (Operator::Negate, [one]) => arithmetic(Operator::Subtract, &Operand::Int(0), one),
        (Operator::And, [one, other]) => Operand::from_truth(both(one.truth(), other.truth())),
        (Operator::Or, [one, other]) => Operand::from_truth(not(both(not(one.truth()), not(other.truth())))),
        (Operator::Concat, [one, other]) => one
            .text(floats)
            .zip(other.text(floats))
            .map_or(Operand::Null, |(one, other)| Operand::Text([one, other].concat().into())),
        (
            Operator::Add | Operator::Subtract | Operator::Multiply | Operator::Divide | Operator::Modulo,
            [one, other],
        ) => arithmetic(operator, one, other),
        (Operator::Compare(comparison, rule), [one, other]) => {
            Operand::from_truth(compare(comparison, one, other, rule, floats))
        }
        (Operator::Between(lower, upper), [value, low, high]) => Operand::from_truth(both(
            value.compare(low, lower, floats).map(Ordering::is_ge),
            value.compare(high, upper, floats).map(Ordering::is_le),
        )),
        (Operator::In(rule), [value, list @ ..]) => {
            let differs = list.iter().map(|item| value.compare(item, rule, floats).map(Ordering::is_ne));
            Operand::from_truth(not(differs.fold(Some(true), both)))
        }
        (Operator::Like, [text, pattern, escape @ ..]) => {
            let escape = escape.first().and_then(|escape| escape.text(floats)?.chars().next());
            let texts = text.text(floats).zip(pattern.text(floats));
            Operand::from_truth(texts.map(|(text, pattern)| like(&text, &pattern, escape, budget)).transpose()?)
        }
        (Operator::Case, arms) => choose(arms, |condition| condition.truth() == Some(true)),
        (Operator::CaseOf(rule), [value, arms @ ..]) => {
            choose(arms, |own| value.compare(own, rule, floats) == Some(Ordering::Equal))
        }
        (Operator::Call(function), arguments) => call(function, arguments, floats, budget)?.unwrap_or(Operand::Null),
        (Operator::Glob, [text, pattern]) => {
            let texts = text.text(floats).zip(pattern.text(floats));
            Operand::from_truth(texts.map(|(text, pattern)| glob(&text, &pattern, budget)).transpose()?)
        }
        (Operator::ExtractJson | Operator::ExtractValue, [document, selector]) => {
            json::arrow(operator, document, selector, floats, budget)?.unwrap_or(Operand::Null)
        }
        (Operator::Collate(_), [one]) => one.clone(),
        (_, [one]) if operator.cast_type().is_some() => cast(operator, one, floats).unwrap_or(Operand::Null),
        _ if operands.contains(&Operand::Null) => Operand::Null,
        (Operator::BitNot, [one]) => Operand::Int(!one.integer()),
        (Operator::BitAnd | Operator::BitOr | Operator::ShiftLeft | Operator::ShiftRight, [one, other]) => {
            Operand::Int(bitwise(operator, one.integer(), other.integer()))
        }
        _ => Operand::Null,
    })
}

fn compare<'v>(
    comparison: Comparison,
    one: &Operand<'v>,
    other: &Operand<'v>,
    rule: Rule,
    floats: FloatText,
) -> Option<bool> {
    let order = one.compare(other, rule, floats);
    let is_same = || order.map_or(one == other, Ordering::is_eq);
    Some(match comparison {
        Comparison::Is => is_same(),
        Comparison::IsNot => !is_same(),
        Comparison::Equal => order?.is_eq(),
        Comparison::Unequal => order?.is_ne(),
        Comparison::Less => order?.is_lt(),
        Comparison::AtMost => order?.is_le(),
        Comparison::Greater => order?.is_gt(),
        Comparison::AtLeast => order?.is_ge(),
    })
}

/// The result of the first arm of a `CASE` that applies.
fn choose<'v>(arms: &[Operand<'v>], applies: impl Fn(&Operand<'v>) -> bool) -> Operand<'v> {
    let arm = arms.chunks(2).find(|arm| arm.len() == 1 || applies(&arm[0]));
    arm.and_then(<[_]>::last).cloned().unwrap_or(Operand::Null)
}

/// Integers and decimals are exact while the result fits; otherwise it is a float.
fn arithmetic(operator: Operator, one: &Operand<'_>, other: &Operand<'_>) -> Operand<'static> {
    let wholes = || (one.integer(), other.integer());
    let (one, other) = (one.number(), other.number());
    let Some((left, right)) = one.float().zip(other.float()) else { return Operand::Null };
    let exact = match (&one, &other) {
        (Operand::Int(left), Operand::Int(right)) => match operator {
            Operator::Add => left.checked_add(*right),
            Operator::Subtract => left.checked_sub(*right),
            Operator::Multiply => left.checked_mul(*right),
            Operator::Divide => left.checked_div(*right),
            _ => (*right != 0).then(|| left.wrapping_rem(*right)),
        }
        .map(Operand::Int),
        (Operand::Decimal(_), _) | (_, Operand::Decimal(_)) => {
            let exact = one.decimal().zip(other.decimal()).and_then(|(left, right)| match operator {
                Operator::Add => left.checked_add(right),
                Operator::Subtract => left.checked_add(right.negated()),
                Operator::Multiply => left.checked_mul(right),
                _ => None,
            });
            exact.map(Operand::Decimal)
        }
        _ => None,
    };
    exact.unwrap_or_else(|| match operator {
        Operator::Add => Operand::real(left + right),
        Operator::Subtract => Operand::real(left - right),
        Operator::Multiply => Operand::real(left * right),
        Operator::Divide if right != 0.0 => Operand::real(left / right),
        Operator::Modulo if wholes().1 != 0 => Operand::Real(wholes().0.wrapping_rem(wholes().1) as f64),
        _ => Operand::Null,
    })
}

/// The result of a binary operator on bits. A negative distance shifts the other way.
fn bitwise(operator: Operator, one: i64, other: i64) -> i64 {
    let distance = other.unsigned_abs().min(64) as u32;
    match (operator, other) {
        (Operator::BitAnd, _) => one & other,
        (Operator::BitOr, _) => one | other,
        (Operator::ShiftLeft, 0..) | (Operator::ShiftRight, ..0) => one.unbounded_shl(distance),
        _ => one.unbounded_shr(distance),
    }
}
