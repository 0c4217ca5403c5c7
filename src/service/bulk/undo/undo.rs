//! Undo: proposes the transactions that the store has planned, and reports how far it has come.
//!
//! Each transaction has an idempotency key of its own. A repeated request counts those that took effect, and plans the
//! rest anew, as does one whose tables change meanwhile.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use xxhash_rust::xxh3::xxh3_64;

use super::large_revert::{Revert, TOO_LARGE_HINT, next_revert};
use super::schema_changes::SchemaChanges;
use super::triggers::{DocumentPlan, check_guards};
use crate::bulk::batch_writer::BatchWriter;
use crate::history::{admit_undo, plan_memory};
use crate::request::{RequestOptions, already_expired, blocking, store_failure};
use crate::session::Session;
use ddb_model::{
    Applied, Code, Effect, Failure, LARGE_TIMEOUT, Reason, Refusal, Script, ScriptHeader, ShardId, Write, shell_word,
    utc_ms,
};
use ddb_protocol::{Undo, UndoPreview, UndoProgress, Undone, idempotency_key};
use ddb_store::{Reverts, SelectedCommand, UndoError, UndoPlan, UndoScope, View};

/// How often a request plans at most.
const MAX_PLANS: u32 = 5;

/// The name of the last transaction in its key, which shows that none is left. The others have numbers.
pub(super) const LAST: &str = "last";

/// The warning for a range in several shards, each of which counts its own revisions.
const UNORDERED_RANGE: &str = "revisions of a hashed table are not in the order of time, so the range may miss writes \
                               near its ends, or include others; compare it with ddb history";

/// The end of an undo.
pub struct UndoOutcome {
    /// What it has done, also if it has failed.
    pub done: Undone,
    /// Its warnings, or the reason why it stopped.
    pub result: Result<Vec<String>, Failure>,
}

impl Session {
    /// Returns the work of an undo, which can outlive the session, and its progress.
    pub async fn undo(
        &self,
        undo: Undo,
        options: &RequestOptions<'_>,
    ) -> Result<(impl Future<Output = UndoOutcome> + use<>, watch::Receiver<UndoProgress>), Failure> {
        self.require_history(options.deadline).await?;
        if self.is_sharded() {
            // It may be one of another shard.
            self.service.shards.catch_up(undo.revision.or(undo.from).unwrap_or(0), options.deadline).await?;
        }
        let task = UndoTask::new(BatchWriter::new(self, options), undo);
        let reported = task.progress.subscribe();
        Ok((task.run(), reported))
    }
}

/// What a plan has found besides the rows to revert.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Findings {
    pub(super) expired: Option<(u64, String)>,
    pub(super) conflicts: u64,
    pub(super) cut: Option<String>,
    pub(super) refusal: Option<Failure>,
    pub(super) shards: BTreeSet<ShardId>,
    /// The number of rows that were left to revert.
    pub(super) rows: u64,
}

impl Findings {
    fn warnings(self) -> Vec<String> {
        let warning = |(rows, table): (u64, String)| {
            already_expired(rows, &format!("to keep them, undo after: ddb table alter {} no-ttl", shell_word(&table)))
        };
        let skipped = match self.conflicts {
            0 => None,
            1 => Some("1 row has a conflict, and is left as it is".to_string()),
            rows => Some(format!("{rows} rows have a conflict, and are left as they are")),
        };
        [self.cut, skipped, self.expired.map(warning)].into_iter().flatten().collect()
    }
}

/// The request without its options for migrations. Other shards get this text, and stored idempotency keys have its hash.
pub(super) fn json_for_rows(undo: &Undo) -> String {
    let undo = Undo { schema: false, sql: false, discard_new: false, migration: false, ..undo.clone() };
    serde_json::to_string(&undo).unwrap_or_default()
}

/// An undo in progress.
pub(super) struct UndoTask {
    pub(super) writer: BatchWriter,
    pub(super) undo: Undo,
    /// Set if it is the part of one shard.
    pub(super) part: Option<SelectedCommand>,
    /// Whether it ends after its plan.
    pub(super) only_plans: bool,
    pub(super) request_hash: u64,
    pub(super) done: Undone,
    pub(super) warnings: Vec<String>,
    /// The tables that it writes in place of triggers, and so without a right.
    pub(super) written_for_triggers: BTreeSet<String>,
    pub(super) progress: watch::Sender<UndoProgress>,
}

