//! Prepares the input of a command in the shard of its tables, and keeps the warnings for its answer.

use tokio::time::Instant;

use crate::request::{blocking, store_failure};
use crate::session::Session;
use ddb_model::{Failure, Write};
use ddb_store::View;

impl Session {
    /// The write as apply needs it. One for another shard is prepared there.
    pub(crate) async fn prepare_input(&self, write: Write, deadline: Instant) -> Result<Write, Failure> {
        if self.route.remote_shard().is_some() {
            return Ok(write);
        }
        let (write, warnings) = self.prepare_here(write, deadline).await?;
        self.trace.warnings().extend(warnings);
        Ok(write)
    }

    pub(super) async fn prepare_here(
        &self,
        mut write: Write,
        deadline: Instant,
    ) -> Result<(Write, Vec<String>), Failure> {
        let now_ms = self.group().leaders_time_ms();
        let prepare = move |view: View, mut write: Write| {
            let warnings = view.prepare_input(&mut write, now_ms, &|| ddb_world::time_uuid(now_ms));
            Ok((write, warnings.map_err(store_failure)?))
        };
        let (write, outcome) =
            match Some(self.group().local()).filter(|local| !local.input_needs_reads(&mut write, now_ms)) {
                Some(local) => prepare(local, write)?,
                None => {
                    Box::pin(async {
                        let view = self.read_latest(deadline).await?;
                        blocking(move || prepare(view, write)).await
                    })
                    .await?
                }
            };
        if !outcome.as_ref().is_ok_and(Vec::is_empty) {
            // Refusals and warnings describe the table.
            Box::pin(self.service.auth.check_write(&self.requester, &write)).await?;
        }
        Ok((write, outcome?))
    }

    /// Takes the warnings about the input of the operation, and adds another.
    #[doc(hidden)]
    pub fn warnings_with(&self, other: Option<String>) -> Vec<String> {
        let mut warnings = std::mem::take(&mut *self.trace.warnings());
        warnings.extend(other);
        // An operation may have had several attempts.
        warnings.sort_unstable();
        warnings.dedup();
        warnings
    }
}
