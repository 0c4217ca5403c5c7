//! Takes the next rows of a queue: changes the first matching rows and returns them, in one step.
//!
//! The write names more rows than it takes, and takes the first of them that still match when it is applied. So
//! concurrent workers get different rows, and few of them have to try again.

use tokio::time::Instant;

use super::access_path::bind_filters;
use super::first_rows::first_rows;
use super::numeric_ids::IdBounds;
use super::text_dates::text_date_refusal;
use crate::request::{RequestOptions, Revisioned, history_lost};
use crate::session::Session;
use ddb_model::spelling::normalize_filters;
use ddb_model::{Applied, Change, Code, Effect, Failure, Filter, Order, ReadRow, Write};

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
    /// Returns the rows that were taken, and a warning.
    #[doc(hidden)]
    pub async fn take_rows(
        &self,
        Take { table: name, filters, order, limit, change }: Take<'_>,
        options: &RequestOptions<'_>,
    ) -> Result<(Revisioned<Vec<ReadRow>>, Option<String>), Failure> {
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
            let (mut found, mut filters, mut warning) = (Vec::new(), filters.clone(), None);
            if !options.is_retry(&view)? {
                let table = view.table(name)?;
                let order = order.map(|order| Order::parse(&table, order)).transpose()?.flatten();
                let conditions = bind_filters(&filters, &table, self.group().leaders_time_ms())?;
                text_date_refusal(&self.service, &view, &table, &filters, deadline).await?.map_or(Ok(()), Err)?;
                let candidates = limit as usize + SPARE_ROWS;
                found = first_rows(&self.service, &view, &table, &conditions, order, candidates, deadline).await?;
                filters = normalize_filters(&filters, &table);
                if let Some(bounds) = IdBounds::new(&filters, &table) {
                    if let Some(position) = found.iter().position(|id| bounds.misjudge(id)).filter(|_| !dry_run) {
                        if position >= limit as usize {
                            found.truncate(position);
                        } else if let Some(refusal) =
                            bounds.refusal(&self.service, &view, &found[position], deadline).await?
                        {
                            return Err(refusal);
                        }
                    }
                    warning = bounds.sampled_warning(&self.service, &view).await?;
                }
            }
            if found.is_empty() && (dry_run || key.is_none()) {
                return Ok((Revisioned { value: Vec::new(), revision }, warning));
            }
            let answer = if dry_run {
                self.service.dry_run(view, write(found, filters)).await.map(|applied| Applied { revision, ..applied })
            } else {
                self.propose(write(found, filters), key.clone(), deadline).await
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
