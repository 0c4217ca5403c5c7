//! The virtual table: a ddb table as SQLite sees it.
//!
//! The traits for SQLite's C code are unsafe to implement: the first field must be SQLite's own, and the layout C's.
//! There are no other requirements, and no unsafe code runs here.

mod best_index;
mod constraints;
mod remote_plan;
mod search_order;

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::ffi::{CStr, CString, c_int};
use std::sync::Arc;

use parking_lot::Mutex;
use rusqlite::vtab::{IndexInfo, Module, VTab, VTabConnection, sqlite3_vtab};
use rusqlite::{Connection, Error, Result};

use super::cursor::{Cursor, catch_panic};
use crate::limits::QueryCancellation;
use crate::plan::{IndexDirections, ReadPlan, VtabColumn};
use crate::query::{Environment, PastSource, ReadSet, Request, Shared};
use crate::text::{distinct_names, quoted};
use crate::values::untyped::ID_COLLATION;
use ddb_model::{ColumnType, ExactType, Table};
use ddb_store::View;

/// A table in a connection.
pub(crate) struct Registration {
    pub(crate) shared: Arc<Shared>,
    /// The table with its `term_columns`, and as it is stored.
    pub(crate) table: Arc<Table>,
    pub(crate) stored: Arc<Table>,
    /// Set for a table of the past. `table` then has another name and id than `stored`.
    pub(crate) past: Option<Arc<PastSource>>,
    /// The number of rows.
    pub(crate) rows: u64,
    /// Why SQL cannot refer to the table, if it cannot.
    pub(crate) clash: Option<String>,
    /// The plans that SQLite was offered, by their descriptions.
    pub(crate) plans: Arc<Mutex<HashMap<String, Arc<ReadPlan>>>>,
}

impl Registration {
    /// The view that has its rows, and `table` with the id under which they are stored.
    fn location<'r>(&'r self, request: &'r Request) -> (&'r View, &'r Arc<Table>) {
        self.past.as_ref().map_or((&request.view, &self.table), |past| (&past.view, &past.scanned))
    }
}

/// What a cursor reads, and for which request.
pub(super) struct Source {
    pub(crate) stored: Arc<Table>,
    pub(crate) table: Arc<Table>,
    /// `table` with the id under which it is stored.
    pub(crate) scanned: Arc<Table>,
    /// Where its reads are recorded, if they are.
    pub(crate) reads: Option<Arc<ReadSet>>,
    pub(crate) gate: Arc<QueryCancellation>,
    pub(crate) env: Arc<Environment>,
    pub(crate) plans: Arc<Mutex<HashMap<String, Arc<ReadPlan>>>>,
}

/// Registers the table of `source`.
pub(crate) fn add(connection: &Connection, source: Registration) -> Result<()> {
    const MODULE: &Module<'_, Tab> = &Module::eponymous_only_module();
    let name = source.table.name.clone();
    connection.create_module(name.as_str(), MODULE, Some(Arc::new(source)))
}

#[repr(C)]
struct Tab {
    /// SQLite's part, which must come first.
    base: sqlite3_vtab,
    source: Arc<Registration>,
    places: Arc<[VtabColumn]>,
    /// The position of the row id.
    id: c_int,
    directions: IndexDirections,
}

/// The columns in the order of `SELECT *`, then the hidden one.
fn places(table: &Table) -> Arc<[VtabColumn]> {
    let own = table.id_column().is_none().then_some(VtabColumn::RowId);
    own.into_iter().chain((0..table.columns.len()).map(VtabColumn::Column)).chain([VtabColumn::Revision]).collect()
}

