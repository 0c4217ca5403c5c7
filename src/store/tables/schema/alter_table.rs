//! Changes of a table's columns, constraints and name, and views. The keys that refer to a table follow its changes.

use std::sync::Arc;

use crate::tables::apply::{ApplyError, WriteExecutor};
use crate::tables::change_log::TableChange;
use crate::tables::indexes::described;
use crate::tables::keys;
use crate::tables::records::encode_table;
use ddb_model::{
    AlterContext, Alteration, ColumnSpec, ColumnType, Constraint, Definition, Effect, Link, Naming, Need, Reason,
    Table, TableOption, TableRight,
};

impl WriteExecutor<'_, '_> {
    /// Applies a definition. A refusal has to be rolled back.
    pub(crate) fn define(&mut self, definition: &Definition) -> Result<Effect, ApplyError> {
        match definition {
            Definition::CreateTable { name, columns, hides_ids, changes } => {
                let is_raised = |change: &Alteration| {
                    matches!(change, Alteration::Constrain(Constraint::SetExact(_) | Constraint::RaiseLimits))
                };
                let naming = if changes.contains(&Alteration::Constrain(Constraint::AllowSqlNames)) {
                    Naming::Sql
                } else if changes.iter().any(is_raised) {
                    Naming::Long
                } else {
                    Naming::Wide
                };
                let table = self.declare_table(name, columns, naming, ddb_model::TableFlags::among(changes))?;
                let table = if *hides_ids { table.hiding_ids() } else { table };
                let table = if changes.is_empty() {
                    table
                } else {
                    self.altered(&table, changes, self.context(0, Naming::Wide))?
                };
                let has_numeric_ids = changes.contains(&Alteration::Constrain(Constraint::NumericIds));
                let table = if has_numeric_ids { table.with_numeric_ids() } else { table };
                let table = self.bind_new_keys(None, table)?;
                self.add_table(&table)?;
                Ok(described(table))
            }
            Definition::AlterTable { name, changes } => self.alter_table(name, changes, Naming::Wide),
            Definition::RenameTable { name, to } => self.rename_table(name, to, true),
            Definition::RenameTableOnly { name, to } => self.rename_table(name, to, false),
            Definition::SetSource { name, source } => {
                let table = self.load(name)?.ok_or_else(|| Reason::TableNotFound { table: name.clone() })?;
                let table = table.with_source(source.clone());
                self.batch.put(keys::table(name), encode_table(self.batch.file(), &table)?);
                self.catalog.set_table(Arc::new(table));
                Ok(Effect::Built)
            }
            Definition::SetTriggers { name, triggers } => self.set_triggers(name, triggers),
            Definition::CreateView { name, view } | Definition::CreateTemporaryView { name, view } => {
                let naming =
                    if ddb_model::STORED_SETTINGS.contains(&name.as_str()) { Naming::Internal } else { Naming::Wide };
                let table = self.declare_table(name, &[ColumnSpec::plain("id", ColumnType::Any)], naming, None)?;
                let temporary =
                    matches!(definition, Definition::CreateTemporaryView { .. }).then_some(TableOption::Temporary);
                let table =
                    table.with_options([TableOption::View(view.clone())].into_iter().chain(temporary).collect());
                self.add_table(&table)?;
                self.log_view(&table, TableChange::ViewCreated)?;
                Ok(Effect::Built)
            }
            Definition::DropView { name } => {
                let view = self.load(name)?.filter(|table| table.view().is_some() && !ddb_model::is_hidden(name));
                let view = view.ok_or_else(|| Reason::ViewNotFound { view: name.clone() })?;
                self.log_view(&view, TableChange::ViewDropped)?;
                self.remove_table(&view)?;
                Ok(Effect::Dropped)
            }
        }
    }

    fn context(&self, rows: u64, naming: Naming) -> AlterContext {
        AlterContext { rows, revision: self.revision, now_ms: self.catalog.counters.now_ms, naming }
    }

