# A second shard, and a database for each of 200 customers. The nodes can keep only a few of them open.
# shellcheck shell=bash
: "${soak:?}" "${results:?}"
export CUSTOMERS=200

add_shard() {
    local id
    jq '.shard = 1 | .nodes |= map(.id += 100 | .address = "https://main\(.id):8080")' main/config.json > main/shard1.json
    for id in 101 102 103; do start_node $id; done
    ddb shard add 1 https://main101:8080
    wait_for_nodes
}

as_shop() { app_token=$shop_token as_app "$@"; }

create_customers() {
    mkdir migrations
    echo 'CREATE TABLE orders (id TEXT PRIMARY KEY, customer TEXT NOT NULL)' > migrations/1_orders.sql
    ddb database create template
    ddb --database template migrate migrations
    seq -f 'c-%g' $CUSTOMERS | xargs -P 4 -n 1 ddb database create --from template
    ddb database list 'c-%' -o json | jq -e 'group_by(.shard) | map(length) | debug | length == 2 and min > 90'
    ddb user create shop 'c-%/schema' --no-password
    shop_token=$(ddb token create soak 'c-%/schema' --user shop)
    app_token=$shop_token start_workload orders "$soak/orders"
}

migrate_customers() {
    echo 'CREATE INDEX orders_customer ON orders (customer)' > migrations/2_index.sql
    as_shop ddb migrate migrations --databases 'c-%'
}

shard_of() { ddb database list "$1" -o json | jq -e '.[0].shard'; }

# Moves the databases $@ to their other shard, one by one. The proxy may pass a command to a node that has just died.
move_databases() {
    local name shard
    for name in "$@"; do
        shard=$((1 - $(eventually shard_of "$name")))
        eventually ddb database move "$name" --shard $shard
        [ "$(eventually shard_of "$name")" = $shard ]
    done
}

# Kills node $1 while customers move in both directions.
move_customers_and_kill() {
    local pid
    move_databases c-{1..10} &
    pid=$!
    kill_node "$1"
    wait $pid
}

# Prints each order with the database that has it.
all_orders() { ddb sql --databases 'c-%' --no-header -o csv 'SELECT id FROM orders ORDER BY id'; }

# Checks the orders against the journal in the directory $1.
check_customers() {
    all_orders | check_journal "$1" orders
    [ "$(ddb database list 'c-%' -o json | jq length)" = $CUSTOMERS ]
    as_shop ddb migrate migrations --databases 'c-%' --check
    ddb sql --databases 'c-%' -o json 'SELECT DISTINCT customer FROM orders' | jq -e 'all(.database == .customer)'
}
