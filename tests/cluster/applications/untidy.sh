# What applications leave in their SQLite files, and what they send to tune them.

import_dump() { ddb import --all app.sql "$@"; }

key_with_orphans_stays_unenforced() {
    for count in 3 12000; do
        echo "CREATE TABLE p (id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1);
            CREATE TABLE c (id INTEGER PRIMARY KEY, a INT REFERENCES p, b INT REFERENCES p, d INT REFERENCES p);
            WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT $count) INSERT INTO c SELECT i, 1, 1 + i / $count, 1 FROM n;" >app.sql
        exits 5 skip-unsupported import_dump
        exits 0 '^warning.*not enforced' import_dump --skip-unsupported
        lacks 'nothing was'
        rows $count 'SELECT count(*) FROM c'
        exits 5 . ddb update c 1 a=9
        exits 5 . ddb update c 1 d=9
        ok ddb update c $count b=9
        ok ddb delete c $count
        ok ddb table alter c enforce
        exits 5 . ddb update c 1 b=9
        app_sql 'DROP TABLE c; DROP TABLE p'
    done
}

keys_can_be_off() {
    mkdir m
    echo "CREATE TABLE p (id INTEGER PRIMARY KEY, name); INSERT INTO p VALUES (1, 'a');
        CREATE TABLE c (p REFERENCES p /* kept */ ON DELETE CASCADE); INSERT INTO c VALUES (1);
        CREATE TABLE loose (name REFERENCES p (name));" >m/1.sql
    ok ddb import --all m/1.sql --no-enforce-keys
    ok ddb migrate m --baseline 1.sql
    ok ddb migrate m
    ok app_sql "REPLACE INTO p VALUES (1, 'b'); INSERT INTO loose VALUES ('x')"
    ok ddb table alter c enforce
    exits 5 . app_sql 'INSERT INTO c VALUES (2)'
    ok ddb table alter c no-enforce
    ok app_sql 'INSERT INTO c VALUES (2); DELETE FROM p'
    rows '1 2' 'SELECT p FROM c'
    rows c "SELECT name FROM sqlite_schema WHERE sql LIKE '%kept%'"
    exits 5 . ddb table alter c enforce
}

skipping_only_the_unsupported_keeps_fts5() {
    mkdir m
    echo "CREATE TABLE n (a TEXT); CREATE VIRTUAL TABLE f USING fts5(a); CREATE VIRTUAL TABLE v USING fts5vocab(f, row);
        CREATE TRIGGER fill AFTER INSERT ON n BEGIN INSERT INTO f VALUES (new.a); END;" >m/1.sql
    for command in 'import --all m/1.sql' 'migrate m'; do
        exits 0 'left out virtual table "v"' ddb $command --skip-unsupported=only
        app_sql "INSERT INTO n (a) VALUES ('fox')"
        rows fox "SELECT a FROM f('fox')"
        app_sql 'DROP TABLE n; DROP TABLE f'
    done
}

import_names_every_table_that_does_not_fit() {
    echo "CREATE TABLE a (n INTEGER CHECK (n > 0)); INSERT INTO a VALUES (0); CREATE TABLE fine (n INT);
        CREATE TABLE pages (s TEXT); INSERT INTO pages VALUES (hex(zeroblob(600000)));" >app.sql
    exits 8 '"a", row 1.*either: "pages"' import_dump
}

harmless_statements_succeed() {
    ok ddb sql --write "PRAGMA page_size = 8192; PRAGMA mmap_size = 1000; PRAGMA encoding = 'UTF-8'; PRAGMA secure_delete = OFF;
        BEGIN; CREATE TABLE t (n INT); CREATE INDEX i ON t (n); INSERT INTO t VALUES (7); COMMIT; VACUUM; REINDEX t"
    ok ddb shell -c 'VACUUM;'
    rows 0,0,0 'PRAGMA wal_checkpoint(TRUNCATE)'
    rows 7 'SELECT n FROM t AS x INDEXED BY i WHERE n > 1'
    exits 2 'ddb backup' ddb sql --write "VACUUM INTO 'copy.db'"
    exits 2 syntax ddb sql --write 'VACUUM DELETE FROM t'
    for promise in "key = 'x'" 'secure_delete = ON' 'query_only = ON' 'locking_mode = EXCLUSIVE'; do
        exits 2 PRAGMA ddb sql --write "PRAGMA $promise"
    done
}

hung_transaction_is_listed_and_ended() {
    ddb table create t id:int n:int
    end='unset DDB_TRANSACTION; ddb txn list -o csv | tail -n 1 >listed; ddb txn abort "$(cut -d , -f 1 listed)"'
    exits 6 'an admin has ended it' ddb txn -- sh -ec "ddb insert t 1 n=1; $end"
    prints 127.0.0.1,held,0,t cut -d , -f 4,5,8,9 listed
    rows 0 'SELECT count(*) FROM t'
    exits 4 'is not open' ddb txn abort "$(cut -d , -f 1 listed)"
}

import_reports_a_failed_temporary_file() {
    # SQLite stores the default once, and the import stores it in each row.
    echo "CREATE TABLE t (n); INSERT INTO t VALUES ($(seq -s '), (' 5000));
        ALTER TABLE t ADD b TEXT DEFAULT '$(printf %04000d 0)';" >wide.sql
    exits 1 'temporary file' sh -c 'trap "" XFSZ; ulimit -f 8000; ddb import --all wide.sql'
}
