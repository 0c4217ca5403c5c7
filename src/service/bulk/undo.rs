//! Undo: proposes the transactions that the store has planned, and reports how far it has come.
//!
//! Each transaction has an idempotency key of its own. A repeated request counts those that took effect, and plans the
//! rest anew, as does one whose tables change meanwhile.

use tokio::sync::watch;
use xxhash_rust::xxh3::xxh3_64;

use super::batch_writer::BatchWriter;
use crate::model::{Applied, Code, Effect, Failure, Reason, Refusal, SECOND_EDITION, Write};
use crate::protocol::{Undo, UndoProgress, Undone, idempotency_key};
use crate::service::blocking::{blocking, store_failure};
use crate::service::request_options::RequestOptions;
use crate::service::session::Session;
use crate::service::warnings::already_expired;
use crate::store::{Reverts, UndoError, UndoPlan, UndoScope, View};

/// How often a request plans at most.
const MAX_PLANS: u32 = 5;

/// The name of the last transaction in its key, which shows that none is left. The others have numbers.
const LAST: &str = "last";

/// The end of an undo: what it has done, and its warnings or the reason why it stopped.
pub(crate) type UndoOutcome = (Undone, Result<Vec<String>, Failure>);

impl Session {
    /// Returns the work of an undo, which can outlive the session, and its progress.
    pub(crate) async fn undo(
        &self,
        undo: Undo,
        options: &RequestOptions<'_>,
    ) -> Result<(impl Future<Output = UndoOutcome> + use<>, watch::Receiver<UndoProgress>), Failure> {
        self.require_history(options.deadline).await?;
        let (progress, reported) = watch::channel(UndoProgress::default());
        let task = UndoTask {
            writer: BatchWriter::new(self, options, SECOND_EDITION),
            request_hash: xxh3_64(&serde_json::to_vec(&undo).unwrap_or_default()),
            undo,
            done: Undone { rows: 0, transactions: 0, revision: 0 },
            progress,
        };
        Ok((task.run(), reported))
    }
}

/// An undo in progress.
struct UndoTask {
    writer: BatchWriter,
    undo: Undo,
    request_hash: u64,
    done: Undone,
    progress: watch::Sender<UndoProgress>,
}

impl UndoTask {
    async fn run(mut self) -> UndoOutcome {
        let mut result = self.attempt().await;
        for _ in 1..MAX_PLANS {
            match result {
                Err(Stop::Outdated(_)) => result = self.attempt().await,
                _ => break,
            }
        }
        let result = result.map_err(|(Stop::Outdated(mut failure) | Stop::Failed(mut failure))| {
            if self.done.rows > 0 {
                failure = failure.with_consequence(&format!("{} rows were reverted before", self.done.rows)).unknown();
                failure.hint.get_or_insert("run it again to continue".into());
            }
            failure
        });
        (self.done, result)
    }

    /// Plans what is left, and writes it. Returns the warnings.
    async fn attempt(&mut self) -> Result<Vec<String>, Stop> {
        let view = self.writer.session.read_latest(self.writer.deadline()).await?;
        if !self.undo.dry_run && self.recall(&view)? {
            return Ok(Vec::new());
        }
        let Undo { revision, from, to, table, by, on_conflict, dry_run } = self.undo.clone();
        let skips_conflicts = on_conflict.as_deref() == Some("skip");
        let scope = UndoScope { from: revision.or(from).unwrap_or(0), to, table, by, skips_conflicts };
        let (now_ms, mut done) =
            (self.writer.session.group().leaders_time_ms(), Undone { revision: view.revision(), ..self.done });
        let plan = move || match view.plan_undo(&scope, now_ms) {
            Err(UndoError::Refused(failure)) => Err(failure),
            Err(UndoError::Store(error)) => Err(store_failure(error)),
            Ok(plan) => Ok(plan),
        };
        let UndoPlan { rows, expired, conflicts, cut, reverts } = blocking(plan).await?;
        let total = done.rows + rows;
        self.progress.send_replace(UndoProgress { reverted: done.rows, total: Some(total) });
        let mut next = next_write(reverts).await?;
        while let Some((write, rows, reverts)) = next {
            (done.rows, done.transactions) = (done.rows + rows, done.transactions + 1);
            if dry_run {
                next = next_write(reverts).await?;
                continue;
            }
            // The next transaction is read while this one is written.
            let (written, read) = futures::join!(self.propose(write, done.rows == total), next_write(reverts));
            done.revision = written?;
            self.done = done;
            self.progress.send_replace(UndoProgress { reverted: done.rows, total: Some(total) });
            next = read?;
        }
        self.done = done;
        let warning = |(rows, table): (u64, String)| {
            already_expired(rows, &format!("to keep them, undo after: ddb table alter {table} no-ttl"))
        };
        let skipped = match conflicts {
            0 => None,
            1 => Some("1 row has a conflict, and is left as it is".to_string()),
            rows => Some(format!("{rows} rows have a conflict, and are left as they are")),
        };
        Ok([cut, skipped, expired.map(warning)].into_iter().flatten().collect())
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
                _ => 0,
            };
            self.done = Undone { rows: self.done.rows + rows, transactions: self.done.transactions + 1, revision };
            self.writer.command.get_or_insert(revision);
        }
        Ok(is_complete)
    }

    /// Proposes the next transaction, and returns its revision.
    async fn propose(&mut self, write: Write, is_last: bool) -> Result<u64, Stop> {
        // The digest tells another request from this one, and another plan's transaction from this one's.
        let digest = u128::from(self.request_hash) << 64 | idempotency_key(b"-", &write)?.digest >> 64;
        let batch = if is_last { LAST.into() } else { self.done.transactions.to_string() };
        match self.writer.write(batch, digest, write).await {
            Ok(applied) => Ok(applied.revision),
            Err(failure) if matches!(failure.code, Code::Conflict | Code::IdempotencyKeyReused) => {
                Err(Stop::Outdated(failure))
            }
            Err(failure) => Err(Stop::Failed(failure)),
        }
    }
}

/// Why an attempt stopped.
enum Stop {
    /// A schema has changed, or the same request is running elsewhere: a new plan may succeed.
    Outdated(Failure),
    Failed(Failure),
}

impl From<Failure> for Stop {
    fn from(failure: Failure) -> Stop {
        Stop::Failed(failure)
    }
}

/// The next transaction, the number of its rows, and the rest.
async fn next_write(mut reverts: Reverts) -> Result<Option<(Write, u64, Reverts)>, Failure> {
    blocking(move || Ok(reverts.next_write().map_err(store_failure)?.map(|(write, rows)| (write, rows, reverts)))).await
}
