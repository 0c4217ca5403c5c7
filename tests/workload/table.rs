//! A table as a client reads it, and its constraints and indexes (L7).

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};
use tokio::time::{Instant, sleep};

use super::transport::{PATIENCE, RETRY_PAUSE};
use super::triggers::is_generated;
use super::{Checked, Transport};

/// The expiry time of rows that the leader may delete at any moment.
pub(super) const EXPIRED: &str = "2000-01-01T00:00:00Z";

/// The values of a row by column name.
pub(super) type Cells = Map<String, Value>;
/// Rows by id.
pub(super) type Rows = BTreeMap<String, Cells>;

#[derive(Clone)]
pub(super) struct TableState {
    pub(super) name: String,
    /// The revision at which the rows were read.
    pub(super) revision: u64,
    /// The answer to `GET /v1/tables/NAME`.
    pub(super) schema: Value,
    pub(super) rows: Rows,
    pub(super) row_revisions: BTreeMap<String, u64>,
}

/// A string without its quotes; any other value as JSON.
pub(super) fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), String::from)
}

pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// What a column keeps of its name: the generator renames `x7` to `x7_12`, and uses no name twice.
pub(super) fn identity(column: &str) -> &str {
    column.split('_').next().unwrap()
}

/// The rows in the answer to a search.
pub(super) fn rows_of(page: &Value) -> Rows {
    list(&page["rows"]).iter().map(|row| (text(&row["row_id"]), row["data"].as_object().unwrap().clone())).collect()
}

/// The rows that are not about to be deleted.
pub(super) fn unexpired(rows: &Rows) -> Rows {
    rows.clone().into_iter().filter(|(_, cells)| cells.get("until").is_none_or(|until| until != EXPIRED)).collect()
}

/// Fails with the first row that differs.
pub(super) fn require_equal(law: &str, expected: &Rows, actual: &Rows) -> Checked {
    match expected.keys().chain(actual.keys()).find(|id| expected.get(*id) != actual.get(*id)) {
        Some(id) => Err(format!("{law}: row {id} is {}, not {}", json!(actual.get(id)), json!(expected.get(id)))),
        None => Ok(()),
    }
}

impl TableState {
    pub(super) fn is_exact(&self) -> bool {
        self.schema["exact"] == true
    }

    /// Reads a table once no change of types is under way; `None` if it does not exist.
    pub(super) async fn read(transport: &impl Transport, node: u64, name: &str) -> Checked<Option<TableState>> {
        let began = Instant::now();
        let schema = loop {
            let response = transport.get(node, format!("/v1/tables/{name}")).await?;
            match (response.status, response.json["type_change"]["state"] == "checking") {
                (404, _) => return Ok(None),
                (200, false) => break response.json,
                (200, true) if began.elapsed() < PATIENCE => sleep(RETRY_PAUSE).await,
                _ => return Err(format!("table {name} cannot be read: {response}")),
            }
        };
        let page = transport.get(node, format!("/v1/tables/{name}/rows?limit=1000")).await?;
        if !page.is_ok() {
            return Err(format!("L2: table {name} has a schema and no rows: {page}"));
        }
        let revision = |row: &Value| (text(&row["row_id"]), row["revision"].as_u64().unwrap());
        let (rows, row_revisions) = (rows_of(&page.json), list(&page.json["rows"]).iter().map(revision).collect());
        let state = TableState { name: name.into(), revision: page.revision(), schema, rows, row_revisions };
        state.check_order(&page.json)?;
        state.check_constraints()?;
        state.check_generated()?;
        Ok(Some(state))
    }

    /// Whether the revisions of later reads must reach this one. They need not if it is of a shard without the table.
    pub(super) fn shares_shard_with(&self, revision: u64) -> bool {
        self.schema["shards"].as_array().is_none_or(|shards| shards.contains(&Value::from(revision % 16)))
    }

