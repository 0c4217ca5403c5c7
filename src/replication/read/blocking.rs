//! Reading the store on threads that may block, and the errors of such reads.

use crate::group::Group;
use ddb_model::{Code, Failure};
use ddb_store::StoreError;

/// Runs work that may block on a thread for that.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    match ddb_world::spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) => Err(Failure::internal(format!("the read was interrupted: {error}"))),
    }
}

/// The error of a read that failed in the store; it is also reported to the group.
pub fn read_error(group: &Group) -> impl Fn(StoreError) -> Failure + '_ {
    |error| {
        group.note(&error);
        store_failure(error)
    }
}

/// The error of a read that failed in the store.
pub fn store_failure(error: StoreError) -> Failure {
    if error.is_of_ended_view() {
        return Failure::new(Code::DiskFull, "the read was ended, because it kept old rows on a nearly full disk")
            .hint("run it again");
    } else if !error.would_block() {
        tracing::error!(%error, "the store could not be read");
    }
    Failure::internal(format!("the store could not be read: {error}"))
}

impl Group {
    /// Reads the store on a thread that may block.
    pub async fn read_blocking<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, Failure> {
        blocking(move || Ok(read())).await?.map_err(read_error(self))
    }
}
