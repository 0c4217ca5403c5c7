//! Puts `PRAGMA default_sqlite_types` into the backups of named databases.
//!
//! There it is always `EXACT`, and need not be stored. But a backup also fits `default`, where only the stored setting counts.

use ddb_model::{Definition, EXACT_BY_DEFAULT, ViewDefinition, Write};
use ddb_store::{Draft, StoreError, View};

/// The view with the tables and settings of a whole backup. Its revision may be higher than that of `view`.
///
/// # Errors
/// The store's file cannot be read, or is damaged.
pub fn with_exact_default(view: View) -> Result<View, StoreError> {
    if view.access().database().is_none() || view.has_table(EXACT_BY_DEFAULT) {
        return Ok(view);
    }
    let setting = Definition::CreateView { name: EXACT_BY_DEFAULT.into(), view: ViewDefinition::of_user_version(1) };
    let mut draft = Draft::new(&view)?;
    // A database with the most tables has no room for it, and neither would a restore.
    Ok(if draft.apply_whole(&Write::Define(setting))? { draft.view() } else { view })
}
