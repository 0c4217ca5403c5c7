//! Puts the statements of an undo in order, and says in words what they do to schemas.
//!
//! All checks come first. Triggers and views go next, so that none fires or is rewritten. Tables are renamed before they
//! are dropped for their copy, so that the foreign keys of their children follow. Indexes, views and triggers come last.

use std::sync::Arc;

use super::reshape::Reshape;
use super::row_match::State;
use super::rows::{row_statements, text};
use crate::SqlError;
use crate::catalog::generate::{separate_indexes, table_sql};
use crate::full_text::{content_tables, has_restricted_readers, rank_statement};
use crate::index_selectively;
use crate::limits::QueryCancellation;
use crate::migration::{Migration, Pair, has_same_index, index_name, index_text, is_same_text, refusal};
use crate::query::used_tables;
use crate::text::alike;
use ddb_model::{Code, Failure, ForeignKey, Index, Table, quote_if_needed, utc_ms};
use ddb_store::{ChangedObject, RowChanges, View};

/// What a user has allowed an undo to give up.
#[derive(Clone, Copy, Debug, Default)]
pub struct UndoOptions {
    /// A later value stays where the migration has changed the same one.
    pub skips_conflicts: bool,
    /// Later values in new columns and tables are lost.
    pub discards_new: bool,
}

/// The script that reverts a migration.
#[derive(Debug)]
pub struct UndoScript {
    /// Its SQL.
    pub text: String,
    /// What it does to schemas, as lines for people.
    pub schema_changes: Vec<String>,
    /// The tables that it copies, by their old names.
    pub copied_tables: Vec<String>,
}

/// The statements of a script, by the step in which they run.
#[derive(Default)]
struct Steps {
    checks: Vec<String>,
    drop_dependents: Vec<String>,
    drop_new_tables: Vec<String>,
    rename: Vec<String>,
    drop_for_copy: Vec<String>,
    /// Each with whether its column has a foreign key.
    drop_columns: Vec<(String, bool)>,
    /// For each table that is created or written.
    tables: Vec<(String, Vec<String>)>,
    create_views: Vec<String>,
    refill: Vec<String>,
    create_triggers: Vec<String>,
}

impl Migration {
    /// Writes the script that reverts it.
    ///
    /// # Errors
    /// The reader of the view lacks a right, or later changes of schemas prevent the undo.
    pub fn script(
        &self,
        view: &View,
        options: UndoOptions,
        cancellation: &Arc<QueryCancellation>,
    ) -> Result<UndoScript, SqlError> {
        debug_assert!(self.unsupported().is_none());
        self.check(view)?;
        let whole = view.privileged();
        let mut steps = Steps::default();
        let (mut schema_changes, mut copied_tables) = (Vec::new(), Vec::new());
        self.add_triggers(&whole, &mut steps);
        self.add_views(&whole, &mut steps)?;
        let renames = self.renames(&whole);
        for (number, pair) in self.tables.iter().enumerate() {
            let reshape = self.reshape(number, &renames, cancellation)?;
            schema_changes.extend(describe_table(pair, &reshape));
            copied_tables.extend(pair.old.iter().filter(|_| reshape.is_copied).map(|old| old.name.clone()));
            self.add_table(&whole, pair, reshape, options, &mut steps);
        }
        steps.rename = renames.statements;
        for table in self.refills(&whole)? {
            if self.is_partial(&whole, &table) {
                self.check_documents_stay(&table)?;
                continue;
            }
            self.check_discloses_nothing(&whole, &table)?;
            steps.refill.push(format!("INSERT INTO {0} ({0}) VALUES ('rebuild')", quote_if_needed(&table.name)));
        }
        schema_changes.extend(self.views.iter().map(|pair| self.describe_view(pair)));
        Ok(UndoScript { text: self.write(view, &schema_changes, steps), schema_changes, copied_tables })
    }

