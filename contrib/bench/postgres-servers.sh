# shellcheck shell=bash disable=SC2154
# Sourced by the benchmarks "postgres" and "application", whose variables it shares. Runs a primary and two standbys.

# Debian keeps the server programs out of PATH.
find_postgres() {
    local program
    if [ -n "${POSTGRES_BIN:-}" ]; then
        [ -x "$POSTGRES_BIN/initdb" ] || fail "POSTGRES_BIN names no folder with initdb: $POSTGRES_BIN" 2
        PATH=$(realpath "$POSTGRES_BIN"):$PATH
    elif ! command -v initdb > /dev/null && command -v pg_config > /dev/null; then
        PATH=$(pg_config --bindir):$PATH
    fi
    for program in initdb pg_ctl pg_basebackup psql pgbench; do
        command -v $program > /dev/null || fail "$program is not there; install the server of PostgreSQL, or set POSTGRES_BIN" 2
    done
    if [ $EUID = 0 ]; then
        need runuser
        id postgres &> /dev/null || fail "PostgreSQL does not run as root, and there is no user postgres" 2
    fi
}

as_postgres() (
    cd "$dir/postgres" || exit
    if [ $EUID = 0 ]; then runuser -u postgres -- "$@"; else "$@"; fi
)

query() { psql -XqAt -v ON_ERROR_STOP=1 "$@"; }

# require_tls DATA_DIRECTORY: the standbys copy these settings.
require_tls() {
    as_postgres openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=127.0.0.1 \
        -keyout "$1/server.key" -out "$1/server.crt" 2> "$dir/openssl.log" || fail "$(< "$dir/openssl.log")"
    echo 'ssl = on' >> "$1/postgresql.conf"
    printf 'hostssl %s all 127.0.0.1/32 scram-sha-256\n' all replication > "$1/pg_hba.conf"
}

# Sets $replication_port, at which the standbys reach the primary.
start_postgres() {
    local server data own_port
    unset "${!PG@}"
    export PGHOST=127.0.0.1 PGUSER=postgres PGDATABASE=postgres PGPASSWORD PGPORT
    PGPASSWORD=$(< /proc/sys/kernel/random/uuid)
    mkdir -m 700 "$dir/postgres"
    echo "$PGPASSWORD" > "$dir/postgres/password"
    if [ $EUID = 0 ]; then
        chmod 711 "$dir"
        chown -R postgres "$dir/postgres"
    fi
    for server in primary standby1 standby2; do
        data=$dir/postgres/$server
        choose_port
        own_port=$port
        if [ $server = primary ]; then
            PGPORT=$port
            as_postgres initdb -U postgres -A scram-sha-256 --pwfile password -D "$data" > /dev/null
            printf '%s\n' "listen_addresses = '127.0.0.1'" "unix_socket_directories = ''" "wal_keep_size = 4GB" \
                "synchronous_standby_names = 'ANY 1 (*)'" "max_connections = $backends" >> "$data/postgresql.conf"
            if [ "$bench_case" = network ]; then
                require_tls "$data"
                start_relay "$PGPORT"
            fi
            replication_port=$port
        else
            as_postgres pg_basebackup -p "$replication_port" --checkpoint fast --write-recovery-conf -D "$data"
        fi
        as_postgres pg_ctl start -s -w -D "$data" -l "$data.log" -o "-p $own_port" ||
            fail "PostgreSQL did not start: $(tail -n 5 "$data.log")"
    done
    for _ in {1..300}; do
        [ "$(query -c "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'")" != 2 ] || return 0
        sleep 0.1
    done
    fail "the standbys of PostgreSQL did not connect"
}

stop_postgres() {
    local file
    for file in "$dir"/postgres/*/postmaster.pid; do
        [ ! -f "$file" ] || as_postgres pg_ctl stop -s -m immediate -D "${file%/*}" || true
    done
}

# round_trip PORT: the median microseconds of an empty query.
round_trip() {
    pgbench -n -p "$1" -t 1000 -f - --log --log-prefix "$dir/ping$1" <<< ';' > /dev/null || fail "pgbench failed"
    cut -d ' ' -f 3 "$dir/ping$1".* | sort -n | sed -n 500p
}
