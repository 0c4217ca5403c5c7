# Exact tables from the shell: the names of rows, and misfits.

# changes TABLE REVISION: the operation and the name of each row that the feed has since then.
changes() { ddb watch "$1" --since "$2" --no-follow -o jsonl | grep -oE '"(op|row_id)":"[a-z]*' | cut -d '"' -f 4 | paste -d : - -; }

rows_are_named_by_their_key() {
    app_sql "CREATE TABLE users (login TEXT PRIMARY KEY, n INT, mail TEXT UNIQUE);
        INSERT INTO users VALUES ('zoe', 1, 'z'), ('ada', 2, NULL), (NULL, 3, NULL), ('rowid:1', 4, NULL), ('', 5, NULL), ('1', 6, NULL);
        CREATE TABLE members (team INT, who TEXT, PRIMARY KEY (who, team)) WITHOUT ROWID; INSERT INTO members VALUES (7, 'x'), (8, 'a,b');
        CREATE TABLE loose (k PRIMARY KEY, n); INSERT INTO loose VALUES (7, 'number'), ('7', 'text');
        CREATE TABLE blobs (k BLOB PRIMARY KEY); INSERT INTO blobs VALUES (x'fbff');
        CREATE TABLE plain (id TEXT); INSERT INTO plain VALUES ('x'), ('x');
        CREATE TABLE numbered (id TEXT, nr INTEGER PRIMARY KEY)"
    prints 'zoe ada rowid:3 rowid:4 rowid:5 1' ddb search users --keys-only -o raw
    prints 'login,n,mail ada,2,' ddb get users ada -o csv
    prints 1,6, csv get users 1
    prints rowid:1,4, csv get users rowid:4
    prints ,3, csv search users row_id=rowid:3
    exits 4 . ddb get users rowid:1
    exits 4 . ddb insert users rowid:9 n=1
    exits 5 '"zoe"' ddb update users ada mail=z
    ok ddb insert users zoe n=10 --upsert
    ok ddb update users rowid:3 login=bob
    prints eve,30, csv update users bob login=eve n=30 --returning login,n,mail
    ok ddb delete users rowid:5 1
    rows '1,zoe,10 2,ada,2 3,eve,30 4,rowid:1,4' 'SELECT rowid, login, n FROM users'
    prints 'x,7 rowid:2' ddb search members --keys-only -o raw
    prints 7,x csv get members x,7
    prints 7,number csv get loose 7
    prints 7,text csv get loose rowid:2
    prints 7,number csv search loose row_id=7
    exits 0 'warning.*ddb dump' ddb export loose -o csv
    app_sql "INSERT INTO loose VALUES (2.0, 'float'); CREATE TABLE halves (k INT PRIMARY KEY); INSERT INTO halves VALUES (1), (2.5)"
    exits 0 float ddb history loose 2
    prints 3 ddb insert halves --generate-id
    prints +/8= csv get blobs +/8=
    prints 'row_id,id 1,x 2,x' ddb export plain -o csv
    ok ddb insert numbered 5 id=five
    ok ddb insert numbered --generate-id id=six
    prints 'id,nr five,5 six,6' ddb search numbered -o csv
    printf 'login,n\nada,20\n,7\n,8\n' >users.csv
    ok ddb import users users.csv --on-conflict update
    rows '2,20 7,7 8,8' 'SELECT rowid, n FROM users WHERE n IN (7, 8, 20)'
    for change in 'type n text' 'ttl mail' 'drop login --yes'; do exits 2 'exact table' ddb table alter users $change; done
    exits 2 'exact table' ddb table index users drop login
}

feed_and_history_follow_the_name() {
    app_sql "CREATE TABLE t (k TEXT PRIMARY KEY, n INT); INSERT INTO t VALUES ('a', 1), ('b', 2)"
    start=$(revision)
    app_sql "UPDATE t SET k = 'x' WHERE k = 'a'; UPDATE t SET k = 'a' WHERE k = 'b'; UPDATE t SET k = 'b' WHERE k = 'x'"
    prints 'delete:a delete:b insert:b insert:a' changes t "$start"
    app_sql "REPLACE INTO t VALUES ('a', 3)"
    exits 5 'row "k=b"' ddb undo "$((start + 1))" --yes
    ok ddb delete t a
    prints 'delete update update insert' sh -c "ddb history t a -o jsonl | sed 's/.*\"op\":\"\([a-z]*\)\".*/\1/'"
    prints a,1 csv get t a --at "$start"
    ok ddb undo "$((start + 1))..$(revision)" --yes
    rows '1,a,1 2,b,2' 'SELECT rowid, * FROM t'
}