    /// Sets aside all triggers of a table if one of them uses a table of the migration, because their order matters.
    fn add_triggers(&self, view: &View, steps: &mut Steps) {
        let is_own = |table: &Table| self.tables_named(&table.name).next().is_some();
        let is_concerned =
            |table: &&Arc<Table>| table.triggers().flat_map(|trigger| &trigger.tables).any(|name| self.has_name(name));
        for table in view.shown().filter(is_concerned) {
            steps
                .drop_dependents
                .extend(table.triggers().map(|trigger| format!("DROP TRIGGER {}", quote_if_needed(&trigger.name))));
            steps
                .create_triggers
                .extend(table.triggers().filter(|_| !is_own(table)).map(|trigger| trigger.sql.clone()));
        }
        let old_triggers = self.tables.iter().flat_map(|pair| &pair.old).flat_map(|old| old.triggers());
        steps.create_triggers.extend(old_triggers.map(|trigger| trigger.sql.clone()));
    }

    /// Also sets aside the views that are invalid for a while, as `ALTER TABLE` would refuse those, and the ones that it
    /// would rewrite although the migration has not.
    fn add_views(&self, view: &View, steps: &mut Steps) -> Result<(), Failure> {
        let mut replace = |new: Option<&Table>, old: Option<&Table>| {
            steps.drop_dependents.extend(new.map(|view| format!("DROP VIEW {}", quote_if_needed(&view.name))));
            steps.create_views.extend(old.map(table_sql));
        };
        let views = || self.views.iter().filter(|pair| pair.old_header_value().is_none());
        views().for_each(|pair| replace(pair.new.as_deref(), pair.old.as_deref()));
        let is_altered = |name: &String| self.tables_named(name).any(|pair| pair.is_redefined);
        let goes = |name: &String| self.redefines(name);
        let has_moved =
            |name: &String| self.positions_of(name).len() > 1 || self.tables_named(name).any(Pair::has_moved_columns);
        for other in view.views().filter(|other| !self.has_name(&other.name)) {
            let used =
                other.view().map(|definition| used_tables(view, &definition.select)).transpose()?.unwrap_or_default();
            if used.iter().any(is_altered) && used.iter().filter(|name| goes(name)).count() > 1
                || used.iter().any(has_moved)
            {
                replace(Some(other), Some(other));
            }
        }
        Ok(())
    }

    fn add_table(&self, view: &View, pair: &Pair, reshape: Reshape, options: UndoOptions, steps: &mut Steps) {
        let rows = row_statements(self, pair, reshape.is_copied, options);
        steps.checks.extend(rows.checks);
        let drop_table = |name: &str| format!("DROP TABLE {}", quote_if_needed(name));
        let Some(old) = &pair.old else {
            return steps.drop_new_tables.extend(pair.new.iter().map(|new| drop_table(&new.name)));
        };
        let mut statements = Vec::new();
        let stays = pair.new.as_deref().filter(|_| !reshape.is_copied);
        if let Some(new) = stays {
            let indexes = separate_indexes(new).filter(|index| !keeps_index(pair, new, index, old));
            steps
                .drop_dependents
                .extend(indexes.map(|index| format!("DROP INDEX {}", quote_if_needed(index_name(new, index)))));
            steps.drop_columns.extend(reshape.drops);
        } else {
            steps.drop_for_copy.extend(pair.new.iter().map(|_| drop_table(&old.name)));
            statements.push(table_sql(old));
            statements.extend(self.settings(view, pair, old));
        }
        statements.extend(rows.writes);
        let indexes = separate_indexes(old).filter(|index| stays.is_none_or(|new| !keeps_index(pair, old, index, new)));
        statements.extend(indexes.map(|index| index_text(old, index)));
        steps.tables.push((old.name.clone(), statements));
    }

