//! Filters, sorts and counts the rows of a view, on their way from its query to the answer.

use std::sync::Arc;

use super::criteria::Criteria;
use crate::request::AnswerLimits;
use crate::sql::RowEncoder;
use ddb_model::{Code, ColumnType, Failure, SortPosition, SqlColumn, Value, encode_base64};
use ddb_protocol::SqlShape;
use ddb_sql::{Answered, ClusterCatalog, Sink, SqlError};

/// The criteria learn the formats of columns from a batch of rows, which ends at one of these sizes.
const BATCH_ROWS: usize = 1_000;
const BATCH_BYTES: usize = 1 << 20;

/// The most memory for rows that wait to be sorted.
const MAX_SORTED_BYTES: usize = 256 << 20;

/// What an answer has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Output {
    Rows,
    /// The number of rows that pass.
    Count,
    /// The result of the query, which is that number.
    CountedBySql,
}

/// Encodes the answer to the search of a view.
#[derive(Clone)]
pub(super) struct ViewRows {
    /// The columns of the query: those of the answer, and then the operands of the criteria.
    pub(super) selected: Vec<SqlColumn>,
    /// How many of them are in the answer.
    pub(super) shown: usize,
    pub(super) criteria: Criteria,
    pub(super) limit: usize,
    pub(super) output: Output,
    pub(super) answers: Arc<AnswerLimits>,
}

impl RowEncoder for ViewRows {
    fn begin(&self, out: &mut Vec<u8>, _: &[SqlColumn], revision: u64) {
        let count = [SqlColumn::new("count", ColumnType::Int)];
        let columns = if self.output == Output::Rows { &self.selected[..self.shown] } else { &count };
        SqlShape::Lines.open(out, columns, revision);
    }

    fn row(&self, out: &mut Vec<u8>, row: &[Value], is_first: bool) {
        SqlShape::Lines.row(out, row, is_first);
    }

    fn end(&self, out: &mut Vec<u8>, rows: u64, revision: u64, warnings: &[String]) {
        SqlShape::Lines.close(out, rows, None, revision, warnings);
    }

    fn error(&self, failure: &Failure) -> Option<Vec<u8>> {
        SqlShape::Lines.cut_short(failure)
    }

    fn run(
        &self,
        answer: &mut dyn Sink,
        query: impl FnOnce(&mut dyn Sink) -> Result<Answered, SqlError>,
    ) -> Result<Answered, SqlError> {
        if self.output == Output::CountedBySql {
            return query(answer);
        }
        let mut filter = RowFilter {
            plan: self,
            criteria: self.criteria.clone(),
            answer,
            batch: Vec::new(),
            batch_bytes: 0,
            sorted: Vec::new(),
            sorted_bytes: 0,
            reserve: &self.answers.reserver(),
            found: 0,
            failure: None,
        };
        let ended = query(&mut filter);
        filter.finish(ended)
    }
}

/// One run of the query.
struct RowFilter<'a> {
    plan: &'a ViewRows,
    criteria: Criteria,
    answer: &'a mut dyn Sink,
    /// The rows that are not tested yet.
    batch: Vec<Vec<Value>>,
    batch_bytes: usize,
    /// With an order, the rows that have passed.
    sorted: Vec<(SortPosition, Vec<Value>)>,
    sorted_bytes: usize,
    reserve: &'a dyn Fn(usize) -> Result<(), Failure>,
    /// How many rows were sent or counted.
    found: usize,
    /// Why it has stopped the query, unless the limit is reached.
    failure: Option<Failure>,
}

impl Sink for RowFilter<'_> {
    fn cluster_catalog(&self) -> Option<Arc<ClusterCatalog>> {
        self.answer.cluster_catalog()
    }

    fn columns(&mut self, columns: &[SqlColumn]) -> bool {
        self.answer.columns(columns)
    }

    fn row(&mut self, row: &[Value]) -> bool {
        self.batch_bytes += row_bytes(row);
        self.batch.push(row.iter().zip(&self.plan.selected).map(|(value, column)| typed(value, column.kind)).collect());
        if self.batch.len() >= BATCH_ROWS || self.batch_bytes >= BATCH_BYTES {
            self.failure = self.test_batch().err();
        }
        self.failure.is_none() && !self.is_full()
    }
}

