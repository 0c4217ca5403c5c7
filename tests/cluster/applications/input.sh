# Filters, edits and keys on columns that applications spell in their own ways.

finds() { ids=$1 && shift && prints "$ids" csv search "$@" --columns id && lacks ^warning; }
dashed=0190a1b2-c3d4-7e5f-8a9b-0c1d2e3f4a5b
plain=0190a1b2c3d47e5f8a9b0c1d2e3f4a5b

mistyped_filter_changes_no_row() {
    app_sql "CREATE TABLE t (id INTEGER PRIMARY KEY, at DATETIME, made TEXT, slot time, ms DATETIME, price DECIMAL, n INT);
        INSERT INTO t VALUES (1, '2026-03-01 10:00:00', '2030-01-01 00:00:00', '10:30:00', 1500000000000, 4.5, 1500000000000);
        CREATE VIEW v AS SELECT * FROM t"
    for filter in at.lt=2026-1-5 at.lt=2026-31-01 made.lt=30d slot.lt=9h at.gt=1800000000; do
        exits 8 'cannot compare' ddb delete t --where $filter --yes
    done
    exits 8 'cannot compare' ddb delete t --where at.lt=2026-1-5 --limit 1
    exits 8 'cannot compare' ddb delete t 1 --if at.lt=2026-1-5
    for condition in "strftime('%Y', at) > 2030" "n / 1000 < strftime('%s', '2001-01-01')"; do
        exits 8 orders ddb sql --write "DELETE FROM t WHERE $condition"
    done
    for command in 'search t' 'search v' 'export t' 'watch t --initial --no-follow'; do
        exits 0 '^warning: cannot compare' ddb $command at.lt=2026-1-5
    done
    ok ddb sql --write "UPDATE t SET price = 5 WHERE at BETWEEN '2026-03-01 10:00' AND '2026-04-31' AND made > ''"
    for filter in at!=2026-3-1 price!=4,50; do exits 0 '^warning.*unequal' ddb delete t --where $filter --dry-run; done
    ok ddb delete t --where slot.lt=9:00 --yes
    finds 1 t at.ge=2026-03 made.lt=2031 'slot=10:30 AM'
    ddb table create untyped id at && ddb insert untyped 1 at=2026-03-01
    exits 8 'cannot compare' ddb delete untyped --where at.lt=2026-1-5 --yes
}

filters_judge_each_row_of_a_mixed_column() {
    app_sql "CREATE TABLE t (id INTEGER PRIMARY KEY, ok boolean, owner char(32), at DATETIME);
        INSERT INTO t VALUES (1, 't', '$plain', '2030-03-17 17:46:40'), (2, 1, '$dashed', '2020-01-01 00:00:00'),
            (3, 'f', 'other', '1971-08-02 16:53:20+02:00'), (4, NULL, NULL, '2040-01-01T00:00:00Z');
        CREATE VIEW v AS SELECT * FROM t"
    finds '1 2' v ok=yes owner=$dashed
    finds '3 2 1 4' v --order at
    for indexes in 'CREATE INDEX a ON t (ok); CREATE INDEX b ON t (owner); CREATE INDEX c ON t (at)' 'DROP TABLE t'; do
        finds '1 2' t ok=yes
        finds '1 2' t owner=$dashed
        finds 3 t ok!=t owner!=$dashed
        finds '2 3' t at.lt=2025-01-01
        finds '3 2 1 4' t --order at
        app_sql "$indexes"
    done
    app_sql "CREATE TABLE zones (id INTEGER PRIMARY KEY, at DATETIME);
        INSERT INTO zones VALUES (1, '2026-05-01 01:00:00-07:00'), (2, '2026-05-01 09:00:00+08:00')"
    prints 2 ddb delete zones --all --order at --limit 1 --keys-only
}

boolean_filter_finds_the_same_rows_with_any_index() {
    app_sql "CREATE TABLE t (id INTEGER PRIMARY KEY, done boolean, n INT); CREATE INDEX next ON t (done, n);
        INSERT INTO t SELECT value, 0, -value FROM json_each('[1, 2, 3, 4, 5, 6, 7, 8]')"
    prints 'index next,false,2,1' csv search t done=false --order n --limit 1 --explain
    app_sql 'DROP INDEX next; CREATE INDEX waiting ON t (n) WHERE done = 0'
    app_sql "INSERT INTO t VALUES (9, 'f', -3); INSERT INTO t SELECT id + 10, 0, 0 FROM t"
    finds '3 9' t done=false n=-3
}

edit_is_written_as_the_rows_spell_it() {
    app_sql "CREATE TABLE t (id char(32) PRIMARY KEY, made DATETIME, seen DATETIME, ok boolean, owner char(32), text TEXT,
            day DATE, slot TIME, balance decimal, ref varchar(32));
        INSERT INTO t VALUES ('$plain', '2017-07-14T02:40:00Z', NULL, 'f', NULL, '2030-01-01 00:00:00', '2030-01-01', '10:30:00.000000', 0.1, '')"
    ok ddb update t $dashed seen=+1h ok=yes owner=$dashed slot=9:00 balance+=0.2 ref=$dashed
    rows $dashed 'SELECT ref FROM t'
    rows "Z,t,$plain,09:00:00.000000,1" "SELECT substr(seen, 20), ok || '', owner, slot, balance = 0.3 FROM t"
    exits 0 '^warning.*look like 2026-06-01T10:00:00Z' ddb update t $plain 'made=2026-06-01 10:00'
    for cell in text=now day=46053 "owner:=\"$dashed\""; do exits 0 ^warning ddb update t $plain "$cell"; done
    rows "2026-06-01 10:00,now,46053,$dashed" 'SELECT made, text, day, owner FROM t'
    prints $plain csv get t $dashed --columns id
    exits 5 . ddb insert t $dashed
    app_sql "INSERT INTO t (id) VALUES ('$dashed')"
    ok ddb delete t $dashed
    rows $plain 'SELECT id FROM t'
    ok ddb insert t ${dashed%b}c
    rows 32 'SELECT max(length(id)) FROM t'
    ok ddb delete t ${dashed%b}c
    exits 0 delete ddb history t ${dashed%b}c
}
