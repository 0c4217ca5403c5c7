#!/usr/bin/env bash
# A workload: inserts, updates and deletes notes, and searches right after each write. A wrong result ends it.
set -euo pipefail
export LC_ALL=C DDB_QUIET=1

# Exits unless both FTS5 and --match find exactly the ids $2… for the words $1.
expect() {
    local expected by_sql by_match
    expected=$(printf '%s\n' "${@:2}")
    by_sql=$(ddb sql -o raw "SELECT rowid FROM words WHERE words MATCH '$1' ORDER BY rowid") || return
    [ "$by_sql" = "$expected" ] || { echo "FTS5 found [$by_sql] for '$1', expected [$expected]"; exit 1; }
    by_match=$(ddb search notes --match "$1" --order id --keys-only) || return
    [ "$by_match" = "$expected" ] || { echo "--match found [$by_match] for '$1', expected [$expected]"; exit 1; }
}

# Each round has its own rows and word, so that a write with an unknown outcome cannot affect a later round.
edit_notes() {
    local start=$EPOCHREALTIME id=${EPOCHREALTIME/./}
    ddb sql --write "INSERT INTO notes VALUES ($id, 'draft $id'), ($id + 1, 'draft $id')" &&
        expect "draft $id" "$id" $((id + 1)) &&
        ddb update notes "$id" body="final $id" &&
        expect "draft $id" $((id + 1)) &&
        ddb delete notes $((id + 1)) &&
        expect "$id" "$id" &&
        echo "$id $start $EPOCHREALTIME" >> search.journal
}

until [ -e stop ]; do
    # Faults excuse only an unavailable cluster and an unknown outcome.
    edit_notes || case $? in
        3 | 6 | 7) echo "failed: exit code $?" ;;
        *) exit 1 ;;
    esac
    sleep 1
done
