# Values, names and ids in an application's tables.

create_table() { app_sql "CREATE TABLE t (id INTEGER PRIMARY KEY, at DATETIME, price DECIMAL(10,2), s TEXT, j JSON); ${1:-}"; }

write_that_orders_unlike_values_is_refused() {
    create_table "INSERT INTO t VALUES (1, 3793456800000, 20, NULL, NULL), (2, '2090-03-17 18:00:00', 20, '2090-03-17 18:00:00', NULL)"
    for condition in "at < datetime('now')" "id = 2 AND at < 'now'" \
        "at BETWEEN 0 AND date('now')" "id IN (SELECT id FROM t WHERE price <= '')" \
        "id NOT IN (SELECT id FROM t WHERE at > datetime('now') AND at < '3000-01-01')"; do
        exits 8 hint ddb sql --write "DELETE FROM t WHERE $condition"
    done
    exits 8 "20 and ''" ddb sql --write 'DELETE FROM t WHERE price < :n' --param n=
    exits 8 price ddb update t 1 s=x --if price.lt=
    exits 8 orders ddb sql --write "UPDATE t SET s = CASE WHEN at < datetime('now') THEN 'expired' END WHERE id = 1"
    ok ddb sql --write 'UPDATE t SET j = random() WHERE at < 4000000000000'
    exits 8 2091 ddb delete t --where id=2 --where at.gt=2091 --yes
    exits 8 price ddb delete t --where price.lt= --limit 1
    exits 8 '"at"' ddb delete t --where at.lt=yesterday --yes
    exits 0 ^warning ddb search t price.lt=
    prints 2 csv search t at.prefix=2090 --columns id
    prints '1 2' csv search t price!= --columns id
    ok ddb sql --write "DELETE FROM t WHERE at < 1700000000000"
    rows 2 'SELECT count(*) FROM t'
    exits 8 orders ddb sql --write "DELETE FROM t WHERE id < '2020-01-01'"
    exits 0 refused ddb sql --write "DELETE FROM t WHERE at < date('now')" --dry-run
    exits 8 '"s"' ddb delete t --where s.lt=31/12/2020 --yes
}

input_follows_the_declared_type() {
    create_table
    ok ddb insert t 1 'at=2020-01-01 10:00:00'
    ok ddb update t 1 at=now
    rows 1 'SELECT at = datetime(at) FROM t'
    printf '%s\n' 'id;at;price' '2;31.01.2026;1.200' '3;2026-01-31T10:00:00Z;4,5' >german.csv
    exits 0 '^warning.*10:00:00Z is stored as written' ddb import t german.csv --decimal , --dates %d.%m.%Y
    rows '2026-01-31 00:00:00,1200 2026-01-31T10:00:00Z,4.5' 'SELECT at, price FROM t WHERE id > 1'
    exits 0 '^warning.*4,50.*DECIMAL' ddb update t 1 price=4,50
    exits 0 '^warning.*soon' ddb update t --where id=1 at=soon --yes
    printf '%s\n' id,price '4,#DIV/0!' >sheet.csv
    exits 0 '^warning.*DIV' ddb import t sheet.csv
    app_sql "INSERT INTO t (id, at) VALUES (5, 'now'), (6, '2020-01-01 10:00:00'), (7, 1900000000000), (8, '2030-01-01')"
    prints 5 csv search t at=now --columns id
    ok ddb update t 5 at=+10m
    rows 1 'SELECT at = datetime(at) FROM t WHERE id = 5'
    exits 0 DATETIME ddb table show t
    exits 0 '"declared_type": ?"DATETIME"' ddb table show t -o json

    app_sql 'CREATE TABLE u (id char(32) PRIMARY KEY, "unit-price" INT, twice INT AS ("unit-price" * 2))'
    ok ddb insert u --generate-id unit-price=1
    printf '%s\n' unit-price 2 >new.csv
    ok ddb import u new.csv --append
    rows '32 32' 'SELECT length(id) FROM u'
    exits 0 'look like 0123456789abcdef' ddb insert u 0123456789ABCDEF0123456789ABCDEF unit-price=1
    exits 8 'generated column' ddb update u "$(csv sql 'SELECT min(id) FROM u')" twice=7
    exits 2 . ddb insert u unit-price=1
    legacy_sql 'CREATE TABLE days (day DATE PRIMARY KEY)'
    exits 8 declared ddb insert days now --key

    require_logins && token loader insert
    printf '%s\n' 'id;price' '9;1.200' >german.csv
    exits 9 decimal ddb import t german.csv --decimal , --token-file loader
}

