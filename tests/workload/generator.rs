//! Random operations on small tables with few distinct values, each with the SQL that means the same.
//!
//! Every table has the columns `k` (unique), `g`, `n` (not null) and `s`; those that come and go begin with `x`, or
//! with `y` if they are generated.

use ddb_protocol::digest_text;
use ddb_secrets::{digest_of, new_token};
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IteratorRandom as _;
use serde_json::{Value, json};

use super::Request;
use super::oracle::{into_values, literal, replace_row, with_key_fallback};
use super::table::{Cells, EXPIRED, TableState, identity, text};
use super::triggers::is_generated;

/// The oldest release that a node may run meanwhile. Only what it has is generated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Release {
    V0_7,
    Current,
}

/// What an operation changes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    Rows,
    /// The schema, and perhaps rows.
    Schema,
    /// Which table has the name.
    Table,
    /// None of the tables that are checked.
    Cluster,
}

pub(super) struct Operation {
    /// Sent in order, up to the first that is refused.
    pub(super) requests: Vec<Request>,
    /// The same for SQLite.
    pub(super) sql: String,
    /// The expiry column that it sets, or null for none.
    pub(super) ttl: Option<Value>,
}

/// A kind of operation: its name, the oldest release that has it, its scope, and its generator.
pub(super) type Kind = (&'static str, Release, Scope, fn(&mut Generator<'_>) -> Operation);

pub(super) const GENERATED_IDS: Kind =
    ("SQL with generated ids", Release::V0_7, Scope::Rows, |g| g.sql_generated_ids());

pub(super) const RENAME_TABLE: &str = "rename table";

