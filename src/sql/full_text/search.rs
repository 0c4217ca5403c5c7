//! Makes the attached indexes equal to the view of a statement while that runs.
//!
//! Mostly an index is current, and a read transaction keeps it so. Otherwise the statement takes its lock and brings it forward.
//! If the view is a draft or older than the index, it writes the difference, keeps the lock, and rolls back at its end,
//! or leaves that to `kept_changes`.

use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use rusqlite::ErrorCode;

use super::attachment::{Attachment, schema_of};
use super::index::Index;
use super::kept_changes::{self, Difference};
use super::registry::{SearchIndexes, building};
use crate::SqlError;
use crate::errors::{bad, said};
use crate::limits::unsupervised;
use crate::query::Session;
use ddb_model::RowKey;
use ddb_store::View;

/// How long a search keeps its thread for an index. It then fails, and its node tries again until the timeout.
const PATIENCE: Duration = Duration::from_millis(100);

/// With more changed rows since its view, a search builds an index of its own.
const MAX_DIFFERENCE: usize = 100_000;

/// The memory for the key of a differing row.
const KEY_BYTES: usize = 64;

/// A transaction on the indexes of a statement.
pub(crate) struct Search<'s> {
    session: &'s Session,
    attachments: Vec<Attachment>,
    /// Empty if no index had to be changed; otherwise all are locked.
    differences: Vec<Difference>,
    /// Whether the transaction stays open when this is dropped.
    is_kept: bool,
}

impl Drop for Search<'_> {
    fn drop(&mut self) {
        self.attachments.iter().flat_map(|attachment| &attachment.content).for_each(|content| content.close());
        if self.is_kept {
            self.session.connection.attachments.kept.replace(std::mem::take(&mut self.differences));
        } else {
            self.session.roll_back();
        }
        self.session.connection.attachments.is_locked.set(false);
    }
}

impl Session {
    /// Prepares those of these tables whose index is attached; `None` if there is none.
    pub(crate) fn begin_search(&self, tables: &[u32]) -> Result<Option<Search<'_>>, SqlError> {
        let attached = tables.iter().filter_map(|table| self.connection.attachments.get(*table));
        let attachments: Vec<Attachment> =
            attached.map(|known| self.attach(&known.index.table)).collect::<Result<_, _>>()?;
        if attachments.is_empty() {
            return Ok(None);
        }
        let request = self.connection.shared.request().map_err(|error| self.map_error(&error))?;
        for table in attachments.iter().map(|attachment| &attachment.index.table) {
            request.view.table(&table.name)?;
            request.note_table(table);
            self.env.reads.iter().for_each(|reads| reads.add_whole(table));
        }
        let differences = self.connection.attachments.kept.take();
        let mut search = Search { session: self, attachments, differences, is_kept: false };
        if !search.can_resume() {
            search.begin(&request.view)?;
        }
        if !search.differences.is_empty() {
            self.connection.attachments.is_locked.set(true);
            self.unrestricted(|| search.write_differences(&request.view))?;
            search.is_kept = kept_changes::is_registered(self);
        }
        Ok(Some(search))
    }

    pub(super) fn execute(&self, text: &str) -> rusqlite::Result<()> {
        self.unrestricted(|| self.connection.sqlite.prepare_cached(text)?.raw_execute().map(drop))
    }

    /// Ends the transaction on the indexes, if there is one.
    pub(super) fn roll_back(&self) {
        if !self.connection.sqlite.is_autocommit() && unsupervised(|| self.execute("ROLLBACK")).is_err() {
            self.connection.shared.is_single_use.store(true, Relaxed);
        }
    }
}

