//! Prepares the input of a command in the shard of its tables, and keeps the warnings for its answer.

use tokio::time::Instant;

use crate::request::{blocking, store_failure};
use crate::session::Session;
use ddb_model::{Answer, Failure, IdempotencyKey, InputWarnings, Reason, Refusal, Write};
use ddb_store::View;

/// A write as apply needs it, with the warnings about its input or with its refusal.
type Prepared = (Write, Result<InputWarnings, Failure>);

impl Session {
    /// Sets whether `propose_input` refuses misfits.
    #[doc(hidden)]
    pub fn refuse_misfits(&mut self, refuses_misfits: bool) {
        self.refuses_misfits = refuses_misfits;
    }

    /// The write as apply needs it, for a dry run or as the template of batches. Misfits only cause warnings.
    pub(crate) async fn prepare_input(&self, write: Write, deadline: Instant) -> Result<Write, Failure> {
        let (write, outcome) = self.prepare_here(write, deadline).await?;
        let warnings = outcome?;
        self.trace.warnings().extend(warnings.into_vec());
        Ok(write)
    }

    /// Prepares and replicates a write, as a part of `command` if there is one.
    pub(crate) async fn propose_input(
        &self,
        write: Write,
        key: Option<IdempotencyKey>,
        command: Option<u64>,
        deadline: Instant,
    ) -> Answer {
        let (write, outcome) = self.prepare_here(write, deadline).await?;
        let warnings = match outcome {
            Ok(warnings) if !self.refuses_misfits || warnings.misfits.is_empty() => warnings,
            Ok(warnings) => return self.stored_answer_or(Failure::for_misfits(&warnings.misfits), key, deadline).await,
            Err(refusal) => return self.stored_answer_or(refusal, key, deadline).await,
        };
        self.trace.warnings().extend(warnings.into_vec());
        let write = match command {
            Some(command) => Write::Continue { command, write: Box::new(write) },
            None => write,
        };
        self.propose(write, key, deadline).await
    }

    /// The answer that is stored under a key, or else the refusal. An earlier attempt may have met other rows.
    #[crate::boxed]
    pub(super) async fn stored_answer_or(
        &self,
        refusal: Failure,
        key: Option<IdempotencyKey>,
        deadline: Instant,
    ) -> Answer {
        let Some(key) = key else { return Err(refusal) };
        let view = self.read_latest(deadline).await?;
        blocking(move || match view.stored_answers([key.key.clone()]).map_err(store_failure)?.pop() {
            Some((digest, answer)) if digest == key.digest => answer,
            Some(_) => Err(Refusal::from(Reason::KeyReused { key: key.key }).into()),
            None => Err(refusal),
        })
        .await
    }

    /// Converts and checks the input of a write. One for another shard is prepared there.
    pub(super) async fn prepare_here(&self, mut write: Write, deadline: Instant) -> Result<Prepared, Failure> {
        if self.route.remote_shard().is_some() {
            return Ok((write, Ok(InputWarnings::default())));
        }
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
        if !outcome.as_ref().is_ok_and(InputWarnings::is_empty) {
            // Refusals and warnings describe the table.
            Box::pin(self.service.auth.check_write(&self.requester, &write)).await?;
        }
        Ok((write, outcome))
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
