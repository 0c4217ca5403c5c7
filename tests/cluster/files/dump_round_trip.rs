//! A dump of generated tables and views loads in ddb and in the `sqlite3` program, to the same rows and schemas.
//! `SEED` and `SEEDS` choose other runs.

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use rusqlite::Connection;
use serde_json::{Value, json};

use crate::harness::{Cluster, ddb, remark};
use crate::terminal::Terminal;

const TABLES: [&str; 10] = ["t", "go", "sqlite", "Order", "straße", "end", "trigger", "json", "_numbered", "a b-c"];
const COLUMNS: [&str; 10] = ["go", "Name", "select", "größe", "rowid", "text", "cast", "true", "key", "x"];
const TYPES: [&str; 11] =
    ["any", "any", "text", "text", "int", "float", "bool", "json", "timestamp", "bytes", "decimal(10,2)"];
const FRAGMENTS: [&str; 18] = [
    "'",
    "\"",
    "\0",
    "\r",
    "\r\n",
    "\n",
    "\ngo\n",
    "\n/\n",
    "\n.print ran\n",
    ";\n",
    "--",
    "/*",
    "\u{1b}[2J",
    "é",
    "007",
    " ",
    "\\",
    "\n#",
];
const SPACES: [&str; 8] = [" ", "\n", "\n", "\r\n", "\n\t ", " -- ';\n", " /* ;\ngo\n */\n", "\n\n"];

struct Generator<'a> {
    rng: StdRng,
    cluster: &'a Cluster,
}

fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\0', "").replace('\'', "''"))
}

