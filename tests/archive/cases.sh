# shellcheck shell=bash disable=SC2154
# The cases of `run`, which also defines the helpers and their variables.

begin_case() {
    cd "$dir" || exit
    mkdir bin && ln -s "$binary" bin/ddb && touch out err archiver.log
    unset -f ddb
    unset "${!AWS_@}"
    export PATH=$dir/bin:$PATH HOME=$dir DDB_CONFIG=config.json DDB_TIMEOUT=1m NO_PROXY=127.0.0.1
}

end_case() {
    local code=$1
    { jobs -p | xargs -r kill -9 || true; wait; } 2>/dev/null
    [ ! -s failures ] || code=1
    [ "$code" = 0 ] || tail -n 40 failures archiver.log 2>/dev/null || true
    [ -z "${mounted:-}" ] || umount "$mounted"
    rm -rf "$dir"
    exit "$code"
}

# small_disk DIRECTORY SIZE
small_disk() {
    mkdir -p "$1"
    mount -t tmpfs -o "size=$2" none "$1" 2>/dev/null || { echo "not run: ${FUNCNAME[1]} (it needs to mount)" && exit; }
    mounted=$1
}

# write_rows COUNT BYTES: rewrites a few rows of table w, one in each log entry.
write_rows() {
    ddb table show w >/dev/null 2>&1 || app_sql 'CREATE TABLE w (id INTEGER PRIMARY KEY, body BLOB)'
    seq "$1" | sed "s/.*/REPLACE INTO w VALUES (& % 7, randomblob($2));/" | ddb shell -q >/dev/null
}

is_current() { [ "$(csv archive list "$DEST" | tail -n 1 | cut -d , -f 4)" -ge "$(revision)" ]; }
is_log_below() { curl -sf "${urls[$1]}/metrics" | awk -v most="$2" '$1 == "ddb_log_entries" && $2 < most { ok = 1 } END { exit !ok }'; }
await_purges() { for node in 1 2 3; do eventually is_log_below "$node" 30; done; }
start_archiving() { start_archiver && eventually is_current; }
kill_archiver() { { kill -9 "$archiver" && wait "$archiver"; } 2>/dev/null || true; }
stop_nodes() { for node in "${!pids[@]}"; do kill_node "$node"; done; }
start_nodes() { for node in 1 2 3; do start_node "$node"; done && ddb wait -q --for leader --for nodes=3; }

replace_node() {
    kill_node "$1"
    rm -r "data/node-$1"
    ddb get w 1 >/dev/null
    start_node "$1"
    eventually curl -s "${urls[$1]}/livez"
    ddb node replace "$1" -q
    ddb wait -q --for nodes=all
}

# Stops the archiver, whose archive must then be complete and have this many periods.
assert_complete() {
    ddb backup last.ddb -q
    stop_archiver
    equals last.ddb
    prints "$1" periods
    ok ddb archive check "$DEST" --full
}

