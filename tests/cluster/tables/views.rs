//! Views in `search`, `export` and `table show`.

use crate::harness::Cluster;
use crate::start::check;

const SCHEMA: &str = r#"
    PRAGMA sqlite_types = OFF;
    CREATE TABLE t (id INTEGER PRIMARY KEY, s TEXT, n TEXT COLLATE NOCASE, b BOOLEAN, at TIMESTAMP, j JSON,
        d DECIMAL(10,2), y BLOB, a, day DATE);
    INSERT INTO t VALUES (1, 'it''s%', 'Bc', true, '2020-01-01T00:00:00Z', '"5"', 1.5, x'00ff', '10', '2020-01-01'),
        (2, '007', 'ab', false, '2999-01-01T00:00:00.5Z', '{"a":1}', 2.25, x'ff', 9, '2021-01-01'),
        (3, '', 'BC', NULL, NULL, '5', 10, NULL, 'x', NULL);
    INSERT INTO t (id) VALUES (10);
    CREATE VIEW v AS SELECT * FROM t;
    CREATE VIEW u AS SELECT * FROM t WHERE id < 3 UNION ALL SELECT * FROM t WHERE id >= 3 GROUP BY id;
    CREATE VIEW "odd-one" AS SELECT id % 2 * 10 AS id, s AS "a""b" FROM t"#;

async fn with_views() -> Cluster {
    let cluster = Cluster::start(1).await;
    cluster.ddb(&["sql", "--write", SCHEMA]).assert().success();
    cluster
}

