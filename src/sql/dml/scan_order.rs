//! The order of an UPDATE that SQLite runs in one pass along an index. A running balance depends on it.
//!
//! SQLite itself plans the statement, on an empty table with the declared indexes.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use rusqlite::Connection;
use rusqlite::functions::FunctionFlags;

use super::new_values::Targets;
use crate::catalog::generate::{free_index_name, index_sql, separate_indexes, table_sql};
use crate::catalog::{Scratch, place};
use crate::errors::{SqlError, said};
use crate::parse::{Arguments, OnClash, Update};
use crate::text::quoted;
use crate::transaction::{Executor, id_of, target};
use crate::values::value;
use crate::values::value::text_of;
use ddb_model::{Index, Table, Value};

/// The opcodes with which an UPDATE begins a second pass over the keys that it has found, with and without rowids.
const SECOND_PASS: [[&str; 3]; 2] = [["Rewind", "Rowid", "NotExists"], ["Rewind", "RowData", "NotFound"]];

impl Executor<'_> {
    /// Sorts the rows of an UPDATE by the index along which SQLite would change them, if there is one.
    pub(super) fn sort_as_scanned(
        &self,
        table: &Arc<Table>,
        update: &Update,
        targets: &Targets,
        rows: &mut [(String, Vec<Value>)],
    ) -> Result<(), SqlError> {
        let Update { dml, selection, set, .. } = update;
        let has_two_passes = dml.returning.is_some() || selection.is_ordered || selection.has_limit;
        if !table.is_exact()
            || table.indexes.is_empty()
            || has_two_passes
            || self.has_update_trigger(table, &set.columns)?
            || self.sets_foreign_key(table, targets)?
        {
            return Ok(());
        }
        let Some(order) = self.scan_order(table, update)? else { return Ok(()) };
        let from = target(table, &dml.alias);
        let text = format!("{} SELECT {} FROM {from}{} ORDER BY {order}", dml.with, id_of(table), selection.text);
        let mut positions: HashMap<String, usize> = HashMap::new();
        let mut query = self.prepare(&self.session, &text)?;
        self.bind(&mut query, &[])?;
        query.for_each(|row, _| {
            if let Some(id) = row.get_ref(0).ok().and_then(|id| text_of(&value::answered(id))) {
                positions.insert(id, positions.len());
            }
            Ok(())
        })?;
        rows.sort_by_cached_key(|(id, _)| positions.get(id).copied());
        Ok(())
    }

    /// Whether it sets a column on either side of a foreign key that SQLite would check.
    fn sets_foreign_key(&self, table: &Arc<Table>, targets: &Targets) -> Result<bool, SqlError> {
        if self.settings.key_mode.is_off {
            return Ok(false);
        }
        let mut columns: Vec<usize> = Vec::new();
        for key in table.foreign_keys().filter(|key| key.is_enforced) {
            columns.extend(key.columns.iter().filter_map(|id| table.place_of(*id)));
        }
        for link in self.draft.view().links_to(table)? {
            if link.key.references.is_empty() {
                columns.extend(table.name_columns());
            }
            columns.extend(link.key.references.iter().filter_map(|name| place(table, name).ok().flatten()));
        }
        Ok(columns.into_iter().any(|column| targets.index_of(column).is_some()))
    }

    /// The terms of an ORDER BY for SQLite's single pass; `None` if it goes by the primary key.
    fn scan_order(&self, table: &Table, update: &Update) -> Result<Option<String>, SqlError> {
        let mut taken = HashSet::from([table.name.to_ascii_lowercase()]);
        let mut schema = vec!["PRAGMA foreign_keys = OFF".to_string(), table_sql(table)];
        let mut indexes: HashMap<String, &Index> = HashMap::new();
        for index in separate_indexes(table) {
            let name = free_index_name(table, index, &mut taken);
            schema.push(index_sql(table, index, &name));
            indexes.insert(name, index);
        }
        let text = without_values(table, update, self.firing.on_clash);
        let given = &self.statements.given;
        let order = Scratch::with(&schema, (self.cancellation, &self.env.budget), |scratch| {
            let name = scanned_index(&scratch.0, &text, given)?;
            name.map(|name| order_terms(&scratch.0, table, &name, indexes.get(&name).copied())).transpose()
        })?;
        // It fails if the condition reads another table. With a subquery, SQLite takes two passes.
        Ok(order.unwrap_or_default())
    }
}

