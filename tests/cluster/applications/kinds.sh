# How the kind of a table is chosen.

# kinds EXPECTED: the names and kinds of all tables, as "a:exact b:own c:0.4".
kinds() { prints "$1" list_kinds; }
list_kinds() {
    for table in $(csv table list | cut -d , -f 1); do
        case $(ddb table show "$table") in
            *'an exact table'*) echo "$table:exact" ;;
            *'with sqlite_types'*) echo "$table:0.4" ;;
            *) echo "$table:own" ;;
        esac
    done
}

verb_chooses_the_kind() {
    ok ddb sql --write "CREATE TABLE a (ok BOOLEAN, body BLOB); INSERT INTO a VALUES ('t', 'abc')"
    rows t,text 'SELECT ok, typeof(body) FROM a'
    ok ddb table create b id:int
    echo 'id,n' >rows.csv && echo 1,2 >>rows.csv
    ddb import c rows.csv --create
    ok ddb sql --write 'CREATE TABLE d AS SELECT * FROM c'
    ok ddb sql --write --sqlite-types=off 'CREATE TABLE e (n INT); PRAGMA sqlite_types = ON; CREATE TABLE f (n INT)'
    ok env DDB_SQLITE_TYPES=off ddb sql --write 'CREATE TABLE g (n INT)'
    ok env DDB_SQLITE_TYPES=off ddb sql --write --sqlite-types 'CREATE TABLE h (n INT)'
    ok ddb shell -c 'PRAGMA sqlite_types = OFF;' -c 'CREATE TABLE i (n INT);' -c 'PRAGMA sqlite_types = ON;' -c 'CREATE TABLE j (n INT);'
    ok ddb sql --write 'PRAGMA default_sqlite_types = ON; CREATE TABLE k (n INT)'
    kinds 'a:exact b:own c:own d:exact e:own f:exact g:own h:exact i:own j:exact k:exact'
    rows 2 'PRAGMA default_sqlite_types'
    exits 2 'exact or off' env DDB_SQLITE_TYPES=of ddb sql --write 'CREATE TABLE z (n INT)'
    exits 2 other ddb sql 'SELECT * FROM other.a'
}

rebuild_makes_what_its_statement_makes() {
    ddb table create t id:int done:bool
    rebuild='CREATE TABLE new_t (id INTEGER PRIMARY KEY, done BOOLEAN); INSERT INTO new_t SELECT * FROM t;
        DROP TABLE t; ALTER TABLE new_t RENAME TO t'
    ok own_sql "$rebuild"
    kinds t:own
    exits 0 '^warning.*"t".*PRAGMA sqlite_types = OFF' app_sql "$rebuild"
    kinds t:exact
    ok app_sql "$rebuild"
    ok own_sql "$rebuild"
    kinds t:own
}

legacy_table_is_converted_by_a_rebuild() {
    legacy_sql "CREATE TABLE t (id TEXT PRIMARY KEY, done BOOLEAN); CREATE TABLE child (t TEXT REFERENCES t ON DELETE CASCADE);
        INSERT INTO t VALUES ('a', 1), ('b', 0); INSERT INTO child VALUES ('a'), ('b')"
    exits 8 'rebuild it' app_sql "UPDATE t SET done = 1.5"
    ok app_sql 'ALTER TABLE t ADD at DATETIME; ALTER TABLE t ALTER COLUMN at TO at DATE'
    exits 0 'variant \(DATE\)' ddb table show t
    ddb doctor >out 2>err || true
    has '^WARN +tables.*"child", "t"'
    ok app_sql "PRAGMA foreign_keys = OFF; CREATE TABLE new_t (id TEXT PRIMARY KEY, done BOOLEAN);
        INSERT INTO new_t SELECT id, done FROM t; DROP TABLE t; ALTER TABLE new_t RENAME TO t"
    kinds 'child:0.4 t:exact'
    ok ddb delete t b
    rows a,1 'SELECT t, done FROM child LEFT JOIN t ON id = t'
    exits 5 . ddb insert child x t=b
}

