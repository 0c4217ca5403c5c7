//! Refuses the undo of a migration for missing rights, or for what has happened to schemas since. The plan checks this, and
//! its script does so again whenever it runs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::definition::{index_name, is_same_declaration, is_same_definition, is_same_text};
use super::migration::{Migration, Pair};
use crate::catalog::generate::separate_indexes;
use crate::text::alike;
use crate::{SqlError, TableReferences};
use ddb_model::{Code, Failure, ForeignKey, Need, Table, TableRight};
use ddb_store::{Ancestry, ChangedObject, View};

pub(crate) fn refusal(code: Code, why: &str, hint: impl Into<String>) -> Failure {
    Failure::new(code, format!("{why}; nothing was changed")).hint(hint)
}

fn kind_of(table: &Table) -> &'static str {
    if table.view().is_some() { "view" } else { "table" }
}

struct Preconditions<'a> {
    migration: &'a Migration,
    /// As the sender sees it, and with all tables.
    view: &'a View,
    whole: View,
    /// What has happened since the migration, by the names in lower case that each table or view has had.
    later: BTreeMap<String, Vec<ChangedObject>>,
}

impl Migration {
    /// Checks the sender's rights, and then the schemas.
    pub(crate) fn check(&self, view: &View) -> Result<(), SqlError> {
        self.check_rights(view)?;
        let checks = Preconditions::new(self, view)?;
        self.pairs().try_for_each(|pair| checks.check_definition(pair))?;
        checks.check_old_names()?;
        checks.check_dependents(|name| self.redefines(name))?;
        checks.check_history()
    }

    /// Refuses to put these dropped tables back in the place of their copies, if something later names one of those. Unless
    /// a script could revert the migration, only copies with further columns count.
    ///
    /// # Errors
    /// That refusal, or the history is damaged.
    pub fn check_undrop(&self, view: &View, tables: &[String], is_scripted: bool) -> Result<(), SqlError> {
        let is_checked = |pair: &Pair| pair.is_rebuilt() && (is_scripted || pair.added_columns().next().is_some());
        let copies = tables.iter().filter(|name| self.tables_named(name).any(is_checked));
        let copies: BTreeSet<String> = copies.map(|name| name.to_ascii_lowercase()).collect();
        if copies.is_empty() {
            return Ok(());
        }
        Ok(Preconditions::new(self, view)?.check_dependents(|name| copies.contains(&name.to_ascii_lowercase()))?)
    }

    fn check_rights(&self, view: &View) -> Result<(), SqlError> {
        for pair in self.pairs().filter(|pair| pair.old_header_value().is_none()) {
            let (right, word) =
                if pair.is_redefined { (TableRight::Schema, "schema") } else { (TableRight::Write, "write") };
            for table in pair.states() {
                if !view.may_see(&table.name) {
                    let why = format!("{} changed a {} that this login may not read", self.label(), kind_of(table));
                    return Err(refusal(Code::Forbidden, &why, format!("the undo needs the right {word} on it")).into());
                }
                view.check(Need::Table(right, &table.name))?;
            }
        }
        let old_tables = self.tables.iter().filter_map(|pair| pair.old.as_ref());
        let has_triggers = view.triggers().any(|(_, trigger)| trigger.tables.iter().any(|name| self.has_name(name)))
            || old_tables.into_iter().any(|table| table.has_triggers());
        if has_triggers || self.old_header().next().is_some() {
            view.check(Need::ALL_SCHEMAS)?;
        }
        for pair in &self.tables {
            if let Some((old, revision)) = pair.old.as_ref().zip(pair.unnamed_at) {
                view.check_may_bring_back(old, revision, pair.new.is_none() || pair.is_rebuilt())??;
            }
        }
        let past = view.readable_past()?;
        Ok(self.pairs().flat_map(Pair::states).try_for_each(|table| past.check(&table.name, self.start + 1))?)
    }
}

