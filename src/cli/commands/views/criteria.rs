//! The filters and the order of a search, for the rows of a view.

use super::sql_view::{SqlView, quoted};
use crate::error::CliError;
use ddb_client::Search;
use ddb_model::{
    ColumnSpec, ColumnType, Condition, Failure, Filter, Op, Order, Row, RowKey, SortPosition, Table, TableFlags,
    TableOption, TableSource, TimeBounds, Value, column_name, decode_base64,
};

/// Conditions and an order, bound to a table that has the columns which they name.
#[derive(Default)]
pub(super) struct Criteria {
    operands: Vec<Operand>,
    conditions: Vec<Condition>,
    time_bounds: TimeBounds,
    order: Option<Order>,
    /// Conditions in SQL that every passing row meets, so that the node can use indexes.
    pub(super) clauses: Vec<String>,
    pub(super) params: Vec<Value>,
}

/// A column that is compared.
struct Operand {
    position: usize,
    kind: ColumnType,
    nocase: bool,
    declared: Option<String>,
}

/// The name of a column in the bound table. In a view, `id` and `row_id` are ordinary columns.
fn operand_name(view: &SqlView, position: usize) -> String {
    match view.columns[position].0.as_str() {
        name @ ("id" | "row_id") => format!("{}.{name}", view.name),
        name => name.into(),
    }
}

impl Criteria {
    pub(super) async fn new(view: &SqlView, search: &Search) -> Result<Criteria, CliError> {
        let (mut criteria, mut filters, mut terms) = (Criteria::default(), Vec::new(), Vec::new());
        for filter in &search.filters {
            let &Operand { position, kind, nocase, .. } = criteria.add_operand(view, &filter.column).await?;
            criteria.push_down(filter, kind);
            let text =
                if nocase && filter.op != Op::Null { filter.text.to_ascii_lowercase() } else { filter.text.clone() };
            filters.push(Filter { column: operand_name(view, position), op: filter.op, text });
        }
        for term in search.order.iter().flat_map(|order| column_name::split_list(order)) {
            let (sign, name) = term.split_at(usize::from(term.starts_with('-')));
            terms.push(format!("{sign}{}", operand_name(view, criteria.add_operand(view, name).await?.position)));
        }
        if criteria.operands.is_empty() {
            return Ok(criteria);
        }
        let table = criteria.table(view)?;
        let has_times =
            criteria.operands.iter().any(|operand| operand.kind == ColumnType::Timestamp || operand.declared.is_some());
        let now_ms = if has_times { view.client.version().await?.time_ms.unwrap_or(0) } else { 0 };
        let filters = ddb_model::spelling::normalize_filters(&filters, &table);
        criteria.conditions = Condition::bind_all_at(&filters, &table, now_ms).map_err(Failure::from)?;
        criteria.time_bounds = TimeBounds::new(&filters, &table);
        if !terms.is_empty() {
            criteria.order = Order::parse(&table, &terms.join(","))?;
        }
        Ok(criteria)
    }

    async fn add_operand(&mut self, view: &SqlView, column: &str) -> Result<&Operand, CliError> {
        let position = view.position(&column_name::resolve(column, |name| view.position(name).is_ok()))?;
        let index = self.operands.iter().take_while(|operand| operand.position != position).count();
        if index == self.operands.len() {
            self.operands.push(Operand {
                position,
                kind: view.columns[position].1,
                nocase: view.is_nocase(position).await?,
                declared: view.declared_type(position).await,
            });
        }
        Ok(&self.operands[index])
    }

    /// A table of the operands. Their names are set afterwards, as a view may have some that no table can declare.
    fn table(&self, view: &SqlView) -> Result<Table, Failure> {
        let spec = |operand: &Operand| ColumnSpec::plain(&format!("c{}", operand.position), operand.kind);
        let mut table = Table::declare(0, "view", &self.operands.iter().map(spec).collect::<Vec<_>>(), 0)?;
        table.name.clone_from(&view.name);
        for (column, operand) in table.columns.iter_mut().zip(&self.operands) {
            column.name = operand_name(view, operand.position);
        }
        let types = table
            .columns
            .iter()
            .zip(&self.operands)
            .filter_map(|(column, operand)| Some((column.id, operand.declared.clone()?)))
            .collect();
        let flags = TableFlags { sqlite_types: true, ordinary_id: false };
        Ok(table.with_options(vec![
            TableOption::Flags(flags),
            TableOption::Source(TableSource { types, ..TableSource::default() }.into()),
        ]))
    }

    /// Adds a filter to the query if SQL compares as it does.
    fn push_down(&mut self, filter: &Filter, kind: ColumnType) {
        let operator = match filter.op {
            Op::Eq | Op::In => "IN",
            Op::Gt => ">",
            Op::Ge => ">=",
            Op::Lt => "<",
            Op::Le => "<=",
            Op::Ne | Op::Prefix | Op::Contains | Op::Null | Op::Time(_) => return,
        };
        let value = |word: &str| match kind {
            ColumnType::Int => word.parse().ok().map(Value::Int),
            ColumnType::Text if !filter.has_relative_bound() => Some(Value::Text(word.into())),
            ColumnType::Date if ddb_model::is_date(word) => Some(Value::Text(word.into())),
            ColumnType::Timestamp if ddb_model::instant(word).is_some() => Some(Value::Text(word.into())),
            _ => None,
        };
        let words = filter.text.split(|c| c == ',' && filter.op == Op::In);
        if let Some(values) = words.map(value).collect::<Option<Vec<_>>>() {
            self.clauses.push(format!(
                "{} {operator} ({})",
                quoted(&filter.column),
                vec!["?"; values.len()].join(", ")
            ));
            self.params.extend(values);
        }
    }

    /// The positions in the view of the values that `row` takes.
    pub(super) fn positions(&self) -> impl Iterator<Item = usize> {
        self.operands.iter().map(|operand| operand.position)
    }

    /// The row of the bound table with these values.
    pub(super) fn row(&self, mut values: Vec<Value>) -> Row {
        for (value, operand) in values.iter_mut().zip(&self.operands) {
            match value {
                Value::Text(text) | Value::Json(text) if operand.nocase => text.make_ascii_lowercase(),
                Value::Text(text) if operand.kind == ColumnType::Bytes => {
                    *value = decode_base64(text).map_or(Value::Null, Value::Bytes);
                }
                _ => {}
            }
        }
        Row { id: Value::Null, values, revision: 0 }
    }

    pub(super) fn passes(&self, row: &Row) -> Result<bool, Failure> {
        self.time_bounds.check(row)?;
        Ok(Condition::all_pass(&self.conditions, row))
    }

    /// The position of a row, if there is an order.
    pub(super) fn sort_position(&self, row: &Row) -> Option<SortPosition> {
        self.order.as_ref().map(|order| order.standing(&RowKey(Vec::new()), row))
    }
}
