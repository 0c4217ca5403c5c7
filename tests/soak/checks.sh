# Checks the processes and the data, and takes the samples for report.py.
# shellcheck shell=bash
: "${results:?}"
declare -a node_pids workloads

# For each journal, the query for the keys whose writes are all in the database.
declare -A stored_keys=(
    [bank]="SELECT id FROM transfers"
    [enqueued]="SELECT id FROM jobs"
    [queue]="SELECT id || ':' || ticket FROM jobs WHERE state = 'done'"
    [optuna]="SELECT study_name || ':' || number || ':' || CAST(value AS INTEGER)
        FROM trials JOIN studies USING (study_id) JOIN trial_values USING (trial_id) JOIN trial_params USING (trial_id)
        WHERE state = 'COMPLETE' AND value = param_value * param_value"
    [payload]="SELECT code FROM recipes r JOIN recipes_steps s ON s._parent_id = r.id
        WHERE hours = 2 GROUP BY code HAVING count(*) = 2"
)

fail() { echo "error: $*" >&3; return 1; }

check_processes() {
    local id pid
    for id in "${!node_pids[@]}"; do
        [ -e "/proc/${node_pids[id]}" ] || fail "node $id has ended by itself"
    done
    for pid in "${!workloads[@]}"; do
        [ -e "/proc/$pid" ] || fail "the workload ${workloads[pid]} has ended: $(tail "$results/${workloads[pid]}.log")"
    done
}

# Checks the data against the journals in the directory $1, and the invariants of the workloads.
check_data() {
    local name
    for name in "${!stored_keys[@]}"; do
        ddb sql -o raw "${stored_keys[$name]}" | sort > stored
        cut -d' ' -f1 "$1/$name.journal" | sort | comm -23 - stored > lost
        [ ! -s lost ] || fail "$name has lost $(wc -l < lost) of its acknowledged writes, such as $(head -n 1 lost)"
    done
    ddb sql --fail-found 'SELECT * FROM accounts a WHERE balance != 1000
        + (SELECT total(amount) FROM transfers WHERE payee = a.id) - (SELECT total(amount) FROM transfers WHERE payer = a.id)'
    ddb sql --fail-found "SELECT ticket FROM jobs WHERE state = 'done' GROUP BY ticket
        HAVING count(*) > 1 OR ticket > (SELECT n FROM counters)"
    ddb sql --fail-empty "SELECT name FROM sqlite_master WHERE name = 'items' AND sql LIKE '%owner_not_negative%'"
    ddb sql -o csv 'SELECT * FROM items ORDER BY id' | cmp - items.csv
}

check_cluster() {
    check_data "$results"
    ddb verify
    eventually ddb status --check
}

# Prints the schema and the rows of all tables, with the options $@ of export. Locks are left out, because they expire.
contents() {
    local table
    ddb dump --schema-only | grep -v '^--'
    ddb table list -o json | jq -r '.[].name | select(. != "ddb_locks")' > tables
    while read -r table; do ddb export "$table" "$@"; done < tables
}

# Takes a backup under load, restores it into a new cluster, and compares that with the original at the same revision.
check_backup() {
    local revision
    mkdir before-backup
    cp "$results"/*.journal before-backup
    revision=$(ddb backup backup.ddb -o json | jq -e .revision)
    contents --at "$revision" > "$results/original.txt"

    configure restored 1
    start_container restored 1 ddb -p 127.0.0.1:8090:8080
    eventually inside restored1 wait --for leader
    inside restored1 restore - < backup.ddb
    local -x DDB_ENDPOINTS=https://127.0.0.1:8090 DDB_CA=restored/cluster.crt
    contents > "$results/restored.txt"
    cmp "$results/original.txt" "$results/restored.txt"
    check_data before-backup
    podman rm --force --time 0 restored1
}

# Appends a line for the phase $1 to samples.csv. Sizes are in KiB; memory and files are those of node 1.
sample() {
    local process=/proc/${node_pids[1]} memory files history disks
    memory=$(awk '/^(RssAnon|VmSwap):/ { sum += $2 } END { print sum }' "$process/status")
    files=("$process"/fd/*)
    history=$(eventually ddb history -o json | jq -e '.bytes / 1024')
    # du fails if a log segment is removed meanwhile, but still prints the sum.
    disks=$({ du -sk "$results"/main{1,2,3} || true; } | cut -f1 | paste -sd,)
    [ -e "$results/samples.csv" ] || echo phase,time,memory,files,history,disk1,disk2,disk3 > "$results/samples.csv"
    echo "$1,$(date +%s.%N),$memory,${#files[@]},$history,$disks" >> "$results/samples.csv"
}
