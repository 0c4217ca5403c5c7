# The exact table t is hashed over shards 1 and 2 of $nodes, so that shard 0 lacks its schema. It is whole at $twin.

write() { ddb sql --write --yes -o csv "$@"; }
in_transaction() { ddb txn -- ddb sql --write --yes -o csv "$1"; }
at() { (export DDB_ENDPOINTS="$1" && shift && "$@"); }
outcome() { { at "$@" 2>err </dev/null || echo "exit $?"; } | sed '/,revision$/{n;s/,[0-9]*$//;}'; }
muted() { "$@" >/dev/null; }
undone() { ddb undo --yes "$(ddb "$@" -o json | sed -n 's/.*"revision": *\([0-9]*\).*/\1/p' | tail -1)" >/dev/null; }

# ends CODE COMMAND…: it has this exit code, and prints the same at the twin and at the next node.
ends() {
    code=$1 && shift
    nodes="${nodes#* } ${nodes%% *}"
    outcome "$twin" "$@" >expected
    outcome "${nodes%% *}" "$@" >actual
    diff expected actual >out && [ "$(sed -n 's/^exit //p' actual)" = "${code#0}" ] || fail "$*: $(tail -1 actual)"
}
same() { ends 0 "$@"; }
everywhere() { same "$@" && same "$@" && same "$@"; }

# A lookup asks one shard, and so misses a row that is in the wrong one.
same_rows() {
    same csv sql 'SELECT *, typeof(n), typeof(u) FROM t ORDER BY rowid'
    for id in "$@"; do same csv sql "SELECT * FROM t WHERE $key = $id"; done
}

# create KEY DECLARATION
create() {
    key=$1 CASE=$1
    same write "CREATE TABLE t (g INT NOT NULL DEFAULT 0 CHECK (g < 9), \"$key\" $2, n INTEGER, r REAL, s TEXT,
            c TEXT COLLATE NOCASE, u, d DECIMAL DEFAULT (1 + 1), b BOOLEAN, at DATETIME, twice INT AS (g * 2));
        CREATE INDEX by_g ON t (g); CREATE INDEX by_n ON t (n DESC); CREATE INDEX by_c ON t (c);
        CREATE INDEX by_lower ON t (lower(s)); CREATE INDEX partial ON t (r) WHERE b;
        WITH RECURSIVE ids(i) AS (SELECT -2 UNION ALL SELECT i + 1 FROM ids WHERE i < 60),
            mixed(m, v) AS (VALUES (0, 1.0), (1, 1), (2, '1'), (3, 'a'), (4, 'A'), (5, NULL), (6, 2.5), (7, x'61'), (8, 7))
        INSERT INTO t SELECT i % 4, i, v, v, v, v, v, v, iif(i % 7, i % 2, 't'), date('2024-01-01', i || ' days')
            FROM ids JOIN mixed ON m = abs(i) % 9;
        DELETE FROM t WHERE rowid = 60"
    ok ddb table move t --shards 1,2 --yes
}

queries_match_a_whole_table() {
    create nr 'INTEGER PRIMARY KEY AUTOINCREMENT'
    for condition in 'nr = 7' "NR = '7'" 'nr = 7.0' "nr = '07'" 'rowid = 8' 'g = 1 AND nr = 5' 'id = 1' 'row_id = 1'; do
        everywhere csv sql "SELECT nr, g AS id, g AS row_id FROM t WHERE $condition ORDER BY nr"
    done
    for condition in 1 'n > 2' "n = '1'" 'n < 2.7' 'r >= 2.5' 'r = 1 AND b' 's = 1' "s = 'a'" "lower(s) = 'a'" "c = 'a'" \
        'u = 1' 'd > 1' 'b = 1' 'b > 0' 'twice = 4' "at > '2024-02'" 'nr < 30 AND g = 1' 'nr IN (1, 2, 3)' 'n IS NULL'; do
        for order in 'nr LIMIT 9' 'nr DESC LIMIT 9' 'c DESC, u, nr'; do
            same csv sql "SELECT * FROM t WHERE $condition ORDER BY $order"
        done
    done
    for column in nr rowid n r s c u d b at twice; do
        same csv sql "SELECT min($column), max($column), count($column), sum($column), avg($column) FROM t"
        same csv sql "SELECT $column, count(*), max(nr) FROM t GROUP BY $column HAVING $column >= '1' OR $column = 1 ORDER BY 1"
    done
    same csv sql 'SELECT a.nr, b.nr FROM t a JOIN t b ON b.nr = a.s ORDER BY 1'
    same csv sql 'SELECT nr FROM t ORDER BY u LIMIT 20'
    same csv sql 'SELECT * FROM sqlite_sequence'
    for filter in nr=7 row_id=7 nr.in=1,2,3,4 n.gt=1 c=a b=true at.ge=2024-02-20; do
        everywhere csv search t --where "$filter" --order=-nr
    done
    for order in n -c u,-nr -at; do same csv search t --order="$order"; done
    everywhere csv get t 8
}

