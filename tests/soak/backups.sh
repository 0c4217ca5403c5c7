# Runs the archiver, and restores a backup and the archive into new clusters.
# shellcheck shell=bash
: "${results:?}"
declare -a node_pids

# The memory limit is that of contrib/container/archive.yaml.
start_archiver() {
    local token
    ddb user create archiver archive --no-password
    token=$(ddb token create archiver archive --user archiver --expires never)
    install -d -o 65532 "$results/archive"
    run_limited archiver 128m -v "$results/archive:/archive" -v "$DDB_CA:/cluster.crt:ro" -e DDB_CA=/cluster.crt \
        -e "DDB_TOKEN=$token" -e DDB_ENDPOINTS=https://main1:8080,https://main2:8080,https://main3:8080 ddb archive run /archive
    archiver_pid=$(podman inspect archiver --format '{{.State.Pid}}')
    eventually is_archived 1
}

is_archived() { ddb archive list "$results/archive" -o json | jq -e ".periods[-1].to_revision >= $1"; }

# Prints the users, the schema and all rows, with the options $@ of export. Locks are left out, because they expire.
contents() {
    local table
    ddb user list -o json
    ddb --database "${DDB_DATABASE:-default}" dump --schema-only | grep -v -e '^--'
    ddb table list -o json | jq -r '.[].name | select(. != "ddb_locks")' > tables
    while read -r table; do ddb export "$table" "$@"; done < tables
}

all_contents() {
    contents
    in_site contents
}

# Takes backups under load, restores them into a new cluster, and compares that with the original at the same revisions.
check_backup() {
    local database revision
    mkdir before-backup
    cp "$results"/*.journal before-backup
    for database in default site; do
        revision=$(ddb --database $database backup $database.ddb -o json | jq -e .revision)
        DDB_DATABASE=$database contents --at "$revision"
    done > "$results/original.txt"

    configure restored 1
    start_container restored 1 ddb -p 127.0.0.1:8090:8080
    eventually inside restored1 wait --for leader
    inside restored1 database create site
    inside restored1 --database site restore - < site.ddb
    inside restored1 restore - < default.ddb
    local -x DDB_ENDPOINTS=https://127.0.0.1:8090 DDB_CA=restored/cluster.crt
    all_contents > "$results/restored.txt"
    cmp "$results/original.txt" "$results/restored.txt"
    check_data before-backup
    podman rm --force --time 0 restored1
    delete_disk restored1
}

# Deletes the nodes, their disks and their key after the next regular upload. The archiver gets no chance for another.
delete_cluster() {
    local id revision
    { all_contents && all_orders; } > "$results/original.txt"
    # The archive lists only revisions of default, so the last write goes there. Locks are not compared.
    ddb lock last -- true
    revision=$(ddb status -o json | jq -e '[.nodes[].revision] | max')
    eventually is_archived "$revision"
    kill -s KILL "$archiver_pid"
    unset archiver_pid
    for id in "${!node_pids[@]}"; do
        stop_node "$id" KILL
        delete_disk "main$id"
    done
    rm -r main
}

# Restores both shards into one, as in docs/backup.md. The replay gets a disk, because the container's /tmp would count as memory.
check_archive() {
    local id
    configure rebuilt 1 2 3
    create_disk replay
    start_container rebuilt 1 ddb -p 127.0.0.1:8091:8080 -v "$results/archive:/archive:ro" -v ./disks/replay:/replay
    for id in 2 3; do start_container rebuilt $id ddb; done
    eventually inside rebuilt1 wait --for nodes=all --for leader
    podman exec -e TMPDIR=/replay rebuilt1 ddb --local restore --archive /archive --all-databases
    delete_disk replay
    local -x DDB_ENDPOINTS=https://127.0.0.1:8091 DDB_CA=rebuilt/cluster.crt
    { all_contents && all_orders; } > "$results/restored.txt"
    cmp "$results/original.txt" "$results/restored.txt"
    check_cluster
    ddb archive list "$results/archive" -o json | jq -e '.periods | debug | length == 1' || fail "the archive has a gap"
}
