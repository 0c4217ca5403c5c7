//! Imports: a stream of lines is written in batches, each of which is one write.
//!
//! At most two batches and a little of the file are held in memory: the next batch is read while the previous one is
//! proposed, and then reading pauses. If the same stream is sent again with the same idempotency key, each batch takes
//! effect once.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;

use futures::future::{Either, select};

use super::convert_batch::BatchConverter;
use super::date_formats::initial_formats;
use super::import_auto::CleanLines;
use super::import_batches::Batches;
use super::import_by_key::{KeyedBatch, needs_matching};
use super::import_lines::Lines;
use super::import_request::{Import, ImportFormat};
use super::replace_table::hidden_copy;
use super::row_positions::lacks_key;
use crate::bulk::batch_writer::{BatchWriter, BulkError};
use crate::bulk::upload::Upload;
use crate::request::{RequestOptions, store_failure};
use crate::session::Session;
use ddb_ingest::{Options, Reader, Target};
use ddb_model::{
    Answer, Applied, Code, Counts, Distribution, Effect, Failure, OnConflict, PutRow, ShardId, StoredFormat, Table,
    Write, WriteOutcome,
};
use ddb_protocol::{APPEND_HINT, BadLine, Imported, RowReader, TableInfo, idempotency_key};
use ddb_shards::DryRun;
use ddb_world::time_uuid;

/// The most bad lines that an error names.
const MAX_ERRORS_SHOWN: usize = 20;

impl Session {
    /// Imports the rows of a file as it arrives.
    #[crate::boxed]
    pub async fn import(
        &self,
        import: &Import<'_>,
        upload: &mut Upload<'_>,
        options: &RequestOptions<'_>,
    ) -> Result<Imported, BulkError> {
        let mut has_batches = false;
        let result = self.import_batches(import, upload, options, &mut has_batches).await;
        let (failure, rows) = match &result {
            _ if has_batches => return result,
            Err(BulkError { failure, rows }) => (failure.clone(), *rows),
            Ok(_) if import.max_errors > 0 => (Failure::new(Code::BadRequest, "no line fits the table"), Some(0)),
            Ok(_) => return result,
        };
        let distribution = self.group().local().distribution(import.table);
        let shards: Vec<ShardId> = distribution.shards().filter(|_| distribution.is_hashed()).collect();
        let failure = self.before_first_batch(failure, &shards, options).await;
        if failure.fate == WriteOutcome::Unknown { Err(BulkError { failure, rows }) } else { result }
    }

    async fn import_batches(
        &self,
        import: &Import<'_>,
        upload: &mut Upload<'_>,
        options: &RequestOptions<'_>,
        has_batches: &mut bool,
    ) -> Result<Imported, BulkError> {
        let view = self.read_latest(options.deadline).await?;
        let (table, target) = match import.replacement {
            Some(name) => hidden_copy(self, &view, import.table, name)?,
            None => (view.table_to(import.on_conflict.right(), import.table)?, import.table.to_string()),
        };
        let mut writer = BatchWriter::new(self, options);
        writer.write_to(&view, import.table)?;
        let distribution = view.distribution(import.table);
        writer.command = self.continued_command(options)?;
        let formats = Box::pin(initial_formats(self, import, &view, &table, options)).await?;
        let mut importer = Importer {
            import,
            writer,
            table: table.clone(),
            converter: BatchConverter::new(import, &table, &view, &formats),
            target,
            distribution,
            dry_run: options.dry_run,
            is_resuming: import.on_conflict == OnConflict::Same && !distribution.is_hashed(),
            matches_by_key: import.matches_by_key(&table),
            has_costly_batches: view.has_costly_batches(&table)
                || import.on_conflict.overwrites() && view.has_actions(&table, false).map_err(store_failure)?,
            batches: 0,
            counts: Counts::default(),
            rejected: Vec::new(),
            revision: view.revision(),
            continued_at: None,
        };
        drop(view);
        let mut remarks = Vec::new();
        let result = match &import.format {
            ImportFormat::Lines(format, first_line) => {
                importer.run(import.batches(&table, Lines::new(upload, *format, import.limits, *first_line))?).await
            }
            ImportFormat::Auto(reading) => {
                let mut clean =
                    CleanLines::detect(upload, import.reader(&table, reading, &formats), import.limits).await?;
                let format = clean.format();
                let result =
                    importer.run(import.batches(&table, Lines::new(&mut clean, format, import.limits, None))?).await;
                importer.rejected.iter_mut().for_each(|bad| clean.explain(bad));
                remarks = clean.remarks();
                result.map_err(|failure| clean.map_error(failure))
            }
        };
        *has_batches = importer.batches > 0;
        importer.rejected.sort_by_key(|bad| bad.line);
        if let Err(failure) = result {
            let failure =
                self.after_schema_change(failure, &table, &importer.writer.key).unwrap_or_else(Failure::unknown);
            return Err(importer.stopped(self.redact(import.table, failure)));
        }
        remarks.extend(importer.converter.into_warnings());
        let mut imported = Imported::new(import.table, importer.counts, importer.rejected, importer.revision);
        imported.remarks = remarks;
        imported.command = importer.writer.command;
        Ok(imported)
    }
}

