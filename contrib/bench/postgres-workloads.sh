# shellcheck shell=bash disable=SC2034,SC2154
# Sourced by the benchmark "postgres", whose variables it shares. Its tables, rows and statements.

schema='CREATE TABLE accounts (id BIGINT PRIMARY KEY, owner BIGINT, balance BIGINT, note TEXT);
    CREATE INDEX by_owner ON accounts (owner);
    CREATE TABLE events (id BIGSERIAL PRIMARY KEY, account BIGINT, note TEXT)'

# Accounts are locked in ascending order, so PostgreSQL has no deadlocks.
twelve=(
    'SELECT balance, note FROM accounts WHERE id = :id'
    'SELECT balance, note FROM accounts WHERE id = :id + 1'
    'UPDATE accounts SET balance = balance - 10 WHERE id = :id'
    "INSERT INTO events (account, note) VALUES (:id, 'debit')"
    'UPDATE accounts SET balance = balance + 10 WHERE id = :id + 1'
    "INSERT INTO events (account, note) VALUES (:id + 1, 'credit')"
    'SELECT owner FROM accounts WHERE id = :id'
    'SELECT owner FROM accounts WHERE id = :id + 1'
    'UPDATE accounts SET balance = balance - 1 WHERE id = :id'
    "INSERT INTO events (account, note) VALUES (:id, 'fee')"
    'SELECT balance FROM accounts WHERE id = :id'
    'SELECT balance FROM accounts WHERE id = :id + 1'
)

# Sets $sql, $write, $level unless it is the default, and $most, the highest value of :id.
choose_workload() {
    local credit='UPDATE accounts SET balance = balance + 1 WHERE id = :id'
    write=true most=$rows level=''
    case $1 in
        select) write=false sql='SELECT balance, note FROM accounts WHERE id = :id' ;;
        leader) choose_workload select && level=leader ;;
        index) write=false sql='SELECT id, balance FROM accounts WHERE owner = :id / 10' ;;
        insert) sql="INSERT INTO events (account, note) VALUES (:id, 'a note') RETURNING id" ;;
        update) sql=$credit ;;
        hot) sql=$credit most=10 ;;
        transfer | open)
            sql="${credit/+/-}; $credit + 1; INSERT INTO events (account) VALUES (:id)"
            most=$((rows - 1))
            ;;
        batch12 | open12)
            printf -v sql '%s; ' "${twelve[@]}"
            sql=${sql%; } most=$((rows - 1))
            ;;
        get) sql= ;;
        *) fail "there is no workload '$1'; ONLY takes select, leader, index, insert, update, hot, transfer, open, batch12, open12 and get" 2 ;;
    esac
}

# An owner has ten accounts, which lie far apart.
accounts() {
    awk -v rows="$rows" 'BEGIN {
        note = sprintf("%084d", 0)
        gsub(/0/, "x", note)
        print "id,owner,balance,note"
        for (id = 1; id <= rows; id++) printf "%d,%d,0,%s\n", id, id * 7919 % rows / 10, note
    }'
}

hrana_arguments='"named_args":[{"name":"id","value":{"type":"integer","value":"{id}"}}],"want_rows":true'

hrana_single() { printf '{"requests":[{"type":"execute","stmt":{"sql":"%s",%s}},{"type":"close"}]}' "$sql" "$hrana_arguments"; }

# Prints $sql as batch() of @libsql/client sends it: the texts are stored first, and each step needs the one before.
hrana_batch() {
    local statements n
    mapfile -t statements <<< "${sql//; /$'\n'}"
    printf '{"requests":['
    for n in "${!statements[@]}"; do printf '{"type":"store_sql","sql_id":%d,"sql":"%s"},' "$n" "${statements[n]}"; done
    printf '{"type":"batch","batch":{"steps":[{"stmt":{"sql":"BEGIN IMMEDIATE","want_rows":false}},'
    for n in "${!statements[@]}"; do
        printf '{"condition":{"type":"ok","step":%d},"stmt":{"sql_id":%d,%s}},' "$n" "$n" "$hrana_arguments"
    done
    printf '{"condition":{"type":"ok","step":%d},"stmt":{"sql":"COMMIT","want_rows":false}},' $((n + 1))
    printf '{"condition":{"type":"not","cond":{"type":"ok","step":%d}},"stmt":{"sql":"ROLLBACK","want_rows":false}}' $((n + 2))
    printf ']}},{"type":"close"}]}'
}
