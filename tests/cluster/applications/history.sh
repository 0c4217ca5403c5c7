# Undo, the past and watches across migrations, and what commands show before they act.

create_tables() {
    app_sql "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT);
        CREATE TABLE orders (id INTEGER PRIMARY KEY, user_id INT REFERENCES users ON DELETE CASCADE);
        INSERT INTO users VALUES (1, 'ann'), (2, 'bob'); INSERT INTO orders VALUES (1, 1), (2, 1), (3, 2)"
}

rebuild_users() {
    app_sql "PRAGMA foreign_keys = OFF; CREATE TABLE new__users (staff bool NOT NULL DEFAULT 0, name TEXT, id INTEGER PRIMARY KEY);
        INSERT INTO new__users SELECT 0, ${1:-name}, id FROM users; DROP TABLE users; ALTER TABLE new__users RENAME TO users"
}

history_follows_the_name_across_rebuilds() {
    create_tables
    before=$(revision)
    ddb watch users --cursor cursor --no-follow --initial
    ddb delete users 1 && deletion=$(revision)
    ddb update users 2 name=bo && update=$(revision)
    rebuild_users && rebuild_users
    ddb update users 2 name=robert
    prints '1,ann 2,bob' csv search users --at "$before"
    prints 'ann ann bob' csv sql --at "$before" 'SELECT name FROM users JOIN orders ON user_id = users.id ORDER BY 1'
    exits 5 changed ddb undo "$update" --yes
    ok ddb undo "$deletion" --yes
    rows 'ann ann robert' 'SELECT name FROM users JOIN orders ON user_id = users.id ORDER BY 1'
    cp cursor strict_cursor
    exits 5 . ddb watch users --cursor strict_cursor --no-follow
    exits 0 replace ddb watch users --cursor cursor --no-follow --report-replaced -o jsonl
    has robert && lacks user_id
    prints '' ddb watch users --cursor cursor --no-follow --report-replaced -o jsonl

    app_sql 'CREATE TABLE log (line TEXT); INSERT INTO log VALUES (1), (2)'
    app_sql 'DELETE FROM log WHERE line = 1' && deletion=$(revision)
    app_sql 'CREATE TABLE n (line TEXT); INSERT INTO n SELECT * FROM log; DROP TABLE log; ALTER TABLE n RENAME TO log'
    exits 4 'primary key' ddb undo "$deletion" --yes
}

undo_recognizes_no_column_by_its_values() {
    app_sql "CREATE TABLE t (k TEXT PRIMARY KEY, ok bool); INSERT INTO t VALUES ('a', 1), ('b', 0), ('c', 0)"
    ddb delete t --key c && deletion=$(revision)
    app_sql 'CREATE TABLE n (k TEXT PRIMARY KEY, active bool); INSERT INTO n SELECT * FROM t; DROP TABLE t; ALTER TABLE n RENAME TO t'
    exits 5 'computed.*"active"' ddb undo "$deletion" --yes

    ddb delete t --key a && deletion=$(revision)
    app_sql 'CREATE TABLE n (k TEXT PRIMARY KEY); INSERT INTO n SELECT k FROM t; DROP TABLE t; ALTER TABLE n RENAME TO t'
    exits 0 '^warning.*"active" is gone' ddb undo "$deletion" --yes
}

replaced_table_is_hidden_from_later_readers() {
    require_logins && create_tables && token early write
    ddb delete users 1 && deletion=$(revision)
    rebuild_users && token late write
    exits 4 users ddb search users --at $((deletion - 1)) --token-file late
    exits 4 users ddb sql 'SELECT * FROM users' --at $((deletion - 1)) --token-file late
    exits 4 users ddb undo "$deletion" --dry-run --token-file late
    lacks '\bann\b'
    ddb watch users --since 1 --no-follow --report-replaced --token-file late >out 2>err || true
    lacks '\bann\b'
    prints 1,ann csv get users 1 --at $((deletion - 1)) --token-file early
    exits 0 . ddb undo "$deletion" --yes --token-file early
}

undrop_names_keys_that_stay_with_the_successor() {
    create_tables
    rebuild_users NULL && migration=$(revision)
    ddb insert users 3 staff=true
    ddb sql --write 'ALTER TABLE users RENAME TO broken'
    exits 0 '^warning.*orders.*broken' ddb undo "$migration" --table users --yes
}

dry_runs_show_cascades_and_rows() {
    require_logins && create_tables && token clerk write:users
    exits 0 '2 rows of .*orders' ddb delete users --where id=1 --dry-run
    exits 0 '2 rows of .*orders' ddb sql --write --dry-run 'DELETE FROM users WHERE id = 1'
    ok ddb delete users --where id=1 --dry-run --token-file clerk
    ok ddb sql --write --dry-run 'DELETE FROM users WHERE id = 1' --token-file clerk
    ddb delete users 1 && deletion=$(revision)
    exits 0 '\bann\b' ddb undo "$deletion" --dry-run
    has orders && has root
    exits 0 ",$deletion,.*orders" csv history --all
    exits 0 ",$deletion,.*users" csv history --all --token-file clerk
    lacks orders
    exits 0 "^$deletion\$" tab undo ''
}

dry_run_accepts_a_restored_copy_with_orphans() {
    create_tables
    ddb backup saved
    ddb delete users 1
    exits 5 'refers to no row' ddb restore saved --table orders --replace --dry-run
    exits 0 . ddb restore saved --table orders --as copy --dry-run
    exits 0 . ddb restore saved --table orders --as copy
    rows 3 'SELECT count(*) FROM copy'
}