impl UndoTask {
    pub(super) fn new(writer: BatchWriter, undo: Undo) -> UndoTask {
        UndoTask {
            writer,
            request_hash: xxh3_64(json_for_rows(&undo).as_bytes()),
            undo,
            part: None,
            only_plans: false,
            done: Undone::default(),
            warnings: Vec::new(),
            written_for_triggers: BTreeSet::new(),
            progress: watch::Sender::default(),
        }
    }

    async fn run(mut self) -> UndoOutcome {
        let migration = self.writer.session.migration_warning(&self.undo).await;
        let result = self.revert().await.map_err(|mut failure| {
            if self.done.rows > 0 && !self.undo.dry_run {
                failure = failure.with_consequence(&format!("{} rows were reverted before", self.done.rows)).unknown();
                if failure.code == Code::TableMoved {
                    failure.hint =
                        Some("an undo cannot continue once its table has moved; a backup may have the rest".into());
                }
                failure.hint.get_or_insert("run it again to continue".into());
            }
            failure
        });
        self.warnings.extend(migration);
        let result = result.map(|findings| [self.warnings, findings.warnings()].concat());
        UndoOutcome { done: self.done, result }
    }

    /// Counts a transaction that has reverted `rows` more.
    fn count_transaction(&mut self, rows: u64, revision: u64) {
        self.done.rows += rows;
        self.done.transactions += 1;
        self.done.revision = revision;
    }

    pub(super) async fn revert(&mut self) -> Result<Findings, Failure> {
        let mut plans = 1;
        loop {
            match self.attempt().await {
                Ok(findings) => return Ok(findings),
                Err(Stop::Outdated(_)) if plans < MAX_PLANS => plans += 1,
                Err(Stop::Outdated(failure) | Stop::Failed(failure)) => return Err(self.after_move(failure)?),
                Err(Stop::Spread(command, shards)) => {
                    let findings = self.revert_in_shards(command.clone(), shards).await?;
                    if self.undo.dry_run {
                        self.preview_part(command).await;
                    }
                    if self.undo.from < self.undo.to {
                        self.warnings.push(UNORDERED_RANGE.into());
                    }
                    return Ok(findings);
                }
            }
        }
    }

    /// Takes the preview of a hashed table from this shard's part.
    #[crate::boxed]
    async fn preview_part(&mut self, command: SelectedCommand) {
        (self.part, self.only_plans) = (Some(command), true);
        let is_planned = self.attempt().await.is_ok();
        self.done.preview.take_if(|preview| !is_planned || preview.tables.len() != 1);
        if let Some(preview) = &mut self.done.preview {
            preview.tables.values_mut().for_each(|rows| *rows = self.done.rows);
        }
    }

    /// Plans what is left, and writes it.
    async fn attempt(&mut self) -> Result<Findings, Stop> {
        self.writer.session.group().flush_before_long_view().await;
        let admission = Arc::new(admit_undo(self.writer.deadline()).await?);
        let view = self.writer.session.read_latest(self.writer.deadline()).await?;
        if !self.undo.dry_run && (self.recall(&view)? || self.recall_script(&view)?) {
            return Ok(Findings::default());
        }
        let Undo { revision, from, to, table, by, .. } = self.undo.clone();
        let skips_conflicts = self.undo.skips_conflicts();
        let part = self.part.clone();
        let scope = UndoScope { from: revision.or(from).unwrap_or(0), to, table, by, skips_conflicts, part };
        let changes = self.schema_changes(&view).await?;
        let has_undropped = self.try_undrop(&view, &scope, &changes).await?;
        let schema_warning = changes.warning(&view, has_undropped);
        if has_undropped {
            self.warnings.extend(schema_warning);
            return Ok(Findings::default());
        } else if let SchemaChanges::Scripted(migration) = changes {
            return self.revert_migration(view, migration).await.map(|()| Findings::default());
        }
        self.revert_rows(view, scope, admission, schema_warning).await
    }

