//! The undo of a drop or a replacement: one write, in the shard that has retained the tables.

use super::schema_changes::SchemaChanges;
use super::undo::{Stop, UndoTask};
use crate::bulk::backup::{local_tables_with_triggers, trigger_warnings};
use crate::history::plan_memory;
use crate::request::blocking;
use crate::sql::sql_failure;
use ddb_model::{Code, Detail, Distribution, Effect, Failure, Reason, Write, WriteOutcome};
use ddb_store::{UndoScope, UndropPlan, View};

impl UndoTask {
    /// As `undrop`. If a script can revert the migration, that is preferred wherever this would not revert all of it.
    pub(super) async fn try_undrop(
        &mut self,
        view: &View,
        scope: &UndoScope,
        changes: &SchemaChanges,
    ) -> Result<bool, Stop> {
        let SchemaChanges::Scripted(migration) = changes else { return self.undrop(view, scope, changes).await };
        if self.undo.sql || !migration.has_only_drops() {
            return Ok(false);
        }
        let (checked, present) = (migration.clone(), view.clone());
        let outdates_documents = blocking(move || Ok(checked.outdates_documents(&present))).await?;
        if outdates_documents.map_err(|error| sql_failure(error, self.writer.session.group()))? {
            return Ok(false);
        }
        match self.undrop(view, scope, changes).await {
            // The table that took the name has changed since.
            Err(Stop::Failed(Failure { code: Code::ConditionFailed | Code::TableExists, .. }))
                if migration.has_rebuild_in(view) =>
            {
                Ok(false)
            }
            // Its columns or its name have changed, and been changed back.
            Err(Stop::Failed(Failure { code: Code::BadRequest, .. })) => Ok(false),
            result => result,
        }
    }

    /// Brings back the tables that the selected revision has dropped; returns false if it has dropped none.
    #[crate::boxed]
    async fn undrop(&mut self, view: &View, scope: &UndoScope, changes: &SchemaChanges) -> Result<bool, Stop> {
        let (planned, selected) = (view.clone(), scope.clone());
        let Some(UndropPlan { undrop, record, rows, warnings, schemas }) =
            blocking(move || Ok(planned.plan_undrop(&selected, &mut plan_memory()))).await??
        else {
            return Ok(check_shard(view, scope).map(|()| false)?);
        };
        let restored = schemas.iter().map(|table| (table.name.as_str(), table.clone().into())).collect();
        let warnings =
            warnings.into_iter().chain(trigger_warnings(&restored, &local_tables_with_triggers(view))).collect();
        let names: Vec<String> = undrop.tables.iter().map(|table| table.name.clone()).collect();
        if let SchemaChanges::Scripted(migration) | SchemaChanges::Unscripted(migration, _) = changes {
            let (migration, view, names) = (migration.clone(), view.clone(), names.clone());
            let is_scripted = matches!(changes, SchemaChanges::Scripted(_));
            let checked = blocking(move || Ok(migration.check_undrop(&view, &names, is_scripted))).await?;
            checked.map_err(|error| sql_failure(error, self.writer.session.group()))?;
        }
        let (service, here) = (self.writer.session.service.clone(), Distribution::whole(view.shard_id()));
        // A drop gives the name back to main.
        let elsewhere: Vec<String> = names.iter().filter(|name| view.distribution(name) != here).cloned().collect();
        let write = Write::Undrop(undrop);
        // Apply holds up all writes while it checks foreign keys, so a refusal is better found here.
        if let Err(failure) = service.dry_run(view.clone(), write.clone(), self.writer.deadline()).await
            && !matches!(reason(&failure), Some(Reason::KeyAcrossShards { parent, .. } | Reason::TriggerAcrossShards { table: parent, .. })
                if elsewhere.iter().any(|name| name.eq_ignore_ascii_case(parent)))
        {
            return Err(explain(failure).into());
        }
        let mut revision = view.revision();
        if !elsewhere.is_empty() {
            self.claim_names(elsewhere, here).await.map_err(explain)?;
        }
        if !self.undo.dry_run {
            let write = match record {
                Some(record) => self.script(vec![write, record], Effect::Undropped { tables: names.clone(), rows }),
                None => write,
            };
            revision = self.propose(write, true).await?;
        }
        self.done.rows = rows;
        self.done.transactions = 1;
        self.done.revision = revision;
        self.done.tables = names;
        self.warnings = warnings;
        Ok(true)
    }

    /// Moves names to this shard. A dry run only checks that they are free.
    async fn claim_names(&self, names: Vec<String>, here: Distribution) -> Result<(), Failure> {
        let (shards, deadline) = (&self.writer.session.service.shards, self.writer.deadline());
        if !self.undo.dry_run {
            return shards.move_names(names, here, deadline).await;
        }
        for name in &names {
            if shards.is_name_used(name, deadline).await? {
                return Err(UndropPlan::name_in_use(name));
            }
        }
        Ok(())
    }
}

/// A request with a table goes to the shard of that name, which has no record of a drop in another one.
fn check_shard(view: &View, scope: &UndoScope) -> Result<(), Failure> {
    let is_foreign = view.shard().is_some_and(|local| local.map.shard_of_revision(scope.from) != local.id);
    match scope.table.as_ref().filter(|_| is_foreign && scope.to.is_none()).map(|name| view.table(name)) {
        Some(Err(failure)) if failure.code == Code::TableNotFound => {
            Err(failure.hint("to bring back a table that was dropped in another shard, leave out --table"))
        }
        _ => Ok(()),
    }
}

fn reason(failure: &Failure) -> Option<&Reason> {
    if let Some(Detail::Refusal(reason)) = failure.detail() { Some(reason) } else { None }
}

/// The error of a step before the write, with advice for an undo.
fn explain(failure: Failure) -> Failure {
    let hint = match reason(&failure) {
        Some(Reason::TableExists { table }) => return UndropPlan::name_in_use(table),
        Some(Reason::NoParent { parent, .. }) => format!("bring back table {parent} or its rows first"),
        Some(Reason::NoParentKey { parent, .. }) => format!("give table {parent} these unique columns again"),
        Some(Reason::KeyAcrossShards { parent, .. }) => format!("bring table {parent} back to that shard first"),
        Some(Reason::TriggerAcrossShards { table, .. }) => {
            return failure.clone().hint(format!("bring table {table} back to that shard first"));
        }
        _ => return Failure { fate: WriteOutcome::NotApplied, ..failure },
    };
    Failure { code: Code::ForeignKeyViolation, ..failure.hint(hint) }
}