writes_by_key() {
    for id in 1 2 3 4 5 6; do
        same write "INSERT INTO t ($key, n) VALUES ('10$id', '5') RETURNING *; SELECT last_insert_rowid()"
        same in_transaction "UPDATE t SET n = n + 1 WHERE $key = 10$id.0 RETURNING *"
        same write "INSERT INTO t ($key) VALUES ($id.0) ON CONFLICT DO UPDATE SET g = g + 1 RETURNING *"
        same write "UPDATE t SET s = length(datetime()) WHERE $key = '$id'"
        same muted ddb insert t "$key=20$id" n=3
        ends 5 ddb insert t "$key=$id"
        same muted ddb update t "20$id" n+=1
        exits 8 'shard key' write "UPDATE t SET $key = 30$id WHERE $key = $id"
    done
    ends 8 write "UPDATE t SET g = 9 WHERE $key = 1"
    ends 8 write "INSERT INTO t ($key) VALUES ('x')"
    exits 8 'shard key' write 'DELETE FROM t WHERE g = 1'
    same write "REPLACE INTO t (rowid, s) VALUES (9, 9)"
    same write "DELETE FROM t WHERE $key = 10"
    printf '%s\n' "n,$key" 1,401 2,402 3,403 4,404 >new.csv
    same muted ddb import t new.csv
    same muted ddb update t --where g=2 s=bulk --yes
    same undone delete t --where g=1 --yes
    same_rows 201 202 203 204 205 206 401 402 403 404
}

writes_find_their_shard_by_a_key_of_any_name() {
    for name in id nr; do
        create $name 'integer NOT NULL PRIMARY KEY AUTOINCREMENT'
        for node in $nodes; do
            id=$(at "$node" write "INSERT INTO t (s) VALUES ('new'); SELECT last_insert_rowid()" | tail -1)
            rows new,1 "SELECT s, $key > 60 FROM t WHERE $key = $id"
            ok ddb delete t "$id"
            ok ddb delete t "$(at "$node" ddb insert t --generate-id s=new)"
        done
        writes_by_key
        same write 'DROP TABLE t'
    done
}

schema_changes_and_copies_match_a_whole_table() {
    create nr 'INTEGER PRIMARY KEY AUTOINCREMENT'
    for change in "ALTER TABLE t ADD x varchar(9) NOT NULL DEFAULT 5" 'ALTER TABLE t RENAME s TO "the text"' \
        'ALTER TABLE t DROP d' 'CREATE INDEX later ON t (x, n + 1) WHERE g > 0' 'DROP INDEX by_g' \
        'ALTER TABLE t RENAME TO "2t"' 'ALTER TABLE "2t" RENAME TO t'; do
        same write "$change"
        same csv sql 'SELECT name, sql FROM sqlite_master ORDER BY name'
    done
    for change in 'ADD id INT' 'ADD row_id INT' 'RENAME n TO id' 'RENAME nr TO other' 'ADD y AS (1)' 'ADD y CHECK (g < 8)'; do
        exits 8 'hashed table' write "ALTER TABLE t $change"
    done
    exits 8 'several shards' write "UPDATE sqlite_sequence SET seq = 500 WHERE name = 't'"
    same ddb export t
    ok ddb backup all.ddb
    ddb dump >all.sql
    for copy in 'restore all.ddb --replace --yes' 'table move t --shards 0,1,2 --yes' 'table move t --shards 0 --yes'; do
        ok ddb $copy
        same_rows 1 2 3 4
        same csv sql 'SELECT name, sql FROM sqlite_master UNION SELECT * FROM sqlite_sequence'
    done
    ok ddb table drop t --yes
    ok ddb import --all all.sql
    same write 'INSERT INTO t DEFAULT VALUES RETURNING *'
    same_rows
}

