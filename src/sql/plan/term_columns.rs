//! Shows the terms of indexes that are no plain columns, such as `lower(mail)` and `name COLLATE NOCASE`, as hidden columns.
//! SQLite only offers a virtual table the conditions on its columns.

use std::sync::Arc;

use ddb_model::{
    Column, ColumnType, ExactType, Function, IndexState, IndexTerm, Node, Operator, Table, TableOption, Value,
};

/// The id of the first hidden column, which no table reaches.
const FIRST_ID: u32 = 1 << 30;

/// A plan that uses one of them computes all.
const MAX_TERMS: usize = 32;

/// The position of the column that a term consists of, whatever its collation.
fn column_of(table: &Table, term: &IndexTerm) -> Option<usize> {
    table.place_of(term.expression.as_column()?)
}

/// Whether ddb computes a term as SQLite does. Their texts of a float can differ, a cast has an affinity, and a `COLLATE`
/// reaches beyond the term. Only the rows of a partial index are known to have a value.
fn equals_sqlite(table: &Table, term: &IndexTerm, is_partial: bool) -> bool {
    use Function::{
        Abs, Coalesce, Date, DateTime, JsonArrayLength, JsonExtract, JsonType, Max, Min, NullIf, Round, UnixEpoch,
    };
    use Operator::{
        Add, Call, Case, CaseOf, CastToBlob, CastToInteger, CastToNumeric, CastToReal, CastToText, Divide, ExtractJson,
        ExtractValue, Modulo, Multiply, Negate, Subtract,
    };
    let mut may_be_float = Vec::new();
    for node in &term.expression.0 {
        let result = match node {
            Node::Constant(value) => matches!(value, Value::Float(_) | Value::Decimal(_)),
            Node::Column(id) => table.place_of(*id).is_none_or(|place| {
                !matches!(
                    table.columns[place].kind,
                    ColumnType::Int
                        | ColumnType::Bool
                        | ColumnType::Text
                        | ColumnType::Date
                        | ColumnType::Timestamp
                        | ColumnType::Exact(ExactType::Text)
                )
            }),
            Node::Apply(operator, count) => {
                let has_float =
                    may_be_float.split_off(may_be_float.len().saturating_sub(usize::from(*count))).contains(&true);
                match operator {
                    ExtractJson
                    | ExtractValue
                    | Call(Abs | JsonExtract | JsonType | JsonArrayLength | Date | DateTime | UnixEpoch) => {
                        match is_partial {
                            true => return false,
                            false => true,
                        }
                    }
                    Add | Subtract | Multiply | Divide | Modulo | Negate | CastToReal | CastToNumeric | Call(Round) => {
                        true
                    }
                    Case | CaseOf(_) | Call(Coalesce | NullIf(_) | Min(_) | Max(_)) => has_float,
                    Operator::Collate(_) => return false,
                    _ if has_float => return false,
                    _ => false,
                }
            }
        };
        may_be_float.push(result);
    }
    !matches!(
        term.expression.0.last(),
        Some(Node::Apply(CastToInteger | CastToReal | CastToNumeric | CastToText | CastToBlob, _))
    )
}

/// The terms that get a hidden column, in their order.
pub(crate) fn hidden_terms(table: &Table) -> Vec<IndexTerm> {
    let (mut terms, ready) = (Vec::new(), table.indexes.iter().filter(|index| index.state == IndexState::Ready));
    let definitions = ready.filter_map(|index| table.index_expression(index));
    for term in definitions
        .flat_map(|index| index.terms.iter().filter(|term| equals_sqlite(table, term, index.filter.is_some())))
    {
        let is_hidden = column_of(table, term).is_none_or(|place| {
            table.is_nocase(place) != term.nocase
                && Some(place) != table.id_column()
                && matches!(table.columns[place].kind, ColumnType::Text | ColumnType::Variant | ColumnType::Exact(_))
        });
        if is_hidden && terms.len() < MAX_TERMS && !terms.contains(term) {
            terms.push(term.clone());
        }
    }
    terms
}

pub(crate) fn term_column_name(number: usize) -> String {
    format!("_ddb_term_{number}")
}

pub(crate) fn is_term_column(column: &Column) -> bool {
    column.id >= FIRST_ID
}

/// The table with its hidden columns after the others.
pub(crate) fn with_term_columns(table: &Arc<Table>) -> Arc<Table> {
    let terms = hidden_terms(table);
    if terms.is_empty() {
        return table.clone();
    }
    let (mut extended, mut options) = (Table::clone(table), table.options().to_vec());
    for (number, term) in terms.iter().enumerate() {
        let (id, column) = (FIRST_ID + number as u32, column_of(table, term).map(|place| &table.columns[place]));
        let kind = column.map_or(ColumnType::Exact(ExactType::Untyped), |column| column.kind);
        extended.columns.push(Column {
            id,
            name: term_column_name(number),
            kind,
            not_null: false,
            default: None,
            since: 0,
        });
        options.extend(term.nocase.then_some(TableOption::NoCase(id)));
    }
    Arc::new(extended.with_options(options))
}

/// The position of the plain or hidden column with the values and the collation of a term.
pub(crate) fn term_position(table: &Table, term: &IndexTerm) -> Option<usize> {
    let hidden = || table.place_of(FIRST_ID + hidden_terms(table).iter().position(|known| known == term)? as u32);
    column_of(table, term).filter(|place| table.is_nocase(*place) == term.nocase).or_else(hidden)
}
