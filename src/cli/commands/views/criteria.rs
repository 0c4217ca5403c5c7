//! The filters and the order of a search, for the rows of a view.

use super::sql_view::{SqlView, quoted};
use crate::context::warn;
use crate::error::CliError;
use ddb_client::Search;
use ddb_model::{
    CheckedFilters, ColumnSpec, ColumnType, ExactType, Failure, Filter, Op, Order, Row, RowKey, SAMPLE_VALUES,
    SortPosition, StoredFormat, Table, TableFlags, TableOption, TableSource, Value, column_name, decode_base64,
    is_relative_time, uuid_spellings,
};

/// How many rows decide whether times are sorted as instants.
const ORDER_SAMPLE_ROWS: usize = 1_000;

/// Conditions and an order, bound to a table that has the columns which they name.
#[derive(Default)]
pub(super) struct Criteria {
    operands: Vec<Operand>,
    table: Option<Table>,
    filters: Vec<Filter>,
    /// For each filter, the first values of the column whose format it needs.
    samples: Vec<Vec<Value>>,
    now_ms: u64,
    checked: CheckedFilters,
    has_rows: bool,
    has_warned: bool,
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
            let text =
                if nocase && filter.op != Op::Null { filter.text.to_ascii_lowercase() } else { filter.text.clone() };
            filters.push(Filter { column: operand_name(view, position), op: filter.op, text });
            criteria.push_down(filter, kind);
        }
        for term in search.order.iter().flat_map(|order| column_name::split_list(order)) {
            let (sign, name) = term.split_at(usize::from(term.starts_with('-')));
            terms.push(format!("{sign}{}", operand_name(view, criteria.add_operand(view, name).await?.position)));
        }
        if criteria.operands.is_empty() {
            return Ok(criteria);
        }
        let table = criteria.table(view)?;
        if filters.iter().any(|filter| filter.text.split(',').any(is_relative_time)) {
            criteria.now_ms = view.client.version().await?.time_ms.unwrap_or(0);
        }
        if !terms.is_empty() {
            criteria.order = Order::parse(&table, &terms.join(","))?;
        }
        criteria.samples = vec![Vec::new(); filters.len()];
        criteria.filters = filters;
        criteria.table = Some(table);
        criteria.observe(&[])?;
        Ok(criteria)
    }

    /// Binds the filters with what these next rows tell about their columns.
    pub(super) fn observe(&mut self, rows: &[Row]) -> Result<(), Failure> {
        let Some(table) = &self.table else { return Ok(()) };
        let format = |(filter, sample): (&Filter, &mut Vec<Value>)| {
            let place = filter.sampled_column(table)?;
            if sample.is_empty() {
                let values = rows.iter().rev().map(|row| &row.values[place]).filter(|value| **value != Value::Null);
                sample.extend(values.take(SAMPLE_VALUES).cloned());
            }
            StoredFormat::of_sample(table.meaning(place), sample)
        };
        let formats: Vec<_> = self.filters.iter().zip(&mut self.samples).map(format).collect();
        self.checked = CheckedFilters::new(&self.filters, table, &formats, Some(self.now_ms))?;
        if !self.has_rows
            && let Some(order) = &mut self.order
        {
            let is_mixed = |place: usize| {
                let values: Vec<Value> =
                    rows.iter().take(ORDER_SAMPLE_ROWS).map(|row| row.values[place].clone()).collect();
                StoredFormat::are_mixed(&values)
            };
            if order.time_columns(table).into_iter().any(is_mixed) {
                *order = order.by_instants(table);
            }
        }
        self.has_rows |= !rows.is_empty();
        rows.iter().try_for_each(|row| self.checked.check_relative_times(row))?;
        Ok(())
    }

    /// Fails, or else warns once, if the filters could not judge a row that they have tested.
    pub(super) fn report_misfits(&mut self) -> Result<(), Failure> {
        self.checked.failure().map_or(Ok(()), Err)?;
        if !self.has_warned
            && let Some(warning) = self.checked.warning()
        {
            warn(&warning);
            self.has_warned = true;
        }
        Ok(())
    }

    async fn add_operand(&mut self, view: &SqlView, column: &str) -> Result<&Operand, CliError> {
        let position = view.position(&column_name::resolve(column, |name| view.position(name).is_ok()))?;
        let index = self.operands.iter().take_while(|operand| operand.position != position).count();
        if index == self.operands.len() {
            let (nocase, declared) = view.describe_column(position).await?;
            self.operands.push(Operand { position, kind: view.columns[position].1, nocase, declared });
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
            if operand.kind == ColumnType::Bool {
                column.kind = ColumnType::Exact(ExactType::Boolean);
            }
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
            _ if filter.names_uuid() => return,
            Op::Gt => ">",
            Op::Ge => ">=",
            Op::Lt => "<",
            Op::Le => "<=",
            Op::Ne | Op::Prefix | Op::Contains | Op::Null | Op::Time(_) | Op::Typed(..) => return,
        };
        let value = |word: &str| match kind {
            ColumnType::Int => word.parse().ok().map(Value::Int),
            ColumnType::Text if !filter.has_relative_bound() => Some(Value::Text(word.into())),
            ColumnType::Date if ddb_model::is_date(word) => Some(Value::Text(word.into())),
            ColumnType::Timestamp if ddb_model::instant(word).is_some() => Some(Value::Text(word.into())),
            _ => None,
        };
        let words = filter.text.split(|c| c == ',' && filter.op == Op::In);
        let spellings = |word: &str| uuid_spellings(word).unwrap_or(vec![word.into()]);
        if let Some(values) = words.flat_map(spellings).map(|word| value(&word)).collect::<Option<Vec<_>>>() {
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

    pub(super) fn passes(&self, row: &Row) -> bool {
        self.checked.passes(row)
    }

    /// The position of a row, if there is an order.
    pub(super) fn sort_position(&self, row: &Row) -> Option<SortPosition> {
        self.order.as_ref().map(|order| order.standing(&RowKey(Vec::new()), row))
    }
}