impl RowFilter<'_> {
    fn is_full(&self) -> bool {
        self.found == self.plan.limit
    }

    fn test_batch(&mut self) -> Result<(), Failure> {
        let mut batch = std::mem::take(&mut self.batch);
        self.batch_bytes = 0;
        let operands: Vec<_> = batch.iter_mut().map(|row| self.criteria.row(row.split_off(self.plan.shown))).collect();
        self.criteria.observe(&operands)?;
        let passing: Vec<_> = operands.into_iter().zip(batch).filter(|(row, _)| self.criteria.passes(row)).collect();
        self.criteria.check_misfits()?;
        for (operands, row) in passing {
            match self.criteria.sort_position(operands) {
                Some(position) => {
                    self.sorted_bytes += position.bytes() + row_bytes(&row);
                    self.sorted.push((position, row));
                }
                None if self.is_full() => break,
                None => self.send(row)?,
            }
        }
        if self.sorted.len() / 2 > self.plan.limit {
            self.keep_first();
        }
        if self.sorted_bytes > MAX_SORTED_BYTES {
            let message = format!("cannot sort {} rows of a view: they take too much memory", self.sorted.len());
            return Err(Failure::new(Code::TooLarge, message).hint("add a limit or a filter, or ask for fewer columns"));
        }
        (self.reserve)(self.sorted_bytes)
    }

    /// Sorts the rows, and drops those beyond the limit. Equal ones stay in the order of the view.
    fn keep_first(&mut self) {
        self.sorted.sort_by(|left, right| left.0.cmp(&right.0));
        self.sorted.truncate(self.plan.limit);
        self.sorted_bytes = self.sorted.iter().map(|(position, row)| position.bytes() + row_bytes(row)).sum();
    }

    fn send(&mut self, mut row: Vec<Value>) -> Result<(), Failure> {
        self.found += 1;
        if self.plan.output == Output::Count {
            return Ok(());
        }
        for (value, column) in row.iter_mut().zip(&self.plan.selected) {
            // Its base64 alone could be a text.
            if let (Value::Bytes(bytes), ColumnType::Variant) = (&*value, column.kind) {
                *value = Value::Json(format!("{{\"blob\":\"{}\"}}", encode_base64(bytes)));
            }
        }
        self.send_row(&row)
    }

    fn send_row(&mut self, row: &[Value]) -> Result<(), Failure> {
        if self.answer.row(row) { Ok(()) } else { Err(Failure::new(Code::Timeout, "the answer is no longer read")) }
    }

    /// Sends the rest, after the query has ended.
    fn finish(mut self, ended: Result<Answered, SqlError>) -> Result<Answered, SqlError> {
        if let Some(failure) = self.failure.take() {
            return Err(failure.into());
        }
        let mut warnings = if self.is_full() { Vec::new() } else { ended?.warnings };
        self.test_batch()?;
        self.keep_first();
        for (_, row) in std::mem::take(&mut self.sorted) {
            self.send(row)?;
        }
        warnings.splice(..0, self.criteria.warning.take());
        if self.plan.output == Output::Rows {
            return Ok(Answered { rows: self.found as u64, warnings });
        }
        self.send_row(&[Value::Int(i64::try_from(self.found).unwrap_or(i64::MAX))])?;
        Ok(Answered { rows: 1, warnings })
    }
}

/// A value of SQL as a column of this type has it.
fn typed(value: &Value, kind: ColumnType) -> Value {
    match (value, kind) {
        (Value::Int(bit @ (0 | 1)), ColumnType::Bool) => Value::Bool(*bit == 1),
        (Value::Text(text), ColumnType::Json) if let Ok(json) = Value::parse_json(text) => json,
        _ => value.clone(),
    }
}

fn row_bytes(row: &[Value]) -> usize {
    size_of_val(row) + row.iter().map(Value::size).sum::<usize>()
}
