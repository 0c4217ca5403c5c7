# Help, completion, the shell's aliases, and what commands say about their results.

short_help_points_to_the_global_options() {
    exits 0 '^Global options.*--help' ddb get -h
    has --columns && has Examples && lacks --endpoints
    exits 0 '^Global options.*--help' ddb table create -h
    exits 0 --endpoints ddb get --help
    exits 0 --endpoints ddb -h
}

tab_completes_nested_commands_and_tables_in_any_case() {
    ddb table create Post id title
    prints Post tab lock job -- ddb get ''
    prints title= tab txn -- ./ddb update Post 1 ti
    prints Post tab get po
    prints 'select * from Post' tab sql "'select * from po"
    ddb table create polls id
    prints polls tab get po
}

shell_takes_the_dot_commands_of_sqlite() {
    printf 'id,name\n1,ann\n' >people.csv
    printf '%s\n' '.import --csv people.csv people' '.mode csv' 'SELECT * FROM people;' \
        '.headers off' 'SELECT 2 AS n;' '.headers on' '.mode tabs' 'SELECT 3 AS n;' >script
    prints 'id,name 1,ann 2 n 3' ddb shell -q -f script
    ddb table create other id
    echo '.dump people' >script
    exits 0 "'ann'" ddb shell -f script
    lacks other
    echo '.import people.csv' >script
    exits 2 'FILE TABLE' ddb shell -f script
}

match_without_a_result_names_the_ignored_columns() {
    ddb sql --write "CREATE TABLE t (slug TEXT PRIMARY KEY, body TEXT, tags JSON, n INT);
        INSERT INTO t VALUES ('fox', 'dog', '[\"fox\"]', 1)"
    exits 0 'ignores.*: slug, tags;' ddb search t --match fox
    exits 0 dog ddb search t --match dog
    lacks ignores
    prints 1 ddb search t tags.contains=fox slug.contains=fox --count
}

history_tells_a_rename_from_a_rebuild() {
    app_sql 'CREATE TABLE a (id INTEGER PRIMARY KEY); CREATE TABLE child (a INT REFERENCES a); INSERT INTO a VALUES (1)'
    ddb table rename a b
    exits 0 'renamed the table' ddb history b --limit 1
    exits 0 'a, b: renamed the table' ddb history --all --limit 1
    app_sql 'CREATE TABLE n (id INTEGER PRIMARY KEY); INSERT INTO n SELECT * FROM b; DROP TABLE b; ALTER TABLE n RENAME TO b'
    exits 0 'replaced all rows' ddb history b --limit 1
    exits 0 'replaced all rows' ddb history --all --limit 1
    ddb sql --write -q 'CREATE TABLE c (id INTEGER PRIMARY KEY); CREATE TABLE kid (c INT REFERENCES c)'
    ddb table rename c d
    exits 0 'c, d: renamed the table' ddb history --all --limit 1
}

text_among_blobs_gets_a_warning() {
    ddb sql --write -q "CREATE TABLE t (id INTEGER PRIMARY KEY, b BLOB);
        INSERT INTO t VALUES (1, x'00ff'), (2, 'AP8=')"
    ok ddb sql 'SELECT b FROM t WHERE id = 1'
    exits 0 '^warning: blob column "b" has text' ddb sql 'SELECT b FROM t WHERE id = 2'
    exits 0 '^warning: blob column "b" has text' ddb sql --write 'DELETE FROM t WHERE id = 2 RETURNING b'
}

undo_of_a_constraint_gets_a_warning() {
    ddb sql --write -q 'CREATE TABLE t (id INTEGER PRIMARY KEY, parent INT REFERENCES t)'
    altered=$(csv table alter t no-enforce | sed 's/.*,//')
    exits 0 '^warning: no rows to revert' ddb undo "$altered" --yes
}
