//! The virtual table from which FTS5 reads texts: those of the documents, or of the external content.
//!
//! It runs an ordinary query in a second connection, so that views, rights and the read set work as for any other. Its traits are
//! unsafe to implement for the same reason as those of tables.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::ffi::{CStr, CString, c_int};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use rusqlite::vtab::{
    Context, Filters, IndexConstraintOp, IndexInfo, Module, VTab, VTabConnection, VTabCursor, sqlite3_vtab,
    sqlite3_vtab_cursor,
};
use rusqlite::{Error, Result};

use super::declaration::Arguments;
use super::layout::content_module;
use crate::SqlError;
use crate::errors::bad;
use crate::query::{Environment, PoolKey, Purpose, Request, Session, Shared};
use crate::text::quoted;
use crate::values::value;
use crate::vtab::catch_panic;
use ddb_model::{ExactType, Table, Value};

/// A scan reads this many rows first, and then twice as many each time, up to a size.
const FIRST_PAGE_ROWS: usize = 64;
const PAGE_BYTES: usize = 4 << 20;

/// The plans, which are positions in `Content::queries`.
const LOOKUP: usize = 0;
const ASCENDING: usize = 1;
const DESCENDING: usize = 2;

pub(super) struct Content {
    table: Arc<Table>,
    shared: Arc<Shared>,
    columns: String,
    queries: [String; 3],
    /// The second connection, from the first read of a statement to its end.
    session: Mutex<Option<Session>>,
}

/// Registers the content of a table; only an FTS5 table has one.
pub(super) fn register(session: &Session, table: &Arc<Table>) -> std::result::Result<Option<Arc<Content>>, SqlError> {
    const MODULE: &Module<'_, ContentTable> = &Module::eponymous_only_module();
    let Some(declaration) = table.full_text() else { return Ok(None) };
    let (arguments, is_contentless) = (Arguments::of(declaration)?, declaration.content.as_deref() == Some(""));
    let value = |(name, is_indexed): &(String, bool)| {
        if is_contentless && *is_indexed { ", NULL".into() } else { format!(", c.{}", quoted(name)) }
    };
    let (key, values) = (arguments.content_key(), arguments.columns.iter().map(value).collect::<String>());
    let select = format!(
        "SELECT {key}{values} FROM {} AS c WHERE {key}",
        table.external_content().map_or_else(|| format!("main.{}", quoted(&table.name)), quoted)
    );
    let scan = |direction: &str| format!("{select} BETWEEN ?1 AND ?2 ORDER BY {key} {direction} LIMIT ?3");
    let (shared, queries) = (session.connection.shared.clone(), [format!("{select} = ?1"), scan("ASC"), scan("DESC")]);
    let content = Arc::new(Content {
        table: table.clone(),
        shared,
        columns: arguments.column_list(""),
        queries,
        session: Mutex::default(),
    });
    let registered =
        session.connection.sqlite.create_module(content_module(table).as_str(), MODULE, Some(content.clone()));
    registered.map(|()| Some(content)).map_err(|error| session.map_error(&error))
}

impl Content {
    fn session(&self) -> MutexGuard<'_, Option<Session>> {
        self.session.lock()
    }

    pub(super) fn is_open(&self) -> bool {
        self.session().is_some()
    }

    pub(super) fn close(&self) {
        self.session().take().into_iter().for_each(Session::finish);
    }

    fn open(&self, Request { view, gate, env }: &Request) -> std::result::Result<Session, SqlError> {
        let Environment { now_ms, is_trigger, .. } = **env;
        let env = Environment {
            reads: env.reads.clone(),
            budget: env.budget.clone(),
            now_ms,
            is_trigger,
            is_content: true,
            ..Environment::default()
        };
        let session = Session::open(
            view.clone(),
            gate,
            &Arc::new(env),
            PoolKey::new(&self.queries[LOOKUP], Purpose::Content, Default::default()),
        )?;
        session.check_content(&self.table)?;
        Ok(session)
    }
}

#[repr(C)]
struct ContentTable {
    base: sqlite3_vtab,
    content: Arc<Content>,
}

#[repr(C)]
struct ContentCursor {
    base: sqlite3_vtab_cursor,
    content: Arc<Content>,
    plan: usize,
    /// The rowids that are left to read, and the number of rows in the next page.
    rest: Option<[i64; 2]>,
    limit: usize,
    rows: VecDeque<(i64, Vec<Value>)>,
}

