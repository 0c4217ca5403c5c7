//! Vectors on real nodes: commands and files, rights, the history and backups.

use crate::harness::Cluster;
use crate::security::{closed, saved_token, token};
use crate::start::check;

/// `docs` creates a table with two rows and a vector index, and `near` prints the ids nearest to the origin.
pub(crate) const DOCS: &str = r#"docs() { sql "$@" "CREATE TABLE docs (id INTEGER PRIMARY KEY, name TEXT, v F32_BLOB(2));
        CREATE INDEX near ON docs (libsql_vector_idx(v, 'metric=l2'));
        INSERT INTO docs VALUES (1, 'a', vector32('[3,4]')), (2, 'b', vector32('[1,1]'))" > said; }
    near() { rows "$@" "SELECT id FROM vector_top_k(:index, '[0,0]', 9)" --param index=near; }"#;

#[tokio::test]
#[ignore = "slow"]
async fn commands_and_files_take_lists_and_are_checked() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"docs $kind
        ddb -q insert docs 3 'v=[0.5, 0]'; ddb -q insert docs 4 'v:=[9,9]'; ddb -q update docs --where name=a 'v=[0,0]' --yes; near => 1 3 2 4
        lines '{"id":5,"v":[0.30000000000000004441,1e-7]}' '{"id":6,"v":null}' > a.jsonl; ddb -q import docs a.jsonl
        lines '[{"id":7,"v":[20,0]}]' > b.json; ddb -q import docs b.json
        lines id,v '8,"[30, 0]"' 9,AABIQgAAAAA= > c.csv; ddb -q import docs c.csv; near => 1 5 3 2 4 7 8 9
        ddb insert docs 10 'v=[1,2,3]' ~> 8 dimensions are different: 3 != 2
        ddb insert docs 10 'v=[1,x]' ~> 8 invalid float at position 1
        ddb update docs 1 v=AAAA ~> 8 unexpected binary type
        lines id,v '10,"[1]"' | ddb import docs - ~> 8 1 != 2
        lines id,v '10,"[1,x]"' | ddb import docs - ~> 8 invalid float at position 1
        ddb get docs 10 ~> 4
        ddb table alter docs type v:text ~> 2
        ddb table show docs ~> 0 libsql_vector_idx(v, 'metric=l2')
        ddb table index docs drop near; ddb -q insert docs 10 'v=[1,2,3]'; near ~> 4 no vector index
        ddb table drop docs --yes"#;
    for kind in ["--sqlite-types=off", ""] {
        check(&cluster, &format!("{DOCS}\nkind={kind}"), transcript);
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn a_search_sees_the_past_backups_and_its_transaction() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"docs; mark ddb insert docs 3 'v=[2,2]'; cp revision before; ddb -q backup all.ddb
        mark ddb update docs 1 'v=[0,0]'; near => 1 2 3
        near --at $(cat before) => 2 3 1
        near --backup all.ddb => 2 3 1
        undo > said; near => 2 3 1
        lines "ddb -q delete docs 2" "ddb sql -o raw \"SELECT id FROM vector_top_k('near', '[0,0]', 1)\"" > steps; ddb -q txn -- sh -e steps => 3
        ddb -q restore all.ddb --table docs --as old; near => 3 1
        rows "SELECT id FROM vector_top_k('old_near', '[0,0]', 1)" => 2
        ddb -q table drop old --yes; ddb -q table rename docs notes; near => 3 1
        ddb dump > all.sql ~> 0 sqlite3 will refuse
        ddb -q table drop notes --yes; near --at $(cat before) => 2 3 1
        ddb -q import --all all.sql; near => 3 1
        sql 'DROP INDEX near' > said; ddb -q update notes 1 'v=[1]'; mark ddb update notes 1 'v=[1,1]'
        sql 'CREATE INDEX near ON notes (libsql_vector_idx(v))'; undo ~> 8 1 != 2"#;
    check(&cluster, DOCS, transcript);
}

#[tokio::test]
#[ignore = "slow"]
async fn index_keeps_its_name_beside_a_copy_and_a_namesake() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"docs $kind; ddb -q backup docs.ddb --table docs; ddb -q insert docs 3 'v=[0,0]'
        ddb -q restore docs.ddb --table docs --as a_copy; sql 'ALTER TABLE a_copy ADD COLUMN note TEXT' > said; near => 3 2 1
        ddb table show a_copy ~> 0 a_copy_near
        ddb -q table create a_table id:int x:int; sql 'CREATE INDEX near ON a_table (x)' > said
        ddb dump > all.sql ~> 0 sqlite3 will refuse
        sql 'DROP TABLE docs; DROP TABLE a_copy; DROP TABLE a_table' > said; ddb -q import --all all.sql; near => 3 2 1
        rows "SELECT id FROM vector_top_k('a_copy_near', '[0,0]', 1)" => 2
        ddb -q table rename docs pages; sql 'CREATE INDEX near ON a_copy (libsql_vector_idx(v))' ~> 5 already
        sql 'DROP TABLE pages; DROP TABLE a_copy; DROP TABLE a_table' > said"#;
    for kind in ["--sqlite-types=off", ""] {
        check(&cluster, &format!("{DOCS}\nkind={kind}"), transcript);
    }
}

