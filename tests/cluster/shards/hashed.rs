//! A hashed table and a whole one get the same generated requests, and must give the same answers, while the hashed one
//! keeps moving between three shards of one node.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use crate::harness::Cluster;

const STEPS: u64 = 400;
const IDS: i64 = 600;

const FILTERS: [&str; 9] =
    ["g=1", "g.ge=2", "n.lt=40", "s=b", "s.prefix=a", "n.null=true", "id.gt=300", "id=17", "id.in=3,4,5,250"];
const ORDERS: [&str; 6] = ["g", "-g,n", "s,-id", "-id", "-n", "s"];
const QUERIES: [&str; 14] = [
    "SELECT * FROM TABLE WHERE id = 17",
    "SELECT count(*), max(s) FROM TABLE t WHERE g < 3 AND t.id = '250'",
    "SELECT * FROM TABLE ORDER BY id",
    "SELECT count(*), min(id), max(id), min(n), max(s) FROM TABLE",
    "SELECT count(*) FROM TABLE",
    "SELECT g, count(n), sum(n), avg(n), min(s) FROM TABLE GROUP BY g",
    "SELECT s, g, count(*) FROM TABLE WHERE n > 20 GROUP BY s, g HAVING count(*) > 2 ORDER BY 3 DESC, 1, 2",
    "SELECT id, n FROM TABLE WHERE g = 2 AND n < 50 ORDER BY n DESC, id LIMIT 7",
    "SELECT g FROM TABLE WHERE g > 0 ORDER BY g LIMIT 300",
    "SELECT id, s FROM TABLE WHERE id IN (1, 2, 3, 77, 78, 500) OR id BETWEEN 100 AND 120 ORDER BY id",
    "SELECT a.id, b.id FROM TABLE a JOIN TABLE b ON b.id = a.n + 1 WHERE a.g = 1 ORDER BY 1",
    "SELECT name, count(*) FROM groups JOIN TABLE USING (g) GROUP BY name",
    "SELECT id, (SELECT max(n) FROM TABLE o WHERE o.g = t.g AND o.id < t.id) AS m FROM TABLE t WHERE id < 60 ORDER BY id",
    "SELECT DISTINCT s FROM TABLE EXCEPT SELECT name FROM groups ORDER BY 1",
];

struct Pair {
    shards: Vec<Cluster>,
    rng: StdRng,
}

/// An answer without what differs between any two tables.
fn comparable(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let is_kept =
                |name: &str| !["revision", "undoable", "table", "message", "transactions", "shards"].contains(&name);
            let field = |(name, value): (String, Value)| {
                (name.clone(), if name == "cursor" { json!(value.is_string()) } else { comparable(value) })
            };
            fields.into_iter().filter(|(name, _)| is_kept(name)).map(field).collect()
        }
        Value::Array(items) => items.into_iter().map(comparable).collect(),
        other => other,
    }
}

/// A cluster with the nodes 1, 101 and 201.
pub(crate) async fn three_shards() -> Vec<Cluster> {
    let mut shards = Vec::new();
    for shard in 0..3 {
        shards.push(Cluster::start_with(1, json!({"shard": shard})).await);
    }
    for shard in 1..3 {
        shards[0].type_in(&format!("shard add {shard} {}", shards[shard].nodes[0].address), 0);
    }
    shards
}

impl Pair {
    async fn start(seed: u64) -> Pair {
        Pair { shards: three_shards().await, rng: StdRng::seed_from_u64(seed) }
    }

    /// Sends a request to any node.
    async fn send(&mut self, method: &str, path: &str, body: &str) -> (u16, String) {
        let shard = self.shards.choose(&mut self.rng).unwrap();
        let request = shard.http.request(method.parse().unwrap(), format!("{}{path}", shard.nodes[0].address));
        let kind = if path.contains("format=csv") { "text/csv" } else { "application/json" };
        let request =
            if body.is_empty() { request } else { request.header("content-type", kind).body(body.to_string()) };
        let response = request.send().await.unwrap();
        (response.status().as_u16(), response.text().await.unwrap())
    }