start_s3() {
    local option options=()
    export AWS_ACCESS_KEY_ID=test-access-key AWS_SECRET_ACCESS_KEY=test-secret-key
    for option in {master,volume,filer,s3}.port{.grpc,}; do
        choose_port
        options+=("-$option=$port")
    done
    mkdir s3
    weed server -dir=s3 -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.volumeSizeLimitMB=64 -volume.max=32 \
        -s3 -s3.port.iceberg=0 -s3.localSocket=s3.sock -filer.localSocket=filer.sock "${options[@]}" >s3.log 2>&1 &
    s3=$!
    local put=(curl -sf -X PUT --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY"
        -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD')
    eventually "${put[@]}" "http://127.0.0.1:$port/bucket"
    eventually "${put[@]}" --data ready "http://127.0.0.1:$port/bucket/ready"
    DEST="s3://bucket/a b/é?endpoint=http://127.0.0.1:$port"
}

s3_restore() {
    start_s3
    start_cluster
    exits 2 SignatureDoesNotMatch env AWS_SECRET_ACCESS_KEY=wrong-secret ddb archive run "$DEST" --once
    lacks 'wrong-secret|test-access'
    moment_is_restored_by_revision_or_time
    once --full-every 1ms
    once --keep 1ms
    exits 8 'begins after' ddb archive extract "$DEST" x.ddb --at 3
    start_archiver
    write_rows 12 900000
    eventually is_current
    stop_nodes
    rm -r data
    start_nodes
    eventually grep -q 'another history' archiver.log
    ok ddb restore --archive "$DEST"
    rows 6300000 'SELECT sum(length(body)) FROM w'
}

s3_outage() {
    export DDB_SNAPSHOT_ENTRIES=10 DDB_ARCHIVE_HOLD_MB=1
    start_s3
    start_cluster
    write_rows 1 1
    start_archiving
    kill -STOP "$s3"
    write_rows 60 1
    kill -CONT "$s3"
    eventually is_current
    prints 1 periods
    kill -STOP "$s3"
    write_rows 100 200000
    await_purges
    kill -CONT "$s3"
    eventually is_current
    assert_complete 2
}

# Two archivers share a destination. One is killed at random moments, most of them within a copy or a deletion.
killed_archivers() {
    start_cluster
    write_rows 7 900000
    start_archiving
    local first=$archiver
    for id in {100..124}; do
        ddb insert w "$id" -q
        INTERVAL=20ms start_archiver --full-every 1ms --keep 3s
        sleep "0.$((RANDOM % 6))$((RANDOM % 10))"
        kill_archiver
        ok ddb archive extract archive x.ddb
    done
    archiver=$first
    # The next deletion completes one that was interrupted.
    once --keep 3s
    assert_complete 1
}

# The copies and the log also come from a node that got its databases in a snapshot.
databases() {
    export DDB_SNAPSHOT_ENTRIES=10
    start_cluster
    write_rows 1 1
    start_archiving
    for name in blog shop; do
        ddb database create "$name" -q >/dev/null
        DDB_DATABASE=$name write_rows 40 90000
    done
    ddb --database blog backup blog.ddb -q
    ddb database drop blog --yes -q
    replace_node 1
    DDB_DATABASE=shop write_rows 40 100
    once --full-every 1ms -e "${urls[1]}"
    DDB_DATABASE=shop write_rows 5 100
    ddb --database shop backup shop.ddb -q
    DDB_DATABASE=default assert_complete 1
    equals shop.ddb --database shop
    equals blog.ddb --database blog --at 41
}

held_log() {
    export DDB_SNAPSHOT_ENTRIES=10
    start_cluster
    write_rows 1 1
    start_archiving
    kill_archiver
    write_rows 60 1
    stop_nodes
    start_nodes
    write_rows 60 1
    # Node 3 begins again from a snapshot, and has to ask the others.
    replace_node 3
    once -e "${urls[3]}"
    # It holds the later entries, which the others then lose.
    write_rows 60 1
    replace_node 1
    replace_node 2
    once
    prints 1 periods
    ddb archive forget --yes -q
    write_rows 60 1
    await_purges
    exits 0 'a gap' ddb archive run archive --once
    exits 8 'revision 182.*revision 242' ddb archive extract archive x.ddb --at 200
    ok ddb archive check archive --full
}

older_directories() {
    start_cluster
    write_rows 1 1
    once
    stop_nodes
    cp -a data older
    start_nodes
    write_rows 9 1
    start_archiving
    stop_archiver
    cp -R archive saved
    stop_nodes
    mv data newer
    mv older data
    start_nodes
    exits 5 'older data' ddb archive run archive --once
    write_rows 30 1
    exits 5 'older data' ddb archive run archive --once
    stop_nodes
    rm -r data
    mv newer data
    ddb recover --id 1 --lost 2,3 --yes -q 2>/dev/null
    start_node 1
    ddb wait -q --for leader
    exits 5 recovered ddb archive run archive --once
    ok diff -r saved archive
    exits 0 archives ddb status -o json
}

# Takes a backup, waits until the archive has it, and notes its revision.
mark() {
    marks+=("$(csv backup "mark${#marks[@]}.ddb" | cut -d , -f 2)")
    eventually mentions ",${marks[-1]}\$" csv archive list archive
}

shards() {
    marks=()
    start_cluster
    write_rows 7 1
    start_archiver
    mark
    add_shard 1 >/dev/null
    ddb table create h id:int --shards 0,1 -q
    (echo id
    seq 500) | ddb import h - -q
    app_sql 'CREATE VIEW v AS SELECT * FROM h'
    mark
    ddb table move w --shards 1 --yes -q
    write_rows 9 1
    mark
    kill_node 101
    kill_node 102
    ddb table create t id -q
    eventually grep -q 'trying again' archiver.log
    start_node 101
    start_node 102
    eventually ddb search w
    mark
    ddb table move w --shards 0 --yes -q
    ddb table move h --shards 0 --yes -q
    ddb shard remove 1 --yes -q
    for number in "${!marks[@]}"; do equals "mark$number.ddb" --at "${marks[number]}"; done
    assert_complete 1
    once --full-every 1ms
    once --keep 1ms
    prints 2 sh -c 'ls archive/full | wc -l'
    ok ddb archive check archive --full
}

late_alarm() {
    start_cluster
    write_rows 1 1
    start_archiving
    local objects
    objects=$(find archive -type f | sort)
    # It is confirmed again while nothing is written.
    eventually mentions 'was current [5-9] s' ddb status
    eventually mentions 'was current [0-4] s' ddb status
    [ "$objects" = "$(find archive -type f | sort)" ] || fail 'an idle archiver has written'
    exits 0 'revision 2,' ddb status
    kill_archiver
    stop_nodes
    start_nodes
    eventually mentions backup_late ddb status -o json
    eventually mentions 'archive .* last current' ddb doctor
    exits 0 '^ddb_archive_age_seconds ([5-9].|...)$' curl -sf "${urls[2]}/metrics"
    start_archiver
    eventually mentions 'was current . s' ddb status
    eventually mentions '"alarms": ?\[\]' ddb status -o json
    assert_complete 1
}

full_destination() {
    small_disk archive 4m
    start_cluster
    write_rows 1 1
    start_archiver --full-every 1s
    eventually is_current
    write_rows 20 500000
    eventually grep -q 'No space left' archiver.log
    ok ddb archive check archive
    mount -o remount,size=200m archive
    eventually is_current
    assert_complete 1
}

# The log of these writes is larger than the disk.
held_log_on_a_small_disk() {
    small_disk data/node-1 200m
    start_one_node
    write_rows 1 1
    start_archiving
    kill_archiver
    write_rows 1500 200000
    start_archiving
    assert_complete 2
}

lost_shard() {
    start_cluster
    write_rows 1 1
    add_shard 1 >/dev/null
    ddb table create h id:int --shards 0,1 -q
    once
    local before
    before=$(last_time)
    for node in 101 102 103; do kill_node "$node"; done
    ddb shard remove 1 --lost --yes -q
    once
    exits 0 'table "h" was lost' ddb archive extract archive x.ddb
    has '1 table with 1 row'
    ok ddb restore --archive archive --at "$before" --table h --shards 0
}

later_tables_in_shards() {
    start_cluster
    add_shard 1 >/dev/null
    app_sql 'CREATE TABLE users (id INTEGER PRIMARY KEY)'
    ddb backup all.ddb -q
    ddb table create h id:int --shards 0,1 -q
    ddb table create t id:int -q
    app_sql 'CREATE TABLE profiles (user_id INTEGER REFERENCES users)'
    app_sql 'CREATE VIEW v AS SELECT * FROM profiles'
    ddb table move users profiles --shards 1 --yes -q
    exits 0 'has not checked' ddb restore all.ddb --table users --replace --dry-run
    for mode in --yes --dry-run; do exits 5 'lacks: h, profiles, t, v;' ddb restore all.ddb --replace "$mode"; done
    for mode in --dry-run --yes; do ok ddb restore all.ddb --replace --drop-others "$mode"; done
    prints users ddb table list --keys-only
}

start_one_node() {
    start_group 0 1
    cp group1.json config.json
    ddb wait -q --for leader
}

# wide_rows COUNT: fills table d with rows of 60 KB.
wide_rows() {
    app_sql 'CREATE TABLE d (id INTEGER PRIMARY KEY, body BLOB)'
    for _ in $(seq $(($1 / 40))); do
        app_sql 'WITH c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 40) INSERT INTO d (body) SELECT randomblob(60000) FROM c'
    done
}

restore_on_a_small_disk() {
    start_one_node
    wide_rows 560
    ddb backup all.ddb -q
    stop_nodes
    rm -r data
    small_disk data/node-1 40m
    start_node 1
    ddb wait -q --for leader
    for size in 40m 64m; do
        mount -o "remount,size=$size" data/node-1
        for mode in --dry-run --yes; do
            exits 1 'MiB are missing' ddb restore all.ddb "$mode" && has 'enlarge the disk'
        done
    done
    mount -o remount,size=128m data/node-1
    for mode in --dry-run --yes; do ok ddb restore all.ddb "$mode"; done
}
