//! Reads the filters of a command with what the rows of their table tell about its columns.

use std::sync::Arc;

use super::sample::SampleDepth;
use super::view::View;
use crate::StoreError;
use ddb_model::{CheckedFilters, Failure, Filter, StoredFormat, Table};

impl View {
    /// The format of the column that a filter needs a sample of.
    pub fn filter_format(&self, table: &Arc<Table>, filter: &Filter) -> Result<Option<StoredFormat>, StoreError> {
        let Some(place) = filter.sampled_column(table) else { return Ok(None) };
        self.stored_format(table, place, SampleDepth::Ends)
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
}
