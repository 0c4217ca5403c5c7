# A time never becomes a number, nor a number a time.

finds() { ids=$1 && shift && prints "$ids" csv search "$@" --columns id && lacks ^warning; }
# The hint of a refusal, for any time and for 1 March 2026.
choices="'20[0-9 :-]*' as text, [0-9]{10} in seconds, or [0-9]{13} in milliseconds"
march="'2026-03-01 00:00:00' as text, 1772323200 in seconds, or 1772323200000 in milliseconds"

time_is_compared_with_no_number() {
    # Seconds since 2001, milliseconds of 1975, microseconds, a Julian day, and zero.
    app_sql "CREATE TABLE t (id INTEGER PRIMARY KEY, kind INT, at DATETIME); CREATE INDEX by_at ON t (at);
        INSERT INTO t VALUES (1, 1, '2020-01-01 10:00:00'), (2, 2, NULL)"
    for number in 820000000 171000000000 1800000000000000 2461000.5 0; do
        CASE=$number
        app_sql "UPDATE t SET at = $number WHERE id = 2"
        exits 8 "holds the number $number" ddb delete t --where at.lt=-30d --yes && has "$choices"
        exits 8 "$march" ddb search t at.gt=2026-03-01
    done
    rows 2 'SELECT count(*) FROM t'
    finds 2 t at=0 id=2
    app_sql 'DROP INDEX by_at'
    finds 1 t id=1 at.lt=now
}

time_is_compared_with_no_number_of_an_untyped_column() {
    app_sql "CREATE TABLE t (id INTEGER PRIMARY KEY, at); INSERT INTO t VALUES (1, '2020-01-01'), (2, 1800000000)"
    for step in 'CREATE INDEX by_at ON t (at)' 'DROP INDEX by_at'; do
        app_sql "$step"
        exits 8 'holds the number 1800000000' ddb delete t --where at.lt=2025-01-01 --yes
        exits 8 'holds the number 1800000000' ddb search t at.gt=2025-01-01
    done
    finds 2 t at.ge=1000 id=2
    finds 1 t at.lt=2025-01-01 id=1
}

every_command_fails_at_a_number_beside_a_time() {
    app_sql "CREATE TABLE t (id INTEGER PRIMARY KEY, kind INT, at DATETIME); CREATE VIEW v AS SELECT * FROM t;
        WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000) INSERT INTO t SELECT i, i % 3, '2020-01-01' FROM n;
        UPDATE t SET at = 820000000 WHERE id = 4999"
    ddb backup all.ddb -q
    for step in 'CREATE INDEX by_at ON t (kind, at)' 'SELECT 1'; do
        for command in 'search t' 'search t --count' 'search t --order at' 'search v' 'export t' 'export t --backup all.ddb' \
            'watch t --initial --no-follow' 'watch t --since 0 --no-follow'; do
            for filter in at.lt=2026-03-01 at=2026-03-01; do exits 8 "$march" ddb $command kind.in=0,1,2 $filter; done
        done
        for command in 'delete t --yes --where' 'delete t --dry-run --where' 'delete t --limit 1 --where' 'delete t 4999 --if'; do
            exits 8 "$march" ddb $command at.gt=2026-03-01
        done
        app_sql "$step"
    done
    rows 5000 'SELECT count(*) FROM t'
}

integer_takes_no_time() {
    app_sql 'CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER); CREATE VIEW v AS SELECT * FROM t'
    exits 8 "$choices" ddb delete t --where n.lt=-30d --yes
    app_sql 'INSERT INTO t VALUES (1, 1500000000), (2, 1500000000000)'
    for command in 'search t' 'search v' 'watch t --no-follow' 'delete t 1 --if'; do exits 8 "$march" ddb $command n.lt=2026-03-01; done
    for write in 'update t 1' 'insert t 3' 'update t --yes --all' 'txn -- ddb update t 1'; do exits 8 "$march" ddb $write n=2026-03-01; done
    for lines in 'id,n\n3,2026-03-01' '{"id":3,"n":"2026-03-01"}'; do printf "$lines\n" | exits 8 "$march" ddb import t -; done
    printf 'id,n\n3,01.03.2026\n' | exits 8 "$march" ddb import t - --dates %d.%m.%Y
    finds 1 t n.lt=1772323200
    ok ddb table show t -o json && lacks time
}

relative_time_and_dates_need_a_format_of_texts() {
    app_sql 'CREATE TABLE t (id INTEGER PRIMARY KEY, due DATETIME, done DATETIME)'
    printf 'id,due\n3,01.03.2026\n' >file
    for stored in NULL 1800000000000 1800000000000000; do
        CASE=$stored
        app_sql "REPLACE INTO t VALUES (1, $stored, NULL)"
        for cell in due=now done=+10m; do exits 8 "$choices" ddb insert t 2 $cell; done
        exits 8 "$march" ddb import t file --dates %d.%m.%Y
    done
    ok ddb update t 1 due=7
    app_sql "UPDATE t SET due = '2020-01-01T10:00:00.000Z'"
    ok ddb insert t 2 due=now done=+10m
    ok ddb import t file --dates %d.%m.%Y
    rows 3,1 "SELECT sum(due LIKE '2%T%.___Z'), sum(done LIKE '2%T%.___Z') FROM t"
}

number_is_compared_with_no_time() {
    app_sql "CREATE TABLE t (id INTEGER PRIMARY KEY, at DATETIME); INSERT INTO t VALUES (1, 1500000000), (2, 1500000000000)"
    finds 1 t at.lt=1600000000
    finds '1 2' t at.lt=1600000000000
    app_sql "INSERT INTO t VALUES (3, '2030-01-01 00:00:00'), (4, '2010-01-01 00:00:00')"
    exits 8 'cannot compare' ddb delete t --where at.gt=1600000000000 --yes
    prints '1 2 4 3' csv search t --order at --columns id
}