impl Search<'_> {
    /// Whether the transaction of an earlier search is still open, and has all indexes of this one.
    fn can_resume(&self) -> bool {
        let is_locked = |attachment: &Attachment| self.differences.iter().any(|kept| kept.is_for(attachment));
        !self.session.connection.sqlite.is_autocommit() && self.attachments.iter().all(is_locked)
    }

    /// Begins a new transaction. It includes the indexes of the kept one, as statements may search their tables by turns.
    fn begin(&mut self, view: &View) -> Result<(), SqlError> {
        let session = self.session;
        session.roll_back();
        for kept in self.differences.drain(..) {
            self.attachments.extend(session.connection.attachments.get(kept.lock.index.table.id));
        }
        self.attachments.sort_by_key(|attachment| attachment.index.table.id);
        self.attachments.dedup_by_key(|attachment| attachment.index.table.id);
        if self.begin_if_current(view)? {
            return Ok(());
        }
        session.roll_back();
        self.begin_with_locks(view)
    }

    /// The revision of an index, which it keeps for the rest of the transaction.
    fn pin(&self, index: &Index) -> Result<Option<u64>, SqlError> {
        let sqlite = &self.session.connection.sqlite;
        let read = || {
            sqlite.is_autocommit().then(|| self.session.execute("BEGIN")).transpose()?;
            sqlite
                .prepare_cached(&format!("SELECT revision FROM {}._ddb_state", schema_of(&index.table)))?
                .query_row([], |row| row.get::<_, Option<i64>>(0))
        };
        Ok(read().map_err(|error| self.session.index_error(index, error))?.map(i64::cast_unsigned))
    }

    fn begin_if_current(&self, view: &View) -> Result<bool, SqlError> {
        for Attachment { index, .. } in &self.attachments {
            let is_current = |revision: u64| {
                let is_unchanged = |later: &View| {
                    index.suits(later) && later.is_unchanged_since(&index.table, revision.min(view.revision()))
                };
                revision <= view.revision() && is_unchanged(view)
                    || view.latest().is_some_and(|latest| is_unchanged(&latest))
            };
            if view.drafted_keys(&index.table).next().is_some() || !self.pin(index)?.is_some_and(is_current) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn begin_with_locks(&mut self, view: &View) -> Result<(), SqlError> {
        let session = self.session;
        let mut memory = session.env.budget.empty();
        if !kept_changes::is_registered(session) {
            kept_changes::release();
        }
        let mut taken = kept_changes::take_over();
        for attachment in &mut self.attachments {
            if let Some(position) = taken.iter().position(|kept| kept.is_for(attachment)) {
                self.differences.push(taken.remove(position));
                continue;
            }
            let mut difference = catch_up(session, attachment, view, &mut taken)?;
            for key in view.drafted_keys(&attachment.index.table) {
                memory.grow(KEY_BYTES + key.0.len())?;
                difference.keys.insert(key);
            }
            self.differences.push(difference);
        }
        for difference in &self.differences {
            self.pin(&difference.lock.index)?;
        }
        self.differences.append(&mut taken);
        if self.differences.iter().all(|difference| difference.keys.is_empty() && difference.written.is_empty()) {
            self.differences.clear();
        }
        Ok(())
    }

    fn write_differences(&mut self, view: &View) -> Result<(), SqlError> {
        let session = self.session;
        for difference in &mut self.differences {
            if !self.attachments.iter().any(|attachment| difference.is_for(attachment)) {
                continue;
            }
            let Difference { lock, indexed, keys, written, .. } = difference;
            let index = &lock.index;
            let before = std::mem::replace(indexed, view.clone());
            let failed = |error| session.index_error(index, error);
            let mut write =
                index.layout.writer(&session.connection.sqlite, &schema_of(&index.table)).map_err(failed)?;
            #[cfg(test)]
            COMPARED_ROWS.set(COMPARED_ROWS.get() + keys.len());
            for key in std::mem::take(keys) {
                session.check_cancelled()?;
                write(&key, &index.images(&key, &before, view)?).map_err(failed)?;
                written.insert(key);
            }
        }
        Ok(())
    }

    /// Converts an error of the statement.
    pub(crate) fn map_error(&self, error: rusqlite::Error) -> SqlError {
        let message = said(&error).0;
        let external = self.attachments.iter().find(|attachment| {
            attachment.index.table.external_content().is_some()
                && attachment.content.iter().any(|content| content.is_open())
        });
        // Only a damaged index has a rowid without a document.
        let missing = message.strip_prefix("fts5: missing row ").and_then(|rest| rest.split(' ').next()?.parse().ok());
        let is_document = |rowid: i64| {
            self.attachments
                .iter()
                .any(|own| matches!(self.session.view().row(&own.index.table, &RowKey::int(rowid)), Ok(Some(_))))
        };
        let external = external.filter(|_| missing.is_none_or(is_document));
        match error.sqlite_error_code() {
            _ if self.session.env.report.has_error() => self.session.map_error(&error),
            Some(ErrorCode::DatabaseCorrupt)
                if let Some(Attachment { index, .. }) = external
                    && error.sqlite_extended_error_code() == Some(rusqlite::ffi::SQLITE_CORRUPT_VTAB) =>
            {
                let name = &index.layout.name;
                bad(&format!("fts5: a document of {name} is missing from its content table, or differs"))
                    .hint(format!("check its triggers, and run INSERT INTO {name}({name}) VALUES('rebuild')"))
                    .into()
            }
            Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase | ErrorCode::SystemIoFailure) => {
                self.attachments.iter().for_each(|attachment| attachment.index.discard());
                self.session.index_error(&self.attachments[0].index, error)
            }
            _ if ["fts5: syntax error", "no such column", "unterminated string", "unknown special query"]
                .iter()
                .any(|start| message.starts_with(start)) =>
            {
                bad(&message)
                    .hint("in a full-text query, put words with punctuation in double quotes: MATCH '\"e-mail\"'")
                    .into()
            }
            _ => self.session.map_error(&error),
        }
    }
}

