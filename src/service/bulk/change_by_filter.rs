//! Updates and deletes by filter: the rows are found in one view and changed in batches, each of which is one write.
//!
//! A batch is all or nothing, and checks each of its rows again. Its answer contains the last row processed, where the
//! next batch continues. So if a request is sent again with the same idempotency key, even to another node, it follows
//! the batches that took effect and adds the missing ones.

mod children_first;
mod page_reuse;

use std::sync::Arc;

use self::page_reuse::Selection;
use super::batch_writer::{BatchWriter, BulkError};
use crate::request::{RequestOptions, blocking_trial, store_failure};
use crate::rows::add_side_effects;
use crate::search::{AccessPath, FilterGuard, IdBounds, MatchingRows};
use crate::session::Session;
use ddb_model::{Answer, Applied, Change, Code, Condition, Effect, Failure, Filter, RowKey, Table, TableRight, Write};
use ddb_protocol::{Changed, idempotency_key};
use ddb_store::{SideEffects, View};

/// The result of a change by filter.
pub struct BulkChanged {
    /// The answer for the client.
    pub changed: Changed,
    /// In a part of a hashed table that it has written to: the command that the next part continues.
    pub command: Option<u64>,
    /// A warning about the filters.
    pub warning: Option<String>,
}

impl Session {
    /// Changes all rows of a table that pass the filters.
    #[crate::boxed]
    pub async fn change_by_filter(
        &self,
        name: &str,
        filters: &[Filter],
        change: Change,
        options: &RequestOptions<'_>,
    ) -> Result<BulkChanged, BulkError> {
        let template = Write::ChangeRows {
            table: name.into(),
            row_ids: Vec::new(),
            filters: filters.to_vec(),
            change,
            last: false,
        };
        match self.change_in_batches(name, filters, template.clone(), options).await {
            Err(BulkError { failure, rows: None }) => {
                if failure.code == Code::TypeMismatch
                    && let Some(changed) = self.stored_change(name, &template, options)?
                {
                    return Ok(changed);
                }
                Err(self.before_first_batch(failure, &[], options).await.into())
            }
            result => result,
        }
    }

    fn change_writer(&self, view: &View, table: &str, options: &RequestOptions<'_>) -> Result<BatchWriter, Failure> {
        let mut writer = BatchWriter::new(self, options);
        writer.write_to(view, table)?;
        writer.command = self.continued_command(options)?.filter(|_| writer.part.is_some());
        Ok(writer)
    }

    /// The result of a change whose batches have all been applied under the request's key. Whether its filters are
    /// refused depends on the rows, which it has changed since.
    fn stored_change(
        &self,
        table: &str,
        template: &Write,
        options: &RequestOptions<'_>,
    ) -> Result<Option<BulkChanged>, Failure> {
        let Some(key) = options.key.filter(|_| !options.dry_run) else { return Ok(None) };
        let view = self.group().local().seen_by(&self.requester)?;
        let mut writer = self.change_writer(&view, table, options)?;
        let digest = idempotency_key(key.as_bytes(), template)?.digest;
        let keys = (1_u64..).map(|batch| writer.stored_key(batch, digest).key);
        let answers = view.stored_answers(keys).map_err(store_failure)?;
        if answers.first().is_none_or(|(stored, _)| *stored != writer.stored_key(1, digest).digest) {
            return Ok(None);
        }
        let mut changed = Changed { table: table.into(), rows: 0, transactions: 0, revision: 0 };
        // A deletion can go on after a refused batch.
        for applied in answers.into_iter().filter_map(|(_, answer)| answer.ok()) {
            writer.record(&applied);
            let Applied { revision, effect: Effect::Changed { rows, through, last } } = applied else { break };
            changed.rows += rows;
            changed.transactions += 1;
            changed.revision = revision;
            if last || through.is_none() {
                return Ok(Some(BulkChanged { changed, command: writer.command_to_continue(), warning: None }));
            }
        }
        Ok(None)
    }

