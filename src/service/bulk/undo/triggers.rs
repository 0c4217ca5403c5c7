//! An undo of rows fires no triggers. So it must not get past one that refuses writes, and has to do itself what those of an
//! FTS5 table would.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::bulk::documents::{RESTRICTED, depends_on, is_content, outdated_warning};
use ddb_model::{Failure, Need, Table, TableRight};
use ddb_sql::{DocumentMapping, has_raise, has_restricted_readers, indexes_selectively};
use ddb_store::{DerivedTable, Reverts, UndoSample, View};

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
    pub(super) fn new(view: &View, sample: &UndoSample, skips_rows: bool, reverts: &mut Reverts) -> DocumentPlan {
        let (whole, mut plan) = (view.privileged(), DocumentPlan::default());
        for documents in whole.shown().filter(|table| table.full_text().is_some()) {
            let name = &documents.name;
            let is_partial = whole.triggers().any(|(_, trigger)| indexes_selectively(trigger, documents));
            let is_reverted = sample.tables.contains_key(name);
            // The reverted documents fit their rows, unless some of those stay, or have got other rowids. But nothing else
            // tells which rows a trigger would index.
            let are_fit = is_reverted && (is_partial || !skips_rows);
            let mut changed = sample.tables.keys().filter(|own| !are_fit || sample.renumbered.contains(*own));
            if documents.external_content().is_none() {
                plan.warnings
                    .extend(sample.renumbered.first().filter(|_| is_reverted).map(|own| renumbered(own, name)));
            } else if let Some(content) = changed.find(|own| *own != name && depends_on(&whole, documents, own))
                && let Some(content) = whole.schema_for_write(content)
            {
                if has_restricted_readers(view, documents) {
                    plan.warnings.extend(view.may_see(name).then(|| outdated_warning(name, RESTRICTED)));
                    continue;
                }
                if is_partial && !is_reverted && view.may_see(name) {
                    plan.warnings.push(not_reverted(name));
                }
                let has_trigger = content.triggers().any(|trigger| trigger.uses(name));
                let may_write = view.check(Need::Table(TableRight::Write, name)).is_ok();
                match derived(documents, content, is_partial && !is_reverted).filter(|_| may_write || has_trigger) {
                    Some(table) => {
                        plan.written_for_triggers.extend((!may_write).then(|| name.clone()));
                        reverts.maintain(table);
                    }
                    None if may_write => plan.refills.push(name.clone()),
                    None if view.may_see(name) => plan.warnings.push(outdated_warning(name, "you may not write it")),
                    None => {}
                }
            }
        }
        plan
    }
}

fn derived(documents: &Arc<Table>, content: &Table, is_partial: bool) -> Option<DerivedTable> {
    let mapping = DocumentMapping::new(documents, content).filter(|_| is_content(documents, &content.name))?;
    let derive = Box::new(move |key: &_, values: &_| mapping.document(key, values));
    Some(DerivedTable { table: documents.clone(), source: content.id, is_partial, derive })
}

fn renumbered(table: &str, documents: &str) -> String {
    format!(
        "rows of the rebuilt table \"{table}\" have new rowids, so FTS5 table \"{documents}\" may find the wrong rows; \
         fill it again if it uses their rowids"
    )
}

fn not_reverted(documents: &str) -> String {
    format!(
        "FTS5 table \"{documents}\" is not reverted, and only its triggers know which rows and texts it indexes; fill it again \
         as the application does"
    )
}
