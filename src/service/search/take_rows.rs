//! Takes the next rows of a queue: changes the first matching rows and returns them, in one step.
//!
//! The write names more rows than it takes, and takes the first of them that still match when it is applied. So
//! concurrent workers get different rows, and few of them have to try again.

use tokio::time::Instant;

use super::access_path::rows_by_key;
use super::filter_guard::FilterGuard;
use super::first_rows::first_rows;
use super::time_order::search_order;
use crate::request::{RequestOptions, Revisioned, history_lost};
use crate::session::Session;
use ddb_model::{Applied, Change, Code, Effect, Failure, Filter, ReadRow, RowKey, Write};
use ddb_store::View;

/// How many more rows are named than are taken.
const SPARE_ROWS: usize = 63;

/// Which rows to take, and what to do with them.
pub struct Take<'a> {
    /// The table to take rows from.
    pub table: &'a str,
    /// A row must pass all filters.
    pub filters: Vec<Filter>,
    /// The order of the queue: `a,-b`.
    pub order: Option<&'a str>,
    /// The most rows to take.
    pub limit: u32,
    /// What happens to each row.
    pub change: Change,
}

impl Session {
    /// The ids of the first rows and some spare ones, the normalized filters, and a warning.
    async fn find_candidates(
        &self,
        view: &View,
        take: &Take<'_>,
        options: &RequestOptions<'_>,
    ) -> Result<(Vec<String>, Vec<Filter>, Option<String>), Failure> {
        let (service, table, limit, deadline) =
            (&self.service, view.table(take.table)?, take.limit as usize, options.deadline);
        let order = search_order(service, view, &table, take.order, None, None).await?;
        let guard = FilterGuard::new(service, view, &table, &take.filters).await?;
        let mut warning = guard.id_warning(service, deadline).await?;
        let mut found = first_rows(service, view, &table, &guard, order, limit + SPARE_ROWS, deadline).await?;
        let refusal = |ids: &[String]| {
            let keys: Vec<RowKey> = ids.iter().filter_map(|id| RowKey::new(&table, id).ok()).collect();
            let rows = || rows_by_key(self.group(), view, &table, keys.into_iter().map(Ok));
            guard.refusal(service, rows, deadline)
        };
        if guard.checked.may_refuse() && refusal(&found).await?.is_some() {
            // It may be only a spare one.
            found.truncate(limit);
            refusal(&found).await?.map_or(Ok(()), Err)?;
        }
        if let Some(bounds) = &guard.id_bounds
            && let Some(position) = found.iter().position(|id| bounds.misjudge(id))
        {
            if position >= limit {
                found.truncate(position);
            } else if options.dry_run {
                warning = Some(bounds.dry_run_warning(&found[position]));
            } else {
                return Err(bounds.refusal(&found[position]));
            }
        }
        self.trace.warnings().extend(guard.checked.warning());
        Ok((found, guard.checked.filters.clone(), warning))
    }

    /// Returns the rows that were taken, and a warning.
    #[crate::boxed]
    pub async fn take_rows(
        &self,
        take: Take<'_>,
        options: &RequestOptions<'_>,
    ) -> Result<(Revisioned<Vec<ReadRow>>, Option<String>), Failure> {
        let Take { table: name, ref filters, limit, ref change, .. } = take;
        let RequestOptions { deadline, dry_run, .. } = *options;
        let write = |row_ids, filters| Write::TakeRows {
            table: name.into(),
            row_ids,
            filters,
            change: change.clone(),
            most: limit,
        };
        // The digest of the key covers the request without its rows, which may differ from one attempt to the next.
        let key = options.key_for(&write(Vec::new(), filters.clone()))?;
        loop {
            let view = self.read_latest(deadline).await?;
            let revision = view.revision();
            let (found, filters, warning) = match options.is_retry(&view)? {
                true => (Vec::new(), filters.clone(), None),
                false => self.find_candidates(&view, &take, options).await?,
            };
            if found.is_empty() && (dry_run || key.is_none()) {
                return Ok((Revisioned { value: Vec::new(), revision }, warning));
            }
            let answer = if dry_run {
                let write = self.prepare_input(write(found, filters), deadline).await?;
                self.service.dry_run(view, write, deadline).await.map(|applied| Applied { revision, ..applied })
            } else {
                self.propose_input(write(found, filters), key.clone(), None, deadline).await
            };
            match answer {
                Ok(Applied { revision, effect: Effect::Taken(rows) }) => {
                    let changed = if dry_run { 0 } else { rows.len() as u64 };
                    return Ok((
                        Revisioned { value: rows, revision },
                        history_lost(self, revision, changed, deadline).await.or(warning),
                    ));
                }
                Ok(other) => return Err(Failure::internal(format!("the taking of rows was answered with {other:?}"))),
                // Other writes took all of them, but there may be more.
                Err(failure) if failure.code == Code::Conflict && Instant::now() < deadline => {}
                Err(failure) => return Err(failure),
            }
        }
    }
}
