//! Makes views follow a rename of an exact table or of its columns. SQLite rewrites their texts.
//!
//! Views are in shard 0, so they cannot change together with a table elsewhere. Such a change is refused.

use super::translate_ddl::Declared;
use crate::SqlError;
use crate::catalog::generate::table_sql;
use crate::catalog::{LinkedTables, Scratch};
use crate::errors::{bad, said};
use crate::query::used_tables;
use crate::transaction::Executor;
use crate::trigger::outline;
use ddb_model::{Code, Definition, Failure, MAIN, Table, TableKind, Write};
use ddb_store::View;

impl Executor<'_> {
    /// Applies these `ALTER TABLE` statements to the views that read `table` in `before`.
    pub(crate) fn rename_in_views(&mut self, before: &View, table: &Table, changes: &[String]) -> Result<(), SqlError> {
        let may_follow = before.views_follow(&table.name);
        if may_follow {
            self.env.reads.iter().for_each(|reads| reads.note_catalog(crate::catalog::Kind::Master));
        }
        let remote = self.statements.remote_schemas.clone();
        let mut schemas = before.privileged();
        if let Some(remote) = &remote {
            remote.require(MAIN)?;
            schemas = remote.merged_with(before)?;
        }
        let mut outdated = Vec::new();
        for view in schemas.views().filter(|view| !view.is_temporary()) {
            let Some(definition) = view.view() else { continue };
            let mut used = used_tables(&schemas, &definition.select)?;
            if !used.contains(&table.name) {
                continue;
            }
            if before.may_see(&view.name) && used.iter().any(|name| *name != table.name && !before.may_see(name)) {
                // SQLite's verdict would tell which tables and columns exist.
                return Err(bad(&format!("view \"{}\" also uses a table that you may not read", view.name))
                    .hint("drop the view first")
                    .into());
            }
            if let Some(remote) = &remote {
                let mut unknown = used.iter().filter(|name| !schemas.has_table(name));
                unknown.try_for_each(|name| remote.require(remote.latest.distribution(name).first()))?;
            }
            used.insert(view.name.clone());
            let mut statements: Vec<String> =
                used.iter().filter_map(|name| schemas.schema_for_write(name)).map(|table| outline(table)).collect();
            statements.push(format!("PRAGMA legacy_alter_table = {}", self.settings.legacy_alter_table));
            statements.extend_from_slice(changes);
            match Scratch::with(&statements, (self.cancellation, &self.env.budget), |scratch| {
                scratch.sql_of(&view.name)
            })? {
                Ok(text) if text == table_sql(view) => {}
                _ if !before.may_see(&view.name) => return Err(bad("a view depends on the name").into()),
                Ok(text) if may_follow => self.replace_view(view, &text)?,
                Ok(_) => outdated.push(format!("\"{}\"", view.name)),
                Err(error) => return Err(bad(&said(&error).0).hint("drop the view first").into()),
            }
        }
        if outdated.is_empty() { Ok(()) } else { Err(self.cannot_follow(&outdated, table).into()) }
    }

    fn cannot_follow(&self, views: &[String], table: &Table) -> Failure {
        let noun = if views.len() == 1 { "view" } else { "views" };
        let views = views.join(", ");
        let message =
            format!("{noun} {views} in shard 0 cannot follow this change of table \"{}\" in another shard", table.name);
        let advice = format!("drop the {noun} before the change and create the {noun} again afterwards");
        Failure::new(Code::CrossShard, message).hint(self.or_move_to_main(&advice, [&table.name]))
    }

    /// Refuses a new view outside shard 0, which the next catalog would remove. Only a claim of its name leads there.
    pub(super) fn check_view_shard(&self, name: &str) -> Result<(), Failure> {
        let shard = self.draft.view().shard_id();
        if shard == MAIN {
            return Ok(());
        }
        let message = format!("view \"{name}\" must be in shard 0, but shard {shard} keeps that name for a table");
        let hint = "choose another name, or first drop the triggers and foreign keys that refer to it";
        Err(Failure::new(Code::CrossShard, message).hint(hint))
    }

    /// A hint that offers to move tables of this shard to the views.
    pub(crate) fn or_move_to_main<'n>(&self, advice: &str, tables: impl IntoIterator<Item = &'n String>) -> String {
        let committed = self.draft.before();
        LinkedTables::of(&committed.privileged(), tables).hint(advice, MAIN, committed)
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
