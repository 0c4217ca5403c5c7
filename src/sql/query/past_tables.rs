//! Tables of the past inside a statement: `"users@41"` is the table `users` as of revision 41.
//!
//! Each becomes a virtual table under that name, which reads a view of its own. It gets an id that no stored table has,
//! because the analysis of a statement tells tables apart by their ids. Its reads are not recorded, as the past does not
//! change. Only the connections of a sender's own statements have such tables, and none of them is used again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;

use super::connection::estimate;
use super::environment::Environment;
use super::session::Session;
use crate::errors::{SqlError, ended};
use crate::limits::QueryCancellation;
use crate::plan::with_term_columns;
use crate::text::tree::{Arena, Tree};
use crate::text::{Moment, Tokens, lex, split_past_name, unquote};
use crate::vtab::vtab::{self, Registration};
use ddb_model::{Code, Failure, Table, TableOption};
use ddb_store::{PastTable, View, check_may_block};

/// What the virtual table of such a name reads.
pub(crate) struct PastSource {
    pub(crate) view: View,
    /// Its schema in that view.
    pub(crate) stored: Arc<Table>,
    /// The same with its `term_columns`.
    pub(crate) scanned: Arc<Table>,
    /// The schema as a statement sees it.
    alias: Arc<Table>,
}

/// The tables of the past that a request has named so far.
pub(crate) struct PastTables {
    /// The request's snapshot, without the writes of its transaction.
    pub(crate) snapshot: View,
    /// In the script of an undo, `"users@snapshot"` names a table of that snapshot.
    pub(crate) is_for_undo: bool,
    /// Set when that script has checked its migration.
    pub(crate) traces: Mutex<crate::migration::Traces>,
    /// By their names in lower case.
    sources: Mutex<BTreeMap<String, Arc<PastSource>>>,
    /// By revision, the tables that the script of an undo names. They are read together, when the first one is needed.
    unread: Mutex<BTreeMap<u64, BTreeSet<String>>>,
}

/// The names of tables at revisions that stand anywhere in a text.
fn names_by_revision(text: &str) -> BTreeMap<u64, BTreeSet<String>> {
    let mut names = BTreeMap::<u64, BTreeSet<String>>::new();
    for word in lex(text).map(|(range, _)| &text[range]).filter(|word| word.starts_with('"') && word.contains('@')) {
        if let Some((table, Moment::Revision(revision))) = split_past_name(&unquote(word)) {
            names.entry(revision).or_default().insert(table.into());
        }
    }
    names
}

/// The names of tables of the past that a statement reads.
fn past_names(tokens: &Tokens<'_>, tree: &Tree<'_>) -> BTreeSet<String> {
    let names = tree.stored_tables().map(|table| tokens.name(table.name));
    names.filter(|name| split_past_name(name).is_some()).map(String::from).collect()
}

fn add_source(
    sources: &mut BTreeMap<String, Arc<PastSource>>,
    name: &str,
    PastTable { view, table: stored }: PastTable,
) -> Arc<PastSource> {
    // The index of an FTS5 table has the documents of today.
    let options = stored.options().iter().filter(|option| !matches!(option, TableOption::FullText(_))).cloned();
    let mut alias = Table::clone(&stored).with_options(options.collect());
    alias.name = name.into();
    alias.id = u32::MAX - sources.len() as u32;
    let source = PastSource { view, scanned: with_term_columns(&stored), stored, alias: Arc::new(alias) };
    sources.entry(name.to_ascii_lowercase()).or_insert(Arc::new(source)).clone()
}

impl PastTables {
    /// `None` if the text can name none.
    pub(crate) fn of(text: &str, snapshot: &View, is_for_undo: bool) -> Option<Arc<PastTables>> {
        let unread = Mutex::new(if is_for_undo { names_by_revision(text) } else { BTreeMap::new() });
        let new = || PastTables {
            snapshot: snapshot.clone(),
            is_for_undo,
            traces: Mutex::default(),
            sources: Mutex::default(),
            unread,
        };
        (is_for_undo || text.contains('@')).then(|| Arc::new(new()))
    }

