//! Prepares the input of a command in the shard of its tables, and keeps the warnings for its answer.

use std::time::Duration;

use tokio::time::Instant;

use crate::request::{blocking, store_failure};
use crate::session::Session;
use ddb_model::{Answer, Code, Failure, IdempotencyKey, InputWarnings, Reason, Refusal, Write};
use ddb_protocol::Notices;
use ddb_replication::ReadWant;
use ddb_store::{RemoteFormats, View};

/// How long a write waits for the formats of other shards, which it does not need otherwise.
const FORMATS_TIMEOUT: Duration = Duration::from_secs(2);

/// A write as apply needs it, with the warnings about its input or with its refusal.
type Prepared = (Write, Result<InputWarnings, Failure>);

fn prepare(view: &View, mut write: Write, now_ms: u64, remote: &RemoteFormats) -> Result<Prepared, Failure> {
    let warnings = view.prepare_input(&mut write, now_ms, remote, &|| ddb_world::time_uuid(now_ms));
    Ok((write, warnings.map_err(store_failure)?))
}

fn generated_column(name: &str) -> Failure {
    Failure::new(Code::TypeMismatch, format!("cannot set generated column \"{name}\""))
        .with_consequence("nothing was written")
        .hint("leave it out")
}

impl Session {
    /// Sets whether `propose_input` refuses misfits.
    pub fn refuse_misfits(&mut self, refuses_misfits: bool) {
        self.refuses_misfits = refuses_misfits;
    }

    /// Sets whether a value for a generated column is refused.
    pub fn refuse_generated(&mut self, refuses_generated: bool) {
        self.refuses_generated = refuses_generated;
    }

    /// Refuses a value for a generated column in a write for an open transaction, which is prepared where that runs.
    pub(crate) async fn check_generated_input(&self, write: &mut Write, deadline: Instant) -> Result<(), Failure> {
        if self.refuses_generated
            && let view = self.service.read(&self.requester, ReadWant::default(), deadline).await?
            && let Some(column) = view.generated_input(write)
        {
            // The refusal describes the table.
            self.service.auth.check_write(&self.requester, write).await?;
            return Err(generated_column(&column));
        }
        Ok(())
    }

    /// The warnings about a write, unless they refuse it.
    fn accept_input(&self, mut warnings: InputWarnings) -> Result<InputWarnings, Failure> {
        match warnings.generated.first() {
            Some(column) if self.refuses_generated => Err(generated_column(column)),
            _ => warnings.refusal.take().map_or(Ok(warnings), Err),
        }
    }

    /// The write as apply needs it, for a dry run or as the template of batches. Misfits only cause warnings.
    pub(crate) async fn prepare_input(&self, write: Write, deadline: Instant) -> Result<Write, Failure> {
        let (write, outcome) = self.prepare_here(write, deadline).await?;
        self.record_warnings(outcome?);
        Ok(write)
    }

    fn record_warnings(&self, mut warnings: InputWarnings) {
        self.trace.remarks().append(&mut warnings.remarks);
        self.trace.warnings().extend(warnings.into_vec());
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
        self.record_warnings(warnings);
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
        if let Err(refusal) = self.respell_words(&mut write, deadline).await? {
            return Ok((write, Err(refusal)));
        }
        let now_ms = self.group().leaders_time_ms();
        let (write, outcome) =
            match Some(self.group().local()).filter(|local| !local.input_needs_reads(&mut write, now_ms)) {
                Some(local) => prepare(&local, write, now_ms, &RemoteFormats::new())?,
                None => self.prepare_with_samples(write, now_ms, deadline).await?,
            };
        if !outcome.as_ref().is_ok_and(InputWarnings::is_empty) {
            // Refusals and warnings describe the table.
            Box::pin(self.service.auth.check_write(&self.requester, &write)).await?;
        }
        Ok((write, outcome.and_then(|warnings| self.accept_input(warnings))))
    }

    /// Prepares a write by the rows of this shard. If those lack a format, it starts over with those of the others.
    #[crate::boxed]
    async fn prepare_with_samples(
        &self,
        mut write: Write,
        now_ms: u64,
        deadline: Instant,
    ) -> Result<Prepared, Failure> {
        let view = self.read_latest(deadline).await?;
        let original = view.input_shares_formats(&mut write).then(|| (view.clone(), write.clone()));
        let (write, outcome) = blocking(move || prepare(&view, write, now_ms, &RemoteFormats::new())).await?;
        let (Some((view, original)), Ok(warnings)) = (original, &outcome) else { return Ok((write, outcome)) };
        let now = Instant::now();
        let until = now + FORMATS_TIMEOUT.min(deadline.saturating_duration_since(now) / 3);
        let mut remote = RemoteFormats::new();
        for table in &warnings.unsampled_tables {
            // Without an answer, the write keeps its warning.
            if let Ok(formats) = self.remote_formats(&view, table, false, until).await {
                remote.insert(table.clone(), formats);
            }
        }
        if remote.is_empty() {
            return Ok((write, outcome));
        }
        blocking(move || prepare(&view, original, now_ms, &remote)).await
    }

    /// Takes the remarks and warnings about the input of the operation, and adds other warnings.
    pub fn notices_with(&self, others: impl IntoIterator<Item = String>) -> Notices {
        let mut remarks = std::mem::take(&mut *self.trace.remarks());
        let mut warnings = std::mem::take(&mut *self.trace.warnings());
        warnings.extend(others);
        // An operation may have had several attempts.
        for texts in [&mut remarks, &mut warnings] {
            texts.sort_unstable();
            texts.dedup();
        }
        Notices { remarks, warnings }
    }
}