pub(super) const KINDS: [Kind; 53] = [
    ("put", Release::V0_7, Scope::Rows, |g| g.put()),
    ("update", Release::V0_7, Scope::Rows, |g| g.update()),
    ("delete", Release::V0_7, Scope::Rows, |g| g.delete()),
    ("transaction", Release::V0_7, Scope::Rows, |g| g.transaction()),
    ("bulk change", Release::V0_7, Scope::Rows, |g| g.bulk_change(None)),
    ("import", Release::V0_7, Scope::Rows, |g| g.import("")),
    ("add column", Release::V0_7, Scope::Schema, |g| g.add_column()),
    ("rename or drop column", Release::V0_7, Scope::Schema, |g| g.change_column()),
    ("create index", Release::V0_7, Scope::Schema, |g| g.create_index()),
    ("drop index", Release::V0_7, Scope::Schema, |g| g.drop_index()),
    ("drop table", Release::V0_7, Scope::Table, |g| operation(g.request("DELETE", ""), String::new())),
    ("generated id", Release::V0_7, Scope::Rows, |g| g.insert_generated()),
    ("take rows", Release::V0_7, Scope::Rows, |g| g.bulk_change(Some(2))),
    ("replace table", Release::V0_7, Scope::Table, |g| g.replace_table()),
    ("change type", Release::V0_7, Scope::Schema, |g| g.retype()),
    ("change expiry", Release::V0_7, Scope::Schema, |g| g.change_ttl(Vec::new())),
    ("user", Release::V0_7, Scope::Cluster, |g| g.user()),
    ("SQL by id", Release::V0_7, Scope::Rows, |g| sql(g.by_id())),
    ("SQL by index", Release::V0_7, Scope::Rows, |g| sql(g.by_index())),
    ("SQL by scan", Release::V0_7, Scope::Rows, |g| sql(g.by_scan())),
    ("SQL transaction", Release::V0_7, Scope::Rows, |g| sql([g.by_scan(), g.by_id(), g.by_index()].join("; "))),
    ("SQL queue", Release::V0_7, Scope::Rows, |g| g.sql_queue()),
    ("SQL migration", Release::V0_7, Scope::Schema, |g| g.sql_migration()),
    ("SQL table rebuild", Release::V0_7, Scope::Schema, |g| g.sql_rebuild()),
    ("change type and expiry", Release::V0_7, Scope::Schema, |g| g.retype_and_change_ttl()),
    ("token rotation", Release::V0_7, Scope::Cluster, |g| g.rotate_token()),
    ("increment", Release::V0_7, Scope::Rows, |g| g.increment()),
    ("import that appends", Release::V0_7, Scope::Rows, |g| g.append()),
    ("import that merges", Release::V0_7, Scope::Rows, |g| g.merge()),
    GENERATED_IDS,
    ("foreign key", Release::V0_7, Scope::Schema, |g| g.add_or_drop_foreign_key()),
    ("check", Release::V0_7, Scope::Schema, |g| g.add_or_drop_check()),
    ("column of edition 3", Release::V0_7, Scope::Schema, |g| g.add_column_with_index()),
    ("view", Release::V0_7, Scope::Rows, |g| g.update_from_view()),
    (RENAME_TABLE, Release::V0_7, Scope::Table, |g| g.rename_table()),
    ("SQL with shell arguments", Release::V0_7, Scope::Rows, |g| g.sql_with_shell_arguments()),
    ("spelled filter", Release::V0_7, Scope::Rows, |g| g.change_by_spelled_filter()),
    ("import by key", Release::V0_7, Scope::Rows, |g| g.import_by_key()),
    ("raise last id", Release::V0_7, Scope::Rows, |g| g.raise_last_id()),
    ("variant column", Release::V0_7, Scope::Schema, |g| g.add_variant_column()),
    ("computed default", Release::V0_7, Scope::Schema, |g| g.change_computed_default()),
    ("triggers", Release::V0_7, Scope::Schema, |g| g.change_triggers()),
    ("generated column", Release::V0_7, Scope::Schema, |g| g.add_or_drop_generated_column()),
    ("temporary table", Release::V0_7, Scope::Rows, |g| sql(g.update_from_copy(true).join("; "))),
    ("CREATE TABLE AS", Release::V0_7, Scope::Schema, |g| sql(g.update_from_copy(false).join("; "))),
    ("key with ON CONFLICT", Release::V0_7, Scope::Schema, |g| g.update_by_declared_conflict()),
    ("user version", Release::V0_7, Scope::Cluster, |g| sql(format!("PRAGMA user_version = {}", g.below(3)))),
    ("transaction by key", Release::V0_7, Scope::Rows, |g| g.transaction_by_key()),
    ("reset ids", Release::V0_7, Scope::Schema, |g| g.alter(json!({"reset_ids": true}), "")),
    ("declared types", Release::V0_7, Scope::Cluster, |g| g.change_by_declared_types()),
    ("key that is off", Release::V0_7, Scope::Cluster, |g| g.insert_orphan()),
    ("filters as typed", Release::V0_7, Scope::Cluster, |g| g.change_by_filters_as_typed()),
    ("vector index", Release::V0_7, Scope::Cluster, |g| g.change_vectors()),
];

pub(crate) fn kind_names() -> impl Iterator<Item = &'static str> {
    KINDS.into_iter().map(|(name, ..)| name)
}

pub(super) fn operation(request: Request, sql: String) -> Operation {
    Operation { requests: vec![request], sql, ttl: None }
}

pub(super) fn sql(query: String) -> Operation {
    operation(Request::new("POST", "/v1/sql").json(json!({"query": query, "write": true})), query)
}

fn assignments(cells: &Cells) -> String {
    cells.iter().map(|(name, value)| format!("{name} = {}", literal(value))).collect::<Vec<_>>().join(", ")
}

pub(super) struct Generator<'a> {
    pub(super) rng: &'a mut StdRng,
    pub(super) table: &'a TableState,
    /// A number that no other operation has, for new names.
    pub(super) serial: u64,
}