    /// Plans the rows that are left, and writes them.
    async fn revert_rows(
        &mut self,
        view: View,
        scope: UndoScope,
        admission: Arc<impl Send + Sync + 'static>,
        schema_warning: Option<String>,
    ) -> Result<Findings, Stop> {
        let (merges_columns, dry_run) = (self.undo.merges_columns(), self.undo.dry_run);
        let now_ms = self.writer.session.group().leaders_time_ms();
        let planned_at = view.revision();
        // The planner goes on if the client leaves.
        let (planner, planned) = (admission.clone(), view.clone());
        let planned_scope = scope.clone();
        let plan = blocking(move || {
            let _admission = planner;
            Ok(planned.plan_undo_within(&planned_scope, merges_columns, now_ms, &mut plan_memory()))
        })
        .await?;
        let UndoPlan { rows, expired, conflicts, cut, refusal, shards, mut reverts, triggers, sample } = plan?;
        check_guards(&view, &triggers)?;
        let tables = sample.tables.keys().map(|name| name.to_lowercase()).collect();
        self.warnings.clone_from(&sample.warnings);
        self.warnings.extend(schema_warning);
        let DocumentPlan { written_for_triggers, refills, warnings } =
            DocumentPlan::new(&view, &scope, &sample, conflicts > 0, &mut reverts)?;
        self.written_for_triggers = written_for_triggers;
        self.warnings.extend(warnings);
        drop(view);
        self.done.preview = sample.first_write.filter(|_| dry_run).map(|(at_ms, by)| UndoPreview {
            time: utc_ms(at_ms),
            by: Some(by).filter(|by| !by.is_empty()),
            tables: sample.tables,
            rows: sample.rows,
        });
        // `Findings` is a part of a frozen call, and has room for one such warning.
        let unfired = (!triggers.is_empty())
            .then(|| format!("undo does not fire triggers: {}", Vec::from_iter(triggers).join(", ")));
        let cut = cut.into_iter().chain(unfired).reduce(|cut, unfired| format!("{cut}; {unfired}"));
        let mut findings = Findings { expired, conflicts, cut, refusal, shards, rows };
        if self.only_plans {
            return Ok(findings);
        }
        let total = self.done.rows + rows;
        self.done.revision = planned_at;
        self.progress.send_replace(UndoProgress { reverted: self.done.rows, total: Some(total) });
        if dry_run {
            return self.count_batches(reverts).await.map(|()| findings).map_err(Stop::from);
        } else if merges_columns {
            findings.conflicts += self.merge_batches(reverts, tables, total).await?;
        } else {
            self.write_batches(reverts, total).await?;
        }
        self.warnings.extend(self.writer.session.refill(&refills, self.writer.timeout).await);
        Ok(findings)
    }

    /// Builds the transactions of a dry run, to find those that are too large.
    async fn count_batches(&mut self, mut reverts: Reverts) -> Result<(), Failure> {
        // If it fails, its error must report no rows.
        let mut done = self.done.clone();
        while let (Some((_, rows)), rest) = next_revert(&self.writer.session, reverts).await? {
            done.rows += rows;
            done.transactions += 1;
            reverts = rest;
        }
        self.done = done;
        Ok(())
    }

    /// Writes the transactions as they were planned.
    async fn write_batches(&mut self, reverts: Reverts, total: u64) -> Result<(), Stop> {
        let session = self.writer.session.clone();
        let mut next = next_revert(&session, reverts).await?;
        while let (Some((write, rows)), reverts) = next {
            // The next transaction is read while this one is written, unless applying it needs the memory.
            let is_large = matches!(write, Revert::Large(_));
            let proposal = self.write_revert(write, rows, total);
            let next_read = next_revert(&session, reverts);
            next = if is_large {
                proposal.await?;
                next_read.await?
            } else {
                let (written, read) = futures::join!(proposal, next_read);
                written?;
                read?
            };
        }
        Ok(())
    }

    /// Proposes a transaction with some of `total` rows, and reports the progress.
    pub(super) async fn write_revert(&mut self, revert: Revert, rows: u64, total: u64) -> Result<(), Stop> {
        let reverted = self.done.rows + rows;
        let revision = self.propose_revert(revert, rows, reverted == total).await?;
        self.count_transaction(rows, revision);
        self.progress.send_replace(UndoProgress { reverted, total: Some(total) });
        Ok(())
    }