unsuitable_tables_are_refused_with_the_reason() {
    while IFS='|' read -r status reason definition; do
        write "DROP TABLE IF EXISTS t; CREATE TABLE t $definition" </dev/null
        exits "$status" "$reason" ddb table move t --shards 1,2 --yes
        has 'name one shard'
    done <<END
2|INTEGER PRIMARY KEY|(id TEXT PRIMARY KEY)
2|INTEGER PRIMARY KEY|(id BIGINT PRIMARY KEY)
2|INTEGER PRIMARY KEY|(a)
2|WITHOUT ROWID|(id INTEGER PRIMARY KEY) WITHOUT ROWID
8|unique|(id INTEGER PRIMARY KEY, a UNIQUE)
8|support a column id|(nr INTEGER PRIMARY KEY, id)
8|row_id|(id INTEGER PRIMARY KEY, row_id)
END
}

an_index_that_fails_in_one_shard_fails_for_the_table() {
    write "CREATE TABLE t (id INTEGER PRIMARY KEY, d TEXT); INSERT INTO t VALUES (1, '{}'), (4, 'bad')"
    ok ddb table move t --shards 1,2 --yes
    for node in $nodes; do
        exits 8 'malformed JSON' at "$node" write "CREATE INDEX by_a ON t (d ->> 'a')"
        rows t 'SELECT name FROM sqlite_master'
    done
}

# In the backup $1, t is hashed, and its index by_a has failed only in shard 2.
backups_with_a_failed_index_are_restored() {
    prints 2 csv sql --backup "$1" 'SELECT count(*) FROM t'
    exits 0 'built after the restore' ddb restore "$1" --yes
    for _ in $(seq 500); do ddb table show t | grep -q building || break; done
    exits 0 'by_a.*failed' ddb table show t
    lacks 'building|by_length.*failed'
    exits 8 'could not be built' ddb table move t --shards 0,1 --yes
    exits 0 by_length ddb dump
    lacks by_a
    ok ddb backup new.ddb
    at "$twin" exits 0 . ddb restore new.ddb --shards 0 --yes
    same csv sql 'SELECT * FROM t'
}

searches_sort_the_mixed_times_of_all_shards() {
    write "CREATE TABLE t (id INTEGER PRIMARY KEY, at DATETIME);
        INSERT INTO t VALUES (1, '2026-01-01 10:00:00'), (2, '2020-01-01 10:00:00'), (4, '2026-01-01T08:00:00-05:00'), (6, '2026-01-01T12:00:00+05:00')"
    ok ddb table move t --shards 1,2 --yes
    prints '2 6 1 4' ddb search t --order at --keys-only
    url="${nodes%% *}/v1/tables/t/rows?order=-at&limit=1"
    cursor=
    for id in 4 1 6 2; do
        exits 0 "\"id\":$id" curl -s "$url${cursor:+&cursor=$cursor}"
        cursor=$(sed -n 's/.*"cursor":"\([^"]*\)".*/\1/p' out)
    done
}

# UUIDs without their last two digits. With 07, they belong to different shards.
plain=0190a1b20000700080000000000000
dashed=0190a1b2-0000-7000-8000-0000000000

hashed_table_takes_an_id_as_written() {
    legacy_sql "CREATE TABLE t (id char(32) PRIMARY KEY); INSERT INTO t VALUES ('${plain}07')"
    ok ddb table move t --shards 1,2 --yes
    for node in $nodes; do
        exits 4 'no row' at "$node" ddb get t ${dashed}07
        ok at "$node" ddb txn -- ddb insert t ${dashed}07
        rows "${dashed}07 ${plain}07" 'SELECT id FROM t ORDER BY id'
        ok at "$node" ddb delete t ${dashed}07
    done
    rows ${plain}07 'SELECT id FROM t'
}