    async fn change_in_batches(
        &self,
        name: &str,
        filters: &[Filter],
        mut template: Write,
        options: &RequestOptions<'_>,
    ) -> Result<BulkChanged, BulkError> {
        let view = self.read_latest(options.deadline).await?;
        let table = view.table_to(TableRight::Write, name)?;
        let writer = self.change_writer(&view, name, options)?;
        let digest = idempotency_key(writer.key.as_bytes(), &template)?.digest;
        let guard = FilterGuard::new(&self.service, &view, &table, filters).await?;
        let filters = &guard.checked.filters;
        let conditions = guard.checked.conditions.clone();
        if let Write::ChangeRows { filters: own, .. } = &mut template {
            own.clone_from(filters);
        }
        let template = self.prepare_input(template, options.deadline).await?;
        let path = AccessPath::choose(&self.service, &view, &table, &conditions, None, None).await?;
        self.trace.record_search(&table, filters, path.name(&table));
        let changed = Changed { table: name.into(), rows: 0, transactions: 0, revision: view.revision() };
        let (dry_run, has_key) = (options.dry_run, options.key.is_some());
        let mut bulk = BulkChange {
            writer,
            view,
            path,
            selection: Selection::FirstView,
            table,
            conditions,
            template,
            digest,
            dry_run,
            has_key,
            changed,
            own_revisions: Vec::new(),
            effects: SideEffects::default(),
        };
        if let Err(refusal) = bulk.check_bounds(&guard).await {
            return Err(Box::pin(bulk.refuse(refusal, options)).await.into());
        }
        let warning = match &guard.id_bounds {
            Some(bounds) => bulk.check_ids(bounds, options).await?,
            None => None,
        };
        let checked = guard.checked.clone();
        // Its view would keep the pages of deleted rows from being reused.
        drop(guard);
        let Err(mut failure) = bulk.run().await else {
            let warnings = [checked.warning(), bulk.effects.warning(), bulk.selection.warning()];
            self.trace.warnings().extend(warnings.into_iter().flatten());
            return Ok(BulkChanged { changed: bulk.changed, command: bulk.writer.command_to_continue(), warning });
        };
        let rows = if dry_run { 0 } else { bulk.changed.rows };
        if rows > 0 {
            failure = failure.after_changing(rows);
        }
        Err(BulkError::after(rows, bulk.writer.has_client_key, failure))
    }
}

/// A change in progress.
struct BulkChange {
    writer: BatchWriter,
    /// The view in which rows are found.
    view: View,
    path: AccessPath,
    selection: Selection,
    table: Arc<Table>,
    conditions: Vec<Condition>,
    /// The write for each batch, without its rows, and its digest.
    template: Write,
    digest: u128,
    dry_run: bool,
    /// Whether the request has an idempotency key, so that its batches may have been applied before.
    has_key: bool,
    changed: Changed,
    /// The revisions of its batches, in ascending order.
    own_revisions: Vec<u64>,
    /// What a dry run has found besides its own rows.
    effects: SideEffects,
}

impl BulkChange {
    fn is_deletion(&self) -> bool {
        matches!(self.template, Write::ChangeRows { change: Change::Delete, .. })
    }

    /// Refuses filters that compare unlike values.
    #[crate::boxed]
    async fn check_bounds(&self, guard: &FilterGuard) -> Result<(), Failure> {
        let (BulkChange { view, table, conditions, .. }, session, deadline) =
            (self, &self.writer.session, self.writer.deadline());
        guard.check_table(&session.service, deadline).await?;
        guard.probe_index(&session.service, &self.path).await?;
        let rows = || self.path.rows(session.group(), view, table, None, conditions);
        guard.refusal(&session.service, rows, deadline).await?.map_or(Ok(()), Err)
    }

    /// Counts what a batch would do through foreign keys and triggers.
    #[crate::boxed]
    async fn count_side_effects(&mut self, write: Write) -> Result<(), Failure> {
        let (mut effects, view, now_ms) =
            (std::mem::take(&mut self.effects), self.view.clone(), self.writer.session.group().leaders_time_ms());
        self.effects = blocking_trial(self.writer.deadline(), move || {
            add_side_effects(&mut effects, &view, &write, now_ms).map(|()| effects).map_err(store_failure)
        })
        .await?;
        Ok(())
    }

