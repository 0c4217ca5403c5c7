# Checks the processes and the data, and takes the samples for report.py.
# shellcheck shell=bash
: "${results:?}" "${ROWS:?}"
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
    [search]="SELECT rowid FROM words WHERE words MATCH 'final'"
    [site-bank]="SELECT id FROM transfers"
)
declare -A named_databases=([payload]=site [site-bank]=site)

fail() { echo "error: $*" >&3; return 1; }

check_processes() {
    local id pid
    for id in "${!node_pids[@]}"; do
        [ -e "/proc/${node_pids[id]}" ] || fail "node $id has ended by itself"
    done
    [ -z "${archiver_pid:-}" ] || [ -e "/proc/$archiver_pid" ] || fail "the archiver has ended by itself"
    for pid in "${!workloads[@]}"; do
        [ -e "/proc/$pid" ] || fail "the workload ${workloads[pid]} has ended: $(tail "$results/${workloads[pid]}.log")"
    done
}

# Fails unless stdin has all keys of the journal $2 in the directory $1.
check_journal() {
    sort > stored
    cut -d' ' -f1 "$1/$2.journal" | sort | comm -23 - stored > lost
    [ ! -s lost ] || fail "$2 has lost $(wc -l < lost) of its acknowledged writes, such as $(head -n 1 lost)"
}

# Checks the data against the journals in the directory $1, and the invariants of the workloads.
check_data() {
    local name
    for name in "${!stored_keys[@]}"; do
        ddb --database "${named_databases[$name]:-default}" sql -o raw "${stored_keys[$name]}" | check_journal "$1" "$name"
    done
    check_balances
    in_site check_balances
    in_site check_owners
    ddb sql --fail-found "SELECT ticket FROM jobs WHERE state = 'done' GROUP BY ticket
        HAVING count(*) > 1 OR ticket > (SELECT n FROM counters)"
    check_attachments
    check_items
    check_searches
}

check_balances() {
    ddb sql --fail-found 'SELECT * FROM accounts a WHERE balance != 1000
        + (SELECT total(amount) FROM transfers WHERE payee = a.id) - (SELECT total(amount) FROM transfers WHERE payer = a.id)'
}

check_owners() { [ "$(ddb sql -o raw 'SELECT owner FROM accounts ORDER BY id' | paste -sd,)" = Ada,Bo,Cy,Di,Ed ]; }

check_attachments() { ddb sql -o csv 'SELECT * FROM attachments ORDER BY id' | cmp - attachments.csv; }

check_items() {
    ddb sql --fail-empty "SELECT name FROM sqlite_master WHERE name = 'items' AND sql LIKE '%owner_not_negative%'"
    ddb sql -o csv 'SELECT * FROM items ORDER BY id' | cmp - items.csv
}

# Compares both kinds of search with a scan.
check_searches() {
    local word
    for word in old final; do
        ddb sql --fail-empty -o raw "SELECT id FROM notes WHERE body LIKE '$word %' ORDER BY id" > scanned
        ddb sql -o raw "SELECT rowid FROM words WHERE words MATCH '$word' ORDER BY rowid" | cmp - scanned
        ddb search notes --match $word --order id --keys-only | cmp - scanned
    done
    ddb sql --write "INSERT INTO words (words, rank) VALUES ('integrity-check', 1)"
    [ "$(ddb search items --match "item $ROWS" --keys-only)" = "$ROWS" ]
}

# A password and a token from the old release still work, and the token has gained no rights. No application
# can read the other database.
check_logins() {
    requires_login
    env -u DDB_TOKEN ddb login operator --password-file password
    env -u DDB_TOKEN ddb user list
    env -u DDB_TOKEN ddb logout
    as_app ddb get counters tickets
    is_forbidden as_app ddb user create other admin --no-password
    is_forbidden as_app ddb --database site get accounts 1
    is_forbidden in_site as_app ddb --database default get accounts 1
    is_forbidden as_shop ddb --database site get accounts 1
}

is_forbidden() {
    local status=0
    "$@" || status=$?
    [ $status = 9 ]
}

check_cluster() {
    check_data "$results"
    check_customers "$results"
    check_logins
    ddb verify
    eventually ddb status --check
}

# Appends a line for the phase $1 to samples.csv. Sizes are in KiB; memory and files are those of node 1.
sample() {
    local process=/proc/${node_pids[1]} memory files history disks
    memory=$(awk '/^(RssAnon|VmSwap):/ { sum += $2 } END { print sum }' "$process/status")
    files=("$process"/fd/*)
    history=$({ eventually ddb history -o json && in_site eventually ddb history -o json; } | jq -se 'map(.bytes) | add / 1024')
    # du fails if a log segment is removed meanwhile, but still prints the sum.
    disks=$({ du -sk disks/main{1,2,3} || true; } | cut -f1 | paste -sd,)
    [ -e "$results/samples.csv" ] || echo phase,time,memory,files,history,disk1,disk2,disk3 > "$results/samples.csv"
    echo "$1,$(date +%s.%N),$memory,${#files[@]},$history,$disks" >> "$results/samples.csv"
}
