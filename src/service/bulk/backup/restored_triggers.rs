//! Warns about the triggers that a restore, or the undo of a drop, removes or puts out of step with their tables.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::time::Instant;

use super::restore_options::RestoreOptions;
use crate::session::Session;
use ddb_model::{Failure, ShardId, Table, placement_key};
use ddb_store::View;

/// The most names in a warning.
const MAX_NAMED: usize = 20;

fn warning<'n>(text: &str, names: impl Iterator<Item = &'n String>) -> Option<String> {
    let names: BTreeSet<_> = names.collect();
    let mut listed: Vec<_> = names.iter().take(MAX_NAMED).map(|name| format!("\"{name}\"")).collect();
    listed.extend((names.len() > MAX_NAMED).then(|| format!("and {} more", names.len() - MAX_NAMED)));
    (!names.is_empty()).then(|| format!("{text}: {}", listed.join(", ")))
}

pub(crate) fn local_tables_with_triggers(view: &View) -> Vec<Arc<Table>> {
    view.shown().filter(|table| table.has_triggers()).cloned().collect()
}

/// The warnings if the `restored` tables, by their new names, join or replace the `existing` ones.
pub(crate) fn trigger_warnings(restored: &BTreeMap<&str, Arc<Table>>, existing: &[Arc<Table>]) -> Vec<String> {
    let (replaced, kept): (Vec<_>, Vec<_>) =
        existing.iter().partition(|table| restored.contains_key(table.name.as_str()));
    let (new, kept) =
        (|| restored.values().flat_map(|table| table.triggers()), || kept.iter().flat_map(|table| table.triggers()));
    let new_names: BTreeSet<_> = new().map(|trigger| placement_key(&trigger.name)).collect();
    let is_new = |name: &&String| new_names.contains(&placement_key(name));
    let keys: BTreeSet<_> = restored.keys().map(|name| placement_key(name)).collect();
    let is_restored = |name: &String| keys.contains(&placement_key(name));
    let partial = new()
        .chain(kept())
        .filter(|trigger| trigger.tables.iter().any(is_restored) && !trigger.tables.iter().all(is_restored));
    let dropped =
        replaced.iter().flat_map(|table| table.triggers()).map(|trigger| &trigger.name).filter(|name| !is_new(name));
    let warnings = [
        warning("these triggers also use tables that stay as they are", partial.map(|trigger| &trigger.name)),
        warning("these triggers are dropped with the replaced tables", dropped),
        warning("other tables have triggers with the same names", kept().map(|trigger| &trigger.name).filter(is_new)),
    ];
    warnings.into_iter().flatten().collect()
}

impl RestoreOptions {
    /// As `trigger_warnings`, for a backup with these schemas.
    pub(super) fn trigger_warnings(&self, schemas: &[Arc<Table>], existing: &[Arc<Table>]) -> Vec<String> {
        let restored = schemas.iter().filter_map(|table| Some((self.name(&table.name)?, self.schema(table)))).collect();
        let mut warnings = trigger_warnings(&restored, existing);
        // The tables that are copied, and those that stay in the backup while their triggers use a restored one.
        let is_original = |name: &String| self.name(name) == Some(name);
        let present: BTreeSet<_> =
            existing.iter().flat_map(|table| table.triggers()).map(|trigger| &trigger.name).collect();
        let mut left_out = Vec::new();
        for table in schemas.iter().filter(|table| !is_original(&table.name)) {
            let is_copy = self.name(&table.name).is_some();
            left_out.extend(table.triggers().filter(|trigger| {
                is_copy || !present.contains(&trigger.name) && trigger.tables.iter().any(is_original)
            }));
        }
        warnings.extend(warning("these triggers are left out", left_out.iter().map(|trigger| &trigger.name)));
        warnings
    }
}

impl Session {
    /// The tables with triggers or external content, in this shard and in those.
    #[crate::boxed]
    pub(super) async fn dependent_tables(
        &self,
        shards: BTreeSet<ShardId>,
        deadline: Instant,
    ) -> Result<Vec<Arc<Table>>, Failure> {
        let is_dependent = |table: &&Arc<Table>| table.has_triggers() || table.external_content().is_some();
        let view = self.read_latest(deadline).await?;
        let mut tables: Vec<Arc<Table>> = view.shown().filter(is_dependent).cloned().collect();
        for shard in shards {
            if shard != view.shard_id() {
                let schemas =
                    self.service.schemas.fetch(&self.service.shards, shard, &self.requester.actor, deadline).await??;
                tables.extend(schemas.tables.iter().map(|(table, _)| table).filter(is_dependent).cloned());
            }
        }
        Ok(tables)
    }
}