    /// What a table that is created anew keeps besides its definition: its used ids, unenforced keys and ranking.
    fn settings(&self, view: &View, pair: &Pair, old: &Table) -> Vec<String> {
        let name = text(&old.name);
        let mut statements = Vec::new();
        let present = pair.new.as_ref().and_then(|new| view.schema_for_write(&new.name));
        if old.has_rowid() && old.external_content().is_none() {
            let later = pair.new.iter().filter(|new| new.has_rowid()).map(|new| State::present(pair, new));
            let states = [State::original(self, pair, old)].into_iter().chain(later);
            let names: Vec<String> = states.map(|state| text(&state.name())).collect();
            statements.push(format!("INSERT INTO sqlite_sequence VALUES ({name}, ddb_last_id({}))", names.join(", ")));
        }
        let old_place = |present: &Table, id: u32| {
            pair.columns.iter().position(|new| new.is_some() && *new == present.place_of(id))
        };
        for (position, key) in old.foreign_keys().enumerate() {
            let is_same = |present: &Table, own: &ForeignKey| {
                own.columns.iter().map(|id| old_place(present, *id)).eq(key.columns.iter().map(|id| old.place_of(*id)))
            };
            let today = present.and_then(|present| present.foreign_keys().find(|own| is_same(present, own)));
            if !((key.is_enforced || key.is_suspended()) && today.is_none_or(|today| today.is_enforced)) {
                statements.push(format!("SELECT ddb_no_enforce({name}, {})", position + 1));
            }
        }
        let rank = old.full_text().and_then(|declaration| declaration.rank.as_ref());
        statements.extend(rank.map(|rank| rank_statement(&old.name, rank)));
        statements
    }

    /// Whether FTS5 tables or their content have changed since, so that bringing back the old tables would not make them fit.
    ///
    /// # Errors
    /// The content is a view that cannot be read, or the history is damaged.
    pub fn outdates_documents(&self, view: &View) -> Result<bool, SqlError> {
        let (whole, live) = (view.privileged(), view.live_ids());
        // Of each pair of documents and content, those that stay.
        let mut tables = Vec::new();
        for table in self.refills(&whole)? {
            match live.contains(&table.id) {
                true => tables.push(table),
                false => {
                    let sources = content_tables(&whole, &table)?;
                    tables.extend(sources.iter().filter_map(|name| whole.schema_for_write(name)).cloned());
                }
            }
        }
        // This is only a bound. After a restart it is the same for all tables.
        let end = tables.iter().map(|table| whole.last_change(table)).max();
        let Some(end) = end.filter(|end| *end > self.end) else { return Ok(false) };
        let later = whole.summarize(self.end, end)?.tables;
        let has_changed = |own: &ChangedObject| own.rows != RowChanges::default() || own.before.is_none();
        Ok(tables.iter().filter_map(|table| later.get(&table.id)).any(has_changed))
    }

    /// Whether a trigger will keep some rows out of an FTS5 table, or change their text. `'rebuild'` would not.
    fn is_partial(&self, view: &View, documents: &Table) -> bool {
        let old_tables = self.tables.iter().filter_map(|pair| pair.old.as_ref());
        let tables = view.shown().filter(|table| !self.has_name(&table.name)).chain(old_tables);
        index_selectively(view, tables.flat_map(|table| table.triggers()), documents)
    }

    /// Refuses a migration that has changed the documents of such a table.
    fn check_documents_stay(&self, documents: &Table) -> Result<(), Failure> {
        if !self.tables_named(&documents.name).any(Pair::has_other_content) {
            return Ok(());
        }
        let why = format!(
            "it changed FTS5 table \"{}\", which a trigger fills with only some rows, or other text",
            documents.name
        );
        Err(refusal(
            Code::ConditionFailed,
            &why,
            "write the way back as a migration; \"TABLE@REVISION\" has the old rows",
        ))
    }

