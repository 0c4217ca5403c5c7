//! Resolves the names of columns, and SQLite's names for an integer primary key.

use std::collections::{BTreeMap, HashSet};
use std::rc::Rc;

use super::analyzer::{Analyzer, Step};
use super::types::{Operand, Type};
use crate::catalog::generate::integer_key;
use crate::errors::bad;
use crate::plan::VtabColumn;
use crate::text::quoted;
use ddb_model::{Failure, Table};

pub(crate) const ROWID_NAMES: [&str; 3] = ["rowid", "_rowid_", "oid"];

/// The name and type of a result column.
pub(super) type Column = (Rc<str>, Type);
pub(super) type Columns = Rc<[Column]>;

pub(super) enum Source<'c> {
    Table(&'c Table),
    Derived(Columns),
}

/// An item of a FROM.
pub(super) struct Relation<'c> {
    pub(super) name: String,
    pub(super) source: Source<'c>,
    /// The lower-case columns of `USING` or `NATURAL`, which `*` leaves out.
    pub(super) joined: HashSet<String>,
    /// The token after it.
    pub(super) end: usize,
}

/// A result that has the alias `row_id`.
#[derive(Clone)]
pub(super) struct RowIdAlias {
    pub(super) expression: Operand,
    /// The first token of each of its columns. Other words, such as the type in a `CAST`, may look like one.
    pub(super) column_tokens: Vec<usize>,
}

/// The names that one SELECT defines.
#[derive(Default)]
pub(super) struct Scope<'c> {
    pub(super) relations: Vec<Relation<'c>>,
    pub(super) results: Vec<Column>,
    /// By position, a copy of each result that `ORDER BY` may have to pass through a function.
    pub(super) sortable: BTreeMap<usize, String>,
    pub(super) row_id_alias: Option<RowIdAlias>,
    /// While a result is being analyzed: the first token of each of its columns so far.
    pub(super) column_tokens: Option<Vec<usize>>,
    /// The table and the column by which its last join looks for matches, if that is a `LEFT JOIN`.
    pub(super) left_join_column: Option<(u32, usize)>,
    /// Whether its `WHERE` is being analyzed.
    pub(super) is_filtering: bool,
    /// Whether it aggregates its rows, and whether an aggregate lists them.
    pub(super) is_aggregate: bool,
    pub(super) lists_rows: bool,
    /// Whether it has a join in parentheses, whose tables lose their hidden columns.
    pub(super) has_nested_join: bool,
}

pub(super) fn find(columns: &[Column], name: &str) -> Option<Type> {
    columns.iter().find(|(column, _)| column.eq_ignore_ascii_case(name)).map(|(_, ty)| *ty)
}

pub(super) fn ambiguous(name: &str) -> Failure {
    bad(&format!("ambiguous column name: {name}")).hint("put the name of its table in front")
}

impl Relation<'_> {
    pub(super) fn column(&self, name: &str) -> Option<Type> {
        let table = match &self.source {
            Source::Derived(columns) => return find(columns, name),
            Source::Table(table) => table,
        };
        let all = (0..table.columns.len()).map(VtabColumn::Column).chain([VtabColumn::RowId, VtabColumn::Revision]);
        let namesakes = all.filter(|column| column.name(table).eq_ignore_ascii_case(name));
        let column = namesakes.min_by_key(|column| column.name(table) != name)?;
        let is_hidden_row_id = column == VtabColumn::RowId && table.is_exact() && self.hides_row_id();
        Some(Type { is_hidden_row_id, ..Type::of_column(table, column) })
    }

    /// Whether `row_id` is its hidden column, which an SQLite table would not have.
    pub(super) fn hides_row_id(&self) -> bool {
        matches!(self.source, Source::Table(table) if table.hides_ids() && VtabColumn::RowId.name(table) == "row_id")
    }

    /// The columns of `table.*`.
    pub(super) fn columns(&self) -> Vec<Column> {
        let table = match &self.source {
            Source::Derived(columns) => return columns.to_vec(),
            Source::Table(table) => table,
        };
        let row_id = (table.id_column().is_none() && !table.hides_ids()).then_some(VtabColumn::RowId);
        let all = row_id.into_iter().chain((0..table.columns.len()).map(VtabColumn::Column));
        all.map(|column| (column.name(table).into(), Type::of_column(table, column))).collect()
    }
}

impl Analyzer<'_, '_> {
    /// The type of a column; `None` if there is no such column.
    pub(super) fn resolve(&self, qualifier: Option<&str>, name: &str) -> Option<Type> {
        let is_meant =
            |relation: &&Relation<'_>| qualifier.is_none_or(|table| relation.name.eq_ignore_ascii_case(table));
        self.scopes.iter().rev().find_map(|scope| {
            let column = scope.relations.iter().filter(is_meant).find_map(|relation| relation.column(name));
            column.or_else(|| find(&scope.results, name).filter(|_| qualifier.is_none()))
        })
    }

    /// As `resolve`, for the `rowid` at this token, which is replaced by its table's key. Only exact tables have a rowid, so
    /// SQLite refuses one that stays. In release 0.3 it meant a column of an outer query, so that only yields to `sqlite_types`.
    pub(super) fn resolve_rowid(&mut self, qualifier: Option<&str>, token: usize) -> Step<Option<Type>> {
        let (word, column) = (self.tokens.name(token), self.resolve(qualifier, &self.tokens.name(token)));
        let is_meant =
            |relation: &&Relation<'_>| qualifier.is_none_or(|table| relation.name.eq_ignore_ascii_case(table));
        let mut scopes =
            self.scopes.iter().rev().take_while(|scope| qualifier.is_some() || find(&scope.results, &word).is_none());
        let innermost = scopes.find(|scope| scope.relations.iter().any(|relation| is_meant(&relation)));
        let relations: Vec<_> = innermost.iter().flat_map(|scope| &scope.relations).filter(is_meant).collect();
        let [relation @ Relation { name, source: Source::Table(table), .. }] = relations[..] else { return Ok(column) };
        if column.is_some() && (!table.has_sqlite_types() || relation.column(&word).is_some()) {
            return Ok(column);
        }
        let Some(place) = integer_key(table) else {
            if table.has_rowid() {
                return Ok(Some(Type::of_column(table, VtabColumn::RowId)));
            }
            return column.map_or(Ok(None), |_| Err(ambiguous(&word).into()));
        };
        let (key, ty) = (quoted(&table.columns[place].name), Type::of_column(table, VtabColumn::Column(place)));
        let text = if qualifier.is_some() { key } else { format!("{}.{key}", quoted(name)) };
        self.edits.replace(token, text)?;
        Ok(Some(ty))
    }
}
