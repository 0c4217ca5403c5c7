//! What the scheduler asks of a background job.

use std::sync::Arc;

use crate::state::Service;

/// Background work in one database.
pub(super) trait Job: Send + 'static {
    /// Does the work that is due, if any.
    fn take_turn(&mut self, service: &Arc<Service>) -> impl Future<Output = ()> + Send;
}