misfits_and_rowids_survive() {
    app_sql "CREATE TABLE t (k TEXT PRIMARY KEY, n INTEGER, b BLOB, f BOOLEAN);
        INSERT INTO t (rowid, k, n, b, f) VALUES (9, 'z', 1.5, 'text', 'true'), (20, 'a', '', 7, 2), (30, x'00', 3, x'00', 1)"
    all='SELECT rowid, quote(k), quote(n), quote(b), quote(f) FROM t'
    stored="9,'z',1.5,'text','true' 20,'a','',7,2 30,X'00',3,X'00',1"
    prints 'z,1.5,text,true' csv get t z
    exits 8 '"n"' ddb update t z n=1.5
    exits 0 'would delete 1 row' ddb delete t --where n.gt=5 --dry-run
    exits 8 orders ddb sql --write 'DELETE FROM t WHERE n > 5'
    exits 0 'warning.*ddb dump' ddb export t -o csv
    ok ddb delete t --where n.null=false --yes
    ok ddb undo "$(revision)" --yes
    rows "$stored" "$all"
    ddb backup t.ddb && ddb dump >t.sql
    for load in 'restore t.ddb' 'import --all t.sql' 'sql --write --yes -f t.sql'; do
        ddb table drop t --yes
        ok ddb $load
        is_exact t
        rows "$stored" "$all"
    done
    ok ddb table alter t add at:timestamp
    ok ddb update t z 'at=2020-01-01 10:00:00'
    ok ddb update t z at=now
    rows 1 "SELECT count(*) FROM t WHERE at > datetime('now', '-1 day')"
}

numbers_are_reused_only_on_request() {
    app_sql 'CREATE TABLE t (nr INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t VALUES (NULL), (NULL); DELETE FROM t; INSERT INTO t VALUES (NULL)'
    rows 3 'SELECT * FROM t'
    app_sql "DELETE FROM t; DELETE FROM sqlite_sequence WHERE name = 't'; INSERT INTO t VALUES (NULL), (50)"
    app_sql 'DELETE FROM t WHERE nr = 50; UPDATE sqlite_sequence SET seq = 6; INSERT INTO t VALUES (NULL), (60)'
    rows '1 7 60' 'SELECT * FROM t'
    app_sql 'INSERT INTO t VALUES (9223372036854775807); DELETE FROM t WHERE nr > 60'
    app_sql 'DELETE FROM sqlite_sequence; INSERT INTO t VALUES (NULL)'
    ddb delete t 61
    require_logins
    token app write
    exits 9 schema env DDB_TOKEN_FILE=app ddb sql --write 'DELETE FROM sqlite_sequence'
}

conflict_can_roll_back_its_transaction() {
    app_sql 'CREATE TABLE t (a UNIQUE, b UNIQUE ON CONFLICT ROLLBACK, c NOT NULL ON CONFLICT ROLLBACK)'
    for conflict in 'OR ROLLBACK INTO t VALUES (1, 2, 2)' 'INTO t VALUES (2, 1, 2)' 'INTO t VALUES (2, 2, NULL)'; do
        ddb txn -- sh -c "ddb sql --write 'INSERT INTO t VALUES (1, 1, 1)'; ddb sql --write 'INSERT $conflict'; true" >out 2>err && fail "$conflict"
        rows 0 'SELECT count(*) FROM t'
    done
}

views_follow_a_rename_by_command() {
    app_sql 'CREATE TABLE t (a, b); INSERT INTO t VALUES (1, 2); CREATE VIEW v AS SELECT a FROM t'
    ok ddb table alter t rename a to c
    ok ddb table rename t u
    rows 1 'SELECT * FROM v'
    require_logins
    token app schema:u
    exits 2 'a view depends' env DDB_TOKEN_FILE=app ddb sql --write 'ALTER TABLE u RENAME c TO d'
}

finished_migrations_run() {
    long=t$(printf '%0200d' 0) columns=a,b,c,d,e,f,g,h,i,j,k
    mkdir m
    echo "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE $long ($columns REFERENCES p ON DELETE CASCADE);
        INSERT INTO p VALUES (1); INSERT INTO $long (k) VALUES (1); CREATE TABLE w ($columns); CREATE INDEX wide ON w ($columns);" >m/1.sql
    echo 'COMMIT; PRAGMA foreign_keys = OFF; BEGIN; CREATE TABLE new_p (id INTEGER PRIMARY KEY, added TEXT);
        INSERT INTO new_p SELECT "id", "added" FROM p; DELETE FROM p; DROP TABLE p; ALTER TABLE new_p RENAME TO p;
        COMMIT; PRAGMA foreign_keys = ON; BEGIN' >m/2.sql
    exits 0 'warning.*"added"' ddb migrate m
    rows 1,added "SELECT k, added FROM $long, p"
    prints 1 csv search "$long" --columns k
    echo 'COMMIT; BEGIN; DELETE FROM p' >m/3.sql
    exits 2 . ddb migrate m
    exits 8 nothing ddb sql --write 'UPDATE p SET added = "nothing" WHERE id = 1'
    rows ok 'PRAGMA integrity_check'
    ddb backup all.ddb && ok ddb restore all.ddb --replace --yes
}

