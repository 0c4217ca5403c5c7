# The clusters on which application.py runs. Each has two proxies: that of compose.yaml, and that of docs/drivers.md.
# The variable CASES replaces the cases of a test, as in CASES="migration frozen:leader".
# shellcheck shell=bash
: "${repository:?}" "${venv:?}"

# Mounts a file system of 4 GiB on directory $1. Its sparse file is on a real disk, as a tmpfs would count as memory.
mount_disk() (
    image=$(mktemp -p "$venv")
    trap 'rm "$image"' EXIT
    truncate --size 4G "$image" && mkfs.ext4 -q -m 0 -O ^has_journal -E root_owner=65532:0 "$image" &&
        mount --mkdir -o loop,nobarrier "$image" "$1" && rmdir "$1/lost+found"
)

# Prints what this machine lacks for these tests, and fails if it has everything.
missing_for_application() {
    if ! [ -e "$venv/installed" ]; then
        echo "pip cannot install the driver"
    elif ! { mount_disk trial && umount trial; }; then
        echo "cannot mount a loop device with ext4"
    else
        return 1
    fi
}

manual_config() { awk '/^```/ { inside = /haproxy/; next } inside' "$repository/docs/drivers.md"; }

# Starts the proxy of ./manual.cfg, with further options for podman.
start_manual_proxy() {
    local id address hosts=()
    for id in 1 2 3; do
        address=$(podman inspect "test_ddb${id}_1" --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}')
        hosts+=(--add-host "db$id:$address")
    done
    podman run -d --name manual-proxy --network host "${hosts[@]}" "$@" \
        -v ./manual.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro proxy
    eventually curl -fsS http://127.0.0.1:8000/livez
}

run_application() {
    local cases
    read -ra cases <<< "${CASES:-$*}"
    "$venv/bin/python" -B -u "$repository/tests/containers/application.py" "${cases[@]}" >&3
}

# The Compose file, with little memory and small disks.
application() {
    local -x DDB_ENDPOINTS=http://127.0.0.1:8080 DDB_MEMORY_LIMIT=256m DDB_TOKEN
    local id disks=()
    podman volume prune --force
    for id in 1 2 3; do
        podman volume create "test_data$id"
        disks+=("$(podman volume inspect "test_data$id" --format '{{.Mountpoint}}')")
        mount_disk "${disks[-1]}"
    done
    compose up -d
    pin_bridge_address test_default
    DDB_TOKEN=$(admin_token test_ddb1_1)
    ddb wait --for nodes=all --for leader
    manual_config | sed 's/ ssl ca-file cluster.crt//' > manual.cfg
    start_manual_proxy
    run_application refused_value abandoned_requests frozen:leader cut_off:leader migration update_beyond_disk \
        delete_beyond_memory
    remove_containers
    umount "${disks[@]}"
}

# Every fault of a leader and of a follower, with TLS and logins. The manual's configuration runs unchanged.
all_faults() {
    local -x DDB_ENDPOINTS=https://127.0.0.1:8080 DDB_CA=$PWD/keys/cluster.crt DDB_TOKEN
    local id
    ddb cert create --config keys/config.json
    chown -R 65532 keys
    podman network create --subnet 10.90.0.0/24 fixed
    for id in 1 2 3; do
        # The manual's proxy looks names up only once, so a restarted container must keep its addresses.
        podman run -d --name "test_ddb${id}_1" --network fixed --network-alias "ddb$id" --ip "10.90.0.1$id" \
            --mac-address "fe:00:00:00:00:0$id" --memory 1g -v ./keys:/etc/ddb:ro -e "DDB_NODE_ID=$id" \
            -e DDB_DRAIN_MS=10000 -e DDB_NODES=https://ddb1:8080,https://ddb2:8080,https://ddb3:8080 ddb
    done
    pin_bridge_address fixed
    DDB_TOKEN=$(admin_token test_ddb1_1)
    compose_config_with_tls > compose.cfg
    podman run -d --name test_proxy_1 --network fixed -p 127.0.0.1:8080:8080 -v "$DDB_CA:/cluster.crt:ro" \
        -v ./compose.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro proxy
    manual_config > manual.cfg
    start_manual_proxy -v "$DDB_CA:/cluster.crt:ro"
    SSL_CERT_FILE=$DDB_CA run_application abandoned_requests abandoned_in_partition migration \
        {stalled,frozen,cut_off,partitioned,stopped,killed}:{leader,follower}
}
