//! Tables of the past inside a statement: `"users@41"` is the table `users` as of revision 41.
//!
//! Each becomes a virtual table under that name, which reads a view of its own. It gets an id that no stored table has,
//! because the analysis of a statement tells tables apart by their ids. Its reads are not recorded, as the past does not
//! change. Only the connections of a sender's own statements have such tables, and none of them is used again.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};

use super::connection::estimate;
use super::notes::Notes;
use super::session::Session;
use crate::errors::{SqlError, ended};
use crate::limits::QueryCancellation;
use crate::plan::with_term_columns;
use crate::text::{Moment, Tokens, past_names, split_past_name};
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
    /// Whether `"users@snapshot"` names a table of that snapshot.
    shows_snapshot: bool,
    /// By their names in lower case.
    sources: Mutex<BTreeMap<String, Arc<PastSource>>>,
}

impl PastTables {
    /// `None` if the text can name none.
    pub(crate) fn of(text: &str, snapshot: &View, shows_snapshot: bool) -> Option<Arc<PastTables>> {
        let new = || PastTables { snapshot: snapshot.clone(), shows_snapshot, sources: Mutex::default() };
        (shows_snapshot || text.contains('@')).then(|| Arc::new(new()))
    }

    /// `None` if the name has no such meaning.
    pub(crate) fn get(
        &self,
        name: &str,
        notes: &Notes,
        cancellation: &QueryCancellation,
    ) -> Result<Option<Arc<PastSource>>, SqlError> {
        let mut sources = self.sources.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(source) = sources.get(&name.to_ascii_lowercase()) {
            return Ok(Some(source.clone()));
        }
        let PastTable { view, table: stored } = match split_past_name(name) {
            Some((table, Moment::Revision(revision))) => self.read(table, revision, notes, cancellation)?,
            Some((table, Moment::Snapshot)) if self.shows_snapshot => {
                let table = self.snapshot.table(table)?;
                notes.reads.iter().for_each(|reads| reads.add_whole(&table));
                PastTable { view: self.snapshot.clone(), table }
            }
            _ => return Ok(None),
        };
        // The index of an FTS5 table has the documents of today.
        let options = stored.options().iter().filter(|option| !matches!(option, TableOption::FullText(_))).cloned();
        let mut alias = Table::clone(&stored).with_options(options.collect());
        alias.name = name.into();
        alias.id = u32::MAX - sources.len() as u32;
        let source = Arc::new(PastSource { view, scanned: with_term_columns(&stored), stored, alias: Arc::new(alias) });
        sources.insert(name.to_ascii_lowercase(), source.clone());
        Ok(Some(source))
    }

    fn read(
        &self,
        table: &str,
        revision: u64,
        notes: &Notes,
        cancellation: &QueryCancellation,
    ) -> Result<PastTable, SqlError> {
        if notes.remote.is_some() {
            let message = format!("the past of table \"{table}\" can only be read beside tables of its own shard");
            return Err(Failure::new(Code::CrossShard, message).hint("read all tables with --at and a time").into());
        }
        check_may_block().map_err(|_| ended(cancellation))?;
        let memory = Mutex::new(notes.budget.empty());
        let reserve = move |bytes: usize| {
            memory.lock().unwrap_or_else(PoisonError::into_inner).grow_to(bytes.next_multiple_of(4_096))
        };
        Ok(self.snapshot.table_at(table, revision, reserve)??)
    }
}

impl Session {
    /// Registers the tables of the past that a statement reads, and returns them. Its views must read none.
    pub(super) fn register_past(&self, tokens: &Tokens<'_>, views: &[Arc<Table>]) -> Result<Vec<Arc<Table>>, SqlError> {
        let Some(past) = &self.notes.past else { return Ok(Vec::new()) };
        for definition in views.iter().filter_map(|view| view.view()) {
            for name in past_names(&Tokens::new(&definition.select, &self.notes.budget)?) {
                self.view().table(&name)?;
            }
        }
        let mut tables = Vec::<Arc<Table>>::new();
        for name in past_names(tokens) {
            let Some(source) = past.get(&name, &self.notes, self.cancellation())? else { continue };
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
