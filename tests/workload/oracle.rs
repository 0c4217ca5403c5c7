//! What SQLite makes of an operation: an acknowledged write has exactly that effect, once (L2).

use rusqlite::Connection;
use rusqlite::functions::FunctionFlags;
use rusqlite::types::ValueRef;
use serde_json::{Value, json};

use super::Checked;
use super::table::{Cells, Rows, TableState, list, require_equal, text, unexpired};

pub(super) fn literal(value: &Value) -> String {
    let quote = |text: &str| if text.ends_with('=') { format!("unbase64('{text}')") } else { format!("'{text}'") };
    value.as_str().map_or_else(|| value.to_string(), quote)
}

/// The statement that puts a row. One that exists is updated, so no action runs for it.
pub(super) fn replace_row(table: &TableState, id: &str, cells: &Cells) -> String {
    let names = table.columns().iter().map(|column| text(&column["name"])).filter(|name| name != table.id_column());
    let all: Vec<String> = names.map(|name| format!("{name} = excluded.{name}")).collect();
    format!("INSERT {} ON CONFLICT DO UPDATE SET {}", into_values(table, Some(id), cells), all.join(", "))
}

/// `INTO … VALUES …` for a row, with or without its id.
pub(super) fn into_values(table: &TableState, id: Option<&str>, cells: &Cells) -> String {
    let mut cells = cells.clone();
    cells.extend(id.map(|id| (table.id_column().to_string(), json!(id))));
    let (names, values): (Vec<_>, Vec<_>) = cells.iter().map(|(name, value)| (name.as_str(), literal(value))).unzip();
    format!("INTO {} ({}) VALUES ({})", table.name, names.join(", "), values.join(", "))
}

/// Lets the row id in an imported line's statement fall back to the row with its primary key, if it is unknown.
pub(super) fn with_key_fallback(
    table: &TableState,
    id: &str,
    key: &Value,
    statement: impl Fn(&str) -> String,
) -> String {
    if table.schema["primary_key"] != json!(["k"]) {
        return statement(id);
    }
    let find = format!("SELECT row_id FROM {} WHERE", table.name);
    statement("?").replace("'?'", &format!("coalesce(({find} row_id = '{id}'), ({find} k = {key}), '{id}')"))
}

/// Runs `sql` on a copy of `before`; returns the names of the columns, and the rows. Rows without an id get a number.
fn execute(before: &TableState, sql: &str) -> rusqlite::Result<(Vec<String>, Rows)> {
    let (sqlite, name) = (Connection::open_in_memory()?, &before.name);
    let declare = |column: &Value| {
        let is_own = |key: &&Value| key["columns"][0] == column["name"] && before.id_column() == "id";
        let key = list(&before.schema["foreign_keys"]).iter().find(is_own).map_or(String::new(), |key| {
            format!(
                "REFERENCES {name} ON DELETE {} DEFERRABLE INITIALLY DEFERRED",
                text(&key["on_delete"]).replace('-', " ")
            )
        });
        let default = column.get("default_sql").map_or_else(|| literal(&column["default"]), text);
        format!(", {} {} DEFAULT {default} {key}", text(&column["name"]), text(&column["type"]))
    };
    let columns: String =
        before.columns().iter().filter(|column| column["name"] != before.id_column()).map(declare).collect();
    let id_type = if before.has_integer_ids() { "INT" } else { "TEXT" };
    let checks: String =
        list(&before.schema["checks"]).iter().map(|check| format!(", CHECK ({})", text(&check["sql"]))).collect();
    // Here bytes stay base64.
    sqlite.create_scalar_function("unbase64", 1, FunctionFlags::SQLITE_UTF8, |call| call.get::<String>(0))?;
    // A key to `k` has no actions, and `k` is not unique here.
    sqlite.pragma_update(None, "foreign_keys", before.id_column() == "id")?;
    sqlite.execute_batch(&format!(
        "BEGIN; CREATE TABLE {name} ({} {id_type} PRIMARY KEY{columns}{checks})",
        before.id_column()
    ))?;
    for (id, cells) in &before.rows {
        sqlite.execute_batch(&format!("INSERT {}", into_values(before, Some(id), cells)))?;
    }
    sqlite.execute_batch(&before.triggers().join("; "))?;
    sqlite.execute_batch(&format!("{sql}; COMMIT"))?;
    let mut select = sqlite.prepare(&format!("SELECT * FROM {name}"))?;
    let names: Vec<String> = select.column_names().skip(1).map(String::from).collect();
    let (mut found, mut rows) = (select.query([])?, Rows::new());
    while let Some(row) = found.next()? {
        let value = |at: usize| match row.get_ref_unwrap(at) {
            ValueRef::Null => Value::Null,
            ValueRef::Integer(number) => json!(number),
            ValueRef::Real(number) => json!(number),
            ValueRef::Text(bytes) | ValueRef::Blob(bytes) => json!(String::from_utf8_lossy(bytes)),
        };
        let id = if value(0).is_null() { format!("generated {}", rows.len()) } else { text(&value(0)) };
        rows.insert(id, names.iter().cloned().zip((1..).map(value)).collect());
    }
    Ok((names, rows))
}

/// Requires that `after` is what `sql` makes of `before`.
pub(super) fn check(before: &TableState, sql: &str, after: &TableState) -> Checked {
    let (columns, rows) = execute(before, sql).map_err(|error| format!("SQLite refuses {sql}: {error}"))?;
    if !after
        .columns()
        .iter()
        .map(|column| text(&column["name"]))
        .filter(|name| name != after.id_column())
        .eq(columns.clone())
    {
        return Err(format!("L2: SQLite has the columns {columns:?} after {sql}, and ddb {}", after.schema["columns"]));
    }
    let (mut expected, actual) = (after.project(&unexpired(&rows)), after.project(&unexpired(&after.rows)));
    // Any id that is new is as good as another.
    for id in rows.keys().filter(|id| id.starts_with("generated")) {
        let Some(cells) = expected.remove(id) else { continue };
        let is_new = |id: &String| !expected.contains_key(id) && !before.rows.contains_key(id);
        let given = actual.iter().find(|(id, other)| is_new(id) && **other == cells).map_or(id, |(id, _)| id);
        expected.insert(given.clone(), cells);
    }
    require_equal(&format!("L2, compared with SQLite after {sql}"), &expected, &actual)
}
