//! Filters such as `until.lt=now` on a column that keeps its times as text. A write is refused if it would take such a row.
//!
//! Apply must go on comparing the column with the word, since such filters are in the logs of earlier releases.

use std::sync::Arc;

use tokio::time::Instant;

use super::matching_rows::Rows;
use super::numeric_ids::find_first;
use crate::state::Service;
use ddb_model::{ColumnType, Condition, Failure, Filter, Row, Table};

/// The relative bounds of a request on text columns, each with the position and the type of its column.
pub(crate) struct TimeBounds(Vec<(Filter, usize, ColumnType)>);

impl TimeBounds {
    /// `None` if there are none.
    pub(crate) fn new(filters: &[Filter], table: &Arc<Table>) -> Option<TimeBounds> {
        let bind = |filter: &Filter| {
            let place = table.column(&filter.column).ok()?;
            let kind = table.columns[place].kind;
            matches!(kind, ColumnType::Text | ColumnType::Any).then(|| (filter.clone(), place, kind))
        };
        let bounds: Vec<_> = filters.iter().filter(|filter| filter.has_relative_bound()).filter_map(bind).collect();
        (!bounds.is_empty()).then_some(TimeBounds(bounds))
    }

    pub(crate) fn check(&self, row: &Row) -> Result<(), Failure> {
        for (filter, place, kind) in &self.0 {
            row.values.get(*place).map_or(Ok(()), |value| filter.check_text_date(*kind, value))?;
        }
        Ok(())
    }

    /// The refusal for the first of these rows that passes the conditions, and has a date as text.
    pub(crate) async fn first_refusal(
        self,
        service: &Service,
        (rows, conditions): (Rows, Vec<Condition>),
        deadline: Instant,
    ) -> Result<Option<Failure>, Failure> {
        let refusals = rows.map(move |examined| {
            let passed = examined?.found.filter(|(_, row)| Condition::all_pass(&conditions, row));
            Ok(passed.and_then(|(_, row)| self.check(&row).err()))
        });
        find_first(service, refusals, deadline).await
    }
}
