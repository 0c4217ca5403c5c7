//! A hashed table and a whole one get the same generated requests, and must give the same answers, while the hashed one
//! keeps moving between three shards of one node.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, SeedableRng as _};
use serde_json::{Value, json};

use crate::harness::Cluster;

const STEPS: u64 = 400;
const IDS: i64 = 600;

const FILTERS: [&str; 9] =
    ["g=1", "g.ge=2", "n.lt=40", "s=b", "s.prefix=a", "n.null=true", "id.gt=300", "id=17", "id.in=3,4,5,250"];
const ORDERS: [&str; 6] = ["g", "-g,n", "s,-id", "-id", "-n", "s"];
const QUERIES: [&str; 12] = [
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
            let is_kept = |name: &str| !["revision", "table", "message", "transactions"].contains(&name);
            let field = |(name, value): (String, Value)| {
                (name.clone(), if name == "cursor" { json!(value.is_string()) } else { comparable(value) })
            };
            fields.into_iter().filter(|(name, _)| is_kept(name)).map(field).collect()
        }
        Value::Array(items) => items.into_iter().map(comparable).collect(),
        other => other,
    }
}

impl Pair {
    /// Sends a request to any node.
    async fn send(&mut self, method: &str, path: &str, body: &str) -> (u16, String) {
        let shard = self.shards.choose(&mut self.rng).unwrap();
        let request = shard.http.request(method.parse().unwrap(), format!("{}{path}", shard.nodes[0].address));
        let kind = if path.contains("/import") { "text/csv" } else { "application/json" };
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
        FILTERS.choose_multiple(&mut self.rng, count).map(|filter| format!("&filter={filter}")).collect()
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
async fn a_hashed_table_gives_the_answers_of_a_whole_one() {
    let seed = std::env::var("SEED").map_or(1, |seed| seed.parse().unwrap());
    let mut pair = Pair { shards: Vec::new(), rng: StdRng::seed_from_u64(seed) };
    for shard in 0..3 {
        pair.shards.push(Cluster::start_with(1, json!({"shard": shard})).await);
    }
    for shard in 1..3 {
        pair.shards[0].type_in(&format!("shard add {shard} {}", pair.shards[shard].nodes[0].address), 0);
    }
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
}