tables_with_sqlite_types_share_their_formats() {
    legacy_sql "CREATE TABLE t (id INTEGER PRIMARY KEY, at DATETIME); INSERT INTO t VALUES (1, '2026-01-01T10:00:00Z'), (4, NULL)"
    ok ddb table move t --shards 1,2 --yes
    ok ddb update t --all at=now --yes
    rows Z 'SELECT DISTINCT substr(at, 20) FROM t'
    legacy_sql 'UPDATE t SET at = NULL WHERE id = 4' && legacy_sql 'UPDATE t SET at = 1767225600000 WHERE id = 1'
    exits 8 'holds numbers' ddb update t 4 at=now
}

expiry_warns_of_the_rows_in_other_shards() {
    ddb table create t id:int at:timestamp --shards 1,2
    ddb insert t 4 at=2020-01-01T00:00:00Z
    exits 0 'deleted at once' ddb table alter t ttl at
}

# Rows 1 and 2 are in one shard, and rows 4 and 6 in the other. Each shard has examples of only some columns.
keep_only_examples() {
    same muted write 'DELETE FROM t WHERE id = 2'
    same muted write 'DELETE FROM t WHERE id = 6'
}
same_spellings() { same csv sql "SELECT id, substr(at, 20), b || '', u FROM t ORDER BY id"; }
post_rows() { curl -sf "${DDB_ENDPOINTS%%,*}/v1/tables/t/import" -H 'content-type: text/csv' --data-binary "@$1"; }

shards_share_the_spellings_of_columns() {
    uuid=0190a1b2-0000-7000-8000-000000000001
    same write "CREATE TABLE t (id INTEGER PRIMARY KEY, at DATETIME, b BOOLEAN, u UUID);
        INSERT INTO t VALUES (1, '2026-01-01T10:00:00Z', NULL, NULL), (4, NULL, 't', replace('$uuid', '-', ''))"
    ok ddb table move t --shards 1,2 --yes
    prints 4 ddb search t --shard 2 --keys-only
    for id in 2 6; do
        same muted ddb insert t $id at=now b=true u=$uuid
        lacks warning
    done
    same_spellings

    keep_only_examples
    printf '%s\n' id,at,b,u 2,31.01.2026,true,$uuid 6,31.01.2026,true,$uuid >rows.csv
    same muted ddb import t rows.csv --dates %d.%m.%Y
    same_spellings

    keep_only_examples
    cut -d , -f 1,3,4 rows.csv >undated.csv
    same muted post_rows undated.csv
    same_spellings

    keep_only_examples
    for node in $nodes; do
        exits 0 'other shards may spell' at "$node" ddb txn -- ddb update t 1 b=true
        ok write 'UPDATE t SET b = NULL WHERE id = 1'
    done
}

dumps_have_one_sequence_for_all_shards() {
    ok write 'CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, n INT)'
    ok ddb table move t --shards 1,2 --yes
    # These ids belong to shards 1, 2 and 1.
    for id in 1 4 1000; do
        ok ddb insert t $id n=0
        ok ddb delete t $id
        ddb dump >dump.sql
        prints "INSERT INTO sqlite_sequence VALUES('t',$id);" grep 'INTO sqlite_sequence' dump.sql
    done
}

undo_of_a_range_warns_of_its_order() {
    ok ddb table create t id:int n:int --shards 1,2
    first=$(write 'INSERT INTO t VALUES (1, 0)' --no-header | cut -d , -f 2)
    last=$(write 'UPDATE t SET n = 1 WHERE id = 1' --no-header | cut -d , -f 2)
    ok ddb undo "$last" --table t --dry-run
    for option in --dry-run --yes; do
        exits 0 '^warning: .*not in the order of time' ddb undo "$first..$last" --table t $option
    done
    prints 0 ddb search t --count
}
