# What an application does once, beside its usual work: it hangs, migrates, and cleans up.
# shellcheck shell=bash
: "${repository:?}" "${results:?}" "${python:?}" "${ROWS:?}"

# The holder gives up the lock after 10 idle seconds, so other writers only wait, and get no error.
hang_transaction() {
    local pid
    cp "$results/bank.log" bank-errors
    DDB_TOKEN=${app_token:?} node "$DRIVERS_WORK/node/soak/hang.mjs" &
    pid=$!
    eventually grep -q '^State:.*stopped' "/proc/$pid/status"
    as_app ddb insert counters waited n=0 fence=0 --timeout 20s
    wait_for_progress
    diff bank-errors "$results/bank.log"
    kill -s CONT $pid
    wait $pid
    ddb sql --fail-found "SELECT * FROM counters WHERE id = 'hung'"
}

migrate() { as_app "$python" "$repository/tests/drivers/rebuild/with_alembic.py" "$DATABASE_URL"; }

items_schema() { ddb sql -o raw "SELECT sql FROM sqlite_master WHERE tbl_name = 'items' ORDER BY name"; }

# This rebuild loses a column, half of the rows, the indexes and the check.
migrate_badly() {
    items_schema > items.sql
    as_app ddb sql --write --yes 'CREATE TABLE new_items (id INTEGER PRIMARY KEY, owner INTEGER, name TEXT);
        INSERT INTO new_items SELECT id, owner, name FROM items WHERE id % 2 = 0;
        DROP TABLE items; ALTER TABLE new_items RENAME TO items'
    [ "$(ddb sql -o raw 'SELECT count(*) FROM items')" = $((ROWS / 2)) ]
}

undo_migration() {
    ddb undo "$(ddb history items -o json | jq -e '.[0].revision')" --yes
    items_schema | diff - items.sql
    check_items
}

drop_owners() { in_site as_app ddb sql --write --yes 'ALTER TABLE accounts DROP COLUMN owner' -o json > dropped.json; }

# Transfers have changed these rows since, and go on.
undo_dropped_owners() {
    in_site as_app ddb undo "$(jq -e .revision dropped.json)" --yes
    in_site check_owners
    in_site check_balances
}

# 240 random rows of 400 kB, which is over a third of a node's memory.
load_wide_rows() {
    { echo id,body && head -c $((240 * 300000)) /dev/urandom | base64 --wrap 400000 | nl -w 1 -s ,x; } > attachments.csv
    as_app ddb import attachments attachments.csv
    check_attachments
}

# SQL deletes in one transaction, and the command in batches. Five rows remain for the backups.
delete_wide_rows() {
    as_app ddb sql --write --yes 'DELETE FROM attachments WHERE id > 80'
    as_app ddb delete attachments --where id.gt=5 --where id.le=80 --yes
    sed -i 6q attachments.csv
    check_attachments
}
