//! What an undo finds of changes of schemas.

use ddb_sql::Migration;
use ddb_store::View;

/// The change of schemas that an undo selects.
pub(super) enum SchemaChanges {
    None,
    /// The request or the migration allow no script, for this reason.
    Unscripted(Migration, &'static str),
    Scripted(Migration),
}

impl SchemaChanges {
    /// The warning for an undo that has only reverted rows, or `has_undropped` tables.
    pub(super) fn warning(&self, view: &View, has_undropped: bool) -> Option<String> {
        let SchemaChanges::Unscripted(migration, reason) = self else { return None };
        let has_tables_back = has_undropped || migration.has_tables_back_in(view);
        let is_whole = has_tables_back && migration.has_only_drops() || !migration.changes_schema();
        (!is_whole).then(|| format!("a change of the schema stays in place, because {reason}"))
    }
}
