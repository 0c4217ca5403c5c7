//! A relation of the catalog as a virtual table. Its traits are unsafe to implement for the same reason as those of tables.

use std::borrow::Cow;
use std::ffi::{CStr, CString, c_int};
use std::sync::Arc;

use ddb_model::Value;
use rusqlite::vtab::{
    Context, Filters, IndexConstraintOp, IndexInfo, Module, VTab, VTabConnection, VTabCursor, sqlite3_vtab,
    sqlite3_vtab_cursor,
};
use rusqlite::{Connection, Error, Result};

use super::relation::{Kind, Relation};
use super::rows::{Arguments, Reader, Rows};
use crate::query::Shared;
use crate::values::value;
use crate::vtab::catch_panic;

type Registration = (Arc<Shared>, &'static Relation);

/// Registers a relation.
pub(crate) fn add(connection: &Connection, shared: Arc<Shared>, relation: &'static Relation) -> Result<()> {
    const MODULE: &Module<'_, CatalogTable> = &Module::eponymous_only_module();
    connection.create_module(relation.module().as_str(), MODULE, Some((shared, relation)))
}

#[repr(C)]
struct CatalogTable {
    base: sqlite3_vtab,
    shared: Arc<Shared>,
    relation: &'static Relation,
}

#[repr(C)]
struct CatalogCursor {
    base: sqlite3_vtab_cursor,
    relation: &'static Relation,
    reader: Reader,
    arguments: Arguments,
    rows: Option<Rows>,
    position: usize,
}

impl CatalogTable {
    /// Takes an equality for each of the `Arguments`. The plan's number has a bit for each.
    fn plan(&self, info: &mut IndexInfo) -> bool {
        let (is_master, width) = (self.relation.kind == Kind::Master, self.relation.columns().count());
        let columns = if is_master { 0..3 } else { width..width + self.relation.arguments().len() };
        let mut given: c_int = 0;
        for (slot, column) in columns.enumerate() {
            let equalities: Vec<(usize, bool)> = info
                .constraints()
                .enumerate()
                .filter(|(_, constraint)| {
                    constraint.column() == column as c_int
                        && constraint.operator() == IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_EQ
                })
                .map(|(at, constraint)| (at, constraint.is_usable()))
                .collect();
            // With a list of types, rows would come in its order.
            let is_exact = |at| {
                info.collation(at).is_ok_and(|name| name == "BINARY")
                    && (slot > 0 || info.is_in_constraint(at) == Ok(false))
            };
            match equalities.iter().find(|(at, is_usable)| *is_usable && (!is_master || is_exact(*at))) {
                Some((at, _)) => {
                    given |= 1 << slot;
                    let mut usage = info.constraint_usage(*at);
                    usage.set_argv_index(given.count_ones().cast_signed());
                    usage.set_omit(!is_master);
                }
                None if !is_master && !equalities.is_empty() => return false,
                None => {}
            }
        }
        let rows = if given > c_int::from(is_master) { 10 } else { 1_000 };
        info.set_idx_num(given);
        info.set_estimated_rows(rows);
        info.set_estimated_cost(rows as f64);
        true
    }
}

#[expect(unsafe_code, reason = "SQLite accesses the struct through a pointer to its first field")]
unsafe impl VTab<'_> for CatalogTable {
    type Aux = Registration;
    type Cursor = CatalogCursor;

    fn connect(
        _: &mut VTabConnection,
        registration: Option<&Registration>,
        _: &[u8],
        _: &[u8],
        _: &[u8],
        _: &[&[u8]],
    ) -> Result<(Cow<'static, CStr>, CatalogTable)> {
        catch_panic(|| {
            let (shared, relation) = registration.cloned().ok_or(Error::InvalidQuery)?;
            let columns = relation.columns().chain(relation.arguments().iter().map(|name| (*name, "hidden")));
            let columns: Vec<String> = columns.map(|(name, kind)| format!("\"{name}\" {kind}")).collect();
            let declaration = CString::new(format!("CREATE TABLE x({})", columns.join(", ")))?;
            Ok((declaration.into(), CatalogTable { base: sqlite3_vtab::default(), shared, relation }))
        })
    }

    fn best_index(&self, info: &mut IndexInfo) -> Result<bool> {
        catch_panic(|| Ok(self.plan(info)))
    }

    fn open(&mut self) -> Result<CatalogCursor> {
        let (reader, (base, arguments, rows, position)) =
            (Reader::new(catch_panic(|| self.shared.request())?), Default::default());
        Ok(CatalogCursor { base, relation: self.relation, reader, arguments, rows, position })
    }
}

impl CatalogCursor {
    fn row(&self) -> Option<&Vec<Value>> {
        self.rows.as_ref()?.all.get(self.position)
    }
}

#[expect(unsafe_code, reason = "SQLite accesses the struct through a pointer to its first field")]
unsafe impl VTabCursor for CatalogCursor {
    fn filter(&mut self, given: c_int, _: Option<&str>, values: &Filters<'_>) -> Result<()> {
        catch_panic(|| {
            let mut values =
                values.iter().map(|value| value.as_str().ok().map(|name| ddb_model::normalize_name(name).into()));
            let arguments = [1, 2, 4].map(|bit| if given & bit == 0 { None } else { values.next().flatten() });
            if self.rows.is_none() || arguments != self.arguments {
                self.rows = None;
                self.rows = Some(
                    self.reader
                        .read(self.relation, &arguments)
                        .map_err(|error| self.reader.request.env.report.keep_error(error))?,
                );
            }
            (self.arguments, self.position) = (arguments, 0);
            Ok(())
        })
    }

    fn next(&mut self) -> Result<()> {
        self.position += 1;
        Ok(())
    }

    fn eof(&self) -> bool {
        self.row().is_none()
    }

    fn column(&self, context: &mut Context, at: c_int) -> Result<()> {
        let (row, at) = (self.row().map_or(&[][..], Vec::as_slice), at as usize);
        match row.get(at) {
            Some(value) => context.set_result(value::given(value)),
            None => context.set_result(self.arguments.get(at - row.len()).cloned().flatten()),
        }
    }

    /// SQLite drops repeated rows by it when it combines the searches of an `OR`, so it must not depend on the search.
    fn rowid(&self) -> Result<i64> {
        Ok(match (self.row().and_then(|row| row.last()), &self.arguments[0]) {
            (Some(Value::Int(rowid)), _) if self.relation.kind == Kind::Master => *rowid,
            (_, name) => {
                name.as_ref().map_or(0, |name| xxhash_rust::xxh3::xxh3_64(name.as_bytes()) >> 2) as i64
                    + self.position as i64
                    + 1
            }
        })
    }
}