    /// The schema after these changes, by the rules of the edition.
    fn altered(&self, before: &Table, changes: &[Alteration], context: AlterContext) -> Result<Table, ApplyError> {
        let table = self.with_index_room(before, |table| table.alter_in(changes, context))?;
        Ok(if self.catalog.edition.writes_floats_as_sqlite() { table.with_sqlite_float_text(before) } else { table })
    }

    /// Changes a table without rewriting rows. They are checked for new types and constraints. A refusal has to be rolled
    /// back.
    pub(crate) fn alter_table(
        &mut self,
        name: &str,
        changes: &[Alteration],
        naming: Naming,
    ) -> Result<Effect, ApplyError> {
        let before = self.settled(name)?;
        if changes.contains(&Alteration::Constrain(Constraint::ResetIds)) {
            self.reset_ids(&before)?;
        }
        // An empty part must change as those do that have rows.
        let rows = self.row_count(name)?.max(self.catalog.hashed(name).is_some().into());
        let table = self.altered(&before, changes, self.context(rows, naming))?;
        if table.flags().is_some() || table.computed_defaults().next().is_some() {
            self.catalog.hashed(name).map_or(Ok(()), |_| table.check_hashable())?;
        }
        // Nodes route by the name of the key, even if their schema is stale.
        if table.is_exact() && self.catalog.hashed(name).is_some() && table.id_name() != before.id_name() {
            return Err(ddb_model::not_for_hashed(name, "renames of the primary key").into());
        }
        let table = self.date_new_columns(table);
        let table = self.follow_parent(&before, table)?;
        let mut table = self.bind_new_keys(Some(&before), table)?;
        if table.retypes(&before) {
            if table.rules().ne(before.rules()) {
                return Err(Reason::RetypedWithConstraints { table: name.into() }.into());
            }
            return self.await_rows(&before, table);
        }
        if naming == Naming::Ascii {
            return self.put_table(name, table);
        }
        table.forget_refusal();
        self.put_table(name, table)?;
        let builds_later =
            changes.iter().any(|change| matches!(change, Alteration::Constrain(Constraint::AddIndex(_))));
        if !builds_later {
            self.validate_at_once(&before)?;
        }
        Ok(described(Table::clone(&*self.table(name)?)))
    }

    /// Checks the keys that a change enforces against their parents, and gives them the index that suits those.
    fn bind_new_keys(&mut self, before: Option<&Table>, mut table: Table) -> Result<Table, ApplyError> {
        let was_enforced = |name: &str| {
            before.is_some_and(|before| before.foreign_keys().any(|key| key.is_enforced && key.name == name))
        };
        let child = Arc::new(table.clone());
        for key in child.foreign_keys().filter(|key| key.is_enforced && !was_enforced(&key.name)) {
            let parent = self.parent(&key.table)?;
            let is_own =
                parent.as_ref().map_or(key.table.eq_ignore_ascii_case(&child.name), |parent| parent.id == child.id);
            let link = Link::new(child.clone(), key, if is_own { Some(child.clone()) } else { parent });
            if let Some(who) = &self.catalog.asks {
                let parent = link.parent.as_ref().map_or(&key.table, |parent| &parent.name);
                self.catalog.access.check_for(who, Need::Table(TableRight::Schema, parent))?;
            }
            link.parent.iter().filter(|_| !is_own).try_for_each(|parent| parent.check_settled())?;
            if link.is_ambiguous() {
                return Err(link.mismatch().into());
            } else if link.parents.is_none() {
                // A later statement may add the unique index.
                self.catalog.key_work.check_all_later(&link, false);
            }
            if link.needs_folded_index() {
                table = table.with_keys(|own| own.ignores_case |= own.name == key.name);
                if let Ok(place) = table.index(&key.index_name()) {
                    table.remove_index(place);
                }
                table.update_key_indexes(self.row_count(&table.name)? == 0)?;
            }
        }
        Ok(table)
    }

