//! The undo of a migration: the script that `ddb_sql` writes runs like any other SQL, as one transaction.
//!
//! Its idempotency key follows from the request alone. A repeated request therefore finds the stored results before it
//! plans, which would fail once the migration is reverted.

use std::sync::Arc;

use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_128;

use super::schema_changes::SchemaChanges;
use super::undo::{Stop, UndoTask};
use crate::request::{RequestOptions, blocking, store_failure};
use crate::sql::sql_failure;
use crate::transactions::run_blocking;
use ddb_model::{Applied, Code, Effect, Failure, LARGE_TIMEOUT, SqlParams, SqlQuery, SqlResult, utc_ms};
use ddb_protocol::{RevertedTable, Undo, UndoPreview};
use ddb_sql::{Migration, RevertedRows, UndoCounts, UndoOptions, UndoScript, explain_undo_failure};
use ddb_store::View;

impl UndoTask {
    /// Reads what the selected revisions have done to schemas.
    pub(super) async fn schema_changes(&self, view: &View) -> Result<SchemaChanges, Failure> {
        let undo = &self.undo;
        let Undo { revision, from, to, .. } = *undo;
        let first = revision.or(from).unwrap_or(0);
        let planned = view.clone();
        let read = move || {
            let first =
                if to.is_none() && planned.has_in_history(first) { planned.origin_of_step(first)? } else { first };
            Migration::read(&planned, first, to.unwrap_or(first))
        };
        let migration = if self.part.is_none() { blocking(move || read().map_err(store_failure)).await? } else { None };
        let changes = migration.map_or(SchemaChanges::None, |migration| {
            let reason = match () {
                () if undo.table.is_some() || undo.by.is_some() => Some("--table and --by revert only rows"),
                () if migration.unsupported().is_some() => migration.unsupported(),
                () if !undo.schema && !undo.sql => {
                    Some("the request lacks \"schema\": true, which ddb sends since 0.7")
                }
                () if to.is_some() && !undo.migration => Some("a range needs --migration for that"),
                () => None,
            };
            match reason {
                Some(reason) => SchemaChanges::Unscripted(migration, reason),
                None => SchemaChanges::Scripted(migration),
            }
        });
        let reason = match &changes {
            SchemaChanges::Unscripted(_, reason) if undo.needs_migration() => reason,
            // The plan for rows tells why the history lacks a revision.
            SchemaChanges::None if undo.needs_migration() && view.has_in_history(first) => {
                "it redefines no table or view"
            }
            _ => return Ok(changes),
        };
        let message = format!("this is no migration that a script can revert: {reason}; nothing was changed");
        Err(Failure::new(Code::BadRequest, message).hint("leave out --sql, --discard-new and --migration"))
    }

    /// Stored keys have the hash of this text, so its wording must not change.
    fn script_key(&self) -> String {
        let Undo { schema, sql, discard_new, migration, .. } = self.undo;
        let options = format!("schema: {schema}, sql: {sql}, discard_new: {discard_new}, migration: {migration}");
        let request = format!("{} {:x} MigrationOptions {{ {options} }}", self.writer.key, self.request_hash);
        format!("undo-{:032x}", xxh3_128(request.as_bytes()))
    }

    /// Takes the answer of an earlier attempt whose script has run. Returns whether there was one.
    pub(super) fn recall_script(&mut self, view: &View) -> Result<bool, Failure> {
        let Some((_, answer)) = view.stored_answers([self.script_key()]).map_err(store_failure)?.pop() else {
            return Ok(false);
        };
        let Applied { revision, effect: Effect::Scripted { answer: Some(results), .. } } = answer? else {
            return Ok(false);
        };
        self.take_results(revision, &results.map_err(explain_undo_failure)?);
        Ok(true)
    }

    fn take_results(&mut self, revision: u64, results: &[SqlResult]) -> UndoCounts {
        let counts = UndoCounts::of(results);
        self.done.rows = counts.tables.values().map(RevertedRows::total).sum();
        self.done.transactions = 1;
        self.done.revision = revision;
        self.done.schema_changes = Some(counts.schema_changes);
        counts
    }

    /// Writes the script, and runs it unless the request asks only for its text.
    #[crate::boxed]
    pub(super) async fn revert_migration(&mut self, view: View, migration: Migration) -> Result<(), Stop> {
        let mut session = self.writer.session.clone();
        let revision = view.revision();
        let (at_ms, by) = migration.first_write.clone();
        let options = UndoOptions { skips_conflicts: self.undo.skips_conflicts(), discards_new: self.undo.discard_new };
        let write = move |cancellation: &_| migration.script(&view, options, cancellation);
        let script = run_blocking(&session, 0, self.writer.deadline(), write).await?;
        let script = script.map_err(|error| sql_failure(error, session.group()))?;
        if self.undo.sql {
            self.done.revision = revision;
            self.done.schema_changes = Some(script.schema_changes.len() as u64);
            self.done.sql = Some(script.text);
            return Ok(());
        }
        // Nobody can tell beforehand whether it is large, and its sender gets lines of progress meanwhile.
        let timeout = self.writer.timeout.max(session.large_timeout.unwrap_or(LARGE_TIMEOUT));
        session.allow_large(Some(timeout));
        let dry_run = self.undo.dry_run;
        let key = self.script_key();
        let key = (!dry_run).then_some(key.as_str());
        let options =
            RequestOptions { key, dry_run, deadline: Instant::now() + timeout, ..RequestOptions::new(timeout) };
        let query = Arc::new(SqlQuery { text: script.text.clone(), params: SqlParams::Listed(Vec::new()) });
        let statements = session.parse(&query, options.deadline).await?;
        let committed = session.execute(&query, &statements, &options).await.map_err(|failure| match failure.code {
            Code::IdempotencyKeyReused => Stop::Outdated(failure),
            _ => Stop::Failed(explain_undo_failure(failure)),
        })?;
        let counts = self.take_results(committed.revision, &committed.results);
        self.warnings = committed.warnings;
        if dry_run {
            let by = Some(by).filter(|by| !by.is_empty());
            self.preview_migration(UndoPreview { time: utc_ms(at_ms), by, ..UndoPreview::default() }, script, counts);
        }
        Ok(())
    }

    fn preview_migration(&mut self, mut preview: UndoPreview, script: UndoScript, counts: UndoCounts) {
        preview.rows = script.schema_changes;
        for (name, rows) in counts.tables {
            let copied = script.copied_tables.contains(&name);
            let RevertedRows { changed, deleted, restored, defaulted, ref columns } = rows;
            let numbers =
                [(changed, "changed"), (deleted, "deleted"), (restored, "restored"), (defaulted, "given a default")];
            let mut parts = Vec::from_iter(copied.then(|| "copied".to_string()));
            for (count, what) in numbers.into_iter().filter(|(count, _)| *count > 0) {
                parts.push(format!("{count} {} {what}", if count == 1 { "row" } else { "rows" }));
            }
            if parts.is_empty() {
                continue;
            }
            let returning = if columns.is_empty() { String::new() } else { format!("; values return in {columns}") };
            preview.rows.push(format!("table \"{name}\": {}{returning}", parts.join(", ")));
            preview.tables.insert(name.clone(), rows.total());
            self.done.reverted_tables.insert(name, RevertedTable { copied, changed, deleted, restored, defaulted });
        }
        self.done.preview = Some(preview);
    }
}