impl Import<'_> {
    /// Whether rows without ids are matched with existing rows by the primary key.
    fn matches_by_key(&self, table: &Table) -> bool {
        self.on_conflict != OnConflict::Error && self.takes_keys(table) && !table.is_exact()
    }

    /// Whether a row needs no id if it has the primary key.
    fn takes_keys(&self, table: &Table) -> bool {
        table.has_named_rows() && self.generate_ids.is_none()
            || self.id_column.or(self.generate_ids).or(self.replacement).is_none() && !table.key_columns().is_empty()
    }

    fn batches<'l>(&self, table: &Table, lines: Lines<'l>) -> Result<Batches<'l>, Failure> {
        table.check_unambiguous("row_id")?;
        let mut reader = RowReader::new(lines.format, table.clone(), self.id_column)
            .appending(self.append || self.takes_keys(table))
            .merging(self.on_conflict == OnConflict::Update);
        if let Some(prefix) = self.generate_ids {
            reader = reader.generate(prefix)?;
        }
        let mut batches = Batches::new(lines, reader, self.on_conflict, self.max_errors);
        if !self.append && self.takes_keys(table) {
            batches.required_key = table.name_columns().chain(table.key_columns()).collect();
        }
        Ok(batches)
    }

    /// The reader that detects the format.
    fn reader(&self, table: &Table, reading: &Options, formats: &[(String, StoredFormat)]) -> Reader {
        let info = TableInfo::new(table, 0);
        let (numbered, longest) =
            (self.generate_ids.is_some() || self.append || self.takes_keys(table), self.limits.row_bytes);
        let options = Options { numbered, longest, ..reading.clone() };
        Reader::new(
            Target::of_table(
                &table.name,
                &info.input_columns(),
                self.id_column.or(table.is_exact().then(|| table.id_name())),
                !table.is_id_column("id"),
            )
            .with_formats(formats)
            .with_required_texts(info.required_texts()),
            options,
        )
    }
}

/// An import in progress.
struct Importer<'a> {
    import: &'a Import<'a>,
    writer: BatchWriter,
    table: Arc<Table>,
    converter: BatchConverter,
    /// The name of the table in writes.
    target: String,
    distribution: Distribution,
    dry_run: bool,
    /// Whether all rows so far already existed, as in a resumed import.
    is_resuming: bool,
    matches_by_key: bool,
    /// Whether its rows may grow much, or change others through foreign keys.
    has_costly_batches: bool,
    /// The number of batches read.
    batches: u64,
    /// The counts of the answered batches.
    counts: Counts,
    rejected: Vec<BadLine>,
    revision: u64,
    /// The first line that is left, if the store has taken only a part of the current batch.
    continued_at: Option<u64>,
}

