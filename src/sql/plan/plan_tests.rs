//! Access paths: how many rows they read, and that they change neither answers nor isolation.

use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::query::{Collected, LONG, NOW_MS, ask, ask_within, oracle, run, same};
use crate::transaction::{Tables, shown};
use crate::{ExecutionContext, NewIds, QueryCancellation, Statements, Transaction, search_index};
use ddb_model::{Code, Condition, Filter, Order, SqlParams, SqlQuery, Thresholds, Value};

const POSTS: &str = "
    CREATE TABLE posts (id INTEGER PRIMARY KEY, status TEXT, author INT, forum INT, ts INT, done INT, slug TEXT, x INT);
    CREATE INDEX by_status ON posts (status); CREATE INDEX by_author ON posts (author); CREATE INDEX by_ts ON posts (ts);
    CREATE INDEX by_forum ON posts (forum, ts); CREATE INDEX by_done ON posts (done);
    CREATE UNIQUE INDEX by_slug ON posts (slug) WHERE slug IS NOT NULL;
    CREATE TABLE users (id INTEGER PRIMARY KEY, x TEXT);
    WITH c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 2000)
    INSERT INTO posts SELECT n, iif(n % 9, 'done', 'new'), n % 200, n % 5, n * 7 % 2003, nullif(n % 100, 0), iif(n % 2, 's' || n, NULL), n FROM c;
    INSERT INTO users SELECT id, '0' || id FROM posts WHERE id <= 200";

fn rows_read(tables: &Tables, text: &str) -> u64 {
    let (query, gate) =
        (SqlQuery { text: text.into(), params: SqlParams::Listed(vec![]) }, Arc::new(QueryCancellation::new(LONG)));
    run(&tables.store.view(), &query, &gate, NOW_MS, &mut Collected::default()).unwrap();
    gate.scans().values().map(|scan| scan.rows).sum()
}

#[test]
fn the_rows_read_follow_the_answer_and_not_the_table() {
    let (tables, sqlite) = (Tables::with(POSTS), oracle());
    sqlite.execute_batch(POSTS).unwrap();
    for (most, text) in [
        (20, "SELECT * FROM posts ORDER BY id DESC LIMIT 20"),
        (20, "SELECT * FROM posts WHERE id < 1000 ORDER BY id DESC LIMIT 20"),
        (20, "SELECT * FROM posts ORDER BY ts LIMIT 20"),
        (30, "SELECT * FROM posts WHERE status = 'done' ORDER BY ts DESC LIMIT 20"),
        (30, "SELECT * FROM posts ORDER BY done, id LIMIT 30"),
        (30, "SELECT * FROM posts ORDER BY done DESC, id LIMIT 30"),
        (20, "SELECT * FROM posts WHERE forum = 2 ORDER BY ts DESC LIMIT 20"),
        (10, "SELECT * FROM posts WHERE author = 7 ORDER BY ts DESC LIMIT 5"),
        (45, "SELECT p.id, u.x FROM posts p JOIN users u ON u.id = p.author ORDER BY p.ts DESC LIMIT 20"),
        (1, "SELECT coalesce(max(id), 0) FROM posts"),
        (1, "SELECT max(ts) FROM posts WHERE forum = 2"),
        (1, "SELECT min(ts) FROM posts WHERE forum = 2"),
        (1, "SELECT coalesce(MIN(p.done), 0) AS least FROM posts p"),
        (10, "SELECT (SELECT min(ts) FROM posts WHERE forum = u.id) FROM users u WHERE id < 5"),
        (5, "SELECT * FROM posts WHERE done IS NOT NULL ORDER BY done, id LIMIT 5"),
        (5, "SELECT * FROM posts WHERE slug IS NOT NULL ORDER BY slug LIMIT 5"),
        (40, "SELECT DISTINCT status FROM posts ORDER BY status"),
        (90, "SELECT forum FROM posts GROUP BY forum"),
        (20, "SELECT * FROM posts WHERE author > 3 AND ts > 1990"),
        (10, "SELECT * FROM posts WHERE status = 'done' AND author = 7"),
        (
            220,
            "SELECT count(p.id) FROM users u LEFT JOIN posts p ON p.status = 'done' AND p.author = u.id WHERE u.id <= 20",
        ),
        (20, "SELECT * FROM posts WHERE done IS NULL"),
        (1, "SELECT * FROM posts WHERE slug = 's777'"),
        (4_500, "SELECT count(*) FROM posts p JOIN users u ON p.x = u.x"),
        (4_500, "SELECT count(*) FROM users LEFT JOIN posts USING (x)"),
        (4_500, "SELECT count(*) FROM users u WHERE NOT EXISTS (SELECT 1 FROM posts p WHERE p.x = u.id * 20)"),
    ] {
        same(&tables.store.view(), &sqlite, text);
        let read = rows_read(&tables, text);
        assert!(read <= most, "{text}: {read} rows by {}", tables.line(&format!("EXPLAIN QUERY PLAN {text}")));
    }
}