    /// Sends a request for each table, with `TABLE` for its name and `CURSOR` for its cursor; returns the next cursors.
    async fn compare_from(
        &mut self,
        method: &str,
        path: &str,
        body: &str,
        cursors: [String; 2],
    ) -> Option<[String; 2]> {
        let mut answers = Vec::new();
        for (table, cursor) in ["whole", "hashed"].into_iter().zip(cursors) {
            let path = path.replace("TABLE", table).replace("CURSOR", &cursor);
            let (status, text) = self.send(method, &path, &body.replace("TABLE", table)).await;
            assert!(status < 500 && status != 400 && status != 422, "{method} {path} {body}: {text}");
            answers.push((status, serde_json::from_str(&text).unwrap_or(Value::String(text))));
        }
        let [whole, hashed] = [0, 1].map(|at| (answers[at].0, comparable(answers[at].1.clone())));
        assert_eq!(hashed, whole, "{method} {path} {body}");
        let cursor = |at: usize| answers[at].1["cursor"].as_str().map(|cursor| format!("&cursor={cursor}"));
        Some([cursor(0)?, cursor(1)?])
    }

    async fn compare(&mut self, method: &str, path: &str, body: &str) {
        self.compare_from(method, path, body, Default::default()).await;
    }

    fn filters(&mut self, least: usize) -> String {
        let count = self.rng.random_range(least..3);
        FILTERS.sample(&mut self.rng, count).map(|filter| format!("&filter={filter}")).collect()
    }

    fn cells(&mut self) -> (i64, Option<i64>, &'static str) {
        let n = Some(self.rng.random_range(0..100)).filter(|n| n % 9 != 0);
        (self.rng.random_range(0..4), n, ["a", "ab", "b", "B", "é"].choose(&mut self.rng).unwrap())
    }

    async fn import(&mut self, rows: usize) {
        let mut file = "id,g,n,s\n".to_string();
        for _ in 0..rows {
            let ((g, n, s), id) = (self.cells(), self.rng.random_range(-5..IDS));
            file += &format!("{id},{g},{},{s}\n", n.map(|n| n.to_string()).unwrap_or_default());
        }
        let way = ["replace", "skip", "update"].choose(&mut self.rng).unwrap();
        self.compare("POST", &format!("/v1/tables/TABLE/import?format=csv&on_conflict={way}"), &file).await;
    }

    async fn write(&mut self, step: u64) {
        let ((g, n, s), id) = (self.cells(), self.rng.random_range(0..IDS));
        let (row, sql) =
            (format!("/v1/tables/TABLE/rows/{id}"), |query: String| json!({"query": query, "write": true}).to_string());
        let (method, path, body) = match self.rng.random_range(0..14) {
            0 => return self.import(150).await,
            1 => (
                "PATCH",
                format!("/v1/tables/TABLE/rows?{}", self.filters(1)),
                json!({"increment": {"n": 1}}).to_string(),
            ),
            2 => ("DELETE", format!("/v1/tables/TABLE/rows?filter=n={}", n.unwrap_or(1)), String::new()),
            3 => ("DELETE", row, String::new()),
            4 => ("PATCH", row, json!({"data": {"g": g}}).to_string()),
            5 => (
                "POST",
                "/v1/sql".into(),
                sql(format!("UPDATE TABLE SET n = coalesce(n, 0) + g WHERE id = {id} RETURNING *")),
            ),
            6 => (
                "POST",
                "/v1/sql".into(),
                sql(format!("INSERT INTO TABLE (id, s) VALUES ({id}, '{s}') ON CONFLICT DO UPDATE SET g = {g}")),
            ),
            7 => ("POST", "/v1/sql".into(), sql(format!("alter table TABLE add column x{step} INT default {g}"))),
            8 => {
                ("POST", "/v1/sql".into(), sql(format!("INSERT INTO TABLE (id, g) VALUES ({id}, {g}) RETURNING id, g")))
            }
            9 => ("POST", "/v1/sql".into(), sql(format!("REPLACE INTO TABLE (id, s) VALUES ('{id}', '{s}')"))),
            10 => ("POST", "/v1/sql".into(), sql(format!("DELETE FROM TABLE WHERE id = {id} AND g < 2 RETURNING s"))),
            11 => (
                "POST",
                "/v1/sql".into(),
                sql(format!(
                    "INSERT OR IGNORE INTO TABLE (id) VALUES ({id}); UPDATE TABLE SET g = {g} WHERE id = {id}"
                )),
            ),
            _ => ("PUT", row, json!({"data": {"g": g, "n": n, "s": s}}).to_string()),
        };
        self.compare(method, &path, &body).await;
    }