#[tokio::test]
async fn a_restore_does_not_take_the_name_of_an_index() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"docs; ddb -q backup docs.ddb --table docs; ddb -q table rename docs pages; ddb -q insert pages 3 'v=[0,0]'
        ddb restore docs.ddb --table docs --dry-run ~> 5 "pages" already has a vector index "near"
        ddb restore docs.ddb --table docs ~> 5 --as
        ddb -q restore docs.ddb --table docs --as old; near => 3 2 1
        ddb -q table index pages drop near; ddb -q restore docs.ddb --table docs; near => 2 1
        ddb -q restore docs.ddb --table docs --replace --yes; near => 2 1"#;
    check(&cluster, DOCS, transcript);
}

#[tokio::test]
async fn a_list_of_another_length_is_stored_with_a_warning() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"sql 'CREATE TABLE t (id INTEGER PRIMARY KEY, v F32_BLOB(3))' > said
        ddb insert t 1 'v=[1,2]' ~> 0 a vector of length 2 does not fit
        lines id,v '2,"[1]"' | ddb import t - ~> 0 a vector of length 1 does not fit
        ddb -q insert t 3 'v=[1,2,3]' 2>&1 | wc -l => 0
        rows 'SELECT length(v) FROM t' => 8 4 12"#;
    check(&cluster, "", transcript);
}

#[tokio::test]
async fn a_default_in_quotes_is_a_list() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"docs --sqlite-types=off; sql "ALTER TABLE docs ALTER COLUMN v SET DEFAULT '[0.5, 1]'" > said; ddb -q insert docs 3
        sql "ALTER TABLE docs ALTER COLUMN v TO v F32_BLOB(2) DEFAULT '[0.5, 0]'" > said; ddb -q insert docs 4; near => 4 3 2 1"#;
    check(&cluster, DOCS, transcript);
}

#[tokio::test]
async fn a_list_for_a_column_without_an_index_is_converted_by_an_import() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"lines 'CREATE TABLE plain (id INTEGER PRIMARY KEY, v F32_BLOB(2));' "INSERT INTO plain VALUES (1, '[1.5,25]');" > plain.sql
        ddb -q import --all plain.sql; rows "SELECT vector_extract(v) = '[1.5,25]' FROM plain" => 1"#;
    check(&cluster, DOCS, transcript);
}

#[tokio::test]
#[ignore = "slow"]
async fn an_index_on_many_rows_is_refused_if_one_does_not_fit() {
    let cluster = Cluster::start(1).await;
    let transcript = r#"sql "CREATE TABLE docs (v F32_BLOB(1)); WITH RECURSIVE s(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM s WHERE x < 10100) INSERT INTO docs SELECT iif(x = 10050, '[1,2]', '[1]') FROM s"
        sql 'CREATE INDEX near ON docs (libsql_vector_idx(v))' ~> 8 2 != 1
        sql 'SELECT 1; CREATE INDEX near ON docs (libsql_vector_idx(v))' ~> 8 2 != 1
        rows "SELECT count(*) FROM sqlite_master WHERE type = 'index'" => 0
        sql 'DELETE FROM docs WHERE rowid = 10050'; sql 'CREATE INDEX near ON docs (libsql_vector_idx(v))'
        rows "SELECT count(*) FROM vector_top_k('near', '[1]', 20000)" => 10099"#;
    check(&cluster, "", transcript);
}

#[tokio::test]
async fn without_the_right_to_read_its_table_an_index_is_unknown() {
    let cluster = closed(1).await;
    let (reader, other) = (token(&cluster, "reader", "read:docs"), token(&cluster, "other", "insert:docs write:log"));
    let prelude = format!("{DOCS}\nexport DDB_TOKEN={}", saved_token(&cluster));
    let transcript = format!(
        r#"docs; sql "CREATE TABLE log (n INT); CREATE VIEW best AS SELECT id FROM vector_top_k('near', '[0,0]', 1)"
        DDB_TOKEN={reader}; near => 2 1
        @ DDB_TOKEN={other}
        near ~> 4 there is no vector index "near"
        rows 'SELECT * FROM best' ~> 4 there is no vector index "near"
        sql 'INSERT INTO log (n) SELECT id FROM best' ~> 4 there is no vector index "near"
        rows "SELECT * FROM vector_top_k('naer', '[0]', 1)" 2>&1 | grep near ~> 1"#
    );
    check(&cluster, &prelude, &transcript);
}
