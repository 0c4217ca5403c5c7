//! SQLite's rules for the affinity and the collation of a comparison, which a stored expression has to spell out.
//!
//! An affinity comes from a column or a cast. A collation comes from a `COLLATE` anywhere within an operand, or else from an
//! operand that is a column. Among equals, the left one decides.

use crate::errors::refused;
use ddb_model::{Affinity, Collation, ColumnType, Failure, Function, Operator, Rule, Table};

/// What an operand contributes to a comparison. The default is that of a constant.
#[derive(Clone, Copy, Default)]
pub(super) struct OperandRule {
    affinity: Option<Affinity>,
    collation: Option<Collation>,
    /// Whether the collation comes from a `COLLATE`.
    is_explicit: bool,
}

impl OperandRule {
    /// The affinity and the collation of a column, as its virtual table has them.
    pub(super) fn of_column(table: &Table, place: usize) -> OperandRule {
        let column = &table.columns[place];
        let affinity = match column.kind.for_commands() {
            ColumnType::Int | ColumnType::Float | ColumnType::Bool | ColumnType::Variant | ColumnType::Decimal(_) => {
                Affinity::Numeric
            }
            ColumnType::Text | ColumnType::Timestamp | ColumnType::Date => Affinity::Text,
            ColumnType::Any if table.is_id_column(&column.name) => Affinity::Text,
            ColumnType::Any | ColumnType::Json | ColumnType::Bytes | ColumnType::Exact(_) => Affinity::None,
        };
        let collation = match column.kind {
            ColumnType::Timestamp => Collation::Instant,
            _ if table.is_nocase(place) => Collation::NoCase,
            _ => Collation::Binary,
        };
        OperandRule { affinity: Some(affinity), collation: Some(collation), is_explicit: false }
    }

    /// The rule of an operator's result.
    pub(super) fn of_result(operator: Operator, operands: &[OperandRule]) -> OperandRule {
        let first = operands.first().copied().unwrap_or_default();
        let cast = |affinity| OperandRule { affinity: Some(affinity), ..first };
        match operator {
            Operator::Collate(collation) => OperandRule { collation: Some(collation), is_explicit: true, ..first },
            Operator::CastToInteger | Operator::CastToReal | Operator::CastToNumeric => cast(Affinity::Numeric),
            Operator::CastToText => cast(Affinity::Text),
            Operator::CastToBlob => cast(Affinity::None),
            _ if let Some(collation) = explicit_collation(operands) => {
                OperandRule { affinity: None, collation: Some(collation), is_explicit: true }
            }
            // As in queries, it compares as an instant.
            _ if may_choose_timestamp(operator, operands) => {
                OperandRule { collation: Some(Collation::Instant), ..cast(Affinity::None) }
            }
            _ => OperandRule::default(),
        }
    }
}

fn may_choose_timestamp(operator: Operator, operands: &[OperandRule]) -> bool {
    let (arms, arm_length) = match operator {
        Operator::Call(Function::Coalesce | Function::Min(_) | Function::Max(_)) => (operands, 1),
        Operator::Call(Function::NullIf(_)) => (operands.get(..1).unwrap_or_default(), 1),
        Operator::Case => (operands, 2),
        Operator::CaseOf(_) => (operands.get(1..).unwrap_or_default(), 2),
        _ => return false,
    };
    arms.chunks(arm_length).filter_map(<[_]>::last).any(|result| result.collation == Some(Collation::Instant))
}

fn explicit_collation(operands: &[OperandRule]) -> Option<Collation> {
    operands.iter().find(|operand| operand.is_explicit)?.collation
}

/// The collation of a timestamp among the operands, or else the first one.
fn first_collation(operands: &[OperandRule]) -> Collation {
    let collations = operands.iter().filter_map(|operand| operand.collation);
    collations.reduce(|first, next| if next == Collation::Instant { next } else { first }).unwrap_or_default()
}

fn rule_between(pair: [OperandRule; 2]) -> Rule {
    let affinity = match pair.map(|operand| operand.affinity) {
        [Some(Affinity::Numeric), _] | [_, Some(Affinity::Numeric)] => Affinity::Numeric,
        [left, right] => left.xor(right).unwrap_or_default(),
    };
    Rule { affinity, collation: explicit_collation(&pair).unwrap_or_else(|| first_collation(&pair)) }
}

/// The operator with the rules for these operands.
pub(super) fn with_rules(operator: Operator, operands: &[OperandRule]) -> Result<Operator, Failure> {
    let first = operands.first().copied().unwrap_or_default();
    let with = |at: usize| rule_between([first, operands.get(at).copied().unwrap_or_default()]);
    let alone = rule_between([first, OperandRule::default()]);
    Ok(match operator {
        Operator::CaseOf(_) if (1..operands.len() - 1).step_by(2).any(|at| with(at) != alone) => {
            return Err(refused(
                "ddb has no CASE x WHEN column in checks, indexes and generated columns",
                "write CASE WHEN x = column",
            ));
        }
        Operator::Compare(comparison, _) => Operator::Compare(comparison, with(1)),
        Operator::Between(..) => Operator::Between(with(1), with(2)),
        Operator::In(_) => Operator::In(alone),
        Operator::CaseOf(_) => Operator::CaseOf(alone),
        Operator::Call(Function::NullIf(_)) => Operator::Call(Function::NullIf(first_collation(operands))),
        Operator::Call(Function::Min(_)) => Operator::Call(Function::Min(first_collation(operands))),
        Operator::Call(Function::Max(_)) => Operator::Call(Function::Max(first_collation(operands))),
        other => other,
    })
}
