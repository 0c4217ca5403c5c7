//! Reading the store on threads that may block, and the errors of such reads.

use tokio::time::Instant;

use crate::model::{Code, Failure};
use crate::replication::Group;
use crate::store::StoreError;

/// Runs work that may block on a thread for that.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    match crate::world::spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) => Err(Failure::internal(format!("the read was interrupted: {error}"))),
    }
}

/// The error of a read that failed in the store; it is also reported to the group.
pub(super) fn read_error(group: &Group) -> impl Fn(StoreError) -> Failure + '_ {
    |error| {
        group.note(&error);
        store_failure(error)
    }
}

/// The error of a read that failed in the store.
pub(super) fn store_failure(error: StoreError) -> Failure {
    if !error.would_block() {
        tracing::error!(%error, "the store could not be read");
    }
    Failure::internal(format!("the store could not be read: {error}"))
}

pub(super) fn check_deadline(deadline: Instant) -> Result<(), Failure> {
    if Instant::now() < deadline { Ok(()) } else { Err(timed_out()) }
}

pub(super) fn timed_out() -> Failure {
    Failure::new(Code::Timeout, "the search found no answer in time")
}