    /// Refuses to fill an FTS5 table for readers who may not read its content, unless a trigger has given it to them anyway.
    fn check_discloses_nothing(&self, view: &View, documents: &Table) -> Result<(), Failure> {
        let old_tables = self.tables.iter().filter_map(|pair| pair.old.as_ref());
        let mut triggers = view.shown().chain(old_tables).flat_map(|table| table.triggers());
        if !has_restricted_readers(view, documents) || triggers.any(|trigger| trigger.uses(&documents.name)) {
            return Ok(());
        }
        let why =
            format!("the undo would fill FTS5 table \"{}\" for a user who may not read its content", documents.name);
        Err(refusal(Code::Forbidden, &why, "drop that table first, or change that user's rights"))
    }

    /// The FTS5 tables whose documents or external content the migration has changed.
    fn refills(&self, view: &View) -> Result<Vec<Arc<Table>>, Failure> {
        let mut refills = Vec::new();
        let has_changed = |name: &str| self.tables_named(name).any(Pair::has_other_content) || self.has_view(name);
        let others = view.shown().filter(|table| !self.has_name(&table.name));
        for table in self.tables.iter().flat_map(|pair| &pair.old).chain(others) {
            let Some(content) = table.external_content() else { continue };
            let sources = content_tables(view, table)?;
            let mut namesakes = self.positions_of(content).iter().filter_map(|position| self.pairs().nth(*position));
            let is_lost = self.has_name(content)
                && !namesakes.any(|pair| pair.old.as_ref().is_some_and(|old| alike(&old.name, content)))
                || view.named_ignoring_case(content).is_empty() && !self.has_name(content);
            if !is_lost && (has_changed(&table.name) || sources.iter().any(|name| has_changed(name))) {
                refills.push(table.clone());
            }
        }
        Ok(refills)
    }

    fn describe_view(&self, pair: &Pair) -> String {
        let name = pair.states().next().map_or("", |view| &view.name);
        match (&pair.old, &pair.new) {
            _ if let Some((field, value)) = pair.old_header_value() => {
                format!("set {} back to {value}", field.pragma())
            }
            (None, _) => format!("drop view \"{name}\""),
            (_, None) => format!("bring back view \"{name}\""),
            _ => format!("restore view \"{name}\""),
        }
    }

    fn write(&self, view: &View, schema_changes: &[String], mut steps: Steps) -> String {
        let mut script = format!(
            "-- Reverts {} of {}. It reads this cluster's history, so it is no down migration to keep,\n\
             -- and fails on any other cluster. Run it with: ddb sql --write --yes -f FILE\n--\n",
            self.label(),
            utc_ms(self.first_write.0)
        );
        // The name of a column can have a line break.
        script.extend(schema_changes.iter().map(|line| format!("--   {}\n", line.replace(char::is_control, " "))));
        script += "\nPRAGMA undo_migration;\nPRAGMA foreign_keys = OFF;\nPRAGMA sqlite_types = EXACT;\nBEGIN;\n";
        let mut add = |comment: &str, statements: &[String]| {
            script.extend((!statements.is_empty()).then(|| format!("\n-- {comment}\n")));
            for statement in statements {
                let ends_in_comment = statement.lines().next_back().is_some_and(|line| line.contains("--"));
                script.extend([statement.as_str(), if ends_in_comment { "\n;\n" } else { ";\n" }]);
            }
        };
        let first = self.start + 1;
        let fingerprint = self.fingerprint(view);
        let check = format!(
            "SELECT {} AS schema_changes\nWHERE ddb_check_migration({first}, {}, '{fingerprint}')",
            schema_changes.len(),
            self.end
        );
        add("Fails if a later change of a schema is in the way.", &[check]);
        add(
            "Count the rows, and refuse those that cannot be reverted. A row is \"original\" before the migration,\n\
             -- \"migrated\" after it, and \"present\" before this script.",
            &steps.checks,
        );
        add("These would fire, or be in the way.", &steps.drop_dependents);
        add("The tables that the migration created.", &steps.drop_new_tables);
        add("The old names.", &steps.rename);
        add("These tables are copied. Their rows can still be read as \"NAME@snapshot\".", &steps.drop_for_copy);
        // A column cannot be dropped while a foreign key refers to it.
        steps.drop_columns.sort_by_key(|(_, has_key)| !has_key);
        add(
            "The columns that the migration added.",
            &Vec::from_iter(steps.drop_columns.into_iter().map(|(drop, _)| drop)),
        );
        steps.tables.iter().for_each(|(name, statements)| add(&format!("Table \"{name}\"."), statements));
        add("The old views.", &steps.create_views);
        add("The documents for external content.", &steps.refill);
        add("The triggers, in their old order.", &steps.create_triggers);
        let header = self.old_header().map(|(field, value)| format!("PRAGMA {} = {value}", field.pragma()));
        add("The old version.", &header.collect::<Vec<_>>());
        script + "\nCOMMIT;\n"
    }
}

