//! The documents that follow from the rows of an external content, for writes that fire no triggers.

use std::collections::BTreeSet;

use super::declaration::Arguments;
use crate::catalog::generate::integer_key;
use crate::catalog::place;
use crate::query::used_tables;
use crate::values::value;
use ddb_model::{Failure, Need, Principal, RowKey, Table, TableRight, Value, normalize_name, quote_if_needed};
use ddb_store::View;

/// The names of the tables and views from which an FTS5 table takes its external content.
///
/// # Errors
/// One of the views cannot be parsed.
pub fn content_tables(view: &View, table: &Table) -> Result<BTreeSet<String>, Failure> {
    let Some(content) = table.external_content() else { return Ok(BTreeSet::new()) };
    used_tables(view, &format!("SELECT 1 FROM {}", quote_if_needed(content)))
}

/// Whether somebody may read an FTS5 table, but not all of its external content. To fill it would show them that text.
///
/// Anybody who may create a table can name any content, so only the user's own `'rebuild'` or trigger may do that.
pub fn has_restricted_readers(view: &View, documents: &Table) -> bool {
    let access = view.access();
    let mut sources = content_tables(&view.privileged(), documents).unwrap_or_default();
    sources.extend(documents.external_content().map(String::from));
    let is_restricted = |user: Principal| {
        let may_read = |table: &String| access.allows(&user, Need::Table(TableRight::Read, table));
        may_read(&documents.name) && !sources.iter().all(may_read)
    };
    access.is_on() && access.users.keys().map(|name| Principal::User(name.to_string())).any(is_restricted)
}

/// Turns a row of a table into the document that `'rebuild'` would make of it.
pub struct DocumentMapping {
    content: Table,
    /// The positions of the rowid and of each column in the content; `None` for its row id.
    key: Option<usize>,
    columns: Vec<Option<usize>>,
}

impl DocumentMapping {
    /// `None` if the content lacks a column, or if its rows may share a document.
    pub fn new(documents: &Table, content: &Table) -> Option<DocumentMapping> {
        let arguments = Arguments::of(documents.full_text()?).ok()?;
        let key = place(content, &normalize_name(arguments.get("content_rowid").unwrap_or("rowid"))).ok()?;
        let is_unique = |key: usize| {
            integer_key(content) == Some(key) || content.spec(key).unique || content.name_columns().eq([key])
        };
        let columns =
            documents.columns.iter().map(|column| place(content, &column.name).ok()).collect::<Option<_>>()?;
        key.is_none_or(is_unique).then(|| DocumentMapping { content: content.clone(), key, columns })
    }

    /// The rowid and the values of a row's document; `None` if it has no integer for its rowid.
    pub fn document(&self, key: &RowKey, values: &[Value]) -> Option<(i64, Vec<Value>)> {
        let read = |place: &Option<usize>| match *place {
            Some(place) => value::as_read(self.content.columns[place].kind, &values[place]),
            None => key.id(&self.content),
        };
        let Value::Int(rowid) = read(&self.key) else { return None };
        Some((rowid, self.columns.iter().map(read).collect()))
    }
}
