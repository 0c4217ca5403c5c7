//! Finds the shard of a write to `sqlite_sequence`, which only its selected rows tell.

use std::sync::Arc;

use super::new_ids::{ID_SEQUENCE, SequenceWrite};
use crate::catalog::{LinkedTables, Scope};
use crate::errors::SqlError;
use crate::transaction::Executor;
use ddb_model::{Code, Distribution, Failure, Reason, Refusal, Table, Value};

impl Executor<'_> {
    /// Those of the new `rows` of `sqlite_sequence` that this shard has to write. If others would change something, the
    /// request is sent to their shard, or refused.
    pub(super) fn local_sequences(
        &self,
        rows: Vec<Vec<Value>>,
        write: SequenceWrite,
    ) -> Result<Vec<Vec<Value>>, SqlError> {
        if self.env.cluster_catalog.is_none() {
            return Ok(rows);
        }
        let scope = Scope::new(self.draft.view(), &self.env);
        let mut local = Vec::new();
        let mut selected = Vec::new();
        let mut changed = Vec::new();
        for row in rows {
            let [Value::Text(name), Value::Int(last), ..] = &row[..] else { continue };
            let table = scope.find(name.trim_end_matches(ID_SEQUENCE));
            if let Some(table) = &table {
                let current = scope.sequence(table)?;
                let is_lowered = *last < current && write != SequenceWrite::Insert && table.is_exact();
                let is_relisted = current == 0 && self.changes_listing(table, write != SequenceWrite::Delete);
                if *last > current || is_lowered || is_relisted {
                    changed.push(table.clone());
                }
                selected.push(table.clone());
            }
            if table.is_none_or(|table| scope.is_local(&table)) {
                local.push(row);
            }
        }
        let deciding = if changed.is_empty() { &selected } else { &changed };
        let Some(remote) = deciding.iter().find(|table| !scope.is_local(table)) else { return Ok(local) };
        let shards = scope.view.distribution(&remote.name);
        let is_there = |table: &Arc<Table>| scope.view.distribution(&table.name) == Distribution::whole(shards.first());
        let is_free = self.uses_only_sequences();
        if is_free && deciding.iter().all(is_there) {
            return Err(Failure::from(Refusal::from(Reason::OtherShard { shard: shards.first().into() })).into());
        } else if changed.is_empty() {
            return Ok(local);
        }
        let group = LinkedTables::of(&scope.schemas()?, changed.iter().map(|table| &table.name));
        let target = if is_free { group.best_shard() } else { scope.view.shard_id() };
        let advice = if shards.is_hashed() { "leave that table out" } else { "send a request for each shard" };
        let message = format!("the write to sqlite_sequence needs several shards: \"{}\" is in {shards}", remote.name);
        Err(Failure::new(Code::CrossShard, message).hint(group.hint(advice, target, &scope.view)).into())
    }

    /// Whether no existing table ties the transaction to this shard.
    fn uses_only_sequences(&self) -> bool {
        let existed = |name: &String| self.draft.before().has_table(name);
        !self.statements.declare()
            && self.statements.changed_tables() == ["sqlite_sequence"]
            && self.env.reads.as_ref().is_none_or(|reads| !reads.table_names().iter().any(existed))
    }
}