/// Whether an index of one state of a table is also in the other one, once names are changed back.
fn keeps_index(pair: &Pair, table: &Table, index: &Index, other: &Table) -> bool {
    has_same_index(table, index, other) && !pair.has_moved_columns()
        || !pair.is_rewritten() && separate_indexes(other).any(|own| own.id == index.id)
}

fn describe_table(pair: &Pair, reshape: &Reshape) -> Vec<String> {
    let (old, new) = match (&pair.old, &pair.new) {
        (Some(old), Some(new)) => (old, new),
        (Some(old), None) => return vec![format!("bring back table \"{}\"", old.name)],
        (None, new) => return new.iter().map(|new| format!("drop table \"{}\"", new.name)).collect(),
    };
    let name = &old.name;
    let mut lines = Vec::new();
    lines.extend((*name != new.name).then(|| format!("rename table \"{}\" back to \"{name}\"", new.name)));
    for (column, place) in old.columns.iter().zip(&pair.columns) {
        lines.extend(match place.map(|place| &new.columns[place].name) {
            None => Some(format!("bring back column \"{}\" of table \"{name}\"", column.name)),
            Some(current) if *current == column.name => None,
            Some(current) => {
                Some(format!("rename column \"{current}\" of table \"{name}\" back to \"{}\"", column.name))
            }
        });
    }
    lines.extend(
        pair.added_columns().map(|place| format!("drop column \"{}\" of table \"{name}\"", new.columns[place].name)),
    );
    if lines.is_empty() && reshape.is_copied {
        lines.push(format!("restore the definition of table \"{name}\""));
    }
    let indexes = |table: &Table, other: &Table| -> Vec<(String, bool)> {
        let is_kept = |index: &Index| keeps_index(pair, table, index, other);
        separate_indexes(table).map(|index| (index_name(table, index).into(), is_kept(index))).collect()
    };
    let triggers = |table: &Table, other: &Table| -> Vec<(String, bool)> {
        let is_kept = |sql: &str| other.triggers().any(|own| is_same_text(&own.sql, sql));
        table.triggers().map(|trigger| (trigger.name.clone(), is_kept(&trigger.sql))).collect()
    };
    lines.extend(describe_parts("index", &indexes(old, new), &indexes(new, old)));
    lines.extend(describe_parts("trigger", &triggers(old, new), &triggers(new, old)));
    lines
}

/// Describes the indexes or triggers of a table. Each has its name, and whether the other state has it unchanged.
fn describe_parts(kind: &str, old: &[(String, bool)], new: &[(String, bool)]) -> Vec<String> {
    let has = |parts: &[(String, bool)], name: &str| parts.iter().any(|(own, _)| alike(own, name));
    let added = new.iter().filter(|(name, _)| !has(old, name)).map(|(name, _)| format!("drop {kind} \"{name}\""));
    let changed = old.iter().filter(|(_, is_kept)| !is_kept);
    let verb = |name: &str| if has(new, name) { "restore" } else { "bring back" };
    added.chain(changed.map(|(name, _)| format!("{} {kind} \"{name}\"", verb(name)))).collect()
}