/// Locks an index, and brings it to the committed rows of a view or, if it is past those, to the latest ones. It releases
/// the `others` before it waits.
fn catch_up(
    session: &Session,
    attachment: &mut Attachment,
    view: &View,
    others: &mut Vec<Difference>,
) -> Result<Difference, SqlError> {
    let (indexes, table, began) = (SearchIndexes::of(view), attachment.index.table.clone(), Instant::now());
    loop {
        let is_built = attachment.index.is_built.load(Relaxed);
        let may_leave = indexes.is_maintained() && !attachment.is_private;
        if may_leave && began.elapsed() >= PATIENCE {
            return Err(building(&table).into());
        }
        session.check_cancelled()?;
        let wait = || {
            others.clear();
            attachment.index.lock(if is_built { PATIENCE } else { PATIENCE / 10 })
        };
        let mut lock = match attachment.index.lock(Duration::ZERO).or_else(wait) {
            Some(lock) => lock,
            None if may_leave => return Err(building(&table).into()),
            None => continue,
        };
        let target = match attachment.is_private {
            true => Some(view.committed_rows()),
            false if is_built && !view.is_speculative() && lock.can_reach(view.revision()) => Some(view.clone()),
            false => view.latest().filter(|latest| lock.index.suits(latest)),
        };
        match target.as_ref().map(|target| indexes.step(&mut lock, target)).transpose() {
            Ok(Some(false)) => {}
            Ok(None) => *attachment = session.attach(&table)?,
            Err(SqlError::Refused(failure))
                if failure.code == ddb_model::Code::IndexBuilding && is_built && !attachment.is_private =>
            {
                *attachment = session.attach(&table)?
            }
            Err(error) => return Err(error),
            Ok(Some(true))
                if let Some(target) = target
                    && let Some(keys) = target.keys_changed_since(&table, view.revision(), MAX_DIFFERENCE)? =>
            {
                return Ok(Difference::new(lock, target, keys));
            }
            Ok(Some(true)) => *attachment = session.attach_private(&table)?,
        }
    }
}

#[cfg(test)]
thread_local! {
    /// The number of rows that searches have compared with their indexes.
    pub(super) static COMPARED_ROWS: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}
