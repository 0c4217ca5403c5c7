# Laws L5 and L6 across renames and rebuilds, and undo beside later writes.

as() { user=$1 && shift && "$@" --token-file "$user"; }
versions() { csv history "$@" | cut -d , -f 3-; }

# Each migration turns the table t into the table $now.
rebuild() { echo "CREATE TABLE n ($columns); INSERT INTO n SELECT * FROM $1; DROP TABLE $1; ALTER TABLE n RENAME TO $1;"; }
renamed() { now=u && $run 'ALTER TABLE t RENAME TO u'; }
renamed_and_recreated() { renamed && $run "CREATE TABLE t ($columns)"; }
rebuilt_twice() { now=t && $run "$(rebuild t) $(rebuild t)"; }
renamed_then_rebuilt() { now=u && $run "ALTER TABLE t RENAME TO u; $(rebuild u)"; }
rebuilt_then_renamed() { $run "$(rebuild t)" && renamed; }
rebuilt_in_steps() {
    now=t
    $run 'ALTER TABLE t RENAME TO n' && $run "CREATE TABLE t ($columns)"
    $run 'INSERT INTO t SELECT * FROM n' && $run 'DROP TABLE n'
}

# across MIGRATION: the user `early` keeps the past of the table, and `late`, who gets the rights afterwards, never has it.
across() {
    CASE="$run $columns $1"
    $run "CREATE TABLE t ($columns); INSERT INTO t VALUES (1, 'ann', 0), (2, 'bob', 0)"
    before=$(revision)
    ddb delete t --key 1 && deletion=$(revision)
    ddb update t --key 2 name=oops && update=$(revision)
    $1
    ddb update "$now" --key 2 seen=7
    token late write:t write:u

    prints '1,ann,0 2,bob,0' as early csv sql --at "$before" 'SELECT * FROM t ORDER BY k'
    prints 'delete,,, insert,1,ann,0' as early versions "$now" --key 1
    exits 0 '^insert,2,bob,0' as early versions "$now" --key 2
    lacks 'insert.*oops'
    exits 0 ",$deletion,.*delete" as early csv history "$now"
    if [ "$now" = t ]; then exits 0 bob as early ddb watch t --since "$before" --no-follow --report-replaced; fi

    for read in "search t --at $before" "history $now --key 1" "history $now --key 2" "history $now -o csv" \
        "undo $deletion --dry-run" "undo $update --on-conflict update --table $now --dry-run" \
        "watch $now --since $before --no-follow --report-replaced"; do
        as late ddb $read >out 2>err || true
        lacks "\b(ann|bob)\b|,$deletion,"
    done

    exits 0 'reverted 1 row' as early ddb undo "$deletion" --yes
    exits 5 'on-conflict update' as early ddb undo "$update" --yes
    exits 0 'reverted 1 row' as early ddb undo "$update" --table "$now" --on-conflict update --yes
    rows '1,ann,0 2,bob,7' "SELECT * FROM $now ORDER BY k"
    $run 'DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS u'
    ddb user drop late --yes
}

limited_user_follows_a_rename_and_a_rebuild() {
    require_logins && token early write:t write:u
    run=app_sql columns='k TEXT PRIMARY KEY, name TEXT, seen INT'
    across renamed_then_rebuilt
}

limited_user_follows_every_migration() {
    require_logins && token early write:t write:u
    run=$1 columns="k $2 PRIMARY KEY, name TEXT, seen INT"
    for migration in renamed renamed_and_recreated rebuilt_twice renamed_then_rebuilt rebuilt_then_renamed rebuilt_in_steps; do
        across $migration
    done
}

versions_under_a_hidden_name_are_left_out() {
    require_logins && token reader read:people && token loader write:staging
    for key in INTEGER TEXT; do
        app_sql "CREATE TABLE staging (id $key PRIMARY KEY, name TEXT, pay INT)"
        ddb insert staging 1 name=ann pay=90000 && load=$(revision)
        app_sql 'ALTER TABLE staging DROP COLUMN pay; ALTER TABLE staging RENAME TO people'
        exits 4 'no version' as reader ddb history people 1
        ddb update people 1 name=anne
        prints update,1,anne as reader versions people 1
        prints 'update,1,anne, insert,1,ann,90000' versions people 1
        exits 4 staging as loader ddb undo "$load" --yes
        lacks people
        ddb table drop people --yes
    done
}

undo_follows_a_column_that_is_renamed_after_the_rebuild() {
    columns='id INTEGER PRIMARY KEY, price INT NOT NULL'
    app_sql "CREATE TABLE t ($columns); INSERT INTO t VALUES (1, 10), (2, 20)"
    ddb update t --all price=0 --yes && mistake=$(revision)
    app_sql "$(rebuild t) ALTER TABLE t RENAME price TO cost"
    ok ddb undo "$mistake" --yes
    rows '10 20' 'SELECT cost FROM t'
}

undo_stays_with_its_table_after_a_rotation() {
    app_sql 'CREATE TABLE log (id INTEGER PRIMARY KEY); INSERT INTO log VALUES (1), (2)'
    ddb delete log 2 && deletion=$(revision)
    ddb table rename log old_log
    app_sql 'CREATE TABLE log (id INTEGER PRIMARY KEY); INSERT INTO log VALUES (1)'
    prints insert,1 versions log 1
    exits 4 'table old_log' ddb undo "$deletion" --table log --dry-run
    ok ddb undo "$deletion" --table old_log --yes
    rows '1 2' 'SELECT id FROM old_log'
}