bytes_beside_text_are_refused_in_other_tables() {
    own_sql "CREATE TABLE files (name BLOB); CREATE TABLE used (name TEXT); INSERT INTO files VALUES ('a.png'); INSERT INTO used VALUES ('a.png')"
    for condition in 'name NOT IN (SELECT name FROM used)' 'name IN (SELECT name FROM used)' 'NOT EXISTS (SELECT 1 FROM used u WHERE u.name = files.name)'; do
        exits 8 'bytes column' app_sql "DELETE FROM files WHERE $condition"
    done
    ok app_sql "UPDATE used SET name = 'b.png'; DELETE FROM files WHERE name NOT IN (SELECT name FROM used)"
}

keys_and_views_are_read_by_their_declared_types() {
    app_sql "CREATE TABLE t (who TEXT, day DATE, at DATETIME, PRIMARY KEY (who, day)); CREATE VIEW v AS SELECT * FROM t"
    ok ddb insert t bob,2020-01-01
    ok ddb insert t 'who=Doe, J' day=now 'at=2023-11-14 22:13:20'
    exits 0 'warning.*"day"' ddb insert t ada,now 'at=2100-01-01 00:00:00'
    rows 1 "SELECT count(*) FROM t WHERE who = 'Doe, J' AND day LIKE '2%'"
    for bound in 2025-01-01 -30d; do prints ada csv search v "at.gt=$bound" --columns who; done
}

sqlite_file_gets_the_real_key() {
    app_sql "CREATE TABLE t (nr INTEGER PRIMARY KEY, id INT, b BLOB); INSERT INTO t VALUES (1, 50, 'no blob'), (2, NULL, NULL), (5, 50, NULL)"
    exits 0 'warning.*ddb dump' ddb export t --into t.db
    ddb table drop t --yes
    ok ddb import --all t.db
    rows '1,50,no blob 2,, 5,50,' 'SELECT rowid, id, b FROM t'
}

errors_do_not_describe_hidden_tables() {
    ddb sql --write -q 'CREATE TABLE pairs (secret TEXT, b INT, PRIMARY KEY (secret, b))'
    require_logins
    token owner 'schema:app_%'
    for table in pairs absent; do
        exits 9 "$table" ddb insert $table --key x,1 secret=y --token-file owner
        lacks secret
        exits 2 'may not read' ddb sql --write --yes --token-file owner "CREATE TABLE app_t (a);
            CREATE VIEW app_v AS SELECT a, secret FROM app_t, $table; ALTER TABLE app_t RENAME a TO c"
    done
}

rows_return_from_a_spreadsheet() {
    app_sql "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT NOT NULL, phone TEXT);
        CREATE TABLE posts (user INTEGER REFERENCES users (id));
        INSERT INTO users VALUES (5, '', ''), (9, 'b', NULL); INSERT INTO posts VALUES (9)"
    all='SELECT id, quote(name), quote(phone) FROM users'
    ddb export users -o excel >users.csv
    ok ddb import users users.csv --on-conflict update
    ok ddb import users users.csv --replace-table --yes
    rows "5,'','' 9,'b',NULL" "$all"
    printf "id,name,phone\n5,a,'+49\n9,,\n" >edited.csv
    exits 0 'warning.*"phone".*-o excel' ddb import users edited.csv --on-conflict update
    printf 'id,name\n5,NULL\n' >null.csv
    exits 8 'cannot be null' ddb import users null.csv --null NULL --on-conflict update
    rows "9,'',NULL" "$all WHERE id = 9"
}

time_in_another_format_gets_a_warning() {
    app_sql "CREATE TABLE t (id INTEGER PRIMARY KEY, at DATETIME, day DATE);
        INSERT INTO t SELECT value, '2026-01-02 03:04:05.123456', '2026-01-02' FROM json_each('[1, 2, 3]')"
    for cell in at=1700000000 at:=1700000000000 at=2027-01-01T01:00:00Z at=2027-01-01 day=2020-03-03T00:00:00Z; do
        exits 0 'warning.*look like 20..-..-..( ..:00:00)?;' ddb update t 1 $cell
    done
    for cell in at=now 'at=2027-01-01 01:00:00' day=2027-01-01 day:=null; do ok ddb update t 1 "$cell"; done
    for rows in 'id,at\n1,\n4,%s\n' 'id;AT\n4;%s\n' '{"id":1,"at":null}\n{"id":4,"at":"%s"}\n'; do
        printf "$rows" 2027-01-01T01:00:00Z >times
        exits 0 'warning.*"at" look like 2027-01-01 01:00:00' ddb import t times --on-conflict update
        printf "$rows" '2027-01-01 01:00:00' >times
        ok ddb import t times --on-conflict update
    done
}

date_cells_take_the_format_of_their_column() {
    app_sql "CREATE TABLE texts (id INTEGER PRIMARY KEY, day DATETIME); INSERT INTO texts VALUES (9, '2020-01-02 03:04:05');
        CREATE TABLE numbers (id INTEGER PRIMARY KEY, day DATETIME); INSERT INTO numbers VALUES (9, 1600000000000)"
    ddb import texts "$1" --sheet Hours --ignore-extra
    rows '2024-03-05 00:00:00' 'SELECT day FROM texts WHERE id = 1'
    exits 8 '1709596800000 in milliseconds' ddb import numbers "$1" --sheet Hours --ignore-extra
}