    async fn search(&mut self) {
        let order =
            ORDERS.choose(&mut self.rng).filter(|_| self.rng.random_bool(0.7)).map(|order| format!("&order={order}"));
        let shape = ["", "&columns=s,n", "&count=1"].choose(&mut self.rng).unwrap();
        let limit = ["", "&limit=1", "&limit=40", "&limit=150"].choose(&mut self.rng).unwrap();
        let path =
            format!("/v1/tables/TABLE/rows?{}{}{shape}{limit}CURSOR", self.filters(0), order.unwrap_or_default());
        let mut cursors = Some(Default::default());
        for _ in 0..4 {
            let Some(from) = cursors else { break };
            cursors = self.compare_from("GET", &path, "", from).await;
            if self.rng.random_ratio(1, 15) {
                self.reshard().await;
            }
        }
    }

    async fn reshard(&mut self) {
        let shards = *[&[0, 1, 2][..], &[0, 1, 2], &[1, 2], &[0, 2], &[1]].choose(&mut self.rng).unwrap();
        let (status, text) = self
            .send("POST", "/v1/move?yes=true&timeout=30s", &json!({"tables": ["hashed"], "shards": shards}).to_string())
            .await;
        assert_eq!(status, 200, "{text}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn a_hashed_table_gives_the_answers_of_a_whole_one() {
    let seed = std::env::var("SEED").map_or(1, |seed| seed.parse().unwrap());
    let mut pair = Pair::start(seed).await;
    for command in [
        "table create whole id:int g:int n:int s:text",
        "table create hashed id:int g:int n:int s:text --shards 0,1,2",
        "table create groups id:int g:int name:text",
        "table index whole add g,n",
        "table index hashed add g,n",
        "insert groups 1 g=1 name=a",
        "insert groups 2 g=3 name=three",
    ] {
        pair.shards[0].type_in(command, 0);
    }
    pair.import(1_500).await;
    for step in 0..STEPS {
        match pair.rng.random_range(0..10) {
            0..4 => pair.write(step).await,
            4..7 => pair.search().await,
            7 => {
                let path = format!("/v1/tables/TABLE/export?format=csv{}", pair.filters(0));
                pair.compare("GET", &path, "").await;
            }
            _ => {
                let body = json!({"query": QUERIES.choose(&mut pair.rng)}).to_string();
                pair.compare("POST", "/v1/sql?timeout=30s", &body).await;
            }
        }
    }
    pair.send("POST", "/v1/move?yes=true&timeout=30s", r#"{"tables":["hashed"],"shards":[0,1,2]}"#).await;
    pair.shards[2].kill(201);
    for path in ["/v1/tables/hashed/rows", "/v1/tables/hashed/export", "/v1/sql?query=SELECT+count(*)+FROM+hashed"] {
        let answer = pair.shards[0].get(1, path).await;
        assert!(answer.status == 503 && answer.text.contains("shard 2"), "{path}: {}", answer.text);
    }
    // Rows 1 and 7 are in shard 0.
    let elsewhere = (1..)
        .find(|id| ddb_model::Distribution::new(&[0, 1, 2], None).unwrap().shard_of(&id.to_string()) == 1)
        .unwrap();
    for shard in &pair.shards[..2] {
        shard.type_in(&format!("insert hashed {elsewhere} g=1 --upsert"), 0);
        shard.type_in(&format!("get hashed {elsewhere} -o csv"), 0);
        shard.type_in(&format!("search hashed id.in=1,7,{elsewhere} -o csv"), 0);
        let query = "SELECT g FROM Hashed WHERE id = :id AND g > 0";
        shard.ddb(&["sql", query, "--param", &format!("id={elsewhere}"), "-o", "raw"]).assert().stdout("1\n");
    }
}

/// Queries for which the shards send groups.
const AGGREGATES: [&str; 14] = [
    "SELECT g, count(*), count(n), sum(n), avg(n), total(n), min(n), max(n) FROM TABLE GROUP BY g",
    "SELECT count(*), sum(n), avg(n), min(s) FROM TABLE WHERE g > 9",
    "SELECT g, count(*) FROM TABLE WHERE g > 9 GROUP BY g",
    "SELECT min(id), max(id), sum(price), min(price), max(at), min(doc), max(loose), min(raw), max(flag), min(day) FROM TABLE",
    "SELECT at, flag, count(*) FROM TABLE GROUP BY at, flag HAVING at > '2024-01-01T01:00:00+02:00'",
    "SELECT g FROM TABLE GROUP BY g HAVING max(at) >= '2024-01-02T01:00:00+01:00' AND min(day) < '2024-02-01'",
    "SELECT price, raw, sum(n * price), max(day) FROM TABLE GROUP BY 1, raw ORDER BY 3 DESC, 1, 2",
    "SELECT doc, count(*) FROM TABLE GROUP BY doc",
    "SELECT loose, sum(loose), max(loose) FROM TABLE GROUP BY loose ORDER BY loose DESC",
    "SELECT t.s AS label, count(*) AS n FROM TABLE t WHERE t.n > ?1 GROUP BY label HAVING sum(t.n + ?2) > ?1 ORDER BY n DESC, 1 LIMIT ?2",
    "SELECT DISTINCT count(*) > ?, upper(s) FROM TABLE WHERE g < ? GROUP BY s ORDER BY 2, 1",
    "SELECT s, round(100.0 * sum(CASE WHEN flag THEN 1 END) / count(*), 2) FROM TABLE GROUP BY s ORDER BY avg(n)",
    "SELECT g, max(n) - min(n), count(*) / 2 FROM TABLE GROUP BY g HAVING g IN (1, 2);",
    "SELECT Flag, COUNT( * ) FROM TABLE WHERE loose > 1 GROUP BY \"flag\"",
];

/// Queries that look like those, and need the rows.
const NO_AGGREGATES: [&str; 13] = [
    "SELECT g AS \"true\", count(*) FROM TABLE WHERE true GROUP BY g",
    "SELECT count(DISTINCT id) FROM TABLE()",
    "SELECT count(*) FROM (SELECT 1 AS with) a JOIN (SELECT 1 x) b ON b.x = a.with, TABLE",
    "SELECT sum(CASE id WHEN 1 THEN 1e16 WHEN 2 THEN -1e16 ELSE 1 END) FROM TABLE",
    "SELECT g, sum(1e308 * n) FROM TABLE GROUP BY g",
    "SELECT g, id, max(id) FROM TABLE GROUP BY g",
    "SELECT g, count(DISTINCT s) FROM TABLE GROUP BY g",
    "SELECT g, length(group_concat(g)) FROM TABLE GROUP BY g",
    "SELECT g, count(*) FILTER (WHERE n > 50) FROM TABLE GROUP BY g",
    "SELECT g, count(*) AS n, min(id) FROM TABLE GROUP BY g HAVING n > 50",
    "SELECT g % 2 AS parity, count(*) FROM TABLE GROUP BY parity",
    "SELECT g AS own, count(*) FROM TABLE WHERE own > 1 GROUP BY g",
    "SELECT *, min(id) FROM TABLE GROUP BY g",
];

#[tokio::test]
#[ignore = "slow"]
async fn shards_send_groups_with_the_values_of_a_whole_table() {
    let mut pair = Pair::start(1).await;
    let columns =
        "id:int g:int n:int s:text price:decimal(8,2) at:timestamp day:date flag:bool doc:json loose raw:bytes";
    pair.shards[0].type_in(&format!("table create whole {columns}"), 0);
    pair.shards[0].type_in(&format!("table create hashed {columns} --shards 0,1,2"), 0);
    let mut lines = String::new();
    for id in 0..900 {
        let (g, n, s) = pair.cells();
        let mut row = json!({"id": id, "g": g, "n": n, "s": s});
        for (column, values) in [
            ("price", json!([0.1, 19.99, -0.07])),
            ("at", json!(["2024-01-01T00:00:00Z", "2024-01-02T00:00:00.5Z", "2023-12-31T22:00:00Z"])),
            ("day", json!(["2024-01-31", "2024-03-01", null])),
            ("flag", json!([true, false, null])),
            ("doc", json!(["a", 5, {"b": [1]}])),
            ("loose", json!([2, "10", 2.5])),
            ("raw", json!(["AA==", "/w==", null])),
        ] {
            row[column] = values[pair.rng.random_range(0..3)].clone();
        }
        lines += &format!("{row}\n");
    }
    pair.compare("POST", "/v1/tables/TABLE/import?format=jsonl", &lines).await;
    // The other shards must not run the queries.
    let _others = pair.shards.split_off(1);
    let sql = |query: &str, params: Value| json!({"query": query, "params": params}).to_string();
    // The sum of one shard has more digits than a float.
    let large = "SELECT sum(CASE WHEN id > 899 THEN price WHEN id % 2 THEN 9999999999999.99 ELSE -9999999999999.98 END) FROM TABLE";
    pair.compare("POST", "/v1/sql?timeout=30s", &sql(large, json!([]))).await;
    let repeated = format!("SELECT count(*) FROM TABLE WHERE {}", ["s = ?1"; 100].join(" OR "));
    pair.compare("POST", "/v1/sql?timeout=30s", &sql(&repeated, json!(["x".repeat(1 << 20)]))).await;
    // A table without decimals has other types for its partial sums.
    let without_decimals = AGGREGATES.into_iter().filter(|query| !query.contains("price"));
    for (number, query) in AGGREGATES.into_iter().chain(NO_AGGREGATES).chain(without_decimals).enumerate() {
        if number == AGGREGATES.len() + NO_AGGREGATES.len() {
            pair.compare("PATCH", "/v1/tables/TABLE", r#"{"changes": [{"drop": "price"}]}"#).await;
        }
        let (before, params) =
            (pair.shards[0].rows_received().await, if query.contains('?') { json!([30, 3]) } else { json!([]) });
        pair.compare("POST", "/v1/sql?timeout=30s", &sql(query, params)).await;
        let received = pair.shards[0].rows_received().await - before;
        assert_eq!(received < 30, AGGREGATES.contains(&query), "{received} rows for {query}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn shards_send_only_the_first_rows_of_a_page_by_id() {
    let mut pair = Pair::start(2).await;
    let _others = pair.shards.split_off(1);
    for id_type in ["int", "text"] {
        pair.shards[0].type_in(&format!("table create whole id:{id_type} g:int n:int"), 0);
        pair.shards[0].type_in(&format!("table create hashed id:{id_type} g:int n:int --shards 0,1,2"), 0);
        pair.compare("POST", "/v1/tables/TABLE/indexes", r#"{"columns": ["g"]}"#).await;
        let lines: String = (1..2_400).map(|id| format!("{id},{},{}\n", id % 2, id * 7 % 1_000)).collect();
        pair.compare("POST", "/v1/tables/TABLE/import?format=csv", &format!("id,g,n\n{lines}")).await;
        for (most, query) in [
            (400, "SELECT * FROM TABLE ORDER BY id LIMIT 20"),
            (400, "SELECT * FROM TABLE ORDER BY id DESC LIMIT 20"),
            (400, "SELECT id FROM TABLE WHERE id < '1500' ORDER BY id DESC LIMIT 20"),
            (400, "SELECT n FROM TABLE WHERE id > '1200' AND id <= '1280' ORDER BY id DESC"),
            (400, "SELECT * FROM TABLE WHERE id IN ('5', '77', '9') ORDER BY id DESC LIMIT 2"),
            (400, "SELECT * FROM TABLE WHERE g = 1 ORDER BY id DESC LIMIT 20"),
            (400, "SELECT * FROM TABLE WHERE g = 1 AND id > '15' AND n > 3 ORDER BY id LIMIT 20"),
            (2_400, "SELECT id FROM TABLE ORDER BY id DESC"),
            (9_000, "SELECT count(*), sum(a.id * b.id) FROM TABLE a JOIN TABLE b ON a.n = b.n"),
            (
                9_000,
                "SELECT (SELECT id FROM TABLE WHERE n = a.n ORDER BY id DESC LIMIT 1) AS x FROM TABLE a ORDER BY id LIMIT 40",
            ),
        ] {
            let before = pair.shards[0].rows_received().await;
            pair.compare("POST", "/v1/sql?timeout=30s", &json!({"query": query}).to_string()).await;
            let received = pair.shards[0].rows_received().await - before;
            assert!(received <= most, "{received} rows for {query}");
        }
        pair.compare("DELETE", "/v1/tables/TABLE", "").await;
    }
}

#[tokio::test]
async fn shards_send_few_rows_for_groups_and_pages() {
    let mut pair = Pair::start(2).await;
    let _others = pair.shards.split_off(1);
    pair.shards[0].type_in("table create whole id:int g:int n:int", 0);
    pair.shards[0].type_in("table create hashed id:int g:int n:int --shards 1,2", 0);
    let lines: String = (1..600).map(|id| format!("{id},{},{}\n", id % 2, id % 7)).collect();
    pair.compare("POST", "/v1/tables/TABLE/import?format=csv", &format!("id,g,n\n{lines}")).await;
    for (most, query) in [(30, AGGREGATES[0]), (400, "SELECT * FROM TABLE ORDER BY id DESC LIMIT 20")] {
        let before = pair.shards[0].rows_received().await;
        pair.compare("POST", "/v1/sql?timeout=30s", &json!({"query": query}).to_string()).await;
        let received = pair.shards[0].rows_received().await - before;
        assert!(received <= most, "{received} rows for {query}");
    }
}

#[tokio::test]
async fn join_of_hashed_tables_uses_the_more_selective_index() {
    let (main, other) = tokio::join!(Cluster::start(1), Cluster::start_with(1, json!({"shard": 1})));
    main.type_in(&format!("shard add 1 {}", other.endpoints()), 0);
    main.type_in("table create f id:int origin:int at:timestamp --shards 0,1", 0);
    main.type_in("table index f add origin", 0);
    main.type_in("table index f add at", 0);
    let rows: String = (0..3_000).map(|id| format!("{id},{},{}-01-01T00:00:00Z\n", id % 2, 1_800 + id / 10)).collect();
    std::fs::write(main.path().join("f.csv"), format!("id,origin,at\n{rows}")).unwrap();
    main.type_in("import f f.csv", 0);
    let query = "WITH w AS MATERIALIZED (SELECT origin, at FROM f WHERE id < 20) SELECT count(*) FROM w CROSS JOIN f USING (origin, at)";
    let receives_at_most = async |most: u64| {
        let before = main.rows_received().await;
        assert_eq!(main.post(1, "/v1/sql?timeout=19s", json!({"query": query})).await.json["rows"], json!([[100]]));
        let received = main.rows_received().await - before;
        assert!(received <= most, "{received} rows");
    };
    receives_at_most(10_000).await;
    // The samples are kept.
    receives_at_most(220).await;
    // Each lookup now finds half of the table, which is soon copied instead.
    main.type_in("table index f drop at", 0);
    receives_at_most(8_000).await;
}

#[tokio::test]
async fn both_numberings_of_parameters_reach_their_shard_unless_they_differ() {
    let (main, other) = tokio::join!(Cluster::start(1), Cluster::start_with(1, json!({"shard": 1})));
    main.type_in(&format!("shard add 1 {}", other.endpoints()), 0);
    main.type_in("table create p id:int n:int --shards 0,1", 0);
    for id in 1..=4 {
        for (query, params, is_refused) in [
            ("INSERT INTO p (n, id) VALUES ($2, $1) RETURNING id", [id, 9], false),
            ("SELECT id FROM p WHERE n = $1 AND id = $2", [9, id], false),
            ("SELECT id FROM p WHERE n = $2 AND id = $1", [id, 9], true),
            ("SELECT sum(id) FROM p WHERE n = $2 AND n > $1", [0, 9], true),
            ("DELETE FROM p WHERE n = $2 AND id = $1 RETURNING id", [id, 9], false),
        ] {
            let answer = main.post(1, "/v1/sql", json!({"query": query, "params": params, "write": true})).await.json;
            if is_refused {
                assert!(answer.to_string().contains("$2 is ambiguous"), "{query}: {answer}");
            } else {
                assert_eq!(answer["rows"], json!([[id]]), "{query}: {answer}");
            }
        }
    }
}
