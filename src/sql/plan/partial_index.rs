//! Decides whether a partial index has all the rows that a query can find.

use super::choose_index::{Asked, Sign, VtabColumn};
use ddb_model::{ColumnType, Comparison, IndexTerm, Node, Operator, Table, Value};

/// The table as plans may see it under these conditions: each index with hidden columns, and each partial one that they
/// imply, has its columns like an ordinary one. `None` if there is no such index.
pub(crate) fn with_implied_indexes(table: &Table, asked: &[Asked]) -> Option<Table> {
    let mut planned = None;
    for (position, index) in table.indexes.iter().enumerate() {
        let Some(definition) = table.index_expression(index) else { continue };
        let column = |term: &IndexTerm| Some(&table.columns[super::term_position(table, term)?]);
        if definition.filter.as_ref().is_none_or(|filter| is_implied(&filter.0, table, asked))
            && let Some(columns) = definition.terms.iter().map(column).collect::<Option<Vec<_>>>()
        {
            planned.get_or_insert_with(|| table.clone()).indexes[position].columns =
                columns.iter().map(|column| column.id).collect();
        }
    }
    planned
}

/// The conditions with the values that their parameters must have for a partial index to apply; `None` if there are none.
pub(crate) fn assumptions(table: &Table, index: usize, asked: &[Asked]) -> Option<Vec<Asked>> {
    let filter = table
        .index_expression(&table.indexes[index])?
        .filter
        .as_ref()
        .filter(|filter| !is_implied(&filter.0, table, asked))?;
    let mut assumed = asked.to_vec();
    for nodes in filter.0.windows(3) {
        if let [Node::Column(id), Node::Constant(constant), Node::Apply(Operator::Compare(Comparison::Equal, _), _)] =
            nodes
        {
            let is_open = |asked: &&mut Asked| {
                asked.place.position() == table.place_of(*id)
                    && asked.sign == Sign::Equal
                    && asked.literal.is_none()
                    && !asked.is_join
            };
            assumed.iter_mut().filter(is_open).take(1).for_each(|asked| asked.literal = Some(constant.clone()));
        }
    }
    is_implied(&filter.0, table, &assumed).then_some(assumed)
}

/// Whether an expression in postfix order joins plain comparisons by AND, and the conditions imply each.
fn is_implied(mut nodes: &[Node], table: &Table, asked: &[Asked]) -> bool {
    loop {
        nodes = match nodes {
            [] => return true,
            [Node::Apply(Operator::And, _), rest @ ..] => rest,
            [
                Node::Column(id),
                Node::Constant(constant),
                Node::Apply(Operator::Compare(comparison, _), _),
                rest @ ..,
            ] => {
                let column = table.place_of(*id).map(VtabColumn::Column);
                let mut on_column = asked.iter().filter(|asked| Some(asked.place) == column);
                if !on_column.any(|asked| implies(asked, *comparison, constant, asked.place.kind(table).for_commands()))
                {
                    return false;
                }
                rest
            }
            _ => return false,
        };
    }
}

fn implies(asked: &Asked, comparison: Comparison, constant: &Value, kind: ColumnType) -> bool {
    match (comparison, constant, kind) {
        (Comparison::Is, Value::Null, _) => asked.sign == Sign::Null,
        (Comparison::IsNot, Value::Null, _) => asked.sign != Sign::Null && !asked.matches_null,
        // Only constants that no affinity changes, and so mean the same in the index and in the query.
        (Comparison::Equal, Value::Int(_), ColumnType::Int | ColumnType::Bool)
        | (Comparison::Equal, Value::Text(_), ColumnType::Text) => {
            asked.sign.is_equal() && asked.literal.as_ref() == Some(constant)
        }
        _ => false,
    }
}
