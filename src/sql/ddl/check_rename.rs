//! Refuses to rename a table that is not exact, or its column, while a view names it.
//!
//! Such a view keeps its text, so it would read whatever gets the name next. It is not rewritten either, because scripts swap
//! two tables under a view, and would then change their meaning in silence.

use std::sync::Arc;

use crate::catalog::Scratch;
use crate::catalog::generate::table_sql;
use crate::limits::{Budget, QueryCancellation};
use crate::query::used_tables;
use crate::text::{alike, lex, unquote};
use crate::trigger::{alter_statements, alterations, binds_views, outline};
use crate::{SqlError, TableReferences};
use ddb_model::{Alteration, Code, Failure, Table, Write};
use ddb_store::View;

/// Refuses a write that renames a table or column which a view names, unless views follow that table.
///
/// # Errors
/// `bad_request` if there is such a view; or there is no time or memory left.
pub fn check_rename(view: &View, write: &Write, cancellation: &Arc<QueryCancellation>) -> Result<(), SqlError> {
    let all = view.privileged();
    let table = write.changed_names().and_then(|name| all.schema_for_write(name));
    let Some(table) = table.filter(|table| !binds_views(table)) else { return Ok(()) };
    for dependent in all.views() {
        let select = dependent.view().map_or("", |definition| &definition.select);
        let old_name = match write.renamed_table() {
            Some((from, to)) => {
                let is_named =
                    !alike(from, to) && TableReferences::of(select)?.tables.iter().any(|name| alike(name, from));
                is_named.then(|| format!("table \"{from}\""))
            }
            None => match mentioned_column(write, select) {
                Some(column) if !survives(&all, dependent, table, write, cancellation)? => {
                    Some(format!("column \"{column}\" of table \"{}\"", table.name))
                }
                _ => None,
            },
        };
        if let Some(old_name) = old_name {
            let user =
                if view.may_see(&dependent.name) { format!("view \"{}\"", dependent.name) } else { "a view".into() };
            let message = format!("cannot rename {old_name} because {user} depends on it; nothing was changed");
            return Err(Failure::new(Code::BadRequest, message)
                .hint("drop the view, rename, and create the view again")
                .into());
        }
    }
    Ok(())
}

/// The old name of a renamed column, if a query has that word. It may mean something else there.
fn mentioned_column<'w>(write: &'w Write, select: &str) -> Option<&'w str> {
    let mut renamed = alterations(write).iter().filter_map(|change| match change {
        Alteration::Rename { from, to } if !alike(from, to) => Some(from.as_str()),
        _ => None,
    });
    renamed.find(|column| lex(select).any(|(range, _)| alike(&unquote(&select[range]), column)))
}

/// Whether a view does not read the table, or SQLite finds nothing to change in its text.
fn survives(
    all: &View,
    dependent: &Table,
    table: &Table,
    write: &Write,
    cancellation: &Arc<QueryCancellation>,
) -> Result<bool, SqlError> {
    let mut used = used_tables(all, dependent.view().map_or("", |definition| &definition.select))?;
    if !used.contains(&table.name) {
        return Ok(true);
    }
    used.insert(dependent.name.clone());
    let schemas = used.iter().filter_map(|name| all.schema_for_write(name)).map(|table| outline(table));
    let statements: Vec<String> = schemas.chain(alter_statements(table, write)).collect();
    let text =
        Scratch::with(&statements, (cancellation, &Budget::default()), |scratch| scratch.sql_of(&dependent.name))?;
    Ok(text.is_ok_and(|text| text == table_sql(dependent)))
}
