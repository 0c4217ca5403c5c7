//! Makes a statement that adds a constraint wait while the leader checks the rows of its table.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::session::Session;
use ddb_model::{Code, Failure, shell_word};

/// The pause between two looks at a table whose rows are being checked.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Waits until the rows of a table pass the constraints that `revision` has added.
///
/// # Errors
/// The refusal for a row, after which the constraints are gone; `timeout` while they can still fail.
pub(super) async fn wait_for_constraints(
    session: &Session,
    name: &str,
    revision: u64,
    deadline: Instant,
) -> Result<(), Failure> {
    while Instant::now() + POLL_INTERVAL < deadline {
        let view = session.read_latest(deadline).await.map_err(Failure::unknown)?;
        let Some(table) = view.table(name).ok().or_else(|| view.tables_ignoring_case(name).pop()) else {
            return Ok(());
        };
        if table.unchecked().next().is_none() {
            let refusal = table.retype_refusal().filter(|_| table.revision > revision);
            return refusal.map_or(Ok(()), |refusal| Err(refusal.clone().into()));
        }
        sleep(POLL_INTERVAL).await;
    }
    let message = format!("the rows of table \"{name}\" are still being checked, and can still fail");
    Err(Failure::new(Code::Timeout, message)
        .unknown()
        .hint(format!("ddb table show {} tells when that is done", shell_word(name))))
}