impl Generator<'_> {
    pub(super) fn below(&mut self, end: u64) -> u64 {
        self.rng.random_range(0..end)
    }

    pub(super) fn one_of<T>(&mut self, all: impl IntoIterator<Item = T>) -> T {
        all.into_iter().choose(self.rng).unwrap()
    }

    fn request(&self, method: &'static str, rest: &str) -> Request {
        Request::new(method, format!("/v1/tables/{}{rest}", self.table.name))
    }

    fn any_id(&mut self) -> String {
        (1 + self.below(14)).to_string()
    }

    /// Mostly the id of a row that exists.
    fn used_id(&mut self) -> String {
        let any = self.any_id();
        self.one_of(self.table.rows.keys().cloned().chain([any]))
    }

    /// One of the columns that come and go, or a name that none has.
    fn extra_column(&mut self) -> String {
        let names = self.table.columns().iter().map(|column| text(&column["name"]));
        names.filter(|name| name.starts_with('x')).choose(self.rng).unwrap_or_else(|| "missing".into())
    }

    /// Values for `g` and some other columns; only a whole row has the unique one.
    fn cells(&mut self, is_whole: bool) -> Cells {
        let mut cells = Cells::new();
        for column in self.table.columns() {
            let value = match (column["name"].as_str().unwrap(), column["type"].as_str().unwrap()) {
                ("k", _) if is_whole => json!(self.below(80)),
                (name, _) if name == "k" || name == self.table.id_column() || is_generated(name) => continue,
                ("g", _) => json!(self.below(3)),
                _ if self.below(2) == 0 => continue,
                _ if self.below(if column["not_null"] == true { 40 } else { 6 }) == 0 => Value::Null,
                (name, _) if self.table.is_foreign_key(name) => self.parent_key(),
                (_, "bytes") => json!(self.one_of(["Lg==", "/w=="])),
                ("until", _) if self.table.may_expire() && self.below(3) == 0 => json!(EXPIRED),
                ("until", _) => json!("2100-01-01T00:00:00Z"),
                (_, "variant") => self.one_of([json!("a"), json!("1"), json!(1), json!(2.0)]),
                (_, "text") => json!(self.one_of(["a", "1", "2"])),
                _ => json!(self.below(5)),
            };
            cells.insert(text(&column["name"]), value);
        }
        cells
    }

    fn is_row(&self, id: &str) -> String {
        let id = if self.table.has_integer_ids() { id.to_string() } else { format!("'{id}'") };
        format!("{} = {id}", self.table.id_column())
    }

    fn update_where(&self, cells: &Cells, condition: &str) -> String {
        format!("UPDATE {} SET {} WHERE {condition}", self.table.name, assignments(cells))
    }

    fn delete_where(&self, condition: &str) -> String {
        format!("DELETE FROM {} WHERE {condition}", self.table.name)
    }

    fn put(&mut self) -> Operation {
        let (id, cells) = (self.any_id(), self.cells(true));
        let request = self.request("PUT", &format!("/rows/{id}")).json(json!({"data": cells}));
        let into = into_values(self.table, Some(&id), &cells);
        match self.below(3) {
            0 => operation(request.header("if-none-match", "*".into()), format!("INSERT {into}")),
            _ => operation(request, replace_row(self.table, &id, &cells)),
        }
    }

    fn update(&mut self) -> Operation {
        let (id, cells) = (self.used_id(), self.cells(false));
        let request = self.request("PATCH", &format!("/rows/{id}")).json(json!({"data": cells}));
        let revision = self.table.row_revisions.get(&id).copied().unwrap_or(1);
        let if_match = |revision: u64| request.clone().header("if-match", format!("\"{revision}\""));
        match self.below(4) {
            0 => operation(if_match(revision + 1), String::new()),
            1 => operation(if_match(revision), self.update_where(&cells, &self.is_row(&id))),
            _ => operation(request, self.update_where(&cells, &self.is_row(&id))),
        }
    }

    fn delete(&mut self) -> Operation {
        let id = self.used_id();
        operation(self.request("DELETE", &format!("/rows/{id}")), self.delete_where(&self.is_row(&id)))
    }

    fn insert_generated(&mut self) -> Operation {
        let cells = self.cells(true);
        let request = self.request("POST", "/rows").json(json!({"data": cells}));
        operation(request, format!("INSERT {}", into_values(self.table, None, &cells)))
    }

    fn transaction(&mut self) -> Operation {
        let (table, mut operations, mut statements) = (&self.table.name, Vec::new(), Vec::new());
        for _ in 0..2 + self.below(3) {
            let (id, cells) = (self.used_id(), self.cells(true));
            let row = json!({"table": table, "row_id": id, "data": cells});
            let (operation, statement) = match self.below(4) {
                0 => (json!({"delete": {"table": table, "row_id": id}}), self.delete_where(&self.is_row(&id))),
                1 => (json!({"update": row}), self.update_where(&cells, &self.is_row(&id))),
                _ => (json!({"replace": row}), replace_row(self.table, &id, &cells)),
            };
            operations.push(operation);
            statements.push(statement);
        }
        let conditions = [json!({"table": table, "row_id": self.used_id(), "filter": ["g.lt=2"]})];
        let body = json!({"conditions": conditions, "operations": operations});
        operation(Request::new("POST", "/v1/transactions").json(body), statements.join("; "))
    }

    /// Changes the rows that pass a filter, or the first ones.
    fn bulk_change(&mut self, limit: Option<u64>) -> Operation {
        let (group, cells) = (self.below(3), self.cells(false));
        let (mut path, mut condition) = (format!("/rows?filter=g.ge={group}"), format!("g >= {group}"));
        if let Some(limit) = limit {
            path += &format!("&order=-k&limit={limit}");
            condition =
                format!("k IN (SELECT k FROM {} WHERE {condition} ORDER BY k DESC LIMIT {limit})", self.table.name);
        }
        match self.below(5) {
            0 => operation(self.request("DELETE", &path), self.delete_where(&condition)),
            _ => operation(
                self.request("PATCH", &path).json(json!({"data": cells})),
                self.update_where(&cells, &condition),
            ),
        }
    }

    fn import(&mut self, parameters: &str) -> Operation {
        let modes = [("replace", "REPLACE"), ("skip", "INSERT OR IGNORE"), ("replace", "REPLACE"), ("error", "INSERT")];
        let ((mode, verb), mut lines, mut sql) = (self.one_of(modes), String::new(), String::new());
        for _ in 0..2 + self.below(6) {
            let (id, mut cells) = (self.any_id(), self.cells(true));
            sql += &with_key_fallback(self.table, &id, &cells["k"], |id| match mode {
                "replace" => replace_row(self.table, id, &cells) + ";",
                _ => format!("{verb} {};", into_values(self.table, Some(id), &cells)),
            });
            let id = if self.table.has_integer_ids() { id.parse().unwrap() } else { json!(id) };
            cells.insert(self.table.id_column().into(), id);
            lines += &format!("{}\n", json!(cells));
        }
        if self.below(8) == 0 {
            lines += &format!("{}\n", json!({self.table.id_column(): "99", "k": "no number"}));
            sql += "a bad line";
        }
        let request = self.request("POST", &format!("/import?on_conflict={mode}{parameters}"));
        operation(request.body("application/x-ndjson", lines), sql)
    }

    /// Adds to a column of one row, of the rows that pass a filter, or of the first of them.
    fn increment(&mut self) -> Operation {
        let (id, column, amount) = (self.used_id(), self.one_of(["n", "g"]), self.one_of([1, 2, -1]));
        let (path, condition) = match self.below(3) {
            0 => (format!("/rows/{id}"), self.is_row(&id)),
            1 => ("/rows?filter=n.lt=3".into(), "n < 3".into()),
            _ => ("/rows?all=true&order=k&limit=1".into(), format!("k = (SELECT min(k) FROM {})", self.table.name)),
        };
        let sql =
            format!("UPDATE {} SET {column} = coalesce({column}, 0) + {amount} WHERE {condition}", self.table.name);
        operation(self.request("PATCH", &path).json(json!({"increment": {column: amount}})), sql)
    }

    fn append(&mut self) -> Operation {
        let rows: Vec<Cells> = (0..2 + self.below(3)).map(|_| self.cells(true)).collect();
        let sql = rows.iter().map(|cells| format!("INSERT {};", into_values(self.table, None, cells))).collect();
        let lines = rows.iter().map(|cells| format!("{}\n", json!(cells))).collect::<String>();
        operation(self.request("POST", "/import?append=true").body("application/x-ndjson", lines), sql)
    }

    /// Imports CSV with some of the columns, one of which may be empty.
    fn merge(&mut self) -> Operation {
        let key = self.table.id_column();
        let (mut lines, mut sql) = (format!("{key},k,s\n"), String::new());
        for _ in 0..2 + self.below(4) {
            let (id, k, s) = (self.any_id(), self.below(80), self.one_of([json!("m"), Value::Null]));
            lines += &format!("{id},{k},{}\n", s.as_str().unwrap_or_default());
            let cells = Cells::from_iter([("k".into(), json!(k)), ("s".into(), s)]);
            let into = with_key_fallback(self.table, &id, &cells["k"], |id| into_values(self.table, Some(id), &cells));
            sql += &format!("INSERT {into} ON CONFLICT ({key}) DO UPDATE SET k = excluded.k, s = excluded.s;");
        }
        operation(self.request("POST", "/import?on_conflict=update").body("text/csv", lines), sql)
    }

    fn replace_table(&mut self) -> Operation {
        let path = format!("/replacements/r{}", self.serial);
        let mut import = self.import(&format!("&replacement=r{}", self.serial));
        import.requests.insert(0, self.request("PUT", &path));
        import.requests.push(self.request("POST", &format!("{path}?yes=true")));
        Operation { sql: format!("{}; {}", self.delete_where("true"), import.sql), ..import }
    }

    pub(super) fn alter(&self, change: Value, clause: &str) -> Operation {
        let sql = if clause.is_empty() { String::new() } else { format!("ALTER TABLE {} {clause}", self.table.name) };
        operation(self.request("PATCH", "").json(json!({"changes": [change]})), sql)
    }

    fn add_column(&mut self) -> Operation {
        let all = [("int", "INT"), ("text:default=3", "TEXT DEFAULT '3'"), ("int:not-null:default=7", "INT DEFAULT 7")];
        let ((spec, declaration), name) = (self.one_of(all), format!("x{}", self.serial));
        self.alter(json!({"add": format!("{name}:{spec}")}), &format!("ADD COLUMN {name} {declaration}"))
    }

    fn change_column(&mut self) -> Operation {
        let from = self.extra_column();
        let to = format!("{}_{}", identity(&from), self.serial);
        match self.below(2) {
            0 => self.alter(json!({"rename": {"from": from, "to": to}}), &format!("RENAME COLUMN {from} TO {to}")),
            _ => self.alter(json!({"drop": from}), &format!("DROP COLUMN {from}")),
        }
    }

    fn type_change(&mut self) -> Value {
        let (column, to) = (self.extra_column(), self.one_of(["text", "float", "int"]));
        json!({"type": {"column": column, "to": to}})
    }

    fn retype(&mut self) -> Operation {
        let change = self.type_change();
        self.alter(change, "")
    }

    fn change_ttl(&mut self, mut changes: Vec<Value>) -> Operation {
        let ttl = self.one_of([json!("until"), json!("until"), Value::Null]);
        changes.push(json!({"ttl": ttl}));
        Operation {
            ttl: Some(ttl),
            ..operation(self.request("PATCH", "").json(json!({"changes": changes})), String::new())
        }
    }

    fn retype_and_change_ttl(&mut self) -> Operation {
        let change = self.type_change();
        self.change_ttl(vec![change])
    }

    fn create_index(&mut self) -> Operation {
        let extra = self.extra_column();
        let columns = self.one_of([vec!["g"], vec!["g", "n"], vec![&*extra], vec![&*extra, "k"]]);
        let index = json!({"name": format!("by_{}", self.serial), "columns": columns, "unique": self.below(3) == 0});
        operation(self.request("POST", "/indexes").json(index), String::new())
    }

    fn drop_index(&mut self) -> Operation {
        let name = self.table.droppable_indexes().choose(self.rng).unwrap_or_else(|| "missing".into());
        operation(self.request("DELETE", &format!("/indexes/{name}")), String::new())
    }

    fn user(&mut self) -> Operation {
        let (path, right) = (format!("/v1/users/worker{}", self.below(2)), format!("read:{}", self.table.name));
        let request = match self.below(4) {
            0 => Request::new("DELETE", path),
            1 => Request::new("PATCH", path).json(json!({"grant": [right]})),
            _ => Request::new("PUT", path).json(json!({"rights": [right]})),
        };
        operation(request, String::new())
    }

    /// A token creates another one, which revokes it.
    fn rotate_token(&mut self) -> Operation {
        let (user, secrets) = (format!("job{}", self.serial), [(); 2].map(|()| new_token(self.rng.random())));
        let create = |name: &str, secret: &str| {
            let (rights, sha256) = ([format!("as:{user}")], digest_text(&digest_of(secret)));
            Request::new("POST", "/v1/tokens")
                .json(json!({"name": name, "user": user, "rights": rights, "sha256": sha256}))
        };
        let by = |secret: &str, request: Request| request.header("authorization", format!("Bearer {secret}"));
        let requests = vec![
            Request::new("PUT", format!("/v1/users/{user}")).json(json!({"rights": []})),
            create("old", &secrets[0]),
            by(&secrets[0], create("new", &secrets[1])),
            by(&secrets[1], Request::new("DELETE", "/v1/tokens/old")),
        ];
        Operation { requests, sql: String::new(), ttl: None }
    }

    /// A statement that changes the rows with this condition.
    fn statement(&mut self, condition: &str) -> String {
        let cells = self.cells(false);
        match self.below(8) {
            0 => self.delete_where(condition),
            1 | 2 => self.update_where(&cells, condition),
            _ => format!("UPDATE {} SET n = n + 1 WHERE {condition}", self.table.name),
        }
    }

    pub(super) fn by_id(&mut self) -> String {
        let id = self.used_id();
        self.statement(&self.is_row(&id))
    }

    pub(super) fn by_index(&mut self) -> String {
        let (low, group) = (self.below(10), self.below(3));
        match self.below(4) {
            0 => format!("UPDATE {} SET k = k - 1 WHERE k < {low}", self.table.name),
            1 => self.statement(&format!("g = {group}")),
            _ => self.statement(&format!("k BETWEEN {low} AND {}", low * 4)),
        }
    }

    pub(super) fn by_scan(&mut self) -> String {
        if self.below(4) == 0 {
            let (id, mut cells) = (self.any_id(), self.cells(true));
            // It could fail a check, which only SQLite applies to a row that is not inserted.
            cells.remove("n");
            let (into, key) = (into_values(self.table, Some(&id), &cells), self.table.id_column());
            return format!(
                "INSERT {into} ON CONFLICT ({key}) DO UPDATE SET n = (SELECT count(s) FROM {})",
                self.table.name
            );
        }
        let condition = self.one_of(["s = 'a'", "n % 2 = 0", "s IS NULL OR n > 2"]);
        self.statement(condition)
    }

    fn sql_generated_ids(&mut self) -> Operation {
        let cells = self.cells(true);
        sql(format!("INSERT {}", into_values(self.table, None, &cells)))
    }

    fn sql_queue(&mut self) -> Operation {
        let (table, id, group) = (&self.table.name, self.table.id_column(), self.below(3));
        sql(self.statement(&format!("{id} = (SELECT {id} FROM {table} WHERE g = {group} ORDER BY k LIMIT 1)")))
    }

    /// Writes rows before, between and after changes of the schema.
    fn sql_migration(&mut self) -> Operation {
        let (table, column) = (&self.table.name, format!("x{}", self.serial));
        let constraint = self.one_of(["", "DEFAULT 9", "NOT NULL DEFAULT 9"]);
        let mut statements = vec![self.by_scan(), format!("ALTER TABLE {table} ADD COLUMN {column} INT {constraint}")];
        if self.below(2) == 0 {
            statements.push(format!("UPDATE {table} SET {column} = {} WHERE g > 0", self.one_of(["n", "k", "NULL"])));
        }
        if self.below(2) == 0 {
            statements.push(self.change_column().sql);
        }
        if self.below(3) > 0 {
            statements.push(format!("CREATE INDEX by_{column} ON {table} ({column})"));
        }
        sql(statements.join("; "))
    }

    /// Deletes rows and inserts them again, by way of a table that only the transaction has.
    fn sql_rebuild(&mut self) -> Operation {
        let (table, id) = (&self.table.name, self.table.id_column());
        sql(format!(
            "CREATE TABLE {table}_tmp (old, k INT, g INT); INSERT INTO {table}_tmp SELECT {id}, k, g FROM {table} WHERE g = 1; \
             DELETE FROM {table} WHERE g = 1; INSERT INTO {table} ({id}, k, g) SELECT old, k, g FROM {table}_tmp; \
             DROP TABLE {table}_tmp"
        ))
    }
}
