//! The formats in which a node's reader writes the dates of a file. The digests of batches cover those dates, so a retry
//! samples the table as it was before the first attempt.

use crate::bulk::earlier_attempt::first_batch_key;
use crate::history::Scope;
use crate::request::{RequestOptions, blocking, store_failure};
use crate::session::Session;
use ddb_model::{Failure, StoredFormat, Table};
use ddb_store::{SampleDepth, View};

/// The format of each column that is declared as a time and has one, by name.
pub(super) async fn date_formats(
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
