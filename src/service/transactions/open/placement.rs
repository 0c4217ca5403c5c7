//! Finds the shard that a statement of an open transaction needs. Only existing tables decide it.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::messages::Restart;
use super::statement::{Placed, Source, Turn};
use crate::request::Route;
use crate::routing::Target;
use ddb_model::{Code, Failure, MAIN, ShardId};
use ddb_sql::TableReferences;
use ddb_store::View;

const MAX_LISTED_TABLES: usize = 5;

/// The names that the client may know, as in `"a", "b" in shard 1`.
fn describe<'n>(view: &View, names: impl Iterator<Item = &'n String>, shard: ShardId) -> String {
    let visible = names.filter(|name| view.may_see(name) && !ddb_model::STORED_SETTINGS.contains(&name.as_str()));
    let quoted: Vec<String> = visible.take(MAX_LISTED_TABLES).map(|name| format!("\"{name}\"")).collect();
    if quoted.is_empty() { format!("shard {shard}") } else { format!("{} in shard {shard}", quoted.join(", ")) }
}

impl Turn<'_> {
    /// Whether a table or a view has this name in the transaction's snapshot.
    pub(super) fn existed(&self, name: &str) -> bool {
        self.open.draft.as_ref().is_some_and(|draft| !draft.snapshot().named_ignoring_case(name).is_empty())
    }

    /// The existing tables and views that the transaction has used.
    pub(super) fn used_tables(&self) -> BTreeSet<String> {
        let written = self.open.draft.iter().flat_map(|draft| draft.written_tables());
        written.chain(self.open.tables.iter().cloned()).filter(|name| self.existed(name)).collect()
    }

    #[crate::boxed]
    pub(super) async fn route(&mut self, source: &Source) -> Result<Route, Failure> {
        let Turn { session, deadline, busy_deadline, .. } = *self;
        let (mut references, hint) = match source {
            Source::Query(query) => {
                let shared = query.clone();
                let parse = move || TableReferences::in_transaction(&shared.text, &shared.params);
                let references = session.analyze(query.text.len(), deadline, parse).await?;
                let hint = references.id_hint(&query.params).filter(|_| self.open.draft.is_none());
                (references, hint)
            }
            Source::Command(command) => (Arc::new(command.references()), None),
        };
        if (self.open.draft.is_some() || self.is_replay)
            && let Some(references) = Arc::get_mut(&mut references)
        {
            self.keep_existing(references).await?;
        }
        let target = Target::Sql(references.clone(), Vec::new(), hint);
        let mut failure = match session.with_leader(busy_deadline, || session.routed(&target, None, deadline)).await {
            Ok(routed) => return Ok(routed.route),
            Err(failure) => failure,
        };
        // The hint of routing covers only this statement.
        let is_whole = |name: &String| !session.group().local().distribution(name).is_hashed();
        if failure.code == Code::CrossShard
            && self.open.draft.is_some()
            && references.defined_views.is_empty()
            && references.tables.iter().all(is_whole)
        {
            let needed = Vec::from_iter(references.tables.iter().cloned());
            failure.hint = self.move_hint(needed).await.or(failure.hint);
        }
        Err(failure)
    }

    /// Leaves out the names that need no route: the transaction's temporary and new tables, and vacant names.
    async fn keep_existing(&mut self, references: &mut TableReferences) -> Result<(), Failure> {
        let Turn { session, deadline, busy_deadline, .. } = *self;
        let view = self.view()?;
        references.tables.retain(|name| !view.named_ignoring_case(name).iter().any(|table| table.is_temporary()));
        // The statement is refused here, as it would be in any shard. A route would tell whether such a table exists.
        references.tables.retain(|name| session.check_visible(std::slice::from_ref(name)).is_ok());
        if !self.session.is_sharded() || self.open.tables.iter().any(|name| view.distribution(name).is_hashed()) {
            return Ok(());
        }
        let is_table = |name: &str| view.named_ignoring_case(name).iter().any(|table| table.view().is_none());
        if self.open.draft.is_some() {
            references.tables.retain(|name| self.existed(name) || !is_table(name));
        }
        let unknown: Vec<String> = references.tables.iter().filter(|name| !self.existed(name)).cloned().collect();
        // Until an existing table decides otherwise, new tables belong in shard 0.
        let takes_new_tables = self.open.journal.is_closed || self.is_replay || view.shard_id() == MAIN;
        if takes_new_tables && !unknown.is_empty() {
            let vacant = session.with_leader(busy_deadline, || session.vacant_names(&unknown, deadline)).await?;
            references.tables.retain(|name| !vacant.contains(name));
        }
        // Routing tells by a statement's tables which indexes and triggers are in its shard.
        if references.defines && references.tables.is_empty() {
            let used = self.open.tables.iter().find(|name| self.existed(name) && view.view_named(name).is_none());
            references.tables.extend(used.cloned());
        }
        Ok(())
    }

    /// Decides what becomes of the transaction when a statement with this route needs another shard.
    #[crate::boxed]
    pub(super) async fn elsewhere(&mut self, shard: ShardId, route: &Route) -> Result<Placed, Failure> {
        let has_draft = self.open.draft.is_some();
        let may_restart = self.session.is_sharded() && !self.open.journal.is_closed;
        let needs_restart = self.open.is_relayed || !self.open.catalog_reads.is_empty();
        if self.is_replay || !(has_draft || needs_restart && may_restart) {
            return Ok(Placed::Elsewhere(shard));
        }
        self.check_not_moved(&self.session.group().local(), &self.open.tables)?;
        // The key of a hashed row must not decide where a new table lies.
        if !may_restart || has_draft && route.hashed_over.is_some() {
            return Err(self.cross_shard(shard, route).await?);
        }
        let open = &mut *self.open;
        // Nobody waits for the lock of one shard while holding that of another.
        open.lock = None;
        let savepoints = if open.journal.steps.is_empty() { &open.savepoints } else { &open.journal.savepoints };
        Ok(Placed::Restart(Arc::new(Restart {
            shard,
            mode: open.mode,
            savepoints: savepoints.clone(),
            began_with_savepoint: open.began_with_savepoint,
            steps: open.catalog_reads.steps().chain(&open.journal.steps).cloned().collect(),
            tables: route.tables.clone(),
        })))
    }

    async fn cross_shard(&mut self, shard: ShardId, route: &Route) -> Result<Failure, Failure> {
        let session = self.session;
        let view = session.group().local().seen_by(&session.requester)?;
        let message = format!(
            "the statement needs {}, but its transaction uses {}",
            describe(&view, route.tables.iter().filter(|name| view.distribution(name).contains(shard)), shard),
            describe(&view, self.used_tables().iter(), view.shard_id()),
        );
        let hint = self.move_hint(route.tables.clone()).await;
        Ok(Failure::new(Code::CrossShard, message).hint(hint.as_deref().unwrap_or("use a transaction for each shard")))
    }

    /// The hint that brings these tables together with those of the transaction.
    async fn move_hint(&mut self, mut tables: Vec<String>) -> Option<String> {
        tables.extend(self.used_tables());
        self.session.move_hint(&tables, self.open.defines_views, self.deadline).await
    }
}