/// The declaration of the table. The first word of a type is ours; the rest gives it an affinity that does not change
/// our values. The user's name for the type precedes it in hexadecimal, which has no effect on the affinity.
fn declaration(table: &Table, spelled: &HashSet<String>) -> Result<CString> {
    let declared = |name: &str, kind: ColumnType| {
        Cow::from(
            match (
                if table.is_id_column(name) {
                    "id"
                } else if name == "id" {
                    ""
                } else {
                    name
                },
                kind,
            ) {
                (_, ColumnType::Text) if table.is_exact() && name == VtabColumn::RowId.name(table) => {
                    "int hidden primary key"
                }
                (_, ColumnType::Exact(ExactType::Untyped)) => "exact untyped blob",
                (_, ColumnType::Exact(exact)) => return Cow::from(format!("exact {}", exact.sql())),
                ("row_id", _) if table.hides_ids() => "any text hidden primary key",
                ("id", ColumnType::Any) | ("row_id", _) => "any text primary key",
                ("id", ColumnType::Int) => "int primary key",
                ("id", _) => "text primary key",
                (_, ColumnType::Any) => "any blob",
                (_, ColumnType::Json) => "json blob",
                (_, ColumnType::Timestamp) => "timestamp text collate INSTANT",
                // A type name without "text" would convert texts to numbers.
                (_, ColumnType::Date) => "date text",
                (_, ColumnType::Bytes) => "bytes blob",
                (_, ColumnType::Decimal(_)) => return Cow::from(kind.to_string()),
                (
                    _,
                    ColumnType::Text | ColumnType::Int | ColumnType::Float | ColumnType::Bool | ColumnType::Variant,
                ) => kind.as_str(),
            },
        )
    };
    let own = table.id_column().is_none().then_some((VtabColumn::RowId.name(table), ColumnType::Text));
    let columns = own.into_iter().chain(table.columns.iter().map(|column| (column.name.as_str(), column.kind)));
    let (names, mut kinds): (Vec<&str>, Vec<Cow<'_, str>>) =
        columns.map(|(name, own)| (name, declared(name, own))).unzip();
    for place in (0..table.columns.len()).filter(|place| crate::plan::is_term_column(&table.columns[*place])) {
        // SQLite deletes this word in place, and then takes the type's last six letters for the name of the collation.
        let kind = &mut kinds[usize::from(own.is_some()) + place];
        *kind = format!("hidden {kind}{}", if table.is_nocase(place) { " NOCASE" } else { "" }).into();
    }
    if table.has_numeric_ids() {
        kinds[table.id_column().unwrap_or(0)].to_mut().extend([" collate ", ID_COLLATION]);
    }
    for place in (0..table.columns.len()).filter(|place| table.is_nocase(*place)) {
        kinds[usize::from(own.is_some()) + place] += " collate NOCASE";
    }
    for place in 0..table.columns.len() {
        if let Some(source) = table.declared_type(place) {
            kinds[usize::from(own.is_some()) + place].to_mut().insert_str(0, &format!("_{} ", hexadecimal(source)));
        }
    }
    let names = distinct_names(&names, spelled).map_err(|name| {
        let table = &table.name;
        let said =
            format!("table \"{table}\" has another column \"{name}\" but for case, which SQL does not tell apart");
        Error::ModuleError(said)
    })?;
    let columns: Vec<String> = names.iter().zip(kinds).map(|(name, kind)| format!("{} {kind}", quoted(name))).collect();
    let text = format!(
        "CREATE TABLE x({}, \"_revision\" int hidden){}",
        columns.join(", "),
        if table.has_rowid() { "" } else { " WITHOUT ROWID" }
    );
    CString::new(text).map_err(|error| Error::ModuleError(error.to_string()))
}

fn hexadecimal(text: &str) -> String {
    let nibbles = text.bytes().flat_map(|byte| [byte >> 4, byte & 15]);
    nibbles.filter_map(|digit| char::from_digit(digit.into(), 16)).collect()
}

/// The type of a column, and the user's name for it, from its `declaration`. SQLite may change that to upper case.
pub(crate) fn parse_type(declared: &str) -> (ColumnType, Option<String>) {
    let mut words = declared.split(' ').peekable();
    let decode = |word: &str| {
        let bytes = (1..word.len()).step_by(2).map(|at| u8::from_str_radix(word.get(at..at + 2)?, 16).ok());
        String::from_utf8(bytes.collect::<Option<_>>()?).ok()
    };
    let source = words.next_if(|word| word.starts_with('_')).and_then(decode);
    if words.next_if_eq(&"exact").is_some() {
        let name = words.next().filter(|word| *word != "untyped").unwrap_or_default();
        return (ColumnType::Exact(crate::values::exact_type(name)), source);
    }
    (
        words
            .next()
            .and_then(|word| ColumnType::parse(&word.to_ascii_lowercase().replace("integer", "int")))
            .unwrap_or(ColumnType::Any),
        source,
    )
}

#[expect(unsafe_code, reason = "SQLite accesses the struct through a pointer to its first field")]
unsafe impl VTab<'_> for Tab {
    type Aux = Arc<Registration>;
    type Cursor = Cursor;

    fn connect(
        _: &mut VTabConnection,
        source: Option<&Arc<Registration>>,
        _: &[u8],
        _: &[u8],
        _: &[u8],
        _: &[&[u8]],
    ) -> Result<(Cow<'static, CStr>, Tab)> {
        catch_panic(|| {
            let source = source.ok_or_else(|| Error::ModuleError("a table came without its source".into()))?.clone();
            let table = &source.table;
            if let Some(why) = &source.clash {
                return Err(Error::ModuleError(why.clone()));
            }
            let request = source.shared.request()?;
            match source.past {
                Some(_) => request.note_past_table(&source.stored),
                None => source.shared.use_table(&request, &source.stored),
            }
            let id = c_int::try_from(table.id_column().unwrap_or(0)).unwrap_or(0);
            let declared = Cow::Owned(declaration(table, &request.env.spelled)?);
            let places = places(table);
            let directions = IndexDirections::default();
            Ok((declared, Tab { base: sqlite3_vtab::default(), source, places, id, directions }))
        })
    }

    fn best_index(&self, info: &mut IndexInfo) -> Result<bool> {
        catch_panic(|| self.plan(info)).map(|()| true)
    }

    fn open(&mut self) -> Result<Cursor> {
        let request = catch_panic(|| self.source.shared.request())?;
        let (view, scanned) = self.source.location(&request);
        let (view, scanned) = (view.clone(), scanned.clone());
        let Registration { table, stored, plans, past, .. } = &*self.source;
        let Request { gate, env, .. } = request;
        let reads = env.reads.clone().filter(|_| past.is_none());
        let source =
            Source { stored: stored.clone(), table: table.clone(), scanned, reads, gate, env, plans: plans.clone() };
        Ok(Cursor::new(source, view, self.places.clone()))
    }
}
