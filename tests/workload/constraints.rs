//! Operations on the constraints, types and views of edition 3. A foreign key refers to its own table, so that the laws
//! about one table cover its actions.

use serde_json::{Value, json};

use super::Request;
use super::generator::{Generator, Operation, sql};
use super::table::{list, text};

/// The shapes of `create_table` for three shards, in which `k` cannot be unique.
pub(super) fn hashed_table(name: &str, shape: usize) -> Value {
    let columns = ["k:int", "g:int", "n:int:not-null:default=0", "s:text", "until:timestamp", "x0:int"];
    let columns: Vec<&str> = ["id:int", "id:text"].get(shape).into_iter().chain(&columns).copied().collect();
    let mut body = json!({"name": name, "columns": columns, "shards": [0, 1, 2]});
    if shape == 1 {
        body["ttl"] = json!("until");
    }
    body
}

impl Generator<'_> {
    /// Drops the table's constraint in the list `kind` of its schema, if it has one.
    fn drop_constraint(&self, kind: &str) -> Option<Operation> {
        let name = text(&list(&self.table.schema[kind]).first()?["name"]);
        Some(Operation { sql: String::new(), ..sql(format!("ALTER TABLE {} DROP CONSTRAINT {name}", self.table.name)) })
    }

    pub(super) fn add_or_drop_foreign_key(&mut self) -> Operation {
        let (table, column) = (&self.table.name, format!("x{}", self.serial));
        let parent = match self.table.id_column() {
            "id" => format!("(id) ON DELETE {}", self.one_of(["CASCADE", "CASCADE", "SET NULL", "NO ACTION"])),
            _ => "(k)".into(),
        };
        // SQLite does not convert the key of a row that refers to itself.
        let kind = if self.table.has_text_ids() { "TEXT" } else { "INT" };
        let fill = if self.table.has_expired_rows() { "NULL" } else { self.one_of(["k - 1", "k / 2"]) };
        self.drop_constraint("foreign_keys").unwrap_or_else(|| {
            sql(format!(
                "ALTER TABLE {table} ADD COLUMN {column} {kind} REFERENCES {table} {parent}; \
                 UPDATE {table} SET {column} = {fill} WHERE {fill} IN (SELECT CAST({} AS INT) FROM {table} WHERE until IS NULL)",
                if parent == "(k)" { "k" } else { "id" },
            ))
        })
    }

    /// Mostly the key of a row. None while rows expire, as their actions would run at any time.
    pub(super) fn parent_key(&mut self) -> Value {
        let by_id = self.table.id_column() == "id";
        let keys =
            self.table.rows.iter().filter_map(|(id, cells)| if by_id { id.parse().ok() } else { cells["k"].as_i64() });
        match self.one_of(keys.chain([0])) {
            _ if self.table.has_expired_rows() => Value::Null,
            key if self.table.has_text_ids() => json!(key.to_string()),
            key => json!(key),
        }
    }

    pub(super) fn add_or_drop_check(&mut self) -> Operation {
        let check = self.one_of(["n <> 4 OR s IS NULL", "coalesce(length(s), 0) + n BETWEEN -2 AND 9"]);
        let add = sql(format!("ALTER TABLE {} ADD CONSTRAINT c{} CHECK ({check})", self.table.name, self.serial));
        self.drop_constraint("checks").unwrap_or(Operation { sql: String::new(), ..add })
    }

    pub(super) fn add_column_with_index(&mut self) -> Operation {
        let (table, column) = (&self.table.name, format!("x{}", self.serial));
        let kind = self.one_of(["DECIMAL(6,2)", "BLOB", "TEXT COLLATE NOCASE"]);
        let index = self.one_of([
            format!("INDEX by_{column} ON {table} ({column})"),
            format!("UNIQUE INDEX by_{column} ON {table} (k) WHERE g > 0"),
        ]);
        sql(format!("ALTER TABLE {table} ADD COLUMN {column} {kind}; CREATE {index}"))
    }

    pub(super) fn update_from_view(&mut self) -> Operation {
        let (table, group) = (&self.table.name, self.below(3));
        sql(format!(
            "DROP VIEW IF EXISTS {table}_view; CREATE VIEW {table}_view AS SELECT k FROM {table} WHERE g = {group}; \
             UPDATE {table} SET s = 'v' WHERE k IN {table}_view"
        ))
    }

    /// One of ddb's own tables cannot be renamed while a view names it.
    pub(super) fn rename_table(&mut self) -> Operation {
        let mut operation = self.rename_and_back();
        operation.requests.splice(..0, sql(format!("DROP VIEW IF EXISTS {}_view", self.table.name)).requests);
        operation
    }

    /// Writes rows before the table is renamed, and while it has another name.
    fn rename_and_back(&mut self) -> Operation {
        let (table, before) = (&self.table.name, self.by_scan());
        // A hashed table takes such statements only one by one.
        if list(&self.table.schema["shards"]).len() > 1 {
            let away = format!("{table}_{}", self.serial);
            let mut operation = sql(format!("ALTER TABLE {table} RENAME TO {away}"));
            let back = Request::new("PATCH", format!("/v1/tables/{away}"));
            operation.requests.push(back.body("application/json", ddb_protocol::encode_rename_table(table)));
            return Operation { sql: String::new(), ..operation };
        }
        sql(format!(
            "PRAGMA defer_foreign_keys = ON; {before}; ALTER TABLE {table} RENAME TO \"{table} away\"; DELETE FROM \"{table} away\" WHERE n = 2; \
             ALTER TABLE \"{table} away\" RENAME TO {table}"
        ))
    }
}