impl Generator<'_> {
    fn pick(&mut self, choices: &[&'static str]) -> &'static str {
        choices.choose(&mut self.rng).unwrap()
    }

    fn text(&mut self) -> String {
        (0..self.rng.random_range(0..5)).map(|_| self.pick(&FRAGMENTS)).collect()
    }

    fn value(&mut self, kind: &str) -> Value {
        match kind {
            "int" => json!([0, -1, i64::MIN, i64::MAX, self.rng.random()].choose(&mut self.rng)),
            "float" => json!([0.1, -2.0, 1e22, 1.5e-7].choose(&mut self.rng)),
            "bool" => json!(self.rng.random_bool(0.5)),
            "json" => json!({"a": [self.text(), 1]}),
            "timestamp" => json!(self.pick(&["2024-02-29T10:00:00Z", "1999-12-31T23:59:59.5Z"])),
            "bytes" => json!(self.pick(&["", "AP8NCg=="])),
            "decimal(10,2)" => json!([0.1, -12_345_678.99].choose(&mut self.rng)),
            "any" if self.rng.random_bool(0.4) => json!(self.rng.random_range(-9..9)),
            _ => json!(self.text()),
        }
    }

    /// Runs a statement, which ddb may refuse: whatever it accepts has to survive a dump.
    async fn try_sql(&self, query: String) {
        let answer = self.cluster.post(1, "/v1/sql", json!({"query": query, "write": true})).await;
        assert!(answer.status < 500, "{query}: {}", answer.text);
    }

    /// Creates a table over HTTP or by SQL, and returns its columns with their types.
    async fn columns(&mut self, table: &str) -> Vec<(&'static str, &'static str)> {
        let mut names: Vec<&str> = COLUMNS.sample(&mut self.rng, 3).copied().collect();
        names.push(self.pick(&["ID", "Id", "n"]));
        names.shuffle(&mut self.rng);
        let columns: Vec<_> = names.into_iter().map(|name| (name, self.pick(&TYPES))).collect();
        let mut specs = Vec::new();
        for (name, kind) in &columns {
            let mut spec = json!({"name": name, "type": kind});
            if self.rng.random_bool(0.4) {
                (spec["default"], spec["not_null"]) = (self.value(kind), json!(self.rng.random_bool(0.3)));
            }
            specs.push(spec);
        }
        if columns.iter().any(|(name, _)| *name == "n") {
            specs.push(json!(self.pick(&["id:int", "id:text", "number:int:auto"])));
        }
        if self.rng.random_bool(0.6) || specs.len() > columns.len() {
            self.cluster.post(1, "/v1/tables", json!({"name": "new", "columns": specs})).await.expect(201);
        } else {
            let first = self.pick(&[
                "INTEGER PRIMARY KEY",
                "TEXT COLLATE NOCASE",
                "SERIAL, second TEXT DEFAULT '', CONSTRAINT pair PRIMARY KEY (second, first)",
                "DATE DEFAULT CURRENT_DATE",
            ]);
            self.try_sql(format!("PRAGMA sqlite_types = OFF; CREATE TABLE new (first {first})")).await;
            let changes: Vec<Value> = specs.iter().map(|spec| json!({"add": spec})).collect();
            self.cluster.request(1, "PATCH", "/v1/tables/new", Some(json!({"changes": changes}))).await.expect(200);
        }
        self.try_sql(format!("ALTER TABLE new RENAME TO \"{table}\"")).await;
        columns
    }

    async fn table(&mut self, table: &str) {
        let columns = self.columns(table).await;
        for _ in 0..self.rng.random_range(0..4) {
            let [a, b] = [(); 2].map(|()| format!("\"{}\"", columns.choose(&mut self.rng).unwrap().0));
            let (text, add) = (literal(&self.text()), format!("ALTER TABLE \"{table}\" ADD"));
            let index = format!("INDEX \"{}\" ON \"{table}\"", self.pick(&["go", "sqlite_x", "t", "i"]));
            let statement = match self.rng.random_range(0..8) {
                0 | 1 => format!("{add} CHECK ({a} {} {text})", self.pick(&["<>", "<", "NOT LIKE"])),
                2 => format!("{add} CHECK (length({a}) / 2 < 99 OR {b} IN ({text}, -1.5))"),
                3 => format!("{add} CONSTRAINT go UNIQUE ({a}, {b})"),
                4 => format!("{add} UNIQUE ({a})"),
                5 => format!("{add} parent REFERENCES \"{}\" ON DELETE SET NULL", self.pick(&[TABLES[0], "missing"])),
                6 => format!("CREATE {index} ({a}, {b})"),
                _ => format!("CREATE UNIQUE {index} ({a} || {text}) WHERE {b} <> {text}"),
            };
            self.try_sql(statement).await;
        }
        for _ in 0..4 {
            let given: Vec<_> = columns.iter().filter(|_| self.rng.random_bool(0.8)).collect();
            let data: Value = given.into_iter().map(|(name, kind)| (*name, self.value(kind))).collect();
            self.cluster.post(1, &format!("/v1/tables/{table}/rows"), json!({"data": data})).await;
        }
    }

    async fn view(&mut self, name: &str) {
        let words = "SELECT go .print / ( 0_2 ) AS a , ? AS b , 5 < ? AS c FROM ( SELECT 8 AS print ) GO";
        let mut query = format!("CREATE VIEW {name} AS");
        for word in words.split(' ') {
            query += self.pick(&SPACES);
            query += &if word == "?" { literal(&self.text()) } else { word.into() };
        }
        self.cluster.post(1, "/v1/sql", json!({"query": query, "write": true})).await.expect(200);
    }
}

/// The schema of a table, without the names and the order of its indexes, which SQLite cannot always keep.
async fn schema(cluster: &Cluster, table: &str) -> Value {
    let info = cluster.get(1, &format!("/v1/tables/{table}")).await.expect(200).json;
    let indexes = info["indexes"].as_array().into_iter().flatten();
    let mut indexes: Vec<_> =
        indexes.map(|own| json!([own["columns"], own["unique"], own["where"]]).to_string()).collect();
    indexes.sort();
    json!([info["columns"], info["primary_key"], info["checks"], info["foreign_keys"], indexes])
}

fn texts(sqlite: &Connection, query: &str) -> Vec<String> {
    sqlite.prepare(query).unwrap().query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect()
}

/// Loads a dump by the `sqlite3` program, which has to read it as the library does.
fn load_in_sqlite(dump: &str, file: &std::path::Path) -> Connection {
    let library = Connection::open_in_memory().unwrap();
    library.execute_batch(dump).unwrap();
    let mut program = assert_cmd::Command::new("sqlite3");
    let Ok(output) = program.args(["-init", "/dev/null"]).arg(file).write_stdin(dump).output() else {
        remark("not checked: that the sqlite3 program loads a dump (it is not installed)");
        return library;
    };
    assert!(output.status.success() && output.stdout.is_empty() && output.stderr.is_empty(), "{output:?}");
    let loaded = Connection::open(file).unwrap();
    let schemas = "SELECT iif(type = 'view', replace(sql, char(13), ''), sql) FROM sqlite_schema WHERE sql NOT NULL";
    assert_eq!(texts(&loaded, schemas), texts(&library, schemas));
    loaded
}

async fn round_trip(seed: u64) {
    let (source, target) = tokio::join!(Cluster::start(1), Cluster::start(1));
    let mut generator = Generator { rng: StdRng::seed_from_u64(seed), cluster: &source };
    let views = ["v1", "v2", "v3", "v4"];
    for table in TABLES {
        generator.table(table).await;
    }
    for view in views {
        generator.view(view).await;
    }
    let dump = source.type_in("dump", 0);
    assert!(dump.matches("\nINSERT INTO").count() > TABLES.len(), "seed {seed}");
    target.ddb(&["import", "--all", "-"]).write_stdin(dump.clone()).assert().append_context("seed", seed).success();
    let sqlite = load_in_sqlite(&dump, &source.path().join("loaded.db"));
    for table in TABLES {
        assert_eq!(schema(&target, table).await, schema(&source, table).await, "seed {seed}, table {table}");
    }
    for name in TABLES.into_iter().chain(views) {
        let columns = texts(&sqlite, &format!("SELECT name FROM pragma_table_info('{name}')"));
        let cells: Vec<String> = columns.iter().map(|own| format!("typeof(\"{own}\") || hex(\"{own}\")")).collect();
        let query = format!("SELECT {} FROM \"{name}\" ORDER BY 1", cells.join(" || ' ' || "));
        let expected: Vec<[String; 1]> = texts(&sqlite, &query).into_iter().map(|row| [row]).collect();
        for cluster in [&source, &target] {
            let answer = cluster.post(1, "/v1/sql", json!({"query": query})).await.expect(200);
            assert_eq!(answer.json["rows"], json!(expected), "seed {seed}: {query}");
        }
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn generated_dump_loads_alike_in_ddb_and_sqlite3() {
    let setting = |name: &str, default: u64| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    for seed in (setting("SEED", 1)..).take(setting("SEEDS", 3) as usize) {
        round_trip(seed).await;
    }
}

#[tokio::test]
async fn dump_refuses_only_names_that_sqlite_cannot_have() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t ID:int go", 0);
    let dump = cluster.type_in("dump", 0);
    load_in_sqlite(&dump, &cluster.path().join("loaded.db"));
    for (name, column) in [("sqlite_stats", "a"), ("u", "ROW_ID")] {
        cluster.type_in(&format!("table create {name} {column}"), 0);
        assert!(cluster.type_in("dump", 2).contains(&format!("\"{name}\"")));
        cluster.type_in(&format!("table drop {name} --yes"), 0);
    }
    for (select, code) in [
        ("1 AS \"a\r\nb\"", 2),
        ("id 'a\r\nb' FROM t", 2),
        ("* FROM t, (public.t)", 2),
        ("t.id IS DISTINCT FROM t.go, u.id FROM main.t JOIN (SELECT 1, t.id FROM t) u ON (t.id) ORDER BY 1, t.go", 0),
    ] {
        let query = format!("DROP VIEW IF EXISTS v; CREATE VIEW v AS SELECT {select}");
        cluster.post(1, "/v1/sql", json!({"query": query, "write": true})).await.expect(200);
        assert!(cluster.type_in("dump", code).contains("\"v\""));
    }
    let older = "CREATE TABLE a (x); CREATE TABLE sqlite_status (x); INSERT INTO sqlite_status VALUES (1);";
    cluster.ddb(&["import", "--all", "-"]).write_stdin(older).assert().code(8);
}

#[tokio::test]
async fn dump_is_escaped_on_a_terminal_and_exact_in_a_pipe() {
    let cluster = Cluster::start(1).await;
    cluster.type_in("table create t id v", 0);
    cluster.type_in("insert t 1 v=a\u{1b}[2Jz", 0);
    assert!(cluster.type_in("dump", 0).contains("a\u{1b}[2Jz"));
    let mut terminal = Terminal::start(ddb().to_str().unwrap(), &["dump", "-e", &cluster.endpoints()], |_| ());
    terminal.wait_for(r"a\u{1b}[2Jz");
    terminal.wait_for("COMMIT;");
}

#[tokio::test]
async fn dump_loads_with_keys_to_hidden_row_ids_and_to_no_unique_column() {
    let (source, target) = tokio::join!(Cluster::start(1), Cluster::start(1));
    let schema = "PRAGMA sqlite_types = OFF; CREATE TABLE p (n INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p (row_id), q REFERENCES q);
        CREATE TABLE later (x)";
    source.ddb(&["sql", "--write", schema]).assert().success();
    source.ddb(&["sql", "--write", "ALTER TABLE later RENAME TO q"]).assert().success();
    source.type_in("insert p a n=7", 0);
    source.type_in("insert c 1 p=a", 0);
    let dump = source.type_in("dump", 0);
    load_in_sqlite(&dump, &source.path().join("loaded.db"));
    target.ddb(&["import", "--all", "-"]).write_stdin(dump).assert().success();
    assert_eq!(target.type_in("get p a --columns n", 0), "7\n");
    target.type_in("delete p 7 --key", 5);
}

#[tokio::test]
async fn booleans_and_json_in_untyped_columns_survive_a_dump() {
    let (source, target) = tokio::join!(Cluster::start(1), Cluster::start(1));
    source.type_in("table create t id:int v", 0);
    let computed = "ALTER TABLE t ADD is_null BOOLEAN AS (v IS NULL)";
    source.post(1, "/v1/sql", json!({"query": computed, "write": true})).await.expect(200);
    let values = json!([true, false, 1, 0, [1], "[1]", {"it's": "1/*json*/\r"}, "/*json*/true"]);
    for (id, value) in values.as_array().unwrap().iter().enumerate() {
        source.post(1, "/v1/tables/t/rows", json!({"data": {"id": id, "v": value}})).await.expect(201);
    }
    let dump = source.type_in("dump", 0);
    target.ddb(&["import", "--all", "-"]).write_stdin(dump.clone()).assert().success();
    assert_eq!(target.type_in("export t", 0), source.type_in("export t", 0));
    let sqlite = load_in_sqlite(&dump, &source.path().join("loaded.db"));
    assert_eq!(texts(&sqlite, "SELECT quote(v) FROM t WHERE id < 5"), ["1", "0", "1", "0", "'[1]'"]);
}