    /// `None` if the name has no such meaning.
    pub(crate) fn get(
        &self,
        name: &str,
        env: &Environment,
        cancellation: &QueryCancellation,
    ) -> Result<Option<Arc<PastSource>>, SqlError> {
        let mut sources = self.sources.lock();
        if let Some((_, Moment::Revision(revision))) = split_past_name(name)
            && let Some(tables) = self.unread.lock().remove(&revision)
        {
            let tables: Vec<&str> = tables.iter().map(String::as_str).collect();
            // If one of them fails, each is read alone, and so gets its own error.
            for (table, past) in tables.iter().zip(self.read(&tables, revision, env, cancellation).unwrap_or_default())
            {
                add_source(&mut sources, &Moment::Revision(revision).name_of(table), past);
            }
        }
        if let Some(source) = sources.get(&name.to_ascii_lowercase()) {
            return Ok(Some(source.clone()));
        }
        let past = match split_past_name(name) {
            Some((table, Moment::Revision(revision))) => self.read(&[table], revision, env, cancellation)?.pop(),
            Some((table, Moment::Snapshot)) if self.is_for_undo => {
                let table = self.snapshot.table(table)?;
                env.reads.iter().for_each(|reads| reads.add_whole(&table));
                Some(PastTable { view: self.snapshot.clone(), table })
            }
            _ => None,
        };
        Ok(past.map(|past| add_source(&mut sources, name, past)))
    }

    fn read(
        &self,
        tables: &[&str],
        revision: u64,
        env: &Environment,
        cancellation: &QueryCancellation,
    ) -> Result<Vec<PastTable>, SqlError> {
        if let Some(table) = tables.first().filter(|_| env.remote.is_some()) {
            let message = format!("the past of table \"{table}\" can only be read beside tables of its own shard");
            return Err(Failure::new(Code::CrossShard, message).hint("read all tables with --at and a time").into());
        }
        check_may_block().map_err(|_| ended(cancellation))?;
        let memory = Mutex::new(env.budget.empty());
        let reserve = move |bytes: usize| memory.lock().grow_to(bytes.next_multiple_of(4_096));
        Ok(self.snapshot.past_tables(tables, revision, reserve)??)
    }
}

impl Session {
    /// Registers the tables of the past that a statement reads, and returns them. Its views must read none.
    pub(super) fn register_past(
        &self,
        tokens: &Tokens<'_>,
        tree: &Tree<'_>,
        views: &[Arc<Table>],
    ) -> Result<Vec<Arc<Table>>, SqlError> {
        let Some(past) = &self.env.past else { return Ok(Vec::new()) };
        for definition in views.iter().filter_map(|view| view.view()) {
            let tokens = Tokens::new(&definition.select, &self.env.budget)?;
            let arena = Arena::new(&self.env.budget);
            for name in past_names(&tokens, &arena.statement(&tokens, tokens.indexes())?) {
                self.view().table(&name)?;
            }
        }
        let mut tables = Vec::<Arc<Table>>::new();
        for name in past_names(tokens, tree) {
            let Some(source) = past.get(&name, &self.env, self.cancellation())? else { continue };
            let table = source.alias.clone();
            self.connection.shared.is_single_use.store(true, Ordering::Relaxed);
            let rows = estimate(source.view.rows(&source.stored)?);
            if self.connection.registered.borrow_mut().insert(table.id, (table.clone(), rows)).is_none() {
                let registration = Registration {
                    shared: self.connection.shared.clone(),
                    table: with_term_columns(&table),
                    stored: source.stored.clone(),
                    past: Some(source),
                    rows,
                    clash: None,
                    plans: Arc::default(),
                };
                vtab::add(&self.connection.sqlite, registration).map_err(|error| self.map_error(&error))?;
            }
            if tables.iter().all(|other| other.id != table.id) {
                tables.push(table);
            }
        }
        Ok(tables)
    }
}