any_column_name_may_be_quoted() {
    app_sql 'CREATE TABLE t (id INTEGER PRIMARY KEY, "Price ($)" INT, "x.y" INT, "a,b" INT, "p|q" INT, "e=f" INT)'
    ok ddb insert t 1 '"Price ($)"=5' '"x.y"=2' '"a,b"=1' '"e=f":=9'
    ok ddb insert t 2 'Price ($)=5' a,b=2
    ok ddb update t 1 '"x.y"+=1'
    prints '2,, 1,3,9' csv search t '"Price ($)"=5' --columns '"a,b","x.y",e=f' --order '-"a,b"'
    prints 1 csv get t 1 --columns '"a,b"'
    exits 0 '^"x.y"=' tab search t ''
    exits 0 'p\\\|q' ddb search t -o markdown
    ok ddb table index t add '"a,b"'
    ok ddb table alter t rename '"x.y"' xy
    rows 3 'SELECT xy FROM t WHERE id = 1'
}

reset_ids_forgets_a_stray_id() {
    for column in id item_id; do
        app_sql "CREATE TABLE t ($column INTEGER PRIMARY KEY AUTOINCREMENT, s TEXT);
            INSERT INTO t VALUES (4, 'a'), (9223372036854775807, 'stray')"
        ok ddb delete t 9223372036854775807 --key
        exits 8 reset-ids ddb insert t --generate-id s=b
        ok ddb table alter t reset-ids
        prints 5 ddb insert t --generate-id --key s=b
        app_sql "INSERT INTO t (s) VALUES ('c')"
        rows '4 5 6' "SELECT $column FROM t ORDER BY 1"
        ddb table drop t --yes
    done
}

import_with_unknown_row_ids_uses_the_key() {
    app_sql "CREATE TABLE staging (team_id INTEGER PRIMARY KEY, name TEXT); INSERT INTO staging VALUES (1, 'blue'), (2, 'new');
        CREATE TABLE teams (team_id INTEGER PRIMARY KEY, name TEXT); INSERT INTO teams VALUES (1, 'red')"
    ddb export staging -o csv >staging.csv
    ok ddb import teams staging.csv --on-conflict update
    printf '%s\n' team_id,name 3,plain >plain.csv
    ok ddb import teams plain.csv
    exits 5 . ddb import teams plain.csv
    rows '1,blue 2,new 3,plain' 'SELECT * FROM teams ORDER BY 1'
    # The second line takes a key that the first has given up.
    printf '%s\n' row_id,team_id,name "$(csv sql 'SELECT row_id FROM teams WHERE team_id = 3'),9,moved" other,3,next >moved.csv
    ok ddb import teams moved.csv --on-conflict update
    rows '3,next 9,moved' 'SELECT * FROM teams WHERE team_id > 2 ORDER BY 1'
    exits 4 'deleted 1 other' ddb delete teams 9 99 --key -o json
}

tab_offers_files_values_tables_and_sql() {
    app_sql "CREATE TABLE jobs (id INTEGER PRIMARY KEY, state TEXT); INSERT INTO jobs (state) VALUES ('new'), ('done'), ('new')"
    touch shop.db
    prints shop.db tab import --all sh
    prints 'state=done state=new' tab search jobs state=
    exits 0 references=jobs tab table create runs job:int:references=
    exits 0 'FROM jobs' tab sql "'SELECT * FROM jo"
}

commands_roll_back_with_their_transaction() {
    ddb table create students id name
    exits 9 Ahmed ddb txn -- sh -c 'ddb insert students 9 name=Ahmed && ddb get students 9 && exit 9'
    rows 0 'SELECT count(*) FROM students'
    printf '%s\n' 'BEGIN;' 'insert students 1 name=a' 'ROLLBACK;' 'BEGIN;' 'insert students 2 name=b' \
        "UPDATE students SET name = name || 'c' WHERE id = 2;" 'COMMIT;' >session
    ok ddb shell <session
    exits 5 'rolled back' ddb shell --keep-going -c 'begin; insert students 3; insert students 2; insert students 4; commit'
    rows 2,bc 'SELECT * FROM students'
}

demo_sets_or_warns_of_database_url() {
    export DATABASE_URL=http://127.0.0.1:1
    ok ddb demo --env DATABASE_URL -- sh -c 'test "$DATABASE_URL" = "${DDB_ENDPOINTS%%,*}"'
    exits 0 '^warning.*DATABASE_URL' ddb demo -- true
    export $(ddb demo --detach --env DATABASE_URL)
    ok ddb status -e "$DATABASE_URL"
    ddb demo --stop
}

import_warns_only_of_blobs_that_become_text() {
    ddb sql --write -q "CREATE TABLE t (id INTEGER PRIMARY KEY, b BLOB);
        CREATE TABLE copy (id INTEGER PRIMARY KEY, b BLOB); INSERT INTO t VALUES (1, x'00ff')"
    ddb export t --into t.db -q
    ok ddb import copy t.db --from t
    rows 00FF 'SELECT hex(b) FROM copy'
    exits 0 'base64 text' ddb import texts t.db --from t --create
}

verify_counts_neither_views_nor_settings() {
    app_sql 'CREATE TABLE t (a); CREATE VIEW v AS SELECT 1; PRAGMA user_version = 3'
    exits 0 '"tables": ?1,' ddb verify -o json
}