    /// Counts the transactions that took effect under the request's key. Returns whether those were all.
    fn recall(&mut self, view: &View) -> Result<bool, Failure> {
        let mut stored =
            view.stored_answers((0_u64..).map(|number| self.writer.key_of(number))).map_err(store_failure)?;
        let last = view.stored_answers([self.writer.key_of(LAST)]).map_err(store_failure)?;
        let is_complete = !last.is_empty();
        stored.extend(last);
        (self.done.rows, self.done.transactions) = (0, 0);
        for (digest, answer) in stored {
            if (digest >> 64) as u64 != self.request_hash {
                return Err(Refusal::from(Reason::KeyReused { key: self.writer.key.clone() }).into());
            }
            let Applied { revision, effect } = answer?;
            let rows = match effect {
                Effect::Changed { rows, .. } => rows,
                Effect::Transacted(results) => results.len() as u64,
                Effect::Undropped { tables, rows } => {
                    self.done.tables = tables;
                    rows
                }
                _ => 0,
            };
            self.count_transaction(rows, revision);
            self.writer.command.get_or_insert(revision);
        }
        Ok(is_complete)
    }

    /// Proposes the next transaction, and returns its revision.
    pub(super) async fn propose(&mut self, write: Write, is_last: bool) -> Result<u64, Stop> {
        // The digest tells another request from this one, and another plan's transaction from this one's.
        let digest = u128::from(self.request_hash) << 64 | idempotency_key(b"-", &write)?.digest >> 64;
        let batch = if is_last { LAST.into() } else { self.done.transactions.to_string() };
        match self.writer.write(batch, digest, write).await {
            Ok(applied) => Ok(applied.revision),
            Err(failure) if matches!(failure.code, Code::Conflict | Code::IdempotencyKeyReused) => {
                Err(Stop::Outdated(failure))
            }
            Err(failure)
                if matches!(failure.reason(), Some(Reason::ExceedsMemory { .. } | Reason::ExceedsDisk { .. })) =>
            {
                Err(Stop::Failed(failure.hint(TOO_LARGE_HINT)))
            }
            Err(failure) => Err(Stop::Failed(failure)),
        }
    }

    /// As `propose`, for a transaction of any size.
    async fn propose_revert(&mut self, revert: Revert, rows: u64, is_last: bool) -> Result<u64, Stop> {
        let mut pieces = match revert {
            Revert::Small(write) if write.script().is_none() && !self.written_for_triggers.is_empty() => {
                let script = self.script(vec![write], Effect::Changed { rows, through: None, last: true });
                return self.propose(script, is_last).await;
            }
            Revert::Small(write) => return self.propose(write, is_last).await,
            Revert::Large(pieces) => pieces,
        };
        let staged = Vec::from_iter(pieces.seal());
        self.writer.timeout = self.writer.timeout.max(self.writer.session.large_timeout.unwrap_or(LARGE_TIMEOUT));
        let _staging = self.writer.session.stage(pieces, self.writer.deadline()).await?;
        ddb_replication::enter_large_stage("committing").await;
        self.propose(self.script(staged, Effect::Changed { rows, through: None, last: true }), is_last).await
    }

    /// One write of this undo's command with all of these steps, which is answered with `effect`.
    pub(super) fn script(&self, mut steps: Vec<Write>, effect: Effect) -> Write {
        let mut header =
            ScriptHeader { command: self.writer.command, answer: Some(Ok(effect)), ..ScriptHeader::default() };
        for step in &steps {
            step.each_table(|right, table| {
                if !self.written_for_triggers.contains(table) {
                    header.rights.insert(right, table);
                }
            });
        }
        steps.insert(0, header.into_step());
        Script::of_steps(self.writer.session.group().local().revision(), steps).into_write(Vec::new())
    }
}

/// Why an attempt stopped.
pub(super) enum Stop {
    /// A schema has changed, or the same request is running elsewhere: a new plan may succeed.
    Outdated(Failure),
    Failed(Failure),
    /// These shards have to revert the command together.
    Spread(SelectedCommand, BTreeSet<ShardId>),
}

impl From<Failure> for Stop {
    fn from(failure: Failure) -> Stop {
        Stop::Failed(failure)
    }
}

impl From<UndoError> for Stop {
    fn from(error: UndoError) -> Stop {
        match error {
            UndoError::Refused(failure) => Stop::Failed(failure),
            UndoError::Spread(command, shards) => Stop::Spread(command, shards),
            UndoError::Store(error) => Stop::Failed(store_failure(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_and_stored_keys_get_no_options_for_migrations() {
        let body = br#"{"from":4,"to":6,"schema":true,"sql":true,"discard_new":true,"migration":true}"#;
        assert_eq!(json_for_rows(&Undo::parse(body).unwrap()), r#"{"from":4,"to":6,"dry_run":false}"#);
    }
}
