//! Makes views follow a rename of an exact table or of its columns. SQLite rewrites their texts.

use super::translate_ddl::Declared;
use crate::SqlError;
use crate::catalog::Scratch;
use crate::catalog::generate::table_sql;
use crate::errors::{bad, said};
use crate::transaction::Executor;
use crate::trigger::{outline, used_tables};
use ddb_model::{Definition, Table, TableKind, Write};
use ddb_store::View;

impl Executor<'_> {
    /// Applies these `ALTER TABLE` statements to the views that read `table` in `before`.
    pub(crate) fn rename_in_views(&mut self, before: &View, table: &Table, changes: &[String]) -> Result<(), SqlError> {
        self.notes.reads.iter().for_each(|reads| reads.note_catalog(crate::catalog::Kind::Master));
        for view in before.clone().privileged().views().filter(|view| !view.is_temporary()) {
            let Some(definition) = view.view() else { continue };
            let mut used = used_tables(before, &definition.select)?;
            if !used.contains(&table.name) {
                continue;
            }
            if before.may_see(&view.name) && used.iter().any(|name| *name != table.name && !before.may_see(name)) {
                // SQLite's verdict would tell which tables and columns exist.
                return Err(bad(&format!("view \"{}\" also uses a table that you may not read", view.name))
                    .hint("drop the view first")
                    .into());
            }
            used.insert(view.name.clone());
            let mut statements: Vec<String> =
                used.iter().filter_map(|name| before.schema_for_write(name)).map(|table| outline(table)).collect();
            statements.push(format!("PRAGMA legacy_alter_table = {}", self.settings.legacy_alter_table));
            statements.extend_from_slice(changes);
            match Scratch::with(&statements, (self.cancellation, &self.notes.budget), |scratch| {
                scratch.sql_of(&view.name)
            })? {
                Ok(text) if text == table_sql(view) => {}
                _ if !before.may_see(&view.name) => return Err(bad("a view depends on the name").into()),
                Ok(text) => self.replace_view(view, &text)?,
                Err(error) => return Err(bad(&said(&error).0).hint("drop the view first").into()),
            }
        }
        Ok(())
    }

    fn replace_view(&mut self, old: &Table, text: &str) -> Result<(), SqlError> {
        let Declared::View { name, view, .. } = *self.parse_declaration(text, TableKind::Ddb)? else { return Ok(()) };
        self.step(&old.name, Write::Define(Definition::DropView { name: old.name.clone() }))?;
        self.step(&old.name, Write::Define(Definition::CreateView { name, view }))?;
        old.source().map_or(Ok(()), |source| {
            self.set_source(ddb_model::TableSource { sql: Some(text.into()), ..source.clone() })
        })
    }
}
