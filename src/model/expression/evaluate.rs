//! Computes an expression for a row. Replicas apply these rules, so they never change.

use std::cmp::Ordering;

use super::operand::Operand;
use super::tree::{Comparison, Expression, Function, Node, Operator, Rule};
use crate::{ColumnType, RowKey, Table, Value};

/// The most bytes that the operators of an expression may read, and the most steps of its patterns.
const MAX_WORK: usize = 32 << 20;

/// An expression takes too much work for a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TooMuchWork;

/// The work that is left.
struct Budget(usize);

impl Budget {
    fn spend(&mut self, work: usize) -> Result<(), TooMuchWork> {
        self.0 = self.0.checked_sub(work).ok_or(TooMuchWork)?;
        Ok(())
    }
}

impl Expression {
    /// Whether it is true for a row with these values, in column order; `None` if it is null.
    pub(crate) fn truth(&self, table: &Table, key: &RowKey, values: &[Value]) -> Result<Option<bool>, TooMuchWork> {
        self.evaluate(table, key, values, |result| result.truth())
    }

    /// Its value for such a row.
    pub(crate) fn value(&self, table: &Table, key: &RowKey, values: &[Value]) -> Result<Value, TooMuchWork> {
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
    ) -> Result<T, TooMuchWork> {
        let (id, mut budget) = (std::cell::LazyCell::new(|| key.id(table)), Budget(MAX_WORK));
        let mut stack: Vec<Operand<'_>> = Vec::with_capacity(4);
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
                    let result = apply(*operator, &stack[first..], &mut budget)?;
                    stack.truncate(first);
                    result
                }
            };
            match &operand {
                Operand::Text(text) => budget.spend(text.len())?,
                Operand::Blob(bytes) => budget.spend(bytes.len())?,
                _ => {}
            }
            stack.push(operand);
        }
        Ok(convert(stack.pop().unwrap_or(Operand::Null)))
    }
}

fn apply<'v>(operator: Operator, operands: &[Operand<'v>], budget: &mut Budget) -> Result<Operand<'v>, TooMuchWork> {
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
            .text()
            .zip(other.text())
            .map_or(Operand::Null, |(one, other)| Operand::Text([one, other].concat().into())),
        (
            Operator::Add | Operator::Subtract | Operator::Multiply | Operator::Divide | Operator::Modulo,
            [one, other],
        ) => arithmetic(operator, one, other),
        (Operator::Compare(comparison, rule), [one, other]) => {
            Operand::from_truth(compare(comparison, one, other, rule))
        }
        (Operator::Between(lower, upper), [value, low, high]) => Operand::from_truth(both(
            value.compare(low, lower).map(Ordering::is_ge),
            value.compare(high, upper).map(Ordering::is_le),
        )),
        (Operator::In(rule), [value, list @ ..]) => {
            let differs = list.iter().map(|item| value.compare(item, rule).map(Ordering::is_ne));
            Operand::from_truth(not(differs.fold(Some(true), both)))
        }
        (Operator::Like, [text, pattern, escape @ ..]) => {
            let escape = escape.first().and_then(|escape| escape.text()?.chars().next());
            let texts = text.text().zip(pattern.text());
            Operand::from_truth(texts.map(|(text, pattern)| like(&text, &pattern, escape, budget)).transpose()?)
        }
        (Operator::Case, arms) => choose(arms, |condition| condition.truth() == Some(true)),
        (Operator::CaseOf(rule), [value, arms @ ..]) => {
            choose(arms, |own| value.compare(own, rule) == Some(Ordering::Equal))
        }
        (Operator::Call(function), arguments) => call(function, arguments).unwrap_or(Operand::Null),
        _ => Operand::Null,
    })
}

fn compare<'v>(comparison: Comparison, one: &Operand<'v>, other: &Operand<'v>, rule: Rule) -> Option<bool> {
    let order = one.compare(other, rule);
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

/// The result of a function; `None` for null.
fn call<'v>(function: Function, arguments: &[Operand<'v>]) -> Option<Operand<'v>> {
    let first = arguments.first()?;
    Some(match (function, first) {
        (Function::Coalesce, _) => arguments.iter().find(|argument| **argument != Operand::Null)?.clone(),
        (Function::Length, Operand::Blob(bytes)) => Operand::Int(bytes.len() as i64),
        (Function::Length, _) => Operand::Int(first.text()?.chars().take_while(|c| *c != '\0').count() as i64),
        (Function::Lower, _) => Operand::Text(first.text()?.to_ascii_lowercase().into()),
        (Function::Upper, _) => Operand::Text(first.text()?.to_ascii_uppercase().into()),
        (Function::Trim, _) => {
            let trimmed: std::collections::BTreeSet<char> =
                arguments.get(1).map_or(Some(" ".into()), Operand::text)?.chars().collect();
            Operand::Text(first.text()?.trim_matches(|c| trimmed.contains(&c)).to_string().into())
        }
        (Function::Abs, Operand::Int(number)) if *number > i64::MIN => Operand::Int(number.abs()),
        (Function::Abs, Operand::Decimal(number)) => {
            Operand::Decimal(if number.to_float() < 0.0 { number.negated() } else { *number })
        }
        (Function::Abs, _) => Operand::Real(first.float()?.abs()),
        (Function::JsonValid, _) => {
            Operand::Int(serde_json::from_str::<serde::de::IgnoredAny>(&first.text()?).is_ok().into())
        }
    })
}

/// Whether a text matches a pattern of `LIKE`, which ignores the case of ASCII letters.
fn like(text: &str, pattern: &str, escape: Option<char>, budget: &mut Budget) -> Result<bool, TooMuchWork> {
    let (mut text, mut pattern) = (text.chars(), pattern.chars());
    // Where to try again, if what follows the last `%` does not match here.
    let mut retry = None;
    loop {
        budget.spend(1)?;
        let is_same = |wanted: Option<char>, own: Option<char>| {
            wanted.zip(own).is_some_and(|(wanted, own)| wanted.eq_ignore_ascii_case(&own))
        };
        let matches = match pattern.next() {
            None if text.as_str().is_empty() => return Ok(true),
            None => false,
            wanted if wanted == escape => is_same(pattern.next(), text.next()),
            Some('%') => {
                retry = Some((text.clone(), pattern.clone()));
                true
            }
            Some('_') => text.next().is_some(),
            wanted => is_same(wanted, text.next()),
        };
        if !matches {
            let Some((from, rest)) = &mut retry else { return Ok(false) };
            if from.next().is_none() {
                return Ok(false);
            }
            (text, pattern) = (from.clone(), rest.clone());
        }
    }
}
