# shellcheck shell=sh
# An archiver that meets lost objects, damaged ones, and an unfinished change of key.

last_upload_makes_up_for_a_lost_object() {
    ddb table create t id:int -q
    once
    start_archiver
    for id in 1 2; do
        ddb insert t "$id" -q
        eventually mentions ",$((id + 1))\$" csv archive list archive
    done
    set -- archive/log/*
    rm "$1"
    ddb backup last.ddb -q
    stop_archiver
    equals last.ddb
}

single_run_replaces_a_damaged_copy_of_an_idle_cluster() {
    ddb table create t id:int -q
    ddb backup last.ddb -q
    once
    set -- archive/full/*
    echo x >>"$1"
    exits 1 'last moment cannot be restored.*--once --full-every 1ms' ddb archive check archive
    once --full-every 1ms
    equals last.ddb
    exits 1 'last moment can be restored' ddb archive check archive
    once --keep 1ms
    ok ddb archive check archive --full
}

retention_keeps_the_copy_before_a_damaged_one() {
    three_uploads --full-every 1ms
    set -- archive/full/*
    echo x >>"$5"
    exits 0 'the copy before it is kept' ddb archive run archive --once --keep 1ms
    equals 3.ddb
    [ ! -e "$1" ] || fail 'an expired copy is kept'
}

interrupted_change_of_key_is_finished() {
    age-keygen -o old && age-keygen -o new
    three_uploads --encrypt-to "$(age-keygen -y old)"
    ddb archive run archive --once --encrypt-to "$(age-keygen -y new)"
    # The new copy loses its end.
    set -- archive/full/*
    rm "$4"
    exits 0 'has changed' ddb archive run archive --once --encrypt-to "$(age-keygen -y new)"
    equals 3.ddb --identity new
    once --encrypt-to "$(age-keygen -y new)" && lacks 'full copy'
}

backup_does_not_overwrite_a_database() {
    once
    mkdir copy
    echo '{}' >copy/node.json
    echo rows | tee copy/store.redb >copy/database-1-0.redb
    printf 'SQLite format 3\000rows' >app.db
    for file in copy/store.redb copy/database-1-0.redb app.db; do
        exits 2 'is a database' ddb backup "$file"
        exits 2 'is a database' ddb archive extract "$DEST" "$file"
        exits 1 'not a complete backup' ddb backup check "$file"
    done
    touch empty.db
    ok ddb backup empty.db
}
