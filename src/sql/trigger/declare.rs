//! Creates and drops triggers, and makes them follow renames. SQLite checks and rewrites their texts.

use std::sync::Arc;

use crate::SqlError;
use crate::catalog::generate::table_sql;
use crate::catalog::{Kind, Scratch};
use crate::ddl::check_rename;
use crate::errors::{bad, refused, said};
use crate::query::used_tables;
use crate::text::{alike, quoted};
use crate::transaction::Executor;
use ddb_model::{Alteration, Code, Definition, Effect, Failure, MAIN, Need, Table, Trigger, Write, quote_if_needed};

/// The most triggers of a table, and the most bytes of their texts. Each change of its schema writes them again.
const MAX_TRIGGERS: usize = 200;
const MAX_BYTES: usize = 512 << 10;

pub(crate) fn alterations(write: &Write) -> &[Alteration] {
    match write {
        Write::AlterTable { changes, .. } | Write::Define(Definition::AlterTable { changes, .. }) => changes,
        _ => &[],
    }
}

/// Whether the views of a table have to follow its renames, as in SQLite.
pub(crate) fn binds_views(table: &Table) -> bool {
    table.is_exact() && !table.is_temporary()
}

/// The statements that change the same names as a write.
pub(crate) fn alter_statements(table: &Table, write: &Write) -> Vec<String> {
    let columns = alterations(write).iter().filter_map(|change| match change {
        Alteration::Add(spec) => Some(format!("ADD COLUMN {}", quoted(&spec.name))),
        Alteration::Rename { from, to } => Some(format!("RENAME COLUMN {} TO {}", quoted(from), quote_if_needed(to))),
        Alteration::Drop { column } => Some(format!("DROP COLUMN {}", quoted(column))),
        _ => None,
    });
    let changes = columns.chain(write.renamed_table().map(|(_, to)| format!("RENAME TO {}", quoted(to))));
    changes.map(|change| format!("ALTER TABLE {} {change}", quoted(&table.name))).collect()
}

/// The declaration of a view, or of a table with nothing but its names.
pub(crate) fn outline(table: &Table) -> String {
    let names = table
        .columns
        .iter()
        .map(|column| column.name.as_str())
        .chain((table.id_column().is_none() && !table.is_exact()).then_some("row_id"));
    match table.view() {
        Some(_) => table_sql(table),
        None if table.full_text().is_some() => table_sql(table),
        None => format!(
            "CREATE TABLE {} ({}{})",
            quoted(&table.name),
            names.map(quoted).collect::<Vec<_>>().join(", "),
            // A view may count the columns of `*`.
            if table.is_exact() { "" } else { ", _revision" }
        ),
    }
}

