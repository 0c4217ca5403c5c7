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

# Starts node $2 of cluster $1 from image $3. The data is on a real disk, because a tmpfs would count as memory.
start_container() {
    install -d -o 65532 "$results/$1$2"
    podman run -d --name "$1$2" --network test --read-only --cap-drop all --memory 1g --no-healthcheck \
        --log-opt "path=$results/$1$2.log" -v "./$1:/etc/ddb:ro" -v "$results/$1$2:/var/lib/ddb" \
        "${@:4}" "$3" serve --id "$2" --listen 0.0.0.0:8080
}

# Starts node $1 from image $2, by default the new one. The proxy knows it by the alias.
start_node() {
    start_container main "$1" "${2:-ddb}" --network-alias "ddb$1"
    node_pids[$1]=$(podman inspect "main$1" --format '{{.State.Pid}}')
}

# Ends node $1 with signal $2, and fails if it has ended in any other way.
stop_node() {
    kill -s "$2" "${node_pids[$1]}"
    [ "$(timeout 90 podman wait "main$1")" = $((128 + $(kill -l "$2"))) ]
    podman rm "main$1"
    unset "node_pids[$1]"
}

# Starts the proxy of compose.yaml, with a health check of the path $1 over TLS.
start_proxy() {
    compose_config_with_tls | sed "s|GET /readyz.*|GET $1|" > haproxy.cfg
    podman run -d --name proxy --network test -p 127.0.0.1:8080:8080 -v "$DDB_CA:/cluster.crt:ro" \
        -v ./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro proxy
    eventually requires_login
}

requires_login() { [ "$(curl -s -m 5 --cacert "$DDB_CA" -o /dev/null -w '%{http_code}' "$DDB_ENDPOINTS/v1/tables")" = 401 ]; }
wait_for_nodes() { ddb wait --for nodes=all --for leader; }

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
    start_proxy /readyz
    inside main1 user create operator admin --no-password
    DDB_TOKEN=$(inside main1 token create soak admin --user operator)
    wait_for_nodes
}

upgrade_node() { restart_node "$1"; }

finish_upgrade() {
    mv new-client bin/ddb
    ddb upgrade finish --yes
    podman rm --force --time 0 proxy
    start_proxy '/readyz?for=reads'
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

replace_disk() {
    stop_node "$1" KILL
    rm -r "$results/main$1"
    wait_for_progress
    start_node "$1"
    ddb node replace "$1"
    wait_for_nodes
}