    /// Refuses a change that would take a row only because of the order of the ids. Otherwise there may be a warning.
    #[crate::boxed]
    async fn check_ids(&self, bounds: &IdBounds, options: &RequestOptions<'_>) -> Result<Option<String>, Failure> {
        let (session, deadline) = (&self.writer.session, self.writer.deadline());
        let rows = self.path.rows(session.group(), &self.view, &self.table, None, &self.conditions);
        if let Some(id) = bounds.first_misjudged(&session.service, (rows, self.conditions.clone()), deadline).await? {
            if self.dry_run {
                return Ok(Some(bounds.dry_run_warning(&id)));
            }
            return Err(self.refuse(bounds.refusal(&id), options).await);
        }
        // In a part of a hashed table, the warning of a dry run says that this part would refuse.
        Ok(bounds.warning().filter(|_| self.writer.part.is_none()))
    }

    /// The error before the first batch here. Other parts of a hashed table may have had theirs.
    async fn refuse(&self, refusal: Failure, options: &RequestOptions<'_>) -> Failure {
        let shards = self.view.distribution(&self.table.name).shards();
        let others: Vec<_> = shards.filter(|shard| *shard != self.view.shard_id()).collect();
        self.writer.session.before_first_batch(refusal, &others, options).await
    }

    async fn run(&mut self) -> Result<(), Failure> {
        let mut after: Option<RowKey> = None;
        loop {
            let (found, is_last) = self.find_ids(after.as_ref(), self.batch_rows()).await?;
            if found.is_empty() && (self.dry_run || !self.has_key) {
                return Ok(());
            }
            let write = self.batch(found, is_last);
            let applied = match self.apply(self.changed.transactions + 1, self.digest, write).await {
                Err(refusal) if self.is_blocked_by_own_row(&refusal) => {
                    return self.delete_children_first(after, refusal).await;
                }
                answer => answer?,
            };
            let Some(through) = self.count_batch(applied)? else { return Ok(()) };
            after = Some(RowKey::new(&self.table, &through)?);
            self.reuse_disk_space(after.as_ref()).await?;
        }
    }

    /// Adds a batch to the result. Returns the id of its last row if another batch follows.
    fn count_batch(&mut self, Applied { revision, effect }: Applied) -> Result<Option<String>, Failure> {
        let Effect::Changed { rows, through, last } = effect else {
            return Err(Failure::internal(format!("a change of rows was answered with {effect:?}")));
        };
        self.writer.session.trace.add_rows(0, rows);
        self.changed.rows += rows;
        self.changed.transactions += 1;
        if !self.dry_run {
            self.changed.revision = revision;
            self.own_revisions.extend((rows > 0).then_some(revision));
        }
        Ok(through.filter(|_| !last))
    }

    /// The ids of the next matching rows, and whether these are the last.
    async fn find_ids(&self, after: Option<&RowKey>, size: usize) -> Result<(Vec<String>, bool), Failure> {
        let (session, deadline) = (&self.writer.session, self.writer.deadline());
        let rows = self.path.rows(session.group(), &self.view, &self.table, after, &self.conditions);
        let rows = MatchingRows::new(self.without_later_rows(rows), self.conditions.clone());
        let (mut found, examined) = rows.first_ids(&session.service, &self.table, size + 1, deadline).await?;
        session.trace.add_rows(examined, 0);
        // Later batches may read a newer view than the first check has.
        Condition::failure_of(&self.conditions).map_or(Ok(()), Err)?;
        let is_last = found.len() <= size;
        found.truncate(size);
        Ok((found, is_last))
    }

    fn batch(&self, ids: Vec<String>, is_last: bool) -> Write {
        let mut write = self.template.clone();
        if let Write::ChangeRows { row_ids, last, .. } = &mut write {
            *row_ids = ids;
            *last = is_last;
        }
        write
    }

    async fn apply(&mut self, number: u64, digest: u128, mut write: Write) -> Answer {
        let is_deletion = self.is_deletion();
        let has_actions = self.view.has_actions(&self.table, is_deletion).map_err(store_failure)?;
        if has_actions || self.writer.session.group().local().has_costly_batches(&self.table) {
            write = self.writer.truncate_batch(write).await?;
        }
        if self.dry_run {
            let applied =
                self.writer.session.service.dry_run(self.view.clone(), write.clone(), self.writer.deadline()).await?;
            if let Effect::Changed { rows, .. } = applied.effect
                && (has_actions || self.table.has_triggers())
            {
                self.count_side_effects(write).await?;
                self.effects.subtract(&self.table.name, is_deletion, rows);
            }
            return Ok(applied);
        }
        self.writer.write(number, digest, write).await
    }
}