    /// Makes the keys that refer to a table follow its new column names, and refuses to take their columns away.
    pub(crate) fn follow_parent(&mut self, before: &Arc<Table>, after: Table) -> Result<Table, ApplyError> {
        let mut after = Arc::new(after);
        for link in self.references_to(before)?.into_iter().map(Arc::new) {
            let is_own = link.child.id == before.id;
            if is_own && after.foreign_keys().all(|key| key.name != link.key.name) {
                continue;
            }
            let (ids, mut key) = (link.referenced_ids(), link.key.clone());
            for (name, id) in key.references.iter_mut().zip(&ids) {
                if let Some(id) =
                    id.filter(|id| after.place_of(*id).is_some() && after.column_name(*id) != before.column_name(*id))
                {
                    *name = after.column_name(id).into();
                }
            }
            let next = Link::new(link.child.clone(), &key, Some(after.clone()));
            if key.is_enforced && !ids.is_empty() && next.referenced_ids() != ids {
                let (table, column) = (before.name.clone(), link.referenced_names().join(", "));
                return Err(Reason::ColumnInUse { table, column, constraint: key.name }.into());
            }
            if key.is_enforced && link.parents.is_some() && next.parents.is_none() {
                self.catalog.key_work.check_children_later(&link);
            }
            if key == link.key {
                continue;
            }
            if after.retypes(before) {
                return Err(Reason::RetypedWithConstraints { table: before.name.clone() }.into());
            }
            let follow = |table: &Table| {
                table.with_keys(|own| {
                    if own.name == key.name {
                        own.references.clone_from(&key.references)
                    }
                })
            };
            if is_own { after = Arc::new(follow(&after)) } else { self.change_keys(&link.child.name, follow)? }
        }
        Ok(Arc::unwrap_or_clone(after))
    }

    /// Replaces the schema of a child, whose parent has changed.
    fn change_keys(&mut self, name: &str, change: impl FnOnce(&Table) -> Table) -> Result<(), ApplyError> {
        let mut child = change(&*self.settled(name)?);
        child.revision = self.revision;
        self.put_table(name, child).map(drop)
    }

    fn rename_table(&mut self, name: &str, to: &str, keys_follow: bool) -> Result<Effect, ApplyError> {
        self.load(name)?.map_or(Naming::Wide, |table| table.table_naming()).check("table", to)?;
        let before = self.settled(name)?;
        check_full_text_name(&before, to)?;
        if self.load(to)?.is_some() {
            return Err(Reason::TableExists { table: to.into() }.into());
        }
        let mut table = Table::clone(&before);
        for link in self.references_to(&before)? {
            if !keys_follow {
                if link.key.is_enforced {
                    self.catalog.key_work.check_children_later(&Arc::new(link));
                }
                continue;
            }
            let follow = |table: &Table| {
                table.with_keys(|own| {
                    if own.name == link.key.name {
                        own.table = to.into()
                    }
                })
            };
            if link.child.id == before.id {
                table = follow(&table)
            } else {
                self.change_keys(&link.child.name, follow)?
            }
        }
        (table.name, table.revision) = (to.into(), self.revision);
        self.list_as_referrer(&before, false)?;
        self.list_as_referrer(&table, true)?;
        self.batch.delete(keys::table(name));
        self.batch.put(keys::table(to), encode_table(self.batch.file(), &table)?);
        // For watchers and the history, one table ends and another begins with all its rows.
        self.log_readers(&before);
        self.log_table(Some(&before), &before, TableChange::Dropped)?;
        self.log_table(None, &table, TableChange::Replaced)?;
        self.catalog.rename_table(name, Arc::new(table.clone()));
        self.catalog
            .key_work
            .checks
            .iter_mut()
            .filter(|check| check.child == name)
            .for_each(|check| check.child = to.into());
        Ok(described(table))
    }
}

/// The name of an FTS5 table is also that of a hidden column.
pub(super) fn check_full_text_name(table: &Table, name: &str) -> Result<(), Reason> {
    let mut columns = table.columns.iter().map(|column| column.name.as_str()).chain(["rank"]);
    if table.full_text().is_some() && columns.any(|column| column.eq_ignore_ascii_case(name)) {
        return Err(Reason::NotForFullText { table: name.into(), what: "have the name of one of its columns".into() });
    }
    Ok(())
}