    pub(super) fn columns(&self) -> &[Value] {
        list(&self.schema["columns"])
    }

    pub(super) fn indexes(&self) -> &[Value] {
        list(&self.schema["indexes"])
    }

    /// The names of the indexes that no constraint needs.
    pub(super) fn droppable_indexes(&self) -> impl Iterator<Item = String> {
        self.indexes().iter().map(|index| text(&index["name"])).filter(|name| name.starts_with("by_"))
    }

    /// The name of the row id in SQL and in files.
    pub(super) fn id_column(&self) -> &'static str {
        if self.columns()[0]["name"] == "id" { "id" } else { "row_id" }
    }

    pub(super) fn has_integer_ids(&self) -> bool {
        self.id_column() == "id" && self.columns()[0]["type"] == "int"
    }

    pub(super) fn has_text_ids(&self) -> bool {
        self.id_column() == "id" && !self.has_integer_ids()
    }

    pub(super) fn has_expired_rows(&self) -> bool {
        unexpired(&self.rows).len() < self.rows.len()
    }

    pub(super) fn is_foreign_key(&self, column: &str) -> bool {
        list(&self.schema["foreign_keys"]).iter().any(|key| key["columns"][0] == column)
    }

    /// Whether rows may be written that expire at once. With a foreign key, that would change others at any time.
    pub(super) fn may_expire(&self) -> bool {
        self.schema["ttl"] == "until" && self.schema["foreign_keys"].is_null()
    }

    /// The schema without what the leader changes by itself: the state of indexes, and so whether a column is unique.
    fn declaration(&self) -> Value {
        let pick = |all: &[Value], keys: &[&str]| -> Vec<Vec<Value>> {
            all.iter().map(|one| keys.iter().map(|key| one[key].clone()).collect()).collect()
        };
        let columns = pick(self.columns(), &["name", "type", "not_null", "default", "default_sql"]);
        let rules = ["ttl", "checks", "foreign_keys", "sqlite_types", "exact", "triggers", "generated"]
            .map(|rule| &self.schema[rule]);
        // The index of a key goes once another one that suits it is ready.
        let indexes: Vec<Value> =
            self.indexes().iter().filter(|index| !text(&index["name"]).ends_with("_auto")).cloned().collect();
        json!([columns, pick(&indexes, &["name", "columns", "unique", "where"]), rules])
    }

    /// Requires the same schema and rows.
    pub(super) fn require_same(law: &str, expected: Option<&TableState>, actual: Option<&TableState>) -> Checked {
        let schemas = [actual, expected].map(|state| json!(state.map(TableState::declaration)));
        match expected.zip(actual) {
            _ if schemas[0] != schemas[1] => Err(format!("{law}: the schema is {}, not {}", schemas[0], schemas[1])),
            Some((expected, actual)) => require_equal(law, &unexpired(&expected.rows), &unexpired(&actual.rows)),
            None => Ok(()),
        }
    }

    /// Rows of any earlier schema in these columns and their types, without the id and generated columns. A new column
    /// has its default.
    pub(super) fn project(&self, rows: &Rows) -> Rows {
        let cell = |cells: &Cells, column: &Value| {
            let name = text(&column["name"]);
            let value = cells.iter().find(|(old, _)| identity(old) == identity(&name));
            let value = value.map_or(&column["default"], |(_, value)| value);
            // Bytes are in base64, and this is the only value of the workload that can become a text.
            let value = if value == "Lg==" && column["type"] == "text" { &json!(".") } else { value };
            // 7, 7.0 and "7" are one value before and after a change of type; `check_constraints` checks the type.
            (name, text(value).parse::<f64>().map_or_else(|_| value.clone(), |number| json!(number)))
        };
        let is_compared = |name: &str| name != self.id_column() && !is_generated(name);
        let columns = || self.columns().iter().filter(|column| is_compared(&text(&column["name"])));
        rows.iter().map(|(id, cells)| (id.clone(), columns().map(|column| cell(cells, column)).collect())).collect()
    }

    /// Requires that a listing has its integer ids first and by their values, unless the ids are texts. Untyped ones are
    /// such texts in a table from before edition 8.
    fn check_order(&self, page: &Value) -> Checked {
        let ids: Vec<String> = list(&page["rows"]).iter().map(|row| text(&row["row_id"])).collect();
        let has_integers_first =
            ids.is_sorted_by_key(|id| id.parse::<i64>().ok().filter(|number| number.to_string() == *id).ok_or(id));
        let is_sorted = match () {
            // Its rows come by their rowids, which are not their names.
            () if self.is_exact() => true,
            () if self.has_integer_ids() => has_integers_first,
            () if self.has_text_ids() => ids.is_sorted(),
            () => has_integers_first || ids.is_sorted(),
        };
        if is_sorted { Ok(()) } else { Err(format!("L7: table {} lists its rows as {ids:?}", self.name)) }
    }

    fn check_constraints(&self) -> Checked {
        for (id, cells) in &self.rows {
            for column in self.columns() {
                let fits = match (cells.get(&text(&column["name"])), column["type"].as_str().unwrap()) {
                    (None, _) => false,
                    (Some(Value::Null), _) => column["not_null"] != true,
                    _ if self.is_exact() => true,
                    (Some(value), "int") => value.is_i64(),
                    (Some(value), "float") => value.is_f64(),
                    (Some(value), "decimal(6,2)") => value.is_number(),
                    (Some(value), "variant") => value.is_i64() || text(value).parse::<f64>().is_err(),
                    (Some(value), _) => value.is_string(),
                };
                if !fits {
                    return Err(format!("L7: row {id}, {}, violates {column}", json!(cells)));
                }
            }
        }
        for index in self.indexes().iter().filter(|index| index["unique"] == true && index["state"] == "ready") {
            let mut seen = BTreeSet::new();
            for (id, cells) in &self.rows {
                let key: Vec<&Value> = list(&index["columns"]).iter().map(|name| &cells[&text(name)]).collect();
                if !key.contains(&&Value::Null) && !seen.insert(json!(key).to_string()) {
                    return Err(format!("L7: row {id} violates {index}"));
                }
            }
        }
        for key in list(&self.schema["foreign_keys"]) {
            let (column, referenced) = (text(&key["columns"][0]), text(&key["references"][0]));
            let has_parent = |value: &Value| self.rows.values().any(|parent| text(&parent[&referenced]) == text(value));
            if let Some((id, _)) =
                self.rows.iter().find(|(_, cells)| !cells[&column].is_null() && !has_parent(&cells[&column]))
            {
                return Err(format!("L7: row {id} has no parent for {key}"));
            }
        }
        if self.schema["ttl"].is_null() && self.schema["rows"] != self.rows.len() {
            return Err(format!("L7: the table counts {} rows, and has {}", self.schema["rows"], self.rows.len()));
        }
        Ok(())
    }

    /// Requires that a search by each value of an index's first column finds what the scan found.
    pub(super) async fn check_index(&self, transport: &impl Transport, node: u64, index: &Value) -> Checked {
        let column = text(&index["columns"][0]);
        let values = self.rows.values().map(|cells| &cells[&column]).filter(|value| !value.is_null());
        let search = async |value: String| {
            let page = transport.get(node, format!("/v1/tables/{}/rows?limit=1000&filter={column}={value}", self.name));
            let mut scanned = unexpired(&self.rows);
            scanned.retain(|_, cells| text(&cells[&column]) == value);
            require_equal(&format!("L7, by {column}={value}"), &scanned, &unexpired(&rows_of(&page.await?.json)))
        };
        futures::future::try_join_all(values.map(text).collect::<BTreeSet<_>>().into_iter().map(search)).await.map(drop)
    }
}
