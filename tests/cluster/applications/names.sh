# Names that only SQL gives, and only to exact tables: a column row_id, and a digit in front.

ambiguous() { exits 2 'use ddb sql' ddb "$@"; }

create_tables() {
    app_sql "CREATE TABLE audit (id INTEGER PRIMARY KEY, tbl TEXT, row_id INT); CREATE INDEX by_row ON audit (row_id);
        INSERT INTO audit VALUES (1, 'a', 2), (2, 'b', 1), (3, 'c', 70);
        CREATE TABLE log (row_id INT UNIQUE, n INT); INSERT INTO log (rowid, row_id, n) VALUES (1, 5, 0), (5, 1, 0);
        CREATE TABLE sync (row_id TEXT, tbl TEXT, n INT, PRIMARY KEY (tbl, row_id)) WITHOUT ROWID; INSERT INTO sync VALUES ('x', 'a', 1);
        CREATE TABLE own (row_id INTEGER PRIMARY KEY, n INT); INSERT INTO own VALUES (8, 1);
        CREATE VIRTUAL TABLE words USING fts5(body, row_id UNINDEXED); INSERT INTO words VALUES ('fox', 40);
        CREATE TABLE [2fa] (code TEXT PRIMARY KEY, n INT); INSERT INTO [2fa] VALUES ('k', 70);
        CREATE TABLE uses (code TEXT REFERENCES [2fa] ON DELETE CASCADE); INSERT INTO uses VALUES ('k')"
}

check_tables() {
    rows 2,b,1 'SELECT * FROM audit WHERE row_id = 1'
    rows '1,5,0 5,1,0' 'SELECT rowid, * FROM log'
    rows x,a,1,8,1,k,70 'SELECT * FROM sync, own, [2fa]'
    rows 1,40 "SELECT rowid, row_id FROM words('fox')"
}

check_keys() {
    tables=$(ddb config show -o csv | grep -o -m 1 'http://[0-9.:]*')/v1/tables
    ok curl -sf -A '' "$tables/audit/rows"
    prints '1 2 3' ddb search audit --keys-only -o raw
}

row_id_is_a_column_in_sql() {
    create_tables && check_tables
    rows 1,70 'SELECT min(row_id), max(row_id) FROM audit'
    # The rowid of another table neither hides the column nor makes it ambiguous.
    rows 70 'SELECT row_id FROM [2fa] JOIN audit ON n = row_id'
    rows 3 'SELECT id FROM audit WHERE EXISTS (SELECT 1 FROM [2fa] WHERE n = row_id)'
    prints 'row_id 1' ddb sql 'SELECT row_id FROM audit JOIN log USING (row_id), uses' -o csv
    rows '-3 -2 -1' 'SELECT -id AS row_id FROM audit, uses ORDER BY row_id'
    exits 2 'join with ON' ddb sql 'SELECT id FROM uses, audit JOIN log USING (row_id)'
    prints 'row_id 1' ddb sql 'SELECT row_id FROM uses JOIN [2fa] USING (row_id)' -o csv
    app_sql "CREATE TRIGGER logs AFTER UPDATE OF row_id ON log BEGIN INSERT INTO audit VALUES (NULL, old.row_id, new.row_id); END;
        INSERT INTO log VALUES (5, 0) ON CONFLICT (row_id) DO UPDATE SET row_id = excluded.row_id + 1;
        UPDATE log SET rowid = 9 WHERE row_id = 6; DELETE FROM log WHERE row_id = 1"
    rows 9,6,0,4,5,6 'SELECT log.rowid, * FROM log, audit WHERE id > 3'
    app_sql 'CREATE TABLE a (x); CREATE TABLE b (x); CREATE TABLE c (ROW_ID); INSERT INTO a VALUES (2); INSERT INTO b VALUES (3)'
    ddb sql --write --yes 'ALTER TABLE a ADD row_id DEFAULT 7; ALTER TABLE b RENAME x TO row_id; INSERT INTO c (row_id) VALUES (4)'
    app_sql 'CREATE TABLE d AS SELECT * FROM a'
    rows 7,3,4,7 'SELECT a.row_id, b.row_id, c.row_id, d.row_id FROM a, b, c, d'
    exits 2 'exact table' own_sql 'CREATE TABLE other (id INT, row_id INT)'
    exits 2 'any printable name' app_sql 'CREATE TABLE other (_revision)'
}

commands_tell_row_id_from_the_name() {
    create_tables
    check_keys
    prints 'row_id,tbl,n x,a,1' ddb search sync -o csv
    prints 'id,tbl,row_id 3,c,70' ddb export audit --where tbl=c -o csv
    prints 8,1 csv search own row_id=8 --order -row_id
    before=$(revision)
    ddb update log 1 row_id=6
    exits 0 '"row_id":1,.*"after":\{"row_id":6' ddb watch log --since "$before" --no-follow -o jsonl
    ddb undo "$(revision)" --yes
    ambiguous delete audit --where row_id=1 --yes
    ambiguous search audit --order -row_id
    ambiguous search audit --columns tbl,row_id
    ambiguous search log
    ambiguous export log
    printf 'row_id,n\n1,9\n' >lines.csv
    ambiguous import log lines.csv
    printf '%s\n' '{"if":{"table":"log","row_id":1,"filter":["row_id=5"]}}' '{"delete":{"table":"log","row_id":1}}' |
        exits 8 'use ddb sql' ddb txn --file -
    check_tables
}

table_name_may_begin_with_a_digit() {
    create_tables
    ddb insert 2fa m n=1
    prints m,1 csv get 2fa m
    app_sql 'CREATE VIEW used AS SELECT * FROM uses'
    ddb sql --write --yes 'ALTER TABLE uses RENAME TO "2024"; ALTER TABLE words RENAME TO "3grams"'
    ddb table drop 2024 --yes
    ddb undo "$(revision)" --yes
    rows k,fox "SELECT code, body FROM used, [3grams]('fox')"
    ddb delete 2fa k
    prints '' csv search 2024
    exits 2 'an exact table can have this name' own_sql 'CREATE TABLE "4x" (n)'
    exits 2 'RENAME TO' app_sql 'CREATE TABLE "a.b" (n)'
}

sql_names_survive_dumps_and_backups() {
    create_tables
    ddb dump >dump.sql
    ddb backup all.ddb
    for load in 'import --all dump.sql' 'restore all.ddb'; do
        app_sql "$(printf 'DROP TABLE [%s];' audit log sync own words uses 2fa)"
        ok ddb $load
        check_tables
    done
}

names_in_another_shard() {
    create_tables
    ddb table move audit 2fa uses log --shards 1 --yes
    check_keys
    check_tables
    rows 3 'SELECT id FROM own, audit WHERE audit.row_id = 70'
    require_logins
    token limited schema:my%
    # Hidden content in another shard, in this one, and in none.
    for content in audit own missing; do
        ok ddb sql --write --token-file limited "CREATE VIRTUAL TABLE my_$content USING fts5(tbl, content=$content)"
        exits 9 "read:$content" ddb sql --write --token-file limited "INSERT INTO my_$content (my_$content) VALUES ('rebuild')"
    done
}