impl<'a> Preconditions<'a> {
    fn new(migration: &'a Migration, view: &'a View) -> Result<Preconditions<'a>, SqlError> {
        let (summary, mut later) = (view.summarize(migration.end, view.revision())?, BTreeMap::<_, Vec<_>>::new());
        for changed in summary.tables.values().chain(summary.views.values()) {
            for table in changed.before.iter().chain(&changed.after) {
                later.entry(table.name.to_ascii_lowercase()).or_default().push(changed.clone());
            }
        }
        Ok(Preconditions { migration, view, whole: view.privileged(), later })
    }

    fn present(&self, name: &str) -> Option<Arc<Table>> {
        self.whole.named_ignoring_case(name).into_iter().min_by_key(|table| table.name != name)
    }

    /// The later changes of the tables and views that have had this name.
    fn changes_of(&self, name: &str) -> impl Iterator<Item = &ChangedObject> {
        self.later.get(&name.to_ascii_lowercase()).into_iter().flatten()
    }

    /// What had the name of a present table or view when the migration ended.
    fn after_migration(&self, present: &Arc<Table>) -> Option<Arc<Table>> {
        let mut changes = self.changes_of(&present.name).peekable();
        match changes.peek() {
            None => Some(present.clone()),
            Some(_) => changes.filter_map(|own| own.before.clone()).find(|table| alike(&table.name, &present.name)),
        }
    }

    /// A table or view in a message, if the sender may know of it.
    fn shown(&self, table: &Table) -> String {
        match self.view.may_see(&table.name) {
            true => format!("{} \"{}\"", kind_of(table), table.name),
            false => format!("another {}", kind_of(table)),
        }
    }

    fn check_definition(&self, pair: &Pair) -> Result<(), Failure> {
        let field = pair.old_header_value().map(|(field, _)| field);
        let Some(table) = pair.new.as_deref().or(pair.old.as_deref().filter(|_| field.is_some())) else {
            return Ok(());
        };
        let is_unchanged = match (&pair.new, self.present(&table.name)) {
            (Some(new), Some(present)) => new.name == present.name && is_same_definition(new, &present),
            (new, present) => new.is_none() && present.is_none(),
        };
        if is_unchanged {
            return Ok(());
        }
        let label = self.migration.label();
        let why = match field {
            Some(field) => format!("{} has changed again since {label}", field.pragma()),
            None => format!("{} is no longer defined as {label} left it", self.shown(table)),
        };
        Err(refusal(Code::ConditionFailed, &why, self.undo_first(&table.name)))
    }

    /// The hint for a table or view that has been redefined since.
    fn undo_first(&self, name: &str) -> String {
        match self.changes_of(name).map(|own| own.redefined_at).max() {
            Some(revision @ 1..) => format!("undo the later changes first, beginning with: ddb undo {revision}"),
            _ => "undo the later changes first; ddb history --all lists them".into(),
        }
    }

    /// Refuses if something else has the name of a table, view, index or trigger that has to come back.
    fn check_old_names(&self) -> Result<(), Failure> {
        let own: BTreeSet<&String> = self.migration.pairs().flat_map(|pair| &pair.new).map(|new| &new.name).collect();
        let is_other = |table: &Table| !own.contains(&table.name);
        let in_use = |name: &str, user: String| {
            let why = format!("the name \"{name}\" is in use again, by {user}");
            Err(refusal(Code::TableExists, &why, format!("drop or rename {user} first")))
        };
        let (mut indexes, mut triggers) = (BTreeSet::new(), BTreeSet::new());
        for pair in self.migration.pairs() {
            let Some(old) = &pair.old else { continue };
            if let Some(present) = self.present(&old.name).filter(|present| is_other(present)) {
                return in_use(&old.name, self.shown(&present));
            }
            let returning = separate_indexes(old).filter(|_| pair.is_redefined);
            indexes.extend(returning.map(|index| index_name(old, index).to_ascii_lowercase()));
            triggers.extend(old.triggers().map(|trigger| trigger.name.to_ascii_lowercase()));
        }
        for other in self.whole.shown().filter(|table| table.has_sqlite_types() && is_other(table)) {
            let mut declared = other.indexes.iter().filter_map(|index| other.declared_index_name(index));
            if let Some(name) = declared.find(|name| indexes.contains(&name.to_ascii_lowercase())) {
                return in_use(name, format!("index \"{name}\" of {}", self.shown(other)));
            }
        }
        for (other, trigger) in self.whole.triggers().filter(|(table, _)| is_other(table)) {
            if triggers.contains(&trigger.name.to_ascii_lowercase()) {
                return in_use(&trigger.name, format!("trigger \"{}\" of {}", trigger.name, self.shown(other)));
            }
        }
        Ok(())
    }

    /// Refuses if a later foreign key, trigger or view names what the undo `redefines`.
    fn check_dependents(&self, redefines: impl Fn(&str) -> bool) -> Result<(), Failure> {
        let migration = self.migration;
        let redefined_in = |sql: &str| -> Result<Option<String>, Failure> {
            Ok(TableReferences::of(sql)?.tables.iter().find(|name| redefines(name)).cloned())
        };
        let depends = |object: String, name: &str| {
            let why =
                format!("{object} is later than {}, and names \"{name}\", which that redefined", migration.label());
            Err(refusal(Code::ConditionFailed, &why, format!("drop {object} first")))
        };
        for present in self.whole.shown().chain(self.whole.views()).filter(|table| !migration.has_name(&table.name)) {
            let then = self.after_migration(present);
            if let Some(view) = present.view()
                && then.as_ref().is_none_or(|then| !is_same_declaration(then, present))
                && let Some(name) = redefined_in(&view.select)?
            {
                return depends(self.shown(present), &name);
            }
            let is_later = |key: &&ForeignKey| then.as_ref().is_none_or(|then| !has_key(then, present, key));
            if let Some(key) = present.foreign_keys().filter(|key| redefines(&key.table)).find(is_later) {
                return depends(format!("the foreign key of {}", self.shown(present)), &key.table);
            }
            for trigger in present.triggers() {
                let existed =
                    then.iter().flat_map(|then| then.triggers()).any(|own| is_same_text(&own.sql, &trigger.sql));
                if !existed && let Some(name) = redefined_in(&trigger.sql)? {
                    return depends(format!("trigger \"{}\" of {}", trigger.name, self.shown(present)), &name);
                }
            }
        }
        Ok(())
    }

    /// Refuses if the rows that the script reads are gone, or cannot be followed.
    fn check_history(&self) -> Result<(), SqlError> {
        let (migration, mut readable) = (self.migration, self.view.retained_ids()?);
        readable.append(&mut self.view.live_ids());
        let mut ancestry = Ancestry::new(&self.whole, migration.end);
        for pair in &migration.tables {
            let reads_rows = pair.has_other_content() || pair.added_columns().next().is_some();
            for table in pair.states() {
                self.view.check_not_moved(&table.name, migration.start)?;
                if reads_rows && !readable.contains(&table.id) {
                    let why =
                        format!("the rows that table \"{}\" had at {} were purged", table.name, migration.label());
                    return Err(refusal(Code::Compacted, &why, "a backup may have them: ddb restore --table").into());
                }
            }
            let new = pair.new.as_deref().filter(|new| reads_rows && new.is_exact());
            let Some((new, present)) = new.and_then(|new| Some((new, self.present(&new.name)?))) else { continue };
            let has_hidden_rowid = new.has_rowid() && new.id_column().is_none();
            let what = if has_hidden_rowid && ancestry.rowids_kept_until(new.id, &present)? < migration.end {
                "was rebuilt since, which may have changed its rowids"
            } else if !ancestry.descends_from(new.id, &present)? {
                "has since been replaced by another of that name"
            } else {
                continue;
            };
            let why = format!("{} {what}", self.shown(new));
            return Err(refusal(Code::ConditionFailed, &why, self.undo_first(&new.name)).into());
        }
        Ok(())
    }
}

/// Whether `table` has a foreign key of `other`, from the same columns to the same parent.
fn has_key(table: &Table, other: &Table, key: &ForeignKey) -> bool {
    let columns = || key.columns.iter().map(|id| other.column_name(*id));
    table
        .foreign_keys()
        .any(|own| alike(&own.table, &key.table) && own.columns.iter().map(|id| table.column_name(*id)).eq(columns()))
}
