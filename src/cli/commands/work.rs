//! Waiting for background work on a table: building an index, or checking rows.

use std::io::{IsTerminal, stderr};
use std::time::Duration;

use tokio::time::{Instant, MissedTickBehavior, interval, timeout_at};

use crate::context::Context;
use crate::error::{CliError, exit};
use crate::terminal::output;
use ddb_client::Client;
use ddb_protocol::TableInfo;

/// The timeout, unless one is given.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(24 * 3600);
/// The timeout of a single request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause between two requests.
const PAUSE: Duration = Duration::from_millis(100);

/// The state of the work.
pub(super) enum Work {
    /// In progress, with a text for the user.
    Goes(String),
    /// It has ended.
    Ended(Result<(), CliError>),
}

/// Waits until the work on a table has ended, and returns the table's description. If the timeout passes, the message
/// is `still`.
pub(super) async fn ended(
    context: &Context,
    table: &str,
    still: String,
    look: impl Fn(&TableInfo) -> Work,
) -> Result<TableInfo, CliError> {
    let until = Instant::now() + context.timeout.unwrap_or(DEFAULT_TIMEOUT);
    let client = context.client_for(REQUEST_TIMEOUT)?;
    match timeout_at(until, watch(&client, table, context, look)).await {
        Ok(result) => result,
        Err(_) => Err(CliError::Result { exit: exit::UNKNOWN, message: still }),
    }
}

/// Polls the table and shows the progress on a terminal.
async fn watch(
    client: &Client,
    table: &str,
    context: &Context,
    look: impl Fn(&TableInfo) -> Work,
) -> Result<TableInfo, CliError> {
    let telling = stderr().is_terminal() && !context.quiet;
    let began = Instant::now();
    let mut shown = false;
    let mut ticks = interval(PAUSE);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let result = loop {
        ticks.tick().await;
        // The work continues while there is no leader.
        let Ok(info) = client.until(REQUEST_TIMEOUT).table(table).await else { continue };
        match look(&info) {
            Work::Ended(result) => break result.map(|()| info),
            Work::Goes(how_far) if telling && began.elapsed() >= Duration::from_secs(1) => {
                shown = true;
                output::remark(&format!("\r\u{1b}[K{how_far}"));
            }
            Work::Goes(_) => {}
        }
    };
    if shown {
        output::remark("\r\u{1b}[K");
    }
    result
}