#[cfg(test)]
mod tests {
    use crate::query::ask;
    use crate::transaction::Tables;
    use ddb_model::Code;

    /// Returns the revision before the changes.
    fn changed_users() -> (Tables, u64) {
        let tables = Tables::with(
            "PRAGMA sqlite_types = EXACT; CREATE TABLE users (mail TEXT PRIMARY KEY, name TEXT UNIQUE, city TEXT);
             INSERT INTO users VALUES ('a', 'Ahmed', 'Cairo'), ('b', 'Sara', 'Doha'), ('c', NULL, 'Oslo')",
        );
        let revision = tables.store.view().revision();
        let changes = "DELETE FROM users WHERE mail = 'a'; UPDATE users SET mail = 'a', name = 'Ahmed' WHERE mail = 'b';
            UPDATE users SET name = 'Lina' WHERE mail = 'c'; ALTER TABLE users DROP COLUMN city; INSERT INTO users VALUES ('d', 'Sara')";
        tables.write(changes).unwrap();
        (tables, revision)
    }

    #[test]
    fn past_is_read_beside_the_present_and_by_its_keys() {
        let (tables, revision) = changed_users();
        let line = |text: &str| tables.line(&text.replace('#', &revision.to_string()));
        assert_eq!(
            line("SELECT mail, old.city FROM users LEFT JOIN \"Users@#\" AS old USING (mail) ORDER BY 1"),
            "a,Cairo c,Oslo d,null"
        );
        assert_eq!(
            line("SELECT city FROM \"users@#\" WHERE mail IN ('b', 'd') OR name IS NULL ORDER BY 1"),
            "Doha Oslo"
        );
        assert_eq!(line("SELECT city, (SELECT count(*) FROM 'users@#') FROM [users@#] WHERE name = 'Sara'"), "Doha,3");
        assert!(line("EXPLAIN QUERY PLAN SELECT * FROM \"users@#\" WHERE mail = 'a'").contains("mail"));
    }

    #[test]
    fn write_reads_a_past_without_its_own_changes_and_does_not_depend_on_it() {
        let (tables, revision) = changed_users();
        let output = tables.run(&format!("CREATE TABLE t AS SELECT * FROM \"users@{revision}\"")).unwrap();
        assert!(output.script.seen.is_empty() && output.reads.is_empty());
        let last = tables.store.view().revision();
        tables
            .write(&format!(
                "DROP TABLE users; CREATE TABLE t (a); INSERT INTO t (a) SELECT mail FROM \"users@{last}\""
            ))
            .unwrap();
        assert_eq!(tables.line("SELECT a FROM t ORDER BY a"), "a c d");
    }

    #[test]
    fn name_has_no_such_meaning_elsewhere() {
        let (tables, revision) = changed_users();
        let past = format!("\"users@{revision}\"");
        assert_eq!(tables.line(&format!("WITH {past} AS (SELECT 7 AS \"ann@42\") SELECT \"ann@42\" FROM {past}")), "7");
        tables.write(&format!("CREATE VIEW v AS SELECT * FROM {past}; CREATE TABLE t (a)")).unwrap();
        tables.write(&format!("CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT * FROM {past}; END")).unwrap();
        for text in [
            format!("SELECT * FROM {past}, v"),
            format!("INSERT INTO t (a) SELECT mail FROM {past}"),
            format!("DELETE FROM {past}"),
            format!("DROP TABLE {past}"),
            "SELECT * FROM \"users@snapshot\"".into(),
            "SELECT * FROM \"users@-1\"".into(),
            format!("SELECT * FROM \"v@{}\"", tables.store.view().revision()),
        ] {
            assert_eq!(tables.write(&text).unwrap_err().code, Code::TableNotFound, "{text}");
        }
        assert_eq!(ask(&tables.store.view(), "SELECT * FROM \"users@99\"").err().unwrap().code, Code::BadRequest);
    }
}
