# A command does all that was asked, or fails.

migration() { mkdir -p "$(dirname "m/$1")" && printf '%s\n' "$2" >"m/$1"; }
applied() { prints "$1" csv sql 'SELECT id FROM ddb_migrations ORDER BY id'; }

migrate_leaves_no_version_out() {
    migration 1_a.sql 'CREATE TABLE a (x)'
    migration 7_z.sql 'CREATE TABLE z (x)'
    for name in 4_b.SQL 5_c/up.sql 6_data.py tables/old/V2__b.sql; do
        migration "$name" 'SELECT 1'
        exits 2 "m/$name has a version" ddb migrate m
        exits 2 "m/$name has a version" ddb migrate m --check
        rm -r "m/${name%%/*}"
    done
    prints '' csv table list
    for name in 1_a.down.sql '1_a.sql~' README.md meta/0003_snapshot.json; do migration "$name" ''; done
    ok ddb migrate m
    applied '1_a.sql 7_z.sql'
}

migrate_replaces_no_variable() {
    migration 1.sql "CREATE TABLE t (x); INSERT INTO t VALUES ('\${A}
-- +goose ENVSUB ON
')"
    migration 2.sql "-- +goose Up
-- +goose ENVSUB ON
INSERT INTO t VALUES ('\${A}')"
    exits 2 'm/2.sql, line 2: ddb does not replace variables' ddb migrate m
    prints '' csv table list
    mv m/2.sql .
    ok ddb migrate m
    rows '${A}' 'SELECT substr(x, 1, 4) FROM t'
    # A file that has run must not change, so it keeps its annotation.
    mv 2.sql m
    ok ddb migrate m --baseline 2.sql
    ok ddb migrate m --check
}

new_database_begins_with_the_last_baseline() {
    migration V1__a.sql 'CREATE TABLE t (step); INSERT INTO t VALUES (1)'
    for name in old taken; do ddb database create "$name"; done
    ok ddb --database old migrate m
    rm m/V1__a.sql
    migration B1__first.sql 'CREATE TABLE t (step)'
    migration B5__base.sql 'CREATE TABLE t (step); INSERT INTO t VALUES (-5)'
    migration V5__last.sql 'INSERT INTO t VALUES (5)'
    migration V6__mail.sql 'INSERT INTO t VALUES (6)'
    prints 'B5__base.sql V6__mail.sql' ddb migrate m --dry-run
    ok ddb migrate m
    ok ddb migrate m --check
    rows '-5 6' 'SELECT step FROM t'
    applied 'B5__base.sql V5__last.sql V6__mail.sql'

    export DDB_DATABASE=old
    ok ddb migrate m --ignore-missing
    rows '1 5 6' 'SELECT step FROM t'
    export DDB_DATABASE=taken
    ok ddb migrate m --baseline V5__last.sql
    prints V6__mail.sql ddb migrate m --dry-run
}

dump_keeps_expiry_and_unenforced_keys() {
    ddb table create sessions id:text until:timestamp --ttl until
    ddb insert sessions a until=+1d
    app_sql "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE q (id INTEGER PRIMARY KEY);
        CREATE TABLE c (a REFERENCES p, b REFERENCES q); CREATE TABLE all_off (a REFERENCES p, b REFERENCES q);
        CREATE TABLE no_index (a REFERENCES later (x)); CREATE TABLE later (x)"
    app_sql "PRAGMA no_enforce = 'c (a) REFERENCES p'; INSERT INTO c VALUES (7, NULL)"
    ddb table alter all_off no-enforce
    ddb table alter no_index no-enforce
    app_sql 'INSERT INTO all_off VALUES (7, 7); INSERT INTO no_index VALUES (7)'
    ddb dump >all.sql
    ddb dump --schema-only >schema.sql
    ddb database create imported && ok ddb --database imported import --all all.sql
    ddb database create run && ok ddb --database run sql --write --yes -f all.sql
    for DDB_DATABASE in imported run; do
        export DDB_DATABASE CASE=$DDB_DATABASE
        ddb dump --schema-only >copy.sql
        ok diff schema.sql copy.sql
        exits 0 '"ttl": *"until"' ddb table show sessions -o json
        rows 2 "SELECT count(*) FROM pragma_foreign_key_list('c')"
        ok app_sql 'INSERT INTO c VALUES (8, NULL); INSERT INTO all_off VALUES (8, 8)'
        exits 5 'foreign key' app_sql 'INSERT INTO c VALUES (NULL, 8)'
    done
    exits 2 'no such foreign key' app_sql "PRAGMA no_enforce = 'c (a) REFERENCES q'"
}

equal_schemas_have_equal_dumps() {
    for name in a restored reordered; do ddb database create "$name"; done
    DDB_DATABASE=a app_sql 'CREATE TABLE t (x, y); CREATE INDEX i ON t (x); CREATE INDEX j ON t (y)'
    DDB_DATABASE=reordered app_sql 'CREATE TABLE t (x, y); CREATE INDEX j ON t (y); CREATE INDEX i ON t (x)'
    ddb --database a backup - | ddb --database restored restore -
    for name in a restored reordered; do ddb --database "$name" dump --schema-only >"$name.sql"; done
    prints '-- ddb dump' head -n 1 a.sql
    ok diff a.sql restored.sql
    ok diff a.sql reordered.sql

    ddb table create own id:int at:timestamp
    ddb dump --table own --schema-only | ddb --database a shell
    exits 0 '"timestamp"' ddb --database a table show own -o json
    lacks '"exact": *true'
}

import_keeps_the_version_and_the_id() {
    echo 'CREATE TABLE t (x); PRAGMA user_version = 2; PRAGMA application_id = 7;' >file.sql
    app_sql 'PRAGMA user_version = 9'
    exits 5 'user_version 2, and the database has 9' ddb import --all file.sql
    prints '' csv table list
    app_sql 'PRAGMA user_version = 0'
    ok ddb import --all file.sql
    rows 2,7 'SELECT * FROM pragma_user_version, pragma_application_id'
    exits 0 '^PRAGMA application_id = 7;' ddb dump
    ddb backup file.ddb
    app_sql 'PRAGMA application_id = 8'
    rows 8 'PRAGMA application_id'
    ok ddb undo "$(revision)" --yes
    rows 7 'PRAGMA application_id'
    app_sql 'PRAGMA application_id = 9'
    ok ddb restore file.ddb --replace --yes
    rows 7 'PRAGMA application_id'
    rows t 'SELECT name FROM sqlite_master'
}

watch_runs_no_command_after_a_gap() {
    ddb table create t id:int
    ddb insert t 1
    ddb backup t.ddb
    ddb insert t 2
    watch='ddb watch t --initial --cursor at --no-follow --exec'
    ok $watch 'echo "$DDB_WATCH_ROW_ID" >>seen'
    # A whole restore ends the history, and deletes row 2.
    ddb restore t.ddb --replace --yes
    for _ in 1 2; do exits 5 'empty your copy' $watch 'echo again >>seen'; done
    prints '1 2' cat seen
    rm at
    prints 1 $watch 'echo "$DDB_WATCH_ROW_ID"'
}

watch_ends_when_its_column_changes_type() {
    ddb table create t id:int n:text other:text
    ddb insert t 1 n=10
    ddb insert t 2 n=7
    # The command runs for row 2, while the watch is open.
    exits 8 'column "n" of table "t" has changed its type' timeout 60 ddb watch t n.gt=5 --initial \
        --exec 'ddb table alter t type other int --yes && ddb table alter t type n int --yes'
}
