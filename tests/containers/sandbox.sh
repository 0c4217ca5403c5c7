# Restarts the script that sources this with its own network, mounts, processes and image storage, so that it pulls
# nothing and leaves nothing behind. A machine that cannot run containers is reported, and is no failure.
# Takes a release archive from the script's first argument, and its seconds from $time_limit. Provides the images ddb and
# proxy, and the network test. Output goes to a log that is shown if a command fails; descriptor 3 is the real stdout.
# shellcheck shell=bash
set -Eeuo pipefail
skip() { echo "not run: the tests in containers ($1)"; exit 0; }

if [ $$ != 1 ] || [ -z "${CONTAINER_TEST_DIR:-}" ]; then
    for tool in podman podman-compose runc haproxy curl jq ip; do
        command -v $tool >/dev/null || skip "$tool is not installed"
    done
    isolated=(unshare --net --mount --pid --fork --kill-child --mount-proc)
    "${isolated[@]}" true 2>/dev/null || skip "they need root and namespaces"
    CONTAINER_TEST_DIR=$(mktemp -d)
    export CONTAINER_TEST_DIR
    trap 'rmdir "$CONTAINER_TEST_DIR"' EXIT
    timeout --foreground --signal=KILL "${time_limit:?}" "${isolated[@]}" "$0" "$@" </dev/null
    exit
fi

archive=$(realpath "$1") repository=$(realpath "$(dirname "$0")/../..") work=$CONTAINER_TEST_DIR
shift
unset "${!DDB_@}" CONTAINER_HOST CONTAINER_CONNECTION {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
for directory in "$work" /run /dev/shm /var/lib/containers; do
    mount --mkdir -t tmpfs -o mode=755 none "$directory" || skip "cannot mount a tmpfs"
done
ip link set lo up
cd "$work"
export HOME=$work XDG_CONFIG_HOME=$work CONTAINERS_CONF=$work/containers.conf CONTAINERS_STORAGE_CONF=$work/storage.conf
cat > containers.conf <<EOF
[containers]
# Podman's defaults may exceed the limits of this machine.
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"
[network]
network_backend = "netavark"
network_config_dir = "$work/networks"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
pull_policy = "never"
EOF
printf '[storage]\ndriver = "overlay"\ngraphroot = "%s/storage"\nrunroot = "/run/containers"\n' "$work" > storage.conf

# Under podman's own parent cgroup, all containers together would get no more CPU time than one busy process beside them.
# containers.conf has no setting for that, and podman-compose also needs it, so a script takes podman's place.
mkdir bin
cat > bin/podman <<EOF
#!$BASH
case \$1 in run | create) set -- "\$1" --cgroup-parent / --cpu-shares 2048 "\${@:2}" ;; esac
exec "$(command -v podman)" "\$@"
EOF
chmod +x bin/podman
PATH=$work/bin:$PATH

# Prints the shared libraries that programs need.
libraries() { ldd "$@" 2>/dev/null | grep -o '/[^ ]* (' | cut -d' ' -f1 | sort -u || true; }

# Builds image $1 from image $2, the instruction $3, and the files of this machine that stdin lists.
add_files() {
    mkdir -p "images/$1/root"
    xargs cp --parents --dereference --target-directory "images/$1/root"
    printf 'FROM %s\nCOPY root/ /\n%s\n' "$2" "$3" > "images/$1/Dockerfile"
    podman build --quiet --format docker --tag "$1" "images/$1"
}

# Repeats a command until it succeeds, for up to a minute.
eventually() {
    local deadline=$((SECONDS + 60))
    until "$@"; do
        ((SECONDS < deadline)) || { echo "timed out: $*" >&2; return 1; }
        sleep 0.2
    done
}

inside() { podman exec -i -e DDB_TIMEOUT "$1" ddb --local "${@:2}"; }
# Prints the token of a new admin of the cluster in container $1.
admin_token() {
    inside "$1" wait --for nodes=all --for leader >&2
    inside "$1" user create operator admin --no-password >&2
    inside "$1" token create test admin --user operator
}

remove_containers() { podman rm --all --force --time 0; }

# A bridge takes the lowest MAC address of its ports. If that changes, containers lose DNS until their ARP entry expires.
# This gives the bridge of network $1 an address of its own.
pin_bridge_address() {
    local pid
    ip link set "$(podman network inspect "$1" --format '{{.NetworkInterface}}')" address 02:00:00:00:00:01
    for pid in $(podman ps --format '{{.Pid}}'); do nsenter -t "$pid" -n ip neighbour flush all; done
}

# Prints the configuration of Compose's proxy for nodes with TLS, whose certificate is /cluster.crt.
compose_config_with_tls() {
    sed 's|default-server check|& check-ssl ca-file /cluster.crt|' "$repository/contrib/container/haproxy.cfg"
}

# Tries everything that the tests need of the machine, without ddb: images, volumes, limits, ports, names and exec.
probe() {
    local programs
    mapfile -t programs < <(command -v haproxy getent)
    printf 'global\n maxconn 10\nlisten probe\n bind :8080\n mode http\n http-request return\n' > probe.cfg
    { printf '%s\n' "${programs[@]}" && libraries "${programs[@]}"; } |
        add_files proxy scratch "CMD [\"${programs[0]}\", \"-f\", \"/usr/local/etc/haproxy/haproxy.cfg\"]" &&
        podman network create test &&
        podman run -d --network test --network-alias by-dns --memory 1g --read-only --user 65532 -p 127.0.0.1:8079:8080 \
            -v ./probe.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro --name probe proxy &&
        curl -fsS --max-time 2 --retry 5 --retry-delay 1 --retry-all-errors http://127.0.0.1:8079 &&
        podman exec probe "${programs[1]}" ahostsv4 by-dns &&
        remove_containers
}

report_failure() {
    tail -n 40 log
    for container in $(podman ps --all --format '{{.Names}}'); do
        echo "== $container"
        podman logs --tail 25 "$container"
    done
    echo "failed: $1"
}

exec 3>&1
trap 'remove_containers &>/dev/null || true' EXIT
probe &> log || skip "podman does not work here: $(tail -n 1 log)"
exec &>> log
trap '((BASH_SUBSHELL)) || report_failure "${BASH_SOURCE[0]}:$LINENO: $BASH_COMMAND" >&3 2>&3' ERR

tar -xzf "$archive" --strip-components=1 --wildcards '*/bin/ddb'
ENGINE=podman "$repository/contrib/container/build-image" "$archive" ddb
[ -z "$(libraries bin/ddb)" ] || libraries bin/ddb | add_files ddb ddb ""