async fn compare_views(step: usize) {
    let cluster = with_views().await;
    let searches = "id.lt=3 id.gt=1.5 id.in=1,10 s=it's% s='OR(1)-- s=7 s.lt=1 s= s!=007 s.contains=% s.prefix=I n=bc n.gt=B \
        n.prefix=b n.in=AB,x b=yes b.null=true at.lt=now at=2020-01-01T01:00:00+01:00 j=5 j=\"5\" j={\"a\":1} d=1.5 d.gt=2 \
        y=AP8= a=9 a=10 a.gt=9 day.ge=2020-06-01 --order=a --order=-d --order=n,-id --order=y --order=-b --limit=2 \
        --limit=0 --columns=s,id --keys-only";
    let others = [
        "export @",
        "export @ -o csv",
        "export @ b=no -o excel",
        "search @ --count",
        "search @ a.ge=9 --count",
        "search @ --order -id --limit 1",
        "search @ a!=10 --limit 1 --keys-only",
    ];
    let commands =
        searches.split(' ').map(|search| format!("search @ -o csv {search}")).chain(others.map(String::from));
    let script: String =
        commands.step_by(step).map(|command| command.replace('"', "\\\"").replace('\'', "\\'") + "\n").collect();
    let output = |name| {
        let done = cluster.ddb(&["shell"]).write_stdin(script.replace('@', name)).assert().success().stderr("");
        String::from_utf8_lossy(&done.get_output().stdout).into_owned()
    };
    let wanted = output("t");
    for view in ["v", "u"] {
        let found = output(view);
        assert!(
            found == wanted,
            "{view}: {:?}",
            found.lines().zip(wanted.lines()).enumerate().find(|(_, (a, b))| a != b)
        );
    }
    for mistake in ["id=x", "nope=1", "--order=nope", "--columns=nope"] {
        cluster.type_in(&format!("search v {mistake}"), 8);
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn a_view_of_a_whole_table_reads_like_the_table() {
    compare_views(1).await;
}

#[tokio::test]
async fn a_sample_of_searches_reads_views_like_tables() {
    compare_views(6).await;
}

#[tokio::test]
async fn a_view_may_have_any_names_and_repeated_ids() {
    let cluster = with_views().await;
    assert_eq!(cluster.type_in("search odd-one id.lt=9 a\"b=007 -o jsonl", 0), "{\"id\":0,\"a\\\"b\":\"007\"}\n");
    assert!(cluster.type_in("export odd-one --into v.db", 0).starts_with("wrote 4 rows"));
    assert!(cluster.type_in("table show v", 0).starts_with("view v: SELECT * FROM t\n"));
    assert!(cluster.type_in("table show v -o csv", 0).contains("at,timestamp,"));
    cluster.type_in("delete t 1", 0);
    assert_eq!(cluster.type_in("-q search v --count --at 1", 0), "4\n");
    cluster.type_in("search v id=1 --fail-empty", 4);
    assert!(cluster.type_in("search w", 4).contains("does not exist"));
}

#[tokio::test]
async fn blob_prints_alike_from_a_table_a_view_and_a_backup() {
    let transcript = r#"sql "CREATE TABLE t (id INTEGER PRIMARY KEY, a); CREATE VIEW v AS SELECT * FROM t"
        sql "INSERT INTO t VALUES (1, x'00ff'), (2, x''), (3, NULL)"; ddb backup all.ddb
        ddb search t -o csv => id,a 1,AP8= 2,"" 3,
        ddb search v -o csv => id,a 1,AP8= 2,"" 3,
        rows --backup all.ddb 'SELECT * FROM t' => 1,AP8= 2,"" 3,
        ddb table create copy id:int a:variant; sql 'INSERT INTO copy SELECT * FROM t; CREATE VIEW variants AS SELECT * FROM copy'
        ddb search variants -o csv => id,a 1,AP8= 2,"" 3,"#;
    check(&Cluster::start(1).await, "", transcript);
}

#[tokio::test]
async fn numeric_ids_filter_and_sort_in_a_view_as_in_their_table() {
    let prelude = r#"pages() { last=; for page in 1 2 3 4; do
        ids=$(ddb search $1 --order id --limit 2 --keys-only ${last:+"id.gt=$last"}); echo $ids; last=$(lines $last $ids | tail -1); done; }"#;
    let transcript = r#"ddb table create t id name; for id in 1 2 10 007 1.5 s7; do ddb insert t $id; done
        sql 'CREATE VIEW v AS SELECT * FROM t; CREATE VIEW u AS SELECT id FROM t WHERE id < 5 UNION ALL SELECT id FROM t WHERE id >= 5'
        pages t => 1 2 10 007 1.5 s7
        pages v => 1 2 10 007 1.5 s7
        pages u => 1 2 10 007 1.5 s7
        ddb search v --order -id --keys-only => s7 1.5 007 10 2 1
        ddb search v id.in=7,1.0,2 --keys-only => 2
        ddb search v id.prefix=1 id.lt=007 --keys-only => 1 10
        sql 'CREATE VIEW pairs AS SELECT a.id, b.id AS other FROM t a LEFT JOIN t b ON b.id = a.id AND b.id > 2'
        ddb search pairs other.ge=10 id.lt=s7 --order -other --keys-only => 1.5 007 10
        ddb search pairs other.null=true --count => 2"#;
    check(&Cluster::start(1).await, prelude, transcript);
}

#[tokio::test]
async fn large_or_slow_view_is_filtered_sorted_and_counted() {
    let transcript = r#"sql 'CREATE VIEW v AS WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 30000) SELECT n FROM c'
        sql 'CREATE VIEW endless AS WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT n FROM c'
        ddb search v --order -n --limit 2 -o raw => 30000 29999
        ddb search v --order -n -o raw | sed -n '1p;$p' => 30000 1
        ddb search v n.gt=10 --count => 29990
        ddb search v --count --limit 7 => 7
        ddb search endless n.gt=2500 --limit 2 -o raw => 2501 2502
        ddb search endless n.lt=0 --timeout 1s ~> 7 did not finish within 1 s"#;
    check(&Cluster::start(1).await, "", transcript);
}

#[tokio::test]
async fn http_reads_a_view_only_if_it_asks_for_that() {
    let cluster = with_views().await;
    let path = "/v1/tables/v/rows?filter=id.lt=3&order=-id&columns=id,b";
    assert_eq!(cluster.get(1, path).await.status, 404);
    let prefer = [("prefer", "views=read, max-page-size=1")];
    let view = cluster.send(1, "GET", path, &prefer, None).await.unwrap().text;
    assert_eq!(view.lines().skip(1).collect::<Vec<_>>(), ["[2,false]", "[1,true]", "{\"count\":2}"]);
    let table = cluster.send(1, "GET", "/v1/tables/t/rows", &prefer, None).await.unwrap().text;
    assert!(table.contains("\"count\":1,\"cursor\":\""), "{table}");
    assert_eq!(cluster.send(1, "GET", "/v1/tables/v/rows?match=a", &prefer, None).await.unwrap().status, 400);
}