#[test]
fn anti_join_stops_at_the_first_match() {
    let (tables, sqlite) = (Tables::with(POSTS), oracle());
    sqlite.execute_batch(POSTS).unwrap();
    for (stops, rest) in [
        (true, "WHERE p.id IS NULL"),
        (true, "WHERE u.id > 0 AND (p.author IS NULL) LIMIT 5"),
        (false, "WHERE p.done IS NULL"),
        (false, "WHERE p.id IS NULL OR u.id = 7"),
        (false, "WHERE p.id IS NULL = 0"),
        (false, "AND p.x % 7 = 3 WHERE p.id IS NULL"),
        (false, "WHERE 1 BETWEEN 2 AND p.id IS NULL IS 0"),
    ] {
        let text = format!("SELECT count(*), max(u.id) FROM users u LEFT JOIN posts p ON p.author = u.id {rest}");
        same(&tables.store.view(), &sqlite, &text);
        assert_eq!(rows_read(&tables, &text) <= 400, stops, "{text}");
    }
}

#[test]
fn writes_and_later_statements_of_a_transaction_use_the_same_access_paths() {
    let tables = Tables::with(POSTS);
    for (most, text) in [
        (5, "UPDATE posts SET x = 0 ORDER BY id DESC LIMIT 5"),
        (20, "UPDATE posts SET x = 0 WHERE done IS NULL"),
        (10, "DELETE FROM posts WHERE status = 'done' AND author = 7"),
        (1, "DELETE FROM posts WHERE slug = 's777'"),
        (2, "DELETE FROM posts WHERE ts = (SELECT min(ts) FROM posts WHERE forum = 2)"),
        (4_500, "UPDATE posts SET done = u.id FROM users u WHERE posts.x = u.x"),
        (21, "UPDATE posts SET ts = 9999 WHERE id = 1; SELECT * FROM posts ORDER BY ts DESC LIMIT 20"),
    ] {
        let query = SqlQuery { text: text.into(), params: SqlParams::Listed(vec![]) };
        let cancellation = &Arc::new(QueryCancellation::new(LONG));
        let transaction = Transaction::begin(tables.store.view(), NewIds::new(String::new), NOW_MS).unwrap();
        transaction
            .execute_all(&Statements::parse(&query).unwrap().into(), ExecutionContext { cancellation, choices: 1 })
            .unwrap();
        let read: u64 = cancellation.scans().values().map(|scan| scan.rows).sum();
        assert!((1..=most).contains(&read), "{text}: {read} rows");
    }
}

#[test]
fn a_search_chooses_its_index_by_the_data() {
    let view = Tables::with(POSTS).store.view();
    let table = view.table("posts").unwrap();
    for (filters, order, expected) in [
        ("status=done author=7", "row_id", Some("by_author")),
        ("author.gt=3 ts.gt=1990", "row_id", Some("by_ts")),
        ("status=done", "-ts", Some("by_ts")),
        ("author=7", "-ts", Some("by_author")),
        ("slug=s777", "row_id", Some("by_slug")),
        ("slug.null=true", "row_id", None),
        ("x=1", "slug", None),
    ] {
        let conditions: Vec<_> =
            filters.split(' ').map(|text| Filter::parse(text).unwrap().bind(&table).unwrap()).collect();
        let order = Order::parse(&table, order).unwrap();
        let plan = search_index(&view, &table, &conditions, order.as_ref(), Some(20)).unwrap();
        assert_eq!(plan.map(|plan| table.indexes[plan.index].name.as_str()), expected, "{filters}");
    }
}

