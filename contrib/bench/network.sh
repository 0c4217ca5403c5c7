# shellcheck shell=bash disable=SC2034,SC2154
# Sourced after cluster.sh, whose variables it shares. Starts nodes with TLS, logins and a round trip of 0.5 ms between
# them. Call stop_relays at exit.

one_way_us=250 relays=()

# start_relay TARGET_PORT: sets $port to one that leads there with a delay.
start_relay() {
    [ -x "$dir/relay" ] || cc -O2 -o "$dir/relay" "$(dirname "${BASH_SOURCE[0]}")/relay.c"
    choose_port
    "$dir/relay" "$port" "$1" $one_way_us &
    relays+=($!)
    for _ in {1..100}; do
        if port_in_use "$port"; then return; fi
        sleep 0.05
    done
    fail "the relay did not start"
}

stop_relays() {
    local pid
    for pid in "${relays[@]}"; do { kill "$pid" && wait "$pid"; } 2> /dev/null || true; done
}

# start_network_cluster NODE...
# The first is the preferred leader. The nodes know each other by their relays, while $urls lead to them directly.
start_network_cluster() {
    local node nodes='' ddb_node=$1 config=group$1.json
    for node; do
        choose_port
        urls[node]=https://127.0.0.1:$port configs[node]=$config sockets[node]=unix:data/node-$node/ddb.sock
        start_relay "$port"
        nodes+="${nodes:+, }{\"id\": $node, \"address\": \"https://127.0.0.1:$port\"}"
    done
    echo "{\"data_dir\": \"data\", \"nodes\": [$nodes]}" > "$dir/$config"
    # A new cluster with a key requires logins.
    [ -f "$dir/cluster.key" ] || ddb cert create --config "$config" > /dev/null
    for node; do DDB_LISTEN=${urls[node]#https://} start_node "$node"; done
    ddb wait --for leader --for nodes=$# --timeout 60s > /dev/null || fail_with_logs "the cluster did not start"
    ddb user create bench write --no-password
    tokens[$1]=$(ddb token create wrk write --user bench)
}

# Waits until this node leads, because a follower would add a round trip.
await_leader() {
    for _ in {1..100}; do
        [[ $(ddb_node=$1 ddb status -o json) != *'"leader":{"id":'"$1",* ]] || return 0
        sleep 0.2
    done
    fail_with_logs "node $1 is not the leader"
}
