//! The formats in which a node's reader writes the dates of a file. The digests of batches cover those dates, so a retry
//! samples the table as it was before the first attempt.

use std::collections::BTreeMap;

use super::import_request::Import;
use crate::bulk::earlier_attempt::first_batch_key;
use crate::history::Scope;
use crate::request::{RequestOptions, blocking, store_failure};
use crate::session::Session;
use ddb_model::{Failure, StoredFormat, Table};
use ddb_store::{SampleDepth, View};

/// The formats that an import needs before its first batch, by column: the client's, or else those of dates and those
/// in other shards.
pub(super) async fn initial_formats(
    session: &Session,
    import: &Import<'_>,
    view: &View,
    table: &Table,
    options: &RequestOptions<'_>,
) -> Result<Vec<(String, StoredFormat)>, Failure> {
    if let Some(formats) = &import.formats {
        return Ok(formats.clone());
    }
    let has_dates = import.has_date_format();
    let mut formats = BTreeMap::new();
    if view.shares_formats(table) {
        formats = session.remote_formats(view, import.table, has_dates, options.deadline).await?;
    }
    if has_dates {
        let dates = date_formats(session, view, table, options).await?;
        formats.extend(dates);
    }
    Ok(formats.into_iter().collect())
}

/// The format of each column that is declared as a time and has one, by name.
async fn date_formats(
    session: &Session,
    view: &View,
    table: &Table,
    options: &RequestOptions<'_>,
) -> Result<Vec<(String, StoredFormat)>, Failure> {
    if !(0..table.columns.len()).any(|place| table.meaning(place).is_time()) {
        return Ok(Vec::new());
    }
    let name = table.name.clone();
    let view = before_first_attempt(session, view, &name, options).await.unwrap_or_else(|| view.clone());
    blocking(move || {
        let mut formats = Vec::new();
        let Some(table) = view.schema_for_write(&name) else { return Ok(formats) };
        for place in (0..table.columns.len()).filter(|place| table.meaning(*place).is_time()) {
            let format = view.stored_format(table, place, SampleDepth::Whole).map_err(store_failure)?;
            formats.extend(format.map(|format| (table.columns[place].name.clone(), format)));
        }
        Ok(formats)
    })
    .await
}

/// `None` if this is the first attempt, or the past cannot be read.
async fn before_first_attempt(
    session: &Session,
    view: &View,
    table: &str,
    options: &RequestOptions<'_>,
) -> Option<View> {
    let shard = view.distribution(table).is_hashed().then(|| view.shard_id());
    let first = view.revision_under(&first_batch_key(options.key?, shard)).ok()??;
    let moment = first.checked_sub(1)?.to_string();
    let options = RequestOptions { as_of: Some(&moment), ..RequestOptions::new(options.timeout) };
    session.snapshot(Scope::Table(table), &options).await.ok()
}