/// Returns how many searches used a partial index.
fn compare_searches(seeds: std::ops::Range<u64>) -> usize {
    let mut partial_indexes = 0;
    for seed in seeds {
        let mut generator = Generator { rng: StdRng::seed_from_u64(seed), has_long_texts: seed % 2 == 0 };
        let tables = Tables::with(&(TABLE.to_string() + &generator.indexes()));
        tables.write(&(0..80).map(|_| generator.write()).collect::<String>()).unwrap();
        let view = tables.store.view();
        let table = view.table("t").unwrap();
        for _ in 0..500 {
            let tests = ["=1", "=1", "=a", "=A", ".gt=0", ".le=a", "!=1", ".in=0,1", ".null=true", ".null=false"];
            let filters = [(); 2].map(|()| [generator.pick(&COLUMNS), generator.pick(&tests)].concat());
            let conditions: Vec<_> =
                filters.iter().filter_map(|text| Filter::parse(text).unwrap().bind(&table).ok()).collect();
            let order = Order::parse(&table, &[generator.pick(&["", "-"]), generator.pick(&COLUMNS)].concat()).unwrap();
            let Some(plan) = search_index(&view, &table, &conditions, order.as_ref(), Some(1)).unwrap() else {
                continue;
            };
            partial_indexes += usize::from(table.indexes[plan.index].columns.is_empty());
            let mut found: Vec<_> = view.rows_under(&table, view.walk(&table, &plan)).map(Result::unwrap).collect();
            let mut expected: Vec<_> = view.scan(&table, None).map(Result::unwrap).collect();
            match &order {
                Some(order) if plan.ordered => expected.sort_by_key(|(key, row)| order.standing(key, row)),
                _ => found.sort_by_key(|(key, _)| key.clone()),
            }
            for rows in [&mut found, &mut expected] {
                rows.retain(|(_, row)| Condition::all_pass(&conditions, row));
            }
            assert_eq!(found, expected, "seed {seed}: {filters:?} by {order:?}");
        }
    }
    partial_indexes
}

#[test]
#[ignore = "slow"]
fn the_index_of_a_search_has_all_its_rows_in_its_order() {
    let partial_indexes = compare_searches(seeds(22));
    assert!(partial_indexes > 10, "only {partial_indexes} searches used a partial index");
}

#[test]
fn one_seed_of_indexed_searches_matches_a_scan() {
    compare_searches(0..1);
}

#[test]
fn an_index_finds_the_greatest_ids_and_all_spellings() {
    let tables = Tables::with(&format!(
        "{TABLE} CREATE INDEX i ON t (a); CREATE INDEX j ON t (n) WHERE c = 'a';
         WITH c(x) AS (SELECT 2 UNION SELECT x + 1 FROM c LIMIT 50) INSERT INTO t (id, a, n) SELECT x, x, x FROM c;
         INSERT INTO t (id, a, n, c) VALUES (1, 1, 1, 'A'), (9223372036854775807, 1, 1, 'a')"
    ));
    for condition in ["a = 1", "a IN (0, 1)", "n = 1 AND c = 'a'"] {
        assert_eq!(tables.line(&format!("SELECT count(*) FROM t WHERE {condition}")), "2", "{condition}");
    }
}

#[test]
fn a_timeout_names_the_column_that_was_scanned() {
    let tables = Tables::with(POSTS);
    let text =
        "WITH c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT count(*) FROM posts CROSS JOIN c WHERE x = 7";
    let gate = QueryCancellation::new(Duration::from_secs(1));
    let failure = ask_within(&tables.store.view(), text, SqlParams::Listed(vec![]), gate).map(drop).unwrap_err();
    assert!(failure.hint.unwrap().contains("an index on column \"x\" of table \"posts\""));
}

const TABLE: &str =
    "CREATE TABLE t (id INTEGER PRIMARY KEY, a INT, n INT NOT NULL, s TEXT, c TEXT COLLATE NOCASE, u, f REAL);
    CREATE TABLE log (id INTEGER PRIMARY KEY, v);";

