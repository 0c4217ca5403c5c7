# The tests that ./run runs, with its helpers and the images ddb and proxy. Any failing command fails the test.
# shellcheck shell=bash
: "${repository:?}"
export DDB_TIMEOUT=60s

healthy() { eventually podman healthcheck run "$1"; }
unhealthy() { ! podman healthcheck run "$1"; }

requires_login() { [ "$(curl -s -o /dev/null -w '%{http_code}' "$DDB_ENDPOINTS/v1/backup")" = 401 ]; }

single_node() {
    local -x DDB_ENDPOINTS=http://127.0.0.1:8081 DDB_TOKEN
    local start=(podman run -d --name single -p 127.0.0.1:8081:8080 -v single:/var/lib/ddb ddb)
    "${start[@]}"
    healthy single
    [ "$(stat -c %u "$(podman volume inspect single --format '{{.Mountpoint}}')/node-1")" = 65532 ]
    requires_login
    DDB_TOKEN=$(admin_token single)
    ddb table create t id:int
    ddb insert t 1
    podman stop --time 60 single
    [ "$(podman wait single)" = 143 ]
    podman rm single
    "${start[@]}"
    healthy single
    podman cp single:/var/lib/ddb/cluster.crt single.crt
    ddb -e https://127.0.0.1:8081 --ca single.crt get t 1
    podman run -d --name any-user --user 12345:0 --read-only ddb
    healthy any-user
}

# Names resolve from /etc/hosts and by DNS, and modules in nsswitch.conf are not loaded.
static_lookups() {
    podman run -d --name server --network test --network-alias by-dns -e DDB_INSECURE=1 ddb
    healthy server
    local address
    address=$(podman inspect server --format '{{.NetworkSettings.Networks.test.IPAddress}}')
    local client=(podman run --rm --network test --add-host "by-file:$address")
    # A program that followed this file would stop at the missing module.
    echo 'hosts: mdns4_minimal [!SUCCESS=return] resolve myhostname' > nsswitch.conf
    for host in by-file by-dns; do
        "${client[@]}" ddb -e "http://$host:8080" status
        "${client[@]}" -v ./nsswitch.conf:/etc/nsswitch.conf:ro ddb -e "http://$host:8080" status
    done
}

compose() {
    HAPROXY_IMAGE=proxy podman-compose --project-name test --file "$repository/contrib/container/compose.yaml" "$@"
}

# Inserts numbered rows until the file stop exists. Every insert has to succeed.
write_rows() {
    local id=0
    until [ -e stop ]; do
        ddb insert -q t $((++id))
        echo $id >> acknowledged
    done
}

has_written() { (($(wc -l < acknowledged) >= $1)); }
writes_continue() { eventually has_written $(($(wc -l < acknowledged) + 10)); }

# Kills and removes the container of the leader, and sets $leader.
kill_leader() {
    leader=$(eventually leader_id)
    podman rm --force --time 0 "test_ddb${leader}_1"
    writes_continue
}
leader_id() { curl -fsS --oauth2-bearer "$DDB_TOKEN" "$DDB_ENDPOINTS/v1/status" | jq -e '.leader.id | numbers'; }

rejoins() {
    healthy "test_ddb$1_1"
    ddb wait --for nodes=all
    writes_continue
}

compose_cluster() {
    local -x DDB_ENDPOINTS=http://127.0.0.1:8080 DDB_TOKEN
    local leader writer
    compose up -d
    pin_bridge_address test_default
    DDB_TOKEN=$(admin_token test_ddb1_1)
    eventually requires_login
    # As the archiver does it.
    podman run --rm --network test_default --user 65533:65533 -v test_keys:/etc/ddb:ro -e DDB_TOKEN ddb \
        -e https://ddb2:8080 --ca /etc/ddb/cluster.crt status
    ddb table create t id:int
    touch acknowledged
    write_rows &
    writer=$!
    writes_continue

    # A new container on the old volume.
    kill_leader
    compose up -d "ddb$leader"
    rejoins "$leader"

    # A new container on an empty volume.
    kill_leader
    podman volume rm "test_data$leader"
    compose up -d "ddb$leader"
    unhealthy "test_ddb${leader}_1"
    ddb node replace "$leader"
    rejoins "$leader"

    for id in 1 2 3; do
        podman restart --time 90 "test_ddb${id}_1"
        rejoins $id
    done
    touch stop
    wait $writer
    for id in 1 2 3; do
        inside "test_ddb${id}_1" sql -o jsonl 'SELECT id FROM t ORDER BY id' | jq .id | cmp - acknowledged
    done
    ddb verify
    echo "all nodes have the $(wc -l < acknowledged) acknowledged rows" >&3
}

# Starts a node with the addresses, mounts and restrictions of the StatefulSet.
start_pod() {
    podman run -d --name "ddb-$1" --network test --network-alias "ddb-$1.ddb-nodes" -p "127.0.0.1:809$1:8080" \
        --read-only --cap-drop all --memory 1g -v ./secret:/etc/ddb:ro -v "data-ddb-$1:/var/lib/ddb" -e "DDB_NODE_ID=$1" \
        -e "DDB_NODES=$(grep -o 'https://ddb-1.*' "$repository/contrib/kubernetes/ddb.yaml")" ddb
}

answers() { [ "$(curl -s --cacert secret/cluster.crt -o /dev/null -w '%{http_code}' "https://127.0.0.1:8091$1")" = "$2" ]; }

secured_cluster() {
    local -x DDB_ENDPOINTS=https://127.0.0.1:8091 DDB_CA=secret/cluster.crt
    mkdir -m 755 secret
    podman run --rm --user 0 -v ./secret:/etc/ddb ddb cert create --config config.json
    chgrp 65532 secret/*
    chmod 440 secret/*
    start_pod 1
    eventually answers /livez 200
    answers '/readyz?for=reads' 503
    start_pod 2
    start_pod 3
    eventually answers '/readyz?for=reads' 200
    healthy ddb-1
    answers /v1/tables 401
    echo 'correct horse battery' > password
    inside ddb-1 user create sara admin --password-file - < password
    ddb login sara --password-file password
    ddb table create t id:int
    ddb insert t 1
    ddb get t 1

    # Two of the three volumes are lost.
    remove_containers
    podman volume rm data-ddb-2 data-ddb-3
    podman run --rm --network test -v ./secret:/etc/ddb:ro -v data-ddb-1:/var/lib/ddb ddb \
        recover --id 1 --lost 2,3 --in-place --yes
    for id in 1 2 3; do start_pod $id; done
    healthy ddb-1
    eventually inside ddb-1 node add 2 3
    healthy ddb-3
    inside ddb-3 get t 1
}
