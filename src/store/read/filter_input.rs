//! Reads the filters of a command with what the rows of their table tell about its columns.

use std::sync::Arc;

use super::sample::{SampleDepth, shortened};
use super::view::View;
use crate::StoreError;
use ddb_model::{
    CheckedFilters, Failure, Filter, KeyRange, Meaning, Row, StoredFormat, Table, TimeFormat, Value, ValueRef,
};

/// The most rows and bytes that are searched for a time, so that a search by an index stays cheap.
const FIRST_ROWS: usize = 64;
const FIRST_BYTES: usize = 1 << 20;

impl View {
    /// The format of the column that a filter needs a sample of.
    pub fn filter_format(&self, table: &Arc<Table>, filter: &Filter) -> Result<Option<StoredFormat>, StoreError> {
        let Some(place) = filter.sampled_column(table) else { return Ok(None) };
        let depth = SampleDepth::for_command(table, place);
        let format =
            self.judge_sample(table, place, depth, |meaning, values| filter.format_of_sample(meaning, values))?;
        if format.is_none() && table.meaning(place) == Meaning::Integer && !self.has_values(table, place)? {
            // No row passes in either unit, and a clean-up must not fail once its table is empty.
            return Ok(Some(StoredFormat::Time(TimeFormat::Seconds)));
        }
        Ok(format)
    }

    fn has_values(&self, table: &Arc<Table>, place: usize) -> Result<bool, StoreError> {
        let mut rows = self.cursor(table);
        rows.scan(&KeyRange::default())?;
        while rows.advance()? {
            if rows.value(place)? != ValueRef::Null {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The filters of a command, ready to judge the rows of a table.
    pub fn check_filters(
        &self,
        table: &Arc<Table>,
        filters: &[Filter],
        now_ms: Option<u64>,
    ) -> Result<Result<CheckedFilters, Failure>, StoreError> {
        let formats = filters.iter().map(|filter| self.filter_format(table, filter)).collect::<Result<Vec<_>, _>>()?;
        Ok(CheckedFilters::new(filters, table, &formats, now_ms))
    }

    /// Refuses a filter with a time, if the first rows show that its column has other numbers.
    pub fn check_has_times(
        &self,
        table: &Arc<Table>,
        filters: &CheckedFilters,
    ) -> Result<Result<(), Failure>, StoreError> {
        let Some(last_column) = filters.unconfirmed_columns().max() else { return Ok(Ok(())) };
        let mut cursor = self.cursor(table);
        cursor.scan(&KeyRange::default())?;
        let mut rows = Vec::new();
        let mut bytes = 0;
        while rows.len() < FIRST_ROWS && bytes < FIRST_BYTES && cursor.advance()? {
            bytes += cursor.record()?.len();
            let mut values = vec![Value::Null; last_column + 1];
            for place in filters.unconfirmed_columns() {
                values[place] = shortened(cursor.value(place)?);
            }
            rows.push(Row { id: Value::Null, values, revision: 0 });
        }
        Ok(filters.check_has_times(&rows))
    }
}