/// The UPDATE with nulls for its values, on which the plan does not depend.
fn without_values(table: &Table, update: &Update, on_clash: Option<OnClash>) -> String {
    let Update { dml, set, selection, .. } = update;
    let verb = match on_clash {
        None | Some(OnClash::AsDeclared) => "UPDATE",
        Some(OnClash::Replace) => "UPDATE OR REPLACE",
        Some(_) => "UPDATE OR ABORT",
    };
    let nulls: Vec<String> = set.columns.iter().map(|name| format!("{} = NULL", quoted(name))).collect();
    format!("{verb} {} {} SET {}{}", target(table, &dml.alias), dml.index_hint, nulls.join(", "), selection.text)
}

/// The name of the index that an UPDATE follows in a single pass.
fn scanned_index(sqlite: &Connection, update: &str, given: &Arguments) -> rusqlite::Result<Option<String>> {
    declare_functions(sqlite, update)?;
    let opcodes = explain(sqlite, &format!("EXPLAIN {update}"), given, "opcode")?;
    let opcodes: Vec<&str> = opcodes.iter().map(String::as_str).collect();
    if opcodes.windows(3).any(|three| SECOND_PASS.iter().any(|start| three == start.as_slice())) {
        return Ok(None);
    }
    let plan = explain(sqlite, &format!("EXPLAIN QUERY PLAN {update}"), given, "detail")?;
    let Some((_, used)) = plan.iter().find_map(|step| step.split_once(" INDEX ")) else { return Ok(None) };
    Ok(Some(used.split_once(" (").map_or(used, |(name, _)| name).to_string()))
}

/// Adds stubs for the functions in a statement that only ddb has.
fn declare_functions(sqlite: &Connection, text: &str) -> rusqlite::Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
    let mut declared: HashSet<String> = HashSet::new();
    while let Err(error) = sqlite.prepare(text) {
        let (message, _) = said(&error);
        let name = message.strip_prefix("no such function: ").ok_or(error)?;
        if !declared.insert(name.to_string()) {
            break;
        }
        sqlite.create_scalar_function(name, -1, flags, |_| Ok(0_i64))?;
    }
    Ok(())
}

/// One column of an EXPLAIN. The parameters decide whether an index serves `LIKE`, or a partial one applies.
fn explain(sqlite: &Connection, text: &str, given: &Arguments, column: &str) -> rusqlite::Result<Vec<String>> {
    let mut statement = sqlite.prepare(text)?;
    for slot in 1..=statement.parameter_count() {
        let parameter = statement.parameter_name(slot).and_then(|name| given.get(&name[1..]));
        if let Some(parameter) = parameter {
            statement.raw_bind_parameter(slot, value::given(parameter))?;
        }
    }
    let mut texts: Vec<String> = Vec::new();
    let mut rows = statement.raw_query();
    while let Some(row) = rows.next()? {
        texts.push(row.get(column)?);
    }
    Ok(texts)
}

/// The order of the entries in the index `name`, as the terms of an ORDER BY. `index` supplies its expressions.
fn order_terms(sqlite: &Connection, table: &Table, name: &str, index: Option<&Index>) -> rusqlite::Result<String> {
    let expressions = index.map(|index| table.index_terms(index)).unwrap_or_default();
    let mut statement = sqlite.prepare("SELECT name, coll, desc FROM pragma_index_xinfo(?1)")?;
    let mut rows = statement.query([name])?;
    let mut terms: Vec<String> = Vec::new();
    while let Some(row) = rows.next()? {
        let column: Option<String> = row.get("name")?;
        let collation: String = row.get("coll")?;
        let is_descending: bool = row.get("desc")?;
        let term = match (column, expressions.get(terms.len())) {
            (Some(column), _) => quoted(&column),
            (None, Some(expression)) => format!("({expression})"),
            (None, None) => continue,
        };
        terms.push(format!("{term} COLLATE {collation} {}", if is_descending { "DESC" } else { "ASC" }));
    }
    terms.push(id_of(table));
    Ok(terms.join(", "))
}