impl Executor<'_> {
    /// The tables that have a `selected` trigger.
    fn owners(&self, selected: impl Fn(&Trigger) -> bool) -> Vec<Arc<Table>> {
        let mut owners: Vec<_> = self
            .draft
            .view()
            .triggers()
            .filter(|(_, trigger)| selected(trigger))
            .map(|(table, _)| table.clone())
            .collect();
        owners.dedup_by_key(|table| table.id);
        owners
    }

    pub(crate) fn create_trigger(
        &mut self,
        table: &str,
        trigger: &Trigger,
        if_not_exists: bool,
    ) -> Result<(), SqlError> {
        self.draft.view().check(Need::ALL_SCHEMAS)?;
        let table = self.altered(table)?;
        let remote = self.statements.remote_schemas.as_ref();
        let is_remote = remote.is_some_and(|remote| remote.has_trigger(self.draft.before(), &trigger.name));
        if table.is_temporary() {
            return Err(refused("a temporary table has no triggers", "create an ordinary table").into());
        } else if is_remote || !self.owners(|other| alike(&other.name, &trigger.name)).is_empty() {
            return if if_not_exists {
                Ok(())
            } else {
                Err(bad(&format!("trigger {} already exists", trigger.name)).into())
            };
        }
        self.trigger_text(&[outline(&table), trigger.sql.clone()])?;
        let trigger = Arc::new(trigger.clone());
        if let Err(failure) = super::program::ParsedTrigger::new(&table, &trigger, self)?.steps {
            self.warn_about(&format!("trigger \"{}\" will fail when it fires", trigger.name), &failure);
        }
        let triggers: Vec<_> = table.triggers().cloned().chain([trigger]).collect();
        if triggers.len() > MAX_TRIGGERS || triggers.iter().map(|trigger| trigger.sql.len()).sum::<usize>() > MAX_BYTES
        {
            let limit = format!("a table can have {MAX_TRIGGERS} triggers, with {} KiB together", MAX_BYTES >> 10);
            return Err(refused(limit, "drop or merge some of them").into());
        }
        self.set_triggers(&table.name, triggers)
    }

    pub(crate) fn drop_trigger(&mut self, name: &str, if_exists: bool) -> Result<(), SqlError> {
        let owner = self.owners(|trigger| alike(&trigger.name, name)).pop();
        if owner.is_none() && if_exists {
            return Ok(());
        }
        self.draft.view().check(Need::ALL_SCHEMAS)?;
        let table = owner.ok_or_else(|| bad(&format!("no such trigger: {name}")))?;
        self.set_triggers(
            &table.name,
            table.triggers().filter(|trigger| !alike(&trigger.name, name)).cloned().collect(),
        )
    }

    /// Replaces the triggers of a table, and finds out what each uses now.
    pub(crate) fn set_triggers(&mut self, name: &str, mut triggers: Vec<Arc<Trigger>>) -> Result<(), SqlError> {
        self.altered(name)?;
        self.env.reads.iter().for_each(|reads| reads.note_catalog(Kind::Master));
        for trigger in &mut triggers {
            Arc::make_mut(trigger).tables = used_tables(&self.draft.view(), &trigger.sql)?;
            self.check_views_of(trigger)?;
        }
        self.step(name, Write::Define(Definition::SetTriggers { name: name.into(), triggers }))
    }

    /// Refuses a trigger outside shard 0 that uses a view, whose changes it could not follow.
    fn check_views_of(&self, trigger: &Trigger) -> Result<(), Failure> {
        let view = self.draft.view();
        let used = trigger.tables.iter().find(|name| view.shard_id() != MAIN && view.view_named(name).is_some());
        let Some(name) = used else { return Ok(()) };
        let message = format!("trigger \"{}\" uses view \"{name}\", so its tables must be in shard 0", trigger.name);
        let hint = self.or_move_to_main("write the view's query into the trigger", &trigger.tables);
        Err(Failure::new(Code::CrossShard, message).hint(hint))
    }

    /// Adds the tables of a new view or FTS5 table to the triggers that name it.
    pub(crate) fn follow_view(&mut self, name: &str) -> Result<(), SqlError> {
        self.owners(|trigger| trigger.uses(name))
            .iter()
            .try_for_each(|table| self.set_triggers(&table.name, table.triggers().cloned().collect()))
    }

    /// The text of the only trigger after these statements.
    fn trigger_text(&self, statements: &[String]) -> Result<String, SqlError> {
        let text = Scratch::with(statements, (self.cancellation, &self.env.budget), Scratch::trigger_sql)?;
        Ok(text.map_err(|error| bad(&said(&error).0))?)
    }

    /// Alters or renames a table. If names change, the triggers that use it follow.
    pub(crate) fn change_names(&mut self, table: &Table, write: Write) -> Result<Option<Effect>, SqlError> {
        if write.changed_names().is_none() {
            return self.step_with_effect(&table.name, write);
        }
        let (view, new_name) = (self.draft.view(), write.renamed_table().map(|(_, to)| to.to_string()));
        let (owners, changes) = (
            self.owners(|trigger| !table.is_temporary() && trigger.uses(&table.name)),
            alter_statements(table, &write),
        );
        // With this setting, the views of SQLite keep the old name too.
        if !(new_name.is_some() && self.settings.legacy_alter_table) {
            check_rename(&view, &write, self.cancellation)?;
        }
        self.set_triggers_handled(!owners.is_empty())?;
        let effect = self.step_with_effect(&table.name, write)?;
        if !owners.is_empty() && matches!(effect, Some(Effect::Altering(_))) {
            return Err(refused(
                "triggers cannot follow a rename that waits for a change of types",
                "make the changes one by one",
            )
            .into());
        }
        if let Some(to) = &new_name {
            self.steps.rename(&table.name, to);
            self.env.reads.iter().for_each(|reads| reads.renamed(table));
        }
        if binds_views(table) {
            self.rename_in_views(&view, table, &changes)?;
        }
        for owner in owners {
            let mut triggers: Vec<_> = owner.triggers().cloned().collect();
            for trigger in triggers.iter_mut().filter(|trigger| trigger.uses(&table.name)) {
                let used = used_tables(&view, &trigger.sql)?;
                let mut statements: Vec<_> =
                    used.iter().filter_map(|name| view.schema_for_write(name)).map(|table| outline(table)).collect();
                statements.extend([
                    trigger.sql.clone(),
                    format!("PRAGMA legacy_alter_table = {}", self.settings.legacy_alter_table),
                ]);
                Arc::make_mut(trigger).sql = self.trigger_text(&[&statements[..], &changes].concat())?;
            }
            self.set_triggers(new_name.as_ref().filter(|_| owner.id == table.id).unwrap_or(&owner.name), triggers)?;
        }
        Ok(effect)
    }
}