const INDEXES: [&str; 24] = [
    "(a)",
    "(s)",
    "(c)",
    "(u)",
    "(f)",
    "(a, n)",
    "(n, a)",
    "(s, c)",
    "(u, a)",
    "(n, a DESC, s)",
    "(lower(s))",
    "(s COLLATE NOCASE)",
    "(c COLLATE BINARY, a)",
    "(n, a + 1)",
    "(coalesce(u, 1), f)",
    "(lower(s), a) WHERE n = 1",
    "(a, f)",
    "(c, id)",
    "(n, id, a)",
    "(s) WHERE s IS NOT NULL",
    "(n) WHERE a IS NULL",
    "(u) WHERE a IS NOT NULL",
    "(n) WHERE c = 'a'",
    "(f) WHERE n = 1 AND c IS NOT NULL",
];
const TERMS: [&str; 4] = ["lower(t.s)", "t.a + 1", "coalesce(t.u, 1)", "t.s COLLATE NOCASE"];
const COLUMNS: [&str; 7] = ["id", "a", "n", "s", "c", "u", "f"];

struct Generator {
    rng: StdRng,
    has_long_texts: bool,
}

impl Generator {
    fn pick(&mut self, choices: &[&'static str]) -> &'static str {
        choices.choose(&mut self.rng).unwrap()
    }

    fn value(&mut self, column: &str) -> String {
        match column {
            "id" if self.rng.random_bool(0.1) => {
                self.pick(&["9223372036854775807", "9200000000000000000", "-9223372036854775807"]).into()
            }
            "id" => self.rng.random_range(1..60).to_string(),
            "n" => self.rng.random_range(0..3).to_string(),
            "s" | "c" if self.has_long_texts && self.rng.random_bool(0.3) => {
                format!("hex(zeroblob(300)) || {}", self.value("id"))
            }
            "s" | "c" => self.pick(&["NULL", "'a'", "'A'", "'B'", "'_'", "'1'", "'01'", "''"]).into(),
            "u" => self.pick(&["NULL", "0", "1", "'a'", "2.5", "'[1]'"]).into(),
            "f" => self.pick(&["NULL", "1.0", "2.5", "-0.5"]).into(),
            _ => self.pick(&["NULL", "0", "1", "2", "-1"]).into(),
        }
    }

    fn write(&mut self) -> String {
        if self.rng.random_bool(0.15) {
            return format!("DELETE FROM t WHERE id = {};", self.value("id"));
        }
        format!("REPLACE INTO t VALUES ({});", COLUMNS.map(|column| self.value(column)).join(", "))
    }

    fn indexes(&mut self) -> String {
        let chosen = INDEXES.sample(&mut self.rng, 7).zip(0..);
        chosen.map(|(index, number)| format!("CREATE INDEX i{number} ON t {index};")).collect()
    }

    fn condition(&mut self) -> String {
        let column = self.pick(&COLUMNS);
        let test = self.pick(&[
            "= #",
            "= #",
            "= #",
            "> #",
            "<= #",
            "IS NULL",
            "IS NOT NULL",
            "IS #",
            "IS (SELECT #)",
            "= (SELECT #)",
            "= # COLLATE NOCASE",
            "> # COLLATE BINARY",
            "IN (#, 1)",
            "= (SELECT CAST(1 AS INT))",
        ]);
        let left = if self.rng.random_bool(0.2) { self.pick(&TERMS).into() } else { format!("t.{column}") };
        format!(" AND {left} {}", test.replace('#', &self.value(column)))
    }

    /// A query with only one right answer.
    fn query(&mut self) -> String {
        let conditions: String = (0..self.rng.random_range(0..3)).map(|_| self.condition()).collect();
        let (first, second) = (self.pick(&COLUMNS), self.pick(&COLUMNS));
        let ([one, other], limit) = ([(); 2].map(|()| self.pick(&["", "DESC"])), self.pick(&["1", "3", "15"]));
        match self.rng.random_range(0..17) {
            0 => format!("SELECT lower(max({first})) FROM t WHERE 1{conditions}"),
            1 => format!(
                "SELECT count(t.id), total(o.id % 99 * (t.id % 99)) FROM t o LEFT JOIN t ON t.{first} = o.{second}{conditions}"
            ),
            2 => format!(
                "SELECT (SELECT id FROM t WHERE {first} = o.{first}{conditions} ORDER BY {second} {one}, id {other} LIMIT 1) FROM t o ORDER BY o.id"
            ),
            3 => format!(
                "SELECT lower({first}), lower({second}) FROM t WHERE 1{conditions} ORDER BY {first} {one}, {second} {one} LIMIT {limit}"
            ),
            4 => format!(
                "SELECT lower({first}), count(*), sum(id % 99) FROM t WHERE 1{conditions} GROUP BY {first} ORDER BY {first}"
            ),
            5 => format!("SELECT id, {first} FROM t WHERE {first} >= {} ORDER BY +id", self.value(first)),
            6 => format!(
                "SELECT lower((SELECT min(t.{first}) FROM t WHERE 1{conditions}{}))",
                self.pick(&["", " OR n = 1"])
            ),
            9 | 10 => format!(
                "SELECT id FROM t WHERE 1{conditions} ORDER BY {first} {one}, {second} {other}, id LIMIT {limit}"
            ),
            11 => {
                format!("SELECT id FROM t WHERE 1{conditions} ORDER BY n {one}, a {other}, s {one}, id LIMIT {limit}")
            }
            12 => format!(
                "SELECT id FROM t WHERE 1{conditions} ORDER BY {} {one}, {second} {other}, id LIMIT {limit}",
                self.pick(&TERMS)
            ),
            13 => format!(
                "SELECT count(*), total(t.id % 99) FROM t o {} JOIN t ON {} = o.{second} WHERE 1{conditions}",
                self.pick(&["", "LEFT"]),
                self.pick(&TERMS)
            ),
            7 | 8 if first != "c" => format!("SELECT DISTINCT {first} FROM t WHERE 1{conditions} ORDER BY 1"),
            _ => format!("SELECT id FROM t WHERE 1{conditions} ORDER BY {first} {one}, id {other} LIMIT {limit}"),
        }
    }
}

fn seeds(usual: u64) -> std::ops::Range<u64> {
    0..std::env::var("SEEDS").map_or(usual, |count| count.parse().unwrap())
}

#[test]
fn a_kept_plan_sorts_texts_that_have_become_too_long_for_its_index() {
    let tables = Tables::with(&format!(
        "{TABLE} CREATE INDEX i ON t (s); WITH c(x) AS (SELECT 10 UNION SELECT x + 1 FROM c LIMIT 50) INSERT INTO t (id, n, s) SELECT x, 0, x FROM c"
    ));
    let page = "SELECT id FROM t ORDER BY s DESC LIMIT 3";
    let results = tables.write(&format!("{page}; UPDATE t SET s = hex(zeroblob(300)) || s; {page}")).unwrap();
    assert_eq!([0, 2].map(|at| shown(&results[at].rows)), ["59 58 57"; 2]);
}

/// Returns how many transactions committed.
fn commit_beside_writes(seeds: std::ops::Range<u64>, rounds: usize) -> usize {
    let mut commits = 0;
    for seed in seeds {
        Thresholds { seen_rows: if seed % 2 == 0 { 2 } else { usize::MAX }, ..Thresholds::NONE }.install();
        let mut generator = Generator { rng: StdRng::seed_from_u64(seed), has_long_texts: false };
        let tables = Tables::with(&(TABLE.to_string() + &generator.indexes()));
        tables.write(&(0..50).map(|_| generator.write()).collect::<String>()).unwrap();
        for _ in 0..rounds {
            let (query, write) = (generator.query(), generator.write());
            let output = tables.run(&format!("{query}; INSERT INTO log (v) VALUES (1)")).unwrap();
            tables.write(&write).unwrap();
            let now: Vec<Vec<Value>> = ask(&tables.store.view(), &query).unwrap().rows;
            match tables.apply(output.script.into_checked_write(output.filters, output.reads, output.guards), None) {
                Ok(_) => {
                    assert_eq!(output.results[0].rows, now, "seed {seed}: {query} beside {write}");
                    commits += 1;
                }
                Err(failure) => assert_eq!(failure.code, Code::Conflict),
            }
        }
    }
    commits
}

#[test]
#[ignore = "slow"]
fn a_transaction_commits_only_if_its_query_would_still_give_the_same() {
    let commits = commit_beside_writes(seeds(6), 60);
    assert!(commits > 100, "only {commits} commits");
}

#[test]
fn a_few_queries_commit_only_if_unchanged() {
    assert!(commit_beside_writes(0..1, 20) > 0);
}

/// Remote tables as a user of the crate would write them.
struct PlainRemote(ddb_store::View);

impl crate::RemoteTables for PlainRemote {
    fn fetch(
        &self,
        table: &ddb_model::Table,
        request: crate::Fetch,
        _: crate::Reservation,
    ) -> Result<crate::RemoteRows, ddb_model::Failure> {
        let rows = request.read(&self.0, &self.0.table(&table.name)?).unwrap();
        Ok(Box::new(rows.filter_map(|examined| examined.unwrap().found).map(Ok)))
    }
}

#[test]
fn rows_of_a_remote_without_ordered_search_are_sorted() {
    let tables = Tables::with(POSTS);
    let (view, mut found) = (tables.store.view(), Collected::default());
    let remote: Arc<dyn crate::RemoteTables> = Arc::new(PlainRemote(view.clone()));
    let query =
        SqlQuery { text: "SELECT id FROM users ORDER BY id DESC LIMIT 2".into(), params: SqlParams::Listed(vec![]) };
    crate::run_remote((&view, &remote), &query, &Arc::new(QueryCancellation::new(LONG)), NOW_MS, &mut found).unwrap();
    assert_eq!(found.rows, [[Value::Int(200)], [Value::Int(199)]]);
}

#[test]
fn repeated_lookups_in_a_unique_index_agree_with_sqlite() {
    let schema = format!(
        "{POSTS}; CREATE TABLE forums (number INT UNIQUE, code TEXT UNIQUE, name TEXT);
        INSERT INTO forums VALUES (1, '1', 'a'), (3, '03', 'b'), (NULL, '3', 'c'), (NULL, NULL, 'd'), (99, 'new', 'e')"
    );
    let (tables, sqlite) = (Tables::with(&schema), oracle());
    sqlite.execute_batch(&schema).unwrap();
    for condition in ["f.number = p.forum", "f.number = p.done", "f.code = p.forum", "f.code = p.status"] {
        let text =
            format!("SELECT f.name, count(*) FROM posts p LEFT JOIN forums f ON {condition} GROUP BY 1 ORDER BY 1");
        same(&tables.store.view(), &sqlite, &text);
    }
}

#[test]
fn the_last_pages_of_a_list_walk_its_index() {
    for kind in ["OFF", "EXACT"] {
        let tables = Tables::with(&format!(
            "-- ddb dump \nPRAGMA sqlite_types = {kind}; CREATE TABLE t (id INTEGER PRIMARY KEY, agent TEXT, body TEXT);
             CREATE INDEX by_agent ON t (agent);
             WITH c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 300) INSERT INTO t SELECT n, n % 7, n FROM c"
        ));
        for list in ["ORDER BY agent", "ORDER BY agent DESC", "ORDER BY agent, id", "WHERE agent >= '0' ORDER BY agent"]
        {
            for page in ["10 OFFSET 200", "10 OFFSET 290", "10 OFFSET 5000", "290, 10"] {
                let plan = tables.line(&format!("EXPLAIN QUERY PLAN SELECT * FROM t {list} LIMIT {page}"));
                assert!(plan.contains("index by_agent") && !plan.contains("TEMP B-TREE"), "{list} {page}: {plan}");
            }
        }
    }
}

#[test]
fn values_from_index_entries_agree_with_sqlite_under_an_offset() {
    let schema = "CREATE TABLE t (id INTEGER PRIMARY KEY, n INT, agent TEXT, body TEXT);
        CREATE INDEX by_agent ON t (agent, n); CREATE INDEX by_number ON t (n, agent);
        WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 300) INSERT INTO t
        SELECT i, CASE i % 9 WHEN 0 THEN NULL WHEN 1 THEN i + 0.5 WHEN 2 THEN 'n' || i ELSE i % 20 END,
            CASE i % 11 WHEN 0 THEN NULL WHEN 1 THEN 'a' || char(0) || i ELSE 'a' || (i % 7) END, i FROM c";
    let tables = Tables::with(&format!("PRAGMA sqlite_types = EXACT; {schema}"));
    let sqlite = oracle();
    sqlite.execute_batch(schema).unwrap();
    for list in [
        "agent > 'a' ORDER BY agent, n, id",
        "agent > 'a1' ORDER BY agent DESC, n DESC, id",
        "agent = 'a3' AND n > 2 ORDER BY n DESC, id DESC",
        "n >= 5 ORDER BY n, agent DESC, id",
    ] {
        let text = format!("SELECT id, n, hex(agent), body FROM t WHERE {list} LIMIT 200 OFFSET 7");
        same(&tables.store.view(), &sqlite, &text);
    }
}
