//! A read-only SQLite connection with what was registered and prepared in it. It works for one request at a time, and
//! keeps nothing of that request but its text.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

use parking_lot::Mutex;
use rusqlite::Connection;
use rusqlite::config::DbConfig;

use super::authorizer::{self, Denied};
use super::environment::Environment;
use super::shortcut::Shortcut;
use crate::functions::Functions;
use crate::limits::{FilteredColumns, QueryCancellation, sandbox};
use crate::plan::PlanHints;
use crate::text::Parameters;
use crate::values::{Findings, moment};
use ddb_model::{SqlColumn, Table};
use ddb_mutants::{Mutant, on};
use ddb_store::{View, VisibleSchemas};

/// The most statements that stay prepared in a connection.
pub(super) const MAX_STATEMENTS: usize = 256;

/// The memory of an empty connection, and for a column of its tables.
const CONNECTION_BYTES: usize = 32 << 10;
const COLUMN_BYTES: usize = 192;

/// The memory of the plan of a write, besides its queries.
const PLAN_BYTES: usize = 512;

/// The request that a connection works for.
#[derive(Clone)]
pub(crate) struct Request {
    /// Each statement of a script sees the changes of the previous ones.
    pub(crate) view: View,
    pub(crate) gate: Arc<QueryCancellation>,
    pub(crate) env: Arc<Environment>,
}

/// What a connection shares with the functions that SQLite calls.
#[derive(Default)]
pub(crate) struct Shared {
    request: Mutex<Option<Request>>,
    /// The request's time, and whether it was warned, for the collation of timestamps.
    pub(crate) now_ms: AtomicU64,
    pub(crate) has_warned: AtomicBool,
    /// Whether ddb itself is creating a view, which the authorizer allows.
    pub(crate) is_declaring: AtomicBool,
    /// Whether something in the connection only suits the present request, such as a plan that depends on the rows.
    pub(crate) is_single_use: AtomicBool,
    /// About the memory of the plans that its tables have offered.
    pub(crate) plan_bytes: std::sync::atomic::AtomicUsize,
    /// What SQLite has told while it prepared: the tables that it uses, and their columns that it compares with values.
    used: Mutex<Vec<Arc<Table>>>,
    filtered: Mutex<Arc<FilteredColumns>>,
}

/// The number of rows that plans assume: a power of two for few, else three binary digits. So a kept plan is the one that
/// would be made anew.
pub(crate) fn estimate(rows: u64) -> u64 {
    match rows {
        0 => 0,
        1..256 => rows.next_power_of_two(),
        _ => rows >> (rows.ilog2() - 2) << (rows.ilog2() - 2),
    }
}

impl Shared {
    /// The present request; an idle connection has none.
    pub(crate) fn request(&self) -> rusqlite::Result<Request> {
        self.request.lock().clone().ok_or_else(|| rusqlite::Error::ModuleError("the connection is idle".into()))
    }

    pub(crate) fn set_view(&self, view: View) {
        self.request.lock().as_mut().into_iter().for_each(|request| request.view = view.clone());
    }

    /// Records that SQLite uses a table.
    pub(crate) fn use_table(&self, request: &Request, table: &Arc<Table>) {
        self.used.lock().push(table.clone());
        request.note_table(table);
    }

    /// Records that a statement compares a column with values.
    pub(crate) fn filter(&self, request: &Request, table: &Table, column: &str) {
        let mut filtered = self.filtered.lock();
        let named = (table.name.clone(), column.into());
        if !filtered.contains(&named) {
            Arc::make_mut(&mut filtered).insert(named);
        }
        request.gate.scans.filter(table, column);
    }
}

impl Request {
    /// Records that it reads the past of a table, which no write can change.
    pub(crate) fn note_past_table(&self, table: &Arc<Table>) {
        self.gate.tables.lock().insert(table.name.clone());
        self.env.report.tables.lock().push(table.clone());
    }

    pub(crate) fn note_table(&self, table: &Arc<Table>) {
        self.gate.tables.lock().extend((!self.env.is_trigger && !table.is_temporary()).then(|| table.name.clone()));
        self.env.reads.iter().for_each(|reads| reads.named(table));
        self.env.report.tables.lock().push(table.clone());
    }
}

/// What is known about a prepared statement.
pub(crate) struct Prepared {
    /// Its text for SQLite.
    pub(super) text: String,
    pub(super) hints: Arc<PlanHints>,
    pub(super) shortcut: Option<Shortcut>,
    pub(super) max_value_bytes: i32,
    pub(super) parameters: Parameters,
    pub(super) columns: Arc<[SqlColumn]>,
    pub(crate) findings: Findings,
    /// The `Environment::is_exact` under which it was analyzed.
    pub(super) is_exact: bool,
    /// And the `Environment::is_driver`.
    pub(super) is_driver: bool,
    /// Its text as it was written, if a write has to audit it.
    pub(crate) audited_text: Option<String>,
    /// With views: the length of all texts, by which its stack is sized.
    pub(super) expanded_bytes: Option<usize>,
    /// The memory of its program, and of the copies of its texts.
    pub(super) bytes: usize,
    /// The FTS5 tables that it may read through their indexes.
    pub(crate) searched: Vec<u32>,
}

