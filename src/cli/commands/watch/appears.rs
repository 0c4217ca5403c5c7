//! Waiting on the change feed: for a row that passes filters, as `ddb wait TABLE FILTER…` does, or for a change.

use std::time::Duration;

use tokio::time::timeout;

use super::follow::Follower;
use crate::arguments::filters;
use crate::context::Context;
use crate::error::{CliError, exit};
use crate::print::View;
use ddb_client::{Client, Watch};
use ddb_model::{Code, Filter};
use ddb_protocol::{ChangeLine, FeedLine, RowObject};

pub(crate) async fn wait_for_row(
    table: &str,
    words: &[String],
    context: &Context,
    time: Duration,
) -> Result<(), CliError> {
    let words: Vec<String> = filters(words, context)?.iter().map(ToString::to_string).collect();
    let watch = Watch { table: Some(table.into()), filters: words.clone(), initial: true, ..Watch::default() };
    let mut follower = Follower::new(context, watch);
    let row = match timeout(time, first(&mut follower)).await {
        Ok(row) => row?,
        Err(_) => {
            let (secs, words) = (time.as_secs_f64(), words.join(" "));
            let message = format!("timed out after {secs} s: no row of table \"{table}\" passes {words}");
            return Err(CliError::Result { exit: exit::UNKNOWN, message });
        }
    };
    let Some(row) = row else {
        let message = format!("table \"{table}\" was dropped");
        return Err(CliError::Result { exit: exit::NOT_FOUND, message });
    };
    let shape =
        crate::commands::rows::show::default_shape(&context.client()?, table, std::slice::from_ref(&row), context)
            .await;
    context.show(&View {
        columns: shape.columns().to_vec(),
        rows: vec![shape.flat(row)],
        single: true,
        ..View::default()
    })
}

/// Returns after the first `wanted` change since `revision` among the rows that pass the filters, or when the table
/// was dropped or replaced.
///
/// # Errors
/// The feed is refused.
pub(crate) async fn wait_for_change(
    client: &Client,
    table: &str,
    filters: &[Filter],
    revision: u64,
    wanted: fn(&ChangeLine) -> bool,
    context: &Context,
) -> Result<(), CliError> {
    let (filters, since) = (filters.iter().map(ToString::to_string).collect(), Some(revision.to_string()));
    let watch = Watch { table: Some(table.into()), filters, since, ..Watch::default() };
    let mut follower = Follower::resuming(context, watch, client);
    loop {
        match follower.next().await {
            Ok(Some((_, FeedLine::Changes(record)))) if record.changes.iter().any(wanted) => return Ok(()),
            Ok(Some(_)) => {}
            Err(error) if !error.has_code(Code::Compacted) && !error.has_code(Code::TableNotFound) => {
                return Err(error);
            }
            Ok(None) | Err(_) => return Ok(()),
        }
    }
}

/// The first row that passes; `None` if the table was dropped.
async fn first(follower: &mut Follower<'_>) -> Result<Option<RowObject>, CliError> {
    while let Some((_, line)) = follower.next().await? {
        match line {
            FeedLine::Rows(rows, _) => {
                if let Some((_, row)) = rows.into_iter().next() {
                    return Ok(Some(row));
                }
            }
            FeedLine::Changes(record) => {
                let revision = record.revision;
                let passing = record.changes.into_iter().find_map(|change| change.row_id.zip(change.after));
                if let Some((id, data)) = passing {
                    return Ok(Some(RowObject { id, data, revision }));
                }
            }
            FeedLine::Failure(..) => {}
        }
    }
    Ok(None)
}
