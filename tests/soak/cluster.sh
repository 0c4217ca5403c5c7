# The containers of the soak test, and what an operator or an accident does to them.
# shellcheck shell=bash
: "${repository:?}" "${work:?}" "${results:?}" "${old_program:?}"
export DDB_ENDPOINTS=https://127.0.0.1:8080 DDB_CA=$work/main/cluster.crt DDB_TIMEOUT=120s DDB_TOKEN
# Small, since a leak can be told from the filling of caches only beyond this size.
store_memory_mb=32
node_pids=()

# Writes the key and configuration of cluster $1 with the nodes $2… into the directory $1.
configure() {
    mkdir -m 755 "$1"
    jq -n --arg cluster "$1" --argjson memory_mb $store_memory_mb '{$cluster, $memory_mb, drain_ms: 2000,
        nodes: [$ARGS.positional[] | {id: ., address: "https://\($cluster)\(.):8080"}]} | .nodes[0].role = "master"' \
        --jsonargs "${@:2}" > "$1/config.json"
    ddb cert create --config "$1/config.json"
    chown 65532 "$1"/*
}

# Mounts an empty file system on disks/$1. Its sparse file is on a real disk, because a tmpfs would count as memory.
create_disk() {
    truncate --size "${DISK_MB:-1024}M" "$results/$1.img" &&
        mkfs.ext4 -q -m 0 -O ^has_journal -E root_owner=65532:0 "$results/$1.img" &&
        mount --mkdir -o loop,nobarrier "$results/$1.img" "disks/$1" && rmdir "disks/$1/lost+found"
}

delete_disk() {
    umount "disks/$1"
    rm -d "disks/$1" "$results/$1.img"
}

# Starts container $1 with the memory limit $2, no swap, and the further arguments $3… for podman.
run_limited() {
    podman run -d --name "$1" --network test --read-only --cap-drop all --memory "$2" --memory-swap "$2" --no-healthcheck \
        --log-opt "path=$results/$1.log" "${@:3}"
}

# Starts node $2 of cluster $1 from image $3, on a new disk if it has none.
start_container() {
    [ -e "disks/$1$2" ] || create_disk "$1$2"
    run_limited "$1$2" 256m -v "./$1:/etc/ddb:ro" -v "./disks/$1$2:/var/lib/ddb" \
        "${@:4}" "$3" serve --id "$2" --listen 0.0.0.0:8080
}

# Starts node $1 from image $2, by default the new one. The proxy knows those of shard 0 by the alias.
start_node() {
    local config=config.json
    (($1 < 100)) || config=shard1.json
    start_container main "$1" "${2:-ddb}" --network-alias "ddb$1" -e DDB_CONFIG=/etc/ddb/$config
    node_pids[$1]=$(podman inspect "main$1" --format '{{.State.Pid}}')
}

# Ends node $1 with signal $2, and fails if it has ended in any other way.
stop_node() {
    kill -s "$2" "${node_pids[$1]}"
    [ "$(timeout 90 podman wait "main$1")" = $((128 + $(kill -l "$2"))) ]
    podman rm "main$1"
    unset "node_pids[$1]"
}

# Starts the proxy of compose.yaml, with health checks over TLS.
start_proxy() {
    compose_config_with_tls > haproxy.cfg
    podman run -d --name proxy --network test -p 127.0.0.1:8080:8080 -v "$DDB_CA:/cluster.crt:ro" \
        -v ./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro proxy
    eventually requires_login
}

requires_login() { [ "$(curl -s -m 5 --cacert "$DDB_CA" -o /dev/null -w '%{http_code}' "$DDB_ENDPOINTS/v1/tables")" = 401 ]; }

wait_for_nodes() {
    ddb wait --for nodes=all --for leader
    [ -z "${node_pids[101]:-}" ] || eventually inside main101 wait --for nodes=all --for leader
}

# The client is the old program too, until the upgrade is finished.
start_old_cluster() {
    local id
    install -D --strip "$old_program" usr/local/bin/ddb
    { echo usr/local/bin/ddb && libraries "$old_program"; } | add_files old ddb ""
    mv bin/ddb new-client
    ln usr/local/bin/ddb bin/ddb
    configure main 1 2 3
    for id in 1 2 3; do start_node $id old; done
    pin_bridge_address test
    start_proxy
    echo 'correct horse battery' > password
    inside main1 user create operator admin --password-file - < password
    DDB_TOKEN=$(inside main1 token create soak admin --user operator)
    wait_for_nodes
}

upgrade_node() { restart_node "$1"; }

finish_upgrade() {
    mv new-client bin/ddb
    ddb upgrade finish --yes
}

restart_node() {
    stop_node "$1" TERM
    start_node "$1"
    wait_for_nodes
}

kill_node() {
    stop_node "$1" KILL
    wait_for_progress
    start_node "$1"
    wait_for_nodes
}

is_down() { ddb status --timeout 5s -o json | jq -e --argjson id "$1" '.quorum and any(.nodes[]; .id == $id and .up == false)'; }

# Unlike a killed node, a frozen one keeps its connections open. The check makes sure that node 1 is the leader.
freeze_node() {
    eventually ddb status --check
    kill -s STOP "${node_pids[$1]}"
    eventually is_down "$1"
    wait_for_progress
    kill -s CONT "${node_pids[$1]}"
    wait_for_nodes
}

replace_disk() {
    stop_node "$1" KILL
    delete_disk "main$1"
    wait_for_progress
    start_node "$1"
    ddb node replace "$1"
    wait_for_nodes
}