/// A connection, and all that its statements depend on.
pub(crate) struct SqlConnection {
    pub(crate) sqlite: Connection,
    pub(crate) shared: Arc<Shared>,
    pub(crate) denied: Denied,
    /// Dropped after `sqlite`, whose transaction has to end before the indexes are unlocked.
    pub(crate) attachments: crate::full_text::Attachments,
    pub(crate) functions: RefCell<Functions>,
    /// Whether it has the functions of scripts.
    pub(crate) is_for_scripts: Cell<bool>,
    /// Whether it has the functions of `coercion`.
    pub(super) has_conversions: Cell<bool>,
    /// Whether it has `vector_top_k`.
    pub(super) has_top_k: Cell<bool>,
    /// The relations of the catalog that it has.
    pub(crate) relations: RefCell<BTreeSet<&'static str>>,
    /// Each word that could be a name, in lower case, with the readable tables and views that it stood for.
    pub(crate) names: RefCell<BTreeMap<String, Vec<Arc<Table>>>>,
    /// The schemas with which the names were last compared.
    schemas: Option<VisibleSchemas>,
    /// The registered tables and views by their ids, and the number of rows for which plans were made.
    pub(crate) registered: RefCell<BTreeMap<u32, (Arc<Table>, u64)>>,
    /// The plans of its writes, by the numbers of their statements. Their type is of a higher layer.
    pub(super) plans: RefCell<BTreeMap<u64, Arc<dyn Any + Send + Sync>>>,
    /// By the texts that ddb was asked to prepare.
    pub(crate) prepared: RefCell<HashMap<String, Arc<Prepared>>>,
}

impl SqlConnection {
    /// A new connection for a request.
    pub(crate) fn open(request: Request) -> rusqlite::Result<SqlConnection> {
        let (mut sqlite, shared) = (sandbox::open()?, Arc::<Shared>::default());
        sqlite.set_prepared_statement_cache_capacity(MAX_STATEMENTS);
        // Otherwise SQLite prepares a statement with `LIMIT ?` again for each request.
        sqlite.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true)?;
        moment::add(&sqlite, shared.clone())?;
        crate::values::untyped::register_id_collation(&sqlite)?;
        let denied = authorizer::close_in(&mut sqlite, shared.clone())?;
        let functions = RefCell::new(Functions::new(request.gate.clone(), request.env.parameters.has_slow_pattern));
        let (is_for_scripts, names, schemas, registered, plans, prepared) = Default::default();
        SqlConnection {
            sqlite,
            shared,
            denied,
            functions,
            is_for_scripts,
            attachments: Default::default(),
            has_conversions: Cell::new(false),
            has_top_k: Cell::new(false),
            relations: RefCell::default(),
            names,
            schemas,
            registered,
            plans,
            prepared,
        }
        .attach(request)
    }

    /// Whether its statements are right for this view and its reader: each name stands for the same tables with the same
    /// schemas, and with about as many rows.
    pub(super) fn suits(&mut self, view: &View) -> bool {
        let earlier = self.schemas.replace(view.visible_schemas());
        let means_same = |(name, tables): (&String, &Vec<Arc<Table>>)| match view.readable_ignoring_case(name) {
            now if on(Mutant::PlanSurvivesRevocation) && now.is_empty() => true,
            now if on(Mutant::PlanSurvivesRenamedColumn) => now.len() == tables.len(),
            now => now == *tables,
        };
        (earlier.is_some_and(|earlier| earlier.are_those_of(view)) || self.names.borrow().iter().all(means_same))
            && self.registered.borrow().values().all(|(table, then)| {
                table.view().is_some() || view.rows(table).is_ok_and(|rows| estimate(rows) == *then)
            })
    }

    /// Makes it work for a request, which learns what SQLite has told earlier ones.
    pub(super) fn attach(mut self, request: Request) -> rusqlite::Result<SqlConnection> {
        sandbox::end_by(&mut self.sqlite, request.gate.clone())?;
        self.functions.get_mut().end_by(request.gate.clone());
        self.shared.now_ms.store(request.env.now_ms, Relaxed);
        self.shared.has_warned.store(false, Relaxed);
        *self.denied.lock() = None;
        self.shared.used.lock().iter().for_each(|table| request.note_table(table));
        request.gate.scans.filter_all(&self.shared.filtered.lock());
        *self.shared.request.lock() = Some(request);
        Ok(self)
    }

    /// Ends its request; `None` if it cannot serve another one.
    pub(super) fn detach(mut self) -> Option<SqlConnection> {
        *self.shared.request.lock() = None;
        self.functions.get_mut().release();
        (!self.shared.is_single_use.load(Relaxed) && !self.attachments.has_discarded()).then_some(self)
    }

    /// About its memory.
    pub(super) fn bytes(&self) -> usize {
        let columns: usize = self.registered.borrow().values().map(|(table, _)| table.columns.len()).sum();
        let statements: usize = self.prepared.borrow().values().map(|prepared| prepared.bytes).sum();
        CONNECTION_BYTES
            + COLUMN_BYTES * (columns + self.names.borrow().len())
            + statements
            + PLAN_BYTES * self.plans.borrow().len()
            + self.attachments.bytes()
            + self.shared.plan_bytes.load(Relaxed)
    }
}
