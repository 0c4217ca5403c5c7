//! An undo of rows fires no triggers. So it must not get past one that refuses writes, and has to do itself what those of an
//! FTS5 table would.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::bulk::documents::{RESTRICTED, depends_on, is_content, outdated_warning};
use crate::request::store_failure;
use ddb_model::{Code, Failure, Need, Table, TableRight};
use ddb_sql::{DocumentMapping, has_raise, has_restricted_readers, index_selectively};
use ddb_store::{DerivedTable, Reverts, UndoSample, UndoScope, View};

/// Only who could drop these triggers may go round one with `RAISE`.
pub(super) fn check_guards(view: &View, triggers: &BTreeSet<String>) -> Result<(), Failure> {
    let Some((table, _)) = view.triggers().find(|(_, own)| triggers.contains(&own.name) && has_raise(own)) else {
        return Ok(());
    };
    let hint =
        format!("an undo fires no triggers, and one of table \"{}\" can refuse writes; ask an admin", table.name);
    view.check(Need::ALL_SCHEMAS).map_err(|failure| failure.hint(hint))
}

/// What a plan means for the FTS5 tables whose external content it changes.
#[derive(Default)]
pub(super) struct DocumentPlan {
    /// Those that it writes in place of triggers, and so without a right.
    pub(super) written_for_triggers: BTreeSet<String>,
    /// Those to fill after its last write.
    pub(super) refills: Vec<String>,
    pub(super) warnings: Vec<String>,
}

impl DocumentPlan {
    /// Also makes the transactions write the documents of their rows. `skips_rows` says that the plan leaves out conflicts.
    pub(super) fn new(
        view: &View,
        scope: &UndoScope,
        sample: &UndoSample,
        skips_rows: bool,
        reverts: &mut Reverts,
    ) -> Result<DocumentPlan, Failure> {
        let (whole, mut plan) = (view.privileged(), DocumentPlan::default());
        for documents in whole.shown().filter(|table| table.full_text().is_some()) {
            let name = &documents.name;
            let is_reverted = sample.tables.contains_key(name);
            if documents.external_content().is_none() {
                plan.warnings
                    .extend(sample.renumbered.first().filter(|_| is_reverted).map(|own| renumbered(own, name)));
                continue;
            }
            let is_source = |own: &&String| *own != name && depends_on(&whole, documents, own);
            let Some(content) = sample.tables.keys().find(is_source) else { continue };
            let has_new_rowids = sample.renumbered.iter().any(|own| is_source(&own));
            if index_selectively(view, whole.triggers().map(|(_, trigger)| trigger), documents) {
                // Only what the triggers wrote for the selected changes tells which documents those rows had.
                if has_new_rowids || !selects_all_documents(&whole, scope, documents)? {
                    return Err(partial_index(view, name, scope));
                }
                continue;
            }
            // The reverted documents fit their rows, unless some of those stay, or have got other rowids.
            let are_fit = is_reverted && !skips_rows && !has_new_rowids;
            let Some(content) = whole.schema_for_write(content).filter(|_| !are_fit) else { continue };
            if has_restricted_readers(view, documents) {
                plan.warnings.extend(view.may_see(name).then(|| outdated_warning(name, RESTRICTED)));
                continue;
            }
            let has_trigger = content.triggers().any(|trigger| trigger.uses(name));
            let may_write = view.check(Need::Table(TableRight::Write, name)).is_ok();
            match derived(documents, content).filter(|_| may_write || has_trigger) {
                Some(table) => {
                    plan.written_for_triggers.extend((!may_write).then(|| name.clone()));
                    reverts.maintain(table);
                }
                None if may_write => plan.refills.push(name.clone()),
                None if view.may_see(name) => plan.warnings.push(outdated_warning(name, "you may not write it")),
                None => {}
            }
        }
        Ok(plan)
    }
}

/// Whether the FTS5 table is within the scope, and was there for all of its changes.
fn selects_all_documents(whole: &View, scope: &UndoScope, documents: &Table) -> Result<bool, Failure> {
    let then = whole.schema_at(documents.id, scope.from).map_err(store_failure)?;
    Ok(scope.table.is_none() && then.revision <= scope.from)
}

fn partial_index(view: &View, documents: &str, scope: &UndoScope) -> Failure {
    let table = if view.may_see(documents) { format!("FTS5 table \"{documents}\"") } else { "an FTS5 table".into() };
    let message = format!("a trigger fills {table} with only some rows, or other text; nothing was written");
    let hint = match scope.table {
        Some(_) => "leave out --table, so that its documents are reverted too",
        None => "drop that table first, and then create and fill it again; or copy the rows from an earlier revision",
    };
    Failure::new(Code::ConditionFailed, message).hint(hint)
}

fn derived(documents: &Arc<Table>, content: &Table) -> Option<DerivedTable> {
    let mapping = DocumentMapping::new(documents, content).filter(|_| is_content(documents, &content.name))?;
    let derive = Box::new(move |key: &_, values: &_| mapping.document(key, values));
    Some(DerivedTable { table: documents.clone(), source: content.id, derive })
}

fn renumbered(table: &str, documents: &str) -> String {
    format!(
        "rows of the rebuilt table \"{table}\" have new rowids, so FTS5 table \"{documents}\" may find the wrong rows; \
         fill it again if it uses their rowids"
    )
}