impl Importer<'_> {
    async fn run(&mut self, mut batches: Batches<'_>) -> Result<(), Failure> {
        let table = self.target.clone();
        let mut next = batches.next(&table).await;
        loop {
            let line = batches.first_line;
            for failure in std::mem::take(&mut batches.bad_lines) {
                self.reject_line(failure).map_err(|failure| self.stopped_at(line, failure))?;
            }
            let Some(mut write) = next.map_err(|failure| self.stopped_at(line, failure))? else { return Ok(()) };
            self.converter.convert_by_declaration(&mut write, batches.lines.format);
            // One at a time, or a change of leader could reorder two of them.
            let numbered = batches.take_numbered_lines();
            let mut applying = Box::pin(self.apply(write));
            let (applied, read) = match select(applying.as_mut(), Box::pin(batches.next(&table))).await {
                Either::Left((result, reading)) => (Some(result), reading.await),
                Either::Right((read, _)) => (None, read),
            };
            let result = match applied {
                Some(result) => result,
                None => match select(applying.as_mut(), pin!(batches.lines.read_ahead())).await {
                    Either::Left((result, _)) => result,
                    Either::Right(((), applying)) => applying.await,
                },
            };
            drop(applying);
            result.map_err(|failure| self.stopped_at(line, with_append_hint(failure, &numbered)))?;
            self.continued_at = None;
            next = read;
        }
    }

    /// Adds that the lines from `line` on were not imported; for a replacement, the table is unchanged.
    fn stopped_at(&self, line: u64, failure: Failure) -> Failure {
        match self.import.replacement {
            None => failure.not_imported_from(self.continued_at.unwrap_or(line)),
            Some(_) => failure,
        }
    }

    /// Records a bad line, or returns the error if there are too many, or it does not concern a line.
    fn reject_line(&mut self, failure: Failure) -> Result<u64, Failure> {
        let failure = self.converter.explain(failure);
        let concerns_batch = failure.fate == WriteOutcome::Unknown || failure.retryable;
        match BadLine::of(&failure) {
            Some(bad) if !concerns_batch && self.rejected.len() < self.import.max_errors => {
                let line = bad.line;
                self.rejected.push(bad);
                Ok(line)
            }
            _ => Err(failure),
        }
    }

    /// Applies a batch, without its bad lines if some may be left out. It takes several writes if it replaces large rows, or
    /// its triggers write much.
    async fn apply(&mut self, write: Write) -> Result<(), Failure> {
        self.batches += 1;
        let (split_id, table, columns, rows, on_conflict) = match (self.writer.part, write) {
            (Some((split_id, _)), Write::PutRows { table, columns, rows, on_conflict }) => {
                (split_id, table, columns, rows, on_conflict)
            }
            (_, write) => return self.apply_part(write).await,
        };
        // New rows fit any shard.
        let (distribution, for_new) = (self.distribution, self.distribution.pick(self.batches));
        let shard_of = |row: &PutRow| if row.row_id.is_empty() { for_new } else { distribution.shard_of(&row.row_id) };
        let (rows_before, mut parts) = (self.counts.rows(), BTreeMap::<ShardId, Vec<PutRow>>::new());
        rows.into_iter().for_each(|row| parts.entry(shard_of(&row)).or_default().push(row));
        for (shard, rows) in parts {
            self.writer.part = Some((split_id, shard));
            let part = Write::PutRows { table: table.clone(), columns: columns.clone(), rows, on_conflict };
            if let Err(failure) = self.apply_part(part).await {
                // Other shards may lack earlier lines, and have later ones.
                self.continued_at = None;
                return Err(if self.counts.rows() > rows_before && !self.dry_run {
                    failure.unknown()
                } else {
                    failure
                });
            }
        }
        Ok(())
    }

    /// Writes the rows of a batch that are in one shard.
    async fn apply_part(&mut self, mut write: Write) -> Result<(), Failure> {
        for attempt in 0.. {
            let sent = if let Write::PutRows { rows, .. } = &write { rows.len() } else { 0 };
            let retry = (self.import.on_conflict.overwrites()
                || self.writer.session.group().local().has_triggers()
                || self.matches_by_key
                || self.has_costly_batches
                || self.rejected.len() < self.import.max_errors)
                .then(|| write.clone());
            let (written, bad_line) = match self.write(write, attempt).await {
                Ok(Applied { revision, effect: Effect::Imported(counts) }) => {
                    if !self.dry_run {
                        self.revision = self.writer.last_revision.unwrap_or(revision);
                    }
                    self.counts.add(counts);
                    (counts.rows() as usize, None)
                }
                Ok(Applied { effect, .. }) => {
                    return Err(Failure::internal(format!("an import was answered with {effect:?}")));
                }
                Err(failure) => (0, Some(self.reject_line(failure.with_table_name(&self.target, self.import.table))?)),
            };
            if retry.is_none() && written < sent {
                self.continued_at = None;
                return Err(Failure::new(
                    Code::RevisionMismatch,
                    "the schema of the table or the free disk space has changed during the import",
                ));
            }
            let Some(Write::PutRows { table, columns, mut rows, on_conflict }) = retry else { break };
            rows.drain(..written.min(rows.len()));
            rows.retain(|row| Some(row.line) != bad_line);
            let Some(next) = rows.first() else { break };
            self.continued_at = (written > 0).then_some(next.line).or(self.continued_at);
            write = Write::PutRows { table, columns, rows, on_conflict };
        }
        Ok(())
    }

    async fn write(&mut self, mut write: Write, attempt: u32) -> Answer {
        let batch = if attempt == 0 { self.batches.to_string() } else { format!("{}.{attempt}", self.batches) };
        let mut lacks_ids = false;
        if self.matches_by_key
            && let Write::PutRows { rows, .. } = &mut write
        {
            // Rows with ids and rows without are written in turns.
            lacks_ids = rows.first().is_some_and(|row| row.row_id.is_empty());
            rows.truncate(rows.iter().take_while(|row| row.row_id.is_empty() == lacks_ids).count());
        }
        let digest = idempotency_key(self.writer.key.as_bytes(), &write)?.digest;
        self.converter.convert(&self.writer, &mut write).await?;
        if self.matches_by_key
            && (lacks_ids || needs_matching(&self.writer, &batch, &write).await?)
            && let Write::PutRows { table, columns, rows, on_conflict } = write.clone()
        {
            let keyed = KeyedBatch { table, columns, rows, on_conflict };
            return keyed.write(&mut self.writer, (!self.dry_run).then_some((batch, digest))).await;
        }
        if self.dry_run {
            return self.try_write(write).await;
        }
        if self.is_resuming {
            // Rows that are already equal need no log entry.
            let tried = self.try_write(write.clone()).await;
            if let Ok(Applied { effect: effect @ Effect::Imported(Counts { inserted: 0, .. }), .. }) = tried {
                return Ok(Applied { revision: self.revision, effect });
            }
            self.is_resuming = false;
        }
        let write = self.prepare(write).await?;
        self.writer.write(batch, digest, write).await
    }

    /// Gives a batch its new ids, and leaves out the rows that would make it too costly.
    async fn prepare(&self, write: Write) -> Result<Write, Failure> {
        let write = self.with_new_ids(write);
        if self.has_costly_batches { self.writer.truncate_batch(write).await } else { Ok(write) }
    }

    /// The write for a batch that may have rows without ids. Its text ids differ in each attempt, so no digest covers
    /// them.
    fn with_new_ids(&self, write: Write) -> Write {
        let is_new = |row: &PutRow| row.row_id.is_empty();
        match write {
            Write::PutRows { table, columns, rows, on_conflict } if self.import.append || rows.iter().any(is_new) => {
                let shard = self.writer.part.map_or(self.distribution.first(), |(_, shard)| shard);
                let now_ms = self.writer.session.group().now_ms();
                let mut text_ids: Vec<String> = rows
                    .iter()
                    .filter(|row| is_new(row))
                    .map(|_| self.distribution.text_id_in(shard, || self.table.uuid_as_id(time_uuid(now_ms))))
                    .collect();
                text_ids.sort_unstable();
                Write::AppendRows { table, columns, rows, on_conflict, text_ids }
            }
            write => write,
        }
    }

    /// What a batch would do to the current table.
    async fn try_write(&self, write: Write) -> Answer {
        let (session, write) = (&self.writer.session, self.prepare(write).await?);
        if let Some((_, shard)) = self.writer.part {
            let call = DryRun { actor: session.requester.actor.clone(), write };
            return session.service.shards.call(shard, &call, self.writer.deadline()).await;
        }
        let deadline = self.writer.deadline();
        session.dry_run(session.read_latest(deadline).await?, write, deadline).await
    }

    /// The error of an import that has stopped, with the lines that were left out before.
    fn stopped(&self, mut failure: Failure) -> BulkError {
        if failure.code == Code::UniqueViolation
            && self.import.on_conflict == OnConflict::Error
            && self.import.takes_keys(&self.table)
        {
            let advice = "--on-conflict update, replace or skip matches rows by the primary key";
            failure.hint = Some(failure.hint.map_or(advice.into(), |hint| format!("{hint}; {advice}")));
        }
        if failure.code == Code::RowExists && self.import.generate_ids.is_none() && lacks_key(&self.table) {
            failure = failure.hint(
                "the table has no primary key, so row_id is only a position: --append --map row_id= adds all lines as \
                 new rows, and --on-conflict replace writes back the table's own export",
            );
        }
        if !self.rejected.is_empty() {
            let mut lines: Vec<String> =
                self.rejected.iter().take(MAX_ERRORS_SHOWN).map(|bad| bad.line.to_string()).collect();
            if self.rejected.len() > MAX_ERRORS_SHOWN {
                lines.push("…".into());
            }
            let before = format!("{} bad lines before it were left out: {}", self.rejected.len(), lines.join(", "));
            failure.hint = Some(failure.hint.map_or(before.clone(), |hint| format!("{hint}; {before}")));
        }
        BulkError::after(if self.dry_run { 0 } else { self.counts.rows() }, self.writer.has_client_key, failure)
    }
}

/// A line number that is taken says nothing about the row that has it, so skipping or replacing would lose a row.
fn with_append_hint(failure: Failure, numbered_lines: &[u64]) -> Failure {
    let is_numbered = failure.line().is_some_and(|(line, _)| numbered_lines.contains(&line));
    if failure.code == Code::RowExists && is_numbered { failure.hint(APPEND_HINT) } else { failure }
}
