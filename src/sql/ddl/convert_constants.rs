//! Converts the constants in a new check or index to the types of the columns that they are compared with, as
//! `coercion` does for queries. The evaluator is frozen, so that happens before the expression is stored.

use crate::query::Environment;
use crate::values::{TIME_AS_NUMBER, comparand, is_converted};
use ddb_model::{ColumnType, Expression, Function, IndexExpression, Node, Operator, Table};

/// What an operand may evaluate to.
#[derive(Clone, Default)]
struct Sources {
    /// The type of a column, if values are converted to it.
    kind: Option<ColumnType>,
    /// The positions of constants.
    constants: Vec<usize>,
}

fn union<'s>(operands: impl IntoIterator<Item = &'s Sources>) -> Sources {
    operands.into_iter().fold(Sources::default(), |mut union, operand| {
        union.constants.extend(&operand.constants);
        Sources { kind: union.kind.or(operand.kind), ..union }
    })
}

pub(super) fn convert_constants(Expression(mut nodes): Expression, table: &Table, env: &Environment) -> Expression {
    let mut stack: Vec<Sources> = Vec::new();
    for position in 0..nodes.len() {
        let (operator, operands) = match nodes[position] {
            Node::Apply(operator, count) => (operator, stack.split_off(stack.len().saturating_sub(count.into()))),
            Node::Column(id) => {
                let kind = table.place_of(id).map(|place| table.columns[place].kind).filter(|kind| is_converted(*kind));
                stack.push(Sources { kind, constants: Vec::new() });
                continue;
            }
            Node::Constant(_) => {
                stack.push(Sources { kind: None, constants: vec![position] });
                continue;
            }
        };
        let results = |arms: &[Sources]| union(arms.chunks(2).filter_map(<[Sources]>::last));
        let (compared, result) = match (operator, &operands[..]) {
            (Operator::Compare(..) | Operator::Between(..) | Operator::In(_), all) => (union(all), Sources::default()),
            (Operator::CaseOf(_), [base, arms @ ..]) => {
                (union(arms.as_chunks().0.iter().map(|[when, _]| when).chain([base])), results(arms))
            }
            (Operator::Collate(_), all) => (Sources::default(), union(all)),
            (Operator::Case, arms) => (Sources::default(), results(arms)),
            (Operator::Call(Function::Coalesce), all) => (Sources::default(), union(all)),
            (Operator::Call(Function::Min(_) | Function::Max(_)), all) => (union(all), union(all)),
            (Operator::Call(Function::NullIf(_)), [value, other]) => {
                (Sources { kind: value.kind, ..other.clone() }, value.clone())
            }
            (Operator::Add | Operator::Subtract | Operator::Multiply | Operator::Divide | Operator::Modulo, all) => {
                if matches!(union(all).kind, Some(ColumnType::Timestamp | ColumnType::Date)) {
                    env.report.warn(TIME_AS_NUMBER.into());
                }
                Default::default()
            }
            _ => Default::default(),
        };
        for constant in compared.constants {
            let (Node::Constant(value), Some(kind)) = (&mut nodes[constant], compared.kind) else { continue };
            match comparand(kind, value) {
                Ok(Some(converted)) => *value = converted,
                Ok(None) => {}
                Err(mismatch) => env.report.warn(format!("{}; write the time as '2024-06-01'", mismatch.message)),
            }
        }
        stack.push(result);
    }
    Expression(nodes)
}

pub(crate) fn convert_index(mut index: IndexExpression, table: &Table, env: &Environment) -> IndexExpression {
    for expression in index.terms.iter_mut().map(|term| &mut term.expression).chain(&mut index.filter) {
        *expression = convert_constants(expression.clone(), table, env);
    }
    index
}