dump_keeps_each_kind_on_every_way_in() {
    ddb table create a id:int at:timestamp
    legacy_sql 'CREATE TABLE b (id INTEGER PRIMARY KEY, at DATETIME)'
    app_sql 'CREATE TABLE c (id INTEGER PRIMARY KEY, at DATETIME)'
    ddb dump >new.sql
    # Until release 0.7, no PRAGMA came before the first table.
    awk '/sqlite_types = OFF/ && !seen++ { next } 1' new.sql >old.sql
    { printf '\357\273\277' && cat new.sql; } >marked.sql
    for file in new.sql old.sql marked.sql; do
        for load in "import --all $file" "sql --write --yes -f $file" "shell --yes -f $file"; do
            CASE=$load
            app_sql 'DROP TABLE a; DROP TABLE b; DROP TABLE c'
            ok ddb $load
            kinds 'a:own b:0.4 c:exact'
        done
    done
    app_sql 'DROP TABLE a; DROP TABLE b; DROP TABLE c'
    { cat old.sql && echo 'CREATE TABLE d (n);'; } | ddb shell --yes
    kinds 'a:own b:0.4 c:exact d:exact'
    exits 2 'ddb import TABLE FILE --create' ddb import --all new.sql --sqlite-types=off
}

migrations_keep_the_kind_of_their_first_run() {
    mkdir m
    echo 'CREATE TABLE a (id INTEGER PRIMARY KEY)' >m/1.sql
    ok ddb migrate m --sqlite-types=off
    echo 'PRAGMA foreign_keys = OFF; CREATE TABLE b (id INTEGER PRIMARY KEY, a INT REFERENCES a)' >m/2.sql
    ok ddb migrate m
    exits 5 'refers to no row' ddb insert b 1 a=1
    ddb table alter b no-enforce
    echo 'CREATE TABLE c (n INT)' >m/3.sql
    ok ddb migrate m --sqlite-types=exact
    echo 'CREATE TABLE d (n INT)' >m/4.sql
    ok ddb migrate m --sqlite-types=off
    echo 'CREATE TABLE e (n INT)' >m/5.sql
    ok ddb migrate m
    kinds 'a:own b:own c:exact d:own ddb_migrations:own e:exact'
    ok ddb insert b 1 a=1
}

failed_first_migration_does_not_choose_the_kind() {
    mkdir m
    echo 'CREATE TABLE a (id INTEGER GENERATED ALWAYS AS IDENTITY PRIMARY KEY)' >m/1.sql
    exits 2 1.sql ddb migrate m
    ok ddb migrate m --sqlite-types=off
    echo 'CREATE TABLE b (n INT)' >m/2.sql
    ok ddb migrate m
    kinds 'a:own b:own ddb_migrations:exact'
}

history_of_own_tables_converts_no_exact_table_unasked() {
    mkdir m
    echo 'CREATE TABLE a (n INT)' >m/1.sql
    ok ddb migrate m --sqlite-types=off
    app_sql "CREATE TABLE t (done BOOLEAN); INSERT INTO t VALUES ('t')"
    copy='CREATE TABLE new (done BOOLEAN); INSERT INTO new SELECT * FROM t; DROP TABLE t; ALTER TABLE new RENAME TO t'
    for rebuild in "$copy" 'ALTER TABLE t RENAME TO old; CREATE TABLE T AS SELECT * FROM old; DROP TABLE old'; do
        echo "$rebuild" >m/2.sql
        exits 2 'rebuilds the exact table "t"' ddb migrate m
    done
    echo "PRAGMA sqlite_types = EXACT; $copy" >m/2.sql
    echo 'CREATE TABLE new (n INT); INSERT INTO new SELECT n FROM a; DROP TABLE a; ALTER TABLE new RENAME TO a' >m/3.sql
    ok ddb migrate m
    echo "$copy" >m/4.sql
    ok ddb migrate m --sqlite-types=exact
    kinds 'a:own ddb_migrations:own t:exact'
    rows t 'SELECT done FROM t'
}

migration_can_be_undone_without_an_option() {
    mkdir m
    echo "CREATE TABLE t (id INTEGER PRIMARY KEY, city TEXT); INSERT INTO t VALUES (1, 'Doha')" >m/1.sql
    echo 'ALTER TABLE t DROP COLUMN city' >m/2.sql
    ok ddb migrate m
    ddb undo "$(revision)" --yes
    rows 1,Doha 'SELECT * FROM t'
}