#[expect(unsafe_code, reason = "SQLite accesses the struct through a pointer to its first field")]
unsafe impl VTab<'_> for ContentTable {
    type Aux = Arc<Content>;
    type Cursor = ContentCursor;

    fn connect(
        _: &mut VTabConnection,
        content: Option<&Arc<Content>>,
        _: &[u8],
        _: &[u8],
        _: &[u8],
        _: &[&[u8]],
    ) -> Result<(Cow<'static, CStr>, ContentTable)> {
        catch_panic(|| {
            let content = content.cloned().ok_or(Error::InvalidQuery)?;
            Ok((
                CString::new(format!("CREATE TABLE x({})", content.columns))?.into(),
                ContentTable { base: sqlite3_vtab::default(), content },
            ))
        })
    }

    /// FTS5 asks for one rowid, or for a range of them in either order.
    fn best_index(&self, info: &mut IndexInfo) -> Result<bool> {
        let is_upper: Vec<bool> =
            info.constraints().map(|term| term.operator() == IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_LE).collect();
        let plan = match is_upper[..] {
            [false] => LOOKUP,
            [one, other] if one != other => {
                if info.order_bys().any(|term| term.is_order_by_desc()) {
                    DESCENDING
                } else {
                    ASCENDING
                }
            }
            _ => return Ok(false),
        };
        for (at, is_upper) in is_upper.into_iter().enumerate() {
            info.constraint_usage(at).set_argv_index(1 + c_int::from(is_upper));
        }
        info.set_idx_num(plan as c_int);
        info.set_order_by_consumed(true);
        Ok(true)
    }

    fn open(&mut self) -> Result<ContentCursor> {
        let (base, rest, limit, rows) = Default::default();
        Ok(ContentCursor { base, content: self.content.clone(), plan: LOOKUP, rest, limit, rows })
    }
}

pub(crate) fn integer(value: Value) -> Option<i64> {
    if let Ok(Value::Int(number)) = ExactType::Integer.store(value) { Some(number) } else { None }
}

impl ContentCursor {
    /// Reads the next page, if there is no current row.
    fn fill(&mut self) -> Result<()> {
        let Some(range) = self.rest.take_if(|_| self.rows.is_empty()) else { return Ok(()) };
        let request = self.content.shared.request()?;
        self.read_page(&request, range).map_err(|error| request.env.report.keep_error(error))
    }

    fn read_page(&mut self, request: &Request, [from, to]: [i64; 2]) -> std::result::Result<(), SqlError> {
        let session = self.content.session().take().map_or_else(|| self.content.open(request), Ok)?;
        let (mut query, mut bytes) = (session.prepare(&self.content.queries[self.plan])?, 0);
        query.bind(|index, _| Some([from, to, self.limit as i64][index].into()))?;
        let result = query.for_each(|row, columns| {
            let mut values = (0..columns.len())
                .flat_map(|at| row.get_ref(at))
                .map(value::verbatim)
                .inspect(|value| bytes += size_of::<Value>() + value.size());
            let rowid = values
                .next()
                .and_then(integer)
                .ok_or_else(|| bad("datatype mismatch: content_rowid is not an integer"))?;
            self.rows.push_back((rowid, values.collect()));
            if bytes > PAGE_BYTES { Err(bad("the page is full").into()) } else { Ok(()) }
        });
        result.or_else(|error| if bytes > PAGE_BYTES { Ok(()) } else { Err(error) })?;
        self.rest = match (self.plan, self.rows.back().filter(|_| bytes > PAGE_BYTES || self.rows.len() == self.limit))
        {
            (ASCENDING, Some((last, _))) => last.checked_add(1).map(|next| [next, to]),
            (DESCENDING, Some((last, _))) => last.checked_sub(1).map(|next| [from, next]),
            _ => None,
        };
        self.limit = 2 * self.rows.len();
        drop(query);
        *self.content.session() = Some(session);
        Ok(())
    }
}

#[expect(unsafe_code, reason = "SQLite accesses the struct through a pointer to its first field")]
unsafe impl VTabCursor for ContentCursor {
    fn filter(&mut self, plan: c_int, _: Option<&str>, given: &Filters<'_>) -> Result<()> {
        catch_panic(|| {
            let mut bounds = given.iter().map(value::verbatim).filter_map(integer);
            (self.plan, self.limit, self.rest) =
                (plan as usize, FIRST_PAGE_ROWS, bounds.next().map(|from| [from, bounds.next().unwrap_or(from)]));
            self.rows.clear();
            self.fill()
        })
    }

    fn next(&mut self) -> Result<()> {
        self.rows.pop_front();
        catch_panic(|| self.fill())
    }

    fn eof(&self) -> bool {
        self.rows.is_empty()
    }

    fn column(&self, context: &mut Context, at: c_int) -> Result<()> {
        context.set_result(value::given(
            self.rows.front().and_then(|(_, values)| values.get(at as usize)).unwrap_or(&Value::Null),
        ))
    }

    fn rowid(&self) -> Result<i64> {
        Ok(self.rows.front().map_or(0, |(rowid, _)| *rowid))
    }
}