undo_of_a_migration_removes_its_record() {
    mkdir migrations
    echo "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO t VALUES (1, 'ann');
        CREATE TABLE child (t INT REFERENCES t); INSERT INTO child VALUES (1)" >migrations/1_create.sql
    echo 'PRAGMA foreign_keys = OFF; CREATE TABLE n (id INTEGER PRIMARY KEY); INSERT INTO n SELECT id FROM t;
        DROP TABLE t; ALTER TABLE n RENAME TO t' >migrations/2_rebuild.sql
    ddb migrate migrations
    ok ddb undo "$(revision)" --yes
    rows 1,ann 'SELECT * FROM t'
    exits 5 2_rebuild ddb migrate migrations --check
    ok ddb undo "$(revision)" --yes
    rows 1 'SELECT * FROM t'
    ok ddb migrate migrations --check
    migration=$(revision)
    exits 0 '^warning.*--table ddb_migrations' ddb undo "$migration" --table t --yes
    ok ddb migrate migrations --check
    ok ddb undo "$migration" --table ddb_migrations --yes
    exits 0 'applied 2_rebuild' ddb migrate migrations -o table
}

documents_follow_a_row_that_an_undo_renumbers() {
    run=app_sql columns='k TEXT PRIMARY KEY, body TEXT'
    trigger="CREATE TRIGGER removed AFTER DELETE ON t BEGIN INSERT INTO f(f, rowid, body) VALUES ('delete', OLD.rowid, OLD.body); END;"
    refill="INSERT INTO f(f) VALUES ('rebuild')"
    app_sql "CREATE TABLE t ($columns); INSERT INTO t (rowid, k, body) VALUES (1, 'a', 'ant'), (5, 'b', 'bee'), (6, 'c', 'cat');
        CREATE VIRTUAL TABLE f USING fts5(body, content=t); $trigger $refill"
    ddb delete t c && deletion=$(revision)
    app_sql "$(rebuild t) $trigger $refill"
    exits 0 'does not fire triggers' ddb undo "$deletion" --yes
    app_sql "INSERT INTO f(f, rank) VALUES ('integrity-check', 1)"
    rows c "SELECT k FROM t WHERE rowid IN (SELECT rowid FROM f('cat'))"
}

row_of_the_past_is_found_by_its_name() {
    app_sql "CREATE TABLE t (k TEXT PRIMARY KEY COLLATE NOCASE, n INT); INSERT INTO t VALUES ('a', 1), ('b', 2), ('c', 3), (NULL, 4)"
    before=$(revision)
    app_sql "UPDATE t SET k = 'x' WHERE n = 1; UPDATE t SET k = 'a' WHERE n = 2; DELETE FROM t WHERE n = 4"
    ddb insert t b n=5
    for _ in current renamed; do
        for row in A=1 b=2 c=3 rowid:4=4; do prints "${row#*=}" ddb get t "${row%=*}" --columns n -o raw --at "$before"; done
        exits 4 'no row' ddb get t x --at "$before"
        ddb table rename t u || true
    done
}

update_is_reverted_by_its_columns() {
    app_sql "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, seen INT DEFAULT 0, label AS (name || seen));
        INSERT INTO t (name) VALUES ('a'), ('b'), ('c'), ('d'), ('e')"
    ddb update t --all name=oops --yes && mistake=$(revision)
    app_sql "UPDATE t SET seen = 1 WHERE id = 2; UPDATE t SET name = 'new' WHERE id = 3; DELETE FROM t WHERE id > 3"
    ddb insert t 5 name=oops seen=9
    exits 5 'column "name"' ddb undo "$mistake" --on-conflict update --yes
    has update,skip
    rows 'oops0 oops1 new0 oops9' 'SELECT label FROM t'
    exits 0 '3 rows have a conflict' ddb undo "$mistake" --on-conflict update,skip --yes
    rows 'a0 b1 new0 oops9' 'SELECT label FROM t'

    # A second run continues, although the reverted rows have changed again.
    app_sql "UPDATE t SET seen = 2 WHERE id < 3; UPDATE t SET name = 'oops' WHERE id = 3"
    exits 0 '2 rows have a conflict' ddb undo "$mistake" --on-conflict update,skip --yes
    rows 'a2 b2 c0 oops9' 'SELECT label FROM t'

    # A value that others have written back is no reverted one.
    app_sql 'UPDATE t SET seen = seen + 1 WHERE id < 3' && mistake=$(revision)
    ddb update t 1 seen=2
    exits 5 'column "seen"' ddb undo "$mistake" --on-conflict update --yes
}

undo_in_shards_follows_renames_and_merges_columns() {
    app_sql "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, seen INT); INSERT INTO t VALUES (1, 'a', 0), (2, 'b', 0)"
    ddb table create h id:int name:text seen:int --shards 0,1,2
    ddb export t | ddb import h -
    ddb table move t --shards 1 --yes
    ddb update t --all name=oops --yes && moved=$(revision)
    ddb update h --all name=oops --yes && hashed=$(csv history h --limit 1 | cut -d , -f 2)
    ddb table rename t u
    for table in u h; do ddb update $table --all seen=1 --yes; done
    for mistake in "$moved" "$hashed"; do ok ddb undo "$mistake" --on-conflict update --yes; done
    for table in u h; do rows '1,a,1 2,b,1' "SELECT * FROM $table ORDER BY id"; done
}
