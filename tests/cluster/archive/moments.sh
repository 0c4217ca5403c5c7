# shellcheck shell=sh
# The times and revisions that name a moment, in the history and in an archive.

moment_without_a_zone_is_local() {
    export TZ=KST-9
    app_sql 'CREATE TABLE t (id INTEGER PRIMARY KEY)'
    once
    app_sql 'INSERT INTO t VALUES (1)'
    written=$(csv history t 1 | cut -d , -f 1)
    app_sql 'INSERT INTO t VALUES (2)'
    once
    seoul=$(csv sql "SELECT convert_tz('$written', 'UTC', 'Asia/Seoul')")
    for at in "$seoul" "${seoul#* }" "$seoul+09" "$seoul +0900" "${written%Z} UTC"; do
        prints 1 csv sql --at "$at" 'SELECT id FROM t'
    done
    exits 0 "as of $written" ddb archive extract archive b.ddb --at "$seoul"
    exits 0 '  3  ' ddb history t --since "$seoul" && lacks '  2  '
    exits 0 '"id":2' ddb watch t --since "$seoul" --no-follow -o jsonl && lacks '"id":1'
    exits 2 'local time like' ddb search t --at 2026-1-5
    exits 2 ambiguous env TZ=CET-1CEST,M3.5.0,M10.5.0/3 ddb search t --at '2026-10-25 02:30'
    ddb user create job read:t --no-password
    exits 0 2100-01-01T00:00:00Z ddb token create job read:t --user job --expires '2100-01-01 09:00'
}

revision_that_a_restore_skipped_is_refused() {
    app_sql 'CREATE TABLE t (id INTEGER PRIMARY KEY)'
    ddb backup empty.ddb --table t -q
    once
    app_sql 'CREATE TABLE c (id INTEGER REFERENCES t); INSERT INTO t VALUES (1); INSERT INTO c VALUES (1)'
    exits 5 'still referenced' ddb restore empty.ddb --replace --yes
    app_sql 'INSERT INTO t VALUES (2)'
    once
    exits 2 'never existed' ddb search t --at 1798798035 && has "2 and $(revision)"
    exits 8 'never existed' ddb archive extract archive b.ddb --at 1798798035 && has '--at 2, or --at'
    next=$(sed -n 's/.*, or --at \([0-9]*\).*/\1/p' err)
    exits 0 "revision $next" ddb archive extract archive b.ddb --at "$next"
    prints 1 csv sql --at "$next" 'SELECT id FROM t'
}
