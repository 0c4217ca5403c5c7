//! Fills the FTS5 tables again whose external content a restore replaces. Each is restored with it, from its rows.

use std::sync::Arc;

use super::restore_options::RestoreOptions;
use super::restore_plan::Plan;
use crate::bulk::documents::{RESTRICTED, depends_on, is_content, outdated_warning};
use ddb_backup::Held;
use ddb_model::{Code, Failure, RowKey, Table};
use ddb_sql::{DocumentMapping, has_restricted_readers, index_selectively};
use ddb_store::View;

/// The FTS5 tables that are not in a backup, and depend on one of its tables.
#[derive(Default)]
pub(super) struct RestoredDocuments {
    /// Each with the name of its content in the backup.
    staged: Vec<(Arc<Table>, String, DocumentMapping)>,
    /// Those that are filled after the restore.
    pub(super) refills: Vec<String>,
    /// About those that are not filled.
    pub(super) warnings: Vec<String>,
}

impl RestoredDocuments {
    /// `existing` has the present tables of the shards that the backup's `schemas` go to.
    pub(super) fn new(
        view: &View,
        existing: &[Arc<Table>],
        schemas: &[Arc<Table>],
        (options, plan): (&RestoreOptions, &Plan),
    ) -> Result<RestoredDocuments, Failure> {
        let restored = || schemas.iter().filter_map(|table| Some((table, options.name(&table.name)?)));
        let stays = |name: &String| !plan.dropped.contains(name) && restored().all(|(_, own)| own != name);
        let mut found = RestoredDocuments::default();
        for documents in existing.iter().filter(|table| table.external_content().is_some() && stays(&table.name)) {
            let content = restored().find(|(table, name)| is_content(documents, name) && table.view().is_none());
            let is_outdated = content.is_some() || restored().any(|(_, name)| depends_on(view, documents, name));
            if is_outdated && has_restricted_readers(view, documents) {
                found.warnings.push(outdated_warning(&documents.name, RESTRICTED));
                continue;
            }
            let is_selective = |tables: &[Arc<Table>]| {
                index_selectively(view, tables.iter().flat_map(|table| table.triggers()), documents)
            };
            if is_outdated && (is_selective(existing) || is_selective(schemas)) {
                return Err(partial_index(&documents.name));
            }
            // A commit that replaces no table cannot replace the documents either.
            let content = content.filter(|_| options.replace && !plan.needs_move(false));
            match content.and_then(|(table, _)| Some((table, DocumentMapping::new(documents, table)?))) {
                Some((table, mapping)) => found.staged.push((documents.clone(), table.name.clone(), mapping)),
                None if is_outdated => found.refills.push(documents.name.clone()),
                None => {}
            }
        }
        Ok(found)
    }

    /// The number of tables that it adds to the restore.
    pub(super) fn count(&self) -> u64 {
        self.staged.len() as u64
    }

    /// The parts of FTS5 tables that follow from a part of the backup.
    pub(super) fn parts_for(&self, part: &Held) -> Vec<Held> {
        let staged = self.staged.iter().filter(|(_, content, _)| part.table().is_some_and(|own| own.name == *content));
        let follow = |(documents, _, mapping): &(Arc<Table>, String, DocumentMapping)| match part {
            Held::Table(_) => Some(Held::Table(documents.clone())),
            Held::Rows(_, rows) => {
                let rows = rows.iter().filter_map(|(key, values)| mapping.document(key, values));
                Some(Held::Rows(documents.clone(), rows.map(|(id, values)| (RowKey::int(id), values)).collect()))
            }
            Held::End(..) => Some(Held::End(documents.clone(), 0)),
            Held::LastNumber(..) | Held::Users(_) => None,
        };
        staged.filter_map(follow).collect()
    }
}

/// Filling such a table from all rows would let searches find those that the application keeps out.
fn partial_index(name: &str) -> Failure {
    let message =
        format!("a trigger fills FTS5 table \"{name}\" with only some rows, or other text; nothing was changed");
    Failure::new(Code::ConditionFailed, message).hint("restore it together with its content, or drop it first")
}
